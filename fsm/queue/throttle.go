package queue

import (
	"slices"
	"strings"

	"warren/fsm/internal/due"
)

// A consumer with unsettled deliveries is throttled while its vhost may not hold more. It resumes
// when it settles one, or when the vhost has room again. Then the oldest throttled consumer is due
// at once, so the vhost resumes one after the other as background work.

// A throttledSet holds the throttled consumers of a vhost. It is never empty.
type throttledSet struct {
	vhost string
	due.Index
}

func (x *throttledSet) oldest() *Consumer {
	first, _ := x.First(0)
	return (*Consumer)(first.(*throttled))
}

// throttled is a consumer in a throttledSet.
type throttled Consumer

// Due implements due.Timed. All have the same time, so their ids order them.
func (*throttled) Due() (int64, bool) { return 0, true }

// findSet returns the place of the consumer's vhost in Store.throttled.
func (c *Consumer) findSet() (at int, found bool) {
	return slices.BinarySearchFunc(c.Queue.store.throttled, c.Group(), func(x *throttledSet, vhost string) int {
		return strings.Compare(x.vhost, vhost)
	})
}

func (c *Consumer) throttle() {
	s := c.Queue.store
	at, found := c.findSet()
	if !found {
		s.throttled = slices.Insert(s.throttled, at, &throttledSet{vhost: c.Group()})
	}
	c.throttled = new(due.Item)
	s.throttled[at].Wake(c.throttled, (*throttled)(c), c.ID, 0)
}

func (c *Consumer) unthrottle() {
	if c.throttled == nil {
		return
	}
	c.throttled.Remove()
	c.throttled = nil
	s := c.Queue.store
	if at, _ := c.findSet(); s.throttled[at].Len() == 0 {
		s.throttled = slices.Delete(s.throttled, at, at+1)
	}
}

// mayResume reports whether the consumer is the next one to resume, and its vhost has room.
func (c *Consumer) mayResume() bool {
	if c.throttled == nil || !c.Queue.account.MayHoldMore() {
		return false
	}
	at, _ := c.findSet()
	return c.Queue.store.throttled[at].oldest() == c
}

// Resume ends the throttling of the consumer if it is due for that, and reports whether it was.
func (c *Consumer) Resume() bool {
	if !c.mayResume() {
		return false
	}
	chargeMessage(&c.Queue.store.Meter, 0)
	c.unthrottle()
	c.wake()
	return true
}

// awaitRoom sets the timers of the consumers that may resume.
func (s *Store) awaitRoom() {
	for _, x := range s.throttled {
		if c := x.oldest(); c.mayResume() {
			c.await()
		}
	}
}
