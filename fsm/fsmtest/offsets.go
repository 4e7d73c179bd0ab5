package fsmtest

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"warren/fsm"
	"warren/fsm/command"
)

// offsetMakers build the commands of a script on stored offsets: store-offset STREAM NAME OFFSET,
// with id=, if-missing and if-equal=; and delete-offset STREAM NAME.
var offsetMakers = map[string]func(l *line) command.Command{
	"store-offset": func(l *line) command.Command {
		_, ifEqual := l.options["if-equal"]
		c := &command.OffsetStore{
			VHost: l.vhost(), Stream: l.word(), Name: l.word(),
			StreamID: l.option("id", 0), IfMissing: l.flag("if-missing"), IfEqual: ifEqual, Previous: int64(l.option("if-equal", 0)),
		}
		var err error
		if c.Offset, err = strconv.ParseInt(l.word(), 10, 64); err != nil {
			l.fail("%v", err)
		}
		return c
	},
	"delete-offset": func(l *line) command.Command {
		return &command.OffsetDelete{VHost: l.vhost(), Stream: l.word(), Name: l.word()}
	},
}

// formatOffsets describes the stored offsets of a stream.
func formatOffsets(m *fsm.Machine, vhost, stream string) string {
	var b strings.Builder
	for _, o := range m.StoredOffsets(vhost, stream, "", math.MaxInt) {
		fmt.Fprintf(&b, "%s: %d, stored at %d\n", o.Name, o.Offset, o.At)
	}
	return b.String()
}

// offset makes a command on a stored offset.
func (g *Generator) offset() command.Command {
	vhost, stream, name := g.vhost(), g.pick("s", "s", "s", "a"), g.pick("r1", "r2", "reader", "")
	if g.chance(20) {
		return &command.OffsetDelete{VHost: vhost, Stream: stream, Name: name}
	}
	return &command.OffsetStore{
		VHost: vhost, Stream: stream, Name: name, Offset: int64(g.r.IntN(4)) - 1,
		IfMissing: g.chance(15), IfEqual: g.chance(15), Previous: int64(g.r.IntN(4)) - 1,
	}
}
