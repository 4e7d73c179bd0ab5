package command

import "warren/protocol/wire"

// InVHost is a command on the queues and exchanges of one vhost.
type InVHost interface {
	Command
	In() string // name of the vhost
}

func (m *ExchangeDeclare) In() string { return m.VHost }
func (m *ExchangeDelete) In() string  { return m.VHost }
func (m *Binding) In() string         { return m.VHost }
func (m *QueueDeclare) In() string    { return m.VHost }
func (m *QueueDelete) In() string     { return m.VHost }
func (m *QueuePurge) In() string      { return m.VHost }
func (m *PolicyPut) In() string       { return m.VHost }
func (m *PolicyClear) In() string     { return m.VHost }
func (m *Consume) In() string         { return m.VHost }
func (m *Get) In() string             { return m.VHost }
func (m *Commit) In() string          { return m.VHost }
func (m *DelayedCancel) In() string   { return m.VHost }
func (m *MessageAction) In() string   { return m.VHost }
func (m *Move) In() string            { return m.VHost }
func (m *Emit) In() string            { return m.VHost }

// OnChannel is a command that names a channel.
type OnChannel interface {
	Command
	On() Channel
}

// On returns the channel itself. Commands that embed it implement OnChannel.
func (c Channel) On() Channel { return c }

// TableOf returns the field table of a command, or nil.
func TableOf(cmd Command) wire.Table {
	switch c := cmd.(type) {
	case *ExchangeDeclare:
		return c.Args
	case *QueueDeclare:
		return c.Args
	case *Bind:
		return c.Args
	case *Unbind:
		return c.Args
	case *Consume:
		return c.Args
	case *Move:
		return c.Headers
	case *PolicyPut:
		return c.Definition
	}
	return nil
}
