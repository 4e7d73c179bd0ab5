package guard

import (
	"maps"
	"slices"
	"strings"

	"warren/fsm"
	"warren/fsm/access"
)

// Rules are what a user may do in a vhost. They never change; after a change of permissions there
// are new ones.
type Rules struct {
	g           *Guard
	user, vhost string
	id          uint64
	enter       bool
	impersonate bool
	all         bool      // everything is allowed
	patterns    *patterns // nil without a permission
	topics      map[string]*patterns
	personal    []access.TopicPermission // those with {client_id}; see For
	memory      int64                    // of the patterns that For has made
}

// Rules returns what a user may do in a vhost now.
func (g *Guard) Rules(user, vhost string) *Rules {
	version := g.Version() // before the lookup, so that the rules are never older than the version
	key := who{user, vhost}
	g.mu.Lock()
	if g.rulesOf != version || len(g.rules) >= maxRules {
		clear(g.rules)
		g.rulesOf = version
	}
	r := g.rules[key]
	g.mu.Unlock()
	if r != nil {
		return r
	}
	r = g.read(user, vhost)
	g.mu.Lock()
	if g.rulesOf == version {
		g.rules[key] = r
	}
	g.mu.Unlock()
	return r
}

func (g *Guard) read(user, vhost string) *Rules {
	r := &Rules{g: g, user: user, vhost: vhost}
	var p access.Permission
	var topics []access.TopicPermission
	g.cfg.View(func(m *fsm.Machine) {
		a := m.Access()
		u, _ := a.User(user)
		r.id = u.ID
		r.impersonate = slices.Contains(u.Tags, "impersonator")
		p, r.enter = a.Permission(user, vhost)
		topics = a.UserTopicPermissions(user)
		r.all = !a.Begun() && user == g.cfg.FirstUser
	})
	r.enter = r.enter || r.all
	if r.enter && !r.all {
		r.patterns = newPatterns(p.Configure, p.Write, p.Read)
	}
	expand := strings.NewReplacer("{username}", literal(user), "{vhost}", literal(vhost))
	for _, t := range topics {
		if t.VHost != vhost {
			continue
		}
		if r.topics == nil {
			r.topics = make(map[string]*patterns)
		}
		t.Write, t.Read = expand.Replace(t.Write), expand.Replace(t.Read)
		if strings.Contains(t.Write+t.Read, clientID) {
			r.personal = append(r.personal, t)
		}
		r.topics[t.Exchange] = newPatterns("", t.Write, t.Read)
	}
	return r
}

// clientID stands for the identifier of an MQTT client in topic permissions.
const clientID = "{client_id}"

const (
	// maxClientID is the longest identifier that replaces clientID, in bytes.
	maxClientID = 255
	// A compiled pattern takes about patternMemory, and patternByteMemory for each byte of its text.
	patternMemory, patternByteMemory = 1 << 10, 100
)

// Memory returns about how many bytes these rules do not share with other connections.
func (r *Rules) Memory() int64 { return r.memory }

// For returns what the user may do as an MQTT client with this identifier; empty: as no such
// client.
func (r *Rules) For(client string) *Rules {
	if client == "" || len(r.personal) == 0 {
		return r
	}
	own := *r
	own.topics = maps.Clone(r.topics)
	if len(client) > maxClientID {
		client = "#" // matches nothing
	}
	id := literal(client)
	for _, t := range r.personal {
		write, read := strings.ReplaceAll(t.Write, clientID, id), strings.ReplaceAll(t.Read, clientID, id)
		own.memory += int64(2*patternMemory + (len(write)+len(read))*patternByteMemory)
		own.topics[t.Exchange] = newPatterns("", write, read)
	}
	return &own
}

// patterns are those of one permission, by access.Right.
type patterns [3]lazyPattern

func newPatterns(configure, write, read string) *patterns {
	return &patterns{access.Configure: {text: configure}, access.Write: {text: write}, access.Read: {text: read}}
}

// User returns the id of the user, or 0 if the user does not exist. A new user of the same name has
// another id.
func (r *Rules) User() uint64 { return r.id }

// Enter reports whether the user may open connections to the vhost.
func (r *Rules) Enter() bool { return r.enter }

// Impersonates reports whether the user may publish in the name of others.
func (r *Rules) Impersonates() bool { return r.impersonate }

// Restricted reports whether there are topic permissions for an exchange.
func (r *Rules) Restricted(exchange string) bool { return r.topics[exchange] != nil }

// Allows reports whether the user has what is needed.
func (r *Rules) Allows(n *access.Need) bool {
	if r.all {
		return true
	}
	if n.Topic {
		return r.allowsTopic(n)
	}
	name := n.PatternName()
	if n.Right == access.Any {
		return r.has(access.Configure, name) || r.has(access.Write, name) || r.has(access.Read, name)
	}
	return r.has(n.Right, name)
}

func (r *Rules) has(right access.Right, name string) bool {
	return r.patterns != nil && r.patterns[right].fits(name)
}

// allowsTopic looks at the routing key. Only topic exchanges are asked about it.
func (r *Rules) allowsTopic(n *access.Need) bool {
	t := r.topics[n.Name]
	if t == nil {
		return true
	}
	if p := &t[n.Right]; p.get().all || !n.AnyKey && p.fits(n.Key) {
		return true
	}
	topic := false
	r.g.cfg.View(func(m *fsm.Machine) {
		x, ok := m.Exchange(r.vhost, n.Name)
		topic = ok && x.Type == "topic" || !ok && n.Forwarded // it may be declared later
	})
	return !topic
}
