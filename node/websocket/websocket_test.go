package websocket

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/coder/websocket"
)

// server returns a URL, and the connections that clients open there.
func server(t *testing.T, h Handler) (string, <-chan net.Conn) {
	conns := make(chan net.Conn, 1)
	h.Protocols, h.Serve = []string{"mqtt", "mqttv3.1"}, func(c net.Conn) { conns <- c }
	s := httptest.NewServer(h)
	t.Cleanup(s.Close)
	return s.URL, conns
}

func dial(t *testing.T, url string, o websocket.DialOptions) (*websocket.Conn, *http.Response, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	t.Cleanup(cancel)
	if o.Subprotocols == nil {
		o.Subprotocols = []string{"other", "mqtt"}
	}
	c, response, err := websocket.Dial(ctx, url, &o)
	if err == nil {
		t.Cleanup(func() { _ = c.CloseNow() })
	}
	return c, response, err
}

// The messages of a WebSocket are one stream of bytes, wherever they begin and end.
func TestStream(t *testing.T) {
	url, conns := server(t, Handler{})
	client, _, err := dial(t, url, websocket.DialOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if client.Subprotocol() != "mqtt" {
		t.Errorf("subprotocol %q", client.Subprotocol())
	}
	conn := <-conns
	for _, message := range []string{"a", "", "bcd", "e"} {
		if err := client.Write(t.Context(), websocket.MessageBinary, []byte(message)); err != nil {
			t.Fatal(err)
		}
	}
	read := make([]byte, 5)
	if _, err := io.ReadFull(iotest.OneByteReader(conn), read); err != nil || string(read) != "abcde" {
		t.Fatalf("read %q, %v", read, err)
	}
	if _, err := conn.Write([]byte("answer")); err != nil {
		t.Fatal(err)
	}
	if kind, message, err := client.Read(t.Context()); kind != websocket.MessageBinary || string(message) != "answer" || err != nil {
		t.Errorf("got %v %q, %v", kind, message, err)
	}
	if host, _, _ := net.SplitHostPort(conn.RemoteAddr().String()); host != "127.0.0.1" {
		t.Errorf("remote address %v", conn.RemoteAddr())
	}
	closed := make(chan error)
	go func() { closed <- client.Close(websocket.StatusNormalClosure, "") }()
	if _, err := conn.Read(read); !errors.Is(err, io.EOF) {
		t.Errorf("after the client has closed: %v", err)
	}
	if err := <-closed; err != nil {
		t.Error(err)
	}
}

// A client that does not answer does not keep Close waiting for long.
func TestCloseWithoutAnswer(t *testing.T) {
	url, conns := server(t, Handler{})
	client, _, err := dial(t, url, websocket.DialOptions{})
	if err != nil {
		t.Fatal(err)
	}
	reading := make(chan error)
	conn := <-conns
	go func() {
		_, err := conn.Read(make([]byte, 1))
		reading <- err
	}()
	_ = conn.Close()
	if err := <-reading; err == nil {
		t.Error("Read goes on after Close")
	}
	if _, _, err := client.Read(t.Context()); websocket.CloseStatus(err) != websocket.StatusNormalClosure {
		t.Errorf("the client was told %v", err)
	}
}

// Text closes the connection.
func TestText(t *testing.T) {
	url, conns := server(t, Handler{})
	client, _, err := dial(t, url, websocket.DialOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if err := client.Write(t.Context(), websocket.MessageText, []byte("a")); err != nil {
		t.Fatal(err)
	}
	told := make(chan error)
	go func() {
		_, _, err := client.Read(t.Context())
		told <- err
	}()
	if _, err := (<-conns).Read(make([]byte, 1)); err == nil {
		t.Error("text was read")
	}
	if err := <-told; websocket.CloseStatus(err) != websocket.StatusUnsupportedData {
		t.Errorf("the client was told %v", err)
	}
}

// Requests without the protocol, and of foreign pages, are refused.
func TestRefused(t *testing.T) {
	foreign := http.Header{"Origin": {"http://elsewhere.example"}}
	for _, c := range []struct {
		name   string
		h      Handler
		o      websocket.DialOptions
		status int
		text   string
	}{
		{"protocol", Handler{}, websocket.DialOptions{Subprotocols: []string{"chat"}}, 400, "subprotocol mqtt"},
		{"foreign page", Handler{}, websocket.DialOptions{HTTPHeader: foreign}, 403, "not authorized"},
		{"any page", Handler{AnyOrigin: true}, websocket.DialOptions{HTTPHeader: foreign}, 101, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			url, _ := server(t, c.h)
			_, response, err := dial(t, url, c.o)
			if response == nil || response.StatusCode != c.status {
				t.Fatalf("got %v, %v, want status %d", response, err, c.status)
			}
			if err == nil {
				return
			}
			if body, _ := io.ReadAll(response.Body); !strings.Contains(string(body), c.text) {
				t.Errorf("answer %q", body)
			}
		})
	}
	url, _ := server(t, Handler{})
	if response, err := http.Get(url); err != nil || response.StatusCode != http.StatusUpgradeRequired {
		t.Errorf("a plain request: %v, %v", response, err)
	}
}

// A listener accepts WebSockets until it is closed, and those go on.
func TestListener(t *testing.T) {
	below, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l := Listen(below, new(http.Server), Handler{Protocols: []string{"mqtt"}})
	url := "http://" + l.Addr().String()
	accepted := make(chan net.Conn)
	go func() {
		c, err := l.Accept()
		if err != nil {
			t.Error(err)
		}
		accepted <- c
	}()
	client, _, err := dial(t, url+"/ws", websocket.DialOptions{})
	if err != nil {
		t.Fatal(err)
	}
	conn := <-accepted
	if err := l.Close(); err != nil {
		t.Error(err)
	}
	if _, err := l.Accept(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("Accept after Close: %v", err)
	}
	if _, err := conn.Write([]byte("a")); err != nil {
		t.Error(err)
	}
	if _, message, err := client.Read(t.Context()); string(message) != "a" {
		t.Errorf("got %q, %v", message, err)
	}
}
