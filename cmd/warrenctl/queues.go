package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"
)

var listQueues = list{
	name:  "list_queues",
	short: "List queues and their message counts",
	path:  func(vhost string) string { return path("queues", vhost) },
	banner: func(o *options) {
		o.banner("Timeout: %.1f seconds ...", o.timeout)
		o.banner("Listing queues for vhost %s ...", o.vhost)
	},
	columns: []column{
		col("name"), col("durable"), col("auto_delete"), col("arguments"), col("policy"), col("operator_policy"),
		col("effective_policy_definition"), col("pid", "leader"), col("owner_pid", "owner_pid_details.name"), col("exclusive"),
		col("exclusive_consumer_tag"), col("single_active_consumer_tag"),
		col("messages_ready"), col("messages_unacknowledged"), col("messages_parked"), col("messages_delayed"), col("messages"),
		col("messages_dropped"), {name: "messages_dropped_by_reason", paths: []string{"messages_dropped_by_reason"}, document: true},
		col("messages_persistent"), col("message_bytes_ready"), col("message_bytes_unacknowledged"), col("message_bytes_parked"),
		col("message_bytes_delayed"), col("message_bytes"), col("message_bytes_persistent"),
		col("consumers"), col("consumer_utilisation"), col("consumer_capacity"), col("head_message_timestamp"), col("idle_since"), col("memory"),
		col("oldest_ready_age_seconds"), col("state"), col("type"), col("leader"), col("members"), col("online"), col("vhost"),
	},
	defaults: []string{"name", "messages"},
}

// listQueuesCommand adds rabbitmqctl's flags to the list. One node leads all queues, so these
// select all or none.
func (o *options) listQueuesCommand() *cobra.Command {
	var online, offline, local bool
	cmd := o.listCommand(listQueues)
	f := cmd.Flags()
	f.BoolVar(&online, "online", false, "only if they have a leader")
	f.BoolVar(&offline, "offline", false, "only if they have none")
	f.BoolVar(&local, "local", false, "only if the node that is asked leads them")
	all := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if !online && !offline && !local {
			return all(cmd, args)
		}
		columns, err := listQueues.choose(args)
		if err != nil {
			return err
		}
		ctx, cancel := o.deadline(cmd.Context())
		defer cancel()
		leader, node, err := o.leader(ctx)
		switch {
		case err != nil:
			return err
		case local && leader == node, !local && online && leader != "", !local && offline && leader == "":
			return all(cmd, args)
		}
		listQueues.banner(o)
		return o.print(&table{columns: columnNames(columns)})
	}
	return cmd
}

// leader returns the cluster's leader, or "", and the node that answered.
func (o *options) leader(ctx context.Context) (leader, node string, err error) {
	var c cluster
	err = o.get(ctx, path("cluster"), &c)
	return c.Leader, c.Node, err
}

// unresponsiveCommand lists the queues without a leader: all of them while the cluster has no
// majority.
func (o *options) unresponsiveCommand() *cobra.Command {
	l := list{
		name: "list_unresponsive_queues", columns: []column{col("name"), col("durable"), col("auto_delete"), col("arguments"), col("pid", "leader")},
		defaults: []string{"name"},
	}
	cmd := &cobra.Command{
		Use: l.name + " [COLUMN...]", Short: "List queues that do not answer: all of them while the cluster has no leader", ValidArgs: l.names(),
	}
	cmd.Flags().Bool("local", false, "ignored: every queue is on every node")
	cmd.Flags().Int("queue-timeout", 15, "ignored: `N` seconds to wait for each")
	cmd.RunE = o.run(func(ctx context.Context, _ *cobra.Command, args []string) error {
		columns, err := l.choose(args)
		if err != nil {
			return err
		}
		o.banner("Listing unresponsive queues for vhost %s ...", o.vhost)
		leader, _, err := o.leader(ctx)
		if err != nil {
			return err
		}
		if leader != "" {
			return o.print(&table{columns: columnNames(columns)})
		}
		return o.list(ctx, &l, path("queues", o.vhost), columns)
	})
	return cmd
}

func (o *options) purgeCommand() *cobra.Command {
	return o.command("purge_queue QUEUE", "Delete all ready messages of a queue", cobra.ExactArgs(1), func(ctx context.Context, args []string) error {
		o.banner("Purging queue '%s' in vhost '%s' ...", args[0], o.vhost)
		err := o.remove(ctx, path("queues", o.vhost, args[0], "contents"))
		return nameMissing(err, "Queue '%s' in vhost '%s' does not exist", args[0], o.vhost)
	})
}

func (o *options) deleteQueueCommand() *cobra.Command {
	var ifEmpty, ifUnused bool
	cmd := &cobra.Command{
		Use:   "delete_queue QUEUE",
		Short: "Delete a queue and its messages",
		Args:  cobra.ExactArgs(1),
		RunE: o.run(func(ctx context.Context, _ *cobra.Command, args []string) error {
			o.banner("Deleting queue '%s' on vhost '%s' ...", args[0], o.vhost)
			query := fmt.Sprintf("?if-empty=%t&if-unused=%t", ifEmpty, ifUnused)
			err := o.remove(ctx, path("queues", o.vhost, args[0])+query)
			return nameMissing(err, "Queue '%s' in vhost '%s' does not exist", args[0], o.vhost)
		}),
	}
	cmd.Flags().BoolVarP(&ifEmpty, "if-empty", "e", false, "only when it holds no ready message")
	cmd.Flags().BoolVarP(&ifUnused, "if-unused", "u", false, "only when it has no consumer")
	return cmd
}

var listExchanges = list{
	name:   "list_exchanges",
	short:  "List exchanges",
	path:   func(vhost string) string { return path("exchanges", vhost) },
	banner: func(o *options) { o.banner("Listing exchanges for vhost %s ...", o.vhost) },
	columns: []column{
		col("name"), col("type"), col("durable"), col("auto_delete"), col("internal"), col("arguments"), col("policy"), col("operator_policy"),
		col("effective_policy_definition"), col("vhost"),
	},
	defaults: []string{"name", "type"},
}

var listBindings = list{
	name:   "list_bindings",
	short:  "List bindings, including those of the default exchange",
	path:   func(vhost string) string { return path("bindings", vhost) },
	banner: func(o *options) { o.banner("Listing bindings for vhost %s...", o.vhost) },
	columns: []column{
		col("source_name", "source"), {name: "source_kind", constant: "exchange"}, col("destination_name", "destination"),
		col("destination_kind", "destination_type"), col("routing_key"), col("arguments"), col("vhost"),
	},
	defaults: []string{"source_name", "source_kind", "destination_name", "destination_kind", "routing_key", "arguments"},
}
