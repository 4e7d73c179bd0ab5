package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"slices"

	"github.com/hashicorp/raft"

	"warren/cluster/members"
)

// A node joins without a vote, and the leader promotes it once it has caught up. If the node
// replaces members of the same name, the leader removes them first. So a replacement that votes is
// complete, and the operator may replace the next node. See DESIGN.md.

const (
	methodIntroduce = "cluster.introduce" // nothing → introduction
	methodDescribe  = "cluster.describe"  // node id → members.Node, without a name if it is unknown
)

// An introduction is what a non-voter tells the leader about itself.
type introduction struct {
	Name      string // gossip may not have brought it to the leader yet
	LastIndex uint64
	Met       []string // the members that this process has been connected to
}

// caughtUp is how many entries a node may lag and still get its vote. It has them before the next
// election needs them.
const caughtUp = 64

func (c *Cluster) onIntroduce(context.Context, string, []byte) ([]byte, error) {
	servers := c.servers()
	if len(servers) == 0 {
		return nil, errors.New("this node has no log yet")
	}
	if err := c.recordLog(); err != nil {
		return nil, err
	}
	intro := introduction{Name: c.cfg.Name, LastIndex: c.raftNow().LastIndex()}
	for _, s := range servers {
		if id := string(s.ID); c.judge.View(id).Process != 0 {
			intro.Met = append(intro.Met, id)
		}
	}
	return json.Marshal(intro)
}

// askIntroduction asks a non-voter about itself, and reports whether it has caught up.
func (c *Cluster) askIntroduction(ctx context.Context, id string) (intro introduction, ok bool) {
	ctx, cancel := context.WithTimeout(ctx, c.cfg.Timing.Dial)
	defer cancel()
	want := c.raftNow().CommitIndex()
	b, err := c.members.Call(ctx, id, methodIntroduce, nil)
	ok = err == nil && json.Unmarshal(b, &intro) == nil && intro.LastIndex+caughtUp >= want
	return intro, ok
}

// promote gives a vote to a member that has caught up, if MaxVoters allows. Only the leader calls
// it.
func (c *Cluster) promote(ctx context.Context, servers []raft.Server) {
	for _, s := range servers {
		id := string(s.ID)
		if s.Suffrage == raft.Voter || !c.members.Linked(id) {
			continue
		}
		if len(c.Voters()) >= c.cfg.MaxVoters && len(c.namesakes(id, c.NameOf(id))) == 0 {
			continue
		}
		intro, ok := c.askIntroduction(ctx, id)
		if !ok || !c.removeReplaced(ctx, id, intro) {
			continue
		}
		var ch change
		err := c.reconfigure(ctx, func(conf *configuration) (change, error) {
			if conf.has(id) && len(votersOf(conf.servers)) < c.cfg.MaxVoters {
				ch = change{id, voter}
			}
			return ch, nil
		})
		if err != nil {
			c.log.Warn("cannot make a node a voter", "peer", intro.Name, "error", err)
		} else if ch.id != "" {
			c.log.Info("node became a voter", "peer", intro.Name)
			return
		}
	}
}

// learnNames asks the other members about each member whose name this node lacks. Gossip does not
// bring the name of a node that died before this one joined.
func (c *Cluster) learnNames(ctx context.Context, ids []string) {
	for _, id := range ids {
		for _, asked := range ids {
			if n, _ := c.members.Node(id); n.Name != "" {
				break
			}
			if asked == c.cfg.ID || !c.members.Linked(asked) || c.IsSilent(asked) {
				continue
			}
			call, cancel := context.WithTimeout(ctx, c.cfg.Timing.Heartbeat)
			answer, err := c.members.Call(call, asked, methodDescribe, []byte(id))
			cancel()
			if n := (members.Node{ID: id}); err == nil && json.Unmarshal(answer, &n) == nil {
				c.members.Supplement(n)
			}
		}
	}
}

func (c *Cluster) onDescribe(_ context.Context, _ string, id []byte) ([]byte, error) {
	n, _ := c.members.Node(string(id))
	return json.Marshal(n)
}

// namesakes returns the members with a name, except one.
func (c *Cluster) namesakes(except, name string) (ids []string) {
	for _, s := range c.servers() {
		if id := string(s.ID); id != except && c.NameOf(id) == name {
			ids = append(ids, id)
		}
	}
	return ids
}

// removeReplaced removes the members that a non-voter replaces. It reports whether none is left.
//
// Nodes that have run at the same time only share a name, such as the name of their host. Then the
// non-voter replaces none of them.
func (c *Cluster) removeReplaced(ctx context.Context, id string, intro introduction) bool {
	old := c.namesakes(id, intro.Name)
	if slices.ContainsFunc(old, func(o string) bool { return slices.Contains(intro.Met, o) || c.answersNow(ctx, o) }) {
		return true
	}
	if slices.ContainsFunc(old, func(o string) bool { return !c.isLongSilent(o, id) }) {
		return false
	}
	for _, o := range old {
		var ch change
		err := c.reconfigure(ctx, func(conf *configuration) (change, error) {
			if !conf.has(id) {
				return ch, ErrNoSuchNode
			}
			if conf.has(o) {
				ch = change{o, nonMember}
			}
			return ch, nil
		})
		if err != nil {
			c.log.Warn("cannot remove a replaced node", "peer", intro.Name, "old_id", o, "error", err)
			return false
		}
		if ch.id != "" {
			c.log.Warn("removed a silent node: a new node of the same name replaces it", "peer", intro.Name, "old_id", o, "new_id", id)
		}
	}
	return true
}

// answersNow reports whether a node answers a call.
func (c *Cluster) answersNow(ctx context.Context, id string) bool {
	ctx, cancel := context.WithTimeout(ctx, c.cfg.Timing.Heartbeat)
	defer cancel()
	_, err := c.askPosition(ctx, id)
	return err == nil
}

// isLongSilent reports whether a member has been silent in both directions for NodeGrace. GoneGrace
// is enough if its process has ended and the replacement has its address.
//
// Every node watches every member, so a new leader does not start from zero, unless its process is
// new.
func (c *Cluster) isLongSilent(id, replacement string) bool {
	t, v := c.cfg.Timing, c.judge.View(id)
	old, _ := c.members.Node(id)
	next, _ := c.members.Node(replacement)
	return min(v.Unanswered, v.Unheard) >= t.NodeGrace || v.Gone && v.For >= t.GoneGrace && old.Addr == next.Addr
}
