package fsm

import (
	"warren/fsm/access"
	"warren/fsm/command"
	"warren/fsm/internal/encoding"
)

// Access returns users and permissions, read-only. Like the machine itself, it must not be used
// while Apply runs.
func (m *Machine) Access() *access.State { return m.access }

// applyToAccess carries out a command that changes users or permissions; false if cmd is none.
// Every node learns of a change.
func (m *Machine) applyToAccess(cmd command.Command, r *command.Result) bool {
	changed, known := true, false
	narrowed := "" // the user who may have lost permissions
	if c, ok := cmd.(*command.UserPut); ok {
		_, known = m.access.User(c.Name)
	}
	switch c := cmd.(type) {
	case *command.UserPut:
		r.Err = m.access.Put(c, &m.shared.Limits)
	case *command.UserDelete:
		narrowed = c.Name
		if r.Err = m.access.Delete(c.Name); r.Err == nil {
			delete(m.limits, c.Name)
		}
	case *command.PermissionSet:
		narrowed = c.User
		if r.Err = m.needVHost(c.VHost); r.Err == nil {
			r.Err = m.access.SetPermission(c)
		}
	case *command.PermissionClear:
		narrowed = c.User
		r.Err = m.access.ClearPermission(c)
	case *command.TopicPermissionSet:
		narrowed = c.User
		if r.Err = m.needVHost(c.VHost); r.Err == nil {
			r.Err = m.access.SetTopicPermission(c, &m.shared.Limits)
		}
	case *command.TopicPermissionClear:
		r.Err = m.access.ClearTopicPermission(c, m.shared.Meter)
	case *command.AccessInit:
		if r.Err = m.needVHost(c.VHost); r.Err == nil {
			changed, r.Err = m.access.Init(c)
		}
	default:
		return false
	}
	if changed && r.Err == nil {
		m.shared.Effect(command.Effect{Kind: command.EffectAccess, Tag: narrowed})
		m.accessEvent(cmd, known)
	}
	return true
}

func (m *Machine) needVHost(name string) *command.Error {
	if m.vhosts[name] == nil {
		return command.Refuse(command.NotFound, "virtual host '%s' does not exist", name)
	}
	return nil
}

func writeAccess(m *Machine, w *encoding.Writer) {
	if !m.access.Empty() {
		m.access.Write(w)
	}
}

func readAccess(l *loader, r *encoding.Reader) {
	l.access = access.Restore(r)
	if r.Err() == nil && l.access.Empty() {
		r.Fail("a section without users")
	}
	if r.Err() == nil {
		if err := l.access.Check(func(v string) bool { return l.vhosts[v] != nil }); err != nil {
			r.Fail("%v", err)
		}
	}
}
