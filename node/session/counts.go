package session

import (
	"sync/atomic"
	"time"
)

// A Count is a kind of thing that happens to messages on a channel.
type Count int

// The counts. Their names are those of RabbitMQ's message_stats.
const (
	CountPublished        Count = iota // by the client
	CountPublishedChecked              // part of CountPublished: on channels in confirm mode
	CountConfirmed                     // with basic.ack
	CountReturned                      // mandatory, and no queue took it
	CountDropped                       // not mandatory, and no queue took it

	CountDelivered     // to consumers that acknowledge
	CountDeliveredAuto // to consumers that do not
	CountGot           // by basic.get with acknowledgement
	CountGotAuto       // by basic.get without
	CountGotEmpty      // basic.get on an empty queue

	CountRedelivered // redeliveries, which the counts above include
	CountAcked

	CountDeliveredStream // part of CountDelivered: from streams
	CountAckedStream     // part of CountAcked

	CountTooLarge       // deliveries dropped: larger than the client accepts
	CountInvalidTopic   // the same: the routing key is no MQTT topic
	CountNotPermitted   // the same: the client may not read the topic; or it published below $SYS
	CountQoS2Redelivery // the same: another member of a shared subscription may have the message
	counts              // how many there are
)

var countNames = [counts]string{
	"publish", "publish_checked", "confirm", "return_unroutable", "drop_unroutable", "deliver", "deliver_no_ack",
	"get", "get_no_ack", "get_empty", "redeliver", "ack",
	"deliver_stream", "ack_stream",
	"too_large", "invalid_topic", "not_permitted", "qos2_redelivery",
}

// String returns the count's name in the HTTP API. RabbitMQ has no names for counts that are part of
// others.
func (c Count) String() string { return countNames[c] }

// Counts are all counts.
type Counts [counts]uint64

// Named returns the counts that are not 0, by name.
func (c *Counts) Named() map[string]uint64 {
	named := make(map[string]uint64)
	for i, n := range c {
		if n > 0 {
			named[countNames[i]] = n
		}
	}
	return named
}

// SizeBounds are the upper bounds, in bytes, of the classes by which the bodies of published
// messages are counted: those of RabbitMQ. A last class has all larger ones.
var SizeBounds = [...]int{100, 1e3, 10e3, 100e3, 1e6, 10e6, 50e6, 100e6}

// sizes counts messages by the class of their size, and the bytes of all.
type sizes struct {
	classes [len(SizeBounds) + 1]uint64
	bytes   uint64
}

// A Tally adds up the counts of all connections of a node. Each session adds its own once in a
// turn, so a busy one seldom does.
type Tally struct {
	shards [tallyShards]tallyShard

	connectionsOpened, connectionsClosed atomic.Uint64
	channelsOpened, channelsClosed       atomic.Uint64
	consumers, publishers                atomic.Int64
}

// tallyShards divides the sessions of a node, so that few write to the same memory.
const tallyShards = 16

type tallyShard struct {
	counts [counts]atomic.Uint64
	sizes  [len(SizeBounds) + 1]atomic.Uint64
	bytes  atomic.Uint64
	_      [7]uint64 // keeps the next shard out of this one's cache line
}

// Totals has the counts since the process started, and what is open now.
type Totals struct {
	Counts
	ConnectionsOpened, ConnectionsClosed uint64
	ChannelsOpened, ChannelsClosed       uint64
	Consumers, Publishers                int // now; publishers are channels that have published

	Sizes [len(SizeBounds) + 1]uint64 // published bodies, by class: see SizeBounds
	Bytes uint64                      // of all of them
}

// Totals returns the present sums.
func (t *Tally) Totals() Totals {
	sum := Totals{
		ConnectionsOpened: t.connectionsOpened.Load(), ConnectionsClosed: t.connectionsClosed.Load(),
		ChannelsOpened: t.channelsOpened.Load(), ChannelsClosed: t.channelsClosed.Load(),
		Consumers: int(t.consumers.Load()), Publishers: int(t.publishers.Load()),
	}
	for i := range t.shards {
		for k := range sum.Counts {
			sum.Counts[k] += t.shards[i].counts[k].Load()
		}
		for k := range sum.Sizes {
			sum.Sizes[k] += t.shards[i].sizes[k].Load()
		}
		sum.Bytes += t.shards[i].bytes.Load()
	}
	return sum
}

// Add counts what no session sees: messages published and got over HTTP.
func (t *Tally) Add(c Count, n uint64) { t.shards[0].counts[c].Add(n) }

// AddConsumers counts consumers that a connection has begun, or, below 0, ended.
func (s *Session) AddConsumers(n int) {
	s.chargeConsumers(int64(n))
	s.Tally.consumers.Add(int64(n))
	if s.Messages != nil {
		s.Messages.consumers.Add(int64(n))
	}
}

// addPublishers counts channels that publish for the first time, or, below 0, end.
func (s *Session) addPublishers(n int) {
	s.Tally.publishers.Add(int64(n))
	if s.Messages != nil {
		s.Messages.publishers.Add(int64(n))
	}
}

// rateSpan is the shortest time over which a rate is measured, as in RabbitMQ.
const rateSpan = 5 * time.Second

// A counter holds what the connection has counted in this turn, and the times of its rates. Counts
// are noted every rateSpan; a rate compares the present ones with those noted before the last.
type counter struct {
	counts Counts
	sizes  sizes
	any    bool

	now           time.Time // when the turn began
	before, noted time.Time // when counts were noted before the last time, and the last time
	traffic       noted[Traffic]
}

// noted are counts at the two times of a counter.
type noted[T any] struct{ before, last T }

func (n *noted[T]) note(now T, restart bool) {
	n.before = n.last
	if restart {
		n.before = now
	}
	n.last = now
}

// Now is when the turn began.
func (s *Session) Now() time.Time { return s.counter.now }

// BeginTurn notes the time and, where it is due, the counts.
func (s *Session) BeginTurn() {
	c := &s.counter
	c.now = time.Now()
	since := c.now.Sub(c.noted)
	if since < rateSpan {
		return
	}
	restart := since >= 2*rateSpan // the connection was idle: the old counts say little
	c.before = c.noted
	if restart {
		c.before = c.now
	}
	c.noted = c.now
	c.traffic.note(s.Traffic(), restart)
	for _, ch := range s.channels.all() {
		ch.noted.note(ch.Counts, restart)
	}
}

// EndTurn adds what was counted in this turn to the node's tally.
func (s *Session) EndTurn() {
	c := &s.counter
	if !c.any {
		return
	}
	c.any = false
	tally := s.Tally
	if s.Messages != nil {
		tally = s.Messages
	}
	shard := &tally.shards[s.ID%tallyShards]
	for i, n := range c.counts {
		if n > 0 {
			shard.counts[i].Add(n)
			c.counts[i] = 0
		}
	}
	if c.sizes == (sizes{}) {
		return
	}
	for i, n := range c.sizes.classes {
		if n > 0 {
			shard.sizes[i].Add(n)
		}
	}
	shard.bytes.Add(c.sizes.bytes)
	c.sizes = sizes{}
}

// perSecond returns the growth of a count since it was noted before the last time.
func (c *counter) perSecond(before, count uint64) float64 {
	return float64(count-before) / max(c.now.Sub(c.before), rateSpan).Seconds()
}

// Count counts for the channel, and for the node at the end of the turn.
func (ch *Channel) Count(what Count, n uint64) {
	s := ch.Session
	if what == CountPublished && ch.Counts[CountPublished] == 0 {
		s.addPublishers(1)
	}
	ch.Counts[what] += n
	s.counter.counts[what] += n
	s.counter.any = true
}

// CountPublish counts a published message by the size of its body.
func (ch *Channel) CountPublish(size int) {
	ch.Count(CountPublished, 1)
	class, s := 0, &ch.Session.counter.sizes
	for class < len(SizeBounds) && size > SizeBounds[class] {
		class++
	}
	s.classes[class]++
	s.bytes += uint64(size)
}

// rates returns the rates of the channel's counts that are not 0, by name.
func (ch *Channel) rates() map[string]float64 {
	named := make(map[string]float64)
	for i, n := range ch.Counts {
		if r := ch.Session.counter.perSecond(ch.noted.before[i], n); r > 0 {
			named[countNames[i]] = r
		}
	}
	return named
}
