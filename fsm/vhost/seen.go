package vhost

import "warren/fsm/queue"

// Seen counts what has happened since the process began. It is for metrics: it is not state,
// differs between nodes and influences nothing.
type Seen struct {
	Routed                     uint64 // client messages that entered a queue, counted for each queue
	Declared, Created, Deleted uint64 // queues; Declared includes existing ones
	// Messages that went to a dead-letter exchange, by the reason.
	Expired, Rejected, MaxLen, TooOften uint64
	// Messages that were parked, by the limit that they exceeded: limit.CommandCost or a limit on
	// shape, limit.DeathHistory, limit.DeadLetterCopies, limit.IndexMemory.
	ParkedCost, ParkedHistory, ParkedCopies, ParkedIndex uint64
	Dropped                                              queue.Drops // without a dead-letter exchange

	TooCostly    uint64 // publishes and transactions that exceeded limit.CommandCost
	ShortReplays uint64 // new bindings that got only the newest part of a history
}

func (s *Seen) died(reason queue.Reason) {
	switch reason {
	case queue.Expired:
		s.Expired++
	case queue.Rejected:
		s.Rejected++
	case queue.MaxLen:
		s.MaxLen++
	case queue.TooOften:
		s.TooOften++
	}
}
