package amqp

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"warren/fsm/command"
	"warren/protocol"
	"warren/protocol/wire"
)

func (p *peer) declareStream(channel uint16, name string) {
	p.t.Helper()
	call[*protocol.QueueDeclareOk](p, channel, &protocol.QueueDeclare{
		Queue: name, Durable: true, Arguments: wire.Table{{Name: "x-queue-type", Value: "stream"}},
	})
}

// consumeStream starts a consumer with the stream's name as its tag.
func (p *peer) consumeStream(channel uint16, name string, prefetch uint16, offset any) {
	p.t.Helper()
	call[*protocol.BasicQosOk](p, channel, &protocol.BasicQos{PrefetchCount: prefetch})
	call[*protocol.BasicConsumeOk](p, channel, &protocol.BasicConsume{
		Queue: name, ConsumerTag: name, Arguments: wire.Table{{Name: "x-stream-offset", Value: offset}},
	})
}

// fromStream receives deliveries with the offsets from first to last, which are the bodies too. It
// returns the last delivery tag.
func (p *peer) fromStream(channel uint16, first, last int) (tag uint64) {
	p.t.Helper()
	for i := first; i <= last; i++ {
		d := receive[*protocol.BasicDeliver](p, channel)
		properties, body := p.content(channel)
		if at, _ := wire.Header(properties, "x-stream-offset"); at != int64(i) || body != fmt.Sprint(i) || d.Redelivered {
			p.t.Fatalf("got message %q with offset %v, want %d (redelivered: %v)", body, at, i, d.Redelivered)
		}
		tag = d.DeliveryTag
	}
	return tag
}

// publishNumbers publishes the numbers from first to last.
func (p *peer) publishNumbers(channel uint16, queue string, first, last int) {
	p.t.Helper()
	for i := first; i <= last; i++ {
		p.publish(channel, "", queue, fmt.Sprint(i))
	}
	p.flush()
}

// Reading a stream and settling its deliveries needs no log entry.
func TestStreamWithoutLog(t *testing.T) {
	inBubble(t, func(t *testing.T, k *cluster) {
		p := k.connect().login().open(1, 2)
		p.declareStream(1, "s")
		p.consumeStream(2, "s", 3, "first")
		p.publishNumbers(1, "s", 0, 99)
		synctest.Wait() // what was applied is written by another goroutine
		before := len(k.applied)
		for i := 0; i < 99; i += 3 {
			tag := p.fromStream(2, i, i+2)
			p.silent()
			p.send(2, &protocol.BasicAck{DeliveryTag: tag, Multiple: true})
		}
		p.fromStream(2, 99, 99)
		p.silent()
		if n := len(k.applied) - before; n > 100 {
			t.Errorf("%d entries for 100 publishes", n)
		}
		if n := k.count(command.KindSettle) + k.count(command.KindCredit); n != 0 {
			t.Errorf("%d settles and credits", n)
		}
		p.bye()
	})
}

// Settled deliveries are credit only after the commit. A rollback makes them unsettled again, like
// those of other queues.
func TestStreamInTransaction(t *testing.T) {
	for name, settle := range map[string]func(tag uint64) protocol.Method{
		"ack":    func(tag uint64) protocol.Method { return &protocol.BasicAck{DeliveryTag: tag} },
		"nack":   func(tag uint64) protocol.Method { return &protocol.BasicNack{DeliveryTag: tag, Requeue: true} },
		"reject": func(tag uint64) protocol.Method { return &protocol.BasicReject{DeliveryTag: tag} },
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, k *cluster) {
				p := k.connect().login().open(1)
				p.declareStream(1, "s")
				p.publishNumbers(1, "s", 0, 5)
				p.fill(1, "q", "0", "1")
				call[*protocol.TxSelectOk](p, 1, &protocol.TxSelect{})
				p.consumeStream(1, "s", 2, "first")
				p.fromStream(1, 0, 1)
				call[*protocol.BasicConsumeOk](p, 1, &protocol.BasicConsume{Queue: "q"})
				p.delivery(1)
				p.delivery(1)
				for range 2 {
					for tag := range uint64(3) {
						p.send(1, settle(tag+1))
					}
					p.silent()
					call[*protocol.TxRollbackOk](p, 1, &protocol.TxRollback{})
					p.silent()
				}
				if q := k.queue("q"); q.Unacked != 2 {
					t.Errorf("after rollback: %+v", q)
				}
				p.send(1, settle(1))
				p.send(1, &protocol.BasicAck{DeliveryTag: 0, Multiple: true})
				call[*protocol.TxCommitOk](p, 1, &protocol.TxCommit{})
				if q := k.queue("q"); q.Unacked != 0 {
					t.Errorf("after commit: %+v", q)
				}
				tag := p.fromStream(1, 2, 3)
				p.send(1, &protocol.BasicAck{DeliveryTag: tag, Multiple: true})
				call[*protocol.TxCommitOk](p, 1, &protocol.TxCommit{}) // without anything for the log
				p.fromStream(1, 4, 5)
				p.bye()
			})
		})
	}
}

// The machine counts what consumers have received and settled: now and then, and when they end.
func TestStreamCounts(t *testing.T) {
	inBubble(t, func(t *testing.T, k *cluster) {
		p := k.connect().login().open(1, 2)
		p.declareStream(1, "s")
		p.publishNumbers(1, "s", 0, 9)
		p.consumeStream(2, "s", 3, "first")
		p.fromStream(2, 0, 2)
		p.send(2, &protocol.BasicAck{DeliveryTag: 2, Multiple: true})
		p.fromStream(2, 3, 4)
		expect := func(delivered, acked uint64) {
			t.Helper()
			synctest.Wait()
			if q := k.queue("s"); q.Delivered != delivered || q.Acked != acked {
				t.Errorf("%d delivered and %d acked, want %d and %d", q.Delivered, q.Acked, delivered, acked)
			}
		}
		expect(0, 0)
		time.Sleep(countEvery)
		expect(5, 2)
		k.mu.Lock()
		if c := slices.Collect(k.machine.ConsumersFrom("/", "s", 1)); len(c) != 1 || c[0].Delivered != 5 || c[0].Unacked != 3 {
			t.Errorf("consumers: %+v", c)
		}
		k.mu.Unlock()
		p.send(2, &protocol.BasicAck{DeliveryTag: 3})
		p.fromStream(2, 5, 5)
		call[*protocol.BasicCancelOk](p, 2, &protocol.BasicCancel{ConsumerTag: "s"})
		expect(6, 3)
		p.consumeStream(2, "s", 3, "first")
		p.fromStream(2, 0, 2)
		call[*protocol.ChannelCloseOk](p, 2, &protocol.ChannelClose{ReplyCode: protocol.ReplySuccess})
		expect(9, 3)
		sent := k.count(command.KindCredit)
		time.Sleep(3 * countEvery)
		if n := k.count(command.KindCredit); n != sent {
			t.Errorf("%d credits without deliveries", n-sent)
		}
		p.bye()
	})
}

// A client that reads nothing gets no more than its buffer holds, and its acknowledgements count.
func TestStreamOfSlowClient(t *testing.T) {
	inBubble(t, func(t *testing.T, k *cluster) {
		publisher, p := k.connect().login().open(1), k.connect().login().open(1)
		publisher.declareStream(1, "s")
		const count = 40
		for range count {
			publisher.publish(1, "", "s", strings.Repeat("x", 100_000))
		}
		publisher.flush()
		synctest.Wait()
		slow := make(chan struct{})
		p.consumeStream(1, "s", count/2, "first")
		p.slow.Store(&slow)
		synctest.Wait()
		p.server.turn.Lock()
		if n := p.server.out.Buffered(); n > 2*maxUnwritten {
			t.Errorf("%d bytes wait for the client", n)
		}
		p.server.turn.Unlock()
		close(slow)
		p.slow.Store(nil)
		for i := range count {
			d := p.delivery(1)
			if i == count/4 {
				p.send(1, &protocol.BasicAck{DeliveryTag: d.DeliveryTag, Multiple: true})
			} else if i > count/4 {
				p.send(1, &protocol.BasicAck{DeliveryTag: d.DeliveryTag})
			}
		}
		p.bye()
		publisher.bye()
	})
}

// After a snapshot has replaced log entries, consumers read on where they were. Those of deleted
// streams are cancelled.
func TestStreamRestored(t *testing.T) {
	inBubble(t, func(t *testing.T, k *cluster) {
		p, other := k.connect().login().open(1), k.connect().login().open(1)
		for _, name := range []string{"s", "doomed"} {
			p.declareStream(1, name)
			p.consumeStream(1, name, 100, "next")
		}
		other.publishNumbers(1, "s", 0, 2)
		p.fromStream(1, 0, 2)
		k.setHold(true)
		other.publishNumbers(1, "s", 3, 5)
		synctest.Wait()
		k.Propose(&command.QueueDelete{VHost: "/", Name: "doomed"}, nil, 0) // by another node
		k.skip()
		var cancelled bool
		for i := 3; i <= 5; {
			switch m := receive[protocol.Method](p, 1).(type) {
			case *protocol.BasicCancel:
				cancelled = m.ConsumerTag == "doomed"
			case *protocol.BasicDeliver:
				if _, body := p.content(1); body != fmt.Sprint(i) {
					t.Errorf("got %q, want %d", body, i)
				}
				i++
			}
		}
		if !cancelled {
			receive[*protocol.BasicCancel](p, 1)
		}
		k.setHold(false)
		p.bye()
		other.bye()
	})
}

// A consumer that has more to read than fits in a turn lets the others of its connection continue.
func TestStreamTurnsAreBounded(t *testing.T) {
	defer func(d time.Duration) { streamTurn = d }(streamTurn)
	streamTurn = 0 // the bubble's clock does not advance during a read
	inBubble(t, func(t *testing.T, k *cluster) {
		p := k.connect().login().open(1)
		var tag uint64
		for _, name := range []string{"a", "b"} {
			p.declareStream(1, name)
			p.publishNumbers(1, name, 0, 199)
			p.consumeStream(1, name, 100, "first")
			tag = p.fromStream(1, 0, 99)
		}
		p.send(1, &protocol.BasicAck{DeliveryTag: tag, Multiple: true})
		var order string
		for range 200 {
			order += receive[*protocol.BasicDeliver](p, 1).ConsumerTag
			p.content(1)
		}
		if strings.Count(order, "ab") < 2 {
			t.Errorf("one consumer read all its runs in one turn: %s", order)
		}
		p.bye()
	})
}
