package request

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"time"
	"unicode/utf8"

	"warren/fsm/command"
)

// Object is a JSON object as the API gives it.
type Object = map[string]any

// Login checks HTTP Basic credentials, and that the user may use the API at all.
func (c *Call) Login() error {
	if user, password, ok := c.R.BasicAuth(); ok {
		return c.LoginAs(user, password)
	}
	return c.refuseLogin()
}

func (c *Call) LoginAs(user, password string) error {
	err := c.Access.Login(c.R.Context(), user, password, remoteAddr(c.R))
	if err == nil {
		c.User, c.Tags = user, c.Access.Tags(user)
		return When(c.tagged(TagAdministrator, tagMonitoring, tagPolicymaker, tagManagement), errNotManagement)
	}
	c.Log.Warn("http login refused", "user", user, "remote", c.R.RemoteAddr, "err", err)
	if errors.Is(err, ErrBusy) {
		return Unavailable(ErrBusy.Error())
	}
	return c.refuseLogin()
}

func (c *Call) refuseLogin() error {
	c.W.Header().Set("WWW-Authenticate", `Basic realm="RabbitMQ Management"`)
	return &Failure{http.StatusUnauthorized, "not_authorized", "Not_Authorized"}
}

// Longer returns a context that lasts longer than those of other requests.
func (c *Call) Longer(d time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(c.whole, d)
}

func remoteAddr(r *http.Request) net.Addr {
	ap, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil {
		return nil
	}
	return net.TCPAddrFromAddrPort(ap)
}

// CheckShort refuses a name or key that AMQP would refuse.
func CheckShort(what, s string) error {
	switch {
	case len(s) > MaxShortString:
		return BadRequest("%s is longer than %d bytes", what, MaxShortString)
	case !utf8.ValidString(s):
		return BadRequest("%s is not valid UTF-8", what)
	}
	return nil
}

func (c *Call) OK(v any) error { return c.JSON(http.StatusOK, v) }

// NoContent answers that the request is done.
func (c *Call) NoContent() error {
	c.W.WriteHeader(http.StatusNoContent)
	return nil
}

// Declared answers a PUT: 201 for a new object, 204 for an old one.
func (c *Call) Declared(existed bool) error {
	if existed {
		return c.NoContent()
	}
	c.W.WriteHeader(http.StatusCreated)
	return nil
}

// Flag reads a query parameter that is "true" or "false".
func (c *Call) Flag(name string) bool { return c.R.URL.Query().Get(name) == "true" }

// Number reads a query parameter from low to high. It returns fallback if the parameter is missing.
func (c *Call) Number(name string, fallback, low, high int) (int, error) {
	text := c.R.URL.Query().Get(name)
	if text == "" {
		return fallback, nil
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < low || n > high {
		return 0, BadRequest("%s must be a number from %d to %d", name, low, high)
	}
	return n, nil
}

// Propose puts a command in the log if the user may do what it does. It returns a refusal of the
// state machine as an error.
func (c *Call) Propose(cmd command.Command) (command.Result, error) {
	if err := c.Permit(cmd); err != nil {
		return command.Result{}, err
	}
	return c.ProposePermitted(cmd)
}

// Do proposes a command and answers that the request is done.
func (c *Call) Do(cmd command.Command) error { return c.DoPut(cmd, true) }

// DoPut proposes the command of a PUT: see Declared.
func (c *Call) DoPut(cmd command.Command, existed bool) error {
	if _, err := c.Propose(cmd); err != nil {
		return err
	}
	return c.Declared(existed)
}

// ProposePermitted is Propose without the check of rights.
func (c *Call) ProposePermitted(cmd command.Command) (command.Result, error) {
	return c.propose(c.R.Context(), cmd)
}

// ProposeStep is ProposePermitted for one of many commands: each has as long as a whole request.
func (c *Call) ProposeStep(cmd command.Command) (command.Result, error) {
	ctx, cancel := c.Longer(callTimeout)
	defer cancel()
	return c.propose(ctx, cmd)
}

func (c *Call) propose(ctx context.Context, cmd command.Command) (command.Result, error) {
	res, err := c.router.node.Propose(ctx, cmd)
	switch {
	case err != nil:
		return res, Unavailable(err.Error())
	case res.Unseen != 0:
		return res, Unavailable("the command took effect, but its answer was lost")
	case res.Err != nil:
		return res, Refused(res.Err)
	}
	return res, nil
}

// Failure is an answer other than success, in RabbitMQ's form.
type Failure struct {
	Status int    `json:"-"`
	Type   string `json:"error"`
	Reason string `json:"reason"`
}

// NewFailure returns an error that answers with a status and RabbitMQ's name for the kind of error.
func NewFailure(status int, kind, reason string) error { return &Failure{status, kind, reason} }

func (f *Failure) Error() string { return f.Type + ": " + f.Reason }

var ErrNotFound = &Failure{http.StatusNotFound, "Object Not Found", "Not Found"}

func BadRequest(format string, args ...any) error {
	return &Failure{http.StatusBadRequest, "bad_request", fmt.Sprintf(format, args...)}
}

func Unavailable(reason string) error {
	return &Failure{http.StatusServiceUnavailable, "service_unavailable", reason}
}

// AMQP reply codes with an HTTP status of their own.
const (
	amqpAccessRefused = 403
	amqpNotFound      = 404
	amqpResourceError = 506
)

// Refused turns a refusal of the state machine into an HTTP answer, as RabbitMQ does.
func Refused(e *command.Error) error {
	switch e.Code {
	case amqpNotFound:
		return &Failure{http.StatusNotFound, "not_found", e.Text}
	case amqpAccessRefused:
		return &Failure{http.StatusUnauthorized, "not_authorised", e.Text}
	case amqpResourceError:
		return Unavailable(e.Text)
	default:
		return BadRequest("%s", e.Text)
	}
}

// Fail answers with an error.
func (c *Call) Fail(err error) {
	var f *Failure
	if !errors.As(err, &f) {
		c.Log.Error("http request failed", "method", c.R.Method, "path", c.R.URL.Path, "err", err)
		f = &Failure{http.StatusInternalServerError, "internal_error", err.Error()}
	}
	if f.Status == http.StatusTooManyRequests || f.Status == http.StatusServiceUnavailable {
		c.W.Header().Set("Retry-After", "5")
	}
	if err := c.JSON(f.Status, f); err != nil {
		c.Log.Error("http error response not encoded", "err", err)
	}
}

func (c *Call) CheckFailed(o Object) error {
	o["status"] = "failed"
	return c.JSON(http.StatusServiceUnavailable, o)
}
