package node

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// openHTTP serves all ports for HTTP.
func (n *Node) openHTTP() {
	n.http = n.newHTTP(withPrefix(n.cfg.HTTPPathPrefix, n.withWebMQTT(n.running, n.whenOpen(func() http.Handler { return n.api }))))
	for _, l := range []net.Listener{n.web, n.webs} {
		n.serveHTTP(n.http, l)
	}
	n.serveOperator()
	n.serveMetrics()
}

// withPrefix serves h below a path too. The plain paths stay, so probes and warrenctl need not know
// the prefix.
func withPrefix(prefix string, h http.Handler) http.Handler {
	if prefix == "" {
		return h
	}
	mux := http.NewServeMux()
	mux.Handle("/", h)
	// This mux adds a missing last slash, because a redirect by h would lack the prefix.
	for _, tree := range []string{"/", "/ui/", "/api/", "/api/debug/pprof/"} {
		mux.Handle(prefix+tree, http.StripPrefix(prefix, h))
	}
	return mux
}

// withLiteralNames keeps a ServeMux from cleaning the names in a path of the API. Its redirect would
// turn the purge of a queue named "." or "" into the deletion of the queue "contents".
func withLiteralNames(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		base, rest, _ := strings.Cut(r.URL.EscapedPath(), "/api/")
		if r.Method != http.MethodGet && r.Method != http.MethodHead && strings.Contains(rest, "//") {
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(http.StatusBadRequest)
			_, _ = io.WriteString(w, emptyNameError) // the client has gone
			return
		}
		names := strings.Split(rest, "/")
		for i, name := range names {
			if name == "." || name == ".." {
				names[i] = strings.Repeat("%2E", len(name))
			}
		}
		if escaped := strings.Join(names, "/"); escaped != rest {
			r = r.Clone(r.Context())
			r.URL.RawPath = base + "/api/" + escaped
		}
		h.ServeHTTP(w, r)
	})
}

const emptyNameError = `{"error":"bad_request","reason":"the path has an empty name: ` +
	`write the vhost / as %2F, and the default exchange as amq.default"}`

// listenMetrics opens the port for Prometheus. The default one may be taken by another node of this
// machine: then this node goes without, as /metrics of its HTTP port has the same.
func (n *Node) listenMetrics() (err error) {
	if n.cfg.MetricsAddr == "" {
		return nil
	}
	n.scrape, err = n.listenHTTP("metrics", n.cfg.MetricsAddr)
	switch {
	case err == nil:
		return nil
	case n.cfg.MetricsAddr == DefaultMetricsAddr:
		n.log.Warn("default metrics port in use, serving metrics on the HTTP port only; see --metrics-addr", "err", err)
		return nil
	}
	return fmt.Errorf("listen for metrics: %w", err)
}

// serveMetrics serves that port, if there is one.
func (n *Node) serveMetrics() {
	if n.scrape == nil {
		return
	}
	n.metricsHTTP = n.newHTTP(n.whenOpen(func() http.Handler { return n.api.Metrics() }))
	n.serveHTTP(n.metricsHTTP, n.scrape)
}

// maxHeader limits a request's header in bytes; net/http adds 4 KiB. The user name in it reaches
// the log, events and counts.
const maxHeader = 64 << 10

func (n *Node) newHTTP(h http.Handler) *http.Server {
	return &http.Server{
		Handler:           withLiteralNames(h),
		ReadHeaderTimeout: 10 * time.Second,
		WriteTimeout:      time.Minute, // for pages and metrics; the API sets its own
		IdleTimeout:       httpIdle,
		ConnContext:       httpConnContext,
		ConnState:         httpConnState,
		MaxHeaderBytes:    maxHeader,
		ErrorLog:          slog.NewLogLogger(n.log.Handler(), slog.LevelDebug),
	}
}

// serveHTTP serves a listener, if there is one, until the server is closed.
func (n *Node) serveHTTP(s *http.Server, l net.Listener) {
	if l == nil {
		return
	}
	n.spawn(func() {
		if err := s.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			n.end(fmt.Errorf("serve HTTP: %w", err))
		}
	})
}

// OperatorSocket is the name of a Unix socket in the data directory. It serves the HTTP API, with
// all rights and without a password, to processes of the node's own user and of root: warrenctl on
// the same machine uses it.
const OperatorSocket = "operator.sock"

// serveOperator opens the socket. The node runs without one where that fails, for example
// because the path is too long.
func (n *Node) serveOperator() {
	path := filepath.Join(n.cfg.DataDir, OperatorSocket)
	l, err := ListenPrivately(path)
	if err != nil {
		n.log.Warn("no operator socket: warrenctl needs a user and a password", "path", path, "err", err)
		return
	}
	n.operatorHTTP = n.newHTTP(n.whenOpen(func() http.Handler { return n.api.Operator() }))
	n.serveHTTP(n.operatorHTTP, l)
}

// ListenPrivately opens a Unix socket in a locked data directory, for this user and root only.
func ListenPrivately(path string) (net.Listener, error) {
	// A process that was killed leaves its socket behind. The lock of the data directory keeps
	// other processes away.
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	// The socket appears under its name only when its permissions are set.
	hidden := path + ".new"
	_ = os.Remove(hidden) // left by a process that was killed
	l, err := net.Listen("unix", hidden)
	if err != nil {
		return nil, err
	}
	l.(*net.UnixListener).SetUnlinkOnClose(false)
	if err := errors.Join(os.Chmod(hidden, 0o600), os.Rename(hidden, path)); err != nil {
		return nil, errors.Join(err, l.Close(), os.Remove(hidden))
	}
	return l, nil
}
