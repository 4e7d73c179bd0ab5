package node

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"warren/node/certs"
	"warren/node/mqtt"
	"warren/node/session"
	"warren/node/status"
)

// certsCheck is how often the node checks its certificates for changes.
const certsCheck = 5 * time.Second

// listenTLS opens the listeners with TLS that are wanted.
func (n *Node) listenTLS() (err error) {
	if n.cfg.AMQPSAddr == "" && n.cfg.MQTTSAddr == "" && n.cfg.WebMQTTSAddr == "" && n.cfg.HTTPSAddr == "" && !n.cfg.ClusterTLS {
		return nil
	}
	if n.cfg.ClusterTLS && n.cfg.TLS.CA == "" {
		return errors.New("TLS between nodes needs the authorities that signed their certificates")
	}
	if n.cfg.ClusterTLS && n.cfg.TLS.VerifyPeer && len(n.cfg.ClusterSecrets) == 0 {
		return errors.New("TLS between nodes needs a cluster secret when the same authorities sign clients: a certificate alone would make them nodes")
	}
	if n.certs, err = certs.Open(n.cfg.TLS); err != nil {
		return err
	}
	if n.cfg.AMQPSAddr != "" {
		l, err := n.listenClients("amqp", n.cfg.AMQPSAddr)
		if err != nil {
			return fmt.Errorf("listen for AMQP with TLS: %w", err)
		}
		n.clientPorts = append(n.clientPorts, clientPort{n.withTLS(l), "amqp/ssl", n.amqpClients()})
	}
	if n.cfg.MQTTSAddr != "" {
		l, err := n.listenClients("mqtt", n.cfg.MQTTSAddr)
		if err != nil {
			return fmt.Errorf("listen for MQTT with TLS: %w", err)
		}
		n.clientPorts = append(n.clientPorts, clientPort{n.withTLS(l), "mqtt/ssl", n.mqttClients(mqtt.Protocol)})
	}
	if n.cfg.WebMQTTSAddr != "" {
		l, err := n.listenClients("web-mqtt", n.cfg.WebMQTTSAddr)
		if err != nil {
			return fmt.Errorf("listen for MQTT over WebSockets with TLS: %w", err)
		}
		n.clientPorts = append(n.clientPorts, n.webMQTT(tls.NewListener(session.Listener(l), n.serverTLS(false)), "https/web-mqtt"))
	}
	if n.cfg.HTTPSAddr != "" {
		l, err := n.listenHTTP("http", n.cfg.HTTPSAddr)
		if err != nil {
			return fmt.Errorf("listen for HTTP with TLS: %w", err)
		}
		// Its clients log in with a password, so they are not asked for a certificate.
		n.webs = tls.NewListener(l, n.serverTLS(false))
	}
	return nil
}

// withTLS returns a listener for clients with TLS.
func (n *Node) withTLS(l net.Listener) net.Listener {
	return tls.NewListener(session.Listener(l), n.serverTLS(true))
}

// clusterTLS returns the configurations of the cluster's port; nil without TLS.
func (n *Node) clusterTLS() (listen, dial *tls.Config) {
	if !n.cfg.ClusterTLS {
		return nil, nil
	}
	return n.certs.Peers()
}

// certificates returns the certificates that the TLS listeners use now.
func (n *Node) certificates() []status.Certificates {
	if n.certs == nil {
		return nil
	}
	cert, ca := n.certs.Expiry()
	var all []status.Certificates
	for _, l := range n.listeners() {
		if usesTLS(l.Protocol) || l.Protocol == "clustering" && n.cfg.ClusterTLS {
			all = append(all, status.Certificates{
				Listener: l, CertFile: n.cfg.TLS.Cert, CAFile: n.cfg.TLS.CA, CertExpires: cert, CAExpire: ca,
			})
		}
	}
	return all
}

// usesTLS reports whether a listener for clients has TLS. RabbitMQ's names of listeners show it.
func usesTLS(listener string) bool {
	return strings.HasSuffix(listener, "/ssl") || strings.HasPrefix(listener, "https")
}

// external returns the login by client certificate; nil if certificates are not verified.
func (n *Node) external(protocol string) func(tls.ConnectionState, net.Addr) (string, error) {
	if n.certs == nil || !n.certs.Verifies() || protocol == "mqtt" && n.cfg.NoMQTTCertLogin {
		return nil
	}
	return func(state tls.ConnectionState, remote net.Addr) (string, error) {
		user, err := n.certs.Login(state)
		if err != nil {
			return "", err
		}
		n.linearizeLogin(n.running)
		err = n.guard.Known(user, remote)
		n.noteLogin(protocol, user, remote, err)
		return user, err
	}
}
