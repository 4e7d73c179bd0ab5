package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"warren/cluster/events"
	"warren/node/calls"
)

// drainReason is RabbitMQ's text for clients of a node that is drained, with 320.
const drainReason = "Node was put into maintenance mode"

const (
	// drainTransfer bounds the wait for another leader, and drainClients the wait for clients to
	// disconnect.
	drainTransfer = 3 * time.Second
	drainClients  = 5 * time.Second
	drainPoll     = 5 * time.Millisecond
)

// maintenance is whether a node serves clients.
type maintenance uint8

const (
	inService maintenance = iota
	draining              // it asks whether it may: others count it out already
	drained
)

// A drainRequest takes a node out of service.
type drainRequest struct {
	Force bool `json:"force,omitempty"` // also if the other nodes would lose quorum
}

func (n *Node) maintenance() maintenance {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.service
}

func (n *Node) setMaintenance(m maintenance) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.service = m
}

// drain takes this node out of service: it hands over leadership, refuses new clients and closes
// all connections, whose number it returns. The node still votes and answers over HTTP. A restart
// ends the drain.
func (n *Node) drain(ctx context.Context, r drainRequest) (closed int, err error) {
	n.draining.Lock()
	defer n.draining.Unlock()
	if n.maintenance() == drained {
		return 0, nil
	}
	// Mark this node first: if two nodes are drained at once, at least one sees that the other is
	// leaving.
	n.setMaintenance(draining)
	if !r.Force {
		if reason := n.neededFor(ctx); reason != "" {
			n.setMaintenance(inService)
			return 0, errors.New(reason)
		}
	}
	n.log.Warn("draining this node", "forced", r.Force)
	n.announce(events.Drained, "")
	n.setMaintenance(drained)
	if err := n.updateListeners(); err != nil {
		n.log.Warn("cannot refuse clients", "error", err)
	}
	// Leadership first: clients of other nodes continue while ours disconnect.
	n.cluster.SetDrained(true)
	if n.cluster.IsLeader() {
		tctx, cancel := context.WithTimeout(ctx, drainTransfer)
		if err := n.cluster.TransferLeadership(tctx, ""); err != nil {
			n.log.Warn("leadership not handed over yet, retrying", "err", err)
		}
		cancel()
	}
	closed = n.sendAway(ctx)
	n.log.Warn("node drained, it may be stopped now", "connections_closed", closed)
	return closed, nil
}

// neededFor returns why the cluster needs this node, or "" if it does not.
func (n *Node) neededFor(ctx context.Context) string {
	info := broker{n}.Cluster(ctx)
	return info.WithoutNode(broker{n}.NodeStats(ctx), n.id)
}

// sendAway closes all connections and waits until they have ended, so that unacknowledged messages
// are on their way back to the queues.
func (n *Node) sendAway(ctx context.Context) int {
	ctx, cancel := context.WithTimeout(ctx, drainClients)
	defer cancel()
	all := n.sessions.All()
	for _, s := range all {
		s.ShutDown(connectionForced, drainReason)
	}
	for n.sessions.Len() > 0 {
		select {
		case <-time.After(drainPoll):
		case <-ctx.Done():
			n.log.Warn("clients are slow to disconnect", "connections", n.sessions.Len())
			return len(all)
		}
	}
	return len(all)
}

// revive returns this node to service.
func (n *Node) revive(context.Context, calls.None) (none calls.None, err error) {
	n.draining.Lock()
	defer n.draining.Unlock()
	if n.maintenance() == inService {
		return none, nil
	}
	n.setMaintenance(inService)
	if err := n.updateListeners(); err != nil {
		n.setMaintenance(drained)
		err = errors.Join(err, n.updateListeners())
		return none, fmt.Errorf("the node stays drained: %w; free the port, or restart the node", err)
	}
	n.cluster.SetDrained(false)
	n.announce(events.Revived, "")
	n.log.Info("maintenance ended, serving clients")
	return none, nil
}
