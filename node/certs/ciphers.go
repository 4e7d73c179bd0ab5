package certs

import (
	"crypto/tls"
	"slices"
	"strings"
)

// openSSLName turns the IANA name of a suite into OpenSSL's.
var openSSLName = strings.NewReplacer("TLS_", "", "_WITH", "", "AES_", "AES", "_CBC", "", "POLY1305_SHA256", "POLY1305", "_", "-")

// CipherSuite returns a secure suite of TLS 1.2 by its IANA or OpenSSL name.
func CipherSuite(name string) (id uint16, ok bool) {
	for _, s := range tls.CipherSuites() {
		if slices.Contains(s.SupportedVersions, tls.VersionTLS12) && (name == s.Name || name == openSSLName.Replace(s.Name)) {
			return s.ID, true
		}
	}
	return 0, false
}
