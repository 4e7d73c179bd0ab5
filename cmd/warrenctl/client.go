package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"warren/cmd/internal/rabbitmq"
)

const (
	defaultNode = "http://127.0.0.1:15672"
	defaultPort = "15672"
	maxAnswer   = 1 << 30 // bytes
)

// hintRunning is the hint if no node answers.
const hintRunning = "Is the node running? 'warren serve' starts one; --node URL or WARRENCTL_NODES names another."

// socketScheme marks the operator socket of a node on this machine:
// unix:///var/lib/warren/operator.sock.
const socketScheme = "unix://"

// localSocket returns a socket of the node on this machine, or "". It needs no user and no
// password, so only root and the node's own user can open it.
func localSocket(name string) string {
	for _, dir := range []string{os.Getenv("WARREN_DATA_DIR"), "/var/lib/warren", rabbitmq.DataDir(os.LookupEnv)} {
		path := filepath.Join(dir, name)
		if info, err := os.Stat(path); dir != "" && err == nil && info.Mode()&os.ModeSocket != 0 {
			return socketScheme + path
		}
	}
	return ""
}

// isThisHost reports whether a node's name, such as rabbit@host, names this machine.
func isThisHost(node string) bool {
	name, host, ok := strings.Cut(node, "@")
	own, err := os.Hostname()
	return ok && !strings.ContainsAny(name, ":/") && (host == "localhost" || err == nil && host == own || node == rabbitmq.NodeName(os.LookupEnv))
}

// label returns how operators know a node: by --node, or by its name if its socket was used.
func (o *options) label(ctx context.Context, node string) string {
	if !strings.HasPrefix(node, socketScheme) {
		return node
	}
	var view struct{ Node string }
	body, status, err := o.try(ctx, node, http.MethodGet, path("overview")+"?columns=node&disable_stats=true", nil, nil)
	if err != nil || status != http.StatusOK || json.Unmarshal(body, &view) != nil || view.Node == "" {
		return node
	}
	return view.Node
}

// nodeURL returns the URL for "host", "host:port", a URL, or RabbitMQ's rabbit@host.
func nodeURL(s string) (string, error) {
	if strings.HasPrefix(s, socketScheme) {
		return s, nil
	}
	if name, host, ok := strings.Cut(s, "@"); ok && !strings.ContainsAny(name, ":/") {
		s = host
	}
	if !strings.Contains(s, "://") {
		s = "http://" + s
	}
	u, err := url.Parse(s)
	if err != nil {
		return "", err
	}
	if u.Scheme != "http" && u.Scheme != "https" {
		return "", fmt.Errorf("scheme %q is neither http nor https", u.Scheme)
	}
	if u.Host == "" {
		return "", errors.New("the host is missing")
	}
	if u.Port() == "" && u.Scheme == "http" {
		u.Host = net.JoinHostPort(u.Hostname(), defaultPort)
	}
	return strings.TrimSuffix(u.String(), "/"), nil
}

// path joins escaped segments to a path of the API.
func path(segments ...string) string {
	escaped := make([]string, len(segments))
	for i, s := range segments {
		escaped[i] = url.PathEscape(s)
	}
	return "/api/" + strings.Join(escaped, "/")
}

// get asks for a resource and decodes it into v. Numbers become json.Number.
func (o *options) get(ctx context.Context, path string, v any) error {
	b, _, err := o.do(ctx, http.MethodGet, path, nil)
	if err != nil {
		return err
	}
	d := json.NewDecoder(bytes.NewReader(b))
	d.UseNumber()
	if err := d.Decode(v); err != nil {
		return &exitError{code: exitSoftware, err: fmt.Errorf("GET %s: %w", path, err), hint: "Is this the HTTP port of a Warren node?"}
	}
	return nil
}

// do sends a request to the first node that answers, and returns the body and the node. A read also
// tries the next node if one cannot serve it. A write does so only if it could not be sent.
func (o *options) do(ctx context.Context, method, path string, header http.Header) (body []byte, node string, err error) {
	return o.send(ctx, method, path, header, nil)
}

// put sends a JSON document.
func (o *options) put(ctx context.Context, path string, v any) error {
	return o.tell(ctx, http.MethodPut, path, v)
}

// remove deletes a resource.
func (o *options) remove(ctx context.Context, path string) error {
	return o.tell(ctx, http.MethodDelete, path, nil)
}

// tell sends a value as JSON, or an empty body for nil.
func (o *options) tell(ctx context.Context, method, path string, v any) error {
	return o.call(ctx, method, path, nil, v, nil)
}

// call does that and decodes the answer, unless answer is nil.
func (o *options) call(ctx context.Context, method, path string, header http.Header, v, answer any) error {
	var content []byte
	if v != nil {
		var err error
		if content, err = json.Marshal(v); err != nil {
			return err
		}
	}
	b, _, err := o.send(ctx, method, path, header, content)
	if err != nil || answer == nil {
		return err
	}
	return decode(b, answer)
}

func (o *options) send(ctx context.Context, method, path string, header http.Header, content []byte) (body []byte, node string, err error) {
	var failed []error
	for _, n := range o.nodes {
		body, status, err := o.try(ctx, n, method, path, header, content)
		var dial *net.OpError
		switch {
		case err == nil && status < 300:
			return body, n, nil
		case ctx.Err() != nil:
			return nil, n, timeError(ctx, o.timeout, n)
		case err != nil && method != http.MethodGet && !(errors.As(err, &dial) && dial.Op == "dial"):
			return nil, n, &exitError{code: exitUnavailable, err: fmt.Errorf("%s: %w", n, plain(err)), hint: "It is not known whether the command was carried out."}
		case err != nil:
			failed = append(failed, fmt.Errorf("unable to connect to node %s: %w", n, plain(err)))
		case status == http.StatusServiceUnavailable && method == http.MethodGet:
			failed = append(failed, fmt.Errorf("%s: %s", n, reason(body, status)))
		default:
			return nil, n, o.answerError(n, status, body)
		}
	}
	return nil, "", &exitError{code: exitUnavailable, err: errors.Join(failed...), hint: hintRunning}
}

func (o *options) try(ctx context.Context, node, method, path string, header http.Header, content []byte) ([]byte, int, error) {
	r, err := o.request(ctx, node, method, path, header, content)
	if err != nil {
		return nil, 0, err
	}
	resp, err := clientOf(node).Do(r)
	if err != nil {
		return nil, 0, err
	}
	defer func() { _ = resp.Body.Close() }() // only read from
	b, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
	return b, resp.StatusCode, err
}

func (o *options) request(ctx context.Context, node, method, path string, header http.Header, content []byte) (*http.Request, error) {
	if strings.HasPrefix(node, socketScheme) {
		node = "http://localhost"
	}
	r, err := http.NewRequestWithContext(ctx, method, node+path, bytes.NewReader(content))
	if err != nil {
		return nil, err
	}
	for name, values := range header {
		r.Header[name] = values
	}
	if content != nil {
		r.Header.Set("Content-Type", "application/json")
	}
	r.SetBasicAuth(o.user, o.password)
	return r, nil
}

// client keeps no connections, because a process sends only a few requests.
var client = &http.Client{Transport: &http.Transport{
	Proxy:             http.ProxyFromEnvironment,
	DisableKeepAlives: true,
}}

// clientOf returns the HTTP client for a node's URL or socket.
func clientOf(node string) *http.Client {
	path, ok := strings.CutPrefix(node, socketScheme)
	if !ok {
		return client
	}
	return &http.Client{Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", path)
		},
	}}
}

// plain removes the method and URL that net/http adds to an error.
func plain(err error) error {
	var u *url.Error
	if errors.As(err, &u) {
		return u.Err
	}
	return err
}

func timeError(ctx context.Context, seconds float64, node string) error {
	if errors.Is(ctx.Err(), context.Canceled) {
		return &exitError{code: exitSoftware, err: errors.New("interrupted")}
	}
	return &exitError{code: exitTempFail, err: fmt.Errorf("operation on node %s timed out after %v seconds", node, seconds), hint: "--timeout SECONDS waits longer."}
}

// reason returns the server's reason for a failure.
func reason(body []byte, status int) string {
	var e struct{ Error, Reason string }
	if json.Unmarshal(body, &e) == nil && e.Reason != "" {
		return e.Reason
	}
	return fmt.Sprintf("%d %s", status, http.StatusText(status))
}

func (o *options) answerError(node string, status int, body []byte) error {
	e := &exitError{status: status, code: exitSoftware, err: fmt.Errorf("node %s: %s", node, reason(body, status))}
	switch status {
	case http.StatusUnauthorized:
		e.code = exitNoPerm
		if strings.Contains(string(body), `"not_authorized"`) { // as opposed to not_authorised, a refusal
			e.err = fmt.Errorf("node %s refuses the login of user '%s'", node, o.user)
			e.hint = "Log in with --user and --password, or WARRENCTL_USER and WARRENCTL_PASSWORD."
			if o.isRabbitMQ() {
				e.hint = "Give this container the RABBITMQ_DEFAULT_USER and RABBITMQ_DEFAULT_PASS of the node, or name another user and password: " +
					"an Erlang cookie is no login for Warren."
			}
		}
	case http.StatusServiceUnavailable:
		e.code = exitUnavailable
	case http.StatusNotFound:
		e.code, e.err = exitData, &notFound{node, reason(body, status)}
	case http.StatusBadRequest, http.StatusConflict, http.StatusPreconditionFailed:
		e.code = exitData
	}
	return e
}

// notFound is the answer 404.
type notFound struct{ node, reason string }

func (n *notFound) Error() string { return "node " + n.node + ": " + n.reason }

// isMissing reports whether an error is a 404.
func isMissing(err error) bool { return errors.As(err, new(*notFound)) }

// nameMissing replaces a 404 by an error that names what is missing.
func nameMissing(err error, format string, args ...any) error {
	var missing *notFound
	if !errors.As(err, &missing) {
		return err
	}
	return &exitError{code: exitData, err: fmt.Errorf(format, args...)}
}

// openStream requests an answer that may be too long for memory from the first node that answers.
func (o *options) openStream(ctx context.Context, path string) (resp *http.Response, node string, err error) {
	var failed []error
	for _, n := range o.nodes {
		r, err := o.request(ctx, n, http.MethodGet, path, nil, nil)
		if err != nil {
			return nil, n, err
		}
		resp, err := clientOf(n).Do(r)
		switch {
		case ctx.Err() != nil:
			return nil, n, ctx.Err()
		case err != nil:
			failed = append(failed, fmt.Errorf("unable to connect to node %s: %w", n, plain(err)))
			continue
		case resp.StatusCode == http.StatusOK:
			return resp, n, nil
		}
		body, _ := io.ReadAll(io.LimitReader(resp.Body, 1<<20)) // as much of the reason as comes
		_ = resp.Body.Close()                                   // only read from
		if resp.StatusCode != http.StatusServiceUnavailable {
			return nil, n, o.answerError(n, resp.StatusCode, body)
		}
		failed = append(failed, fmt.Errorf("%s: %s", n, reason(body, resp.StatusCode)))
	}
	return nil, "", &exitError{code: exitUnavailable, err: errors.Join(failed...), hint: hintRunning}
}

// each calls f for each item of a list while it arrives, because it may be too long for memory.
// Numbers become json.Number.
func (o *options) each(ctx context.Context, path string, f func(item map[string]any) error) error {
	resp, node, err := o.openStream(ctx, path)
	if err != nil {
		if ctx.Err() != nil {
			return timeError(ctx, o.timeout, node)
		}
		return err
	}
	defer func() { _ = resp.Body.Close() }() // only read from
	d := json.NewDecoder(resp.Body)
	d.UseNumber()
	if t, err := d.Token(); err != nil || t != json.Delim('[') {
		return &exitError{code: exitSoftware, err: fmt.Errorf("GET %s: the answer is not a list (%v, %v)", path, t, err), hint: "Is this the HTTP port of a Warren node?"}
	}
	for d.More() {
		var item map[string]any
		if err := d.Decode(&item); err != nil {
			return o.cutOff(ctx, node, err)
		}
		if err := f(item); err != nil {
			return err
		}
	}
	if _, err := d.Token(); err != nil {
		return o.cutOff(ctx, node, err)
	}
	return nil
}

// cutOff is the error of an incomplete list.
func (o *options) cutOff(ctx context.Context, node string, err error) error {
	if ctx.Err() != nil {
		return timeError(ctx, o.timeout, node)
	}
	return &exitError{code: exitUnavailable, err: fmt.Errorf("node %s ended the list before its end: %w", node, plain(err)), hint: "Its log says why. Ask again, or another node."}
}

// progressEvery is the time between two lines of progress.
const progressEvery = 5 * time.Second

// progress reports how far long work is, now and then.
type progress struct {
	w    io.Writer
	next time.Time
}

// progress returns a reporter, which is silent with --quiet and --silent.
func (o *options) progress() *progress {
	w := o.errs
	if o.quiet || o.silent {
		w = io.Discard
	}
	return &progress{w, time.Now().Add(progressEvery)}
}

// tell writes a line, unless it has just written one.
func (p *progress) tell(format string, args ...any) {
	if now := time.Now(); now.After(p.next) {
		p.next = now.Add(progressEvery)
		fmt.Fprintf(p.w, format+"\n", args...)
	}
}
