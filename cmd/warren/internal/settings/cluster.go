package settings

import (
	"fmt"
	"net"
)

// nextSecret says how to fix a missing cluster secret.
const nextSecret = "write one to a file (openssl rand -hex 32 > FILE) and start every node with --cluster-secret-file FILE"

// ListenCluster returns the address to listen on for other nodes. Without a cluster secret or
// cluster-tls, a node would accept any process that connects. So it listens only on the loopback
// address, and may not join other hosts.
func (v *Values) ListenCluster(secret bool) (string, error) {
	if secret || v.ClusterTLS {
		return v.ClusterAddr, nil
	}
	host, port, err := net.SplitHostPort(v.ClusterAddr)
	if err != nil {
		return "", err // it was checked when it was read
	}
	if host == "" {
		host = "127.0.0.1"
	}
	if !isLoopback(host) {
		return "", fmt.Errorf("cluster-addr %s needs a cluster secret, else every process that reaches it can join: %s", v.ClusterAddr, nextSecret)
	}
	for _, a := range v.Join {
		if other, _, err := net.SplitHostPort(a); err == nil && !isLoopback(other) && a != v.ClusterAdvertise {
			return "", fmt.Errorf("joining %s needs a cluster secret: %s", a, nextSecret)
		}
	}
	return net.JoinHostPort(host, port), nil
}

// fitAdvertise adapts the address that follows from a RabbitMQ node's name to cluster-addr, which
// RabbitMQ's configuration does not know.
func (v *Values) fitAdvertise() {
	name, _, _ := net.SplitHostPort(v.ClusterAdvertise) // both were checked when they were read
	host, port, _ := net.SplitHostPort(v.ClusterAddr)
	if port == "0" || host != "" && !net.ParseIP(host).IsUnspecified() {
		v.ClusterAdvertise = ""
	} else {
		v.ClusterAdvertise = net.JoinHostPort(name, port)
	}
}

func isLoopback(host string) bool {
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}
