package direct

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"

	"warren/cluster/members"
	"warren/fsm"
	"warren/node/session"
)

// newCarrier returns the Carrier of a node without a cluster. Its one peer is called by call.
func newCarrier(t *testing.T, peer uuid.UUID, call func(ctx context.Context, payload []byte) ([]byte, error)) *Carrier {
	c := New(Config{
		Node: uuid.New(), Replica: machineOnly{fsm.New(nil)}, Logger: slog.New(slog.DiscardHandler),
		Session: func(uint64) (*session.Session, bool) { return nil, false },
		Silent:  func(string) bool { return false },
		Member:  func(id uuid.UUID) bool { return id == peer },
		Call: func(ctx context.Context, node uuid.UUID, payload []byte) ([]byte, error) {
			if node != peer {
				t.Errorf("call on %s", node)
			}
			return call(ctx, payload)
		},
	})
	t.Cleanup(c.Close)
	return c
}

// machineOnly is a replica without a log.
type machineOnly struct{ m *fsm.Machine }

func (r machineOnly) View(f func(*fsm.Machine))          { f(r.m) }
func (r machineOnly) Between(f func(*fsm.Machine))       { f(r.m) }
func (r machineOnly) Handed() uint64                     { return r.m.Index() }
func (r machineOnly) Reach(context.Context, uint64) bool { return true }

// A sink collects outcomes in their order.
type sink chan string

var outcomes = map[session.Outcome]string{session.Received: "delivered", session.Undelivered: "undelivered", session.Unknown: "unknown"}

func (s sink) direct(to uuid.UUID, key, body string) *session.Direct {
	return &session.Direct{
		To: session.Address{Node: to, Conn: 1, ID: 1}, VHost: "/", Key: []byte(key), Properties: []byte{0, 0}, Body: []byte(body),
		Answer: func(d *session.Direct, o session.Outcome) { s <- fmt.Sprintf("%.20s %s", d.Body, outcomes[o]) },
	}
}

func (s sink) reply(to uuid.UUID, body string) *session.Direct {
	return s.direct(to, session.Address{Node: to, Conn: 1, ID: 1}.Name(), body)
}

func (s sink) want(t *testing.T, outcomes ...string) {
	t.Helper()
	for _, want := range outcomes {
		select {
		case got := <-s:
			if got != want {
				t.Fatalf("got %q, want %q", got, want)
			}
		case <-time.After(time.Minute):
			t.Fatalf("no outcome, want %q", want)
		}
	}
}

func parseAll(t *testing.T, payload []byte) (bodies []string) {
	t.Helper()
	for len(payload) > 0 {
		m, rest, err := parseEnvelope(payload)
		if err != nil {
			t.Fatal(err)
		}
		payload = rest
		bodies = append(bodies, string(m.Body))
	}
	return bodies
}

// Messages that come during a call go with the next one, in order.
func TestMessagesAreGathered(t *testing.T) {
	peer, done := uuid.New(), make(sink, 100)
	calls, answer := make(chan []string), make(chan []byte)
	c := newCarrier(t, peer, func(_ context.Context, payload []byte) ([]byte, error) {
		calls <- parseAll(t, payload)
		return <-answer, nil
	})
	send := func(body string) {
		t.Helper()
		if o := c.Send(done.reply(peer, body)); o != session.Pending {
			t.Fatalf("outcome %d", o)
		}
	}
	send("a")
	if got := <-calls; !slices.Equal(got, []string{"a"}) {
		t.Fatalf("%q", got)
	}
	send("b")
	send("c")
	send("d")
	answer <- []byte{1}
	done.want(t, "a delivered")
	if got := <-calls; !slices.Equal(got, []string{"b", "c", "d"}) {
		t.Fatalf("%q", got)
	}
	answer <- []byte{1, 0, 1}
	done.want(t, "b delivered", "c undelivered", "d delivered")
	send("e") // the goroutine had ended
	<-calls
	answer <- []byte{1, 1} // too many
	done.want(t, "e unknown")
}

// Messages for the queues of a silent node go through the log. Replies have no other way.
func TestSilentNode(t *testing.T) {
	peer, done := uuid.New(), make(sink, 100)
	c := newCarrier(t, peer, func(context.Context, []byte) ([]byte, error) { return []byte{1}, nil })
	c.out.cfg.Silent = func(node string) bool { return node == peer.String() }
	if o := c.Send(done.direct(peer, "q", "queued")); o != session.Undelivered {
		t.Errorf("outcome %d", o)
	}
	c.Send(done.reply(peer, "reply"))
	done.want(t, "reply delivered")
}

func TestOutboxIsBounded(t *testing.T) {
	peer, done := uuid.New(), make(sink, 100)
	called, free := make(chan struct{}), make(chan struct{})
	c := newCarrier(t, peer, func(ctx context.Context, payload []byte) ([]byte, error) {
		called <- struct{}{}
		<-free
		return bytes.Repeat([]byte{1}, len(parseAll(t, payload))), nil
	})
	large := string(make([]byte, outboxBytes/2))
	c.Send(done.reply(peer, "first"))
	<-called
	sent := 0
	for c.Send(done.reply(peer, large)) == session.Pending {
		sent++
	}
	if sent != 1 { // with their cost, two are more than the bound
		t.Errorf("%d messages of half the bound were accepted", sent)
	}
	if o := c.Send(done.reply(peer, "small")); o != session.Pending {
		t.Errorf("outcome %d", o)
	}
	close(free)
	<-called // the large one goes alone
	<-called
	done.want(t, "first delivered", large[:20]+" delivered", "small delivered")
}

// The outcome of a message whose call failed is unknown. Messages that waited meanwhile are not
// sent. For a while only replies are sent, because the log can carry messages for queues.
func TestNodeThatFails(t *testing.T) {
	peer, done := uuid.New(), make(sink, 100)
	called, fail := make(chan struct{}), make(chan error)
	c := newCarrier(t, peer, func(_ context.Context, payload []byte) ([]byte, error) {
		called <- struct{}{}
		return bytes.Repeat([]byte{1}, len(parseAll(t, payload))), <-fail
	})
	var left atomic.Bool
	c.out.cfg.Member = func(uuid.UUID) bool { return !left.Load() }
	c.Send(done.direct(peer, "q", "a"))
	<-called
	c.Send(done.reply(peer, "b"))
	c.Send(done.direct(peer, "q", "c"))
	fail <- errors.New("broken")
	done.want(t, "a unknown", "b undelivered", "c undelivered")
	if o := c.Send(done.direct(peer, "q", "d")); o != session.Undelivered {
		t.Errorf("outcome %d", o)
	}
	c.Send(done.reply(peer, "e"))
	<-called
	fail <- nil
	done.want(t, "e delivered")
	for c.Send(done.direct(peer, "q", "f")) != session.Pending { // until the outbox has seen the success
		runtime.Gosched()
	}
	<-called
	fail <- members.ErrNotMember
	done.want(t, "f undelivered")
	// The node leaves the cluster.
	left.Store(true)
	c.Send(done.reply(peer, "g"))
	<-called
	fail <- errors.New("broken")
	done.want(t, "g unknown")
	for c.Send(done.reply(peer, "h")) == session.Pending { // until the outbox has dropped the link
		select {
		case <-called:
			fail <- errors.New("broken")
			<-done
		case <-done: // not sent: the call for g had just failed
		}
	}
}

func TestUndelivered(t *testing.T) {
	peer, done := uuid.New(), make(sink, 100)
	c := newCarrier(t, peer, func(ctx context.Context, _ []byte) ([]byte, error) {
		<-ctx.Done()
		return nil, ctx.Err()
	})
	for _, to := range []uuid.UUID{uuid.New(), {}, c.cfg.Node} {
		for _, d := range []*session.Direct{done.reply(to, "m"), done.direct(to, "q", "m")} {
			if o := c.Send(d); o != session.Undelivered {
				t.Errorf("outcome %d", o)
			}
		}
	}
	if o := c.Send(done.reply(peer, string(make([]byte, outboxMax)))); o != session.Undelivered {
		t.Errorf("outcome %d of a message that is too large", o)
	}
	if len(c.out.links) > 0 {
		t.Error("a made-up name left a link")
	}
	c.Send(done.reply(peer, "under way"))
	c.Close()
	done.want(t, "under way unknown")
	if o := c.Send(done.reply(peer, "m")); o != session.Undelivered {
		t.Errorf("after close: %d", o)
	}
}

func TestAnswer(t *testing.T) {
	c := newCarrier(t, uuid.New(), nil)
	first := envelope{sink(nil).reply(c.cfg.Node, "a"), 0}.append(nil)
	payload := envelope{sink(nil).direct(c.cfg.Node, "q", "b"), 7}.append(slices.Clone(first))
	if got, err := c.Answer(context.Background(), payload); err != nil || !bytes.Equal(got, []byte{0, 0}) {
		t.Errorf("%v, %v", got, err)
	}
	for end := 1; end < len(payload); end++ {
		if _, err := c.Answer(context.Background(), payload[:end]); err == nil && end != len(first) {
			t.Errorf("%d of %d bytes were taken for a list", end, len(payload))
		}
	}
}

func FuzzParseEnvelope(f *testing.F) {
	m := envelope{sink(nil).reply(uuid.New(), "body"), 1 << 60}
	f.Add(m.append(nil))
	m.Probe = true
	f.Add(m.append(m.append(nil)))
	f.Fuzz(func(t *testing.T, b []byte) {
		m, rest, err := parseEnvelope(b)
		if err != nil {
			return
		}
		if again := m.append(nil); !bytes.Equal(append(again, rest...), b) {
			t.Errorf("% x is read as % x", b, again)
		}
	})
}

func TestVHostsShareTheOutbox(t *testing.T) {
	l, to := &link{waiting: make(map[string]*backlog)}, uuid.New()
	flood, other := sink(nil).reply(to, string(make([]byte, 64<<10))), sink(nil).reply(to, "")
	other.VHost, other.Body = "other", flood.Body
	for l.add(envelope{Direct: flood}) {
	}
	if !l.add(envelope{Direct: other}) {
		t.Fatal("no room for another vhost")
	}
	if !slices.Contains(l.take(outboxBatch), envelope{Direct: other}) {
		t.Error("the other vhost waits behind the flood")
	}
}
