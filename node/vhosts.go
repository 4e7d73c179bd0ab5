package node

import (
	"context"
	"errors"
	"fmt"

	"warren/fsm"
	"warren/fsm/command"
	"warren/node/proposer"
)

// hasVHost reports whether a vhost exists. Before it returns false, this node catches up with the
// log, because another node may just have created the vhost.
func (n *Node) hasVHost(ctx context.Context, name string) bool {
	found := func() (ok bool) {
		n.replica.View(func(m *fsm.Machine) { ok = m.HasVHost(name) })
		return ok
	}
	if found() {
		return true
	}
	if err := n.linearize(ctx); err != nil {
		n.log.Warn("cannot create the vhost; another node may have done so", "vhost", name, "error", err)
	}
	return found()
}

// listened reports whether any queue may get the events of a vhost.
func (n *Node) listened(vhost string) (ok bool) {
	n.replica.View(func(m *fsm.Machine) { ok = m.EventsListened(vhost) })
	return ok
}

// admit asks the machine whether a connection may enter a vhost. It costs a log entry,
// and only when a limit is in force: see DESIGN.md.
func (n *Node) admit(ctx context.Context, lane *proposer.Lane, conn uint64, vhost, user string) (counted bool, err error) {
	n.replica.View(func(m *fsm.Machine) { counted = m.Counts(vhost, user) })
	for counted {
		r, err := (broker{n}).proposeIn(ctx, lane, &command.ConnectionOpen{Conn: conn, VHost: vhost, User: user})
		switch {
		case ctx.Err() != nil:
			return true, ctx.Err()
		case errors.Is(err, errNotApplied), errors.Is(err, errMaybeApplied), err == nil && r.Unseen != 0:
			continue // repeating it counts the connection once
		case err != nil:
			return true, err
		case r.Err != nil:
			return false, r.Err
		}
		return true, nil
	}
	return false, nil
}

// reviewSessions applies changes of users, vhosts and limits to the sessions. It runs on the apply
// goroutine, so it visits each session at most once for an entry, and wakes only affected ones.
func (n *Node) reviewSessions(effects []command.Effect) {
	var users, vhosts []string // that may have lost permissions; that were deleted
	limited := false
	for i := range effects {
		switch e := &effects[i]; e.Kind {
		case command.EffectAccess:
			n.guard.Changed()
			if e.Tag != "" {
				users = append(users, e.Tag)
			}
		case command.EffectVHostDeleted:
			vhosts = append(vhosts, e.Tag)
		case command.EffectLimited:
			limited = true
		case command.EffectFirstDrop:
			n.logFirstDrop(e)
		}
	}
	if len(users)+len(vhosts) == 0 && !limited {
		return
	}
	n.replica.View(func(m *fsm.Machine) { n.review(m, oneOf(users), oneOf(vhosts), limited) })
}

// oneOf returns a function that reports whether a name is in a list.
func oneOf(names []string) func(string) bool {
	set := make(map[string]bool, len(names))
	for _, name := range names {
		set[name] = true
	}
	return func(name string) bool { return set[name] }
}

// review closes the connections of deleted vhosts, with RabbitMQ's text, and has those of narrowed
// users check their access. With limited, it registers connections to which a limit applies. A
// client that has not entered a vhost is checked when it does.
func (n *Node) review(m *fsm.Machine, narrowed, vhostGone func(string) bool, limited bool) {
	n.mqttStatistics.Forget(vhostGone)
	for _, s := range n.sessions.List() {
		vhost, user := s.Place()
		if vhost == "" {
			continue
		}
		if narrowed(user) {
			s.AccessChanged()
		}
		if vhostGone(vhost) {
			s.Close(connectionForced, fmt.Sprintf("vhost '%s' is deleted", vhost))
		} else if limited && m.Counts(vhost, user) {
			s.Count()
		}
	}
}

// reviewAllSessions does what reviewSessions would have done for the entries that a snapshot
// replaced.
func (n *Node) reviewAllSessions(m *fsm.Machine) {
	n.review(m, func(string) bool { return true }, func(vhost string) bool { return !m.HasVHost(vhost) }, true)
}
