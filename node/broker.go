package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"

	"warren/cluster"
	"warren/fsm"
	"warren/fsm/command"
	"warren/node/guard"
	"warren/node/management"
	"warren/node/management/request"
	"warren/node/proposer"
	"warren/node/session"
	"warren/node/status"
)

// broker implements the interfaces through which other packages use the node.
type broker struct{ *Node }

func (n *Node) managementConfig() management.Config {
	return management.Config{
		Broker:    broker{n},
		Access:    managementAccess{n.guard, n},
		Version:   n.cfg.Version,
		Node:      n.cfg.NodeName,
		Listeners: n.listeners(),
		Logger:    n.log,

		MaxMessageSize: n.cfg.MaxMessageSize,
		MQTTExchange:   n.cfg.MQTT.Exchange,
		ConnectionMax:  n.cfg.ConnectionMax,
		PerObject:      n.cfg.MetricsPerObject,
		TargetSize:     func() int { return int(n.targetSize.Load()) },
		Settings:       n.cfg.Settings,
		Stop:           n.cfg.Stop,
		Certificates:   n.certificates,
		Metrics:        n.latencies.Collectors(),
		CommitLatency:  n.latencies.LastCommit,
	}
}

func (n *Node) listeners() []status.Listener {
	var all []status.Listener
	type listener struct{ protocol, addr string }
	list := []listener{{"http", n.HTTPAddr()}, {"clustering", n.cluster.Addr()}}
	for _, p := range n.clientPorts {
		list = append(list, listener{p.name, p.Addr().String()})
	}
	if n.webs != nil {
		list = append(list, listener{"https", n.webs.Addr().String()})
	}
	if n.scrape != nil {
		list = append(list, listener{"http/prometheus", n.scrape.Addr().String()})
	}
	for _, l := range list {
		host, port, err := net.SplitHostPort(l.addr)
		if err != nil {
			continue
		}
		number, err := strconv.Atoi(port)
		if err != nil {
			continue
		}
		all = append(all, status.Listener{Protocol: l.protocol, Address: host, Port: number})
	}
	return all
}

// View reads the node's replica.
func (b broker) View(f func(*fsm.Machine)) { b.replica.View(f) }

// CaughtUp reports whether this node has applied the log to where it was when it started.
func (b broker) CaughtUp() bool { return b.proposer.Began() }

// ClusterName returns the name of the cluster.
func (b broker) ClusterName() string { return b.clusterName() }

// Linearize waits until this node has applied what any node has answered. See Node.linearize.
func (b broker) Linearize(ctx context.Context) error { return b.linearize(ctx) }

// Cluster describes the cluster as this node sees it.
func (b broker) Cluster(context.Context) status.Cluster {
	stats := b.cluster.Stats()
	info := status.Cluster{
		Name:          b.clusterName(),
		ID:            b.cluster.ID(),
		Node:          b.cfg.NodeName,
		NodeID:        b.id,
		State:         stats.State,
		Term:          stats.Term,
		CommitIndex:   stats.CommitIndex,
		AppliedIndex:  stats.AppliedIndex,
		LastIndex:     stats.LastLogIndex,
		SnapshotIndex: stats.SnapshotIndex,
		HasLeader:     b.cluster.HasLeader(),
		Waiting:       stats.Waiting,
		Warnings:      append(b.cluster.Warnings(), b.suspectWarnings()...),
		Members:       []status.Member{},
	}
	members := b.cluster.Members()
	info.Alarms = b.raisedAlarms(members)
	b.describeDivergence(&info, members)
	for _, m := range members {
		if m.Leader {
			info.Leader = m.Name
		}
		info.Members = append(info.Members, status.Member{
			ID: m.ID, Name: m.Name,
			ClusterAddr: m.Addr, AMQPAddr: m.Tags["amqp"], HTTPAddr: m.Tags["http"], Version: m.Tags["version"],
			Voter: m.Voter, Leader: m.Leader, Running: m.Alive, BeingDrained: m.Drained && m.Alive, Problem: m.Problem,
		})
	}
	info.Warnings = append(info.Warnings, info.VoterWarnings()...)
	info.Clock = b.clock.Status()
	info.Warnings = append(info.Warnings, info.Clock.Warnings...)
	b.mu.Lock()
	stopping, stalled := b.closing, b.stalled
	info.BeingDrained = b.service == drained
	b.mu.Unlock()
	switch {
	case stopping:
		info.Waiting = "nothing: the node is stopping"
	case info.Leader == "":
		info.Waiting = cmp.Or(info.Waiting, "a leader")
	case stalled:
		info.Waiting = cmp.Or(info.Waiting, b.progress.waitsFor(), "its commands to be committed and applied")
	case b.awaitsVote(members):
		info.Waiting = cmp.Or(info.Waiting, "promotion to voter, after it has caught up")
	default:
		info.Waiting = cmp.Or(b.waitsFor(stats.AppliedIndex, stats.LastLogIndex), info.Waiting, b.progress.waitsFor())
		info.Serving = info.Waiting == "" && !info.BeingDrained
	}
	if info.Waiting != "" {
		for _, m := range info.Members {
			if m.Problem != "" && !strings.Contains(info.Waiting, m.Problem) {
				info.Waiting += "; " + m.Name + ": " + m.Problem
			}
		}
	}
	return info
}

// LocalConnections describes the connections of this node, one at a time.
func (b broker) LocalConnections(yield func(status.Connection) bool) {
	for _, s := range b.sessions.All() {
		if !yield(s.Info()) {
			return
		}
	}
}

// LocalAttempts returns the logins that were tried on this node.
func (b broker) LocalAttempts(bySource bool) []status.Attempts {
	var all []status.Attempts
	for _, a := range b.attempts.Counts(bySource) {
		all = append(all, status.Attempts{
			Protocol: a.Protocol, Address: a.Address, User: a.User, Succeeded: a.Succeeded, Failed: a.Failed,
		})
	}
	return all
}

// OpenConnections is how many AMQP connections this node has.
func (b broker) OpenConnections() int {
	connections, _ := b.limits.Open()
	return connections
}

// Forget removes a node from the cluster, and with it what its clients held.
func (b broker) Forget(ctx context.Context, node string) error {
	err := b.cluster.Remove(ctx, node)
	switch {
	case errors.Is(err, cluster.ErrNoSuchNode):
		return fmt.Errorf("%w: %s", status.ErrUnknownNode, node)
	case errors.Is(err, cluster.ErrQuorum), errors.Is(err, cluster.ErrLastVoter), errors.Is(err, cluster.ErrAmbiguous):
		return fmt.Errorf("%w: %w", status.ErrNotRemoved, err)
	}
	return err
}

// Transfer makes another node lead.
func (b broker) Transfer(ctx context.Context, to string) error {
	err := b.cluster.TransferLeadership(ctx, to)
	switch {
	case errors.Is(err, cluster.ErrNoSuchNode):
		return fmt.Errorf("%w: %s", status.ErrUnknownNode, to)
	case errors.Is(err, cluster.ErrDrained):
		return fmt.Errorf("%w: %s is drained: revive or restart it first, or choose another one", status.ErrDrained, to)
	}
	return err
}

// State hashes what the replica holds, for one caller at a time.
func (b broker) State() (status.Checksums, error) {
	if !b.hashing.TryLock() {
		return status.Checksums{}, status.ErrHashing
	}
	defer b.hashing.Unlock()
	h, err := b.replica.Hashes()
	if err != nil {
		return status.Checksums{}, err
	}
	return status.Checksums{
		Node: b.cfg.NodeName, Index: h.Index,
		History: fmt.Sprintf("%016x", h.History), State: fmt.Sprintf("%016x", h.State),
	}, nil
}

// managementAccess is the guard as the management API sees it.
type managementAccess struct {
	*guard.Guard
	node *Node
}

// Login checks a password, and where the login comes from. Some requests do not wait for what other
// nodes have answered: before one of them is refused, this node makes sure that it knows the user's
// present password.
func (a managementAccess) Login(ctx context.Context, user, password string, remote net.Addr) error {
	version := a.Version()
	err := a.Guard.Login(ctx, user, password, remote)
	if errors.Is(err, guard.ErrCredentials) && a.node.linearize(ctx) == nil && a.Version() != version {
		err = a.Guard.Login(ctx, user, password, remote)
	}
	a.node.noteLogin(httpLogin, user, remote, err)
	if err == nil {
		httpLoggedIn(ctx, user)
	}
	return asBusy(err)
}

// Authenticate checks a password.
func (a managementAccess) Authenticate(ctx context.Context, user, password string) error {
	return asBusy(a.Guard.Authenticate(ctx, user, password))
}

func asBusy(err error) error {
	if errors.Is(err, guard.ErrBusy) {
		return fmt.Errorf("%w (%w)", request.ErrBusy, err)
	}
	return err
}

// Rules returns what a user may do in a vhost.
func (a managementAccess) Rules(user, vhost string) request.Rules {
	return a.Guard.Rules(user, vhost)
}

// Propose puts a command in the log and waits for its result. It waits for room first, as
// sessions do: without a quorum nothing leaves the proposer again.
func (b broker) Propose(ctx context.Context, cmd command.Command) (command.Result, error) {
	if p, ok := cmd.(*command.Publish); ok {
		if refusal := b.cfg.MQTT.Reserved(p.Exchange, p.Key); refusal != nil {
			return command.Result{Err: refusal}, nil
		}
	}
	lane := b.proposer.Lane(b.originOf(cmd))
	if put, ok := cmd.(*command.VHostPut); ok && !put.IfThere {
		return b.putVHost(ctx, lane, put)
	}
	return b.proposeIn(ctx, lane, cmd)
}

// Lanes of connections have lower numbers than these.
const (
	emitterLane  = 1 << 62
	channelLanes = emitterLane + 1     // and up, by the channel's number
	requestLanes = emitterLane + 1<<20 // and up
)

// originOf returns the origin of a command that no session proposes. Each has a lane of its own, so
// a long one delays no other. But the commands of a channel keep their order even if their callers
// time out, and the next request may use that channel in another vhost.
func (b broker) originOf(cmd command.Command) (o command.Origin) {
	switch c := cmd.(type) {
	case *command.Get:
		return command.Origin{Lane: channelLanes + uint64(c.Number)}
	case *command.Settle:
		return command.Origin{Lane: channelLanes + uint64(c.Number)}
	case *command.ChannelClose:
		return command.Origin{Lane: channelLanes + uint64(c.Number)}
	case *command.Publish:
		o.VHost = string(c.VHost)
	case command.InVHost:
		o.VHost = c.In()
	}
	o.Lane = requestLanes + b.requests.Add(1)
	return o
}

func (b broker) proposeIn(ctx context.Context, lane *proposer.Lane, cmd command.Command) (command.Result, error) {
	if err := b.awaitRoom(ctx, lane, cmd); err != nil {
		return command.Result{}, err
	}
	w := make(waiter, 1)
	lane.Propose(cmd, w, 0)
	lane.Send()
	select {
	case r := <-w:
		switch r.Unseen {
		case command.NotApplied:
			return r, errNotApplied
		case command.MaybeApplied:
			return r, errMaybeApplied
		}
		b.count(cmd, &r)
		return r, nil
	case <-ctx.Done():
		if !b.cluster.Leader().Known {
			return command.Result{}, fmt.Errorf("%w: the request may still take effect; %w", ctx.Err(), cluster.ErrNoLeader)
		}
		return command.Result{}, fmt.Errorf("no answer from the cluster; the request may still take effect: %w", ctx.Err())
	case <-b.stopped:
		return command.Result{}, errors.New("the node is stopping")
	}
}

// count counts a message that comes or goes over HTTP, as on a channel.
func (b broker) count(cmd command.Command, r *command.Result) {
	if r.Err != nil {
		return
	}
	t := &b.tally
	switch cmd := cmd.(type) {
	case *command.Publish:
		t.Add(session.CountPublished, 1)
		if r.Unroutable {
			t.Add(session.CountDropped, 1)
		}
	case *command.Get:
		switch {
		case r.Message == nil:
			t.Add(session.CountGotEmpty, 1)
		case cmd.NoAck:
			t.Add(session.CountGotAuto, 1)
		default:
			t.Add(session.CountGot, 1)
		}
		if r.Redelivered {
			t.Add(session.CountRedelivered, 1)
		}
	case *command.Settle:
		if cmd.Disposition == command.Ack {
			t.Add(session.CountAcked, cmd.To-cmd.From+1)
		}
	}
}

// awaitRoom waits until the proposer has room for a command. The close of a channel need not wait:
// it requeues messages, and follows a command that has waited.
func (b broker) awaitRoom(ctx context.Context, lane *proposer.Lane, cmd command.Command) error {
	if cmd.Kind() == command.KindChannelClose {
		return nil
	}
	ready := lane.Room()
	if ready == nil {
		return nil
	}
	select {
	case <-ready:
		return nil
	case <-ctx.Done():
		lane.Leave(ready)
		return fmt.Errorf("the cluster takes no more at present, it was not done: %w", ctx.Err())
	case <-b.stopped:
		return errors.New("the node is stopping")
	}
}

// errNotApplied is the error of a command that had no effect.
var errNotApplied = errors.New("the command was lost in a change of the cluster: try again")

// errMaybeApplied is the error of a command that may have taken effect.
var errMaybeApplied = errors.New("the cluster had declared this node lost, and the node caught up by " +
	"a snapshot: it cannot tell whether the command took effect; check, then try again")

// A waiter takes the result of a command that no session has proposed.
type waiter chan command.Result

func (w waiter) Result(_ uint64, r *command.Result) { w <- *r }
