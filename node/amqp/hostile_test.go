package amqp

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"warren/node/session"
	"warren/protocol"
)

// Incomplete messages of all channels share one limit.
func TestUnfinishedMessagesAreBounded(t *testing.T) {
	inBubble(t, func(t *testing.T, k *cluster) {
		p := k.connect(func(c *config) { c.MaxMessageSize, c.MaxTransaction = 10_000, 10_000 }).login()
		for ch := uint16(1); ch <= 5; ch++ {
			p.open(ch)
			p.w.Method(ch, &protocol.BasicPublish{RoutingKey: "q"})
			p.w.Append(func(b []byte) []byte {
				b = protocol.AppendHeader(b, ch, 60, 10_000, []byte{0, 0})
				return protocol.AppendBody(b, ch, []byte(strings.Repeat("x", 9_000)), 0)
			})
			p.flush()
			synctest.Wait()
		}
		m := receive[*protocol.ConnectionClose](p, 0)
		if m.ReplyCode != 506 || !strings.HasPrefix(m.ReplyText, "RESOURCE_ERROR - unfinished messages") {
			t.Errorf("%+v", m)
		}
		p.ends(protocol.Errorf(506, 0, ""))
	})
}

// All connections of a node share a limit for what they hold. Above it Evict is called, and a
// connection that continues to grow is closed. Ended connections hold nothing.
func TestKeptBytesOfTheNodeAreBounded(t *testing.T) {
	inBubble(t, func(t *testing.T, k *cluster) {
		const most = 200_000
		asked := 0
		limits := &session.Limits{Evict: func() { asked++ }}
		limits.SetBytes(most)
		with := func(c *config) { c.Limits = limits }
		begin := func(p *peer, ch uint16, bytes int) {
			bytes -= 3 // of key and properties
			p.w.Method(ch, &protocol.BasicPublish{RoutingKey: "q"})
			p.w.Append(func(b []byte) []byte {
				b = protocol.AppendHeader(b, ch, 60, uint64(bytes)+1, []byte{0, 0})
				return protocol.AppendBody(b, ch, []byte(strings.Repeat("x", bytes)), 4096)
			})
			p.flush()
			synctest.Wait()
		}
		first := k.connect(with).login().open(1, 2)
		begin(first, 1, most/2)
		time.Sleep(time.Second)
		second := k.connect(with).login().open(1, 2)
		begin(second, 1, most/2)
		if asked != 0 || limits.Held() != most {
			t.Errorf("asked %d times to close one, %d bytes are kept", asked, limits.Held())
		}
		begin(second, 2, most/4)
		if asked == 0 {
			t.Error("Evict was not called")
		}
		_, since, ok := first.session.Held()
		if _, later, _ := second.session.Held(); !ok || !since.Before(later) {
			t.Errorf("kept since %v and %v", since, later)
		}
		begin(first, 2, most)
		m := receive[*protocol.ConnectionClose](first, 0)
		if m.ReplyCode != 506 || !strings.HasSuffix(m.ReplyText, "hold more than 400000 bytes on this node") {
			t.Errorf("%+v", m)
		}
		first.ends(protocol.Errorf(506, 0, ""))
		if n := limits.Held(); n != most/2+most/4 {
			t.Errorf("%d bytes are kept", n)
		}
		_ = second.hangUp()
		if n := limits.Held(); n != 0 {
			t.Errorf("%d bytes are kept when all have gone", n)
		}
	})
}

// Memory is released when messages are complete, so the connection may send as much again.
func TestBufferedBytesAreGivenBack(t *testing.T) {
	inBubble(t, func(t *testing.T, k *cluster) {
		p := k.connect(func(c *config) { c.MaxMessageSize, c.MaxTransaction = 10_000, 10_000 }).login().open(1, 2, 3)
		body := strings.Repeat("x", 9_000)
		call[*protocol.TxSelectOk](p, 2, &protocol.TxSelect{})
		p.w.SetFrameMax(4096)
		for range 20 {
			p.publish(1, "", "none", body)
			p.publish(2, "", "none", body)
			p.flush()
			call[*protocol.TxRollbackOk](p, 2, &protocol.TxRollback{})
			p.publish(2, "", "none", body)
			p.flush()
			call[*protocol.TxCommitOk](p, 2, &protocol.TxCommit{})
			p.publish(2, "nope", "", body)
			p.flush()
			p.send(2, &protocol.TxCommit{})
			p.fails(2, 404, "NOT_FOUND - no exchange 'nope' in vhost '/'", protocol.IDTxCommit)
			call[*protocol.ChannelOpenOk](p, 2, &protocol.ChannelOpen{})
			call[*protocol.TxSelectOk](p, 2, &protocol.TxSelect{})
			// Half a message on a channel that fails: by a publish whose refusal comes late.
			k.setHold(true)
			p.publish(3, "nope", "", "")
			p.w.Method(3, &protocol.BasicPublish{RoutingKey: "q"})
			p.w.Append(func(b []byte) []byte {
				b = protocol.AppendHeader(b, 3, 60, 10_000, []byte{0, 0})
				return protocol.AppendBody(b, 3, []byte(body), 0)
			})
			p.flush()
			synctest.Wait()
			k.setHold(false)
			p.fails(3, 404, "NOT_FOUND - no exchange 'nope' in vhost '/'", protocol.IDBasicPublish)
			p.open(3)
		}
		p.bye()
		if n := p.server.buffered; n != 0 {
			t.Errorf("%d bytes are still counted", n)
		}
	})
}

// If a client sends requests and never reads, the session stops reading.
func TestAnswersAreBounded(t *testing.T) {
	inBubble(t, func(t *testing.T, k *cluster) {
		p := k.connect().login().open(1)
		stuck := make(chan struct{})
		p.slow.Store(&stuck)
		done := make(chan struct{})
		const n = 200_000
		go func() {
			defer close(done)
			for range n / 1000 {
				for range 1000 {
					p.w.Method(1, &protocol.ChannelFlow{Active: true})
				}
				if p.w.Flush() != nil {
					return
				}
			}
		}()
		synctest.Wait()
		select {
		case <-done:
			t.Error("all was read")
		default:
		}
		if pending := p.session.Info().SendPending; pending < maxUnwritten || pending > 2*maxUnwritten {
			t.Errorf("%d bytes of answers", pending)
		}
		close(stuck)
		for range n {
			receive[*protocol.ChannelFlowOk](p, 1)
		}
		<-done
		p.bye()
	})
}

// A client that does not read can be closed by the operator.
func TestStuckClientIsClosed(t *testing.T) {
	inBubble(t, func(t *testing.T, k *cluster) {
		p := k.connect().login().open(1)
		p.declare(1, "q")
		stuck := make(chan struct{})
		p.slow.Store(&stuck)
		call := func() {
			for range 3000 {
				p.publish(1, "", "q", strings.Repeat("x", 1000))
			}
			_ = p.w.Flush()
		}
		p.send(1, &protocol.BasicConsume{Queue: "q", NoAck: true, NoWait: true})
		go call()
		synctest.Wait()
		p.session.Close(320, "stuck")
		if err := <-p.served; err != nil {
			t.Errorf("Serve: %v", err)
		}
		close(stuck)
		synctest.Wait()
		if q := k.queue("q"); q.Consumers != 0 {
			t.Errorf("%+v", q)
		}
	})
}

// Deliveries that basic.recover requeues before they were sent still count for the consumer's
// window. Otherwise its credit would never be renewed.
func TestRecoverKeepsTheWindowOpen(t *testing.T) {
	inBubble(t, func(t *testing.T, k *cluster) {
		p := k.connect().login().open(1, 2)
		p.declare(1, "q")
		call[*protocol.BasicConsumeOk](p, 1, &protocol.BasicConsume{Queue: "q"})
		const n = firstWindow + 100
		k.setHold(true)
		for range n {
			p.publish(2, "", "q", "m")
		}
		p.flush()
		synctest.Wait() // the deliveries come behind the Recover's beginning, and before its end
		p.send(1, &protocol.BasicRecover{Requeue: true})
		synctest.Wait()
		k.setHold(false)
		receive[*protocol.BasicRecoverOk](p, 1)
		for i := range n {
			if d := receive[*protocol.BasicDeliver](p, 1); d.DeliveryTag != uint64(i+1) {
				t.Fatalf("%+v", d)
			}
			p.content(1)
		}
		p.bye()
	})
}
