package session

import (
	"warren/fsm/access"
	"warren/fsm/command"
)

// Access says what users may do. Any goroutine may call its methods.
type Access interface {
	// Version changes with each change of users or permissions.
	Version() uint64
	// Rules returns what a user may do in a vhost. client replaces {client_id} in topic
	// permissions.
	Rules(user, vhost, client string) Rules
}

// Rules are what a user may do in a vhost (see guard.Rules). They do not change.
type Rules interface {
	User() uint64                    // the user's id; 0: unknown user
	Enter() bool                     // the user may open a connection to the vhost
	Allows(n *access.Need) bool      // the user has the permission
	Impersonates() bool              // the user may publish in the name of others
	Restricted(exchange string) bool // the exchange has topic permissions for the user
	Memory() int64                   // bytes that only this connection's rules take
}

// maxGranted is how many granted permissions a connection remembers.
const maxGranted = 64

// Permissions are what the user of a connection may do. They remember granted ones until users or
// permissions change anywhere. So a change applies to the next command, and a repeated command
// costs a comparison of versions and a map lookup.
type Permissions struct {
	Client string // an MQTT client's identifier, set before Enter

	from        Access // nil: everything is allowed
	user, vhost string
	id          uint64 // of the user; 0: the node did not know the user at login
	version     uint64
	rules       Rules
	granted     map[access.Need]struct{}
	needs       []access.Need
}

// begin looks up the rules of a user for a vhost, and reports whether the user may enter it.
func (p *Permissions) begin(from Access, user, vhost string) bool {
	p.from, p.user, p.vhost = from, user, vhost
	if from == nil {
		return true
	}
	p.refresh()
	p.id = p.rules.User()
	return p.rules.Enter()
}

// refresh replaces rules that are older than the last change.
func (p *Permissions) refresh() {
	if v := p.from.Version(); v != p.version {
		p.version, p.rules = v, p.from.Rules(p.user, p.vhost, p.Client)
		clear(p.granted)
	}
}

// UserDeleted reports whether the user has been deleted.
func (p *Permissions) UserDeleted() bool {
	if p.from == nil {
		return false
	}
	p.refresh()
	if p.id == 0 {
		p.id = p.rules.User()
	}
	return p.rules.User() != p.id
}

// Impersonates reports whether the user may publish in the name of others
// (https://www.rabbitmq.com/docs/validated-user-id).
func (p *Permissions) Impersonates() bool {
	if p.from == nil {
		return false
	}
	p.refresh()
	return p.rules.Impersonates()
}

// Enter reports whether the user may still be in the vhost.
func (p *Permissions) Enter() bool {
	if p.from == nil {
		return true
	}
	p.refresh()
	return p.rules.Enter()
}

// Check returns the refusal of a command, or nil if the user may do it.
func (p *Permissions) Check(cmd command.Command) *command.Error {
	if p.from == nil {
		return nil
	}
	p.refresh()
	p.needs = access.Needs(p.needs[:0], cmd)
	if cap(p.needs) > maxGranted {
		defer func() { p.needs = nil }() // a message may have very many further keys
	}
	for i := range p.needs {
		if n := &p.needs[i]; !p.has(n) {
			return n.Refusal(p.user, p.vhost)
		}
	}
	return nil
}

// Trim releases memory, for a client that will not need further permissions soon.
func (p *Permissions) Trim() { p.granted, p.needs = nil, nil }

func (p *Permissions) has(n *access.Need) bool {
	if _, ok := p.granted[*n]; ok {
		return true
	}
	if !p.rules.Allows(n) {
		return false
	}
	if n.Topic {
		return true // another exchange may have that name the next time
	}
	if p.granted == nil {
		p.granted = make(map[access.Need]struct{})
	} else if len(p.granted) >= maxGranted {
		clear(p.granted)
	}
	p.granted[*n] = struct{}{}
	return true
}

// writable is an exchange to which a channel may publish with any routing key, at a version of the
// permissions.
type writable struct {
	version  uint64
	exchange string
}

// MayPublish returns the refusal of a publish, or nil. It costs a few comparisons if the last
// publish had the same exchange, and this has no topic permissions.
func (ch *Channel) MayPublish(exchange, key []byte) *command.Error {
	if err := ch.Session.Reserved(exchange, key); err != nil {
		return err
	}
	p := &ch.Session.Permissions
	if p.from == nil || ch.writable.version == p.from.Version() && ch.writable.exchange == string(exchange) {
		return nil
	}
	if err := p.Check(&command.Publish{Exchange: exchange, Key: key}); err != nil {
		return err
	}
	ch.writable = writable{}
	if name := string(exchange); !p.rules.Restricted(name) {
		ch.writable = writable{version: p.version, exchange: name}
	}
	return nil
}
