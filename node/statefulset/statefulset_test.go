package statefulset

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"testing"
)

// serve returns the set "mq" of pod mq-1. The API server has the given objects, by name.
func serve(t *testing.T, objects map[string]string) *Set {
	t.Helper()
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch object := objects[path.Base(r.URL.Path)]; object {
		case "":
			w.WriteHeader(http.StatusNotFound)
		case "forbidden":
			w.WriteHeader(http.StatusForbidden)
		default:
			_, _ = io.WriteString(w, object)
		}
	}))
	t.Cleanup(api.Close)
	token := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(token, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	return &Set{name: "mq", pod: "mq-1", namespace: "shop", server: api.URL, client: api.Client(), tokenFile: token}
}

func TestSurplus(t *testing.T) {
	s := &Set{name: "mq"}
	for pod, want := range map[string]bool{"mq-2": false, "mq-3": true, "mq-10": true, "mq-03": false, "mq-b-4": false, "other-4": false, "4": false} {
		if s.Surplus(pod, 3) != want || s.Surplus(pod, 0) {
			t.Errorf("%s: surplus of 3 is %v, of 0 is %v", pod, s.Surplus(pod, 3), s.Surplus(pod, 0))
		}
	}
}

func TestNamespaceEnds(t *testing.T) {
	for namespace, want := range map[string]bool{`{"metadata": {"deletionTimestamp": "t"}}`: true, "{}": false, "forbidden": false} {
		if serve(t, map[string]string{"shop": namespace}).NamespaceEnds(t.Context()) != want {
			t.Errorf("%s: want %v", namespace, want)
		}
	}
}

func TestFounders(t *testing.T) {
	const three = `{"spec": {"replicas": 3, "volumeClaimTemplates": [{"metadata": {"name": "data"}}]}}`
	const bound = `{"status": {"phase": "Bound"}}`
	for name, c := range map[string]struct {
		objects  map[string]string
		founders int
		err      error
		wanted   bool
	}{
		"own claims":       {map[string]string{"mq": three, "data-mq-2": bound}, 3, nil, true},
		"kept volume":      {map[string]string{"mq": three, "data-mq-4": bound}, 0, nil, true},
		"pending claim":    {map[string]string{"mq": three, "data-mq-3": `{"status": {"phase": "Pending"}}`}, 3, nil, true},
		"unreadable claim": {map[string]string{"mq": three, "data-mq-3": "forbidden"}, 0, ErrDenied, true},
		"surplus pod":      {map[string]string{"mq": `{"spec": {"replicas": 1}}`}, 1, nil, false},
		"paused":           {map[string]string{"mq": `{"spec": {"replicas": 0}}`}, 0, nil, false},
		"being deleted":    {map[string]string{"mq": `{"metadata": {"deletionTimestamp": "t"}, "spec": {"replicas": 3}}`}, 0, ErrNotFound, false},
		"deleted":          {nil, 0, ErrNotFound, false},
	} {
		s := serve(t, c.objects)
		if n, _, err := s.Founders(t.Context()); n != c.founders || !errors.Is(err, c.err) {
			t.Errorf("%s: %d founders, error %v", name, n, err)
		}
		if s.Wanted(t.Context()) != c.wanted {
			t.Errorf("%s: wanted is %v", name, !c.wanted)
		}
	}
}
