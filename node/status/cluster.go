// Package status has what a node says of itself, its clients and its cluster: to the other nodes,
// to the HTTP API, and to Prometheus. The JSON names are RabbitMQ's where it has the same thing.
// Sizes are bytes.
package status

import (
	"cmp"
	"fmt"
	"strings"
)

// Cluster is the cluster as one node sees it.
type Cluster struct {
	Name          string   `json:"name"`
	ID            string   `json:"cluster_id"` // never changes; empty before the node belongs to a cluster
	Node          string   `json:"node"`       // name of the node that answers
	NodeID        string   `json:"id"`         // its id
	Leader        string   `json:"leader"`     // name of the leader, empty when none is known
	State         string   `json:"raft_state"`
	Term          uint64   `json:"raft_term"`
	CommitIndex   uint64   `json:"raft_commit_index"`
	AppliedIndex  uint64   `json:"raft_applied_index"`
	LastIndex     uint64   `json:"raft_last_index"`
	SnapshotIndex uint64   `json:"raft_snapshot_index"`
	Members       []Member `json:"members"`

	// HasLeader says that this node leads a majority, or hears from a leader. Leader may name a node
	// for some seconds longer.
	HasLeader bool `json:"has_leader"`
	// Alarms of all nodes. Publishers are blocked while there is one.
	Alarms []Alarm `json:"alarms"`
	// BeingDrained says that the node is in maintenance mode: it is well, and takes no clients.
	BeingDrained bool `json:"being_drained"`
	// Serving says that the node accepts AMQP clients.
	Serving bool `json:"serving"`
	// Waiting says what the node waits for before it can serve; may be empty.
	Waiting string `json:"waiting,omitempty"`
	// Diverged names the other members that have diverged, or whose history differs from this node's.
	Diverged []string `json:"diverged,omitempty"`
	// Clock compares the clocks with each other and with the cluster's time.
	Clock Clock `json:"clock"`
	// Warnings say what to correct though the node may serve clients.
	Warnings []string `json:"warnings,omitempty"`
}

// Member is a node of the cluster.
type Member struct {
	ID          string `json:"id"`
	Name        string `json:"name"`
	ClusterAddr string `json:"cluster_address"`
	AMQPAddr    string `json:"amqp_address"`
	HTTPAddr    string `json:"http_address"`
	Version     string `json:"version"`
	Voter       bool   `json:"raft_voter"`
	Leader      bool   `json:"raft_leader"`
	Running     bool   `json:"running"`
	// BeingDrained says that the node is in maintenance mode.
	BeingDrained bool `json:"being_drained"`
	// Problem says why the node that answers and this member do not reach each other, and what to do.
	// It is empty if the member's process has ended.
	Problem string `json:"problem,omitempty"`
}

// Alarm is a resource that a node has run low on, in the form of RabbitMQ's health checks
// (rabbit_alarm:format_as_map).
type Alarm struct {
	Node     string `json:"node"`     // its name
	Resource string `json:"resource"` // memory or disk
	// The vhost that holds most of the resource, and its largest queue, if they are known. Only users
	// who may see all vhosts get them.
	VHost string `json:"vhost,omitempty"`
	Queue string `json:"queue,omitempty"`
}

// Voters returns the members with a vote.
func (c *Cluster) Voters() []Member {
	var some []Member
	for _, m := range c.Members {
		if m.Voter {
			some = append(some, m)
		}
	}
	return some
}

// Tolerance returns how many more voters may fail before the cluster loses its majority. It is
// negative if the majority is lost.
func (c *Cluster) Tolerance() int {
	voters, running := c.Voters(), 0
	for _, m := range voters {
		if m.Running {
			running++
		}
	}
	return running - (len(voters)/2 + 1)
}

// VoterWarnings names the voters that are down, and warns of a cluster with two voters.
func (c *Cluster) VoterWarnings() (all []string) {
	voters, tolerance := c.Voters(), c.Tolerance()
	failures := fmt.Sprintf("%d more failures", tolerance)
	if tolerance == 1 {
		failures = "1 more failure"
	}
	for _, m := range voters {
		switch name := cmp.Or(m.Name, m.ID); {
		case m.Running:
		case tolerance < 0:
			all = append(all, fmt.Sprintf(`voter %s is down, and this node sees no majority: start it, or see "Majority lost" in docs/runbooks.md`, name))
		default:
			all = append(all, fmt.Sprintf("voter %s is down, and the cluster tolerates %s: start it, or remove it with 'warrenctl forget_cluster_node %s'",
				name, failures, m.ID))
		}
	}
	if len(voters) == 2 && tolerance == 0 {
		all = append(all, "the cluster has two voters and stops if either fails: add a third node, "+
			"or remove one with 'warrenctl forget_cluster_node NODE' while both run")
	}
	return all
}

// maxLag is how many log entries a voter may lag behind and still count as up to date: under load,
// all followers lag.
const maxLag = 1024

// WithoutNode explains why the cluster would lose its quorum without a node, or returns "" if it
// would not. c must be older than nodes, the answers of the members by id. A voter counts if it
// follows the present leader, has nearly all of the log, and is not drained: a drained node is
// about to stop. A cluster of one has no quorum to lose, and a node without a vote is never missed.
func (c *Cluster) WithoutNode(nodes map[string]Node, id string) string {
	voters := c.Voters()
	others, votes, missing := 0, false, []string{}
	for _, m := range voters {
		if m.ID == id {
			votes = true
			continue
		}
		n, answered := nodes[m.ID]
		switch {
		case !answered:
			missing = append(missing, m.Name+" does not answer")
		case n.Term != c.Term || n.State != "Leader" && n.State != "Follower":
			missing = append(missing, m.Name+" follows no leader")
		case n.LastIndex+maxLag < c.CommitIndex:
			missing = append(missing, fmt.Sprintf("%s is still catching up, at %d of %d", m.Name, n.LastIndex, c.CommitIndex))
		case n.BeingDrained:
			missing = append(missing, m.Name+" is drained")
		default:
			others++
		}
	}
	quorum := len(voters)/2 + 1
	if !votes || len(voters) <= 1 || others >= quorum {
		return ""
	}
	text := fmt.Sprintf("without it %d of %d voters would take part, and %d are needed", others, len(voters), quorum)
	if len(missing) == 0 {
		return text + ": add a node first (a cluster of two outlives the loss of none)"
	}
	return text + " (" + strings.Join(missing, ", ") + "): bring these back first (start, revive, or wait for them)"
}

// RecoverAdvice ends the texts about a cluster without a leader.
const RecoverAdvice = "if a majority is lost for good, see 'warren recover --help'"
