package queue

import (
	"math"
	"slices"
	"strings"

	"warren/fsm/command"
	"warren/fsm/internal/due"
	"warren/fsm/meter"
)

// A consumer with unsettled deliveries is throttled while its vhost may not hold more. It resumes
// when it settles one, or when the vhost has room again. Then the oldest throttled consumer is due
// at once, so the vhost resumes one after the other as background work.
//
// A consumer is also throttled, or held back, if its next message is large and exceeds its credit,
// while the vhost has too much such excess. Otherwise a node would load a large message for each
// consumer that does not read. These consumers resume in the order in which they began to wait.
// One also resumes if another message becomes the first of its queue, and that one need not wait.

// throttling holds the places of a throttled consumer.
type throttling struct {
	inVHost due.Item // in a throttledSet
	inQueue due.Item // in Queue.heldBack, if it is held back
}

// A throttledSet holds the consumers of a vhost that wait for one reason. It is never empty.
type throttledSet struct {
	vhost    string
	heldBack bool
	due.Index
}

func (x *throttledSet) oldest() *Consumer {
	first, _ := x.First(math.MaxInt64)
	return (*Consumer)(first.(*throttled))
}

// throttled is a consumer in a throttledSet.
type throttled Consumer

// Due implements due.Timed. Ids order consumers with the same time.
func (c *throttled) Due() (int64, bool) { return c.heldBack, true }

// heldBack is a consumer in Queue.heldBack, which has the one with the most room first.
type heldBack Consumer

// Due implements due.Timed.
func (c *heldBack) Due() (int64, bool) { return -(*Consumer)(c).room(), true }

// findSet returns the place of a set of the consumer's vhost in Store.throttled.
func (c *Consumer) findSet(heldBack bool) (at int, found bool) {
	return slices.BinarySearchFunc(c.Queue.store.throttled, c.Group(), func(x *throttledSet, vhost string) int {
		switch {
		case x.vhost != vhost || x.heldBack == heldBack:
			return strings.Compare(x.vhost, vhost)
		case heldBack:
			return -1
		}
		return 1
	})
}

func (c *Consumer) throttle() {
	s := c.Queue.store
	at, found := c.findSet(c.heldBack != 0)
	if !found {
		s.throttled = slices.Insert(s.throttled, at, &throttledSet{vhost: c.Group(), heldBack: c.heldBack != 0})
	}
	c.throttled = new(throttling)
	s.throttled[at].Wake(&c.throttled.inVHost, (*throttled)(c), c.ID, c.heldBack)
	if c.heldBack != 0 {
		c.Queue.heldBack.Wake(&c.throttled.inQueue, (*heldBack)(c), c.ID, -c.room())
	}
}

// room returns the size of the largest message for which the consumer is never held back.
func (c *Consumer) room() int64 {
	if c.ByteLimit == 0 {
		return math.MaxInt64
	}
	return int64(min(max(c.ByteLimit-min(c.Bytes, c.ByteLimit), command.LargeMessage), math.MaxInt64))
}

// headSize returns the size of the first ready message. There must be one.
func (q *Queue) headSize() int64 {
	at, slot := q.head()
	return int64(wholeSize(q.messages.chunks[at], slot))
}

// heldInVain returns a consumer that is held back but has room for the first ready message, or nil.
// The queue must have such a message.
func (q *Queue) heldInVain() *Consumer {
	if q.heldBack.Len() == 0 {
		return nil
	}
	c, _ := q.heldBack.Next(-q.headSize()).(*heldBack)
	return (*Consumer)(c)
}

// lessReady counts a message that is no longer ready. The next one may be smaller.
func (q *Queue) lessReady() {
	if q.ready--; q.heldBack.Len() > 0 {
		q.wake(0)
	}
}

// mustHoldBack reports whether the consumer has to wait for the first message of its queue.
func (c *Consumer) mustHoldBack() bool {
	q := c.Queue
	if c.ByteLimit == 0 || q.headSize() <= c.room() {
		return false
	}
	_, othersWait := c.findSet(true)
	return othersWait && c.heldBack == 0 || !q.account.MayExceedCredit()
}

// holdBack throttles the consumer. It keeps its place if it has resumed in vain.
func (c *Consumer) holdBack() {
	s := c.Queue.store
	s.Meter.Charge(meter.Copy, 1)
	if c.heldBack == 0 {
		c.heldBack = max(s.now, 1)
	}
	c.throttle()
}

func (c *Consumer) unthrottle() {
	if c.throttled == nil {
		return
	}
	c.throttled.inVHost.Remove()
	c.throttled.inQueue.Remove()
	c.throttled = nil
	s := c.Queue.store
	if at, _ := c.findSet(c.heldBack != 0); s.throttled[at].Len() == 0 {
		s.throttled = slices.Delete(s.throttled, at, at+1)
	}
}

// mayResume reports whether the consumer is the next one to resume, and its vhost has room.
func (c *Consumer) mayResume() bool {
	a, heldBack := c.Queue.account, c.heldBack != 0
	if c.throttled == nil || heldBack && !a.MayExceedCredit() || !heldBack && !a.MayHoldMore() {
		return false
	}
	at, _ := c.findSet(heldBack)
	return c.Queue.store.throttled[at].oldest() == c
}

// Resume ends the throttling of the consumer if it is due for that, and reports whether it was.
func (c *Consumer) Resume() bool {
	if !c.mayResume() {
		return false
	}
	c.resume()
	return true
}

func (c *Consumer) resume() {
	chargeMessage(&c.Queue.store.Meter, 0)
	c.unthrottle()
	c.wake()
}

// awaitRoom sets the timers of the consumers that may resume.
func (s *Store) awaitRoom() {
	for _, x := range s.throttled {
		if c := x.oldest(); c.mayResume() {
			c.await()
		}
	}
}
