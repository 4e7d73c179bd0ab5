package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"warren/protocol"

	"warren/cmd/warrenctl/internal/format"
)

func (o *options) diagnosticCommands() []*cobra.Command {
	return []*cobra.Command{
		o.listenersCommand(), o.alarmsCommand(), o.memoryCommand(), o.metadataStoreCommand(), o.quorumStatusCommand(),
		o.unresponsiveCommand(), o.environmentCommand(), o.healthCheckCommand("node_health_check"), o.healthCheckCommand("check_if_node_is_mirror_sync_critical"), o.versionCommand(), o.serverVersionCommand(),
		o.healthCheckCommand("await_online_synchronized_mirror"), // the preStop hook of RabbitMQ's cluster operator
		o.runningCommand("is_running", true), o.runningCommand("is_booting", false),
		o.attemptsCommand(), o.resetAttemptsCommand(),
	}
}

// nodeName returns the name of the first node of --node that answers, and forgets the others.
func (o *options) nodeName(ctx context.Context) (string, error) {
	b, from, err := o.do(ctx, http.MethodGet, path("overview")+"?columns=node&disable_stats=true", nil)
	if err != nil {
		return "", err
	}
	o.nodes = []string{from}
	var view struct{ Node string }
	err = decode(b, &view)
	return view.Node, err
}

func (o *options) listenersCommand() *cobra.Command {
	return o.command("listeners", "List the ports that a node listens on", cobra.NoArgs, func(ctx context.Context, _ []string) error {
		o.banner("Asking node %s to report its protocol listeners ...", o.label(ctx, o.nodes[0]))
		name, all, err := o.nodeListeners(ctx, o.nodes[0])
		if err != nil {
			return err
		}
		switch {
		case o.isJSON():
			rows := make([]map[string]any, len(all))
			for i, l := range all {
				rows[i] = l.document(name)
			}
			return o.printObject(object{"result": "ok", "node": name, "listeners": rows})
		case o.format == format.Table || o.format == "":
			for i := range all {
				fmt.Fprintln(o.out, all[i].describe())
			}
			return nil
		}
		t := &table{columns: []string{"node", "protocol", "interface", "port", "purpose"}}
		for _, l := range all {
			t.rows = append(t.rows, []any{name, l.Protocol, l.Address, l.Port, l.purpose()})
		}
		return o.print(t)
	})
}

func (o *options) alarmsCommand() *cobra.Command {
	return o.command("alarms", "List nodes that are low on memory or disk", cobra.NoArgs, func(ctx context.Context, _ []string) error {
		var c cluster
		if err := o.get(ctx, path("cluster"), &c); err != nil {
			return err
		}
		if o.isJSON() {
			local, global := []alarm{}, []alarm{}
			for _, a := range c.Alarms {
				if a.Node == c.Node {
					local = append(local, a)
				} else {
					global = append(global, a)
				}
			}
			return o.printObject(object{"result": "ok", "node": c.Node, "local": describeList(local), "global": describeList(global)})
		}
		o.banner("Asking node %s to report any known resource alarms ...", c.Node)
		text := strings.Join(describeAlarms(c.Alarms), "\n")
		_, err := fmt.Fprintln(o.out, cmp.Or(text, "Node "+c.Node+" reported no alarms, local or clusterwide"))
		return err
	})
}

func describeList(alarms []alarm) []string { return append([]string{}, describeAlarms(alarms)...) }

// units are the units of memory_breakdown, in bytes.
var units = map[string]float64{"bytes": 1, "mb": 1e6, "gb": 1e9}

func (o *options) memoryCommand() *cobra.Command {
	var unit string
	cmd := &cobra.Command{
		Use: "memory_breakdown", Short: "Show what a node uses its memory for", Args: cobra.NoArgs,
		Long: `Show what a node uses its memory for, with RabbitMQ's names: binary is message bodies, queue_procs
other objects, other_proc stacks, other_system the runtime, allocated_unused free heap.`,
	}
	cmd.Flags().StringVar(&unit, "unit", "gb", "`UNIT`: bytes, mb or gb")
	cmd.RunE = o.run(func(ctx context.Context, _ *cobra.Command, _ []string) error {
		size, ok := units[strings.ToLower(unit)]
		if !ok {
			return usageError("unit '%s' is not supported. Please use one of: bytes, mb, gb", unit)
		}
		name, err := o.nodeName(ctx)
		if err != nil {
			return err
		}
		parts, err := o.memoryParts(ctx, name)
		if err != nil {
			return err
		}
		o.banner("Reporting memory breakdown on node %s...", name)
		switch {
		case o.isJSON():
			document := object{}
			for _, p := range parts {
				document[p.name] = object{"bytes": p.bytes, "percentage": p.percentage}
			}
			return o.printObject(document)
		case o.format == format.Table || o.format == "":
			for _, p := range parts {
				fmt.Fprintf(o.out, "%s: %s %s (%v%%)\n", p.name, amount(p.bytes, size), strings.ToLower(unit), p.percentage)
			}
			return nil
		}
		t := &table{columns: []string{"name", "bytes", "percentage"}}
		for _, p := range parts {
			t.rows = append(t.rows, []any{p.name, p.bytes, p.percentage})
		}
		return o.print(t)
	})
	return cmd
}

func amount(bytes int64, size float64) string {
	if size == 1 {
		return fmt.Sprint(bytes)
	}
	return fmt.Sprintf("%.4f", float64(bytes)/size)
}

// memoryPart is a part of a node's memory.
type memoryPart struct {
	name       string
	bytes      int64
	percentage float64
}

// memoryParts returns the parts that are not empty, the largest first.
func (o *options) memoryParts(ctx context.Context, node string) ([]memoryPart, error) {
	var answer struct {
		Memory map[string]json.RawMessage
	}
	if err := o.get(ctx, path("nodes", node, "memory"), &answer); err != nil {
		return nil, err
	}
	var total struct{ RSS int64 }
	if err := json.Unmarshal(answer.Memory["total"], &total); err != nil {
		return nil, &exitError{code: exitSoftware, err: fmt.Errorf("memory of node %s: %w", node, err)}
	}
	var parts []memoryPart
	for name, v := range answer.Memory {
		p := memoryPart{name: name}
		if json.Unmarshal(v, &p.bytes) == nil && p.bytes > 0 { // others are words and sums
			p.percentage = float64(10000*p.bytes/max(1, total.RSS)) / 100
			parts = append(parts, p)
		}
	}
	slices.SortFunc(parts, func(a, b memoryPart) int { return cmp.Or(cmp.Compare(b.bytes, a.bytes), cmp.Compare(a.name, b.name)) })
	return parts, nil
}

// raftColumns maps columns of rabbitmq-queues to fields of a node.
var raftColumns = []column{
	col("Node Name", "name"), col("Raft State", "raft_state"), col("Membership", "raft_voter"), col("Last Log Index", "raft_last_index"),
	col("Last Applied", "raft_applied_index"), col("Commit Index", "raft_commit_index"), col("Snapshot Index", "raft_snapshot_index"), col("Term", "raft_term"),
}

func (o *options) metadataStoreCommand() *cobra.Command {
	return o.command("metadata_store_status", "Show the members of the Raft group and their logs", cobra.NoArgs, func(ctx context.Context, _ []string) error {
		name, err := o.nodeName(ctx)
		if err != nil {
			return err
		}
		o.banner("Status of metadata store on node %s ...", name)
		w := o.rows(columnNames(raftColumns))
		err = o.each(ctx, path("nodes")+"?columns="+fields(raftColumns), func(item map[string]any) error {
			item["raft_voter"] = membership(item["raft_voter"] == true)
			item["raft_state"] = strings.ToLower(format.Text(orNone(item["raft_state"])))
			return w.Row(values(raftColumns, item))
		})
		if err != nil {
			return err
		}
		return w.End()
	})
}

// orNone returns a node's state, or RabbitMQ's word for a node that does not answer.
func orNone(state any) any {
	if state == nil {
		return "noproc"
	}
	return state
}

func membership(voter bool) string {
	if voter {
		return "voter"
	}
	return "non_voter"
}

func (o *options) quorumStatusCommand() *cobra.Command {
	columns := []column{
		col("Node Name"), col("Raft State"), col("Membership"), col("Last Log Index"), col("Last Written"), col("Last Applied"), col("Commit Index"),
		col("Snapshot Index"), col("Term"), col("Machine Version"),
	}
	return o.command("quorum_status QUEUE", "Show the replicas of a queue", cobra.ExactArgs(1), func(ctx context.Context, args []string) error {
		o.banner("Status of queue %s ...", args[0])
		var all []map[string]any
		if err := o.get(ctx, path("queues", "quorum", o.vhost, args[0], "status"), &all); err != nil {
			return nameMissing(err, "Queue '%s' in vhost '%s' does not exist", args[0], o.vhost)
		}
		return o.print(fill(columns, all))
	})
}

func (o *options) environmentCommand() *cobra.Command {
	return o.command("environment", "Show the settings of a node", cobra.NoArgs, func(ctx context.Context, _ []string) error {
		o.banner("Application environment of node %s ...", o.label(ctx, o.nodes[0]))
		var all map[string]any
		if err := o.get(ctx, path("config", "effective"), &all); err != nil {
			return err
		}
		if o.isJSON() {
			return o.printObject(all)
		}
		t := &table{columns: []string{"name", "value"}}
		for _, name := range slices.Sorted(maps.Keys(all)) {
			t.rows = append(t.rows, []any{name, all[name]})
		}
		return o.print(t)
	})
}

// healthCheckCommand does nothing and succeeds, like node_health_check of rabbitmqctl. Old
// monitoring calls it.
func (o *options) healthCheckCommand(name string) *cobra.Command {
	return &cobra.Command{
		Use: name, Short: "Does nothing: use check_running, check_local_alarms and the other checks", Hidden: true,
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, err := fmt.Fprintln(cmd.ErrOrStderr(), "This command does nothing. Use check_running, check_local_alarms and the other checks.")
			return err
		},
	}
}

func (o *options) versionCommand() *cobra.Command {
	return &cobra.Command{
		Use: "version", Short: "Show the RabbitMQ release whose rabbitmqctl this program replaces; --version shows its own",
		Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			if o.isJSON() {
				return o.printObject(object{"result": "ok", "value": object{"version": protocol.ProductVersion}})
			}
			_, err := fmt.Fprintln(o.out, protocol.ProductVersion)
			return err
		},
	}
}

func (o *options) serverVersionCommand() *cobra.Command {
	return o.command("server_version", "Show the RabbitMQ release that a node is compatible with", cobra.NoArgs, func(ctx context.Context, _ []string) error {
		o.banner("Asking node %s for its version...", o.label(ctx, o.nodes[0]))
		var view struct {
			Version string `json:"rabbitmq_version"`
		}
		if err := o.get(ctx, path("overview")+"?columns=rabbitmq_version&disable_stats=true", &view); err != nil {
			return err
		}
		_, err := fmt.Fprintln(o.out, view.Version)
		return err
	})
}

// runningCommand says whether a node runs, or whether it is booting. It succeeds either way;
// check_running fails.
func (o *options) runningCommand(name string, wanted bool) *cobra.Command {
	short := "Report whether a node serves clients; always exits with 0"
	if !wanted {
		short = "Report whether a node is starting; always exits with 0"
	}
	return &cobra.Command{
		Use: name, Short: short, Args: cobra.NoArgs,
		RunE: o.run(func(ctx context.Context, _ *cobra.Command, _ []string) error {
			a, err := o.ask(ctx, o.nodes[0], checkPath("ready-to-serve-clients"))
			if err != nil {
				return err
			}
			serves := !a.failed()
			if o.isJSON() {
				field := map[bool]string{true: "running", false: "booting"}[wanted]
				return o.printObject(object{field: serves == wanted, "node": o.label(ctx, o.nodes[0])})
			}
			text := "RabbitMQ on node %s is fully booted and running\n"
			switch {
			case wanted && !serves:
				text = "RabbitMQ on node %s is not running or has not fully booted yet: " + strings.ReplaceAll(a.Reason, "%", "%%") + "\n"
			case !wanted && !serves:
				text = "RabbitMQ on node %s is booting: " + strings.ReplaceAll(a.Reason, "%", "%%") + "\n"
			case !wanted:
				text = "RabbitMQ on node %s is fully booted (check with is_running) or stopped\n"
			}
			_, err = fmt.Fprintf(o.out, text, o.label(ctx, o.nodes[0]))
			return err
		}),
	}
}

// reportCommand prints what helps to understand a cluster from a distance.
func (o *options) reportCommand() *cobra.Command {
	return o.command("report", "Print everything about the cluster for a bug report, without passwords", cobra.NoArgs, func(ctx context.Context, _ []string) error {
		if err := o.status(ctx); err != nil {
			return err
		}
		if err := o.clusterStatus(ctx); err != nil {
			return err
		}
		vhosts, err := o.names(ctx, path("vhosts"), "name")
		if err != nil {
			return err
		}
		for _, l := range append(lists(), listQueues) {
			if err := o.reportList(ctx, l, vhosts); err != nil {
				return err
			}
		}
		return nil
	})
}

// reportList prints a list, for each vhost if it depends on the vhost.
func (o *options) reportList(ctx context.Context, l list, vhosts []string) error {
	columns, err := l.choose(nil)
	if err != nil {
		return err
	}
	// URIs of shovels have passwords.
	columns = slices.DeleteFunc(columns, func(c column) bool { return c.name == "value" })
	if l.path("a") == l.path("b") && !l.ofVHost {
		vhosts = []string{o.vhost}
	}
	asked := *o
	for _, vhost := range vhosts {
		asked.vhost = vhost
		fmt.Fprintln(o.out)
		l.banner(&asked)
		if err := asked.list(ctx, &l, l.path(vhost), columns); err != nil {
			return err
		}
	}
	return nil
}
