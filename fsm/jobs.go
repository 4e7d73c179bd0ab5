package fsm

import (
	"math"

	"warren/fsm/command"
	"warren/fsm/internal/encoding"
	"warren/fsm/internal/shrink"
	"warren/fsm/internal/sorted"
	"warren/fsm/meter"
	"warren/fsm/queue"
	"warren/fsm/vhost"
)

// The jobs on connections and channels. See vhost.Job.

// start starts a job for connections of a vhost. If the vhost does not exist, they hold no consumer,
// queue or message, and the job ends at once.
func (m *Machine) start(name string, j vhost.Job) {
	if v := m.vhosts[name]; v != nil {
		v.Start(j)
		return
	}
	m.unbounded(func() { (*callbacks)(m).Advance(&j) })
}

// unbounded runs work to its end, and charges for it afterwards.
func (m *Machine) unbounded(work func()) {
	outer := *m.shared.Meter
	*m.shared.Meter = meter.Unlimited()
	work()
	outer.Charge(m.shared.Meter.Used(), 1)
	*m.shared.Meter = outer
}

// startClose closes connections in phases: their sessions detach, their consumers end, their
// exclusive queues are deleted, and only then their deliveries are requeued. So no message goes to a
// consumer or queue that is about to end.
func (m *Machine) startClose(name string, e *epoch, conns []uint64, first vhost.JobKind, nodeLost bool) {
	for kind := first; kind <= vhost.CloseChannels; kind++ {
		m.start(name, vhost.Job{Kind: kind, Owner: command.Owner{Epoch: e.number}, Numbers: conns, To: math.MaxUint16, NodeLost: nodeLost})
	}
}

// Advance implements vhost.Callbacks.
func (m *callbacks) Advance(j *vhost.Job) bool {
	if j.Kind == vhost.Settle {
		ch := m.channel(j.Owner)
		return ch == nil || ch.Settle(j.From, j.To, j.Disposition)
	}
	e := m.epochOf(j.Owner)
	for ; e != nil && len(j.Numbers) > 0; j.Numbers, j.From, j.After = j.Numbers[1:], 0, 0 {
		if m.shared.Meter.Spent() {
			return false
		}
		if c := e.connections[j.Numbers[0]]; c != nil && !(*Machine)(m).advanceClose(j, e, c) {
			return false
		}
		m.shared.Meter.Charge(meter.Copy, 1)
	}
	return true
}

// advanceClose continues a phase for one connection, and reports whether it has ended.
func (m *Machine) advanceClose(j *vhost.Job, e *epoch, c *connection) bool {
	switch j.Kind {
	case vhost.DetachSessions:
		c.failed = nil
		if c.session != nil {
			c.session.nodeLost = true
		}
		m.release(e, c)
		return true
	case vhost.DeleteExclusive:
		return m.deleteExclusive(j, c)
	case vhost.CancelConsumers:
		return m.eachClosing(j, c, func(ch *queue.Channel) bool { return m.cancelConsumers(j, ch) })
	default:
		defer e.tidy(c)
		return m.eachClosing(j, c, func(ch *queue.Channel) bool {
			closed := ch.Close(j.NodeLost)
			if closed {
				shrink.Delete(&c.channels, &c.channelsPeak, ch.Owner.Number)
			}
			return closed
		})
	}
}

// eachClosing calls f for the remaining channels of a job, until f returns false or the meter is
// spent. It reports whether none is left.
func (m *Machine) eachClosing(j *vhost.Job, c *connection, f func(*queue.Channel) bool) bool {
	numbers := []uint16{uint16(j.From)}
	if j.From < j.To {
		numbers = sorted.Keys(c.channels)
	}
	defer m.shared.Meter.Charge(4*meter.Step, len(numbers)) // afterwards, so that sorting never prevents progress
	for _, n := range numbers {
		if ch := c.channels[n]; ch != nil && uint64(n) >= j.From {
			if j.From = uint64(n); m.shared.Meter.Spent() || !f(ch) {
				return false
			}
			j.After = 0
			m.shared.Meter.Charge(meter.Copy, 1)
		}
	}
	return true
}

func (m *Machine) cancelConsumers(j *vhost.Job, ch *queue.Channel) bool {
	for c := ch.ConsumerAfter(j.After); c != nil; c = ch.ConsumerAfter(j.After) {
		if m.shared.Meter.Spent() {
			return false
		}
		j.After = c.ID
		m.shared.Meter.Charge(meter.Copy, 1)
		if !c.Gone() {
			c.Cancel()
			m.left(c)
		}
	}
	return true
}

func (m *Machine) deleteExclusive(j *vhost.Job, c *connection) bool {
	for i := c.findExclusive(j.After + 1); i < len(c.exclusive); i = c.findExclusive(j.After + 1) {
		if m.shared.Meter.Spent() {
			return false
		}
		q := c.exclusive[i]
		j.After = q.ID
		m.vhosts[q.Spec.VHost].DropQueue(q)
	}
	return true
}

// settleRange ends deliveries of a channel, unless the channel has failed. Other clients cannot tell how
// far an ack or a reject has come, so a long one yields. A long requeue becomes a job, because
// deliveries must wait until all messages are back in their order.
func (m *Machine) settleRange(e *epoch, c *command.Settle) {
	ch := e.channel(c.Channel)
	switch {
	case ch == nil || e.hasFailed(c.Channel) || ch.Settle(c.From, c.To, c.Disposition):
	case c.Disposition == command.Ack || c.Disposition == command.Reject:
		m.yielded = true
	default:
		(*callbacks)(m).Settle(e.number, c)
	}
}

// Settle implements vhost.Callbacks.
func (m *callbacks) Settle(epoch uint64, c *command.Settle) {
	e := m.epochs[epoch]
	if ch := e.channel(c.Channel); ch != nil && !e.hasFailed(c.Channel) {
		(*Machine)(m).start(e.connections[c.Conn].vhost, vhost.Job{
			Kind: vhost.Settle, Owner: ch.Owner, From: c.From, To: min(c.To, ch.Ordinal), Disposition: c.Disposition,
		})
	}
}

// postpone has a command wait if it is blocked, and reports whether it does.
func (m *Machine) postpone(e *epoch, cmd command.Command) bool {
	m.postponed = m.shared.Busy() && m.blocked(e, cmd)
	return m.postponed
}

// blocked reports whether a command must wait for the jobs of its vhost, or of its connection's.
func (m *Machine) blocked(e *epoch, cmd command.Command) bool {
	if e == nil {
		return false
	}
	var name string
	var conn *connection
	switch c := cmd.(type) {
	case *command.Publish:
		return m.shared.BlocksPublish(c.VHost)
	case *command.VHostPut:
		name = c.Name
	case *command.VHostDelete:
		name = c.Name
	case *command.ConnectionOpen:
		name, conn = c.VHost, e.connections[c.Conn]
	case *command.SessionOpen:
		name, conn = c.VHost, e.connections[c.Conn]
	case *command.SessionClose:
		conn = e.connections[c.Conn]
	case *command.ConnectionClose:
		conn = e.connections[c.Conn]
	case *command.QueueDeclare:
		if c.Exclusive {
			conn = e.connections[c.Conn]
		}
	case command.OnChannel:
		conn = e.connections[c.On().Conn]
	}
	if c, ok := cmd.(command.InVHost); ok {
		name = c.In()
	}
	return m.shared.Blocks(name) || conn != nil && m.shared.Blocks(conn.vhost)
}

// answersAfterJobs reports whether a command is answered only when its jobs have ended, so that
// views and publishes after the answer see what it did.
func answersAfterJobs(kind command.Kind) bool {
	switch kind {
	case command.KindQueueDelete, command.KindQueuePurge, command.KindExchangeDelete, command.KindVHostDelete,
		command.KindChannelClose, command.KindConnectionClose, command.KindSessionClose, command.KindSessionEnd:
		return true
	}
	return false
}

func writeJobs(m *Machine, w *encoding.Writer) { m.shared.WriteJobs(w) }

func readJobs(l *loader, r *encoding.Reader) {
	for r.More() {
		if v := l.named(r); v != nil {
			v.ReadJobs(r)
		}
	}
}
