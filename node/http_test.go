package node

import (
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
)

// TestPathsAreNotRewritten: a client follows a redirect with its method, so a cleaned path would turn
// the purge of queue "." into the deletion of queue "contents". No redirect leaves the prefix.
func TestPathsAreNotRewritten(t *testing.T) {
	api := http.NewServeMux()
	for _, tree := range []string{"/api/", "/api/debug/pprof/", "/ui/"} {
		api.HandleFunc(tree, func(w http.ResponseWriter, r *http.Request) { _, _ = io.WriteString(w, r.URL.Path) })
	}
	h := (&Node{log: slog.New(slog.DiscardHandler)}).newHTTP(withPrefix("/mq", api)).Handler
	for _, c := range []struct {
		method, path string
		status       int
		want         string // the path that the API gets, or the target of the redirect
	}{
		{"DELETE", "/api/queues/v/./contents", 200, "/api/queues/v/./contents"},
		{"DELETE", "/mq/api/queues/v/../contents", 200, "/api/queues/v/../contents"},
		{"GET", "/api/queues/v/..", 200, "/api/queues/v/.."},
		{"DELETE", "/api/queues/v//contents", 400, ""},
		{"DELETE", "/mq/api/queues//v", 400, ""},
		{"DELETE", "/api/bindings/v/e/x/q/q/", 200, "/api/bindings/v/e/x/q/q/"},
		{"PUT", "//api/vhosts/v", 307, "/api/vhosts/v"},
		{"PUT", "/api//vhosts/v", 307, "/api/vhosts/v"},
		{"GET", "/mq", 307, "/mq/"},
		{"GET", "/mq/api", 307, "/mq/api/"},
		{"GET", "/mq/ui", 307, "/mq/ui/"},
		{"GET", "/mq/api/debug/pprof", 307, "/mq/api/debug/pprof/"},
	} {
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequest(c.method, c.path, nil))
		got := w.Header().Get("Location")
		if w.Code == http.StatusOK {
			got = w.Body.String()
		}
		if w.Code != c.status || got != c.want {
			t.Errorf("%s %s: %d %q, want %d %q", c.method, c.path, w.Code, got, c.status, c.want)
		}
	}
}
