// Package formation makes new nodes into one cluster, or lets a new node find the cluster to join.
// DESIGN.md of package cluster describes the protocol, and why no node ends up in two clusters.
package formation

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	mrand "math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"warren/cluster/members"
	"warren/cluster/pulse"
)

// Methods that every node answers, also before it is a member. The payload is an attempt.
const (
	methodPromise = "form.promise" // → nothing; an error is a refusal
	methodFounded = "form.founded" // → nothing
	methodOutcome = "form.outcome" // → one of the outcomes
)

// What a node knows of an attempt.
const (
	outcomeUnknown = "unknown"
	outcomeOpen    = "open"
	outcomeAborted = "aborted" // for good
	outcomeFounded = "founded"
)

// Config describes a node without a cluster.
type Config struct {
	Node   string   // id
	Expect int      // how many nodes found a cluster together
	Join   []string // addresses of other nodes, for messages; if there are none, the node may start alone
	Retry  time.Duration

	// Belongs is called once the node belongs to a cluster. A coordinator tells the others only after
	// it has returned.
	Belongs func()
	// Wake is called when Step has something to do.
	Wake   func()
	Logger *slog.Logger
}

// Formation takes a new node into a cluster.
type Formation struct {
	Config
	state *State
	nodes *members.Members
	turn  sync.Mutex // one step at a time
}

// New returns the formation of a node. Call Step until the node belongs to a cluster.
func New(cfg Config, state *State, nodes *members.Members) *Formation {
	return &Formation{Config: cfg, state: state, nodes: nodes}
}

// names lists nodes by name.
func (f *Formation) names(ids []string) string {
	var names []string
	for _, id := range ids {
		names = append(names, f.nodes.Name(id))
	}
	slices.Sort(names)
	return strings.Join(names, ", ")
}

// Handlers answer other nodes, also those without a cluster.
func (f *Formation) Handlers() map[string]members.Handler {
	return map[string]members.Handler{
		methodPromise: answering(f.promise),
		methodFounded: answering(func(_ string, a *attempt) (string, error) { return "", f.fulfil(a) }),
		methodOutcome: answering(f.outcome),
	}
}

func answering(f func(from string, a *attempt) (string, error)) members.Handler {
	return func(_ context.Context, from string, payload []byte) ([]byte, error) {
		var a attempt
		if err := json.Unmarshal(payload, &a); err != nil {
			return nil, fmt.Errorf("attempt to found a cluster: %w", err)
		}
		if a.Cluster == "" || len(a.Cluster) > 64 || a.Coordinator == "" || len(a.Nodes) == 0 || len(a.Nodes) > 1000 {
			return nil, errors.New("attempt to found a cluster: incomplete")
		}
		answer, err := f(from, &a)
		return []byte(answer), err
	}
}

// Step takes the next step of a node that belongs to no cluster. It returns what the node waits
// for. founded means that the node has just founded a cluster, in which no other node can lead yet.
func (f *Formation) Step(ctx context.Context) (waits string, founded bool) {
	f.turn.Lock()
	defer f.turn.Unlock()
	now := f.state.get()
	switch {
	case now.Attempt != nil:
		// Step ends each attempt that it begins: this one is left over from a killed process.
		f.abort(now.Attempt)
		return "", false
	case now.Promise != nil:
		return f.askOutcome(ctx, now.Promise), false
	case f.Expect <= 1 && len(f.Join) == 0:
		return "", f.found(&attempt{Cluster: newID(), Coordinator: f.Node, Nodes: []string{f.Node}})
	}
	fresh, clusters := f.seen()
	switch {
	case len(clusters) > 1:
		return "nodes of several clusters (" + strings.Join(clusters, ", ") + ") are in sight: join only one", false
	case len(clusters) == 1:
		f.adopt(clusters[0])
		return "", false
	case f.Expect <= 1:
		return "a cluster to join: none is in sight at " + strings.Join(f.Join, ", "), false
	case len(fresh) < f.Expect:
		return fmt.Sprintf("%d more node(s) with --expect %d to form a cluster", f.Expect-len(fresh), f.Expect), false
	case fresh[0] != f.Node:
		return "node " + f.nodes.Name(fresh[0]) + " to form the cluster", false
	}
	return f.coordinate(ctx, fresh[:f.Expect])
}

// seen returns the new nodes that expect as many nodes as this one, sorted, this one included, and
// the clusters of all other nodes.
func (f *Formation) seen() (fresh, clusters []string) {
	for _, n := range f.nodes.Seen() {
		switch {
		case n.ID == f.Node, n.Cluster == "" && n.Expect == f.Expect:
			fresh = append(fresh, n.ID)
		case n.Cluster != "" && !slices.Contains(clusters, n.Cluster):
			clusters = append(clusters, n.Cluster)
		}
	}
	slices.Sort(fresh)
	return fresh, clusters
}

// Coordinate is a Step that tries to found a cluster of the given nodes. For tests.
func (f *Formation) Coordinate(ctx context.Context, nodes []string) {
	f.turn.Lock()
	defer f.turn.Unlock()
	f.coordinate(ctx, nodes)
}

// coordinate tries to found a cluster of the given nodes, after all of them have promised to take
// part. The decision is one write to this node's disk.
func (f *Formation) coordinate(ctx context.Context, nodes []string) (waits string, founded bool) {
	a := &attempt{Cluster: newID(), Coordinator: f.Node, Nodes: slices.Clone(nodes)}
	err := f.state.change(func(s *saved) error {
		if s.Cluster != "" || s.Promise != nil || s.Attempt != nil {
			return errBusy
		}
		s.Attempt = a.clone()
		return nil
	})
	if err != nil {
		f.Logger.Debug("cannot form a cluster yet", "error", err)
		return "", false
	}
	f.Logger.Debug("forming a cluster", "cluster", a.Cluster, "nodes", a.Nodes)
	if _, err := f.askAll(ctx, a, methodPromise); err != nil {
		f.abort(a)
		// Another node may coordinate too, because it sees others: do not collide again.
		pulse.Pause(ctx, mrand.N(f.Retry))
		return "all of " + f.names(nodes) + " to agree to form a cluster: " + err.Error(), false
	}
	if !f.found(a) {
		return "", false
	}
	if _, err := f.askAll(ctx, a, methodFounded); err != nil {
		f.Logger.Info("some nodes don't know yet that the cluster is formed, they will ask", "error", err)
	}
	return "", true
}

// askAll calls all other nodes of an attempt at the same time. Answers have the order of the nodes.
func (f *Formation) askAll(ctx context.Context, a *attempt, method string) (answers []string, err error) {
	payload, err := json.Marshal(a)
	if err != nil {
		return nil, err
	}
	answers, errs := make([]string, len(a.Nodes)), make([]error, len(a.Nodes))
	var wg sync.WaitGroup
	for i, id := range a.Nodes {
		if id == f.Node {
			continue
		}
		wg.Go(func() {
			answer, err := f.nodes.Call(ctx, id, method, payload)
			answers[i], errs[i] = string(answer), err
		})
	}
	wg.Wait()
	return answers, errors.Join(errs...)
}

// abort ends an attempt of this node for good. Nodes that promised to take part learn it when they
// ask, because only the disk counts.
func (f *Formation) abort(a *attempt) {
	err := f.state.change(func(s *saved) error {
		if s.Attempt != nil && s.Attempt.Cluster == a.Cluster {
			s.Attempt = nil
		}
		return nil
	})
	if err != nil {
		f.Logger.Error("cannot abandon forming a cluster", "error", err)
		return
	}
	f.Logger.Info("abandoned forming a cluster", "cluster", a.Cluster)
}

// found makes the decision: from here on the cluster exists. It reports whether this was possible.
func (f *Formation) found(a *attempt) bool {
	err := f.state.change(func(s *saved) error {
		if s.Cluster != "" || (len(a.Nodes) > 1 && (s.Attempt == nil || s.Attempt.Cluster != a.Cluster)) {
			return errBusy
		}
		s.Cluster, s.Voters, s.Attempt = a.Cluster, slices.Clone(a.Nodes), nil
		return nil
	})
	if err != nil {
		f.Logger.Error("cannot form the cluster", "cluster", a.Cluster, "error", err)
		return false
	}
	f.Logger.Info("cluster formed", "cluster", a.Cluster, "nodes", f.names(a.Nodes))
	f.Belongs()
	return true
}

// errBusy refuses a promise or decision that contradicts the node's state.
var errBusy = errors.New("node is promised or belongs to a cluster")

// promise answers a coordinator.
func (f *Formation) promise(from string, a *attempt) (string, error) {
	if a.Coordinator != from || !slices.Contains(a.Nodes, f.Node) || len(a.Nodes) != f.Expect {
		return "", fmt.Errorf("node %s expects %d nodes, asked to be one of %v", f.Node, f.Expect, a.Nodes)
	}
	if _, clusters := f.seen(); len(clusters) > 0 {
		return "", fmt.Errorf("node %s sees cluster %s, which exists already", f.Node, clusters[0])
	}
	err := f.state.change(func(s *saved) error {
		if s.Cluster != "" || s.Attempt != nil || (s.Promise != nil && s.Promise.Cluster != a.Cluster) {
			return errBusy
		}
		s.Promise = a.clone()
		return nil
	})
	if err != nil {
		return "", err
	}
	f.Logger.Debug("agreed to form a cluster", "cluster", a.Cluster, "coordinator", a.Coordinator)
	f.Wake()
	return "", nil
}

// fulfil makes this node a founding member, as it promised.
func (f *Formation) fulfil(a *attempt) error {
	changed := false
	err := f.state.change(func(s *saved) error {
		if s.Cluster == a.Cluster {
			return nil
		}
		if s.Cluster != "" || s.Promise == nil || s.Promise.Cluster != a.Cluster {
			return errBusy
		}
		s.Cluster, s.Voters, s.Promise = a.Cluster, s.Promise.Nodes, nil
		changed = true
		return nil
	})
	if err != nil || !changed {
		return err
	}
	f.Logger.Info("member of the new cluster", "cluster", a.Cluster, "nodes", f.names(a.Nodes))
	f.Belongs()
	return nil
}

// outcome says what this node knows of an attempt.
func (f *Formation) outcome(_ string, a *attempt) (string, error) {
	now := f.state.get()
	switch {
	case now.Cluster == a.Cluster:
		return outcomeFounded, nil
	case now.Attempt != nil && now.Attempt.Cluster == a.Cluster:
		return outcomeOpen, nil
	case a.Coordinator == f.Node:
		// An attempt of this node is on its disk from before the first request until the end.
		return outcomeAborted, nil
	}
	return outcomeUnknown, nil
}

// askOutcome asks what became of the cluster that this node promised to form. Only the coordinator
// can release it from the promise.
func (f *Formation) askOutcome(ctx context.Context, a *attempt) (waits string) {
	ctx, cancel := context.WithTimeout(ctx, outcomeTime)
	defer cancel()
	outcomes, _ := f.askAll(ctx, a, methodOutcome) // some nodes may be down
	switch at := slices.Index(a.Nodes, a.Coordinator); {
	case slices.Contains(outcomes, outcomeFounded):
		if err := f.fulfil(a); err != nil {
			f.Logger.Error("cannot become a member of the new cluster", "cluster", a.Cluster, "error", err)
		}
		return ""
	case at >= 0 && outcomes[at] == outcomeAborted:
		f.release(a)
		return ""
	}
	return "node " + f.nodes.Name(a.Coordinator) + ", with which this node agreed to form cluster " + a.Cluster
}

// outcomeTime limits how long a node that is down delays the others' answers.
const outcomeTime = 2 * time.Second

func (f *Formation) release(a *attempt) {
	err := f.state.change(func(s *saved) error {
		if s.Promise != nil && s.Promise.Cluster == a.Cluster {
			s.Promise = nil
		}
		return nil
	})
	if err != nil {
		f.Logger.Error("cannot withdraw from forming a cluster", "cluster", a.Cluster, "error", err)
		return
	}
	f.Logger.Info("coordinator abandoned forming a cluster", "cluster", a.Cluster, "coordinator", f.nodes.Name(a.Coordinator))
	f.Wake()
}

// adopt lets a new node belong to an existing cluster. It is a member once the leader has added it.
func (f *Formation) adopt(cluster string) {
	err := f.state.change(func(s *saved) error {
		if s.Cluster != "" || s.Promise != nil || s.Attempt != nil {
			return errBusy
		}
		s.Cluster = cluster
		return nil
	})
	if err != nil {
		f.Logger.Debug("cannot join yet", "error", err)
		return
	}
	f.Logger.Info("joining a cluster", "cluster", cluster)
	f.Belongs()
}

func newID() string {
	var b [12]byte
	_, _ = rand.Read(b[:]) // never fails, see crypto/rand
	return hex.EncodeToString(b[:])
}
