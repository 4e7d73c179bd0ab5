package fsm

import (
	"strconv"
	"strings"

	"warren/fsm/command"
	"warren/fsm/internal/encoding"
	"warren/fsm/limit"
	"warren/fsm/meter"
	"warren/fsm/queue"
	"warren/fsm/vhost"
)

// defaultAckTimeout applies if neither consumer, queue, policy nor cluster set an acknowledgement
// timeout. It is RabbitMQ's default, in milliseconds
// (https://www.rabbitmq.com/docs/consumers#acknowledgement-timeout).
const defaultAckTimeout = 30 * 60 * 1000

// readParameters derives the limits, the default queue type and the default acknowledgement timeout
// from the global parameters. An invalid parameter is ignored.
func (s *state) readParameters() {
	s.shared.Limits = limit.FromParameters(s.global)
	s.shared.ClusterQueueType = ""
	if kind := strings.Trim(s.global[command.GlobalQueueType], `"`); vhost.KnownQueueType(kind) {
		s.shared.ClusterQueueType = kind
	}
	s.shared.AckTimeout = defaultAckTimeout
	if n, err := strconv.ParseUint(s.global[command.GlobalConsumerTimeout], 10, 62); err == nil {
		s.shared.AckTimeout = int64(n)
	}
}

// globalChanged applies a changed global parameter, if the machine uses it.
func (m *Machine) globalChanged(name string) {
	before := m.shared.AckTimeout
	m.readParameters()
	if m.shared.AckTimeout != before {
		m.shared.Meter.Charge(meter.Copy, len(m.vhosts))
		for _, v := range m.sortedVHosts() {
			v.RollOutTimeout()
		}
	}
	m.awaitGlobal(name)
}

// awaitGlobal delays the answer to a change of a global parameter until all queues have it.
func (m *Machine) awaitGlobal(name string) {
	if name == command.GlobalConsumerTimeout && m.shared.TimeoutRollouts > 0 {
		m.shared.Yield()
	}
}

// consumerOverdue ends a consumer with an overdue delivery, and requeues its overdue deliveries. If
// the client has cancelled the consumer before, the effect names only the delivery. A throttled
// consumer may be due only to resume.
func (m *Machine) consumerOverdue(c *queue.Consumer) {
	if c.Resume() {
		return
	}
	cutoff, cost := m.leaseCutoff(c.Queue.Spec.VHost)
	defer m.shared.Meter.Charge(cost, 1)
	if !c.Overdue(cutoff) {
		c.Channel.NotBefore = m.recheckAt()
		return
	}
	ended := !c.Gone()
	ms, _ := c.Timeout()
	switch {
	case ended:
		m.overdue(c.Channel, c.Spec.Tag, c.Queue, ms)
		c.Expire()
	case !c.Expired():
		m.overdue(c.Channel, "", c.Queue, ms)
	}
	c.Revoke(m.shared.Meter, cutoff)
	if ended {
		m.left(c)
	}
}

// getsOverdue requeues overdue deliveries of basic.get on a channel. The timer of a channel belongs to
// no vhost, so jobs do not precede it. But a job may hold the committed acks of these deliveries.
func (m *Machine) getsOverdue(ch *queue.Channel) {
	name := m.epochOf(ch.Owner).connections[ch.Owner.Conn].vhost
	if m.shared.Blocks(name) {
		m.vhosts[name].Jobs.Run()
		return
	}
	cutoff, cost := m.leaseCutoff(name)
	defer m.shared.Meter.Charge(cost, 1)
	if !ch.GetsOverdue(cutoff) {
		ch.NotBefore = m.recheckAt()
	} else if q := ch.RevokeGets(m.shared.Meter, cutoff); q != nil {
		m.overdue(ch, "", q, q.Settings().AckTimeout)
	}
}

func (m *Machine) overdue(ch *queue.Channel, tag string, q *queue.Queue, ms int64) {
	m.shared.Effect(command.Effect{
		Kind: command.EffectOverdue, To: ch.Owner, Tag: tag, Queue: q.Spec.Name, Nonce: uint64(ms),
	})
}

// lateTimes writes when deliveries were made, and which were revoked.
func lateTimes(s *Snapshot, piece func([]byte)) { queue.WriteTimes(s.holds, s.has, piece) }

func readTimes(l *loader, r *encoding.Reader) {
	l.parts.Times(r, l.channel)
}

// awaitOverdue sets the timers for overdue deliveries.
func (l *loader) awaitOverdue() {
	for _, ch := range l.channels {
		if !ch.AwaitOverdue() {
			l.r.Fail("deliveries of channel %v have no time", ch.Owner)
			return
		}
	}
}
