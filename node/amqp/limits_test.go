package amqp

import (
	"strings"
	"testing"

	"warren/fsm/access"
	"warren/fsm/command"
	"warren/node/session"
	"warren/protocol"
	"warren/protocol/wire"
)

func TestNodeLimits(t *testing.T) {
	inBubble(t, func(t *testing.T, k *cluster) {
		limits := new(session.Limits)
		limits.Set(2, 3)
		plug := func(c *config) { c.Limits = limits }
		first, second := k.connect(plug).login().open(1, 2), k.connect(plug).login().open(1)
		refused := func() {
			p := k.connect(plug)
			p.header()
			receive[*protocol.ConnectionStart](p, 0)
			call[*protocol.ConnectionTune](p, 0, &protocol.ConnectionStartOk{
				ClientProperties: allCapabilities, Mechanism: "PLAIN", Response: protocol.PlainResponse("guest", "guest"), Locale: "en_US",
			})
			p.send(0, &protocol.ConnectionTuneOk{ChannelMax: 2047, FrameMax: 131072, Heartbeat: 60})
			p.send(0, &protocol.ConnectionOpen{VirtualHost: "/"})
			p.dies(protocol.NotAllowed, "NOT_ALLOWED - connection refused: node connection limit (2) is reached", protocol.IDConnectionOpen)
		}
		refused()
		refused() // a refused one does not count

		// One more channel closes its connection, and so its other channels.
		second.send(2, &protocol.ChannelOpen{})
		second.dies(protocol.NotAllowed,
			"NOT_ALLOWED - number of channels opened on node 'rabbit@n1' has reached the maximum allowed limit of 3", protocol.IDChannelOpen)
		third := k.connect(plug).login().open(1)
		call[*protocol.ChannelCloseOk](first, 2, &protocol.ChannelClose{ReplyCode: 200})
		third.open(2)
		// A channel that fails counts until the client has sent close-ok.
		third.send(1, &protocol.BasicAck{DeliveryTag: 1})
		third.fails(1, protocol.PreconditionFailed, "PRECONDITION_FAILED - unknown delivery tag 1", protocol.IDBasicAck)
		third.open(3) // on this connection the close-ok has come before
		first.bye()
		_ = third.hangUp()
		if n, m := limits.Open(); n != 0 || m != 0 {
			t.Errorf("%d connections and %d channels are left", n, m)
		}
	})
}

// row: 1.3 basic.consume
func TestConsumerMax(t *testing.T) {
	inBubble(t, func(t *testing.T, k *cluster) {
		p := k.connect(func(c *config) { c.ConsumerMax = 2 }).login().open(1, 2)
		p.declare(1, "q")
		consume := func(channel uint16, tag string) {
			call[*protocol.BasicConsumeOk](p, channel, &protocol.BasicConsume{Queue: "q", ConsumerTag: tag})
		}
		consume(1, "a")
		consume(1, "b")
		consume(2, "a")
		call[*protocol.BasicCancelOk](p, 1, &protocol.BasicCancel{ConsumerTag: "a"})
		consume(1, "c")
		p.send(1, &protocol.BasicConsume{Queue: "q", ConsumerTag: "d"})
		p.dies(protocol.NotAllowed, "NOT_ALLOWED - reached maximum (2) of consumers per channel", protocol.IDBasicConsume)
	})
}

// row: 1.1 update-secret
func TestUpdateSecret(t *testing.T) {
	inBubble(t, func(t *testing.T, k *cluster) {
		p := k.connect().login().open(1)
		call[*protocol.ConnectionUpdateSecretOk](p, 0, &protocol.ConnectionUpdateSecret{NewSecret: "anything", Reason: "it was time"})
		p.declare(1, "q")
		p.bye()
	})
}

// TestUpdateSecretChecksPermissions revokes permissions without a notice to the session, so only
// the new secret can make it check them.
//
// row: 1.1 update-secret
func TestUpdateSecretChecksPermissions(t *testing.T) {
	inBubble(t, func(t *testing.T, k *cluster) {
		g := newGrants()
		p := k.connect(g.use).login().open(1, 2)
		for i, queue := range []string{"kept", "revoked"} {
			p.declare(1, queue)
			call[*protocol.BasicConsumeOk](p, uint16(i+1), &protocol.BasicConsume{Queue: queue})
		}

		g.deny(queueNeed(access.Read, "revoked"))
		p.send(0, &protocol.ConnectionUpdateSecret{NewSecret: "guest"})
		if m := receive[*protocol.ChannelClose](p, 2); m.ReplyCode != 403 {
			t.Errorf("%+v", m)
		}
		receive[*protocol.ConnectionUpdateSecretOk](p, 0)
		p.send(2, &protocol.ChannelCloseOk{})
		p.silent()
		if kept, revoked := k.queue("kept"), k.queue("revoked"); kept.Consumers != 1 || revoked.Consumers != 0 {
			t.Errorf("%+v, %+v", kept, revoked)
		}

		g.change(func() { g.enter = false })
		p.send(0, &protocol.ConnectionUpdateSecret{NewSecret: "guest"})
		p.dies(530, "NOT_ALLOWED - access to vhost '/' refused for user 'guest'", protocol.IDConnectionUpdateSecret)
	})
}

func TestAnonymous(t *testing.T) {
	for _, user := range []string{"", "guest", "nobody"} {
		inBubble(t, func(t *testing.T, k *cluster) {
			p := k.connect(func(c *config) { c.AnonymousUser, c.AnonymousPass = user, "guest" })
			p.header()
			start := receive[*protocol.ConnectionStart](p, 0)
			if want := map[bool]string{true: "PLAIN AMQPLAIN ANONYMOUS", false: "PLAIN AMQPLAIN"}[user != ""]; start.Mechanisms != want {
				t.Errorf("mechanisms %q, want %q", start.Mechanisms, want)
			}
			p.send(0, &protocol.ConnectionStartOk{ClientProperties: allCapabilities, Mechanism: "ANONYMOUS", Locale: "en_US"})
			switch user {
			case "":
				p.dies(protocol.CommandInvalid, "COMMAND_INVALID - unknown authentication mechanism 'ANONYMOUS'", protocol.IDConnectionStartOk)
			case "nobody":
				p.dies(protocol.AccessRefused, "ACCESS_REFUSED - Login was refused using authentication mechanism ANONYMOUS. "+
					"For details see the broker logfile.", 0)
			default:
				receive[*protocol.ConnectionTune](p, 0)
				p.send(0, &protocol.ConnectionTuneOk{ChannelMax: 2047, FrameMax: 131072, Heartbeat: 60})
				call[*protocol.ConnectionOpenOk](p, 0, &protocol.ConnectionOpen{VirtualHost: "/"})
				if i := p.session.Info(); i.User != "guest" || i.AuthMechanism != "ANONYMOUS" {
					t.Errorf("user %q by %q", i.User, i.AuthMechanism)
				}
				p.bye()
			}
		})
	}
}

func TestStreamFiltersUseTheShare(t *testing.T) {
	inBubble(t, func(t *testing.T, k *cluster) {
		limits := new(session.Limits)
		limits.SetMemory(1)
		p := k.connect(func(c *config) { c.Limits = limits }).login().open(1)
		p.declareStream(1, "s")
		call[*protocol.BasicQosOk](p, 1, &protocol.BasicQos{PrefetchCount: 1})
		reserve := func() (func(), *command.Error) { return limits.Reserve("/", session.Cost{Memory: 40_000}) }
		var releases []func()
		for release, err := reserve(); err == nil; release, err = reserve() {
			releases = append(releases, release)
		}
		releases[0]()
		releases[1]() // so one filter fits, and two do not
		consume := func(tag string) *protocol.BasicConsume {
			return &protocol.BasicConsume{Queue: "s", ConsumerTag: tag, Arguments: wire.Table{{Name: "x-stream-filter", Value: strings.Repeat("x", 62_000)}}}
		}
		for range 3 {
			call[*protocol.BasicConsumeOk](p, 1, consume("a"))
			call[*protocol.BasicCancelOk](p, 1, &protocol.BasicCancel{ConsumerTag: "a"})
		}
		call[*protocol.BasicConsumeOk](p, 1, consume("a"))
		p.send(1, consume("b"))
		if m := receive[*protocol.ConnectionClose](p, 0); !strings.Contains(m.ReplyText, "--memory-high-watermark") {
			t.Errorf("got %+v", m)
		}
	})
}
