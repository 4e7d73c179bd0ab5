package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"warren/cluster/pulse"
)

// Raft's configuration says which nodes are members, and which of them vote. The leader changes it,
// one node at a time. A server's address in it is the node's id, so that a node may return at
// another address without a change.

// Calls about the configuration. Any member passes a request on to the leader, except methodMember.
const (
	methodJoin   = "cluster.join"   // node id → nothing
	methodMember = "cluster.member" // node id → isMember or noMember, from the leader
	methodRemove = "cluster.remove" // id or name → nothing, or the id of a leader that has handed over

	isMember, noMember = "1", "0"
)

// servers returns the latest configuration that this node knows.
func (c *Cluster) servers() []raft.Server {
	f := c.raftNow().GetConfiguration()
	if f.Error() != nil {
		return nil // it never fails, see hashicorp/raft
	}
	return f.Configuration().Servers
}

// server returns the entry of a node in the configuration.
func (c *Cluster) server(id string) (s raft.Server, ok bool) {
	servers := c.servers()
	if i := slices.IndexFunc(servers, func(s raft.Server) bool { return string(s.ID) == id }); i >= 0 {
		return servers[i], true
	}
	return s, false
}

// Voters returns the ids of the members that vote, sorted, as this node's log has them.
func (c *Cluster) Voters() []string { return votersOf(c.servers()) }

func votersOf(servers []raft.Server) (ids []string) {
	for _, s := range servers {
		if s.Suffrage == raft.Voter {
			ids = append(ids, string(s.ID))
		}
	}
	slices.Sort(ids)
	return ids
}

func (c *Cluster) isVoter(id string) bool { return slices.Contains(c.Voters(), id) }

// resolve returns the id of the member with the given id or name. If several members have the name,
// it takes the living one, or with alive false the dead one.
func (c *Cluster) resolve(idOrName string, alive bool) (string, error) {
	ids := c.named(idOrName)
	if len(ids) > 1 {
		ids = slices.DeleteFunc(ids, func(id string) bool { return c.members.Alive(id) != alive })
	}
	switch {
	case len(ids) == 1:
		return ids[0], nil
	case len(c.named(idOrName)) == 0:
		return "", fmt.Errorf("%w: %s", ErrNoSuchNode, idOrName)
	}
	return "", fmt.Errorf("%w: %s", ErrAmbiguous, strings.Join(c.named(idOrName), ", "))
}

// named returns the members with the given id or name.
func (c *Cluster) named(idOrName string) (ids []string) {
	for _, s := range c.servers() {
		id := string(s.ID)
		if id == idOrName {
			return []string{id}
		}
		if c.NameOf(id) == idOrName {
			ids = append(ids, id)
		}
	}
	return ids
}

// NameOf returns the name of a node, or its id if no name is known.
func (c *Cluster) NameOf(id string) string { return c.members.Name(id) }

// belongs is called when package formation has decided which cluster this node belongs to.
func (c *Cluster) belongs() {
	if err := c.bootstrap(); err != nil {
		c.log.Error("cannot initialize the log", "cluster", c.state.Cluster(), "error", err)
	}
	c.members.Belong(c.state.Cluster())
	c.wake()
}

// bootstrap writes the first configuration of a new cluster, which is the same on every founding
// node. Repeating it changes nothing.
func (c *Cluster) bootstrap() error {
	founders, written := c.state.Founders()
	if len(founders) == 0 || written {
		return nil
	}
	// Raft refuses if it has a state already, because another founding node was faster and leads.
	if err := c.raftNow().BootstrapCluster(firstConfiguration(founders)).Error(); err != nil && !errors.Is(err, raft.ErrCantBootstrap) {
		return err
	}
	// This state may be a vote only. Then the configuration comes from the leader.
	if last, err := c.store.Log.LastIndex(); err != nil || last == 0 {
		return err
	}
	return c.state.FoundersWritten()
}

// recordLog notes on disk that this node has a log. From then on it refuses to start without one,
// because it must not return under its old id after it has lost entries or votes.
func (c *Cluster) recordLog() error {
	if _, written := c.state.Founders(); written {
		return nil
	}
	return c.state.FoundersWritten()
}

// resumeBootstrap runs before Raft starts. Raft writes the first term, then the first entry, and
// refuses to bootstrap once there is a term. After a crash between both, a sole founder would never
// get that entry.
func (c *Cluster) resumeBootstrap(snapshot raft.SnapshotMeta) error {
	founders, written := c.state.Founders()
	last, _ := c.store.Log.LastIndex() // it never fails
	if len(founders) == 0 || written || max(last, snapshot.Index) > 0 || !c.store.Stable.Used() {
		return nil
	}
	return c.store.Log.StoreLog(&raft.Log{
		Index: 1, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(firstConfiguration(founders)),
	})
}

func firstConfiguration(founders []string) (conf raft.Configuration) {
	for _, id := range founders {
		conf.Servers = append(conf.Servers, raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(id)})
	}
	return conf
}

// onJoin adds a node to the configuration, without a vote at first.
func (c *Cluster) onJoin(ctx context.Context, _ string, payload []byte) ([]byte, error) {
	id := string(payload)
	if err := checkID(id); err != nil {
		return nil, err
	}
	if _, leads := c.leadingTerm(); !leads {
		return c.askLeader(ctx, methodJoin, payload)
	}
	return nil, c.reconfigure(ctx, func(conf *configuration) (change, error) {
		if conf.has(id) {
			return change{}, nil
		}
		return change{id, nonVoter}, nil
	})
}

// onMember answers whether a node is in the configuration.
func (c *Cluster) onMember(_ context.Context, _ string, payload []byte) ([]byte, error) {
	if err := c.verifyLeader(); err != nil {
		return nil, ErrNoLeader
	}
	// A removal counts once it is committed.
	if conf, settled := c.settled(); !settled || conf.has(string(payload)) {
		return []byte(isMember), nil
	}
	return []byte(noMember), nil
}

// Remove removes a node from the cluster for good, like rabbitmqctl forget_cluster_node. It works
// on any member, and takes an id or a name. If several nodes have the name, it removes the dead
// one. A running node, even this one, then fails with ErrRemoved; a leader first hands over.
//
// Errors are ErrNoSuchNode, ErrAmbiguous, ErrLastVoter, ErrQuorum if no majority would remain, and
// ErrNoLeader. After ErrNoLeader or a timeout the node may have been removed nevertheless.
func (c *Cluster) Remove(ctx context.Context, idOrName string) error {
	former, err := c.onRemove(ctx, c.cfg.ID, []byte(idOrName))
	for err == nil && len(former) > 0 {
		wait, cancel := context.WithTimeout(ctx, transferTime)
		for l := c.Leader(); !l.Known || l.ID == string(former); l = c.Leader() {
			if pulse.Pause(wait, configPoll); wait.Err() != nil {
				cancel()
				return ErrNoLeader
			}
		}
		cancel()
		former, err = c.onRemove(ctx, c.cfg.ID, former)
	}
	return err
}

// onRemove does not remove the leader, because the others would wait for an election. The leader
// hands over and returns its id. The caller then asks the successor: a removed node may stop before
// it has passed on the answer.
func (c *Cluster) onRemove(ctx context.Context, _ string, payload []byte) ([]byte, error) {
	if _, leads := c.leadingTerm(); !leads {
		return c.askLeader(ctx, methodRemove, payload)
	}
	var id string
	err := c.reconfigure(ctx, func(conf *configuration) (_ change, err error) {
		if id, err = c.resolveRemoval(conf, string(payload)); err != nil {
			return change{}, err
		}
		if id == c.cfg.ID { // the next leader removes it; a refusal should not cost a transfer
			return change{}, c.checkMajority(ctx, conf, change{id, nonMember})
		}
		return change{id, nonMember}, nil
	})
	switch {
	case err != nil:
		return nil, err
	case id == c.cfg.ID:
		if err := c.handOver(ctx); err != nil {
			return nil, fmt.Errorf("the leader must hand over before it is removed: %w", err)
		}
		return []byte(id), nil
	}
	return nil, nil
}

// nameReuse is how long after the removal of a node its name cannot remove another node.
const nameReuse = time.Hour

// resolveRemoval returns the id of the member to remove. After a replacement, an operator who gives
// the name probably means the old node, which the leader has already removed.
func (c *Cluster) resolveRemoval(conf *configuration, idOrName string) (string, error) {
	id, err := c.resolve(idOrName, false)
	if at, ok := conf.removed[idOrName]; ok && err == nil && id != idOrName && time.Since(at) < nameReuse && c.members.Alive(id) {
		return "", fmt.Errorf("%w: the old %s is already removed, and its running replacement has the id %s", ErrAmbiguous, idOrName, id)
	}
	return id, err
}

// askLeader takes a call to the leader.
func (c *Cluster) askLeader(ctx context.Context, method string, payload []byte) ([]byte, error) {
	l := c.Leader()
	if !l.Known || l.Self {
		return nil, ErrNoLeader
	}
	return c.members.Call(ctx, l.ID, method, payload)
}

// raftError turns Raft's errors into ours where we have one.
func raftError(err error) error {
	switch {
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipLost):
		return fmt.Errorf("%w: %w", ErrNoLeader, err)
	case errors.Is(err, raft.ErrRaftShutdown):
		return ErrClosed
	default:
		return err
	}
}
