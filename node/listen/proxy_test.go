package listen

import (
	"bytes"
	"io"
	"net"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pires/go-proxyproto"
)

const (
	headerTimeout = 10 * time.Second
	balancer      = "10.0.0.1:4000"
)

func tcpAddr(s string) *net.TCPAddr { return net.TCPAddrFromAddrPort(netip.MustParseAddrPort(s)) }

func v1(client string) string { return "PROXY TCP4 " + client + " 10.0.0.2 5000 5672\r\n" }

// v2 returns a header of version 2, with a command, an address family and what follows the length.
func v2(command, family byte, body string) string {
	return string(append(bytes.Clone(proxyproto.SIGV2), 0x20|command, family, byte(len(body)>>8), byte(len(body)))) + body
}

const v2Addresses = "\xc0\x00\x02\x07\x0a\x00\x00\x02\x13\x88\x16\x28" // 192.0.2.7:5000 to 10.0.0.2:5672

// withProxiedPort trusts 10.0.0.0/24 and loopback. Its server reads a line, and answers
// with the client's address and that line.
func withProxiedPort(t *testing.T, conns int, f func(t *testing.T, p *port)) {
	synctest.Test(t, func(t *testing.T) {
		p, gated := newPort(conns, 1<<30)
		trusted := []netip.Prefix{netip.MustParsePrefix("10.0.0.0/24"), netip.MustParsePrefix("127.0.0.0/8")}
		l := Proxied(gated, trusted, func() time.Duration { return headerTimeout })
		defer l.Close()
		go func() {
			for c, err := l.Accept(); err == nil; c, err = l.Accept() {
				remote := c.RemoteAddr().String() // here, as the node's accept loop does
				go func() {
					defer c.Close()
					line := make([]byte, 64)
					if n, err := c.Read(line); err == nil {
						io.WriteString(c, remote+" "+string(line[:n]))
					}
				}()
			}
		}()
		f(t, p)
	})
}

// send connects from a peer and sends text. The connection ends with the test.
func (p *port) send(t *testing.T, peer, text string) net.Conn {
	client, server := net.Pipe()
	t.Cleanup(func() { client.Close() })
	p.backlog <- remoteConn{server, tcpAddr(peer)}
	if text != "" {
		go io.WriteString(client, text)
	}
	synctest.Wait()
	return client
}

func answer(c net.Conn) string {
	b, _ := io.ReadAll(c)
	return string(b)
}

func TestProxyHeader(t *testing.T) {
	for name, c := range map[string]struct {
		peer, header, want string
		closed             Reason
	}{
		"version 1":            {peer: balancer, header: v1("192.0.2.7"), want: "192.0.2.7:5000"},
		"version 1, IPv6":      {peer: balancer, header: "PROXY TCP6 2001:db8::7 2001:db8::1 5000 5672\r\n", want: "[2001:db8::7]:5000"},
		"version 2":            {peer: balancer, header: v2(1, 0x11, v2Addresses), want: "192.0.2.7:5000"},
		"version 2, extension": {peer: balancer, header: v2(1, 0x11, v2Addresses+"\x04\x00\x02.."), want: "192.0.2.7:5000"},
		"a dual-stack port":    {peer: "[::ffff:10.0.0.1]:4000", header: v1("192.0.2.7"), want: "192.0.2.7:5000"},
		"no header":            {peer: "127.0.0.1:4000", want: "127.0.0.1:4000"},
		"a direct client":      {peer: "192.0.2.9:4000", want: "192.0.2.9:4000"},
		"a health check":       {peer: balancer, header: v2(0, 0x11, v2Addresses), want: balancer},

		"claims loopback":         {peer: balancer, header: v1("127.0.0.1"), want: balancer},
		"claims IPv6 loopback":    {peer: balancer, header: "PROXY TCP6 ::1 ::1 5000 5672\r\n", want: balancer},
		"local balancer":          {peer: "127.0.0.1:4000", header: v1("127.0.0.1"), want: "0.0.0.0:4000"},
		"local balancer, UNKNOWN": {peer: "127.0.0.1:4000", header: "PROXY UNKNOWN\r\n", want: "0.0.0.0:4000"},
		"local balancer, LOCAL":   {peer: "127.0.0.1:4000", header: v2(0, 0, ""), want: "0.0.0.0:4000"},

		"untrusted, version 1": {peer: "192.0.2.9:4000", header: v1("192.0.2.7"), closed: UntrustedProxy},
		"untrusted, version 2": {peer: "192.0.2.9:4000", header: v2(1, 0x11, v2Addresses), closed: UntrustedProxy},
		"a second header":      {peer: balancer, header: v1("192.0.2.7") + v1("192.0.2.8"), closed: UntrustedProxy},
		"malformed":            {peer: balancer, header: v1("nowhere"), closed: BadProxyHeader},
		"too long":             {peer: balancer, header: v2(1, 0x11, v2Addresses+strings.Repeat("\x04\x00\x00", 2000)), closed: BadProxyHeader},
	} {
		t.Run(name, func(t *testing.T) {
			withProxiedPort(t, 8, func(t *testing.T, p *port) {
				got := answer(p.send(t, c.peer, c.header+"POST / HTTP/1.1"))
				if c.closed != "" && (got != "" || p.Closed(c.closed) != 1) {
					t.Errorf("the server answers %q; want the connection closed as %s", got, c.closed)
				}
				if c.closed == "" && got != c.want+" POST / HTTP/1.1" {
					t.Errorf("the server answers %q, want the address %s", got, c.want)
				}
			})
		})
	}
}

func TestSlowProxyHeader(t *testing.T) {
	withProxiedPort(t, 8, func(t *testing.T, p *port) {
		start, header := time.Now(), v2(1, 0x11, v2Addresses)
		silent, slow := p.send(t, balancer, ""), p.send(t, balancer, header[:14])
		if got := answer(p.send(t, balancer, v1("192.0.2.8")+"x")); got != "192.0.2.8:5000 x" || time.Since(start) > 0 {
			t.Errorf("behind slow peers, a client gets %q after %v", got, time.Since(start))
		}
		io.WriteString(slow, header[14:]+"x")
		if got := answer(slow); got != "192.0.2.7:5000 x" {
			t.Errorf("the slow peer gets %q", got)
		}
		if answer(silent); time.Since(start) != headerTimeout || p.Closed(TimedOut) != 1 || p.Pending() != 0 {
			t.Errorf("the silent peer is closed after %v; %d are pending", time.Since(start), p.Pending())
		}
		p.send(t, balancer, "").Close()
		if synctest.Wait(); p.Closed(BadProxyHeader) != 0 || p.Pending() != 0 {
			t.Error("a check of the port counts as a bad header, or stays pending")
		}
	})
}

// The honest client is the oldest connection of the balancer, so only its own address protects it.
func TestFloodBehindBalancerEvictsItself(t *testing.T) {
	withProxiedPort(t, 8, func(t *testing.T, p *port) {
		honest := p.send(t, balancer, v1("192.0.2.7"))
		for range 12 {
			time.Sleep(time.Second)
			p.send(t, balancer, v1("192.0.2.66"))
		}
		io.WriteString(honest, "x")
		if got := answer(honest); got != "192.0.2.7:5000 x" || p.Closed(Evicted) == 0 {
			t.Errorf("the honest client gets %q after %d evictions", got, p.Closed(Evicted))
		}
	})
}

func FuzzProxyHeader(f *testing.F) {
	for _, seed := range []string{v1("127.0.0.1"), "PROXY UNKNOWN\r\n", v2(1, 0x11, v2Addresses), v2(1, 0x21, strings.Repeat("\x00", 36)), "PUT"} {
		f.Add([]byte(seed + "rest"))
	}
	f.Fuzz(func(t *testing.T, sent []byte) {
		r := bytes.NewReader(sent)
		client, unread, err := readProxyHeader(r, tcpAddr("127.0.0.1:4000"))
		if err != nil {
			return
		}
		later, _ := io.ReadAll(r)
		rest := append(unread, later...)
		if !bytes.HasSuffix(sent, rest) {
			t.Errorf("the protocol reads %q", rest)
		}
		if hasHeader := len(rest) < len(sent); hasHeader == addrPortOf(client).Addr().IsLoopback() {
			t.Errorf("the client is %v; it has a header: %v", client, hasHeader)
		}
	})
}
