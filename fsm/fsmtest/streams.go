package fsmtest

import (
	"fmt"
	"strings"

	"warren/fsm"
	"warren/fsm/command"
	"warren/protocol/wire"
)

// read is the word of a script that reads a stream to its end, as a consumer does.
func (s *Script) read(text string) (string, error) {
	l, err := parseLine(text)
	if err != nil {
		return "", err
	}
	q := fsm.StreamQuery{
		From: l.option("from", 0), Since: int64(l.option("since", 0)), Bytes: int(l.option("bytes", 1000)), Unfiltered: l.flag("unfiltered"),
	}
	if wall := l.option("wall", 0); wall != 0 {
		q.Since = s.m.TimeAt(int64(wall))
	}
	if f := l.text("filter", ""); f != "" {
		q.Values = strings.Split(f, ",")
	}
	if l.err != nil {
		return "", l.err
	}
	return ReadStream(s.m, "/", l.words[1], q)
}

// ReadStream describes the messages of a stream that a query wants, and its stored offsets.
func ReadStream(m *fsm.Machine, vhost, name string, q fsm.StreamQuery) (string, error) {
	var b strings.Builder
	for {
		part, ok := m.ReadStream(vhost, name, &q)
		if !ok {
			return "no such stream", nil
		}
		if part == nil {
			info, _ := m.Stream(vhost, name)
			fmt.Fprintf(&b, "offsets %d to %d, last from %d, newest at %d", info.First, info.Next, info.Last, info.Newest)
			return b.String() + "\n" + formatOffsets(m, vhost, name), nil
		}
		all, next, err := part.Read()
		if err != nil {
			return "", err
		}
		for _, one := range all {
			fmt.Fprintf(&b, "%d at %d: %s\n", one.Offset, one.At, formatMessage(one.Message))
		}
		q.From = next
	}
}

// stream declares a stream. The machine refuses some of these declarations.
func (g *Generator) stream() *command.QueueDeclare {
	d := &command.QueueDeclare{
		VHost: g.vhost(), Name: g.pick("s", "s", "s", "a"), Durable: !g.chance(3), Exclusive: g.chance(3),
		Args: wire.Table{{Name: "x-queue-type", Value: "stream"}},
	}
	for _, f := range (wire.Table{
		{Name: "x-max-length-bytes", Value: int32(g.r.IntN(2000))},
		{Name: "x-max-age", Value: g.pick("1s", "30s", "1h", "1")},
		{Name: "x-stream-max-segment-size-bytes", Value: int32(g.r.IntN(1000))},
		{Name: "x-message-deduplication", Value: true},
		{Name: "x-max-length", Value: int32(1)},
	}) {
		if g.chance(30) && (f.Name != "x-max-length" || g.chance(20)) {
			d.Args = append(d.Args, f)
		}
	}
	return d
}
