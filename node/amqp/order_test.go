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

// names reads frames until one is the last, and returns the names of the methods.
func (p *peer) names(last string) string {
	p.t.Helper()
	var all []string
	for !slices.Contains(all, last) {
		if f := p.frame(); f.Type == protocol.FrameMethod {
			id, _ := protocol.PeekID(f.Payload)
			all = append(all, id.String())
		}
	}
	return strings.Join(all, " ")
}

// Nothing that a client sent after a refused publish takes effect, and only the refusal is
// answered.
func TestNothingBehindRefusedPublish(t *testing.T) {
	for _, behind := range []protocol.Method{
		&protocol.BasicAck{DeliveryTag: 1}, &protocol.BasicAck{Multiple: true}, &protocol.BasicReject{DeliveryTag: 1},
		&protocol.BasicAck{DeliveryTag: 7}, // an error of its own
		&protocol.BasicGet{Queue: "in", NoAck: true}, &protocol.BasicConsume{Queue: "in", NoAck: true}, &protocol.BasicQos{}, &protocol.BasicCancel{ConsumerTag: "t"},
		&protocol.QueuePurge{Queue: "in"}, &protocol.QueueDelete{Queue: "in"}, &protocol.QueueDeclare{Queue: "new"},
		&protocol.ExchangeDeclare{Exchange: "new", Type: "direct"}, &protocol.QueueBind{Queue: "in", Exchange: "amq.direct"},
		&protocol.ConfirmSelect{}, &protocol.TxSelect{}, &protocol.ChannelFlow{Active: true},
	} {
		t.Run(fmt.Sprintf("%s %+v", behind.ID(), behind), func(t *testing.T) {
			inBubble(t, func(t *testing.T, k *cluster) {
				p := k.connect().login().open(1, 2)
				p.declare(2, "in")
				p.declare(2, "out")
				p.publish(2, "", "in", "1")
				p.publish(2, "", "in", "2")
				p.flush()
				call[*protocol.BasicGetOk](p, 1, &protocol.BasicGet{Queue: "in"})
				p.content(1)
				before := len(k.applied)

				p.publish(1, "missing", "k", "result")
				p.w.Method(1, behind)
				p.publish(1, "", "out", "later")
				p.flush()
				p.fails(1, 404, "NOT_FOUND - no exchange 'missing' in vhost '/'", protocol.IDBasicPublish)
				p.silent()
				if in, out := k.queue("in"), k.queue("out"); in.Ready != 2 || out.Ready != 0 {
					t.Errorf("%d input messages are left and %d were published, want 2 and 0", in.Ready, out.Ready)
				}
				for _, kind := range k.applied[before:] {
					if kind != command.KindPublish && kind != command.KindSettle && kind != command.KindChannelClose {
						t.Errorf("a command of kind %d was proposed", kind)
					}
				}
				p.open(1) // as new
				call[*protocol.ConfirmSelectOk](p, 1, &protocol.ConfirmSelect{})
				p.publish(1, "", "out", "again")
				p.flush()
				receive[*protocol.BasicAck](p, 1)
				if out := k.queue("out"); out.Ready != 1 {
					t.Errorf("%d messages of the reopened channel arrived, want 1", out.Ready)
				}
				p.bye()
			})
		})
	}
}

// Settles before a refused publish take effect.
func TestSettleBeforeRefusedPublish(t *testing.T) {
	inBubble(t, func(t *testing.T, k *cluster) {
		p := k.connect().login().open(1)
		p.fill(1, "q", "m")
		call[*protocol.BasicConsumeOk](p, 1, &protocol.BasicConsume{Queue: "q", ConsumerTag: "t"})
		p.delivery(1)
		p.w.Method(1, &protocol.BasicAck{DeliveryTag: 1})
		p.publish(1, "missing", "k", "m")
		p.flush()
		p.fails(1, 404, "NOT_FOUND - no exchange 'missing' in vhost '/'", protocol.IDBasicPublish)
		p.silent()
		if q := k.queue("q"); q.Ready != 0 {
			t.Error("the acknowledged message is back")
		}
		p.bye()
	})
}

// Answers come in the order of the requests, and a close swallows none of them.
func TestAnswersInOrder(t *testing.T) {
	for _, m := range []protocol.Method{
		&protocol.BasicQos{PrefetchCount: 1}, &protocol.BasicCancel{ConsumerTag: "t"}, &protocol.BasicRecover{Requeue: true}, &protocol.ConfirmSelect{},
		&protocol.QueueDeclare{Queue: "q"}, &protocol.ChannelFlow{Active: true}, &protocol.ChannelClose{}, &protocol.ConnectionClose{},
	} {
		t.Run(m.ID().String(), func(t *testing.T) {
			inBubble(t, func(t *testing.T, k *cluster) {
				p := k.connect().login().open(1)
				call[*protocol.ConfirmSelectOk](p, 1, &protocol.ConfirmSelect{})
				k.setHold(true)
				p.publishMethod(1, &protocol.BasicPublish{RoutingKey: "nowhere", Mandatory: true}, "m")
				channel := uint16(1)
				if m.ID().Class() == protocol.ClassConnection {
					channel = 0
				}
				p.send(channel, m)
				p.silent()
				k.setHold(false)
				ok := m.ID().String() + "-ok"
				if got := p.names(ok); got != "basic.return basic.ack "+ok {
					t.Errorf("got %s", got)
				}
				if channel == 0 {
					p.ends(nil)
				} else {
					p.bye()
				}
			})
		})
	}
}

// connection.close waits for commands behind a synchronous method, but for CloseTimeout at most.
func TestCloseBehindHeldOperations(t *testing.T) {
	inBubble(t, func(t *testing.T, k *cluster) {
		p := k.connect().login().open(1)
		p.w.Method(1, &protocol.QueueDeclare{Queue: "q", Durable: true})
		p.publish(1, "", "q", "m")
		p.send(0, &protocol.ConnectionClose{})
		if got := p.names("connection.close-ok"); got != "queue.declare-ok connection.close-ok" {
			t.Errorf("got %s", got)
		}
		p.ends(nil)
		if q := k.queue("q"); q.Ready != 1 {
			t.Error("the message is lost")
		}

		p = k.connect().login().open(1)
		k.setHold(true)
		p.publish(1, "", "q", "m")
		began := time.Now()
		p.send(0, &protocol.ConnectionClose{})
		receive[*protocol.ConnectionCloseOk](p, 0)
		if took := time.Since(began); took != DefaultCloseTimeout {
			t.Errorf("without a quorum close-ok came after %v, want %v", took, DefaultCloseTimeout)
		}
		p.ends(nil)
		k.setHold(false)
	})
}

// An error of the client that closes the connection waits for what the client sent before on other
// channels.
func TestConnectionErrorBehindHeldOperations(t *testing.T) {
	for name, m := range map[string]protocol.Method{
		"of a method": &protocol.BasicQos{PrefetchSize: 1}, "of the channel": &protocol.ChannelOpen{}, "of a closed channel": &protocol.BasicCancel{},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, k *cluster) {
				p := k.connect().login().open(1).open(2)
				p.w.Method(1, &protocol.QueueDeclare{Queue: "q", Durable: true})
				p.publish(1, "", "q", "m")
				channel := uint16(2)
				if name == "of a closed channel" {
					channel = 3
				}
				p.w.Method(channel, m)
				p.publish(2, "", "q", "behind the error")
				p.flush()
				if got := p.names("connection.close"); got != "queue.declare-ok connection.close" {
					t.Errorf("got %s", got)
				}
				if q := k.queue("q"); q.Ready != 1 {
					t.Errorf("%d messages in the queue, want 1", q.Ready)
				}
			})
		})
	}
}

// Another thread of the client may still send on a channel while it is being closed.
func TestFramesBehindClose(t *testing.T) {
	inBubble(t, func(t *testing.T, k *cluster) {
		p := k.connect().login().open(1)
		stray := func() {
			p.w.Method(1, &protocol.BasicAck{DeliveryTag: 1})
			p.publish(1, "", "q", "m")
			p.flush()
		}
		p.w.Method(1, &protocol.ChannelClose{})
		stray()
		receive[*protocol.ChannelCloseOk](p, 1)
		stray()
		p.silent()
		call[*protocol.ChannelCloseOk](p, 1, &protocol.ChannelClose{})
		p.open(1)
		p.bye()
	})
}

func TestFramesLongAfterClose(t *testing.T) {
	for name, closeIt := range map[string]func(p *peer){
		"by the client": func(p *peer) { call[*protocol.ChannelCloseOk](p, 1, &protocol.ChannelClose{}) },
		"by the broker": func(p *peer) {
			call[*protocol.ChannelClose](p, 1, &protocol.QueueDeclare{Queue: "none", Passive: true})
			p.send(1, &protocol.ChannelCloseOk{})
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, k *cluster) {
				p := k.connect().login().open(1)
				time.Sleep(closeGrace * 9 / 10)
				closeIt(p)
				time.Sleep(closeGrace * 9 / 10)
				p.send(1, &protocol.BasicQos{})
				for range 4 { // other channels do not extend the grace
					time.Sleep(closeGrace / 2)
					p.open(2)
					call[*protocol.ChannelCloseOk](p, 2, &protocol.ChannelClose{})
				}
				p.send(1, &protocol.BasicAck{DeliveryTag: 1}, &protocol.BasicNack{DeliveryTag: 2}, &protocol.BasicReject{DeliveryTag: 3})
				call[*protocol.ChannelCloseOk](p, 1, &protocol.ChannelClose{})
				p.send(1, &protocol.QueueDeclare{Queue: "q"})
				p.dies(504, "CHANNEL_ERROR - expected 'channel.open'", protocol.IDQueueDeclare)
			})
		})
	}
}

// A frame that crossed the close is ignored however long it waits behind a blocked publish.
func TestCrossedFrameBehindBlockedPublish(t *testing.T) {
	inBubble(t, func(t *testing.T, k *cluster) {
		p := k.connect().login().open(1, 2)
		call[*protocol.ChannelCloseOk](p, 1, &protocol.ChannelClose{})
		p.session.Blocked("low on memory")
		synctest.Wait()
		p.publish(2, "", "q", "blocked")
		p.publish(1, "", "q", "crossed")
		p.flush()
		time.Sleep(5 * closeGrace)
		p.session.Blocked("")
		synctest.Wait()
		p.discard()
		p.open(1)
		p.bye()
	})
}

// basic.recover requeues what the client has. Deliveries that are still on their way to the client
// stay.
func TestRecoverSparesDeliveriesOnTheirWay(t *testing.T) {
	inBubble(t, func(t *testing.T, k *cluster) {
		p := k.connect().login().open(1)
		p.fill(1, "q", "1", "2", "3")
		call[*protocol.BasicQosOk](p, 1, &protocol.BasicQos{PrefetchCount: 2})
		call[*protocol.BasicConsumeOk](p, 1, &protocol.BasicConsume{Queue: "q", ConsumerTag: "t"})
		for range 2 {
			p.delivery(1)
		}
		p.send(1, &protocol.BasicAck{DeliveryTag: 1}, &protocol.BasicRecover{Requeue: true})
		synctest.Wait()
		for _, want := range []struct {
			body        string
			redelivered bool
		}{{"3", false}, {"2", true}} {
			d := receive[*protocol.BasicDeliver](p, 1)
			if _, body := p.content(1); body != want.body || d.Redelivered != want.redelivered {
				t.Errorf("got %s, redelivered %v, want %+v", body, d.Redelivered, want)
			}
			if want.body == "3" {
				receive[*protocol.BasicRecoverOk](p, 1)
			}
		}
		p.bye()
	})
}

// A transaction that grows too large closes its channel once, and has no effect.
func TestTransactionGrowsTooLarge(t *testing.T) {
	for name, last := range map[string]func(p *peer){
		"settle behind it": func(p *peer) {
			p.w.Method(1, &protocol.BasicAck{DeliveryTag: 1})
			p.publish(1, "", "q", strings.Repeat("x", 100))
		},
		"further key of a reply": func(p *peer) {
			p.w.Method(1, &protocol.BasicPublish{RoutingKey: "q"})
			p.w.Content(1, wire.AppendProperties(nil, &wire.Properties{
				Present: wire.FlagHeaders, Headers: wire.Table{{Name: "CC", Value: wire.Array{replyPrefix + "x"}}},
			}), []byte(strings.Repeat("x", 600)))
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, k *cluster) {
				p := k.connect(func(c *config) { c.MaxTransaction = 1000 }).login().open(1)
				p.fill(1, "q", "input")
				call[*protocol.BasicGetOk](p, 1, &protocol.BasicGet{Queue: "q"})
				p.content(1)
				call[*protocol.TxSelectOk](p, 1, &protocol.TxSelect{})
				p.publish(1, "", "q", strings.Repeat("x", 900))
				last(p)
				p.flush()
				if m := receive[*protocol.ChannelClose](p, 1); m.ReplyCode != 406 {
					t.Errorf("closed with %d", m.ReplyCode)
				}
				p.silent()
				if q := k.queue("q"); q.Ready != 1 {
					t.Errorf("%d messages in the queue, want the input alone", q.Ready)
				}
				p.send(1, &protocol.ChannelCloseOk{})
				p.bye()
			})
		})
	}
}
