package fsmtest

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"warren/fsm"
	"warren/fsm/command"
	"warren/fsm/queue"
	"warren/fsm/topology"
	"warren/protocol/wire"
)

// Format writes an output for people: the verdict when there are no results, and
// else each result with the effects of its command behind it. A result that is not the next one of
// the entry's own batch names its command.
func Format(out *fsm.Output) string {
	var b strings.Builder
	if out.Verdict != fsm.Applied && out.Verdict != fsm.Unnumbered {
		fmt.Fprintln(&b, out.Verdict)
	}
	effects := out.Effects
	for len(effects) > 0 && effects[0].Command < 0 {
		fmt.Fprintln(&b, "in time: "+formatEffect(&effects[0]))
		effects = effects[1:]
	}
	next := 0
	for i := range out.Results {
		if ref := out.Refs[i]; ref != (command.Ref{Epoch: out.Header.Epoch, Batch: out.Header.Number, Position: next}) {
			fmt.Fprintf(&b, "command %d of batch %d: ", ref.Position+1, ref.Batch)
		} else {
			next++
		}
		fmt.Fprintln(&b, formatResult(&out.Results[i]))
		for len(effects) > 0 && effects[0].Command == i {
			fmt.Fprintln(&b, "  "+formatEffect(&effects[0]))
			effects = effects[1:]
		}
	}
	for i := range effects {
		fmt.Fprintln(&b, "effect of no command: "+formatEffect(&effects[i]))
	}
	return b.String()
}

func formatResult(r *command.Result) string {
	if r.Err != nil {
		return fmt.Sprintf("error %d %s", r.Err.Code, strings.ReplaceAll(r.Err.Text, "\n", `\n`))
	}
	parts := []string{"ok"}
	switch r.Kind {
	case command.KindQueueDeclare:
		parts = append(parts, r.Name, fmt.Sprintf("messages=%d consumers=%d", r.Messages, r.Consumers))
	case command.KindQueueDelete, command.KindQueuePurge, command.KindRetainedDelete:
		parts = append(parts, fmt.Sprintf("messages=%d", r.Messages))
	case command.KindMessageAction:
		if r.Name != "" {
			parts = append(parts, "in "+r.Name)
		}
	case command.KindMove:
		parts = append(parts, fmt.Sprintf("moved=%d kept=%d next=%d", r.Messages, r.Kept, r.Next))
	case command.KindGet:
		if r.Message == nil {
			parts = append(parts, "empty")
			break
		}
		parts = append(parts, formatMessage(r.Message), fmt.Sprintf("left=%d", r.Messages))
		parts = append(parts, formatOrdinal(r.Ordinal, r.Redelivered)...)
		if t := formatTries(r.Acquired, r.Failed); t != "" {
			parts = append(parts, t[1:])
		}
	default:
		if r.Message != nil {
			parts = append(parts, formatMessage(r.Message))
		}
	}
	if r.Session != nil {
		parts = append(parts, "resumed")
		if len(r.Session.Progress) > 0 {
			parts = append(parts, "progress="+string(r.Session.Progress))
		}
		for _, ch := range r.Session.Channels {
			parts = append(parts, fmt.Sprintf("channel=%d ordinal=%d consumers=%v identifiers=%v", ch.Number, ch.Ordinal, ch.Consumers, ch.Identifiers))
		}
	}
	if r.Unroutable {
		parts = append(parts, "unroutable")
	}
	if r.Rejected {
		parts = append(parts, "rejected")
	}
	if r.Kind == command.KindSessionOpen && r.Ordinal != 0 {
		parts = append(parts, fmt.Sprint("ticket=", r.Ordinal))
	}
	if r.NoRoom != "" {
		parts = append(parts, r.NoRoom)
	}
	for _, m := range r.Returned {
		parts = append(parts, "returned", formatMessage(m))
	}
	return strings.Join(parts, " ")
}

func formatTries(acquired, failed uint32) string {
	if acquired == 0 {
		return ""
	}
	return fmt.Sprintf(" again=%d/%d", failed, acquired)
}

func formatOrdinal(ordinal uint64, redelivered bool) []string {
	var parts []string
	if ordinal != 0 {
		parts = append(parts, fmt.Sprintf("#%d", ordinal))
	}
	if redelivered {
		parts = append(parts, "redelivered")
	}
	return parts
}

func formatMessage(m *command.Message) string {
	text := fmt.Sprintf("%q/%s=%s", m.Exchange, m.Key, m.Body)
	rows, _ := wire.Header(m.Properties, "x-death")
	if deaths, ok := rows.(wire.Array); ok {
		text += " died"
		for _, row := range deaths {
			text += fmt.Sprintf(" %v", row)
		}
	}
	return text
}

func formatOwner(o command.Owner) string {
	return fmt.Sprintf("%d:%d/%d", o.Epoch, o.Conn, o.Number)
}

func formatEffect(e *command.Effect) string {
	switch e.Kind {
	case command.EffectDeliver:
		parts := append([]string{"deliver", formatOwner(e.To), e.Tag, e.Queue, formatMessage(e.Message)},
			formatOrdinal(e.Ordinal, e.Redelivered)...)
		return strings.Join(parts, " ") + flagText(e.Received, "received") + flagText(e.Expires != 0, fmt.Sprintf("expires=%d", e.Expires)) +
			formatTries(e.Acquired, e.Failed)
	case command.EffectCancel:
		return strings.Join([]string{"cancel", formatOwner(e.To), e.Tag, e.Queue}, " ")
	case command.EffectOverdue:
		return strings.Join([]string{"overdue", formatOwner(e.To), fmt.Sprintf("%q", e.Tag), e.Queue, fmt.Sprintf("after %d ms", e.Nonce)}, " ")
	case command.EffectStream:
		return fmt.Sprintf("stream %s has grown to %d", e.Queue, e.Ordinal)
	case command.EffectEpochOpened:
		return fmt.Sprintf("epoch %d of %s opened, nonce %d", e.To.Epoch, e.Node, e.Nonce)
	case command.EffectEpochRemoved:
		return fmt.Sprintf("epoch %d of %s removed", e.To.Epoch, e.Node)
	case command.EffectAccess:
		return "access changed"
	case command.EffectVHostDeleted:
		return fmt.Sprintf("vhost %s deleted", e.Tag)
	case command.EffectLimited:
		return "limits were set"
	case command.EffectSessionWanted:
		return fmt.Sprintf("session of %s wanted", formatOwner(e.To))
	case command.EffectFirstDrop:
		return fmt.Sprintf("%s begins to drop: %s", e.Queue, queue.Drop(e.Nonce))
	case command.EffectSessionTaken:
		return fmt.Sprintf("session of %s taken", formatOwner(e.To))
	default:
		return fmt.Sprintf("effect of unknown kind %d", e.Kind)
	}
}

func refusedText(batch uint64) string {
	if batch == 0 {
		return ""
	}
	return fmt.Sprintf(", refused %d", batch)
}

func failedText(channels []command.Channel) string {
	var text string
	for _, ch := range channels {
		text += fmt.Sprintf(", failed %d/%d", ch.Conn, ch.Number)
	}
	return text
}

// Dump writes the state of a machine for people.
func Dump(m *fsm.Machine) string {
	var b strings.Builder
	fmt.Fprintf(&b, "index %d, now %d", m.Index(), m.Now())
	b.WriteString(flagText(m.ClockOffset() != 0, fmt.Sprintf("offset=%d", m.ClockOffset())))
	fmt.Fprintln(&b)
	for _, e := range m.Epochs() {
		fmt.Fprintf(&b, "epoch %d of %s, batch %d%s%s\n", e.Epoch, e.Node, e.LastBatch, refusedText(e.LastFailure), failedText(m.FailedChannels(e.Epoch))+flagText(e.Witness, "witness"))
		for _, conn := range m.Connections(e.Epoch) {
			dumpConnection(&b, m.ConnState(e.Epoch, conn, func(uint16) uint64 { return 0 }))
		}
	}
	for _, conn := range m.Connections(0) {
		dumpConnection(&b, m.ConnState(0, conn, func(uint16) uint64 { return 0 }))
	}
	for _, e := range m.Ended() {
		fmt.Fprintf(&b, "ended epoch %d of %s, batch %d%s%s\n", e.Epoch, e.Node, e.LastBatch, refusedText(e.LastFailure), failedText(e.Failed))
	}
	dumpAccess(&b, m)
	dumpCounts(&b, m)
	dumpParameters(&b, m.GlobalParameters(), "global parameter")
	for _, vhost := range m.VHosts() {
		dumpVHost(&b, m, vhost)
	}
	return b.String()
}

func flagText(set bool, name string) string {
	if set {
		return " " + name
	}
	return ""
}

func dumpConnection(b *strings.Builder, c *command.ConnState) {
	fmt.Fprintf(b, "  connection %d", c.Conn)
	if len(c.Exclusive) > 0 {
		fmt.Fprintf(b, ", exclusive %s", strings.Join(c.Exclusive, " "))
	}
	fmt.Fprintln(b)
	for _, ch := range c.Channels {
		fmt.Fprintf(b, "    channel %d, ordinal %d", ch.Number, ch.Ordinal)
		if len(ch.Identifiers) > 0 {
			fmt.Fprintf(b, ", identifiers %v", ch.Identifiers)
		}
		fmt.Fprintln(b)
		for _, s := range ch.Consumers {
			fmt.Fprintf(b, "      consumer %s of %s, delivered %d of %d\n", s.Tag, s.Queue, s.Delivered, s.Limit)
		}
		for i := range ch.Unsettled {
			fmt.Fprintf(b, "      unsettled %s\n", formatEffect(&ch.Unsettled[i]))
		}
	}
}

func dumpVHost(b *strings.Builder, m *fsm.Machine, vhost string) {
	info, _ := m.VHost(vhost)
	dumpMetadata(b, &info)
	for _, operator := range []bool{false, true} {
		for _, p := range m.Policies(vhost, operator) {
			fmt.Fprintf(b, "  policy%s %s %q to %s, priority %d: %v\n", flagText(operator, "operator"), p.Name, p.Pattern, p.ApplyTo, p.Priority, p.Definition)
		}
	}
	dumpParameters(b, m.Parameters(vhost), "  parameter")
	for _, x := range m.Exchanges(vhost) {
		if x.Name == "" || strings.HasPrefix(x.Name, "amq.") {
			continue
		}
		fmt.Fprintf(b, "  exchange %s %s%s%s%s\n", x.Name, x.Type, flagText(x.Durable, "durable"),
			flagText(x.AutoDelete, "auto-delete"), flagText(x.Internal, "internal"))
		if n := m.History(vhost, x.Name); n > 0 {
			fmt.Fprintf(b, "    keeps %d messages\n", n)
		}
	}
	bindings := m.Bindings(vhost)
	topology.SortBindings(bindings)
	for _, x := range bindings {
		if x.Source != "" {
			fmt.Fprintf(b, "  binding %s -> %s %q%s\n", x.Source, x.Destination, x.Key, flagText(x.ToExchange, "exchange"))
		}
	}
	dumpSessions(b, m, vhost)
	retained, _, _, _ := m.Retained(vhost, &fsm.RetainedQuery{Most: 1000})
	for _, r := range retained {
		fmt.Fprintf(b, "  retained %s until %d: %s\n", r.Topic, r.Expires, formatMessage(r.Message))
	}
	delayed, _ := m.Delayed(vhost, nil, -1)
	slices.SortFunc(delayed, func(a, b fsm.DelayedInfo) int { return cmp.Or(cmp.Compare(a.Due, b.Due), cmp.Compare(a.ID, b.ID)) })
	for _, d := range delayed {
		fmt.Fprintf(b, "  delayed %d until %d: %q/%s, %d bytes\n", d.ID, d.Due, d.Exchange, d.Key, d.Bytes)
	}
	for _, q := range m.Queues(vhost) {
		fmt.Fprintf(b, "  queue %s%s%s%s ready=%d unacked=%d bytes=%d+%d consumers=%d\n", q.Name,
			flagText(q.Durable, "durable"), flagText(q.AutoDelete, "auto-delete"), flagText(q.Exclusive, "exclusive"),
			q.Ready, q.Unacked, q.ReadyBytes, q.UnackedBytes, q.Consumers)
		if q.Policy != "" || q.OperatorPolicy != "" {
			fmt.Fprintf(b, "    policy %q, operator policy %q: %v\n", q.Policy, q.OperatorPolicy, q.Effective)
		}
		if q.Delayed > 0 {
			fmt.Fprintf(b, "    delayed=%d bytes=%d\n", q.Delayed, q.DelayedBytes)
		}
		if q.Parked > 0 {
			fmt.Fprintf(b, "    parked=%d bytes=%d\n", q.Parked, q.ParkedBytes)
		}
		for why, n := range q.Dropped {
			if n > 0 {
				fmt.Fprintf(b, "    dropped %s=%d\n", queue.Drop(why), n)
			}
		}
		fmt.Fprintf(b, "    published=%d delivered=%d+%d got=%d+%d empty=%d redelivered=%d acked=%d rejected=%d requeued=%d purged=%d\n",
			q.Published, q.Delivered, q.DeliveredAuto, q.Got, q.GotAuto, q.GotEmpty, q.Redelivered,
			q.Acked, q.Rejected, q.Requeued, q.Purged)
	}
}
