package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"
)

// maintenanceCommands returns the commands of rabbitmq-upgrade, and those to add and remove nodes.
func (o *options) maintenanceCommands() []*cobra.Command {
	return []*cobra.Command{o.drainCommand(), o.reviveCommand(), o.awaitQuorumCommand(), o.addMemberCommand(), o.forgetCommand(), o.reloadCommand(), o.resetTimeCommand()}
}

// target returns the node that the arguments name, or else the node that answers. Later requests go
// to the same node.
func (o *options) target(ctx context.Context, args []string) (node, name string, err error) {
	if len(args) > 0 {
		return args[0], args[0], nil
	}
	b, from, err := o.do(ctx, http.MethodGet, path("cluster"), nil)
	if err != nil {
		return "", "", err
	}
	o.nodes = []string{from}
	var c struct{ ID, Node string }
	if err := decode(b, &c); err != nil {
		return "", "", err
	}
	return c.ID, c.Node, nil
}

// withTarget calls f with the target of a command; banner has a place for the node's name.
func (o *options) withTarget(cmd *cobra.Command, args []string, banner string, do func(ctx context.Context, node string) error) error {
	ctx, cancel := o.deadline(cmd.Context())
	defer cancel()
	node, name, err := o.target(ctx, args)
	if err != nil {
		return err
	}
	o.banner(banner, name)
	return nameMissing(do(ctx, node), "the cluster has no node %s", name)
}

func (o *options) drainCommand() *cobra.Command {
	var force, await bool
	cmd := &cobra.Command{
		Use:   "drain [NODE]",
		Short: "Put a node into maintenance mode, before you stop or upgrade it",
		Long: `Put a node, by name or id, or the node that answers, into maintenance mode before you stop or upgrade
it. It refuses new clients, closes its connections with 320 and hands over leadership. It still votes
and answers over HTTP. End it with 'revive' or a restart.

The command refuses if the cluster would lose its majority without the node. --await-quorum waits
until it would not; --force drains the node anyway.`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			const banner = "Will put node %s into maintenance mode. The node will no longer serve any client traffic!"
			err := o.withTarget(cmd, args, banner, func(ctx context.Context, node string) error {
				for {
					if await {
						if err := o.awaitQuorum(ctx, node); err != nil {
							return err
						}
					}
					err := o.tell(ctx, http.MethodPost, path("cluster", "nodes", node, "drain"), map[string]bool{"force": force})
					var e *exitError
					if !await || !errors.As(err, &e) || e.status != http.StatusConflict {
						return err
					}
					time.Sleep(awaitPoll) // another node is drained meanwhile: it is waited for again, until the time is up
				}
			})
			return withHint(err, http.StatusConflict, "--force drains the node all the same.")
		},
	}
	cmd.Flags().BoolVar(&await, "await-quorum", false, "first wait until the cluster can do without the node")
	cmd.Flags().BoolVar(&force, "force", false, "also when the others would be no quorum that serves clients")
	return cmd
}

// withHint adds the next step to an error with an HTTP status.
func withHint(err error, status int, hint string) error {
	var e *exitError
	if errors.As(err, &e) && e.status == status {
		e.hint = hint
	}
	return err
}

func (o *options) reviveCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "revive [NODE]",
		Short: "End the maintenance mode of a node",
		Args:  cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			const banner = "Will put node %s back into regular operating mode. The node will again serve client traffic."
			return o.withTarget(cmd, args, banner, func(ctx context.Context, node string) error {
				return o.tell(ctx, http.MethodPost, path("cluster", "nodes", node, "revive"), nil)
			})
		},
	}
}

// awaitQuorumTime is RabbitMQ's default of --timeout for await_online_quorum_plus_one, in seconds.
const awaitQuorumTime = 120

func (o *options) awaitQuorumCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "await_online_quorum_plus_one [NODE]",
		Short: "Wait until the cluster can lose a node without losing its majority",
		Long: `Wait until the cluster can lose a node, given by name or id, without losing its majority. Run it
before you drain or stop the node. Nodes that are catching up or drained do not count. After --timeout
seconds (default 120) it exits with 75.`,
		Args:   cobra.MaximumNArgs(1),
		PreRun: o.defaultTimeout(awaitQuorumTime),
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, cancel := o.deadline(cmd.Context())
			defer cancel()
			node, _, err := o.target(ctx, args)
			if err != nil {
				return err
			}
			o.banner("Will wait for a quorum + 1 of nodes to be online for all quorum queues for %v seconds...", o.timeout)
			return o.awaitQuorum(ctx, node)
		},
	}
}

func (o *options) awaitQuorum(ctx context.Context, node string) error {
	last := "no answer"
	for {
		b, _, err := o.do(ctx, http.MethodGet, path("cluster", "nodes", node, "quorum-critical"), nil)
		var e *exitError
		switch {
		case err == nil:
			if strings.Contains(string(b), "single node cluster") {
				o.banner("Target node seems to be the only one in a single node cluster, the command does not apply")
			}
			return nil
		case errors.As(err, &e) && e.code == exitUnavailable:
			last = err.Error()
		case ctx.Err() == nil:
			return nameMissing(err, "the cluster has no node %s", node)
		}
		select {
		case <-time.After(awaitPoll):
		case <-ctx.Done():
			return &exitError{code: exitTempFail,
				err:  fmt.Errorf("time is up, no quorum + 1 online replicas came online: %s", last),
				hint: "'warrenctl cluster_status' shows who is missing; --timeout SECONDS waits longer."}
		}
	}
}

func (o *options) addMemberCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "add_member NODE",
		Short: "Wait until a new node may vote, and say what it waits for",
		Long: `Wait until a new node, by name or id, may vote.

To add a node, start it with an empty data directory, --join and the cluster's secret. It catches up
and becomes a voter by itself. If that takes longer than --timeout seconds, the command says why.`,
		Args: cobra.ExactArgs(1),
		RunE: o.run(func(ctx context.Context, _ *cobra.Command, args []string) error {
			o.banner("Waiting for node %s to become a voter ...", args[0])
			return o.awaitVoter(ctx, args[0])
		}),
	}
}

func (o *options) awaitVoter(ctx context.Context, name string) error {
	said, hint := "", ""
	for {
		var c cluster
		err := o.get(ctx, path("cluster"), &c)
		waiting, next := "no node answers", "--node URL or WARRENCTL_NODES names others to ask."
		switch {
		case err == nil:
			if waiting, next = c.notVoting(name); waiting == "" {
				o.banner("Node %s votes", name)
				return nil
			}
		case ctx.Err() != nil && said != "": // the one before says more
			waiting, next = said, hint
		case ctx.Err() == nil && !unavailable(err):
			return err
		}
		if waiting != said {
			o.banner("... %s", waiting)
		}
		said, hint = waiting, next
		select {
		case <-time.After(awaitPoll):
		case <-ctx.Done():
			return &exitError{code: exitTempFail, err: fmt.Errorf("%s does not vote after %v seconds: %s", name, o.timeout, said), hint: hint}
		}
	}
}

func unavailable(err error) bool {
	var e *exitError
	return errors.As(err, &e) && e.code == exitUnavailable
}

// notVoting says why a node has no vote and what to do about it; "" if it has one.
func (c *cluster) notVoting(name string) (why, hint string) {
	voters, addrs := 0, []string{}
	var found *member
	down := make(map[string]bool) // names of voters
	for i, m := range c.Members {
		down[m.Name] = down[m.Name] || m.Voter && !m.Running
		if m.Voter {
			voters++
			addrs = append(addrs, m.ClusterAddr)
		}
		if m.ID == name || m.Name == name && (found == nil || !found.Running) {
			found = &c.Members[i]
		}
	}
	switch {
	case found == nil:
		return "the cluster has not heard of it", "Start it with an empty data directory, the cluster's secret, and --join " + strings.Join(addrs, ",") + "; look into its log when it runs already."
	case !found.Running: // also if only the node's former self votes, from before it was emptied
		return "it does not run", "Start it, or remove it: warrenctl forget_cluster_node " + found.ID
	case found.Voter:
		return "", ""
	case c.Leader == "":
		return "the cluster has no leader", "Start nodes until more than half of the voters run. If they are lost for good, see 'warren recover --help'."
	case down[found.Name]:
		return "it replaces a voter of the same name", "The leader removes that voter once the new node has caught up and the old one has been silent for --node-grace."
	case voters >= mostVoters:
		return fmt.Sprintf("%d nodes vote already, and more would make every write slower; it follows, and serves clients as the others do", voters),
			"To make it a voter, remove another voter: warrenctl forget_cluster_node NODE"
	default:
		return "it is catching up", "Its log and 'warrenctl status' on it show how far it is."
	}
}

// mostVoters is the highest number of nodes with a vote.
const mostVoters = 5

func (o *options) forgetCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "forget_cluster_node NODE",
		Short: "Remove a node from the cluster for good",
		Long: `Remove a node, by name or id, from the cluster for good. A running node closes its clients and stops;
a leader first hands over. The command is refused if the remaining voters would have no majority.

The node can return only as a new one: run 'warren reset' on its machine before you start it again.
A node that was replaced under the same name needs no command: the leader removes it.`,
		Args: cobra.ExactArgs(1),
		RunE: o.run(func(ctx context.Context, _ *cobra.Command, args []string) error {
			o.banner("Removing node %s from the cluster", args[0])
			var before cluster
			_ = o.get(ctx, path("cluster"), &before) // for the warning only; afterwards the node that answers may be gone
			if err := o.remove(ctx, path("cluster", "nodes", args[0])); err != nil {
				if isMissing(err) {
					return &exitError{code: exitData, err: fmt.Errorf("the cluster has no node %s", args[0]), hint: "'warrenctl cluster_status' shows names and ids."}
				}
				return withHint(err, http.StatusConflict, "'warrenctl cluster_status' shows ids, and which voters are down.")
			}
			o.warnOfLoss(&before, args[0])
			return nil
		}),
	}
}

// warnOfLoss says what the cluster cannot survive any more after a node was removed.
func (o *options) warnOfLoss(before *cluster, removed string) {
	voters, voted := 0, false
	for _, m := range before.Members {
		if m.Voter && !voted && (m.ID == removed || m.Name == removed) {
			voted = true
		} else if m.Voter {
			voters++
		}
	}
	switch voters {
	case 1:
		fmt.Fprintln(o.errs, "Warning: one voter is left. If its disk fails, all messages are lost: add two nodes.")
	case 2:
		fmt.Fprintln(o.errs, "Warning: two voters are left. If one of them stops, the cluster stops: add a node.")
	}
}

func (o *options) reloadCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "reload [NODE]",
		Short: "Make a node read its settings file and certificates again",
		Long: `Make a node, by name or id, or the node that answers, read its settings file and certificates again,
as SIGHUP does. The command names settings that changed and those that need a restart. If the file has
an error, nothing changes.`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return o.withTarget(cmd, args, "Node %s reads its settings again ...", func(ctx context.Context, node string) error {
				b, _, err := o.do(ctx, http.MethodPost, path("cluster", "nodes", node, "reload"), nil)
				if err != nil {
					return err
				}
				var r struct {
					Applied     []string `json:"applied"`
					NeedRestart []string `json:"need_restart"`
				}
				if err := decode(b, &r); err != nil {
					return err
				}
				if o.format == "json" {
					return o.printObject(object{"applied": r.Applied, "need_restart": r.NeedRestart})
				}
				fmt.Fprintf(o.out, "changed: %s\nwait for a restart: %s\n", namesOrNone(r.Applied), namesOrNone(r.NeedRestart))
				return nil
			})
		},
	}
}

func namesOrNone(names []string) string {
	if len(names) == 0 {
		return "(none)"
	}
	return strings.Join(names, ", ")
}
