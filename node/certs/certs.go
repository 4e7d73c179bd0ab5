// Package certs has the certificates of the TLS listeners. It reads them from files, reloads them
// on request or when the files change, and returns the user name in a client's certificate. It
// knows neither listeners nor users.
package certs

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Config names the files and says what clients must show.
type Config struct {
	// Cert and Key are PEM files: this node's certificate with its intermediates, and the private key.
	// CA has the authorities that sign client certificates.
	Cert, Key, CA string

	// VerifyPeer asks clients for a certificate, and refuses those that no authority of CA has signed.
	// FailIfNoPeerCert also refuses clients without one.
	VerifyPeer, FailIfNoPeerCert bool

	MinVersion uint16   // tls.VersionTLS12, also when 0, or tls.VersionTLS13
	Ciphers    []uint16 // suites of TLS 1.2; nil: Go's defaults
	MaxChain   int      // certificates from a client's to the trusted CA's, both included; 0: no limit

	LoginFrom string // what of a client's certificate is its user name: DistinguishedName, also when empty, CommonName or AlternativeName
	SANType   string // with AlternativeName: SANDNS, also when empty, SANIP, SANEmail or SANURI
	SANIndex  int    // with AlternativeName: which one of that type, from 0
}

// check completes the defaults.
func (c *Config) check() error {
	switch {
	case c.Cert == "" || c.Key == "":
		return errors.New("a certificate and its key are needed")
	case c.VerifyPeer && c.CA == "":
		return errors.New("clients cannot be verified without a file of authorities")
	case c.FailIfNoPeerCert && !c.VerifyPeer:
		return errors.New("a client's certificate can only be demanded when it is verified")
	}
	if c.MinVersion == 0 {
		c.MinVersion = tls.VersionTLS12
	}
	if c.LoginFrom == "" {
		c.LoginFrom = DistinguishedName
	}
	if c.SANType == "" {
		c.SANType = SANDNS
	}
	return nil
}

// A Store has the certificates that were read last. Its methods may be called from any goroutine.
type Store struct {
	cfg    Config
	asking atomic.Pointer[tls.Config]
	expiry atomic.Pointer[expiry]
	silent atomic.Pointer[tls.Config] // the same, without asking clients for a certificate

	mu    sync.Mutex // one reload at a time
	stamp stamp
}

// Open reads the files.
func Open(cfg Config) (*Store, error) {
	if err := cfg.check(); err != nil {
		return nil, fmt.Errorf("TLS: %w", err)
	}
	s := &Store{cfg: cfg}
	return s, s.Reload()
}

// Server returns the configuration of a listener. Each handshake uses the latest certificates. With
// ask, clients are asked for a certificate if Config says so.
func (s *Store) Server(ask bool) *tls.Config {
	from := &s.silent
	if ask {
		from = &s.asking
	}
	return &tls.Config{
		MinVersion:         s.cfg.MinVersion,
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return from.Load(), nil },
	}
}

// Peers returns the configurations to listen for other nodes and to dial them. Each side shows its
// certificate and accepts all that the CA has signed. It ignores the names in them, because nodes
// may move. A node's certificate must be valid for servers and clients: one for clients only may
// belong to an AMQP client, and is refused.
func (s *Store) Peers() (listen, dial *tls.Config) {
	listen = &tls.Config{
		MinVersion: s.cfg.MinVersion,
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
			c := s.asking.Load().Clone()
			c.ClientAuth = tls.RequireAndVerifyClientCert // good for clients
			c.VerifyConnection = s.isServer
			return c, nil
		},
	}
	dial = &tls.Config{
		MinVersion: s.cfg.MinVersion,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return &s.asking.Load().Certificates[0], nil
		},
		InsecureSkipVerify: true, // VerifyConnection does it, except for the name
		VerifyConnection:   s.isServer,
	}
	return listen, dial
}

// isServer checks that CA has signed the other side's certificate, and that it is valid for
// servers.
func (s *Store) isServer(state tls.ConnectionState) error {
	between := x509.NewCertPool()
	for _, c := range state.PeerCertificates[1:] {
		between.AddCert(c)
	}
	_, err := state.PeerCertificates[0].Verify(x509.VerifyOptions{
		Roots: s.asking.Load().ClientCAs, Intermediates: between, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	})
	return err
}

// Verifies reports whether clients are asked for a certificate.
func (s *Store) Verifies() bool { return s.cfg.VerifyPeer }

// Reload reads the files again. After an error, the earlier certificates stay in use. Open
// connections do not change.
func (s *Store) Reload() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.look()
	conf, ends, err := s.cfg.read()
	s.stamp = now // files that cannot be read are not tried again before they change
	if err != nil {
		return fmt.Errorf("TLS: %w", err)
	}
	silent := conf.Clone()
	silent.ClientAuth, silent.ClientCAs = tls.NoClientCert, nil
	s.asking.Store(conf)
	s.silent.Store(silent)
	s.expiry.Store(ends)
	return nil
}

// expiry has the times at which the certificates expire.
type expiry struct{ cert, ca []time.Time }

// Expiry returns when the certificates expire: those of the node's chain, its own first, and those
// of the authorities.
func (s *Store) Expiry() (cert, ca []time.Time) {
	e := s.expiry.Load()
	return e.cert, e.ca
}

// ends appends the expiry of a certificate, if der is one.
func ends(all []time.Time, der []byte) []time.Time {
	if c, err := x509.ParseCertificate(der); err == nil {
		all = append(all, c.NotAfter)
	}
	return all
}

func (c *Config) read() (*tls.Config, *expiry, error) {
	pair, err := tls.LoadX509KeyPair(c.Cert, c.Key)
	if err != nil {
		return nil, nil, fmt.Errorf("certificate %s with key %s: %w", c.Cert, c.Key, err)
	}
	e := new(expiry)
	for _, der := range pair.Certificate {
		e.cert = ends(e.cert, der)
	}
	conf := &tls.Config{Certificates: []tls.Certificate{pair}, MinVersion: c.MinVersion, CipherSuites: c.Ciphers, VerifyConnection: c.checkChain}
	if c.CA == "" {
		return conf, e, nil
	}
	b, err := os.ReadFile(c.CA)
	if err != nil {
		return nil, nil, fmt.Errorf("authorities: %w", err)
	}
	conf.ClientCAs = x509.NewCertPool()
	if !conf.ClientCAs.AppendCertsFromPEM(b) {
		return nil, nil, fmt.Errorf("authorities: no certificate in %s", c.CA)
	}
	for block, rest := pem.Decode(b); block != nil; block, rest = pem.Decode(rest) {
		e.ca = ends(e.ca, block.Bytes)
	}
	switch {
	case c.FailIfNoPeerCert:
		conf.ClientAuth = tls.RequireAndVerifyClientCert
	case c.VerifyPeer:
		conf.ClientAuth = tls.VerifyClientCertIfGiven
	}
	return conf, e, nil
}

// stamp changes when a file changes.
type stamp [3]struct {
	modified time.Time
	size     int64
}

func (s *Store) look() (now stamp) {
	for i, name := range []string{s.cfg.Cert, s.cfg.Key, s.cfg.CA} {
		if info, err := os.Stat(name); err == nil {
			now[i].modified, now[i].size = info.ModTime(), info.Size()
		}
	}
	return now
}

// Watch checks the files periodically, and reloads them after a change, until ctx ends.
func (s *Store) Watch(ctx context.Context, every time.Duration, log *slog.Logger) {
	tick := time.NewTicker(every)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		s.mu.Lock()
		changed := s.look() != s.stamp
		s.mu.Unlock()
		if !changed {
			continue
		}
		if err := s.Reload(); err != nil {
			log.Error("cannot load changed certificates, keeping the old ones", "err", err)
			continue
		}
		log.Info("changed certificates loaded", "certificate", s.cfg.Cert)
	}
}

// checkChain refuses a client whose verified chains are all longer than MaxChain.
func (c *Config) checkChain(state tls.ConnectionState) error {
	short := func(chain []*x509.Certificate) bool { return len(chain) <= c.MaxChain }
	if c.MaxChain == 0 || len(state.VerifiedChains) == 0 || slices.ContainsFunc(state.VerifiedChains, short) {
		return nil
	}
	return fmt.Errorf("the client's certificate has more than %d intermediate CAs (tls-depth)", c.MaxChain-2)
}
