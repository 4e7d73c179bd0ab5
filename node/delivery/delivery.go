// Package delivery hands the output of log entries to the sessions of this node: a result to the
// session that proposed the command, an effect to the session of its consumer.
package delivery

import (
	"maps"
	"slices"
	"sync"

	"warren/fsm/command"
)

// A Session takes the effects on the channels of its connection, in log order. The apply goroutine
// calls Effect, so it must not block. The effect is valid during the call only; what it points to
// stays valid.
type Session interface {
	Effect(e *command.Effect)
}

// A Registry holds this node's sessions by the number of their connection. Any goroutine may call
// its methods, except Dispatch, which belongs to the apply goroutine.
type Registry[S Session] struct {
	mu       sync.RWMutex
	sessions map[uint64]S
}

// NewRegistry returns an empty registry.
func NewRegistry[S Session]() *Registry[S] {
	return &Registry[S]{sessions: make(map[uint64]S)}
}

// Add gives the effects of a connection to s.
func (g *Registry[S]) Add(conn uint64, s S) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.sessions[conn] = s
}

// Remove ends that. Effects that come later are dropped.
func (g *Registry[S]) Remove(conn uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.sessions, conn)
}

// Get returns the session of a connection, if there is one.
func (g *Registry[S]) Get(conn uint64) (S, bool) {
	g.mu.RLock()
	defer g.mu.RUnlock()
	s, ok := g.sessions[conn]
	return s, ok
}

// Len is the number of sessions.
func (g *Registry[S]) Len() int {
	g.mu.RLock()
	defer g.mu.RUnlock()
	return len(g.sessions)
}

// All returns the sessions of this moment, in no order.
func (g *Registry[S]) All() map[uint64]S {
	g.mu.RLock()
	defer g.mu.RUnlock()
	all := make(map[uint64]S, len(g.sessions))
	for n, s := range g.sessions {
		all[n] = s
	}
	return all
}

// List returns the sessions in any order. It is much cheaper than All.
func (g *Registry[S]) List() []S {
	g.mu.RLock()
	defer g.mu.RUnlock()
	return slices.AppendSeq(make([]S, 0, len(g.sessions)), maps.Values(g.sessions))
}

// Dispatch hands on the output of one log entry. For each command, it first passes the result to
// the waiter with the same index, then the command's effects to sessions of this epoch. waiters is
// empty if no result is for this node.
func (g *Registry[S]) Dispatch(epoch uint64, waiters []command.Waiter, results []command.Result, effects []command.Effect) {
	if len(waiters) == 0 && len(effects) == 0 {
		return
	}
	g.mu.RLock()
	defer g.mu.RUnlock()
	for i := range waiters {
		for len(effects) > 0 && effects[0].Command < i {
			g.deliver(epoch, &effects[0])
			effects = effects[1:]
		}
		if w := &waiters[i]; w.To != nil && i < len(results) {
			w.To.Result(w.Token, &results[i])
		}
	}
	for i := range effects {
		g.deliver(epoch, &effects[i])
	}
}

func (g *Registry[S]) deliver(epoch uint64, e *command.Effect) {
	switch e.Kind {
	case command.EffectDeliver, command.EffectCancel, command.EffectOverdue, command.EffectSessionTaken, command.EffectSessionWanted:
	default:
		return
	}
	if e.To.Epoch != epoch {
		return
	}
	if s, ok := g.sessions[e.To.Conn]; ok {
		s.Effect(e)
	}
}
