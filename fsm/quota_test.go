package fsm_test

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"

	"warren/fsm/command"
	"warren/protocol/wire"
)

func TestPropertiesCountLikeBodies(t *testing.T) {
	const messages, size = 600, 100_000
	f := newFeed(t)
	f.do(&command.QueueDeclare{VHost: "/", Name: "q", Args: wire.Table{{Name: "x-message-ttl", Value: int32(5)}}})
	p := publishing("q", 0)
	p.Properties = wire.AppendProperties(nil, &wire.Properties{
		Present: wire.FlagHeaders, Headers: wire.Table{{Name: "trace", Value: strings.Repeat("x", size)}},
	})
	for range messages {
		f.do(p)
	}
	f.at(5)
	if f.m.Totals().Ready == 0 {
		t.Errorf("one entry expired %d messages with headers of %d bytes", messages, size)
	}
}

func heap() int64 {
	runtime.GC()
	var s runtime.MemStats
	runtime.ReadMemStats(&s)
	return int64(s.HeapAlloc)
}

func headers(name string, value any) []byte {
	return wire.AppendProperties(nil, &wire.Properties{Present: wire.FlagHeaders, Headers: wire.Table{{Name: name, Value: value}}})
}

func binding(exchange, key, queue string, args wire.Table) *command.Bind {
	return &command.Bind{Binding: command.Binding{VHost: "/", Source: exchange, Destination: queue, Key: key, Args: args}}
}

// TestCountedMemory compares the weights of package quota with the heap, for each shape.
func TestCountedMemory(t *testing.T) {
	name := func(i int) string { return fmt.Sprint("name-", i) }
	fields := func(i int) (t wire.Table) {
		for k := range 20 {
			t = append(t, wire.Field{Name: fmt.Sprint(i, "-", k), Value: int32(i)})
		}
		return t
	}
	queue := func(i int, args ...wire.Field) command.Command {
		return &command.QueueDeclare{VHost: "/", Name: name(i), Args: args}
	}
	exchange := func(i int, kind string, args ...wire.Field) command.Command {
		return &command.ExchangeDeclare{VHost: "/", Name: name(i), Type: kind, Args: args}
	}
	consumer := func(i int, conn uint64) command.Command {
		return &command.Consume{VHost: "/", Channel: command.Channel{Conn: conn, Number: 1}, Queue: "q", Tag: name(i), Limit: 1}
	}
	publish := func(exchange, key string, properties []byte) *command.Publish {
		return &command.Publish{VHost: []byte("/"), Exchange: []byte(exchange), Key: []byte(key), Properties: properties, Body: []byte{1}}
	}
	type commands = []command.Command
	for _, shape := range []struct {
		name string
		make func(i int) commands
	}{
		{"queue", func(i int) commands { return commands{queue(i)} }},
		{"priorities", func(i int) commands { return commands{queue(i, wire.Field{Name: "x-max-priority", Value: int32(255)})} }},
		{"deduplicating queue", func(i int) commands {
			return commands{queue(i, wire.Field{Name: "x-message-deduplication", Value: true}), publish("", name(i), headers("x-deduplication-header", "v"))}
		}},
		{"exchange", func(i int) commands { return commands{exchange(i, "topic")} }},
		{"history", func(i int) commands {
			return commands{exchange(i, "x-recent-history"), publish(name(i), "", []byte{0, 0})}
		}},
		{"direct binding", func(i int) commands { return commands{binding("amq.direct", name(i), "q", nil)} }},
		{"deep pattern", func(i int) commands {
			return commands{binding("amq.topic", name(i)+strings.Repeat(".a", 30), "q", nil)}
		}},
		{"branching pattern", func(i int) commands { return commands{binding("amq.topic", fmt.Sprint(i/2, ".", i%2), "q", nil)} }},
		{"headers binding", func(i int) commands { return commands{binding("amq.headers", "", "q", fields(i))} }},
		{"any of many headers", func(i int) commands {
			return commands{binding("amq.headers", "", "q", append(fields(i), wire.Field{Name: "x-match", Value: "any"}))}
		}},
		{"array of voids", func(i int) commands {
			return commands{binding("amq.direct", name(i), "q", wire.Table{{Name: "a", Value: make(wire.Array, 300)}})}
		}},
		{"nested tables", func(i int) commands {
			return commands{queue(i, wire.Field{Name: "a", Value: slices.Repeat(wire.Array{wire.Table{{Value: "x"}}, []byte{}}, 50)})}
		}},
		{"consumer", func(i int) commands { return commands{consumer(i, 1)} }},
		{"consumer with connection", func(i int) commands { return commands{consumer(i, uint64(i+1))} }},
		{"session", func(i int) commands {
			return commands{&command.SessionOpen{VHost: "/", Client: name(i), Conn: uint64(i + 1), Expiry: command.Forever}}
		}},
		{"parameter", func(i int) commands {
			return commands{&command.ParameterPut{VHost: "/", Component: "c", Name: name(i), Value: "1"}}
		}},
		{"stored offset", func(i int) commands {
			return commands{
				&command.QueueDeclare{VHost: "/", Name: "s", Durable: true, Args: wire.Table{{Name: "x-queue-type", Value: "stream"}}},
				&command.OffsetStore{VHost: "/", Stream: "s", Name: name(i)},
			}
		}},
		{"cache value", func(i int) commands {
			return commands{publish("", "window", headers("x-deduplication-header", name(i))), &command.QueuePurge{VHost: "/", Name: "window"}}
		}},
		{"one message in each queue", func(i int) commands {
			return commands{queue(i, wire.Field{Name: "x-message-ttl", Value: int32(1e9)}), publish("", name(i), []byte{0, 0})}
		}},
	} {
		const n = 2000
		f := newFeed(t)
		f.declare("q")
		f.do(&command.QueueDeclare{VHost: "/", Name: "window", Args: wire.Table{
			{Name: "x-message-deduplication", Value: true}, {Name: "x-cache-size", Value: int32(n)},
		}})
		counted := func() int64 { u := f.m.Usage("/"); return u.Topology.Used + u.Index.Used + f.m.Resident() }
		realBefore, countedBefore := heap(), counted()
		for i := range n {
			f.do(shape.make(i)...)
		}
		used, want := (heap()-realBefore)/n, (counted()-countedBefore)/n
		t.Logf("%s: %d bytes, counted %d", shape.name, used, want)
		if 2*used > 3*want || want > 4*used {
			t.Errorf("%s takes %d bytes and counts as %d", shape.name, used, want)
		}
	}
}

// bindQueues binds n queues to amq.fanout.
func (f *feed) bindQueues(n int) {
	for i := range n {
		f.declare(fmt.Sprint("to", i))
		f.do(binding("amq.fanout", "", fmt.Sprint("to", i), nil))
	}
}

// rejected publishes a message to amq.fanout, and returns the limit that it exceeds.
func (f *feed) rejected(size int) string {
	p := publishing("", size)
	p.Exchange = []byte("amq.fanout")
	f.do(p)
	return f.out.Results[0].NoRoom
}

func TestDiskCeiling(t *testing.T) {
	f := newFeed(t)
	f.bindQueues(100)
	f.do(&command.QueueDeclare{VHost: "/", Name: "q", Args: wire.Table{
		{Name: "x-message-ttl", Value: int32(5)}, {Name: "x-dead-letter-exchange", Value: "amq.fanout"},
	}})
	f.do(&command.Capacity{Ceiling: 50 << 20})
	if why := f.rejected(1 << 20); !strings.Contains(why, "disk") {
		t.Errorf("100 MiB fit into 50: %q", why)
	}
	f.do(publishing("q", 1<<20))
	f.at(5)
	if used := f.m.Usage("/").Messages.Used; used > 2<<20 || f.out.Due <= 5 {
		t.Errorf("a dead letter without room: %d bytes, next attempt at %d", used, f.out.Due)
	}
	f.do(&command.Capacity{Ceiling: 1})
	if why := f.rejected(100); why != "" {
		t.Errorf("a small message is rejected before the alarm can block its publisher: %s", why)
	}
	f.do(&command.Capacity{Ceiling: 200 << 20})
	f.at(f.out.Due)
	if ready := f.m.Totals().Ready; ready != 200 {
		t.Errorf("%d messages once there is room", ready)
	}
}

// TestWaitingDeadLettersAreCheap checks that a backlog of dead letters without room is not retried
// message by message.
func TestWaitingDeadLettersAreCheap(t *testing.T) {
	const messages = 20_000
	f := newFeed(t)
	f.bindQueues(2)
	f.rejected(0)
	f.do(&command.QueueDeclare{VHost: "/", Name: "q", Args: wire.Table{
		{Name: "x-message-ttl", Value: int32(5)}, {Name: "x-dead-letter-exchange", Value: "amq.fanout"},
	}})
	for range messages / 100 {
		f.do(slices.Repeat([]command.Command{publishing("q", 0)}, 100)...)
	}
	f.do(&command.VHostLimits{VHost: "/", Limits: command.Limits{Set: []command.Limit{{Name: command.MaxMessageBytes, Value: 1000}}}})
	round := func(now int64) (entries int) {
		for f.at(now); f.out.Due <= now; entries++ {
			f.at(now)
		}
		return entries
	}
	first := round(5)
	if again := round(10_000); 4*again > first || f.m.Totals().Ready != 2 {
		t.Errorf("%d entries at first, %d for a retry, %d messages are ready", first, again, f.m.Totals().Ready)
	}
}

// TestIndexLimit publishes tiny messages, each of which opens a chunk in every queue.
func TestIndexLimit(t *testing.T) {
	f := newFeed(t)
	f.do(&command.GlobalParameterPut{Name: "max_vhost_index_memory", Value: "1"})
	f.bindQueues(1000)
	if why := f.rejected(0) + f.rejected(0); why != "" {
		t.Errorf("messages that share chunks: %s", why)
	}
	for i := range 100 {
		f.declare(fmt.Sprint("more", i))
		f.do(binding("amq.fanout", "", fmt.Sprint("more", i), nil))
	}
	if why := f.rejected(0); !strings.Contains(why, "max_vhost_index_memory") {
		t.Errorf("1,100 chunks fit into 1 MiB: %q", why)
	}
}

// TestSingleMessagesAreSmall checks that a message in an empty queue does not pay for the slots of
// earlier ones.
func TestSingleMessagesAreSmall(t *testing.T) {
	const queues = 300
	f := newFeed(t)
	f.bindQueues(queues)
	for range 1000 {
		f.rejected(0)
	}
	for i := range queues {
		f.do(&command.QueuePurge{VHost: "/", Name: fmt.Sprint("to", i)})
	}
	before := heap()
	f.rejected(0)
	if used, counted := heap()-before, f.m.Usage("/").Index.Used; used > 2*counted {
		t.Errorf("%d bytes count as %d", used, counted)
	}
}

func TestUnackedLimit(t *testing.T) {
	f := newFeed(t)
	f.declare("q")
	f.do(&command.GlobalParameterPut{Name: "max_vhost_unacked", Value: "3"})
	f.do(slices.Repeat([]command.Command{publishing("q", 0)}, 10)...)
	want := func(ready, unacked int) {
		t.Helper()
		if q, _ := f.m.QueueStats("/", "q"); q.Ready != ready || q.Unacked != unacked {
			t.Fatalf("%d ready and %d unacknowledged, want %d and %d", q.Ready, q.Unacked, ready, unacked)
		}
	}
	greedy, other := command.Channel{Conn: 1, Number: 1}, command.Channel{Conn: 2, Number: 1}
	f.do(&command.Consume{VHost: "/", Channel: greedy, Queue: "q", Tag: "t", Limit: 100})
	want(7, 3)
	f.do(&command.Consume{VHost: "/", Channel: other, Queue: "q", Tag: "t", Limit: 100})
	want(6, 4)
	f.do(&command.Settle{Channel: other, From: 1, To: 1})
	want(5, 4)
	f.do(&command.Settle{Channel: greedy, From: 1, To: 2})
	want(4, 3)
}

func TestCongestion(t *testing.T) {
	const messages = 40
	f := newFeed(t)
	f.bindQueues(1)
	f.do(&command.QueueDeclare{VHost: "/", Name: "q", Args: wire.Table{
		{Name: "x-message-ttl", Value: int32(5)}, {Name: "x-dead-letter-exchange", Value: "amq.fanout"},
	}})
	for range messages {
		f.do(publishing("q", 1<<20))
	}
	for now, c := range []struct {
		congested bool
		want      int
	}{{true, 0}, {false, messages}} {
		f.do(&command.Capacity{Ceiling: 1 << 40, Congested: c.congested})
		at := int64(now+1) * 10_000
		for f.at(at); f.out.AnyDue && f.out.Due <= at; {
			f.at(at)
		}
		if q, _ := f.m.QueueStats("/", "to0"); q.Ready != c.want {
			t.Errorf("congested %v: %d dead letters have moved", c.congested, q.Ready)
		}
	}
}

func TestGlobalParametersAreLimited(t *testing.T) {
	f := newFeed(t)
	f.many(10_000, func(i int) command.Command { return &command.GlobalParameterPut{Name: fmt.Sprint(i), Value: "1"} })
	f.refusals = true
	for name, want := range map[string]bool{"0": true, "max_users": true, "another": false} {
		f.do(&command.GlobalParameterPut{Name: name, Value: "2"})
		if value, _ := f.m.GlobalParameter(name); (value == "2") != want {
			t.Errorf("%s is %q", name, value)
		}
	}
}

// The plan of a fan-out does not count the reports of first drops, so an entry has few.
func TestFirstDropsOfFanOut(t *testing.T) {
	const queues = 300
	f := newFeed(t)
	f.do(&command.SessionOpen{VHost: "/", Client: "c", Conn: 1, Expiry: command.Forever})
	for i := range queues {
		name := fmt.Sprint(i)
		f.declare(name)
		f.do(binding("amq.fanout", "", name, nil),
			&command.Consume{VHost: "/", Channel: command.Channel{Conn: 1, Number: 1}, Queue: name, Tag: name, Subscriber: true})
	}
	f.do(&command.ConnectionClose{Conn: 1})
	p := publishing("", 1)
	p.Exchange = []byte("amq.fanout")
	f.do(p)
	if dropped := f.m.Seen().Dropped; dropped.Total() != queues || len(f.out.Effects) != 100 {
		t.Errorf("%d drops with %d effects", dropped.Total(), len(f.out.Effects))
	}
}
