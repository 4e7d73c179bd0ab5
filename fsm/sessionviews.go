package fsm

import (
	"slices"
	"strings"

	"warren/fsm/command"
	"warren/fsm/internal/sorted"
	"warren/fsm/queue"
)

// MQTTCounts is what MQTT clients hold in a vhost.
type MQTTCounts struct {
	Connected, Absent int // sessions
	Subscriptions     int // a shared subscription counts once, however many members it has
	Retained          int // messages
	RetainedBytes     uint64
}

// MQTTCounts takes constant time.
func (m *Machine) MQTTCounts(vhost string) (c MQTTCounts) {
	if v := m.vhosts[vhost]; v != nil {
		c.Connected, c.Absent, c.Subscriptions = v.connected, len(v.sessions)-v.connected, v.Topology.Subscriptions()
		c.Retained, c.RetainedBytes = v.RetainedSize()
	}
	return c
}

// Add adds the counts of another vhost.
func (c *MQTTCounts) Add(o MQTTCounts) {
	c.Connected += o.Connected
	c.Absent += o.Absent
	c.Subscriptions += o.Subscriptions
	c.Retained += o.Retained
	c.RetainedBytes += o.RetainedBytes
}

// MQTTStatistics is what the topics below $SYS show of a vhost's state.
type MQTTStatistics struct {
	MQTTCounts
	Stored      int // messages in all queues and streams, and retained ones
	StoredBytes uint64

	// These count since this replica has had the vhost.
	MaxConnected int
	Expired      int    // sessions of absent clients
	Dropped      uint64 // messages
}

// MQTTStatistics visits each queue of a vhost.
func (m *Machine) MQTTStatistics(vhost string) (s MQTTStatistics) {
	if v := m.vhosts[vhost]; v != nil {
		s.MQTTCounts = m.MQTTCounts(vhost)
		messages, bytes := v.Stored()
		s.Stored, s.StoredBytes = messages+s.Retained, bytes+s.RetainedBytes
		s.MaxConnected, s.Expired, s.Dropped = v.maxConnected, v.expired, v.Account.Rejected+v.Account.Missed
	}
	return s
}

// RetainedFrom iterates over the topics of a vhost's retained messages in order.
func (m *Machine) RetainedFrom(vhost, topic string) func(yield func(RetainedEntry) bool) {
	return m.in(vhost).RetainedFrom(topic)
}

// SessionInfo describes the session of an MQTT client. Times are the machine's.
type SessionInfo struct {
	ID            uint64 // grows with each new session
	VHost, Client string
	Owner         command.Owner // the connection that has it; Epoch 0: none, the client is away
	Expiry        uint64        // see command.SessionOpen
	Left          int64         // when the client left; 0: it is connected
	Ends          int64         // when it ends if the client stays away; 0: see Expiry
	Will          bool          // a will may be published
	Subscriptions int
	Unsettled     int // deliveries
	Unreleased    int // QoS 2 messages of the client that await PUBREL

	// These count the client's own queues, not those of shared subscriptions.
	Waiting      int
	WaitingBytes uint64
	Dropped      queue.Drops
}

// eachConsumer calls f for the consumers of a session.
func (s *session) eachConsumer(f func(*queue.Consumer)) {
	if s.conn != nil {
		for _, number := range sorted.Keys(s.conn.channels) {
			s.conn.channels[number].EachConsumer(f)
		}
	}
}

func (s *session) describe(v *listing) SessionInfo {
	info := SessionInfo{ID: s.id, VHost: s.vhost, Client: s.client, Expiry: s.expiry, Will: len(s.will) > 0}
	info.Ends, _ = s.endsAt()
	if s.epoch == 0 {
		info.Left = s.leftAt
	}
	if c := s.conn; c != nil {
		info.Owner = command.Owner{Epoch: s.epoch, Channel: command.Channel{Conn: c.number}}
		for _, number := range sorted.Keys(c.channels) {
			info.Unsettled += c.channels[number].Held()
			info.Unreleased += c.channels[number].Remembered()
		}
	}
	s.eachConsumer(func(c *queue.Consumer) {
		q := c.Queue
		if c.Spec.Shared {
			info.Subscriptions++
			return
		}
		_, bindings := v.Topology.Degree(q.Spec.Name, false)
		info.Subscriptions += bindings
		info.Waiting += q.Ready()
		info.WaitingBytes += q.ReadyBytes()
		for why, n := range q.Dropped {
			info.Dropped[why] += n
		}
	})
	return info
}

// SessionsFrom iterates over the sessions of a vhost by ID.
func (m *Machine) SessionsFrom(vhost string, id uint64) func(yield func(SessionInfo) bool) {
	return func(yield func(SessionInfo) bool) {
		if v := m.vhosts[vhost]; v != nil {
			for s := range v.clients.From(func(s *session) bool { return s.id < id }) {
				if !yield(s.describe(v)) {
					return
				}
			}
		}
	}
}

// Sessions returns the sessions of a vhost, sorted by client.
func (m *Machine) Sessions(vhost string) []SessionInfo {
	return slices.SortedFunc(m.SessionsFrom(vhost, 0), func(a, b SessionInfo) int { return strings.Compare(a.Client, b.Client) })
}

// SessionDetails is all that the machine knows of a session.
type SessionDetails struct {
	SessionInfo
	WillPublish []byte // see command.SessionOpen; read-only
	WillDelay   uint64
	WillAt      int64 // when the will is due; 0: there is none, or the client is connected
	Consumers   []SessionConsumer
}

// A SessionConsumer is a consumer of a session.
type SessionConsumer struct {
	Tag, Queue string
}

// Session describes the session of a client.
func (m *Machine) Session(vhost, client string) (SessionDetails, bool) {
	v := m.vhosts[vhost]
	if v == nil || v.sessions[client] == nil {
		return SessionDetails{}, false
	}
	s := v.sessions[client]
	d := SessionDetails{SessionInfo: s.describe(v), WillPublish: s.will, WillDelay: s.willDelay}
	d.WillAt, _ = s.willAt()
	s.eachConsumer(func(c *queue.Consumer) {
		d.Consumers = append(d.Consumers, SessionConsumer{c.Spec.Tag, c.Queue.Spec.Name})
	})
	return d, true
}
