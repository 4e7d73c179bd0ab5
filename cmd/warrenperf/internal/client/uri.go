package client

import (
	"fmt"
	"net"
	"net/url"
	"strings"
)

// An Endpoint is an address and a login.
type Endpoint struct {
	Host, Port     string
	User, Password string
	VHost          string
	TLS            bool
}

// Addr is host:port.
func (e Endpoint) Addr() string { return net.JoinHostPort(e.Host, e.Port) }

// ParseURI reads an AMQP URI (https://www.rabbitmq.com/docs/uri-spec):
// amqp://user:password@host:port/vhost, or amqps for TLS. Defaults are guest, guest, localhost,
// 5672 (5671 with TLS) and the vhost "/". "%2F" and an empty path also mean the vhost "/". A
// host:port without a scheme means amqp. Query parameters are refused.
func ParseURI(s string) (Endpoint, error) { return parseURI(s, "amqp", "5672", "5671") }

// ParseMQTTURI is ParseURI for the schemes mqtt and mqtts, with the default ports 1883 and 8883.
func ParseMQTTURI(s string) (Endpoint, error) { return parseURI(s, "mqtt", "1883", "8883") }

func parseURI(s, scheme, port, tlsPort string) (Endpoint, error) {
	if !strings.Contains(s, "://") {
		s = scheme + "://" + s
	}
	u, err := url.Parse(s)
	if err != nil {
		// The error of net/url quotes the URI, which contains the password.
		return Endpoint{}, fmt.Errorf("not an %s URI", strings.ToUpper(scheme))
	}
	e := Endpoint{Host: "localhost", Port: port, User: "guest", Password: "guest", VHost: "/"}
	switch u.Scheme {
	case scheme:
	case scheme + "s":
		e.TLS, e.Port = true, tlsPort
	default:
		return Endpoint{}, fmt.Errorf("scheme %q is neither %s nor %[2]ss", u.Scheme, scheme)
	}
	if u.RawQuery != "" {
		return Endpoint{}, fmt.Errorf("query parameters are not known")
	}
	if h := u.Hostname(); h != "" {
		e.Host = h
	}
	if p := u.Port(); p != "" {
		e.Port = p
	}
	if u.User != nil {
		e.User = u.User.Username()
		e.Password, _ = u.User.Password()
	}
	if path := strings.TrimPrefix(u.EscapedPath(), "/"); path != "" {
		if strings.Contains(path, "/") {
			return Endpoint{}, fmt.Errorf("vhost %q has more than one segment: write / as %%2F", path)
		}
		if e.VHost, err = url.PathUnescape(path); err != nil {
			return Endpoint{}, fmt.Errorf("vhost %q: %w", path, err)
		}
	}
	return e, nil
}
