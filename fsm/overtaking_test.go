package fsm_test

import (
	"fmt"
	"slices"
	"testing"

	"warren/fsm/command"
	"warren/protocol/wire"
)

// ticksUntil applies ticks until an entry answers a command of a kind.
func (f *feed) ticksUntil(kind command.Kind) {
	f.tb.Helper()
	for !slices.ContainsFunc(f.out.Results, func(r command.Result) bool { return r.Kind == kind }) {
		if !f.out.AnyDue {
			f.tb.Fatalf("no command of kind %d gets a result", kind)
		}
		f.at(f.m.Now())
	}
}

// TestAnswerFollowsClose wants a close to be complete when it is answered. Otherwise a node that
// restores a snapshot takes the old channel for the next one with its number, and other clients
// publish to queues that are about to be deleted.
func TestAnswerFollowsClose(t *testing.T) {
	for _, c := range worstCases {
		if c.then == nil || c.then.Kind() != command.KindChannelClose && c.then.Kind() != command.KindConnectionClose {
			continue
		}
		f := c.prepare(t)
		c.begin(f)
		f.ticksUntil(c.then.Kind())
		if s := f.m.ConnState(f.epoch, worker.Conn, func(uint16) uint64 { return 0 }); s != nil {
			t.Errorf("%s: %d channels and %d exclusive queues are left", c.name, len(s.Channels), len(s.Exclusive))
		}
	}
}

// TestNewVHostGetsNoOldCommands deletes a vhost with waiting commands, and creates it again.
func TestNewVHostGetsNoOldCommands(t *testing.T) {
	f := newFeed(t)
	f.tenant("a", 0)
	f.m.SetSlice(testSlice)
	f.send(from("a", 1, 2000, &command.QueueDeclare{VHost: "a", Name: "old"}))
	f.refusals = true
	f.send(from("", 2, 1, &command.VHostDelete{Name: "a"}))
	f.ticksUntil(command.KindVHostDelete)
	f.send(from("", 3, 1, &command.VHostPut{Name: "a"}))
	f.reload()
	f.runUntil(0)
	if _, ok := f.m.Queue("a", "old"); ok || !slices.Contains(f.m.VHosts(), "a") {
		t.Errorf("the vhosts are %v; the new one has the old queue: %v", f.m.VHosts(), ok)
	}
}

// TestTakeoverFromAnotherNode has an MQTT client publish, disconnect and connect to another node,
// while its commands still wait on the first one.
func TestTakeoverFromAnotherNode(t *testing.T) {
	const lane, messages = 1 << 63, 2000
	f := newFeed(t)
	f.declare("q", "wills")
	open := &command.SessionOpen{VHost: "/", Client: "c", Conn: 1, Expiry: 1000, Will: publishing("wills", 1).Append(nil)}
	f.do(open)
	p := publishing("q", 1)
	p.Channel, p.InSession = command.Channel{Conn: 1, Number: 1}, true
	f.m.SetSlice(testSlice)
	f.send(from("/", lane, messages, p), from("/", lane, 1, &command.SessionClose{Conn: 1, Expiry: 1000}))

	f.apply(command.AppendToBatch(command.NewBatch(nil, 0, 0), &command.EpochOpen{Node: "other", Nonce: 1}))
	f.epoch, f.lastBatch, f.refusals = f.index, 0, true
	f.send(from("/", lane, 1, open))
	f.reload()
	f.runUntil(0)
	if got, wills := f.published("/", "q"), f.published("/", "wills"); got != messages || wills != 0 {
		t.Errorf("%d of %d messages and %d wills were published", got, messages, wills)
	}
	if s := f.m.Sessions("/"); len(s) != 1 || s[0].Owner.Epoch != f.epoch {
		t.Errorf("the sessions are %+v", s)
	}
}

// TestRenewalWaits renews the lease of x-expires in time, but a long job delays the command.
func TestRenewalWaits(t *testing.T) {
	f := newFeed(t)
	held(nil)(f, worstMessages)
	leased := &command.QueueDeclare{VHost: "/", Name: "leased", Args: wire.Table{{Name: "x-expires", Value: int32(1000)}}}
	f.do(leased, publishing("leased", 1))
	f.m.SetSlice(testSlice)
	f.send(from("/", 1, 1, settleAll(command.Requeue)), from("/", 2, 1, leased))
	f.reload()
	f.runUntil(2000)
	if q, _ := f.m.Queue("/", "leased"); q.Ready != 1 {
		t.Error("the queue has expired with its message")
	}
	f.runUntil(3000)
	if _, ok := f.m.Queue("/", "leased"); ok {
		t.Error("the queue does not expire")
	}
}

// TestCommittedAcksDoNotTimeOut commits acks of basic.get just before their timeout.
func TestCommittedAcksDoNotTimeOut(t *testing.T) {
	f := newFeed(t)
	f.do(&command.QueueDeclare{VHost: "/", Name: "q", Args: wire.Table{{Name: "x-consumer-timeout", Value: int32(1000)}}})
	f.many(worstEntities, func(int) command.Command { return publishing("q", 1) })
	f.many(worstEntities, func(int) command.Command { return &command.Get{VHost: "/", Channel: worker, Queue: "q"} })
	f.m.SetSlice(testSlice)
	f.do(commit(settleAll(command.Ack)))
	f.runUntil(2000)
	f.holds("q", 0, 0)
}

// TestJobsStarveNoLane has one connection delete many queues, each in a job. Another one gets a turn
// between the jobs, whatever their length.
func TestJobsStarveNoLane(t *testing.T) {
	for bindings := 150; bindings < 190; bindings += 5 {
		f, deletions := newFeed(t), from("/", 1, 0, nil)
		for i := range 6 {
			name := fmt.Sprint("q", i)
			f.declare(name)
			f.many(bindings, func(i int) command.Command { return binding("amq.direct", fmt.Sprint(i), name, nil) })
			deletions.commands = append(deletions.commands, &command.QueueDelete{VHost: "/", Name: name})
		}
		f.m.SetSlice(testSlice)
		f.send(deletions, from("/", 2, 1, &command.QueueDeclare{VHost: "/", Name: "other"}))
		f.ticksUntil(command.KindQueueDeclare)
		if _, ok := f.m.Queue("/", "q3"); !ok {
			t.Errorf("with %d bindings, a declare waits for more than three deletions", bindings)
		}
	}
}

// lateBy sends a command behind a flood of its lane, and lets time pass while it waits.
func (f *feed) lateBy(ms int64, c command.Command) {
	f.declare("flood")
	f.m.SetSlice(testSlice)
	f.send(from("/", 1, 2000, publishing("flood", 1)), from("/", 1, 1, c))
	for range 3 {
		f.at(f.m.Now() + ms/3)
		f.reload()
	}
}

// TestWaitingAckDoesNotTimeOut acknowledges one of two deliveries in time, but the ack waits for its
// turn. Only the other delivery times out.
func TestWaitingAckDoesNotTimeOut(t *testing.T) {
	get := &command.Get{VHost: "/", Channel: worker, Queue: "q"}
	for name, receive := range map[string][]command.Command{
		"consumer":  {&command.Consume{VHost: "/", Channel: worker, Queue: "q", Tag: "t", Limit: 2}},
		"basic.get": {get, get},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFeed(t)
			f.do(&command.QueueDeclare{VHost: "/", Name: "q", Args: wire.Table{{Name: "x-consumer-timeout", Value: int32(1000)}}},
				publishing("q", 1), publishing("q", 1))
			f.do(receive...)
			f.lateBy(3000, &command.Settle{Channel: worker, From: 1, To: 1, Disposition: command.Ack})
			f.holds("q", 0, 0)
			f.runUntil(f.m.Now())
			f.runUntil(f.m.Now() + 1000)
			f.holds("q", 1, 0)
			if q, _ := f.m.Queue("/", "q"); q.Acked != 1 {
				t.Errorf("%d messages were acknowledged", q.Acked)
			}
		})
	}
}

// TestWaitingReconnect has an MQTT client reconnect, but its command waits for its turn. The time of
// its arrival decides about the will and the session.
func TestWaitingReconnect(t *testing.T) {
	for _, c := range []struct {
		willDelay, expiry uint64
		away              int64
		wills             int
		resumed           bool
	}{
		{1000, 2000, 500, 0, true},
		{1000, 2000, 1500, 1, true},
		{1000, 2000, 2500, 1, false},
		{0, 2000, 0, 1, true},
		{1000, 0, 0, 1, false},
	} {
		f := newFeed(t)
		f.declare("wills")
		open := command.SessionOpen{VHost: "/", Client: "c", Conn: 1, Expiry: c.expiry, WillDelay: c.willDelay, Will: publishing("wills", 1).Append(nil)}
		f.do(&open, &command.SessionClose{Conn: 1, Expiry: c.expiry, Will: true})
		f.at(f.m.Now() + c.away)
		open.Conn = 2
		f.lateBy(3000, &open)
		f.ticksUntil(command.KindSessionOpen)
		resumed := slices.ContainsFunc(f.out.Results, func(r command.Result) bool { return r.Session != nil })
		if wills := f.published("/", "wills"); wills != c.wills || resumed != c.resumed {
			t.Errorf("%+v: %d wills; resumed: %v", c, wills, resumed)
		}
	}
}

// TestLaterCommandsDelayNoTimeout keeps commands waiting in a vhost all the time. A delivery still
// times out.
func TestLaterCommandsDelayNoTimeout(t *testing.T) {
	f := newFeed(t)
	f.declare("flood")
	f.do(&command.QueueDeclare{VHost: "/", Name: "q", Args: wire.Table{{Name: "x-consumer-timeout", Value: int32(1000)}}},
		publishing("q", 1), &command.Get{VHost: "/", Channel: worker, Queue: "q"})
	f.m.SetSlice(testSlice)
	for range 100 {
		f.send(from("/", 1, 300, publishing("flood", 1)))
		f.at(f.m.Now() + 200)
	}
	if len(f.m.Waiting(f.epoch)) == 0 {
		t.Fatal("no command waits")
	}
	f.holds("q", 1, 0)
}
