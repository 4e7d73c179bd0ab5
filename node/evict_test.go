package node

import (
	"context"
	"net"
	"testing"

	"warren/fsm/command"
	"warren/node/delivery"
	"warren/node/session"
)

type idleProposer struct{ session.Proposer }

func (idleProposer) SetOrigin(command.Origin) {}

// TestManySmallHoldersAreEvicted wants the vhost that holds the most to lose a connection, even if
// another vhost has the only large one.
func TestManySmallHoldersAreEvicted(t *testing.T) {
	n := &Node{sessions: delivery.NewRegistry[*session.Session]()}
	var all []*session.Session
	for id, vhost := range []string{"other", "tenant", "tenant", "tenant"} {
		near, far := net.Pipe()
		t.Cleanup(func() { _, _ = near.Close(), far.Close() })
		s := session.New(session.Config{Conn: far, Proposer: idleProposer{}, HasVHost: func(context.Context, string) bool { return true }})
		if _, refusal := s.Enter(t.Context(), "user", vhost, ""); refusal != nil {
			t.Fatal(refusal)
		}
		s.Hold(session.LeastHeld - id)
		n.sessions.Add(uint64(id), s)
		all = append(all, s)
	}
	n.evictOldest()
	if all[0].TakeRequests().Close != nil || all[1].TakeRequests().Close == nil {
		t.Error("the wrong connection was closed")
	}
}
