package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"warren/cluster"
	"warren/node/datadir"
	"warren/node/statefulset"
)

// See "In a StatefulSet" in DESIGN.md.

const (
	// setPoll is the time between two reads of the StatefulSet.
	setPoll = 2 * time.Second
	// maxStopDelay limits PrepareStop. The pod's grace period must be longer.
	maxStopDelay = 4 * time.Minute
)

// Removed reports whether a node has ended because its cluster has committed its removal.
func Removed(err error) bool { return errors.Is(err, cluster.ErrRemoved) }

// expectFromSet takes Expect from the StatefulSet. A member does not need it, and so starts even if
// Kubernetes does not answer.
func (cfg *Config) expectFromSet() error {
	if cfg.StatefulSet == nil || datadir.ClusterID(cfg.DataDir) != "" {
		return nil
	}
	founders, claim, err := cfg.StatefulSet.Founders(context.Background())
	if err != nil {
		return err
	}
	if claim != "" {
		cfg.Logger.Warn("this node can join a cluster but not form one, because a volume of a former pod may hold its data: "+
			"raise the replicas to use that volume, or delete its claim", "claim", claim)
	}
	if cfg.Expect = founders; founders == 1 && !cfg.StatefulSet.Surplus(cfg.NodeName, 1) {
		cfg.Join = nil
	}
	return nil
}

// followSet keeps the cluster at the size of the StatefulSet until ctx ends.
func (n *Node) followSet(ctx context.Context) {
	tick := time.NewTicker(setPoll)
	defer tick.Stop()
	var logged string
	for {
		if err := n.reconcileSet(ctx); err == nil {
			logged = ""
		} else if ctx.Err() == nil && err.Error() != logged {
			logged = err.Error()
			n.log.Warn("cannot follow the StatefulSet; retrying", "err", err)
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

func (n *Node) reconcileSet(ctx context.Context) error {
	set := n.cfg.StatefulSet
	if n.cluster.ID() == "" {
		founders, _, err := set.Founders(ctx)
		if err == nil && founders != n.cfg.Expect && n.cluster.ID() == "" {
			n.end(errors.New("the StatefulSet has changed before the cluster formed: exiting to restart with its new size"))
		}
		return err
	}
	// The size is read again before each removal, because one may take seconds.
	for {
		replicas, err := set.Replicas(ctx)
		if err != nil {
			return err
		}
		n.targetSize.Store(int64(replicas))
		members := n.cluster.Members()
		surplus := slices.DeleteFunc(slices.Clone(members), func(m cluster.Member) bool {
			return !m.Member || !set.Surplus(m.Name, replicas) && !superseded(m, members)
		})
		if len(surplus) == 0 || !n.cluster.IsLeader() {
			return nil
		}
		// Dead members go first, because the majority may need the running ones.
		m := surplus[max(0, slices.IndexFunc(surplus, func(m cluster.Member) bool { return !m.Alive }))]
		n.log.Info("removing a node that has no pod in the StatefulSet", "name", m.Name, "id", m.ID, "replicas", replicas)
		if err := n.cluster.Remove(ctx, m.ID); errors.Is(err, cluster.ErrNoSuchNode) {
			return nil // another change has removed it
		} else if err != nil {
			return fmt.Errorf("remove %s: %w", m.Name, err)
		}
	}
}

// superseded reports whether a member is dead, and another member runs in its pod. Package cluster
// leaves both if they ever ran at the same time, as they may after a pod was deleted by force.
func superseded(old cluster.Member, members []cluster.Member) bool {
	return !old.Alive && old.Name != "" &&
		slices.ContainsFunc(members, func(m cluster.Member) bool { return m.Member && m.Alive && m.Name == old.Name })
}

// awaitsVote reports whether this node is a pod that should vote and does not yet. Such a pod is
// not ready, so Kubernetes stops no other pod while the cluster lacks a voter.
func (n *Node) awaitsVote(members []cluster.Member) bool {
	if n.cfg.StatefulSet == nil {
		return false
	}
	others := 0
	for _, m := range members {
		switch {
		case m.Voter && m.Self:
			return false
		case m.Voter && m.Name != n.cfg.NodeName:
			others++
		}
	}
	return others < statefulset.MaxReplicas
}

// PrepareStop returns when the node of a StatefulSet can stop without harm to the cluster, or after
// maxStopDelay. Any other node returns at once. Call it before Close.
func (n *Node) PrepareStop() {
	if n.cfg.StatefulSet == nil || n.Diverged() {
		return
	}
	ctx, cancel := context.WithTimeout(n.running, maxStopDelay)
	defer cancel()
	for logged := ""; ; {
		waits := n.stopWaitsFor(ctx)
		if waits == "" {
			return
		}
		if waits != logged {
			logged = waits
			n.log.Info("delaying the stop", "waits_for", waits)
		}
		select {
		case <-time.After(setPoll / 2):
		case <-n.ended:
			return
		case <-ctx.Done():
			n.log.Warn("timed out, stopping anyway", "waited_for", waits)
			return
		}
	}
}

// stopWaitsFor returns what must happen before this node stops, or "".
func (n *Node) stopWaitsFor(ctx context.Context) string {
	set := n.cfg.StatefulSet
	replicas, err := set.Replicas(ctx)
	switch {
	// Uninstalling also deletes the Role, often before the pod asks.
	case errors.Is(err, statefulset.ErrNotFound), errors.Is(err, statefulset.ErrDenied), err == nil && replicas == 0, set.NamespaceEnds(ctx):
		n.log.Info("all pods are stopping: not waiting for a quorum", "err", err)
		return ""
	case err == nil && set.Surplus(n.cfg.NodeName, replicas):
		return "the leader to remove this node"
	}
	const quorum = "a quorum of the other nodes: "
	// Ask first, because other stopping nodes do not count this one during an attempt to drain.
	if reason := n.neededFor(ctx); reason != "" {
		return quorum + reason
	}
	if _, err := n.drain(ctx, drainRequest{}); err != nil {
		return quorum + err.Error()
	}
	return ""
}
