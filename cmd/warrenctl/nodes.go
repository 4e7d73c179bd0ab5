package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/spf13/cobra"
)

func (o *options) transferCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "transfer_leadership [NODE]",
		Short: "Make another node the leader",
		Long: `Make another node the leader: NODE by name or id, or any healthy one. It must be a voter.
The transfer is refused if the node is drained, or still lags after 3 seconds.

A node that stops gracefully hands over leadership by itself.`,
		Args: cobra.MaximumNArgs(1),
		RunE: o.run(func(ctx context.Context, _ *cobra.Command, args []string) error {
			var to struct {
				Node string `json:"node,omitempty"`
			}
			if len(args) > 0 {
				to.Node = args[0]
			}
			o.banner("Handing leadership over ...")
			err := o.tell(ctx, http.MethodPost, path("cluster", "leader"), to)
			return nameMissing(err, "the cluster has no voter %s", to.Node)
		}),
	}
}

func (o *options) pingCommand() *cobra.Command {
	return o.command("ping", "Check that a node answers", cobra.NoArgs, func(ctx context.Context, _ []string) error {
		_, from, err := o.do(ctx, http.MethodGet, path("whoami"), nil)
		if err != nil {
			return err
		}
		fmt.Fprintf(o.out, "Ping succeeded: %s\n", o.label(ctx, from))
		return nil
	})
}

// awaitPoll is the time between two requests of await_startup.
const awaitPoll = 200 * time.Millisecond

func (o *options) awaitCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "await_startup",
		Aliases: []string{"wait"}, // rabbitmqctl wait PIDFILE
		Short:   "Wait until all nodes given by --node serve clients",
		Args:    cobra.MaximumNArgs(1),
		RunE: o.run(func(ctx context.Context, _ *cobra.Command, _ []string) error {
			for _, n := range o.nodes {
				if err := o.await(ctx, n); err != nil {
					return err
				}
				o.banner("%s serves clients", o.label(ctx, n))
			}
			return nil
		}),
	}
	cmd.Flags().StringP("pid", "P", "", "accepted, without an effect") // rabbitmqctl wait --pid PID
	_ = cmd.Flags().MarkHidden("pid")                                  // it exists
	return cmd
}

func (o *options) await(ctx context.Context, node string) error {
	last := "no answer"
	for {
		body, status, err := o.try(ctx, node, http.MethodGet, "/health", nil, nil)
		switch {
		case err == nil && status == http.StatusOK:
			return nil
		case ctx.Err() != nil: // the one before says more
		case err != nil:
			last = plain(err).Error()
		default:
			last = reason(body, status)
		}
		select {
		case <-time.After(awaitPoll):
		case <-ctx.Done():
			return &exitError{code: exitTempFail, err: fmt.Errorf("%s does not serve clients after %v seconds: %s", node, o.timeout, last)}
		}
	}
}

func (o *options) lifeCommands() []*cobra.Command {
	return []*cobra.Command{
		o.stopCommand("stop"), o.stopCommand("shutdown"), o.rebalanceCommand(), o.restartVHostCommand(),
		o.reportCommand(), o.observerCommand(),
	}
}

// stopCommand is rabbitmqctl's stop or shutdown. Here both wait for the end of the process.
func (o *options) stopCommand(name string) *cobra.Command {
	var noWait bool
	cmd := &cobra.Command{
		Use: name, Short: "Stop a node in order and wait until it has ended", Args: cobra.NoArgs,
		Long: `Stop the node given by --node, as SIGTERM does: it hands over leadership, closes its clients with 320
and exits. If a supervisor restarts it, such as systemd or docker, stop it there instead.`,
	}
	cmd.Flags().BoolVar(&noWait, "no-wait", false, "do not wait until it has ended")
	cmd.RunE = o.run(func(ctx context.Context, _ *cobra.Command, _ []string) error {
		if len(o.nodes) != 1 {
			return usageError("%d nodes are named by --node or WARRENCTL_NODES: name the one to stop", len(o.nodes))
		}
		if err := o.requestStop(ctx); err != nil || noWait {
			return err
		}
		return o.untilGone(ctx, o.nodes[0])
	})
	return cmd
}

func (o *options) requestStop(ctx context.Context) error {
	if o.isRabbitMQ() && o.useControlSocket(ctx) { // it also answers after stop_app
		o.banner("Shutting down the Warren node of this machine ...")
		if _, _, err := o.try(ctx, o.nodes[0], http.MethodPost, "/stop", nil, nil); err != nil && ctx.Err() != nil {
			return timeError(ctx, o.timeout, o.nodes[0])
		}
		return nil // the process may end before it answers
	}
	node, err := o.nodeName(ctx)
	if err != nil {
		return err
	}
	o.banner("Shutting down Warren node %s ...", node)
	return o.tell(ctx, http.MethodPost, path("nodes", node, "stop"), nil)
}

// untilGone waits until a node's address refuses connections.
func (o *options) untilGone(ctx context.Context, node string) error {
	for {
		if _, _, err := o.try(ctx, node, http.MethodGet, "/health", nil, nil); err != nil && ctx.Err() == nil {
			o.banner("%s has ended", node)
			return nil
		}
		select {
		case <-time.After(awaitPoll):
		case <-ctx.Done():
			return &exitError{code: exitTempFail, err: fmt.Errorf("%s still answers after %v seconds", node, o.timeout),
				hint: "It is stopping, or it was started again: see its log."}
		}
	}
}

func (o *options) rebalanceCommand() *cobra.Command {
	return o.command("rebalance [TYPE]", "Do nothing: the cluster's leader leads all queues", cobra.MaximumNArgs(1), func(ctx context.Context, _ []string) error {
		if err := o.tell(ctx, http.MethodPost, path("rebalance", "queues"), object{}); err != nil {
			return err
		}
		o.banner("Nothing to do: the leader of the cluster leads all queues. 'warrenctl transfer_leadership' has another node lead.")
		return nil
	})
}

func (o *options) restartVHostCommand() *cobra.Command {
	return o.command("restart_vhost", "Do nothing: a vhost runs wherever a node runs", cobra.NoArgs, func(ctx context.Context, _ []string) error {
		node, err := o.nodeName(ctx)
		if err != nil {
			return err
		}
		o.banner("Trying to restart vhost '%s' on node '%s' ...", o.vhost, node)
		return noVHost(o.tell(ctx, http.MethodPost, path("vhosts", o.vhost, "start", node), object{}), o.vhost)
	})
}

// setLogLevelCommand is rabbitmqctl's, with an optional node.
func (o *options) setLogLevelCommand() *cobra.Command {
	all := false
	cmd := &cobra.Command{
		Use:   "set_log_level LEVEL [NODE]",
		Short: "Set the log level of a node: debug, info, warning or error",
		Long: `Set the log level of a node, by name or id, or of the node that answers: debug, info, warning or
error. It lasts until the node restarts or reads its settings again.`,
		Args: cobra.RangeArgs(1, 2),
		RunE: o.run(func(ctx context.Context, _ *cobra.Command, args []string) error {
			if all && len(args) > 1 {
				return usageError("name a node or say --all-nodes")
			}
			o.banner("Setting log level \"%s\" ...", args[0])
			nodes, err := o.logNodes(ctx, args[1:], all)
			if err != nil {
				return err
			}
			for _, node := range nodes {
				if err := o.put(ctx, path("cluster", "nodes", node, "log-level"), object{"level": args[0]}); err != nil {
					return nameMissing(err, "the cluster has no node %s", node)
				}
			}
			return nil
		}),
	}
	cmd.Flags().BoolVar(&all, "all-nodes", false, "on all nodes that run")
	return cmd
}

// logNodes returns the nodes whose level to set.
func (o *options) logNodes(ctx context.Context, args []string, all bool) ([]string, error) {
	if !all {
		node, _, err := o.target(ctx, args)
		return []string{node}, err
	}
	var list []struct {
		Name    string `json:"name"`
		Running bool   `json:"running"`
	}
	if err := o.get(ctx, path("nodes")+"?columns=name,running", &list); err != nil {
		return nil, err
	}
	var names []string
	for _, n := range list {
		if n.Running {
			names = append(names, n.Name)
		}
	}
	if len(names) == 0 {
		return nil, &exitError{code: exitUnavailable, err: errors.New("no node of the cluster runs")}
	}
	return names, nil
}
