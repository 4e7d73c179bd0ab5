package fsmtest

import (
	"fmt"
	"strings"

	"warren/fsm"
	"warren/fsm/command"
)

// sessionMakers build the commands of MQTT clients. A will is what a publish to the default
// exchange is: will=KEY:BODY.
var sessionMakers = map[string]func(l *line) command.Command{
	"open-session": func(l *line) command.Command {
		c := &command.SessionOpen{
			VHost: l.vhost(), Client: l.word(), Conn: l.conn(), Clean: l.flag("clean"), IfFree: l.flag("if-free"),
			Expiry: l.expiry(), WillDelay: l.option("will-delay", 0), Ticket: l.option("ticket", 0),
		}
		if text := l.text("will", ""); text != "" {
			key, body, _ := strings.Cut(text, ":")
			c.Will = (&command.Publish{Key: []byte(key), Properties: []byte{0, 0}, Body: []byte(body)}).Append(nil)
		}
		return c
	},
	"close-session": func(l *line) command.Command {
		return &command.SessionClose{Conn: l.conn(), Expiry: l.expiry(), Will: l.flag("will"), Unsent: l.option("unsent", 0)}
	},
	"save-session": func(l *line) command.Command {
		return &command.SessionSave{Conn: l.conn(), Progress: []byte(l.word())}
	},
	"end-session": func(l *line) command.Command {
		return &command.SessionEnd{VHost: l.vhost(), Client: l.word(), Will: l.flag("will")}
	},
	"delete-retained": func(l *line) command.Command {
		return &command.RetainedDelete{VHost: l.vhost(), Topics: strings.Split(l.word(), ",")}
	},
	"forget": func(l *line) command.Command {
		return &command.Forget{Channel: l.channel(), Identifier: uint16(l.number())}
	},
}

// expiry returns the option expiry=MS or expiry=forever, 0 without one.
func (l *line) expiry() uint64 {
	if l.options["expiry"] == "forever" {
		delete(l.options, "expiry")
		return command.Forever
	}
	return l.option("expiry", 0)
}

func dumpSessions(b *strings.Builder, m *fsm.Machine, vhost string) {
	for _, s := range m.Sessions(vhost) {
		fmt.Fprintf(b, "  session %s of %s, expiry %d", s.Client, formatOwner(s.Owner), int64(s.Expiry))
		if s.Ends != 0 {
			fmt.Fprintf(b, ", ends at %d", s.Ends)
		}
		fmt.Fprintf(b, ", unsettled %d%s\n", s.Unsettled, flagText(s.Will, "will"))
	}
}

// clientChannel is a channel of an MQTT client, mostly: other commands name its connection, too.
func (g *Generator) clientChannel() command.Channel {
	return command.Channel{Conn: uint64(g.r.IntN(2) + 4), Number: 1}
}

// session makes a command of an MQTT client.
func (g *Generator) session() command.Command {
	expiry := [...]uint64{0, 20, 5000, command.Forever, command.Forever}[g.r.IntN(5)]
	ch := g.clientChannel()
	switch g.r.IntN(13) {
	case 0:
		return &command.SessionClose{Conn: ch.Conn, Expiry: expiry, Will: g.chance(30), Unsent: uint64(g.r.IntN(4))}
	case 1:
		return &command.ConnectionClose{Conn: ch.Conn}
	case 2:
		return &command.Forget{Channel: ch, Identifier: uint16(1 + g.r.IntN(4))}
	case 4:
		return &command.SessionEnd{VHost: g.vhost(), Client: g.pick("k", "l", "m", "n"), Will: g.chance(50)}
	case 5:
		return &command.RetainedDelete{VHost: g.vhost(), Topics: []string{g.pick("t", "t/1"), g.pick("t", "u")}}
	case 3:
		return &command.SessionSave{Conn: ch.Conn, Progress: []byte(g.pick("", "p", "q"))}
	}
	c := &command.SessionOpen{
		VHost: g.vhost(), Client: g.pick("k", "l"), Conn: ch.Conn, Clean: g.chance(10), IfFree: g.chance(20),
		Expiry: expiry, WillDelay: uint64(g.r.IntN(60)),
	}
	if g.chance(50) {
		c.Will = g.publish().Append(nil)
	}
	if c.IfFree && c.Clean {
		c.Ticket = c.WillDelay // any number
	}
	if g.chance(3) {
		c.Will = []byte("no message")
	}
	return c
}
