package node

import (
	"context"
	"maps"
	"slices"
	"time"

	"warren/cluster/events"
	"warren/node/calls"
)

// eventTimeout bounds how long a node tries to tell the others of an event.
const eventTimeout = 500 * time.Millisecond

// ownEvent adds an event about this node to its journal.
func (n *Node) ownEvent(kind events.Kind, detail string) events.Event {
	name := n.cfg.NodeName
	e := events.Event{Time: time.Now().UnixMilli(), Kind: kind, Node: name, NodeID: n.id, Detail: detail, SeenBy: []string{name}}
	n.journal.Add(e)
	return e
}

// announce records an event about this node here and on the other nodes, so that it outlives this
// node. It does not block.
func (n *Node) announce(kind events.Kind, detail string) {
	select {
	case n.announcements <- n.ownEvent(kind, detail):
	default: // this node's journal has it
	}
}

func (n *Node) sendAnnouncements(ctx context.Context) {
	for {
		select {
		case e := <-n.announcements:
			n.sendEvent(ctx, e)
		case <-ctx.Done():
			return
		}
	}
}

func (n *Node) sendEvent(ctx context.Context, e events.Event) {
	ctx, cancel := context.WithTimeout(ctx, eventTimeout)
	defer cancel()
	callAnnounce.AskEach(ctx, n.cluster, n.log, func(id string) (events.Event, bool) { return e, id != n.id && n.responsive(id) })
}

// announceStop tells the other nodes why they will lose this one.
func (n *Node) announceStop(ctx context.Context) {
	reason := ""
	if err := n.failed(); err != nil {
		reason = err.Error()
	}
	n.sendEvent(ctx, n.ownEvent(events.Stopping, reason))
}

// answerAnnounce records what another node reports about itself.
func (n *Node) answerAnnounce(_ context.Context, e events.Event) (none calls.None, err error) {
	n.journal.Add(e)
	if e.Kind == events.Stopping && e.Detail == "" { // a detail is the failure that stops the node
		n.cluster.ExpectStop(e.NodeID)
	}
	n.log.Info("cluster event", "event", e.Text())
	return none, nil
}

// responsive reports whether a call to a node is worth waiting for.
func (n *Node) responsive(id string) bool { return id == n.id || !n.cluster.IsSilent(id) }

// Events returns the history of the cluster from all nodes that answer, the newest event first.
func (b broker) Events(ctx context.Context) []events.Event {
	ctx, cancel := context.WithTimeout(ctx, statsTimeout)
	defer cancel()
	journals := callEvents.AskEach(ctx, b.cluster, b.log, func(id string) (calls.None, bool) { return calls.None{}, b.responsive(id) })
	var all [][]events.Event
	for _, id := range slices.Sorted(maps.Keys(journals)) { // a fixed order, so that all nodes answer alike
		all = append(all, journals[id])
	}
	return events.Merge(all...)
}
