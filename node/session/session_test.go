package session

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"warren/fsm/command"
)

// proposer drops commands.
type proposer struct{}

func (proposer) Propose(command.Command, command.Receiver, uint64)     {}
func (proposer) ProposeSoon(command.Command, command.Receiver, uint64) {}
func (proposer) ProposeLate(command.Command)                           {}
func (proposer) SetOrigin(command.Origin)                              {}
func (proposer) Send()                                                 {}
func (proposer) Room() <-chan struct{}                                 { return nil }

func newSession(t *testing.T) *Session {
	near, far := net.Pipe()
	t.Cleanup(func() { _, _ = near.Close(), far.Close() })
	return New(Config{Conn: far, Proposer: proposer{}})
}

// Results of successive publishes are one notice; others are not.
func TestInboxCountsPublishes(t *testing.T) {
	s := newSession(t)
	one, two := &Channel{Session: s}, &Channel{Session: s}
	for _, n := range []uint64{1, 2, 3, 5, 1 << 40, 1<<40 + 1} {
		one.Result(uint64(NewToken(ForPublish, n)), &command.Result{})
	}
	two.Result(uint64(NewToken(ForPublish, 1<<40+2)), &command.Result{})
	two.Result(uint64(NewToken(ForPublish, 1<<40+3)), &command.Result{Err: &command.Error{Code: 404}})
	two.Result(uint64(NewToken(ForPublish, 1<<40+4)), &command.Result{Unseen: command.Applied})
	notices, _ := s.Take(nil)
	var got []string
	for _, n := range notices {
		got = append(got, fmt.Sprint(n.Kind, "+", n.Count))
	}
	if s := strings.Join(got, " "); s != "0+3 0+1 0+2 0+1 1+0 0+1" {
		t.Errorf("notices: %s", s)
	}
	s.inbox.close()
	s.Effect(&command.Effect{Kind: command.EffectCancel})
	if len(s.inbox.notices) != 0 {
		t.Error("a closed inbox took something")
	}
}

func TestFlow(t *testing.T) {
	s := newSession(t)
	f := s.NewFlow(10)
	for i := range 10_000 {
		f.AddLogged(10)
		f.AddLogged(20)
		if f.bytes != 30+20*min(i, 1) {
			t.Fatalf("%d bytes have no result", f.bytes)
		}
		f.LoggedDone(2)
		f.AddLogged(20)
		f.LoggedDone(1)
		if i == 0 {
			f.AddLogged(20)
		}
	}
	f.LoggedDone(100)
	if f.bytes != 0 || cap(f.sizes) > 4096 || f.AnyProposed() {
		t.Errorf("%d bytes, room for %d", f.bytes, cap(f.sizes))
	}
	if f.Full() || !f.MayRead() {
		t.Error("full without publishes")
	}
	if f.AddLogged(1000); !f.Full() || f.MayRead() {
		t.Error("not full")
	}
	f.LoggedDone(1)
	d := &Direct{}
	if f.AddDirect(d); !f.Full() || !f.AnyDirect() {
		t.Error("not full with a direct message")
	}
	if f.DirectDone(d); f.Full() || f.AnyDirect() {
		t.Error("full without a direct message")
	}
}

// impatient counts the publishes that must not wait.
type impatient struct {
	proposer
	n *int
}

func (p impatient) Propose(command.Command, command.Receiver, uint64) { *p.n++ }

// TestPublishOfWaitingClient wants a publish to travel at once if the client waits for outcomes.
func TestPublishOfWaitingClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, n := newSession(t), 0
		s.Proposer = impatient{n: &n}
		f, ch := s.NewFlow(1<<20), &Channel{Session: s}
		for i, c := range []struct {
			after    time.Duration // the step before
			outcomes int           // that arrive then
			thinks   time.Duration // until the next publish
			publish  int
			want     int // publishes that travel at once
		}{
			{0, 0, 0, 1, 1},
			{pause, 1, thinkTime / 2, 1, 1},
			{pause, 1, thinkTime, 1, 0}, // too late
			{pause, 1, 0, 3, 3},         // a batch
			{pause, 3, 0, 10, 10},
			{pause, 5, 0, 5, 0}, // it does not wait for the other five
			{pause, 10, 0, 1, 1},
			{pause, 0, 0, 1, 1},
			{pause + 1, 0, 0, 1, 0}, // a pause
			{0, 3, 0, 1, 0},
			{0, 1, 0, 1, 0},
			{pause + 1, 0, 0, 1, 0}, // another pause: it starts over
			{0, 2, 0, 1, 0},
			{0, 1, 0, 1, 0},
			{0, 1, 0, 1, 0},
			{0, 1, 0, 1, 1}, // it has waited often enough
			{0, 1, thinkTime, 1, 0},
			{0, 1, thinkTime, 1, 0},
			{0, 1, 0, 1, 0}, // a slow publisher that is prompt by chance
			{0, 1, 0, 1, 1},
		} {
			time.Sleep(c.after)
			if f.LoggedDone(c.outcomes); c.outcomes > 0 || i == 0 {
				s.Socket.CountSent(1)
			}
			time.Sleep(c.thinks)
			n = 0
			for range c.publish {
				f.Publish(ch, &command.Publish{}, 1, 1)
			}
			if n != c.want {
				t.Errorf("step %d: %d publishes travel at once, want %d", i, n, c.want)
			}
		}
	})
}

func TestWindow(t *testing.T) {
	for _, tt := range []struct {
		limit     int64 // of the node
		consumers int   // of the node
		want      uint64
	}{
		{0, 1, 16 << 20}, {1 << 30, 0, 16 << 20}, {1 << 30, 1, 16 << 20}, {1 << 30, 1024, 1 << 20}, {1 << 30, 1 << 20, 64 << 10},
	} {
		s := newSession(t)
		s.Limits.SetBytes(tt.limit)
		s.AddConsumers(tt.consumers)
		w := s.NewWindow(1)
		if w.ByteLimit != min(tt.want, firstWindowBytes) {
			t.Errorf("%+v: %d", tt, w.ByteLimit)
		}
		if s.Deliver(&w, &Notice{ConsumerBytes: w.ByteLimit/2 - 1}) {
			t.Errorf("%+v: raised before half of the window is used", tt)
		}
		if !s.Deliver(&w, &Notice{ConsumerBytes: 3 * tt.want}) || w.ByteLimit != 4*tt.want {
			t.Errorf("%+v: limit %d after a message larger than the window", tt, w.ByteLimit)
		}
	}
}

func TestConnectionName(t *testing.T) {
	addr := &net.TCPAddr{IP: net.ParseIP("::1"), Port: 5672}
	if got := endName(addr); got != "::1:5672" {
		t.Errorf("%q", got)
	}
}

func TestSuite(t *testing.T) {
	for name, want := range map[string][3]string{
		"TLS_AES_256_GCM_SHA384":                        {"any", "aes_256_gcm", "aead"},
		"TLS_CHACHA20_POLY1305_SHA256":                  {"any", "chacha20_poly1305", "aead"},
		"TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256":         {"ecdhe_rsa", "aes_128_gcm", "aead"},
		"TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256": {"ecdhe_ecdsa", "chacha20_poly1305", "aead"},
		"TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA":            {"ecdhe_rsa", "aes_256_cbc", "sha"},
	} {
		exchange, cipher, hash := suite(name)
		if got := [3]string{exchange, cipher, hash}; got != want {
			t.Errorf("%s: %q, want %q", name, got, want)
		}
	}
}

// Ordinals of a lost epoch mean nothing in the next one.
func TestSeen(t *testing.T) {
	s := newSession(t)
	ch, err := s.OpenChannel(1)
	if err != nil {
		t.Fatal(err)
	}
	ch.Received(3)
	for _, step := range []struct {
		name string
		do   func()
		want uint64
	}{
		{"after a delivery", func() {}, 3},
		{"after the epoch is lost", s.EpochLost, 0},
		{"in the next epoch", s.NextEpoch, 0},
		{"after its first delivery", func() { ch.Received(1) }, 1},
		{"after the channel has ended", ch.End, 0},
	} {
		if step.do(); s.Seen(1) != step.want {
			t.Errorf("%s: %d, want %d", step.name, s.Seen(1), step.want)
		}
	}
}

// Direct replies arrive on any goroutine. A reply that arrives after the session's end must not
// stay counted.
func TestReplyAfterTheEnd(t *testing.T) {
	s := newSession(t)
	s.Hold(LeastHeld)
	if bytes, _, ok := s.Held(); !ok || bytes != LeastHeld || s.Limits.Held() != LeastHeld {
		t.Errorf("%d bytes are held", bytes)
	}
	s.End()
	s.Hold(LeastHeld)
	if n := s.Limits.Held(); n != 0 {
		t.Errorf("%d bytes are held for a session that has ended", n)
	}
}

// askedProposer counts the questions for room.
type askedProposer struct {
	proposer
	asked int
}

func (p *askedProposer) Room() <-chan struct{} { p.asked++; return nil }

func TestRoomIsForFewBytesAndOneTurn(t *testing.T) {
	p := new(askedProposer)
	f := Flow{proposer: p, most: 1 << 30}
	for i, step := range []struct {
		do    func()
		asked int
	}{
		{func() {}, 1},
		{func() { f.AddLogged(roomBytes / 2) }, 1},
		{func() { f.Spend(roomBytes/2 + 1) }, 2},
		{f.BeginTurn, 3},
		{func() { f.HasRoom(nil); f.BeginTurn() }, 3},
		{f.BeginTurn, 4},
	} {
		if step.do(); !f.MayRead() || p.asked != step.asked {
			t.Fatalf("step %d: asked %d times, want %d", i, p.asked, step.asked)
		}
	}
}
