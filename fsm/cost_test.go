package fsm_test

import (
	"fmt"
	"testing"

	"warren/fsm/command"
	"warren/fsm/meter"
	"warren/protocol/wire"
)

// at applies a tick at a time.
func (f *feed) at(ms int64) {
	b := command.NewBatch(nil, 0, 0)
	command.Stamp(b, ms, 0)
	f.apply(command.AppendToBatch(b, &command.Tick{}))
}

// TestFanOutHasItsPrice checks that one entry does not route all messages that are due, dead or
// delayed, to many queues, and that the next entries do the rest.
func TestFanOutHasItsPrice(t *testing.T) {
	const queues, messages = 200, 1000
	for _, delayed := range []bool{false, true} {
		f := newFeed(t)
		for i := range queues {
			name := fmt.Sprint("to", i)
			f.declare(name)
			f.do(&command.Bind{Binding: command.Binding{VHost: "/", Source: "amq.fanout", Destination: name}})
		}
		p := publishing("q", 10)
		if delayed {
			p.Exchange = []byte("amq.fanout")
			p.Properties = wire.AppendProperties(nil, &wire.Properties{
				Present: wire.FlagHeaders, Headers: wire.Table{{Name: "x-delay", Value: int32(5)}},
			})
		} else {
			f.do(&command.QueueDeclare{VHost: "/", Name: "q", Args: wire.Table{
				{Name: "x-message-ttl", Value: int32(5)}, {Name: "x-dead-letter-exchange", Value: "amq.fanout"},
			}})
		}
		for range messages {
			f.do(p)
		}
		before := f.m.Totals().Published
		f.at(5)
		got := f.m.Totals().Published - before
		if got == 0 || got > uint64((f.m.Slice()+meter.Millisecond)/meter.Copy) || !f.out.AnyDue || f.out.Due > 5 {
			t.Errorf("delayed %v: %d published by one entry, due %v", delayed, got, f.out.AnyDue)
		}
		for range messages {
			if f.out.AnyDue {
				f.at(5)
			}
		}
		if got := f.m.Totals().Published - before; got != queues*messages {
			t.Errorf("delayed %v: %d published", delayed, got)
		}
	}
}

// TestOverdueHasItsPrice checks that one entry does not revoke all overdue deliveries of a client,
// that the next entries do the rest, and that the client is told once.
func TestOverdueHasItsPrice(t *testing.T) {
	const messages = 20_000
	f := newFeed(t)
	f.do(&command.QueueDeclare{VHost: "/", Name: "q", Args: wire.Table{{Name: "x-consumer-timeout", Value: int32(5)}}})
	ch := command.Channel{Conn: 1, Number: 1}
	f.do(&command.Consume{VHost: "/", Channel: ch, Queue: "q", Tag: "t", Limit: 1 << 62})
	p := publishing("q", 10)
	for range messages / 100 {
		var all []command.Command
		for range 100 {
			all = append(all, p)
		}
		f.do(all...)
	}
	told, entries := 0, 0
	for f.m.Totals().Unacked > 0 && entries < 10 {
		before := f.m.Totals().Unacked
		f.at(105)
		entries++
		if got := before - f.m.Totals().Unacked; got > 8192 {
			t.Errorf("one entry revoked %d deliveries", got)
		}
		for i := range f.out.Effects {
			if f.out.Effects[i].Kind == command.EffectOverdue {
				told++
			}
		}
	}
	if told != 1 || entries != 3 || f.m.Totals().Ready != messages {
		t.Errorf("told %d times in %d entries, %d are ready", told, entries, f.m.Totals().Ready)
	}
}

// TestFilterHasItsPrice checks that one entry does not compare the headers of all messages of a
// queue, and that the next ones continue.
func TestFilterHasItsPrice(t *testing.T) {
	const headers, messages = 500, 100
	f := newFeed(t)
	f.declare("from", "to")
	var all wire.Table
	for i := range headers {
		all = append(all, wire.Field{Name: fmt.Sprint("header-", i), Value: "value"})
	}
	p := publishing("from", 10)
	p.Properties = wire.AppendProperties(nil, &wire.Properties{Present: wire.FlagHeaders, Headers: all})
	for range messages {
		f.do(p)
	}
	wanted := append(all[:headers-1:headers-1], wire.Field{Name: "last", Value: "another"})
	most := 2*8192<<12/(headers*len(p.Properties)) + 1

	c := &command.Move{VHost: "/", Queue: "from", Target: "to", Most: 10, Filter: command.Filter{Headers: wanted}}
	entries := 0
	for entries = 1; entries < 2*messages; entries++ {
		f.do(c)
		r := &f.out.Results[0]
		if r.Next != 0 && (r.Next <= c.From || r.Next > max(c.From, 1)+uint64(most)) {
			t.Fatalf("an entry looked at the messages from %d to %d, with %d headers of %d bytes", c.From, r.Next, headers, len(p.Properties))
		}
		if c.From = r.Next; c.From == 0 {
			break
		}
	}
	if entries < messages/most {
		t.Errorf("%d entries looked at all", entries)
	}
}

// TestReplayIsBounded binds an exchange with a long history to an exchange that routes to many
// queues. That is one entry, so only the newest messages are copied.
func TestReplayIsBounded(t *testing.T) {
	const queues, messages = 1000, 1500
	f := newFeed(t)
	for i := range queues {
		name := fmt.Sprint("to", i)
		f.declare(name)
		f.do(&command.Bind{Binding: command.Binding{VHost: "/", Source: "amq.fanout", Destination: name}})
	}
	f.do(&command.ExchangeDeclare{VHost: "/", Name: "h", Type: "x-recent-history", Args: wire.Table{{Name: "x-recent-history-length", Value: int32(messages)}}})
	p := publishing("k", 1)
	p.Exchange = []byte("h")
	for range messages {
		f.do(p)
	}
	f.do(&command.Bind{Binding: command.Binding{VHost: "/", Source: "h", Destination: "amq.fanout", ToExchange: true}})
	if got := f.m.Totals().Ready; got > 200_000 || got < 100_000 || f.m.Seen().ShortReplays != 1 {
		t.Errorf("a binding put %d messages in queues", got)
	}
	f.declare("late")
	f.do(&command.Bind{Binding: command.Binding{VHost: "/", Source: "h", Destination: "late"}})
	if q, _ := f.m.Queue("/", "late"); q.Ready != messages {
		t.Errorf("a binding to a queue gave %d messages", q.Ready)
	}
}
