package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"warren/cmd/internal/rabbitmq"
	"warren/cmd/warren/internal/settings"
	"warren/node"
	"warren/node/datadir"
)

// An app is a node that rabbitmqctl can close and open again while the process stays, like
// RabbitMQ's application in its Erlang VM. Scripts form clusters that way: stop_app, reset,
// join_cluster, start_app. The commands arrive on a socket of their own, which outlives the node.
type app struct {
	cfg    node.Config
	values settings.Values

	ready     chan struct{}
	markReady func()
	failed    chan error
	ctx       context.Context // ends when the process begins to stop
	cancel    context.CancelFunc

	mu   sync.Mutex // held for a whole command
	node *node.Node // nil after stop_app
	// keptData is set after a reset that did nothing because the node is a member. Scripts run reset
	// and join_cluster at every start, so that is an error only if no join_cluster follows.
	keptData bool
}

func openApp(cfg node.Config, v settings.Values) (broker, error) {
	a := &app{cfg: cfg, values: v, ready: make(chan struct{}), failed: make(chan error, 1)}
	a.markReady = sync.OnceFunc(func() { close(a.ready) })
	a.ctx, a.cancel = context.WithCancel(context.Background())
	a.mu.Lock()
	defer a.mu.Unlock()
	a.serveCommands()
	if err := a.open(); err != nil {
		a.cancel()
		return nil, err
	}
	return a, nil
}

func (a *app) open() error {
	cfg := a.cfg
	saved, err := datadir.SavedJoin(cfg.DataDir)
	if err != nil {
		return err
	}
	cfg.Join = slices.Concat(cfg.Join, saved, a.clusterOfSeed())
	n, err := node.Open(cfg)
	if err != nil {
		return err
	}
	a.node = n
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		if err := n.Wait(); err != nil {
			select {
			case a.failed <- err:
			default: // the process is ending already
			}
		}
	}()
	go func() {
		select {
		case <-n.Ready():
			a.markReady()
		case <-ended:
		}
	}()
	return nil
}

// clusterOfSeed returns the peers of a new seed node if they have a cluster. Then the seed has lost
// its volume, and must not form a second one.
func (a *app) clusterOfSeed() []string {
	peers := a.values.SeedPeers
	if datadir.ClusterID(a.cfg.DataDir) == "" && slices.ContainsFunc(peers, func(addr string) bool {
		cluster, err := knock(a.ctx, a.values, addr)
		return cluster != "" || errors.Is(err, node.ErrSecret)
	}) {
		return peers
	}
	return nil
}

func (a *app) Ready() <-chan struct{} { return a.ready }
func (a *app) Wait() error            { return <-a.failed }

func (a *app) current() *node.Node {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.node
}

func (a *app) Alive() {
	if n := a.current(); n != nil {
		n.Alive()
	}
}

func (a *app) Reload() (node.Reloaded, error) {
	if n := a.current(); n != nil {
		return n.Reload()
	}
	return node.Reloaded{}, nil // start_app reloads
}

func (a *app) PrepareStop() {
	a.cancel() // a join_cluster that waits holds the lock
	if n := a.current(); n != nil {
		n.PrepareStop()
	}
}

// Close leaves the socket open: rabbitmqctl stop watches it to see the process end.
func (a *app) Close(ctx context.Context) error {
	a.cancel()
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.closeNode(ctx)
}

func (a *app) closeNode(ctx context.Context) error {
	n := a.node
	if a.node = nil; n == nil {
		return nil
	}
	return n.Close(ctx)
}

// A command of rabbitmqctl returns a text for the operator. arg is its argument.
type command func(ctx context.Context, arg string) (string, error)

func (a *app) serveCommands() {
	path := filepath.Join(a.cfg.DataDir, rabbitmq.ControlSocket)
	l, err := node.ListenPrivately(path)
	if err != nil {
		a.cfg.Logger.Warn("no control socket: rabbitmqctl stop_app and join_cluster will fail", "path", path, "err", err)
		return
	}
	mux := http.NewServeMux()
	for name, run := range map[string]command{
		"stop_app":     a.exclusive(a.stopApp),
		"reset":        a.exclusive(a.reset),
		"join_cluster": a.exclusive(a.joinCluster),
		"start_app":    a.startAndWait,
		"stop":         func(context.Context, string) (string, error) { a.cfg.Stop(); return "", nil },
	} {
		mux.HandleFunc("POST /"+name, func(w http.ResponseWriter, r *http.Request) {
			arg, _ := io.ReadAll(io.LimitReader(r.Body, 1<<10)) // a failed read also ends the context
			ctx, cancel := context.WithCancel(r.Context())
			defer cancel()
			defer context.AfterFunc(a.ctx, cancel)()
			text, err := run(ctx, string(arg))
			if err != nil {
				a.cfg.Logger.Warn("rabbitmqctl "+name+" failed", "err", err)
				text = err.Error()
				w.WriteHeader(http.StatusConflict)
			} else if text != "" {
				a.cfg.Logger.Info("rabbitmqctl "+name, "result", text)
			}
			_ = json.NewEncoder(w).Encode(map[string]string{"reason": text}) // the client has gone
		})
	}
	server := &http.Server{Handler: mux, ReadHeaderTimeout: time.Minute}
	go func() { _ = server.Serve(l) }() // as long as the process
}

// exclusive runs one command at a time, and none after Close.
func (a *app) exclusive(run command) command {
	return func(ctx context.Context, arg string) (string, error) {
		a.mu.Lock()
		defer a.mu.Unlock()
		if a.ctx.Err() != nil || ctx.Err() != nil {
			return "", errors.New("the node is shutting down, or the command timed out")
		}
		return run(ctx, arg)
	}
}

func (a *app) stopApp(context.Context, string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), a.values.ShutdownTimeout)
	defer cancel()
	if err := a.closeNode(ctx); err != nil {
		a.cancel() // Raft may still use the files, so no command may follow; Wait ends the process
		return "", err
	}
	return "The node is stopped until 'rabbitmqctl start_app'.", nil
}

var errAppRuns = errors.New("the node is running: run 'rabbitmqctl stop_app' first")

// notEmpty adds the next step to the reason why a node keeps its data.
func (a *app) notEmpty(err error) error {
	const kept = "Nothing was changed: 'rabbitmqctl start_app' starts the node again."
	dir := a.cfg.DataDir
	if errors.Is(err, datadir.ErrMember) {
		return fmt.Errorf("%w, and a script cannot erase a member.\n%s To take it out, run 'rabbitmqctl forget_cluster_node %s' "+
			"on another member, then 'warren reset --data-dir %s' while this node's process is stopped", err, kept, a.cfg.NodeName, dir)
	}
	return fmt.Errorf("only an empty node can be reset or join a cluster: %w.\n%s To give up its data, stop its process and run "+
		"'warren reset --alone --data-dir %s'", err, kept, dir)
}

func (a *app) reset(context.Context, string) (string, error) {
	if a.node != nil {
		return "", errAppRuns
	}
	text, err := a.resetEmpty("")
	if errors.Is(err, datadir.ErrMember) {
		a.keptData = true
		return "Not reset: the node is a member of a cluster and keeps its data. Run join_cluster with the same cluster next.", nil
	}
	return text, err
}

// resetEmpty makes an empty node a new one, which joins an address unless that is "".
func (a *app) resetEmpty(join string) (string, error) {
	aside, err := datadir.ResetEmpty(a.cfg.DataDir)
	if err != nil {
		return "", a.notEmpty(err)
	}
	if err := datadir.SaveJoin(a.cfg.DataDir, join); err != nil || aside == "" {
		return "", err
	}
	return "The node held no messages. Its users and queues were moved to " + aside + ".", nil
}

func (a *app) joinCluster(ctx context.Context, name string) (string, error) {
	const already = "The node is already a member of this cluster, and keeps its data."
	dir := a.cfg.DataDir
	addr, err := rabbitmq.ClusterAddress(name)
	switch {
	case err != nil:
		return "", err
	case a.node != nil:
		return "", errAppRuns
	case name == a.cfg.NodeName:
		return "", fmt.Errorf("%s is this node: name another one", name)
	case len(a.cfg.ClusterSecrets) == 0 && !a.cfg.ClusterTLS:
		return "", errors.New("the node has no Erlang cookie: start all nodes with the same RABBITMQ_ERLANG_COOKIE")
	}
	err = datadir.CheckEmpty(dir)
	member := errors.Is(err, datadir.ErrMember)
	if err != nil && !member {
		return "", a.notEmpty(err)
	}
	// A member neither waits for a known node nor fails because of it: the others may need its vote.
	if member && datadir.HasMember(dir, name) {
		a.keptData = false
		if cluster, _ := knock(ctx, a.values, addr); cluster != "" && cluster != datadir.ClusterID(dir) {
			return fmt.Sprintf("Warning: %s has lost its data and formed a second cluster; this node stays in the first one.\n"+
				"Run stop_app, 'join_cluster %s' and start_app on %[1]s.", name, a.cfg.NodeName), nil
		}
		return already, nil
	}
	switch cluster, err := a.awaitCluster(ctx, name, addr); {
	case err != nil:
		return "", err
	case !member:
		return a.resetEmpty(addr)
	case cluster != datadir.ClusterID(dir):
		return "", fmt.Errorf("%s belongs to another cluster: %w", name, a.notEmpty(datadir.ErrMember))
	}
	a.keptData = false
	return already, nil
}

// knockPause is the time between two attempts to reach the node to join.
const knockPause = 200 * time.Millisecond

// awaitCluster returns the id of another node's cluster. It retries, because containers start in
// any order.
func (a *app) awaitCluster(ctx context.Context, name, addr string) (string, error) {
	for first := true; ; first = false {
		cluster, err := knock(ctx, a.values, addr)
		switch {
		case errors.Is(err, node.ErrSecret):
			return "", fmt.Errorf("%s has another Erlang cookie: start all nodes with the same RABBITMQ_ERLANG_COOKIE", name)
		case err == nil && cluster != "":
			return cluster, nil
		case first:
			a.cfg.Logger.Info("join_cluster is waiting for the other node", "name", name, "addr", addr, "err", err)
		}
		select {
		case <-time.After(knockPause):
		case <-ctx.Done():
			return "", fmt.Errorf("%s does not answer at %s, or has no cluster yet", name, addr)
		}
	}
}

// startAndWait returns when the node serves clients. Other commands may run while it waits.
func (a *app) startAndWait(ctx context.Context, _ string) (string, error) {
	var n *node.Node
	var keptData bool
	_, err := a.exclusive(func(context.Context, string) (string, error) {
		if a.node == nil {
			if err := a.open(); err != nil {
				return "", err
			}
			_, _ = a.node.Reload() // cfg has the settings of the process's start; the node logs the result
		}
		n, keptData, a.keptData = a.node, a.keptData, false
		return "", nil
	})(ctx, "")
	if err != nil {
		return "", err
	}
	if keptData {
		return "", errors.New("the node is starting with its old data: reset was refused because the node is a member of a cluster. " +
			`See "Remove a node" in docs/cluster.md`)
	}
	select {
	case <-n.Ready():
		return "", nil
	case <-ctx.Done():
		return "", errors.New("the node does not serve clients yet: its log says what it waits for")
	}
}
