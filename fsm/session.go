package fsm

import (
	"cmp"

	"warren/fsm/command"
	"warren/fsm/internal/due"
	"warren/fsm/internal/shrink"
	"warren/fsm/internal/sorted"
	"warren/fsm/meter"
	"warren/fsm/queue"
	"warren/fsm/quota"
	"warren/fsm/vhost"
)

// A session is what the machine knows of an MQTT client. It can outlive its connection: what the
// connection held then belongs to another one, which is in state.away under the session's id, until
// the client comes back. The consumers remain, but have no credit.
type session struct {
	shared        *vhost.Shared
	vhost, client string
	id            uint64      // in Store.Timers, unique among queues and consumers
	epoch         uint64      // of conn; 0: the client is away
	conn          *connection // nil: the session has ended, and its will is still to be published
	ticket        uint64      // orders the request that opened it: see command.SessionOpen
	expiry        uint64      // see command.SessionOpen
	will          []byte
	willDelay     uint64
	nodeLost      bool   // the client is away because its node was lost or has stopped
	progress      []byte // see command.SessionSave
	left          int64  // lease time at which the client left, if it is away
	leftAt        int64  // the machine's time then, for operators
	notBefore     int64  // postpones its timer: see sessionDue
	timer         due.Item
	account       *quota.Account
	counted       int64 // in account
}

// maxTime bounds times that clients give, in milliseconds, so that sums with the clock cannot
// overflow.
const maxTime = 1 << 52

// owner names the connection that has the session. There must be one.
func (s *session) owner() command.Owner {
	return command.Owner{Epoch: s.epoch, Channel: command.Channel{Conn: s.conn.number}}
}

// willAt returns when to publish the will; false: there is none, or the client is here.
func (s *session) willAt() (int64, bool) {
	if s.epoch != 0 || len(s.will) == 0 {
		return 0, false
	}
	return s.left + int64(min(s.willDelay, s.expiry, maxTime)) + s.shared.Store.Unled, true
}

// endsAt returns when the session ends if the client stays away; false: never, or the client is
// here.
func (s *session) endsAt() (int64, bool) {
	if s.epoch != 0 || s.expiry == command.Forever {
		return 0, false
	}
	return s.left + int64(min(s.expiry, maxTime)) + s.shared.Store.Unled, true
}

// Group implements due.Member.
func (s *session) Group() string { return s.vhost }

// Due implements due.Timed.
func (s *session) Due() (int64, bool) {
	at, ok := s.willAt() // never later than the end
	if !ok {
		at, ok = s.endsAt()
	}
	return max(at, s.notBefore), ok
}

// lapsed reports whether the will was due at cutoff, and whether the session had ended. A delay of 0
// always has passed, even for a command that arrived before the client left.
func (s *session) lapsed(cutoff int64) (will, ended bool) {
	cutoff = max(cutoff, min(s.left+s.shared.Store.Unled, s.shared.Now))
	willAt, hasWill := s.willAt()
	endsAt, ends := s.endsAt()
	return hasWill && willAt <= cutoff, ends && endsAt <= cutoff
}

// openSession gives a connection the session of a client.
func (m *Machine) openSession(e *epoch, c *command.SessionOpen, r *command.Result) *command.Error {
	v := m.vhosts[c.VHost]
	if v == nil {
		return errNoVHost(c.VHost)
	}
	if len(c.Will) > 0 && command.Decode(c.Will, new(command.Publish)) != nil {
		return command.Refuse(command.CommandInvalid, "the will of client '%s' is not a message", c.Client)
	}
	if conn := e.connections[c.Conn]; conn != nil && (conn.session != nil || len(conn.channels)+len(conn.exclusive) > 0) {
		return command.Refuse(command.CommandInvalid, "the connection of client '%s' is already in use", c.Client)
	}
	growth := sessionMemory(c.Client, c.Will, nil)
	if old := v.sessions[c.Client]; old != nil {
		growth -= old.counted
	}
	if err := v.Account.AdmitClient(growth, "session", c.Client); err != nil {
		return err
	}
	switch old := v.sessions[c.Client]; {
	case old == nil:
	case c.Ticket != 0 && c.Ticket <= old.ticket:
		r.Rejected = true
		return nil
	case c.IfFree && old.epoch != 0:
		m.shared.Effect(command.Effect{Kind: command.EffectSessionWanted, To: old.owner()})
		m.shared.LastID++
		r.Rejected, r.Ordinal = true, m.shared.LastID
		return nil
	}
	s := m.resumed(v, c)
	conn := e.connection(c.Conn)
	conn.vhost = c.VHost
	if s != nil {
		m.handOver(s, e, conn)
		r.Session = connState(conn, func(uint16) uint64 { return allSeen })
		r.Session.Progress = s.progress
		for i := range r.Session.Channels {
			m.shared.Meter.Charge(meter.Step, len(r.Session.Channels[i].Identifiers))
			m.shared.Meter.Charge(meter.Copy, len(r.Session.Channels[i].Consumers))
		}
	} else {
		m.shared.LastID++
		s = &session{shared: m.shared, account: v.Account, vhost: c.VHost, client: c.Client, id: m.shared.LastID, epoch: e.number, conn: conn}
		v.addSession(s)
		conn.session = s
	}
	s.ticket = cmp.Or(c.Ticket, m.shared.LastID)
	s.expiry, s.willDelay, s.nodeLost = c.Expiry, c.WillDelay, false
	m.setWill(s, c.Will)
	return nil
}

// resumed returns the session that a client resumes, after taking it from the connection that has
// it; nil: the client begins a new one. The will of the last connection is published if it is due,
// or if the session ends.
func (m *Machine) resumed(v *listing, c *command.SessionOpen) *session {
	s := v.sessions[c.Client]
	if s == nil {
		return nil
	}
	if s.epoch != 0 {
		m.shared.Effect(command.Effect{Kind: command.EffectSessionTaken, To: s.owner()})
		m.closeHeld(m.epochOf(command.Owner{Epoch: s.epoch}), s.conn)
		if s = v.sessions[c.Client]; s == nil {
			return nil
		}
	}
	will, ended := s.lapsed(m.arrived)
	if c.Clean || ended {
		m.endSession(s)
		return nil
	}
	if will {
		m.publishWill(s)
	}
	return s
}

// closeSession ends a connection as its client wishes.
func (m *Machine) closeSession(e *epoch, c *command.SessionClose) {
	if conn := e.connections[c.Conn]; conn != nil && conn.session != nil {
		s := conn.session
		s.nodeLost = c.NodeLost
		if s.expiry > 0 { // else it ends with the connection, whatever the client wishes
			s.expiry = c.Expiry
		}
		if !c.Will {
			m.setWill(s, nil)
		}
		for _, number := range sorted.Keys(conn.channels) {
			if c.Unsent != 0 {
				conn.channels[number].RequeueUnsent(c.Unsent)
			}
		}
	}
	m.closeConnection(e, c.Conn)
}

// detach takes the session from a connection that ends. If the session goes on, it keeps what the
// connection held.
func (m *Machine) detach(c *connection) {
	s := c.session
	s.left, s.leftAt, s.notBefore = m.LeaseTime(), m.shared.Now, 0
	if s.expiry > 0 {
		m.handOver(s, m.away, m.away.connection(s.id))
		for _, number := range sorted.Keys(s.conn.channels) {
			m.vhosts[s.vhost].Away(s.conn.channels[number])
		}
	} else {
		c.session, s.conn = nil, nil
		m.setEpoch(s, 0)
		if len(s.will) == 0 {
			m.endSession(s)
			return
		}
	}
	s.await()
}

// await sets the timer for what happens next while the client is away.
func (s *session) await() {
	if at, ok := s.Due(); ok {
		s.shared.Store.Timers.Wake(&s.timer, s, s.id, at)
	}
}

// Compare orders sessions by age, which is mostly their order in memory.
func (s *session) Compare(o *session) int { return cmp.Compare(s.id, o.id) }

func (v *listing) addSession(s *session) {
	v.sessions[s.client] = s
	v.clients.Add(s)
	v.wills.add(s.will, 1)
	if s.epoch != 0 {
		v.connected++
		v.maxConnected = max(v.maxConnected, v.connected)
	}
}

// DropSessions implements vhost.Callbacks. Wills are not published.
func (m *callbacks) DropSessions(vhost string) bool {
	for v := m.vhosts[vhost]; len(v.sessions) > 0; {
		if m.shared.Meter.Spent() {
			return false
		}
		s, _ := sorted.First(v.clients.All())
		s.expiry = 0
		(*Machine)(m).setWill(s, nil)
		if s.epoch != 0 {
			(*Machine)(m).closeHeld(m.epochOf(command.Owner{Epoch: s.epoch}), s.conn)
		} else {
			(*Machine)(m).endSession(s)
		}
	}
	return true
}

// handOver gives a session, and what its connection holds, to another connection, which holds
// nothing.
func (m *Machine) handOver(s *session, e *epoch, to *connection) {
	from := s.conn
	m.shared.Meter.Charge(meter.Copy, len(from.channels)+len(from.exclusive))
	to.vhost, to.session, from.session = s.vhost, s, nil
	to.channels, from.channels = from.channels, to.channels
	to.exclusive, from.exclusive = from.exclusive, nil
	for _, number := range sorted.Keys(to.channels) {
		to.channels[number].Move(command.Owner{Epoch: e.number, Channel: command.Channel{Conn: to.number, Number: number}})
	}
	for _, q := range to.exclusive {
		q.Owner = command.Owner{Epoch: e.number, Channel: command.Channel{Conn: to.number}}
		m.vhosts[q.Spec.VHost].Topology.SetEpoch(q.Spec.Name, e.number)
	}
	if s.epoch == 0 {
		m.away.tidy(from)
	}
	s.conn = to
	m.setEpoch(s, e.number)
}

func (m *Machine) setEpoch(s *session, epoch uint64) {
	v := m.vhosts[s.vhost]
	v.connected += int(min(epoch, 1)) - int(min(s.epoch, 1))
	v.maxConnected = max(v.maxConnected, v.connected)
	s.epoch = epoch
}

// endByOperator disconnects a client and ends its session.
func (m *Machine) endByOperator(c *command.SessionEnd) *command.Error {
	v := m.vhosts[c.VHost]
	if v == nil {
		return errNoVHost(c.VHost)
	}
	s := v.sessions[c.Client]
	if s == nil {
		return command.Refuse(command.NotFound, "no session of client '%s' in vhost '%s'", c.Client, c.VHost)
	}
	if !c.Will {
		m.setWill(s, nil)
	}
	if s.epoch != 0 {
		to := s.owner()
		m.shared.Effect(command.Effect{Kind: command.EffectSessionTaken, To: to, Tag: command.EndedByOperator})
		m.closeHeld(m.epochOf(to), s.conn)
	}
	if v.sessions[c.Client] == s {
		m.endSession(s)
	}
	return nil
}

// endSession ends the session of a client that is away.
func (m *Machine) endSession(s *session) {
	if c := s.conn; c != nil {
		c.session, s.conn = nil, nil
		m.away.tidy(c)
		m.startClose(s.vhost, m.away, []uint64{c.number}, vhost.CancelConsumers, true)
	}
	m.shared.Meter.Charge(meter.Entity, 1)
	m.publishWill(s)
	s.timer.Remove()
	s.account.AddClients(-s.counted)
	v := m.vhosts[s.vhost]
	shrink.Delete(&v.sessions, &v.sessionsPeak, s.client)
	v.clients.Delete(s)
}

// EndSession is of vhost.Callbacks. The session of an absent client ends when the present command is
// complete.
func (m *callbacks) EndSession(of command.Owner) {
	if e := m.epochOf(of); e != nil && e.connections[of.Conn] != nil {
		if s := e.connections[of.Conn].session; s != nil {
			s.expiry, s.notBefore = 0, 0
			s.await()
		}
	}
}

// sessionDue publishes the will of a client that is away, or ends its session. It postpones both while
// a command waits that may be the client's timely reconnect.
func (m *Machine) sessionDue(s *session) {
	cutoff, cost := m.leaseCutoff(s.vhost)
	m.shared.Meter.Charge(cost, 1)
	switch will, ended := s.lapsed(cutoff); {
	case ended:
		if s.expiry > 0 {
			m.vhosts[s.vhost].expired++
		}
		m.endSession(s)
	case will:
		m.publishWill(s)
	default:
		s.notBefore = m.recheckAt()
	}
}

// session returns the session of a connection, or nil.
func (e *epoch) session(conn uint64) *session {
	if c := e.connections[conn]; c != nil {
		return c.session
	}
	return nil
}

// lostSession reports whether a command changes the subscriptions of a session that its connection no
// longer has.
func (e *epoch) lostSession(c command.InVHost) bool {
	switch c := c.(type) {
	case *command.Bind:
		return c.InSession && e.session(c.Conn) == nil
	case *command.Unbind:
		return c.InSession && e.session(c.Conn) == nil
	}
	return false
}

// errNoSession refuses a command of a connection that has lost its session. The client repeats the
// request on its new connection.
var errNoSession = command.Refuse(command.ChannelError, "the connection has no session")

// publishOnce publishes a message, unless the session remembers its identifier.
func (m *Machine) publishOnce(e *epoch, v *vhost.VHost, c *command.Publish, r *command.Result) {
	ch := m.makeChannel(e, c.Channel)
	if ch.Knows(c.Identifier) {
		return
	}
	if v.Publish(e.number, c, r); r.Err == nil && !r.Rejected {
		ch.Remember(c.Identifier)
	}
}

// Connected reports whether a connection has the session of a client.
func (m *Machine) Connected(vhost, client string) bool {
	v := m.vhosts[vhost]
	return v != nil && v.sessions[client] != nil && v.sessions[client].epoch != 0
}

// unsettledBytes bounds the messages that one call of Unsettled returns.
const unsettledBytes = 1 << 20

// Unsettled returns unsettled deliveries of a channel with ordinals above after, by ordinal: at
// most a number of them, and some 1 MiB. So a node sends them again in slices after a session was
// resumed. It reads messages from disk.
func (m *Machine) Unsettled(of command.Owner, after uint64, most int) (all []command.Effect, err error) {
	ch := m.channel(of)
	if ch == nil {
		return nil, nil
	}
	bytes := 0
	err = ch.Unsettled(after, func(u *queue.Unsettled) bool {
		all = append(all, describeUnsettled(ch, u))
		bytes += u.Message.Size()
		return len(all) < most && bytes < unsettledBytes
	})
	return all, err
}
