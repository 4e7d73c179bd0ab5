package settings

import (
	"strings"
	"testing"
)

// TestListenCluster wants a node without a secret to listen for other nodes on the loopback
// interface only.
func TestListenCluster(t *testing.T) {
	for _, c := range []struct {
		name, addr string
		join       string
		secret     bool
		tls        bool
		listen     string
		refused    string
	}{
		{name: "default", addr: ":7900", listen: "127.0.0.1:7900"},
		{name: "loopback", addr: "[::1]:7900", join: "localhost:1,127.0.0.2:2", listen: "[::1]:7900"},
		{name: "all addresses", addr: "0.0.0.0:7900", refused: "cluster-addr 0.0.0.0:7900 needs a cluster secret"},
		{name: "other hosts", addr: ":7900", join: "127.0.0.1:7900,b:7900", refused: "joining b:7900 needs a cluster secret"},
		{name: "a secret", addr: ":7900", join: "b:7900", secret: true, listen: ":7900"},
		{name: "certificates", addr: ":7900", join: "b:7900", tls: true, listen: ":7900"},
	} {
		t.Run(c.name, func(t *testing.T) {
			v := Values{ClusterAddr: c.addr, ClusterTLS: c.tls}
			if c.join != "" {
				v.Join = strings.Split(c.join, ",")
			}
			got, err := v.ListenCluster(c.secret)
			if got != c.listen || (err != nil) != (c.refused != "") {
				t.Fatalf("%q, %v", got, err)
			}
			if err != nil && (!strings.Contains(err.Error(), c.refused) || !strings.Contains(err.Error(), "--cluster-secret-file")) {
				t.Errorf("%v: want %q and what to do", err, c.refused)
			}
		})
	}
}

func TestFitAdvertise(t *testing.T) {
	for listen, want := range map[string]string{":7900": "mq:7900", "0.0.0.0:8000": "mq:8000", "10.0.0.1:7900": "", ":0": ""} {
		v := Values{ClusterAddr: listen, ClusterAdvertise: "mq:7900"}
		if v.fitAdvertise(); v.ClusterAdvertise != want {
			t.Errorf("on %s the node advertises %q, want %q", listen, v.ClusterAdvertise, want)
		}
	}
}
