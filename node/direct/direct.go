// Package direct carries messages from session to session without the log, on one node and between
// nodes. See "Direct deliveries" in node/session/DESIGN.md.
package direct

import (
	"context"
	"log/slog"
	"time"

	"github.com/google/uuid"

	"warren/fsm"
	"warren/node/session"
)

// reachTimeout is how long a message for a queue waits until this node has applied what the
// sender's node had applied. Then it is refused, and goes through the log.
const reachTimeout = 5 * time.Millisecond

// A Replica is this node's copy of the state machine: see package replica.
type Replica interface {
	View(func(*fsm.Machine))
	Between(func(*fsm.Machine))
	Handed() uint64
	Reach(ctx context.Context, index uint64) bool
}

// Config is what a Carrier needs of its node.
type Config struct {
	Node    uuid.UUID
	Replica Replica
	Session func(conn uint64) (*session.Session, bool)
	Epoch   func() uint64 // of this node
	Member  func(node uuid.UUID) bool
	// Silent reports whether a member has stopped answering. Messages for its queues then go
	// through the log, so that their senders do not wait for it.
	Silent func(node string) bool
	// Call calls Answer on another node. Its errors are those of package members.
	Call func(ctx context.Context, node uuid.UUID, payload []byte) ([]byte, error)
	// Rest is how long messages for queues go through the log after a call to their node failed;
	// default 1 s.
	Rest   time.Duration
	Logger *slog.Logger
}

// A Carrier is the session.Directs of a node.
type Carrier struct {
	cfg Config
	out *outbox
}

var _ session.Directs = (*Carrier)(nil)

// New returns a Carrier.
func New(cfg Config) *Carrier {
	if cfg.Rest == 0 {
		cfg.Rest = time.Second
	}
	return &Carrier{cfg: cfg, out: newOutbox(cfg)}
}

// Close fails the calls to other nodes, and waits for their end.
func (c *Carrier) Close() { c.out.close() }

// Node is the id of this node.
func (c *Carrier) Node() [16]byte { return c.cfg.Node }

// Consumer implements session.Directs.
func (c *Carrier) Consumer(vhost, queue string) (to session.Address, ok bool) {
	var consumer fsm.DirectConsumer
	c.cfg.Replica.View(func(m *fsm.Machine) { consumer, ok = m.DirectConsumer(vhost, queue) })
	if !ok {
		return to, false
	}
	node, err := uuid.Parse(consumer.Node)
	return session.Address{Node: node, Conn: consumer.Channel.Conn, ID: consumer.Queue}, err == nil
}

// Send implements session.Directs.
func (c *Carrier) Send(d *session.Direct) session.Outcome {
	switch to := uuid.UUID(d.To.Node); {
	case to == c.cfg.Node && c.receive(d, 0):
		return session.Received
	case to != c.cfg.Node && c.out.send(to, envelope{d, c.cfg.Replica.Handed()}):
		return session.Pending
	}
	return session.Undelivered
}

// receive hands a message to its consumer on this node. For a queue this happens between two log
// entries, and only if the machine, having applied the entry at index, would do the same.
func (c *Carrier) receive(d *session.Direct, index uint64) (accepted bool) {
	if d.IsReply() {
		s, ok := c.cfg.Session(d.To.Conn)
		return ok && s.ReceiveReply(d)
	}
	c.cfg.Replica.Between(func(m *fsm.Machine) {
		consumer, ok := m.DirectConsumer(d.VHost, string(d.Key))
		if !ok || consumer.Queue != d.To.ID || consumer.Channel.Epoch != c.cfg.Epoch() || m.Index() < index {
			return
		}
		s, ok := c.cfg.Session(consumer.Channel.Conn)
		accepted = ok && s.ReceiveQueued(d, consumer.Channel.Number, consumer.Tag)
	})
	return accepted
}

// Answer takes the messages that another node has sent with Config.Call. The answer has one byte
// for each: 1 if it was accepted.
func (c *Carrier) Answer(ctx context.Context, payload []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, reachTimeout)
	defer cancel()
	var answers []byte
	for len(payload) > 0 {
		e, rest, err := parseEnvelope(payload)
		if err != nil {
			return nil, err
		}
		payload = rest
		e.To.Node = c.cfg.Node
		if !e.IsReply() {
			c.cfg.Replica.Reach(ctx, e.index) // receive checks
		}
		answer := byte(0)
		if c.receive(e.Direct, e.index) {
			answer = 1
		}
		answers = append(answers, answer)
	}
	return answers, nil
}
