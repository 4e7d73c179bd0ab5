package fsm

import (
	"warren/fsm/command"
	"warren/fsm/internal/shrink"
	"warren/fsm/internal/sorted"
	"warren/fsm/queue"
	"warren/fsm/vhost"
)

// defaultVHost is the vhost of a new cluster. Events of all vhosts are published there too.
const defaultVHost = "/"

// A listing is a vhost in the directory: its broker, and what operators set for it.
type listing struct {
	*vhost.VHost
	description string
	tags        []string
	protected   bool // from deletion
	limits      limits
	parameters  map[parameterKey]Parameter
	sessions    map[string]*session  // by client
	clients     sorted.Set[*session] // the same, by age
	connected   int                  // sessions whose clients are connected
	wills       retainedWills

	// Statistics since this replica has had the vhost; they are not state.
	maxConnected, expired int

	sessionsPeak shrink.Peak
}

// list adds a vhost to the directory.
func (s *state) list(name string) *listing {
	v := &listing{VHost: vhost.New(name, s.shared), description: firstDescription(name), parameters: make(map[parameterKey]Parameter), sessions: make(map[string]*session)}
	s.vhosts[name] = v
	return v
}

// firstDescription is the description of a new vhost.
func firstDescription(name string) string {
	if name == defaultVHost {
		return defaultDescription
	}
	return ""
}

// sortedVHosts returns the vhosts, sorted by name.
func (s *state) sortedVHosts() []*vhost.VHost {
	all := make([]*vhost.VHost, 0, len(s.vhosts))
	for _, name := range sorted.Keys(s.vhosts) {
		all = append(all, s.vhosts[name].VHost)
	}
	return all
}

// epochOf returns the epoch of an owner, or away; nil: it has ended, and its connections are closed.
func (s *state) epochOf(o command.Owner) *epoch {
	if o.Epoch == 0 {
		return s.away
	}
	if e := s.epochs[o.Epoch]; e != nil {
		return e
	}
	return s.closing[o.Epoch]
}

// channel returns a channel, nil if the machine holds nothing of it.
func (s *state) channel(of command.Owner) *queue.Channel {
	e := s.epochOf(of)
	if e == nil {
		return nil
	}
	return e.channel(of.Channel)
}

// owners returns the live epochs by number, the closing ones by number, and away.
func (s *state) owners() []*epoch {
	all := make([]*epoch, 0, len(s.epochs)+1)
	for _, number := range sorted.Keys(s.epochs) {
		all = append(all, s.epochs[number])
	}
	for _, number := range sorted.Keys(s.closing) {
		all = append(all, s.closing[number])
	}
	return append(all, s.away)
}
