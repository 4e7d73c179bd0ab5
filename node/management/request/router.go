// Package request has what all parts of the HTTP API share: routing, login and rights, bodies, and
// answers, lists among them. A handler is a function of a Call.
package request

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"runtime"
	"time"

	"warren/fsm"
	"warren/fsm/command"
	"warren/fsm/topology"
	"warren/node/status"
)

// Node is what every handler may ask of the node.
type Node interface {
	// View calls f with the state machine under its lock. f must be quick and keep nothing that can
	// change.
	View(f func(m *fsm.Machine))
	// CaughtUp reports whether the node has applied what the cluster had committed when the node
	// started. Before that, its users, passwords and permissions may be outdated.
	CaughtUp() bool
	// Linearize waits until the node has applied every command that any node answered before the
	// call. It fails without a majority.
	Linearize(ctx context.Context) error
	// Cluster describes the cluster as this node sees it.
	Cluster(ctx context.Context) status.Cluster
	// Propose puts a command in the log and waits for its result. The command belongs to connection
	// 0 of the node, which no client has.
	Propose(ctx context.Context, cmd command.Command) (command.Result, error)
}

// callTimeout limits how long a handler may take.
const callTimeout = 30 * time.Second

// A Router serves the resources below /api.
type Router struct {
	node   Node
	access Access
	log    *slog.Logger
	routes []Route

	users, anonymous limits
	longViews        *limiter // see LongView
	searches         *limiter // see ReadMessages
}

// NewRouter returns a router without routes.
func NewRouter(node Node, access Access, log *slog.Logger) *Router {
	cores := max(1, runtime.GOMAXPROCS(0)/2)
	return &Router{node: node, access: access, log: log, users: userLimits(), anonymous: anonymousLimits(),
		longViews: newLimiter("concurrent searches for routes", 1, 1), searches: newLimiter("concurrent searches for messages", cores, cores)}
}

// A Call is one request.
type Call struct {
	W      http.ResponseWriter
	R      *http.Request     // its context ends after callTimeout
	Params map[string]string // from the path
	User   string
	Tags   []string // the user's
	Access Access   // with all rights for the operator of the machine
	Log    *slog.Logger

	router *Router
	whole  context.Context // ends with the client
	held   held
}

// Call returns a request that is not served by a route. The caller checks the login.
func (s *Router) Call(w http.ResponseWriter, r *http.Request) *Call {
	return &Call{W: w, R: r, Access: s.accessOf(r), Log: s.log, router: s, whole: r.Context()}
}

// Routes returns the routes.
func (s *Router) Routes() []Route { return s.routes }

// Add adds routes. Their order has no meaning.
func (s *Router) Add(routes ...Route) { s.routes = append(s.routes, routes...) }

// ownPages refuses changes from pages of other sites: a browser that knows the password of this
// site would send it along. Other clients send no origin.
var ownPages = http.NewCrossOriginProtection()

func (s *Router) ServeHTTP(w http.ResponseWriter, r *http.Request) { s.Serve(w, r, s.handle) }

// Serve calls a handler, answers with its error, and releases what the request holds.
func (s *Router) Serve(w http.ResponseWriter, r *http.Request, handle func(*Call) error) {
	ctx, cancel := context.WithTimeout(r.Context(), callTimeout)
	defer cancel()
	conn := http.NewResponseController(w)
	_ = conn.SetWriteDeadline(time.Time{}) // of the previous answer
	if r.ContentLength != 0 {
		_ = conn.SetReadDeadline(time.Now().Add(bodyPatience)) // net/http reads the rest of an unread body
	}
	c := s.Call(w, r)
	defer c.held.release()
	c.R = r.WithContext(ctx)
	err := ownPages.Check(r)
	if err != nil {
		s.log.Warn("cross-site http request refused", "origin", r.Header.Get("Origin"), "method", r.Method, "path", r.URL.Path, "remote", r.RemoteAddr)
		err = &Failure{http.StatusForbidden, "forbidden", "pages of other sites may not change anything here"}
	} else {
		err = handle(c)
	}
	if err != nil {
		c.Fail(err)
	}
}

// maxTarget limits the path and query of a request, in bytes.
const maxTarget = 8 << 10

// staleHeader marks an answer that may be outdated, because the node has no majority.
const staleHeader = "Warren-Stale"

// entities are the path parameters from which the state machine removes line breaks. The router
// removes them first, so that permissions are checked for the final name.
var entities = []string{"exchange", "queue", "destination"}

func (s *Router) handle(c *Call) error {
	if len(c.R.URL.Path)+len(c.R.URL.RawQuery) > maxTarget {
		return &Failure{http.StatusRequestURITooLong, "bad_request", fmt.Sprintf("the path and query are longer than %d bytes", maxTarget)}
	}
	segments, err := split(c.R.URL.EscapedPath())
	if err != nil {
		return BadRequest("path: %v", err)
	}
	rt, params, allowed := find(s.routes, c.R.Method, segments[1:]) // without "api"
	behind := c.CheckCaughtUp()                                     // before the login, which may rely on old state
	if rt != nil && !rt.stale {
		if behind != nil {
			return behind
		}
		if s.node.Linearize(c.R.Context()) != nil {
			c.W.Header().Set(staleHeader, "true")
		}
	}
	if rt == nil || !rt.open {
		if err := c.Login(); err != nil {
			return err
		}
	}
	if behind != nil {
		c.onlyLook()
	}
	switch {
	case rt != nil:
		c.Params = params
		for _, name := range entities {
			if text, ok := params[name]; ok {
				params[name] = topology.StripNewlines(text)
			}
		}
		if rt.open {
			return rt.serve(c)
		}
		if c.Identify(); !rt.isHealthCheck() {
			if err := c.Admit(); err != nil {
				return err
			}
		}
		if err := c.authorise(rt); err != nil {
			c.Log.Warn("http request refused", "user", c.User, "method", c.R.Method, "path", c.R.URL.Path, "err", err)
			return err
		}
		if err := rt.checkNames(params); err != nil {
			return err
		}
		return rt.serve(c)
	case len(allowed) > 0:
		c.W.Header().Set("Allow", allowed)
		if c.R.Method == http.MethodOptions {
			c.W.WriteHeader(http.StatusOK)
			return nil
		}
		return &Failure{http.StatusMethodNotAllowed, "method_not_allowed", "Method Not Allowed"}
	default:
		return ErrNotFound
	}
}
