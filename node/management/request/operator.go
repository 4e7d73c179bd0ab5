package request

import (
	"context"
	"net"
	"net/http"

	"warren/fsm/access"
	"warren/fsm/command"
)

// OperatorUser is the user name in the log for requests over the operator's socket. The broker has
// no such user.
const OperatorUser = "operator of the node"

type operatorKey struct{}

// AsOperator gives requests all rights without a password. Use it only on a socket that only the
// node's own user can open.
func AsOperator(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r = r.WithContext(WithOperator(r.Context()))
		r.SetBasicAuth(OperatorUser, "")
		h.ServeHTTP(w, r)
	})
}

// WithOperator marks a request's context as coming from the operator of the machine.
func WithOperator(ctx context.Context) context.Context {
	return context.WithValue(ctx, operatorKey{}, true)
}

func byOperator(r *http.Request) bool { return r.Context().Value(operatorKey{}) != nil }

// Author describes the user as the author of a parameter.
func (c *Call) Author() command.Author {
	if byOperator(c.R) {
		return command.Author{Name: OperatorUser, Administrator: true, Loopback: true}
	}
	from, ok := remoteAddr(c.R).(*net.TCPAddr)
	return command.Author{Name: c.User, Administrator: c.IsAdmin(), Loopback: ok && from.IP.IsLoopback()}
}

func (s *Router) accessOf(r *http.Request) Access {
	if !byOperator(r) {
		return s.access
	}
	return operator{s.access}
}

// operator is Access for the operator of the machine.
type operator struct{ Access }

func (operator) Login(context.Context, string, string, net.Addr) error { return nil }
func (operator) Tags(string) []string                                  { return []string{TagAdministrator} }
func (operator) Rules(string, string) Rules                            { return operator{} }
func (operator) Enter() bool                                           { return true }
func (operator) Impersonates() bool                                    { return true }
func (operator) Allows(*access.Need) bool                              { return true }
