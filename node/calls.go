package node

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"warren/cluster"
	"warren/cluster/events"
	"warren/cluster/members"
	"warren/node/alarm"
	"warren/node/calls"
	"warren/node/divergence"
	"warren/node/leader"
	"warren/node/management/statistics"
	"warren/node/msgstore"
	"warren/node/session"
	"warren/node/status"
)

// callDirect is a call with an encoding of its own: see direct.Carrier.Answer.
const callDirect = "direct"

// The other calls between nodes.
const (
	callAlarms          calls.Method[alarmReport, alarm.Report]              = "alarms" // answer: the other node's
	callAnnounce        calls.Method[events.Event, calls.None]               = "announce"
	callAttempts        calls.Method[attemptsQuery, []status.Attempts]       = "auth-attempts"
	callCloseConnection calls.Method[closeRequest, int]                      = "close-connection" // answer: how many
	callDrain           calls.Method[drainRequest, int]                      = "drain"            // answer: closed connections
	callEvents          calls.Method[calls.None, []events.Event]             = "events"
	callHashes          calls.Method[divergence.Report, divergence.Report]   = "hashes" // answer: the other node's
	callHistory         calls.Method[statistics.Query, statistics.Answer]    = "history"
	callLogEnd          calls.Method[[]string, uint64]                       = "log-end" // see reads.answer
	callLogLevel        calls.Method[string, calls.None]                     = "log-level"
	callPositions       calls.Method[status.PositionQuery, status.Positions] = "stream-positions"
	callReload          calls.Method[calls.None, reloadAnswer]               = "reload"
	callRestartShovel   calls.Method[leader.ShovelKey, bool]                 = "restart-shovel" // answer: it runs here
	callRevive          calls.Method[calls.None, calls.None]                 = "revive"
	callRuns            calls.Method[calls.None, msgstore.Runs]              = "stream-runs" // see shorten
	callShovels         calls.Method[calls.None, []status.Shovel]            = "shovels"
	callStats           calls.Method[calls.None, status.Node]                = "stats"
	callSessions        calls.Method[sessionQuery, []status.Connection]      = "sessions"
	callRefs            calls.Method[sessionQuery, []status.ConnectionRef]   = "session-refs"
)

// handlers answer the calls of other nodes. While the node opens, calls wait.
func (n *Node) handlers() calls.Handlers {
	all := calls.Handlers{callDirect: func(ctx context.Context, _ string, payload []byte) ([]byte, error) {
		return n.directs.Answer(ctx, payload)
	}}
	callAlarms.Handle(all, func(_ context.Context, r alarmReport) (alarm.Report, error) {
		return n.alarms.Answer(r.Node, r.Report), nil
	})
	callAnnounce.Handle(all, n.answerAnnounce)
	callAttempts.Handle(all, n.answerAttempts)
	callCloseConnection.Handle(all, n.answerClose)
	callDrain.Handle(all, n.drain)
	callEvents.Handle(all, func(context.Context, calls.None) ([]events.Event, error) { return n.journal.Events(), nil })
	callHashes.Handle(all, func(_ context.Context, r divergence.Report) (divergence.Report, error) {
		return n.detector.Answer(r), nil
	})
	callHistory.Handle(all, func(_ context.Context, q statistics.Query) (statistics.Answer, error) {
		return n.api.History(q), nil
	})
	callLogEnd.Handle(all, n.reads.answer)
	callLogLevel.Handle(all, n.setLogLevel)
	callPositions.Handle(all, func(_ context.Context, q status.PositionQuery) (status.Positions, error) {
		return n.streams.Positions(q), nil
	})
	callReload.Handle(all, n.answerReload)
	callRestartShovel.Handle(all, func(_ context.Context, k leader.ShovelKey) (bool, error) { return n.shovels.Restart(k), nil })
	callRevive.Handle(all, n.revive)
	callRuns.Handle(all, func(context.Context, calls.None) (msgstore.Runs, error) { return n.disk.Runs() })
	callShovels.Handle(all, func(context.Context, calls.None) ([]status.Shovel, error) { return n.shovels.Status(), nil })
	callStats.Handle(all, func(context.Context, calls.None) (status.Node, error) { return n.LocalStats(), nil })
	callSessions.Handle(all, func(_ context.Context, q sessionQuery) ([]status.Connection, error) {
		return describe(n, q, q.info), nil
	})
	callRefs.Handle(all, func(_ context.Context, q sessionQuery) ([]status.ConnectionRef, error) {
		return describe(n, q, (*session.Session).Ref), nil
	})
	for method, handler := range all {
		all[method] = func(ctx context.Context, from string, payload []byte) ([]byte, error) {
			if !n.waitWired() {
				return nil, cluster.ErrClosed
			}
			return handler(ctx, from, payload)
		}
	}
	return all
}

// A sessionQuery selects connections of a node.
type sessionQuery struct {
	IDs  []uint64 `json:"ids,omitempty"`  // nil: all
	Name string   `json:"name,omitempty"` // empty: any
	User string   `json:"user,omitempty"` // empty: any
	// Channels are those to describe, by connection.
	Channels map[uint64][]uint16 `json:"channels,omitempty"`
}

// info describes a connection within a bounded size, whatever its client has sent or opened.
func (q *sessionQuery) info(s *session.Session) status.Connection {
	c := s.Info()
	all := c.ChannelInfos
	c.ChannelInfos, c.ClientProperties = nil, status.ClipProperties(c.ClientProperties)
	for i := range all {
		if slices.Contains(q.Channels[c.ID], all[i].Number) {
			c.ChannelInfos = append(c.ChannelInfos, all[i])
		}
	}
	return c
}

// describe describes the selected connections of this node.
func describe[T any](n *Node, q sessionQuery, one func(*session.Session) T) []T {
	all := []T{}
	if q.IDs != nil {
		for _, id := range q.IDs {
			if s, ok := n.sessions.Get(id); ok {
				all = append(all, one(s))
			}
		}
		return all
	}
	for _, s := range n.sessions.All() {
		if (q.Name == "" || s.Name() == q.Name) && (q.User == "" || s.Ref().User == q.User) {
			all = append(all, one(s))
		}
	}
	return all
}

// ConnectionRefs lists the connections of the whole cluster, or those of one name or one user.
func (b broker) ConnectionRefs(ctx context.Context, name, user string) ([]status.ConnectionRef, error) {
	return concat(callRefs.AskAll(ctx, b.cluster, b.log, sessionQuery{Name: name, User: user})), nil
}

// Connections describes connections. Closed ones, and those of nodes that do not answer, are
// missing.
func (b broker) Connections(ctx context.Context, channels map[status.ConnectionKey][]uint16) ([]status.Connection, error) {
	query := queryFor(slices.Collect(maps.Keys(channels)))
	return concat(callSessions.AskEach(ctx, b.cluster, b.log, func(node string) (sessionQuery, bool) {
		q, asked := query(node)
		q.Channels = make(map[uint64][]uint16)
		for _, id := range q.IDs {
			q.Channels[id] = channels[status.ConnectionKey{NodeID: node, ID: id}]
		}
		return q, asked
	})), nil
}

// RefsOf returns the references of connections, as Connections does.
func (b broker) RefsOf(ctx context.Context, keys []status.ConnectionKey) ([]status.ConnectionRef, error) {
	return concat(callRefs.AskEach(ctx, b.cluster, b.log, queryFor(keys))), nil
}

// queryFor returns the query for each node that has some of the connections.
func queryFor(keys []status.ConnectionKey) func(node string) (sessionQuery, bool) {
	byNode := make(map[string][]uint64)
	for _, k := range keys {
		byNode[k.NodeID] = append(byNode[k.NodeID], k.ID)
	}
	return func(node string) (sessionQuery, bool) { return sessionQuery{IDs: byNode[node]}, byNode[node] != nil }
}

// concat joins the answers of all nodes.
func concat[T any](answers map[string][]T) []T {
	return slices.Concat(slices.Collect(maps.Values(answers))...)
}

// A closeRequest selects the connection with a name, or without one, all connections of a user.
type closeRequest struct {
	Name, User string
	Reason     string
}

// connectionForced is AMQP's reply code 320: an operator closes the connection.
const connectionForced = 320

// answerClose closes connections of this node and returns how many.
func (n *Node) answerClose(_ context.Context, r closeRequest) (closed int, err error) {
	for _, s := range n.sessions.All() {
		_, user := s.Place()
		if r.Name != "" && s.Name() == r.Name || r.Name == "" && r.User != "" && user == r.User {
			s.Close(connectionForced, r.Reason)
			closed++
		}
	}
	return closed, nil
}

// CloseConnection closes the connection with a name, on any node. It returns false if there is
// none.
func (b broker) CloseConnection(ctx context.Context, name, reason string) (found bool, err error) {
	for _, closed := range callCloseConnection.AskAll(ctx, b.cluster, b.log, closeRequest{Name: name, Reason: reason}) {
		found = found || closed > 0
	}
	return found, nil
}

// CloseUserConnections closes all connections of a user.
func (b broker) CloseUserConnections(ctx context.Context, user, reason string) error {
	callCloseConnection.AskAll(ctx, b.cluster, b.log, closeRequest{User: user, Reason: reason})
	return nil
}

// statsTimeout bounds the calls for statistics. A hanging node counts as alive for some seconds,
// and operators want to see the others meanwhile.
const statsTimeout = 2 * time.Second

// History returns what each node has counted over time, by node id.
func (b broker) History(ctx context.Context, q statistics.Query) map[string]statistics.Answer {
	ctx, cancel := context.WithTimeout(ctx, statsTimeout)
	defer cancel()
	return callHistory.AskEach(ctx, b.cluster, b.log, func(id string) (statistics.Query, bool) { return q, b.responsive(id) })
}

// StreamPositions returns how far consumers have read their streams, by node id.
func (b broker) StreamPositions(ctx context.Context, q status.PositionQuery) map[string]status.Positions {
	ctx, cancel := context.WithTimeout(ctx, statsTimeout)
	defer cancel()
	return callPositions.AskEach(ctx, b.cluster, b.log, func(id string) (status.PositionQuery, bool) { return q, b.responsive(id) })
}

// SlowestReaders implements metrics.Node.
func (b broker) SlowestReaders() []status.SlowestReader { return b.streams.SampleSlowest(time.Now()) }

// NodeStats returns the present numbers of each node, by node id.
func (b broker) NodeStats(ctx context.Context) map[string]status.Node {
	ctx, cancel := context.WithTimeout(ctx, statsTimeout)
	defer cancel()
	return callStats.AskAll(ctx, b.cluster, b.log, calls.None{})
}

// An attemptsQuery asks a node for its login attempts.
type attemptsQuery struct {
	BySource bool `json:"by_source"`
	Reset    bool `json:"reset"` // forget them first
}

func (n *Node) answerAttempts(_ context.Context, q attemptsQuery) ([]status.Attempts, error) {
	if q.Reset {
		n.attempts.Reset()
	}
	return broker{n}.LocalAttempts(q.BySource), nil
}

// Attempts returns the login attempts on a node.
func (b broker) Attempts(ctx context.Context, node string, bySource bool) ([]status.Attempts, error) {
	return b.askAttempts(ctx, node, attemptsQuery{BySource: bySource})
}

// ResetAttempts resets a node's count of login attempts.
func (b broker) ResetAttempts(ctx context.Context, node string) error {
	_, err := b.askAttempts(ctx, node, attemptsQuery{Reset: true})
	return err
}

func (b broker) askAttempts(ctx context.Context, node string, q attemptsQuery) ([]status.Attempts, error) {
	all, err := callAttempts.Ask(ctx, b.cluster, node, q)
	if err != nil {
		err = fmt.Errorf("%w, or it does not answer: %s: %w", status.ErrUnknownNode, node, err)
	}
	return all, err
}

// Shovels describes the running shovels of the cluster.
func (b broker) Shovels(ctx context.Context) []status.Shovel {
	return concat(callShovels.AskAll(ctx, b.cluster, b.log, calls.None{}))
}

// Answers reports whether a node answers. Gossip takes longer to notice that one does not.
func (b broker) Answers(ctx context.Context, node string) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	_, err := callShovels.Ask(ctx, b.cluster, node, calls.None{})
	return err == nil
}

// RestartShovel restarts a shovel on the node that runs it.
func (b broker) RestartShovel(ctx context.Context, vhost, name string) error {
	callRestartShovel.AskAll(ctx, b.cluster, b.log, leader.ShovelKey{VHost: vhost, Name: name})
	return nil
}

// Drain takes a node out of service and returns how many connections were closed.
func (b broker) Drain(ctx context.Context, node string, force bool) (closed int, err error) {
	return askMember(ctx, b, callDrain, node, drainRequest{Force: force}, status.ErrNeeded)
}

// Revive returns a node to service.
func (b broker) Revive(ctx context.Context, node string) error {
	_, err := askMember(ctx, b, callRevive, node, calls.None{}, nil)
	return err
}

// Reload makes a node reload its settings and certificates.
func (b broker) Reload(ctx context.Context, node string) (Reloaded, error) {
	a, err := askMember(ctx, b, callReload, node, calls.None{}, nil)
	if err == nil && a.Failed != "" {
		err = fmt.Errorf("%w: %s", status.ErrReload, a.Failed)
	}
	return a.Reloaded, err
}

// SetLogLevel sets the log level of a node.
func (b broker) SetLogLevel(ctx context.Context, node, level string) error {
	_, err := askMember(ctx, b, callLogLevel, node, level, status.ErrLogLevel)
	return err
}

func (n *Node) setLogLevel(_ context.Context, level string) (none calls.None, err error) {
	if n.cfg.SetLogLevel == nil {
		return none, errors.New("this node cannot change its log level while it runs")
	}
	if err := n.cfg.SetLogLevel(level); err != nil {
		return none, err
	}
	n.log.Info("log level set", "level", level)
	return none, nil
}

// askMember calls a node, given by id or name. An error of the node's handler wraps refused, if
// that is not nil.
func askMember[Q, A any](ctx context.Context, b broker, method calls.Method[Q, A], node string, question Q, refused error) (a A, err error) {
	m, err := b.member(node)
	if err != nil {
		return a, err
	}
	a, err = method.Ask(ctx, b.cluster, m.ID, question)
	var remote *members.RemoteError
	if errors.As(err, &remote) {
		err = errors.New(remote.Message)
		if refused != nil {
			err = fmt.Errorf("%w: %s", refused, remote.Message)
		}
	}
	return a, err
}

// member finds a member by id or name. Of several with the name, it prefers a living one.
func (b broker) member(node string) (cluster.Member, error) {
	var found []cluster.Member
	for _, m := range b.cluster.Members() {
		if m.ID == node {
			return m, nil
		}
		if m.Name == node {
			found = append(found, m)
		}
	}
	for _, m := range found {
		if m.Alive {
			return m, nil
		}
	}
	if len(found) > 0 {
		return cluster.Member{}, fmt.Errorf("node %s is not running", node)
	}
	return cluster.Member{}, fmt.Errorf("%w: %s", status.ErrUnknownNode, node)
}
