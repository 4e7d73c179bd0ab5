package mqtt

import (
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"warren/fsm/command"
	"warren/node/session"
	"warren/protocol/mqtt"
)

// sessionLog is a Proposer that describes commands. It answers that another connection has the
// session.
type sessionLog struct {
	session.Proposer
	commands []string
}

func (l *sessionLog) Propose(cmd command.Command, to command.Receiver, token uint64) {
	switch cmd := cmd.(type) {
	case *command.Publish:
		l.commands = append(l.commands, "publish")
	case *command.SessionClose:
		l.commands = append(l.commands, fmt.Sprint("close, will ", cmd.Will))
	case *command.SessionOpen:
		l.commands = append(l.commands, fmt.Sprint("open, if free ", cmd.IfFree, ", ticket ", cmd.Ticket))
		to.Result(token, &command.Result{Rejected: cmd.IfFree, Ordinal: 7})
	}
}
func (l *sessionLog) ProposeSoon(cmd command.Command, to command.Receiver, token uint64) {
	l.Propose(cmd, to, token)
}
func (*sessionLog) Room() <-chan struct{} { return nil }
func (*sessionLog) Send()                 {}

type heldState struct{ limitsState }

func (*heldState) Connected(string, string) bool { return true }

// brokenWrites is a socket whose client has closed it after its last packets.
type brokenWrites struct{ net.Conn }

func (brokenWrites) Write([]byte) (int, error) { return 0, io.ErrClosedPipe }

// serving returns a connection that reads a socket, and a function that checks its commands.
func serving(t *testing.T, socket net.Conn, state connState) (c *connection, want func(...string)) {
	log := new(sessionLog)
	s := session.New(session.Config{Conn: socket, Logger: slog.New(slog.DiscardHandler), Proposer: log})
	c = newConnection(s, Settings{State: new(heldState)}.withDefaults())
	c.version, c.state, c.known, c.channel = mqtt.V311, state, true, s.OnlyChannel()
	c.stopWatch = func() bool { return true }
	s.OnWake(c.wake)
	go c.read()
	t.Cleanup(func() { socket.Close(); time.Sleep(closeTimeout) })
	return c, func(commands ...string) {
		t.Helper()
		synctest.Wait()
		c.turn.Lock()
		defer c.turn.Unlock()
		if !slices.Equal(log.commands, commands) {
			t.Errorf("commands %q, want %q", log.commands, commands)
		}
	}
}

// TestQoS0IsNotSentAgain covers a delivery that a lost node has not settled.
func TestQoS0IsNotSentAgain(t *testing.T) {
	c := testConnection(t)
	c.most, c.consumers = 1000, []*consumer{{tag: tagQoS1}}
	c.replace(nil, newSubscription("a", mqtt.Options{QoS: 1}, 0))
	c.sendAgain(&command.Effect{Tag: tagQoS1, Ordinal: 1, Message: &command.Message{Key: []byte("a")}})
	if c.out.buffered() != 0 || c.settles.from != 1 {
		t.Errorf("%d bytes for the client, settled from %d", c.out.buffered(), c.settles.from)
	}
}

// TestLastPackets checks that a connection handles the packets on their way before it ends.
func TestLastPackets(t *testing.T) {
	publish := (&mqtt.Publish{Topic: []byte("a"), Retain: true}).Append(nil, mqtt.V311)
	ping, disconnect := []byte{byte(mqtt.PINGREQ) << 4, 0}, []byte{byte(mqtt.DISCONNECT) << 4, 0}
	wanted := &command.Effect{Kind: command.EffectSessionWanted}
	run := func(name string, f func(t *testing.T, server, client net.Conn)) {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				server, client := net.Pipe()
				go io.Copy(io.Discard, client)
				f(t, server, client)
			})
		})
	}
	run("takeover", func(t *testing.T, server, client net.Conn) {
		c, want := serving(t, server, stateRunning)
		c.s.Effect(wanted)
		time.Sleep(drainTick)
		client.Write(append(publish, disconnect...))
		want("publish", "close, will false")
	})
	run("failed write", func(t *testing.T, server, client net.Conn) {
		_, want := serving(t, brokenWrites{server}, stateRunning)
		client.Write(ping)
		time.Sleep(drainTick)
		client.Write(append(publish, disconnect...))
		want("publish", "close, will false")
	})
	run("half-open", func(t *testing.T, server, _ net.Conn) {
		c, want := serving(t, server, stateRunning)
		c.s.Effect(wanted)
		time.Sleep(quietTicks * drainTick)
		want("close, will true")
	})
	run("an operator ends a stalled client", func(t *testing.T, server, _ net.Conn) {
		c, want := serving(t, server, stateRunning)
		c.turn.Lock()
		c.out.err = io.ErrShortWrite // notices wait
		c.turn.Unlock()
		c.s.Effect(&command.Effect{Kind: command.EffectSessionTaken, Tag: command.EndedByOperator})
		want("close, will true")
	})
	run("never quiet", func(t *testing.T, server, client net.Conn) {
		c, want := serving(t, server, stateRunning)
		c.s.Effect(wanted)
		for range maxHandover / time.Millisecond {
			client.Write(ping)
			time.Sleep(time.Millisecond)
		}
		want("close, will true")
	})
	run("the old node hangs", func(t *testing.T, server, _ net.Conn) {
		c, want := serving(t, server, stateOpening)
		c.later(0, func() { c.openSession(new(command.SessionOpen), func(*command.Result) {}) })
		time.Sleep(maxHandover / 2)
		want("open, if free true, ticket 0")
		time.Sleep(maxHandover / 2)
		want("open, if free true, ticket 0", "open, if free false, ticket 7")
	})
}
