package fsm_test

import (
	"fmt"
	"slices"
	"testing"

	"warren/fsm/command"
	"warren/protocol/wire"
)

const (
	largeBody   = command.LargeMessage + 1000
	smallCredit = 1000
)

// newExcessFeed returns a vhost with room for the excess of two large messages. Each queue has two
// such messages and a consumer with little credit. The last queue gets its messages first.
func newExcessFeed(t *testing.T, queues int) *feed {
	f := newFeed(t)
	f.do(&command.VHostPut{Name: "other"}, &command.Capacity{Ceiling: 1 << 40, Memory: 6 * largeBody})
	for i := range queues {
		name := fmt.Sprint(i)
		f.declare(name)
		c := consume(name)
		c.ByteLimit = smallCredit
		f.do(c)
	}
	for i := queues - 1; i >= 0; i-- {
		p := publishing(fmt.Sprint(i), largeBody)
		f.when(f.m.Now()+1, p, p)
		f.runUntil(f.m.Now())
	}
	return f
}

func (f *feed) wantUnacked(want ...int) {
	f.tb.Helper()
	f.runUntil(f.m.Now())
	var got []int
	for i := range want {
		q, _ := f.m.Queue("/", fmt.Sprint(i))
		got = append(got, int(q.Unacked))
	}
	if !slices.Equal(got, want) {
		f.tb.Fatalf("the queues have delivered %v, want %v", got, want)
	}
}

func TestLargeDeliveriesTakeTurns(t *testing.T) {
	for _, restore := range []bool{false, true} {
		f := newExcessFeed(t, 5)
		f.wantUnacked(0, 0, 0, 1, 1)
		if restore {
			f.reload()
		}
		f.when(f.m.Now()+1, &command.Credit{Channel: worker, Tag: "4", ByteLimit: largeBody + smallCredit})
		f.wantUnacked(0, 0, 1, 1, 1)
		f.do(&command.Cancel{Channel: worker, Tag: "3"})
		f.wantUnacked(0, 1, 1, 1, 1)
		f.do(&command.QueueDelete{VHost: "/", Name: "2"})
		f.wantUnacked(1, 1, 0, 1, 1)
		f.do(&command.Capacity{Ceiling: 1 << 40, Memory: 1 << 30})
		f.wantUnacked(1, 1, 0, 1, 2)
	}
}

func TestExcessDelaysNoOtherDeliveries(t *testing.T) {
	f := newExcessFeed(t, 3)
	f.declare("3")
	c := consume("3")
	c.ByteLimit = smallCredit
	f.do(c, publishing("3", command.LargeMessage/2))
	f.wantUnacked(0, 1, 1, 1)
	f.do(&command.Credit{Channel: worker, Tag: "0", ByteLimit: 3 * largeBody})
	f.wantUnacked(2, 1, 1, 1)
}

// TestHeldBackForOneMessage holds a consumer back for a large message, while two others never read.
// It still gets a small message that becomes the first one.
func TestHeldBackForOneMessage(t *testing.T) {
	small := publishing("q", 1)
	urgent := publishing("q", 1)
	urgent.Properties = wire.AppendProperties(nil, &wire.Properties{Present: wire.FlagPriority, Priority: 1})
	for name, then := range map[string][]command.Command{
		"expiry":    {small},
		"basic.get": {small, &command.Get{VHost: "/", Channel: worker, Queue: "q", NoAck: true}},
		"purge":     {&command.QueuePurge{VHost: "/", Name: "q"}, small},
		"priority":  {urgent},
		"consumer":  {small, &command.Consume{VHost: "/", Channel: worker, Queue: "q", Tag: "other", Limit: 1, NoAck: true}},
	} {
		for _, restore := range []bool{false, true} {
			f := newExcessFeed(t, 2)
			f.do(&command.QueueDeclare{VHost: "/", Name: "q", Args: wire.Table{{Name: "x-max-priority", Value: int32(1)}}})
			c, large := consume("q"), publishing("q", largeBody)
			c.ByteLimit = smallCredit
			if name == "expiry" {
				large.Properties = wire.AppendProperties(nil, &wire.Properties{Present: wire.FlagExpiration, Expiration: "500"})
			}
			f.do(c, large)
			f.holds("q", 1, 0)
			if restore {
				f.reload()
			}
			f.do(then...)
			f.runUntil(f.m.Now() + 1000)
			if q, _ := f.m.Queue("/", "q"); q.Unacked != 1 {
				t.Errorf("%s, restored: %v: the consumer has %d messages", name, restore, q.Unacked)
			}
		}
	}
}
