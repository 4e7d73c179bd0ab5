package queue

import (
	"math"

	"warren/fsm/command"
	"warren/fsm/internal/due"
	"warren/fsm/limit"
	"warren/fsm/meter"
	"warren/fsm/quota"
)

// A Sink receives the deliveries of Store.Assign.
type Sink interface {
	// Deliver delivers a message to a consumer. Ordinal is 0 for a consumer without
	// acknowledgements.
	Deliver(c *Consumer, ordinal uint64, h Handout)
}

// A Store is what the queues and channels of one state machine share. Only what was captured may be
// used by another goroutine.
type Store struct {
	records    command.Records // nil: all messages stay in memory
	messages   pool[*command.Message]
	deliveries pool[delivery]
	remembered pool[remembered]
	revoked    pool[struct{}]
	dues       pool[int64]
	Timers     due.Groups // by vhost: queues, consumers and channels to which something will happen
	now        int64      // the machine's time
	stamped    int64      // lease time of deliveries of this entry, rounded up: see overdue.go

	unowned *quota.Account // of queues and caches until CountIn

	// Meter counts the work of the present command or turn.
	Meter meter.Meter

	// Unled is how long clients could not renew leases, in milliseconds, mostly because the cluster
	// had no leader. Leases (the time that a queue is unused or a delivery unsettled) do not run
	// meanwhile. So lease time is Unled behind the clock.
	Unled int64
	// ClockOffset is how far the machine's time is ahead of wall time, in milliseconds.
	ClockOffset int64
	// KeepAll is set for the rest of a replay that no longer follows the other replicas. Queues deliver
	// nothing, so only settles of earlier deliveries take effect. They also ignore purges, and accept
	// messages although they are full or hold a duplicate. It is not part of a snapshot.
	KeepAll bool
	// ParkedIndex counts the messages that were parked because an index overflowed. It is for metrics,
	// and not part of a snapshot.
	ParkedIndex uint64
	// Dropped adds up the drops of all queues. It is for metrics too.
	Dropped Drops
	// FirstDrop may be nil: see Queue.CountDrops.
	FirstDrop func(*Queue, Drop)

	entry     uint64 // counts entries of the log since the store was made
	dead      []Dead
	timed     timeHeader
	rejecting int // queues that reject messages when they are full

	throttled []*throttledSet // sorted by vhost

	unchosen []*Queue // that need a new active consumer
	grown    []*Queue // streams: see TakeGrown
	dirty    []*Queue // may have both ready messages and willing consumers

	resident int64 // cost of the messages in memory
	unsaved  int64 // see Unsaved
	limit    int64 // of resident; below 0 there is none
	visits   []visit
	round    uint64 // grows with each Age
	versions uint64 // the last one given to a chunk's parts
	leaving  leaving

	// Paused reports whether a queue must defer its deliveries; nil: never.
	Paused func(*Queue) bool

	// Serve reports whether this node serves the clients of an epoch; nil: all. Messages for other
	// clients are not read from disk.
	Serve func(epoch uint64) bool
}

// WallTime converts the machine's time to milliseconds since the Unix epoch.
func (s *Store) WallTime(ms int64) int64 { return max(0, ms-s.ClockOffset) }

// leaseTime returns the present lease time.
func (s *Store) leaseTime() int64 { return s.now - s.Unled }

// here stands for an epoch that is always served.
const here = math.MaxUint64

func (s *Store) serves(epoch uint64) bool { return epoch == here || s.Serve == nil || s.Serve(epoch) }

// NewStore returns an empty store whose messages may be on disk in records; nil
// for a store that has no disk.
func NewStore(records command.Records) *Store {
	s := &Store{records: records, limit: -1, Meter: meter.Unlimited()}
	defaults := limit.FromParameters(nil)
	s.unowned = quota.NewAccount("", new(quota.Pool), &defaults)
	s.messages.dropped = s.dropped
	return s
}

// NewMessage makes a message that may be pushed to any number of queues. The
// slices are kept as they are.
func (s *Store) NewMessage(exchange string, key, properties, body []byte) *command.Message {
	return &command.Message{
		Exchange: exchange, Key: key, Properties: properties,
		Body: body,
	}
}

// touch has Assign look at a queue that may have something to deliver.
func (s *Store) touch(q *Queue) {
	if q.dirty || q.ready == 0 || q.deleted || s.KeepAll {
		return
	}
	q.dirty = true
	s.dirty = append(s.dirty, q)
}

// Assign delivers the ready messages of all queues that changed since the last call, in the order
// of their first change. Queues whose consumers share a prefetch take turns. A queue that is paused
// or finds the meter spent continues by its timer.
func (s *Store) Assign(sink Sink) {
	for i, q := range s.unchosen {
		q.unchosen = false
		q.choose()
		s.unchosen[i] = nil
	}
	s.unchosen = s.unchosen[:0]
	for i := 0; i < len(s.dirty); i++ {
		q := s.dirty[i]
		s.dirty[i] = nil
		if q.assign(sink) {
			s.dirty = append(s.dirty, q)
		} else {
			q.dirty = false
		}
	}
	s.dirty = s.dirty[:0]
	s.awaitRoom()
}

// Freeze has chunks copied before their next change, so that captures can share them. Capture
// queues and channels before that change.
func (s *Store) Freeze() {
	s.messages.freeze()
	s.deliveries.freeze()
	s.remembered.freeze()
	s.revoked.freeze()
	s.dues.freeze()
}
