package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"warren/protocol"
)

// cluster is the answer of /api/cluster.
type cluster struct {
	Name      string   `json:"name"`
	Node      string   `json:"node"`
	Leader    string   `json:"leader"`
	Term      uint64   `json:"raft_term"`
	Commit    uint64   `json:"raft_commit_index"`
	Applied   uint64   `json:"raft_applied_index"`
	Snapshot  uint64   `json:"raft_snapshot_index"`
	Waiting   string   `json:"waiting"`
	Warnings  []string `json:"warnings"`
	Members   []member `json:"members"`
	Alarms    []alarm  `json:"alarms"`
	LastIndex uint64   `json:"raft_last_index"`
}

type member struct {
	ID          string `json:"id"`
	Name        string `json:"name"`
	ClusterAddr string `json:"cluster_address"`
	AMQPAddr    string `json:"amqp_address"`
	HTTPAddr    string `json:"http_address"`
	Version     string `json:"version"`
	Voter       bool   `json:"raft_voter"`
	Leader      bool   `json:"raft_leader"`
	Running     bool   `json:"running"`
	Drained     bool   `json:"being_drained"`
	Problem     string `json:"problem,omitempty"`
}

// alarm is a resource of which a node is short: memory or disk.
type alarm struct {
	Node     string `json:"node"`
	Resource string `json:"resource"`
}

// alarms is never null in JSON.
func (c *cluster) alarms() []alarm { return append([]alarm{}, c.Alarms...) }

// describeAlarms writes alarms as rabbitmqctl does.
func describeAlarms(alarms []alarm) []string {
	var lines []string
	for _, a := range alarms {
		switch a.Resource {
		case "memory":
			lines = append(lines, "Memory alarm on node "+a.Node)
		case "disk":
			lines = append(lines, "Free disk space alarm on node "+a.Node)
		default:
			lines = append(lines, fmt.Sprintf("Alarm on node %s: low on %s", a.Node, a.Resource))
		}
	}
	return lines
}

var listClusterEvents = list{
	name:    "list_cluster_events",
	short:   "List elections, lost nodes, maintenance and alarms, the newest last",
	path:    func(string) string { return path("cluster", "events") },
	reverse: true,
	banner:  func(o *options) { o.banner("Listing cluster events ...") },
	columns: []column{
		timeCol("time", "timestamp"), col("severity"), col("kind"), col("node"), col("text"),
		{name: "seen_by", paths: []string{"seen_by"}, atoms: true}, col("term"), col("previous_leader"), col("duration_ms"), col("detail"),
	},
	defaults: []string{"time", "text", "seen_by"},
}

func (o *options) clusterStatusCommand() *cobra.Command {
	return o.command("cluster_status", "Show the nodes of the cluster, which ones run, and which one leads", cobra.NoArgs, func(ctx context.Context, _ []string) error {
		return o.clusterStatus(ctx)
	})
}

func (o *options) clusterStatus(ctx context.Context) error {
	var c cluster
	if err := o.get(ctx, path("cluster"), &c); err != nil {
		return err
	}
	if o.isJSON() {
		return o.printObject(c.document())
	}
	o.banner("Cluster status of node %s ...", c.Node)
	return c.print(o.out)
}

func (o *options) leaderCommand() *cobra.Command {
	return o.command("leader", "Print the name of the leader; during an election, wait for it", cobra.NoArgs, func(ctx context.Context, _ []string) error {
		for asked := false; ; asked = true {
			var c cluster
			err := o.get(ctx, path("cluster"), &c)
			switch {
			case err != nil && asked && ctx.Err() != nil:
				return &exitError{code: exitTempFail, err: fmt.Errorf("no leader after %v seconds", o.timeout),
					hint: "'warrenctl cluster_status' shows which nodes are down."}
			case err != nil:
				return err
			case c.Leader == "":
				time.Sleep(awaitPoll)
			case o.isJSON():
				return o.printObject(object{"leader": c.Leader})
			default:
				_, err = fmt.Fprintln(o.out, c.Leader)
				return err
			}
		}
	})
}

// document returns rabbitmqctl's JSON fields, and some more.
func (c *cluster) document() map[string]any {
	running, all, versions, maintenance := []string{}, []string{}, object{}, map[string]string{}
	for _, m := range c.Members {
		all = append(all, m.Name)
		if m.Running {
			running = append(running, m.Name)
		}
		versions[m.Name] = map[string]string{"rabbitmq_name": protocol.Product, "rabbitmq_version": protocol.ProductVersion, "warren_version": m.Version}
		maintenance[m.Name] = m.maintenance()
	}
	return object{
		"cluster_name": c.Name, "disk_nodes": all, "running_nodes": running, "versions": versions,
		"alarms": c.alarms(), "partitions": object{}, "maintenance_status": maintenance,
		"leader": c.Leader, "members": c.Members, "raft_term": c.Term, "raft_commit_index": c.Commit,
		"raft_applied_index": c.Applied, "raft_last_index": c.LastIndex, "raft_snapshot_index": c.Snapshot,
		"answered_by": c.Node, "warnings": append([]string{}, c.Warnings...),
	}
}

func (c *cluster) print(w io.Writer) error {
	leader := c.Leader
	if leader == "" {
		leader = "(none is known: the cluster has no quorum, or this node does not see it)"
	}
	basics := []string{
		"Cluster name: " + c.Name,
		"Leader: " + leader,
		fmt.Sprintf("Raft term: %d", c.Term),
		fmt.Sprintf("Raft log: %d committed, %d applied here, snapshot at %d", c.Commit, c.Applied, c.Snapshot),
	}
	if c.Waiting != "" {
		basics = append(basics, "Waiting for: "+c.Waiting)
	}
	for _, w := range c.Warnings {
		basics = append(basics, "Warning: "+w)
	}
	var nodes, running, versions, maintenance []string
	for _, m := range c.Members {
		nodes = append(nodes, m.describe())
		if m.Running {
			running = append(running, m.Name)
			versions = append(versions, fmt.Sprintf("%s: %s %s on Warren %s", m.Name, protocol.Product, protocol.ProductVersion, m.Version))
		}
		maintenance = append(maintenance, fmt.Sprintf("Node: %s, status: %s", m.Name, m.maintenance()))
	}
	var b strings.Builder
	section(&b, "Basics", basics...)
	section(&b, "Disk Nodes", nodes...)
	section(&b, "Running Nodes", running...)
	section(&b, "Versions", versions...)
	section(&b, "Maintenance status", maintenance...)
	section(&b, "Alarms", describeAlarms(c.Alarms)...)
	_, err := io.WriteString(w, strings.TrimPrefix(b.String(), "\n"))
	return err
}

// maintenance returns rabbitmqctl's text.
func (m *member) maintenance() string {
	if m.Drained {
		return "marked for maintenance"
	}
	return "not under maintenance"
}

func (m *member) describe() string {
	role := "non-voter"
	switch {
	case m.Leader:
		role = "leader"
	case m.Voter:
		role = "voter"
	}
	state := "running"
	switch {
	case !m.Running && m.Problem != "":
		state = "state unknown"
	case !m.Running:
		state = "not running"
	}
	s := fmt.Sprintf("%s: %s, %s", cmp.Or(m.Name, "(unknown name)"), role, state)
	for _, a := range []struct{ name, addr string }{{"cluster", m.ClusterAddr}, {"AMQP", m.AMQPAddr}, {"HTTP", m.HTTPAddr}} {
		if a.addr != "" {
			s += ", " + a.name + " " + a.addr
		}
	}
	s += ", id " + m.ID
	if m.Problem != "" {
		s += "; unreachable from here: " + m.Problem
	}
	return s
}
