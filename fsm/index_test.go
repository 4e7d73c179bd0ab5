package fsm_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"warren/fsm"
	"warren/fsm/command"
	"warren/fsm/fsmtest"
	"warren/protocol/wire"
)

// A diskFeed is a feed whose snapshots move messages to a disk.
type diskFeed struct {
	*feed
	records *fsmtest.Records
}

func newDiskFeed(t *testing.T) diskFeed {
	f := diskFeed{&feed{tb: t}, new(fsmtest.Records)}
	f.m = fsm.New(f.records)
	f.apply(command.AppendToBatch(command.NewBatch(nil, 0, 0), &command.EpochOpen{Node: "n", Name: "n", Nonce: 1}))
	f.epoch = f.index
	return f
}

func (f diskFeed) snapshot() {
	s := f.m.Capture()
	defer s.Release()
	if err := s.Save(&fsmtest.Saved{Records: f.records}); err != nil {
		f.tb.Fatal(err)
	}
	for !f.m.Stored(s) {
	}
	f.m.Evict()
}

// weigh returns the heap of the machine with all messages on disk, and ends the machine.
func (f diskFeed) weigh() int64 {
	f.do(publishing("nowhere", 0)) // the machine refers to the entry of the last publish
	f.snapshot()
	f.out = fsm.Output{}
	with := heap()
	f.m = nil
	without := heap()
	runtime.KeepAlive(f.records)
	return with - without
}

// toAll returns a message for amq.fanout. Its size depends on i.
func toAll(i int) command.Command {
	p := publishing("", i%7)
	p.Exchange = []byte("amq.fanout")
	return p
}

// keepOneIn settles the worker's deliveries from an ordinal on, except one in so many.
func (f *feed) keepOneIn(step, from, count int, d command.Disposition) {
	f.many(count/step, func(i int) command.Command {
		first := uint64(from + i*step)
		return &command.Settle{Channel: worker, From: first + 1, To: first + uint64(step) - 1, Disposition: d}
	})
}

// TestCountedIndex compares the counted memory of backlogs with their heap.
func TestCountedIndex(t *testing.T) {
	const n = 100 << 10
	fill := func(f diskFeed, queues, messages int, args wire.Table) {
		f.fanOut("amq.fanout", queues, args)
		f.many(messages, toAll)
	}
	finish := func(f diskFeed) {
		for f.out.AnyDue && f.out.Due <= f.m.Now() {
			f.at(f.m.Now())
		}
	}
	hold := func(f diskFeed, queues int) {
		for i := range queues {
			f.do(consume(fmt.Sprint("to", i)))
		}
		finish(f)
	}
	for name, build := range map[string]func(f diskFeed){
		"differing sizes":    func(f diskFeed) { fill(f, 6, n, nil) },
		"fan-out with a TTL": func(f diskFeed) { fill(f, 500, 600, ttl(1e9)) },
		"deliveries":         func(f diskFeed) { fill(f, 1, n, nil); hold(f, 1) },
		"one in 1,024 is unacknowledged": func(f diskFeed) {
			fill(f, 2, n, ttl(1e9))
			f.snapshot()
			hold(f, 2)
			f.keepOneIn(1024, 1, 2*n, command.Ack)
		},
		"requeued": func(f diskFeed) {
			fill(f, 1, n, wire.Table{
				{Name: "x-queue-type", Value: "quorum"}, {Name: "x-delayed-retry-type", Value: "all"}, {Name: "x-delayed-retry-min", Value: int32(1e9)},
			})
			hold(f, 1)
			f.do(settleAll(command.Requeue))
		},
		"one delivery after many": func(f diskFeed) {
			fill(f, 1000, 200, nil)
			for i := range 1000 {
				c := consume(fmt.Sprint("to", i))
				c.Conn = uint64(i + 1)
				f.do(c)
				f.do(&command.Settle{Channel: c.Channel, To: 199})
			}
		},
		"consumers took turns": func(f diskFeed) {
			f.fanOut("amq.fanout", 100, nil)
			hold(f, 100)
			f.many(n/100, toAll)
			finish(f)
			f.keepOneIn(1024, 1, n, command.Ack)
		},
		"one in 1,024 deduplication values": func(f diskFeed) {
			f.fanOut("amq.fanout", 1, wire.Table{{Name: "x-message-deduplication", Value: true}})
			f.many(n, func(i int) command.Command {
				p := publishing("to0", 0)
				p.Properties = headers("x-deduplication-header", int32(i))
				return p
			})
			hold(f, 1)
			f.keepOneIn(1024, 1, n, command.Ack)
		},
		"delayed": func(f diskFeed) {
			f.many(n/2, func(i int) command.Command {
				p := publishing("q", i%7)
				p.Properties = headers("x-delay", int32(1000+i))
				return p
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newDiskFeed(t)
			build(f)
			finish(f)
			counted := f.m.CountedMemory()
			used := f.weigh()
			t.Logf("%d KiB count as %d", used>>10, counted>>10)
			const spare = 3 << 19 // bounds what the machine keeps for reuse
			if used > counted+counted/4+spare || counted > 2*used {
				t.Error("the count is wrong")
			}
		})
	}
}

// TestIndexLimitHolds fans out tiny messages with a TTL until the index is full.
func TestIndexLimitHolds(t *testing.T) {
	const limit = 2 << 20
	for name, wrap := range map[string]func(command.Command) command.Command{
		"publishes": func(c command.Command) command.Command { return c },
		"transactions": func(c command.Command) command.Command {
			all := commit(c).(*command.Commit)
			for i := range 100 {
				all.Commands = command.AppendCommand(all.Commands, toAll(i))
			}
			return all
		},
	} {
		f := newFeed(t)
		f.setLimit("max_vhost_index_memory", limit>>20)
		f.fanOut("amq.fanout", 300, ttl(1e9))
		f.refusals = true
		why := ""
		for i := 0; why == "" && f.m.Totals().Ready < limit/8; i++ {
			f.do(wrap(toAll(i)))
			if r := f.out.Results[0]; r.Err != nil {
				why = r.Err.Error()
			} else {
				why = r.NoRoom
			}
		}
		if used := f.m.Usage("/").Index.Used; !strings.Contains(why, "max_vhost_index_memory") || used > limit || used < limit/2 {
			t.Errorf("%s: the index has %d bytes, and the refusal is %q", name, used, why)
		}
	}
}

func quorum(args ...wire.Field) wire.Table {
	return append(args, wire.Field{Name: "x-queue-type", Value: "quorum"})
}

var delayedRetry = quorum(wire.Field{Name: "x-delayed-retry-type", Value: "all"}, wire.Field{Name: "x-delayed-retry-min", Value: int32(1e9)})

// overflowLimit is the index limit of failBacklog.
const overflowLimit = 1 << 20

// failBacklog fills the queue "to0" with n equal messages, which need almost no index. A consumer
// then fails each of them once, faster than ticks finish the work. It returns the index's peak.
func (f *feed) failBacklog(n int, args wire.Table, d command.Disposition) (peak int64) {
	f.setLimit("max_vhost_index_memory", overflowLimit>>20)
	f.fanOut("amq.fanout", 1, args)
	return f.fail(n, publishing("to0", 0), d)
}

// fail is failBacklog for a given message and an existing queue "to0".
func (f *feed) fail(n int, p *command.Publish, d command.Disposition) (peak int64) {
	f.many(n, func(int) command.Command { return p })
	c := consume("to0")
	c.Prefetch = 1000
	f.do(c)
	for round, settled := 0, 0; settled < n; round++ {
		q, _ := f.m.Queue("/", "to0")
		if q.Unacked == 0 || round%4 == 0 {
			f.at(f.m.Now() + 1)
		}
		if q.Unacked > 0 {
			f.do(&command.Settle{Channel: worker, From: uint64(settled + 1), To: uint64(settled + q.Unacked), Disposition: d})
			settled += q.Unacked
		}
		peak = max(peak, f.m.Usage("/").Index.Used)
	}
	f.do(&command.Cancel{Channel: worker, Tag: c.Tag})
	return peak
}

// TestIndexOverflow lets a backlog fail in ways that need an index entry for each message.
func TestIndexOverflow(t *testing.T) {
	const n = 400_000
	toTTL := wire.Field{Name: "x-dead-letter-exchange", Value: "amq.direct"}
	atLeastOnce := func(exchange wire.Field) wire.Table {
		return quorum(exchange, wire.Field{Name: "x-overflow", Value: "reject-publish"}, wire.Field{Name: "x-dead-letter-strategy", Value: "at-least-once"})
	}
	for name, test := range map[string]struct {
		args        wire.Table
		disposition command.Disposition
	}{
		"delayed retry":                {delayedRetry, command.Requeue},
		"delivery limit":               {quorum(wire.Field{Name: "x-delivery-limit", Value: int32(0)}), command.Requeue},
		"missing dead-letter exchange": {atLeastOnce(wire.Field{Name: "x-dead-letter-exchange", Value: "missing"}), command.Reject},
		"dead letters with a TTL":      {wire.Table{toTTL}, command.Reject},
		"at least once with a TTL":     {atLeastOnce(toTTL), command.Reject},
	} {
		f := newFeed(t)
		f.do(&command.QueueDeclare{VHost: "/", Name: "dead", Args: ttl(1e9)},
			&command.Bind{Binding: command.Binding{VHost: "/", Source: "amq.direct", Destination: "dead", Key: "to0"}})
		if peak := f.failBacklog(n, test.args, test.disposition); peak < overflowLimit || peak > overflowLimit*8/5 {
			t.Errorf("%s: the index had %d bytes", name, peak)
		}
		if all := f.m.Totals(); all.Ready+all.Unacked+all.Retrying+all.Parked != n {
			t.Errorf("%s: messages are missing: %+v", name, all)
		}
	}
}

// TestDeadLettersKeepToShare dead-letters a backlog in a vhost whose share is far below its index limit.
func TestDeadLettersKeepToShare(t *testing.T) {
	for name, test := range map[string]struct {
		messages, queues int
		args             wire.Table
	}{
		"one queue with a TTL":  {100_000, 1, ttl(1e9)},
		"queues that hold back": {5000, 50, quorum()},
	} {
		f := newFeed(t)
		f.do(&command.VHostPut{Name: "other"}, &command.Capacity{Ceiling: 1 << 40, Memory: 512 << 10},
			&command.QueueDeclare{VHost: "/", Name: "to0", Args: wire.Table{{Name: "x-dead-letter-exchange", Value: "amq.fanout"}}})
		for i := range test.queues {
			f.do(&command.QueueDeclare{VHost: "/", Name: fmt.Sprint(i), Args: test.args}, binding("amq.fanout", "", fmt.Sprint(i), nil))
		}
		p := publishing("to0", 0)
		p.Properties = headers("x-opt-delivery-time", int64(1e12))
		f.many(test.messages, func(int) command.Command { return p })
		f.do(&command.PolicyPut{VHost: "/", Name: "p", Pattern: "to0", ApplyTo: "queues", Definition: wire.Table{{Name: "max-length", Value: int64(0)}}})
		f.runUntil(f.m.Now())
		if index := f.m.Usage("/").Index; index.Used > index.Limit*7/4 {
			t.Errorf("%s: the index has %d bytes in a share of %d", name, index.Used, index.Limit)
		}
		from, _ := f.m.Queue("/", "to0")
		if to, _ := f.m.Queue("/", "0"); from.Messages()+to.Messages() != test.messages {
			t.Errorf("%s: %d messages stayed and %d moved", name, from.Messages(), to.Messages())
		}
	}
}

// TestOverflowCanBeDrained checks that messages leave an overflowing index in bulk.
func TestOverflowCanBeDrained(t *testing.T) {
	const n = 500
	f := newFeed(t)
	f.declare("moved", "due")
	late := publishing("due", 1000)
	late.Properties = headers("x-delay", int32(1e6))
	f.many(n, func(int) command.Command { return late })
	f.fanOut("amq.fanout", 1, quorum(wire.Field{Name: "x-delivery-limit", Value: int32(0)}))
	f.fail(165_000, publishing("to0", 1000), command.Requeue)
	f.setLimit("max_vhost_index_memory", overflowLimit>>20)
	f.runUntil(2e6)
	f.holds("due", n, 0)
	if index := f.m.Usage("/").Index; index.Used < index.Limit*3/2 {
		t.Fatalf("the index has only %d bytes", index.Used)
	}
	f.do(&command.Move{VHost: "/", Queue: "to0", Parked: true, Most: n, Target: "moved"})
	if q, _ := f.m.Queue("/", "moved"); q.Ready < 100 {
		t.Errorf("%d parked messages moved", q.Ready)
	}
}

// TestParkedWillsNeedRoom ends sessions whose wills are too costly to route.
func TestParkedWillsNeedRoom(t *testing.T) {
	f := newFeed(t)
	f.costly("amq.topic")
	f.do(&command.VHostPut{Name: "other"}, &command.Capacity{Ceiling: 1 << 40, Disk: 1 << 20})
	will := publishTo("amq.topic", costlyKey)
	will.Body = make([]byte, 50<<10)
	for i := range uint64(50) {
		f.do(&command.SessionOpen{VHost: "/", Client: "c", Conn: i + 1, Will: will.Append(nil)}, &command.SessionClose{Conn: i + 1, Will: true})
	}
	if used := f.m.Usage("/").Messages.Used; used == 0 || used > 1<<20 {
		t.Errorf("parked wills have %d bytes", used)
	}
}

// TestOverflowEndsPoisonLoops requeues a message whose tries an overflowing index cannot count.
func TestOverflowEndsPoisonLoops(t *testing.T) {
	f := newFeed(t)
	f.do(&command.QueueDeclare{VHost: "/", Name: "poison", Args: quorum()}, publishing("poison", 0))
	f.failBacklog(200_000, delayedRetry, command.Requeue)
	before := f.m.Seen().ParkedIndex
	c := consume("poison")
	c.Conn++
	f.do(c)
	for n, want := range []int{0, 1} {
		f.do(&command.Settle{Channel: c.Channel, To: uint64(n + 1), Disposition: command.Requeue})
		if q, _ := f.m.Queue("/", "poison"); q.Parked != want || q.Unacked != 1-want || f.m.Seen().ParkedIndex != before+uint64(want) {
			t.Errorf("after %d requeues: %d parked, %d unacknowledged", n+1, q.Parked, q.Unacked)
		}
	}
}

// TestFanOutAfterSnapshot checks that a message pays for the chunks that it copies.
func TestFanOutAfterSnapshot(t *testing.T) {
	f := newDiskFeed(t)
	f.fanOut("amq.fanout", 500, ttl(1e9))
	f.many(1000, toAll)
	f.snapshot()
	f.m.Capture().Release()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f.do(toAll(1))
	runtime.ReadMemStats(&after)
	if bytes := after.TotalAlloc - before.TotalAlloc; bytes > 3*uint64(f.out.Cost) {
		t.Errorf("allocated %d bytes at a cost of %d", bytes, f.out.Cost)
	}
}

// TestDeliveriesAreLimitedInBytes has a consumer without a prefetch settle nothing.
func TestDeliveriesAreLimitedInBytes(t *testing.T) {
	const limit = 1 << 20
	f := newFeed(t)
	f.declare("q")
	f.setLimit("max_vhost_index_memory", limit>>20)
	f.many(50_000, func(int) command.Command { return publishing("q", 0) })
	f.do(consume("q"))
	f.runUntil(f.m.Now())
	if held := f.m.Totals().Unacked; held*24 > limit || held < 10_000 {
		t.Errorf("%d deliveries in %d bytes", held, limit)
	}
}

func TestThrottledConsumersResume(t *testing.T) {
	for name, makeRoom := range map[string]command.Command{
		"settle": settleAll(command.Ack),
		"delete": &command.QueueDelete{VHost: "/", Name: "greedy"},
		"raise":  &command.GlobalParameterPut{Name: "max_vhost_unacked", Value: "20"},
	} {
		for _, restore := range []bool{false, true} {
			f := newFeed(t)
			f.setLimit("max_vhost_unacked", 10)
			for i, queue := range []string{"greedy", "a", "b"} {
				f.declare(queue)
				f.many([]int{10, 5, 5}[i], func(int) command.Command { return publishing(queue, 0) })
				c := consume(queue)
				c.Conn = uint64(i + 1)
				f.do(c)
			}
			if ready := f.m.Totals().Ready; ready != 8 {
				t.Fatalf("%d messages are ready at the limit", ready)
			}
			if restore {
				f.reload()
			}
			f.do(makeRoom)
			f.runUntil(f.m.Now())
			if ready := f.m.Totals().Ready; ready != 0 {
				t.Errorf("%s, restored %t: %d messages are still ready", name, restore, ready)
			}
		}
	}
}
