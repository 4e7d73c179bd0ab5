package amqp

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"

	"warren/node/session"
	"warren/protocol"
	"warren/protocol/wire"
)

func liveHeap() int64 {
	synctest.Wait()
	runtime.GC()
	runtime.GC() // empties pools
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// TestClientsKeepOnlyCountedMemory compares the heap that a client occupies with what the node can
// see. Each case occupies a megabyte or more if its memory is neither counted nor released.
func TestClientsKeepOnlyCountedMemory(t *testing.T) {
	const channels, tolerance = 32, 600 << 10
	nulls := func(n int) wire.Table { return wire.Table{{Name: "a", Value: make(wire.Array, n)}} }
	eachChannel := func(p *peer, f func(ch uint16)) {
		for ch := range uint16(channels) {
			f(ch + 1)
			p.flush()
		}
	}
	unanswered := func(method func() protocol.Method) func(*cluster, *peer) int {
		return func(k *cluster, p *peer) int {
			k.setHold(true)
			eachChannel(p, func(ch uint16) { p.w.Method(ch, method()) })
			return channels * 30_000 // the commands, which the proposer counts, and one copy
		}
	}
	for name, attack := range map[string]func(k *cluster, p *peer) (elsewhere int){
		"headers without bodies": func(_ *cluster, p *peer) int {
			properties := wire.AppendProperties(nil, &wire.Properties{Present: wire.FlagHeaders, Headers: nulls(100_000)})
			eachChannel(p, func(ch uint16) {
				p.w.Method(ch, &protocol.BasicPublish{RoutingKey: "q"})
				p.w.Append(func(b []byte) []byte { return protocol.AppendHeader(b, ch, 60, 1, properties) })
			})
			return 0
		},
		"buffers of bodies": func(_ *cluster, p *peer) int {
			eachChannel(p, func(ch uint16) {
				p.w.Method(ch, &protocol.BasicPublish{RoutingKey: replyPrefix})
				p.w.Append(func(b []byte) []byte {
					return protocol.AppendBody(protocol.AppendHeader(b, ch, 60, keepBody, []byte{0, 0}), ch, make([]byte, keepBody), 4096)
				})
			})
			return 0
		},
		"arguments of queues": unanswered(func() protocol.Method {
			return &protocol.QueueDeclare{Queue: "q", Arguments: nulls(15_000)}
		}),
		"arguments of consumers": unanswered(func() protocol.Method {
			return &protocol.BasicConsume{Queue: "q", Arguments: nulls(10_000)}
		}),
		"closed channels": func(_ *cluster, p *peer) int {
			for first := channels + 1; first < 1<<16; first += 64 {
				for ch := first; ch < min(first+64, 1<<16); ch++ {
					p.w.Method(uint16(ch), &protocol.ChannelOpen{})
					p.w.Method(uint16(ch), &protocol.ChannelClose{ReplyCode: 200})
				}
				p.flush()
				p.discard()
			}
			return -tolerance / 2 // a map of all numbers is smaller than the other cases
		},
		"deliveries of a stream": func(_ *cluster, p *peer) int {
			for i := range 80 {
				p.send(1, &protocol.BasicConsume{Queue: "s", ConsumerTag: fmt.Sprint(i), Arguments: wire.Table{{Name: "x-stream-offset", Value: "first"}}})
				p.discard()
			}
			return 0
		},
		"names of deleted queues": func(_ *cluster, p *peer) int {
			for i := range 4000 {
				name := fmt.Sprint(i, strings.Repeat("q", 250))
				p.send(1, &protocol.QueueDeclare{Queue: name, Exclusive: true, AutoDelete: true},
					&protocol.BasicConsume{Queue: name, ConsumerTag: "c"}, &protocol.BasicCancel{ConsumerTag: "c"})
				p.discard()
			}
			return 0
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, k *cluster) {
				limits := new(session.Limits)
				p := k.connect(func(c *config) { c.Limits = limits }).login()
				eachChannel(p, func(ch uint16) { p.open(ch) })
				p.declareStream(1, "s")
				p.publishNumbers(1, "s", 1, 1000)
				call[*protocol.BasicQosOk](p, 1, &protocol.BasicQos{PrefetchCount: 1000})
				uncounted := func() int64 {
					p.w = protocol.NewWriter(p.conn)
					return liveHeap() - limits.Held() - p.session.Buffered()
				}
				before := uncounted()
				elsewhere := attack(k, p)
				if n := uncounted() - before - int64(elsewhere); n > tolerance {
					t.Errorf("%d bytes are not counted", n)
				}
				k.mu.Lock()
				k.pending = nil // the harness cannot let costly commands wait
				k.mu.Unlock()
				k.setHold(false)
				if _ = p.hangUp(); limits.Held() != 0 {
					t.Errorf("%d bytes are held after the end", limits.Held())
				}
			})
		})
	}
}

// discard drops all frames that the server has sent.
func (p *peer) discard() {
	for synctest.Wait(); len(p.frames) > 0; {
		<-p.frames
	}
}

func TestClientPropertiesStayEncoded(t *testing.T) {
	inBubble(t, func(t *testing.T, k *cluster) {
		const clients = 10
		login := func(properties wire.Table) int64 {
			before := liveHeap()
			for range clients {
				k.connect().loginAs(properties, &protocol.ConnectionTuneOk{ChannelMax: 1, FrameMax: 4096})
			}
			return (liveHeap() - before) / clients
		}
		if n := login(wire.Table{{Name: "a", Value: make(wire.Array, 8000)}}) - login(nil); n > 64<<10 {
			t.Errorf("8 KB of client properties take %d bytes", n)
		}
	})
}

func TestConsumersInFlightUseTheShare(t *testing.T) {
	inBubble(t, func(t *testing.T, k *cluster) {
		limits := new(session.Limits)
		limits.SetMemory(1)
		p := k.connect(func(c *config) { c.Limits = limits }).login().open(1)
		p.declare(1, "q")
		k.setHold(true)
		p.send(1, &protocol.BasicConsume{Queue: "q"})
		synctest.Wait()
		for bytes := int64(1 << 30); bytes > 0; bytes /= 2 {
			_, _ = limits.Reserve("/", session.Cost{Memory: bytes}) // fills the share
		}
		k.setHold(false)
		if m := receive[*protocol.ConnectionClose](p, 0); !strings.Contains(m.ReplyText, "its share") {
			t.Errorf("%+v", m)
		}
		p.ends(protocol.Errorf(protocol.NotAllowed, 0, ""))
	})
}
