package replica

import (
	"cmp"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/hashicorp/raft"

	"warren/fsm"
	"warren/fsm/command"
)

// PoisonAdvice is the next step after an entry has killed a node.
const PoisonAdvice = `if it kills every node, stop them and see "Poison entry" in docs/runbooks.md, or 'warren recover --help'`

// A PoisonError means that the machine cannot apply an entry: it panics, or cannot decode it.
type PoisonError struct {
	Suspect
	Commands string // see describe
	Cause    error
	Stack    []byte // of a panic
}

func (e *PoisonError) Error() string {
	return fmt.Sprintf("log entry %d of term %d (%s) cannot be applied: %v", e.Index, e.Term, e.Commands, e.Cause)
}

func (e *PoisonError) Unwrap() error { return e.Cause }

// step gives an entry to the machine. Its error is a *fsm.Unreadable or a *PoisonError. The caller
// holds r.mu.
func (r *Replica) step(l *raft.Log) (err error) {
	defer func() {
		var stack []byte
		if p := recover(); p != nil {
			err, stack = fmt.Errorf("panic: %v", p), debug.Stack()
		}
		if err != nil {
			err = r.poisoned(l, err, stack)
		}
	}()
	injectFaults(r.m, l)
	return r.m.Apply(fsm.Meta{Index: l.Index, Term: l.Term}, l.Data, &r.out)
}

// poisoned blames the command that the machine was applying, unless the disk is at fault.
func (r *Replica) poisoned(l *raft.Log, cause error, stack []byte) error {
	if unreadable := (*fsm.Unreadable)(nil); errors.As(cause, &unreadable) {
		return cause
	}
	work := r.m.Running()
	commands := describe(l.Data, work.Position, nil)
	if work.Position == wholeEntry && (work.Kind != 0 || work.VHost != "") {
		commands = describeTurn(work, nil)
	}
	return &PoisonError{
		Suspect:  Suspect{Index: l.Index, Term: l.Term, Command: int32(work.Position), Deaths: 1},
		Commands: commands, Cause: cause, Stack: stack,
	}
}

// watch notes an entry before it is applied. If an earlier process died there, it reports the entry
// and notes each of its commands. The caller holds r.mu.
func (r *Replica) watch(l *raft.Log) {
	note := r.cfg.Note
	note.applying(l.Index, l.Term, wholeEntry)
	s := note.Suspect()
	if s.Index != l.Index || s.Term != l.Term {
		return
	}
	if r.cfg.Suspected != nil {
		r.cfg.Suspected(s, describe(l.Data, int(s.Command), r.m))
	}
	r.m.Observe(func(position int) { note.applying(l.Index, l.Term, position) })
}

// maxDescribed is how many different commands the description of an entry names.
const maxDescribed = 5

// describe names the kind and the vhost of one command of a batch, or of all with wholeEntry. The
// machine may be nil; it knows the vhosts of channels, and the work that the entry may continue.
func describe(batch []byte, position int, m *fsm.Machine) string {
	var names []string
	for i, name := range describeAll(batch, m) {
		switch {
		case i == position:
			return name
		case len(names) > maxDescribed || slices.Contains(names, name):
		case len(names) == maxDescribed:
			names = append(names, "and more")
		default:
			names = append(names, name)
		}
	}
	if m != nil {
		for _, work := range m.NextTurns(maxDescribed) {
			names = append(names, describeTurn(work, m))
		}
	}
	return cmp.Or(strings.Join(names, "; "), "no commands")
}

// describeTurn names work that an entry continues for earlier entries.
func describeTurn(work fsm.Work, m *fsm.Machine) string {
	if work.Kind == 0 {
		return fmt.Sprintf("background work in vhost '%s'", work.VHost)
	}
	return "waiting " + describeCommand(work.Kind, work.Payload, work.Epoch, m)
}

// describeAll describes each command of a batch.
func describeAll(batch []byte, m *fsm.Machine) (names []string) {
	header, rest, err := command.ReadHeader(batch)
	for err == nil && len(names) < header.Count {
		var kind command.Kind
		var payload []byte
		if kind, payload, rest, err = command.Next(rest); err == nil {
			names = append(names, describeCommand(kind, payload, header.Epoch, m))
		}
	}
	if err != nil {
		names = append(names, "undecodable command")
	}
	return names
}

func describeCommand(kind command.Kind, payload []byte, epoch uint64, m *fsm.Machine) string {
	cmd := command.New(kind)
	if cmd == nil || command.Decode(payload, cmd) != nil {
		return fmt.Sprintf("unknown command of kind %d", kind)
	}
	name := strings.TrimPrefix(fmt.Sprintf("%T", cmd), "*command.")
	onQueue := func(vhost, queue string) string {
		return fmt.Sprintf("%s in vhost '%s', queue '%s'", name, vhost, queue)
	}
	switch c := cmd.(type) {
	case *command.Publish:
		return fmt.Sprintf("%s in vhost '%s', exchange '%s', routing key '%.255s'", name, c.VHost, c.Exchange, c.Key)
	case *command.QueueDeclare:
		return onQueue(c.VHost, c.Name)
	case *command.QueueDelete:
		return onQueue(c.VHost, c.Name)
	case *command.QueuePurge:
		return onQueue(c.VHost, c.Name)
	case *command.Consume:
		return onQueue(c.VHost, c.Queue)
	case *command.Get:
		return onQueue(c.VHost, c.Queue)
	case *command.MessageAction:
		return onQueue(c.VHost, c.Queue)
	case *command.Move:
		return onQueue(c.VHost, c.Queue)
	case *command.VHostDelete:
		return fmt.Sprintf("%s of vhost '%s'", name, c.Name)
	case *command.SessionOpen:
		return fmt.Sprintf("%s in vhost '%s'", name, c.VHost)
	case command.InVHost:
		return fmt.Sprintf("%s in vhost '%s'", name, c.In())
	}
	if m != nil {
		if consumers := m.ChannelConsumers(command.Owner{Epoch: epoch, Channel: command.ChannelOf(kind, payload)}, 1); len(consumers) > 0 {
			return onQueue(consumers[0].VHost, consumers[0].Queue)
		}
	}
	return name
}
