package fsm

import (
	"slices"

	"warren/fsm/command"
	"warren/fsm/limit"
	"warren/fsm/vhost"
)

// defaultDescription is RabbitMQ's description of the first vhost of a cluster.
const defaultDescription = "Default virtual host"

// applyToVHosts carries out a command on vhosts, limits or counted connections; false if cmd is
// none.
func (m *Machine) applyToVHosts(e *epoch, cmd command.Command, r *command.Result) bool {
	switch c := cmd.(type) {
	case *command.VHostPut:
		r.Err = m.putVHost(c)
	case *command.VHostDelete:
		r.Err = m.deleteVHost(c.Name)
	case *command.VHostLimits:
		r.Err = m.limitVHost(c)
	case *command.UserLimits:
		r.Err = m.limitUser(c)
	case *command.ConnectionOpen:
		r.Err = m.openConnection(e, c)
	case *command.ChannelOpen:
		r.Err = m.openChannel(e, c.Channel)
	case *command.Seed:
		m.seedVHost(c)
	default:
		return false
	}
	return true
}

func errVHostMissing(name string) *command.Error {
	return command.Refuse(command.NotFound, "Virtual host '%s' does not exist", name)
}

// KnownQueueType reports whether queues can be of a type.
func KnownQueueType(name string) bool { return vhost.KnownQueueType(name) }

// knownDefaultType reports whether a vhost can have a default queue type; "": none.
func knownDefaultType(name string) bool { return name == "" || vhost.KnownQueueType(name) }

func (m *Machine) putVHost(c *command.VHostPut) *command.Error {
	v := m.vhosts[c.Name]
	switch {
	case c.Name == "":
		return command.Refuse(command.PreconditionFailed, "the name of a virtual host is empty")
	case v == nil && c.IfThere:
		return errVHostMissing(c.Name)
	case v != nil && c.IfMissing:
		return nil
	case c.SetType && !knownDefaultType(c.DefaultType):
		return command.Refuse(command.PreconditionFailed, "Unsupported default queue type '%s'", c.DefaultType)
	case v == nil && int64(len(m.vhosts)) >= m.shared.Limits[limit.VHosts]:
		return m.shared.Limits.Exceeded(limit.VHosts, "another vhost")
	case v == nil:
		v = m.list(c.Name)
		m.shared.Happened(c.Name, "vhost.created", "name", c.Name)
	}
	if c.SetDescription {
		v.description = c.Description
	}
	if c.SetTags {
		v.tags = slices.Clone(c.Tags)
	}
	if c.SetType {
		v.DefaultType = c.DefaultType
	}
	if c.SetProtected {
		v.protected = c.Protected
	}
	return nil
}

func (m *Machine) deleteVHost(name string) *command.Error {
	v := m.vhosts[name]
	if v == nil {
		return errVHostMissing(name)
	}
	if v.protected {
		return command.Refuse(command.PreconditionFailed, "Refusing to delete virtual host '%s' because it is protected from deletion", name)
	}
	m.dropVHost(v)
	return nil
}

// dropVHost starts to delete a vhost.
func (m *Machine) dropVHost(v *listing) { v.Start(vhost.Job{Kind: vhost.DeleteVHost}) }

// Unlist implements vhost.Callbacks. It deletes the vhost's permissions too. The nodes close the
// connections to it.
func (m *callbacks) Unlist(name string) {
	m.vhosts[name].Account.Close()
	delete(m.vhosts, name)
	m.parameterChanges++
	if m.access.DeleteVHost(name, m.shared.Meter) {
		m.shared.Effect(command.Effect{Kind: command.EffectAccess})
	}
	m.shared.Effect(command.Effect{Kind: command.EffectVHostDeleted, Tag: name})
	m.shared.Happened(name, "vhost.deleted", "name", name)
}

// seedVHost creates the first vhost of a new cluster, and deletes "/" unless it was used.
func (m *Machine) seedVHost(c *command.Seed) {
	if m.seeded {
		return
	}
	m.seeded = true
	if c.VHost == "" || m.vhosts[c.VHost] != nil {
		return
	}
	m.list(c.VHost).description = defaultDescription
	if v := m.vhosts[defaultVHost]; v != nil && v.Untouched() && len(v.limits) == 0 && len(v.parameters) == 0 {
		m.unbounded(func() { m.dropVHost(v) }) // it is empty
	}
}

func errNoVHost(name string) *command.Error {
	return command.Refuse(command.NotAllowed, "vhost '%s' not found", name)
}
