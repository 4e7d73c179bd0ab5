package amqp

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"warren/fsm/command"
	"warren/node/session"
	"warren/protocol"
	"warren/protocol/wire"
)

// wires carries direct messages between the sessions of a cluster. While it is held, messages wait
// for their answer, as between two nodes.
type wires struct {
	k *cluster

	mu        sync.Mutex
	held      []*session.Direct
	hold      bool
	delivered int // messages for queues
}

var testNode = [16]byte{1, 2, 3}

func (x *wires) plug(c *config) { c.Directs = x }

func (x *wires) Node() [16]byte { return testNode }

func (x *wires) Consumer(vhost, queue string) (session.Address, bool) {
	x.k.mu.Lock()
	defer x.k.mu.Unlock()
	c, ok := x.k.machine.DirectConsumer(vhost, queue)
	return session.Address{Node: testNode, Conn: c.Channel.Conn, ID: c.Queue}, ok
}

func (x *wires) Send(d *session.Direct) session.Outcome {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.hold {
		x.held = append(x.held, d)
		return session.Pending
	}
	return x.receive(d)
}

// receive delivers as the node does, while no entry is applied.
func (x *wires) receive(d *session.Direct) session.Outcome {
	x.k.mu.Lock()
	defer x.k.mu.Unlock()
	s := x.k.sessions[d.To.Conn]
	if s == nil || d.To.Node != testNode {
		return session.Undelivered
	}
	if d.IsReply() {
		if s.ReceiveReply(d) {
			return session.Received
		}
		return session.Undelivered
	}
	c, ok := x.k.machine.DirectConsumer(d.VHost, string(d.Key))
	if !ok || c.Queue != d.To.ID || !s.ReceiveQueued(d, c.Channel.Number, c.Tag) {
		return session.Undelivered
	}
	x.delivered++
	return session.Received
}

func (x *wires) setHold(hold bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.hold = hold
}

// answer answers the oldest waiting message. It arrives only if the answer is session.Received.
func (x *wires) answer(o session.Outcome) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	if len(x.held) == 0 {
		return false
	}
	d := x.held[0]
	x.held = x.held[1:]
	if o == session.Received {
		o = x.receive(d)
	}
	d.Answer(d, o)
	return true
}

// release answers all waiting messages, and later ones at once.
func (x *wires) release() {
	x.setHold(false)
	for x.answer(session.Received) {
	}
}

// count returns how many messages for queues were delivered, and how many messages wait.
func (x *wires) count() (delivered, held int) {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.delivered, len(x.held)
}

func withWires(t *testing.T, f func(t *testing.T, k *cluster, x *wires)) {
	inBubble(t, func(t *testing.T, k *cluster) { f(t, k, &wires{k: k}) })
}

// owner declares an exclusive queue and consumes it without acknowledgements.
func (k *cluster) owner(x *wires, queue string, args wire.Table) *peer {
	p := k.connect(x.plug).login().open(1)
	call[*protocol.QueueDeclareOk](p, 1, &protocol.QueueDeclare{Queue: queue, Exclusive: true, Arguments: args})
	call[*protocol.BasicConsumeOk](p, 1, &protocol.BasicConsume{Queue: queue, ConsumerTag: "c", NoAck: true})
	return p
}

// sender is a client with a channel in confirm mode.
func (k *cluster) sender(x *wires) *peer {
	p := k.connect(x.plug).login().open(1)
	call[*protocol.ConfirmSelectOk](p, 1, &protocol.ConfirmSelect{})
	return p
}

func (p *peer) publishes(channel uint16, key string, bodies ...string) {
	p.t.Helper()
	for _, body := range bodies {
		p.publish(channel, "", key, body)
	}
	p.flush()
}

func (p *peer) gets(channel uint16, key, body string) {
	p.t.Helper()
	d := receive[*protocol.BasicDeliver](p, channel)
	if _, got := p.content(channel); got != body || d.RoutingKey != key || d.Exchange != "" || d.Redelivered || d.ConsumerTag != "c" {
		p.t.Errorf("got %q %+v, want %q", got, d, body)
	}
}

func (p *peer) confirmed(channel uint16, tag uint64) {
	p.t.Helper()
	if a := receive[*protocol.BasicAck](p, channel); a.DeliveryTag != tag {
		p.t.Errorf("confirm of %d, want %d", a.DeliveryTag, tag)
	}
}

func TestDirect(t *testing.T) {
	withWires(t, func(t *testing.T, k *cluster, x *wires) {
		owner, sender := k.owner(x, "q", nil), k.sender(x)
		for n := range 3 {
			sender.publishes(1, "q", fmt.Sprint(n))
			owner.gets(1, "q", fmt.Sprint(n))
			sender.confirmed(1, uint64(n+1))
		}
		if delivered, _ := x.count(); k.count(command.KindPublish) != 0 || delivered != 3 {
			t.Errorf("%d messages went through the log, %d directly", k.count(command.KindPublish), delivered)
		}
		// A burst goes through the log, in order with earlier and later messages.
		sender.publishes(1, "q", "a", "b", "c")
		for _, body := range []string{"a", "b", "c"} {
			owner.gets(1, "q", body)
		}
		synctest.Wait()
		sender.publishes(1, "q", "d")
		owner.gets(1, "q", "d")
		if delivered, _ := x.count(); k.count(command.KindPublish) != 3 || delivered != 4 {
			t.Errorf("%d messages went through the log, %d directly", k.count(command.KindPublish), delivered)
		}
		owner.bye()
		sender.hangUp()
	})
}

// Messages that must be queued, or delayed, go through the log.
func TestNotDirect(t *testing.T) {
	withHeader := func(name string) func(*peer) {
		return func(p *peer) {
			p.w.Method(1, &protocol.BasicPublish{RoutingKey: "q"})
			p.w.Content(1, wire.AppendProperties(nil, &wire.Properties{
				Present: wire.FlagHeaders, Headers: wire.Table{{Name: "other", Value: int32(1)}, {Name: name, Value: wire.Array{"x"}}},
			}), []byte("m"))
		}
	}
	for name, test := range map[string]struct {
		args    wire.Table
		arrange func(owner *peer)
		send    func(sender *peer)
		want    bool // it goes directly
	}{
		"plain":         {want: true},
		"arguments":     {args: wire.Table{{Name: "x-expires", Value: int32(60000)}, {Name: "x-message-ttl", Value: int32(60000)}}, want: true},
		"headers":       {send: withHeader("x"), want: true},
		"CC":            {send: withHeader("CC")},
		"delay":         {send: withHeader("x-delay")},
		"delivery time": {send: withHeader("x-opt-delivery-time")},
		"limit":         {args: wire.Table{{Name: "x-max-length", Value: int32(1)}}},
		"deduplication": {args: wire.Table{{Name: "x-message-deduplication", Value: true}}},
		"transaction":   {send: func(p *peer) { p.publish(2, "", "q", "m"); p.send(2, &protocol.TxCommit{}) }},
		"two consumers": {arrange: func(p *peer) {
			call[*protocol.BasicConsumeOk](p, 1, &protocol.BasicConsume{Queue: "q", ConsumerTag: "d", NoAck: true})
		}},
		"acknowledges": {arrange: func(p *peer) {
			call[*protocol.BasicCancelOk](p, 1, &protocol.BasicCancel{ConsumerTag: "c"})
			call[*protocol.BasicConsumeOk](p, 1, &protocol.BasicConsume{Queue: "q", ConsumerTag: "c"})
		}},
		"no consumer": {arrange: func(p *peer) {
			call[*protocol.BasicCancelOk](p, 1, &protocol.BasicCancel{ConsumerTag: "c"})
		}},
		"large": {send: func(p *peer) { p.publish(1, "", "q", string(make([]byte, maxDirect+1))) }},
	} {
		t.Run(name, func(t *testing.T) {
			withWires(t, func(t *testing.T, k *cluster, x *wires) {
				owner, sender := k.owner(x, "q", test.args), k.sender(x).open(2)
				call[*protocol.TxSelectOk](sender, 2, &protocol.TxSelect{})
				if test.arrange != nil {
					test.arrange(owner)
				}
				if test.send == nil {
					test.send = func(p *peer) { p.publish(1, "", "q", "m") }
				}
				test.send(sender)
				sender.flush()
				sender.frame() // confirm or commit-ok
				delivered, _ := x.count()
				if delivered == 1 != test.want || k.count(command.KindPublish)+k.count(command.KindCommit) == 1 == test.want {
					t.Errorf("%d messages went directly", delivered)
				}
				_ = owner.hangUp()
				_ = sender.hangUp()
			})
		})
	}
}

// While a message has no outcome, nothing overtakes it on the way to its queue. Methods of its
// channel and the end of the connection wait too. Everything else continues, also behind a second
// message for that queue.
func TestDirectOrder(t *testing.T) {
	for _, outcome := range []session.Outcome{session.Received, session.Undelivered} {
		withWires(t, func(t *testing.T, k *cluster, x *wires) {
			owner, other, sender := k.owner(x, "q", nil), k.owner(x, "p", nil), k.sender(x).open(2)
			x.setHold(true)
			sender.publishes(1, "q", "first")
			synctest.Wait()
			x.setHold(false)
			sender.publishes(1, "p", "overtakes")
			other.gets(1, "p", "overtakes")
			sender.confirmed(1, 2)
			call[*protocol.QueueDeclareOk](sender, 2, &protocol.QueueDeclare{Queue: "at once"})
			second := strings.Repeat("second", 50_000) // in several frames
			sender.publishes(1, "q", second)
			sender.publishes(1, "p", "overtakes both")
			other.gets(1, "p", "overtakes both")
			sender.confirmed(1, 4)
			sender.send(1, &protocol.QueueDeclare{Queue: "later"})
			sender.send(0, &protocol.ConnectionClose{ReplyCode: 200})
			sender.silent()
			owner.silent()
			other.silent()
			x.answer(outcome)
			owner.gets(1, "q", "first")
			owner.gets(1, "q", second)
			for { // confirms, declare-ok
				f := sender.frame()
				if m, err := protocol.ParseMethod(f.Payload); err != nil {
					t.Fatal(err)
				} else if _, ok := m.(*protocol.ConnectionCloseOk); ok {
					break
				}
			}
			sender.ends(nil)
			owner.bye()
			other.bye()
		})
	}
}

// Messages behind a direct one take effect unless they follow a refused publish.
func TestRefusalBehindDirect(t *testing.T) {
	withWires(t, func(t *testing.T, k *cluster, x *wires) {
		owner, sender := k.owner(x, "q", nil), k.sender(x)
		if err := k.do(&command.GlobalParameterPut{Name: "max_key_levels", Value: "16"}); err != nil {
			t.Fatal(err)
		}
		x.setHold(true)
		sender.publishes(1, "q", "first")
		synctest.Wait()
		k.setHold(true)
		sender.publishes(1, "q", "second")
		sender.publishes(1, strings.Repeat(".", 20), "refused")
		sender.publishes(1, "q", "skipped")
		synctest.Wait()
		k.setHold(false)
		receive[*protocol.ChannelClose](sender, 1)
		x.release()
		owner.gets(1, "q", "first")
		owner.gets(1, "q", "second")
		owner.bye()
		_ = sender.hangUp()
	})
}

// A reply waits for an earlier publish in the log, but not for a reply to a node that is silent.
func TestReplyOvertakesDirect(t *testing.T) {
	withWires(t, func(t *testing.T, k *cluster, x *wires) {
		client, server := k.connect(x.plug).login().open(1), k.connect(x.plug).login().open(1)
		name := client.await(1)
		x.setHold(true)
		server.publishes(1, name, "stuck")
		synctest.Wait()
		x.setHold(false)
		k.setHold(true)
		server.publishes(1, "none", "logged")
		server.publishes(1, name, "overtakes")
		client.silent()
		k.setHold(false)
		client.replied(1, 1, name, "overtakes")
		x.release()
		client.replied(1, 2, name, "stuck")
		client.bye()
		server.bye()
	})
}

// A publish whose further keys or exchange may lead to the queue of a message without an outcome
// waits too.
func TestDirectOrderOfFurtherKeys(t *testing.T) {
	withWires(t, func(t *testing.T, k *cluster, x *wires) {
		owner, other, sender := k.owner(x, "q", nil), k.owner(x, "p", nil), k.sender(x)
		call[*protocol.QueueBindOk](owner, 1, &protocol.QueueBind{Queue: "q", Exchange: "amq.fanout"})
		for i, second := range []func(){
			func() {
				sender.w.Method(1, &protocol.BasicPublish{RoutingKey: "p"})
				sender.w.Content(1, wire.AppendProperties(nil, &wire.Properties{
					Present: wire.FlagHeaders, Headers: wire.Table{{Name: "CC", Value: wire.Array{"q"}}},
				}), []byte("second"))
			},
			func() { sender.publish(1, "amq.fanout", "", "second") },
		} {
			x.setHold(true)
			sender.publishes(1, "q", "first")
			synctest.Wait()
			x.setHold(false)
			second()
			sender.flush()
			owner.silent()
			x.answer(session.Undelivered)
			owner.gets(1, "q", "first")
			receive[*protocol.BasicDeliver](owner, 1)
			if _, body := owner.content(1); body != "second" {
				t.Errorf("%d: got %q", i, body)
			}
		}
		synctest.Wait()
		if c := sender.server; c.in.postponed != 0 || c.buffered != 0 {
			t.Errorf("%d bytes of frames are postponed, and %d of messages held", c.in.postponed, c.buffered)
		}
		for _, p := range []*peer{owner, other, sender} {
			_ = p.hangUp()
		}
	})
}

// What a client sent before it hung up is not lost.
func TestHangUpBehindDirect(t *testing.T) {
	withWires(t, func(t *testing.T, k *cluster, x *wires) {
		owner, sender := k.owner(x, "q", nil), k.sender(x)
		x.setHold(true)
		sender.publishes(1, "q", "first")
		synctest.Wait()
		sender.publishes(1, "q", "second")
		synctest.Wait()
		_ = sender.conn.Close()
		synctest.Wait()
		x.setHold(false)
		x.answer(session.Undelivered)
		owner.gets(1, "q", "first")
		owner.gets(1, "q", "second")
		<-sender.served
		owner.bye()
	})
}

// A message whose outcome is unknown is not sent again: its publisher gets a basic.nack.
func TestDirectUnknown(t *testing.T) {
	withWires(t, func(t *testing.T, k *cluster, x *wires) {
		owner, sender := k.owner(x, "q", nil), k.sender(x)
		name := owner.open(2).await(2)
		logged := k.count(command.KindPublish)
		for i, key := range []string{"q", name} {
			x.setHold(true)
			sender.publishMethod(1, &protocol.BasicPublish{RoutingKey: key, Mandatory: true}, "m")
			sender.flush()
			synctest.Wait()
			x.setHold(false)
			x.answer(session.Unknown)
			if m := receive[*protocol.BasicNack](sender, 1); m.DeliveryTag != uint64(2*i+1) || m.Multiple {
				t.Errorf("%+v", m)
			}
			sender.publishes(1, "q", "next")
			sender.confirmed(1, uint64(2*i+2))
			owner.gets(1, "q", "next")
		}
		owner.silent()
		if n := k.count(command.KindPublish) - logged; n != 0 {
			t.Errorf("%d messages went through the log", n)
		}
		owner.bye()
		sender.bye()
	})
}

// A client that does not read gets only as much as fits. The rest waits in the queue and arrives in
// order.
func TestDirectsAreBounded(t *testing.T) {
	withWires(t, func(t *testing.T, k *cluster, x *wires) {
		owner, sender := k.owner(x, "q", nil), k.sender(x)
		synctest.Wait()
		slow := make(chan struct{})
		owner.slow.Store(&slow)
		const count, size = 200, 32 << 10
		pad := strings.Repeat("x", size)
		for n := range count {
			sender.publishes(1, "q", fmt.Sprintf("%d %s", n, pad))
			sender.confirmed(1, uint64(n+1))
		}
		most := (maxDirectUnread+2*maxUnwritten)/size + 8
		if delivered, _ := x.count(); delivered == 0 || delivered > most {
			t.Errorf("%d messages went directly, want %d at most", delivered, most)
		}
		owner.slow.Store(nil)
		close(slow)
		for n := range count {
			owner.gets(1, "q", fmt.Sprintf("%d %s", n, pad))
		}
		owner.bye()
		sender.hangUp()
	})
}

// A directSender publishes at random to the queues of others.
type directSender struct {
	*peer
	id   string
	sent map[string]int // by queue and channel
}

// A receiver consumes its own queue.
type receiver struct {
	*peer
	queue string
	on    bool // consumes
	last  map[string]int
	got   int
}

// drain checks what has arrived: each sender's messages once, and in order.
func (r *receiver) drain() error {
	synctest.Wait()
	for {
		select {
		case f, ok := <-r.frames:
			if !ok {
				return errors.New("the receiver was hung up on")
			}
			if f.Type == protocol.FrameHeartbeat {
				continue
			}
			m, err := protocol.ParseMethod(f.Payload)
			if err != nil {
				return err
			}
			if _, ok := m.(*protocol.BasicDeliver); !ok {
				continue
			}
			_, body := r.content(1)
			var from string
			var n int
			if _, err := fmt.Sscan(body, &from, &n); err != nil {
				return fmt.Errorf("%q: %w", body, err)
			}
			if n != r.last[from]+1 {
				return fmt.Errorf("%s: message %d of %s comes after %d", r.queue, n, from, r.last[from])
			}
			r.last[from] = n
			r.got++
		default:
			return nil
		}
	}
}

// Messages arrive once and in the order in which their channel sent them, whether they go directly
// or through the log, and whatever is slow, refused, cancelled or closed meanwhile.
func TestRandomDirects(t *testing.T) {
	direct, logged := 0, 0
	for seed := range uint64(40) {
		withWires(t, func(t *testing.T, k *cluster, x *wires) {
			r := rand.New(rand.NewPCG(seed, 11))
			var receivers []*receiver
			for i := range 3 {
				q := fmt.Sprint("q", i)
				receivers = append(receivers, &receiver{peer: k.owner(x, q, nil), queue: q, on: true, last: map[string]int{}})
			}
			var senders []*directSender
			join := func(i int) {
				s := &directSender{peer: k.connect(x.plug).login().open(1, 2), id: fmt.Sprint("s", seed, "-", i, "-", k.lastConn), sent: map[string]int{}}
				if i == len(senders) {
					senders = append(senders, s)
				}
				senders[i] = s
			}
			total := 0
			for i := range 3 {
				join(i)
			}
			for range 300 {
				s, q := senders[r.IntN(3)], receivers[r.IntN(3)]
				switch what := r.IntN(20); {
				case what < 10:
					channel := uint16(1 + r.IntN(2))
					for range 1 + max(0, r.IntN(6)-3) {
						from := fmt.Sprintf("%s-%d-%s", s.id, channel, q.queue)
						s.sent[from]++
						total++
						s.publish(channel, "", q.queue, fmt.Sprint(from, " ", s.sent[from]))
					}
					s.flush()
				case what < 12:
					k.setHold(r.IntN(2) == 0)
				case what < 14:
					x.setHold(r.IntN(2) == 0)
				case what < 16:
					x.answer([]session.Outcome{session.Received, session.Received, session.Undelivered}[r.IntN(3)])
				case what == 16:
					if q.on {
						q.send(1, &protocol.BasicCancel{ConsumerTag: "c", NoWait: true})
					} else {
						q.send(1, &protocol.BasicConsume{Queue: q.queue, ConsumerTag: "c", NoAck: true, NoWait: true})
					}
					q.on = !q.on
				case what == 17 && r.IntN(2) == 0:
					if err := q.drain(); err != nil {
						t.Fatalf("seed %d: %v", seed, err)
					}
				case what == 19 && r.IntN(4) == 0:
					synctest.Wait() // all that it wrote is read
					i := slices.Index(senders, s)
					_ = s.conn.Close()
					join(i)
				default:
					synctest.Wait()
				}
			}
			x.setHold(false)
			k.setHold(false)
			for synctest.Wait(); x.answer(session.Received); synctest.Wait() {
			}
			got := 0
			for _, q := range receivers {
				if !q.on {
					q.send(1, &protocol.BasicConsume{Queue: q.queue, ConsumerTag: "c", NoAck: true, NoWait: true})
				}
				if err := q.drain(); err != nil {
					t.Fatalf("seed %d: %v", seed, err)
				}
				got += q.got
			}
			if got != total {
				t.Errorf("seed %d: %d of %d messages came", seed, got, total)
			}
			delivered, _ := x.count()
			direct, logged = direct+delivered, logged+k.count(command.KindPublish)
			for _, s := range senders {
				_ = s.hangUp()
			}
			for _, q := range receivers {
				_ = q.hangUp()
			}
		})
	}
	if direct < 500 || logged < 500 {
		t.Errorf("%d messages went directly, %d through the log: not much of a test", direct, logged)
	}
	t.Logf("%d directly, %d through the log", direct, logged)
}
