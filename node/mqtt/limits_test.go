package mqtt

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"warren/fsm"
	"warren/fsm/command"
	"warren/fsm/limit"
	"warren/node/session"
	"warren/protocol/mqtt"
)

// limitsState has the default limits, and no retained message.
type limitsState struct {
	State
	queries int
}

func (*limitsState) Limits() limit.Values { return limit.FromParameters(nil) }

func (s *limitsState) Retained(string, *fsm.RetainedQuery) ([]fsm.RetainedMessage, string, bool, error) {
	s.queries++
	return nil, "", s.queries < 10*maxQueries, nil
}

func wantCode(t *testing.T, err error, code mqtt.ReasonCode, text string) {
	t.Helper()
	var e *mqtt.Error
	if !errors.As(err, &e) || e == nil || e.Code != code || !strings.Contains(e.Text, text) {
		t.Errorf("got %v, want code %#x with %q", err, code, text)
	}
}

func TestLimitsOnShape(t *testing.T) {
	c := testConnection(t)
	limits := c.cfg.State.Limits()
	deepest := strings.Repeat("/", 255)
	if err := c.checkTopic([]byte(deepest + "a.b")); err != nil {
		t.Error(err)
	}
	wantCode(t, c.checkTopic([]byte(deepest+"/")), mqtt.TopicNameInvalid, "max_key_levels")

	filter := func(name string) *subscription { return newSubscription(name, mqtt.Options{}, 0) }
	wantCode(t, c.checkSubscription(filter(deepest+"/"), &limits), mqtt.TopicFilterInvalid, "max_key_levels")
	wantCode(t, c.checkSubscription(filter(strings.Repeat("+/", 65)), &limits), mqtt.TopicFilterInvalid, "max_key_wildcards")
	for i := range maxFilterLevels / 256 {
		c.replace(nil, filter(fmt.Sprint(i, deepest)))
	}
	wantCode(t, c.checkSubscription(filter(deepest), &limits), mqtt.QuotaExceeded, "levels in total")
	c.replace(c.subscribed[0], nil)
	if err := c.checkSubscription(filter(deepest), &limits); err != nil {
		t.Error(err)
	}

	body := func(filter string) []byte { return []byte("\x00\x01\x00" + strings.Repeat(filter, 10_001)) }
	wantCode(t, c.subscribe(mqtt.Packet{Type: mqtt.SUBSCRIBE, Body: body("\x00\x01a\x00")}), mqtt.QuotaExceeded, "max_subscribe_filters")
	wantCode(t, c.unsubscribe(mqtt.Packet{Type: mqtt.UNSUBSCRIBE, Body: body("\x00\x01a")}), mqtt.QuotaExceeded, "max_subscribe_filters")
}

// TestRetainedSearchEndsItsTurn wants a filter that matches nothing to leave room for other events.
func TestRetainedSearchEndsItsTurn(t *testing.T) {
	c, state := enter(t, new(session.Limits), "a", &countingProposer{room: 1}), new(limitsState)
	c.cfg.State = state
	s := newSubscription("+/none", mqtt.Options{}, 0)
	c.replace(nil, s)
	c.retrievals = []*retrieval{{to: s}}
	if c.sendRetained(); state.queries != maxQueries || len(c.retrievals) != 1 {
		t.Errorf("%d queries in one turn, %d searches left", state.queries, len(c.retrievals))
	}
}

// A countingProposer has room for so many commands.
type countingProposer struct {
	session.Proposer
	commands, room int
}

func (p *countingProposer) Propose(command.Command, command.Receiver, uint64) { p.commands++ }

func (p *countingProposer) Room() <-chan struct{} {
	if p.commands < p.room {
		return nil
	}
	return make(chan struct{})
}

// TestFiltersWaitForRoom subscribes to one filter a thousand times in one packet.
func TestFiltersWaitForRoom(t *testing.T) {
	const count = 1000
	c, p := testConnection(t), &countingProposer{room: 100}
	c.s.Proposer, c.state = p, stateRunning
	c.flow = c.s.NewFlow(1)
	body := "\x00\x01\x00" + strings.Repeat("\x00\x01a\x00", count)
	if err := c.subscribe(mqtt.Packet{Type: mqtt.SUBSCRIBE, Body: []byte(body)}); err != nil {
		t.Fatal(err)
	}
	if c.handleFilters() || p.commands > 2*p.room {
		t.Fatalf("%d commands, with room for %d", p.commands, p.room)
	}
	p.room = 2 * count
	c.flow.HasRoom(c.flow.Room())
	if !c.handleFilters() || p.commands < count {
		t.Fatalf("%d commands in the end", p.commands)
	}
	if len(c.retrievals) != 1 {
		t.Errorf("%d retrievals for one subscription", len(c.retrievals))
	}
}

// enter returns a running connection of a vhost.
func enter(t *testing.T, limits *session.Limits, vhost string, p session.Proposer) *connection {
	c := testConnection(t)
	c.s.Limits, c.s.Proposer, c.s.HasVHost = limits, p, func(context.Context, string) bool { return true }
	if _, refusal := c.s.Enter(t.Context(), "user", vhost, ""); refusal != nil {
		t.Fatal(refusal)
	}
	c.state, c.flow = stateRunning, c.s.NewFlow(1)
	c.woken.Store(true) // no other turn begins
	return c
}

func (*countingProposer) SetOrigin(command.Origin) {}
func (*countingProposer) Send()                    {}

func TestSubscriptionsUseTheShare(t *testing.T) {
	limits := new(session.Limits)
	limits.SetMemory(1)
	c := enter(t, limits, "a", new(countingProposer))
	c.s.AddConsumers(1 << 20)
	values := c.cfg.State.Limits()
	wantCode(t, c.checkSubscription(newSubscription("$share/g/a", mqtt.Options{}, 0), &values), mqtt.QuotaExceeded, "its share")
	kept := &command.ConnState{Channels: []command.ChannelState{{Number: 1, Consumers: []command.ConsumerState{{Tag: tagQoS1}}}}}
	if refusal := c.resumeSession(kept); refusal == nil || !refusal.Limit {
		t.Errorf("resuming a session: %v", refusal)
	}
}

func TestLongNamesCountAsBuffers(t *testing.T) {
	c, long := enter(t, new(session.Limits), "a", new(countingProposer)), strings.Repeat("t", 60_000)
	c.client, c.aliases.most = long, 1
	c.aliases.replace(&mqtt.Publish{Topic: []byte(long)})
	for range 2 {
		if err := c.aliases.resolve(&mqtt.Publish{Topic: []byte(long)}, 1); err != nil {
			t.Fatal(err)
		}
		c.replace(c.subscription(long), newSubscription(long, mqtt.Options{}, 0))
	}
	if c.work(); c.s.Buffered()/int64(len(long)) != 4 {
		t.Errorf("%d bytes for four names of %d", c.s.Buffered(), len(long))
	}
}

func TestEmptyHeldPacketsAreBounded(t *testing.T) {
	var h held
	for h.add(mqtt.Packet{}) {
		if len(h) > maxHeld {
			t.Fatal("no limit")
		}
	}
}

// largeRetained has one large retained message with QoS 1.
type largeRetained struct {
	State
	message command.Message
}

func (s *largeRetained) Retained(string, *fsm.RetainedQuery) ([]fsm.RetainedMessage, string, bool, error) {
	return []fsm.RetainedMessage{{Topic: "a", Message: &s.message}}, "", false, nil
}

func TestCopiesOfRetainedMessagesWait(t *testing.T) {
	limits, p, state := new(session.Limits), &countingProposer{room: 100}, new(largeRetained)
	subscribe := func(vhost string) *connection {
		c, s := enter(t, limits, vhost, p), newSubscription("a", mqtt.Options{QoS: 1}, 0)
		state.message = command.Message{Key: []byte("a"), Body: make([]byte, 9<<20)}
		state.message.Properties = bytes.Clone(c.command(&mqtt.Publish{QoS: 1, Topic: []byte("a")}).Properties)
		c.cfg.State, c.retrievals = state, []*retrieval{{to: s}}
		c.replace(nil, s)
		c.sendRetained()
		return c
	}
	first, _, third, _ := subscribe("a"), subscribe("a"), subscribe("a"), subscribe("b")
	if p.commands != 3 || len(third.retrievals) != 1 {
		t.Fatalf("%d copies; the third client has %d searches left", p.commands, len(third.retrievals))
	}
	first.finishCall(0, new(command.Result))
	if third.sendRetained(); p.commands != 4 {
		t.Errorf("%d copies after a result", p.commands)
	}
}

func TestLargeDeliveryEarnsCreditWhenWritten(t *testing.T) {
	p := new(countingProposer)
	c := enter(t, new(session.Limits), "a", p)
	c.consumers = append(c.consumers, &consumer{tag: tagQoS0, window: c.newWindow(tagQoS0)})
	const size = 2 << 20
	c.out.writing = true
	c.delivered(&session.Notice{Tag: tagQoS0, ConsumerBytes: size, Message: &command.Message{Key: []byte("a"), Body: make([]byte, size)}})
	if c.sendOwedCredit(); p.commands != 0 || !c.stalled() {
		t.Errorf("during the write: %d commands, stalled %t", p.commands, c.stalled())
	}
	c.out.writing = false
	if c.sendOwedCredit(); p.commands != 1 || c.stalled() {
		t.Errorf("after the write: %d commands, stalled %t", p.commands, c.stalled())
	}
}
