package queue

import (
	"warren/fsm/command"
	"warren/protocol/wire"
)

// Delayed retry (https://www.rabbitmq.com/docs/quorum-queues#delayed-retry) sets a requeued message
// aside for a while, so that a message that makes clients fail does not block the queue. It keeps
// its position and its TTL, and does not count for the length limits.

// Retry says which requeued messages are delayed.
type Retry uint8

// Which requeued messages are delayed.
const (
	AtOnce       Retry = iota // none
	AllWait                   // all
	FailedWait                // after a failure: rejected, or the channel closed
	ReturnedWait              // after anything else: nacked, overdue, or the node was lost
)

// A cause is why a message is requeued.
type cause uint8

const (
	failure cause = iota // the client failed
	nacked               // the client requeued it with basic.nack
	lost                 // not by the client: does not count for the delivery limit
	unsent               // the client never got it: as if it had not been delivered
)

func causeOf(o command.Disposition) cause {
	if o == command.Nack {
		return nacked
	}
	return failure
}

// delay returns the delay of a requeued message, in milliseconds. tries includes this requeue.
func (s *Settings) delay(why cause, tries Tries) int64 {
	switch s.Retry {
	case AllWait:
	case FailedWait:
		if why != failure {
			return 0
		}
	case ReturnedWait:
		if why == failure {
			return 0
		}
	default:
		return 0
	}
	most := s.RetryMax
	if most < 0 {
		most = maxTimeout
	}
	times := max(int64(tries.Failed), 1)
	if s.RetryMin > most/times {
		return most
	}
	return max(s.RetryMin, 0) * times
}

// headerDeliveryTime is the header with the time, in milliseconds since the Unix epoch, before
// which a quorum queue does not deliver a message (https://www.rabbitmq.com/docs/quorum-queues,
// from RabbitMQ 4.4 on).
const headerDeliveryTime = "x-opt-delivery-time"

// timeHeader is the header x-opt-delivery-time of the message that was pushed last.
type timeHeader struct {
	message *command.Message
	at      int64
}

// mayPostpone reports whether a new message can have a delivery time.
func (q *Queue) mayPostpone(properties []byte) bool {
	return q.quorum && wire.Present(properties)&wire.FlagHeaders != 0
}

// deliveryTime returns the time before which the queue must not deliver a new message, 0 for none.
func (q *Queue) deliveryTime(m *command.Message) int64 {
	if !q.mayPostpone(m.Properties) {
		return 0
	}
	last := &q.store.timed
	if last.message != m { // a fanout must not read the headers again for each queue
		v, _ := wire.Header(m.Properties, headerDeliveryTime)
		last.message = m
		last.at, _ = wire.Int(v)
	}
	at := last.at
	if at <= 0 {
		return 0
	}
	return min(at, maxTimeout) + q.store.ClockOffset
}

// retries reports whether the message of a slot waits for a retry.
func (l *life) retries(slot int) bool { return l.waits.at(slot) != 0 && l.fate(slot) == "" }

// postpone sets a message aside until a time: see setAside.
func (q *Queue) postpone(c *page, slot int, size uint64, until int64) {
	q.setAside(c, slot, size, until<<fateBits)
}

// retry makes a message ready that was set aside.
func (q *Queue) retry(at, slot int) {
	c := q.messages.writable(&q.store.messages, at)
	q.setWait(c, slot, 0)
	size := uint64(bodySize(c, slot))
	q.delayed--
	q.delayedB -= size
	q.makeReady(c, slot, size)
}

// removeDelayed removes a message that is set aside.
func (q *Queue) removeDelayed(at, slot int) {
	if q.messages.chunks[at].fate(slot) != "" {
		q.dying--
	}
	q.delayed--
	q.delayedB -= uint64(q.remove(at, slot))
}

// Delayed returns the number of messages that are set aside for a retry, or to be dead-lettered.
func (q *Queue) Delayed() int { return q.delayed }

// DelayedBytes returns the size of their bodies.
func (q *Queue) DelayedBytes() uint64 { return q.delayedB }
