package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"warren/cmd/internal/rabbitmq"
)

// startAppTime is the default of --timeout for start_app and await_online_nodes, in seconds. Both
// wait for other nodes to start.
const startAppTime = 300

// appCommands returns the commands with which scripts for RabbitMQ form a cluster. Only RabbitMQ's
// names of this program have them, because only rabbitmq-server has the socket for them.
func (o *options) appCommands() []*cobra.Command {
	if !o.isRabbitMQ() {
		return nil
	}
	join := o.appCommand("join_cluster NODE", "join_cluster", "Make a stopped, empty node join the cluster of rabbit@HOST", "Clustering the node with ")
	join.Args = cobra.ExactArgs(1)
	join.Flags().Bool("disc", false, "the default: every node stores all data on disk")
	ram := join.Flags().Bool("ram", false, "accepted with a warning: every node stores all data on disk")
	join.PreRun = func(*cobra.Command, []string) {
		if *ram {
			fmt.Fprintln(o.errs, "Warning: there are no RAM nodes; this node stores all data on disk.")
		}
	}
	start := o.appCommand("start_app", "start_app", "Start the node after stop_app, and wait until it serves clients", "Starting the node")
	start.PreRun = o.defaultTimeout(startAppTime)
	return []*cobra.Command{
		o.appCommand("stop_app", "stop_app", "Stop the node, but not its process", "Stopping the node"),
		o.appCommand("reset", "reset", "Reset a stopped node, unless it holds messages or belongs to a cluster", "Resetting the node"),
		o.appCommand("force_reset", "reset", "The same as reset", "Resetting the node"),
		join, start,
	}
}

func (o *options) defaultTimeout(seconds float64) func(*cobra.Command, []string) {
	return func(cmd *cobra.Command, _ []string) {
		if !cmd.Flags().Changed("timeout") {
			o.timeout = seconds
		}
	}
}

func (o *options) appCommand(use, route, short, banner string) *cobra.Command {
	return o.command(use, short, cobra.NoArgs, func(ctx context.Context, args []string) error {
		if o.remote {
			return usageError("%s works only on the node's own machine: run it in the node's container, without --node", route)
		}
		arg := strings.Join(args, "")
		o.banner("%s%s ...", banner, arg)
		// Scripts do not wait between rabbitmq-server -detached and stop_app.
		for !o.useControlSocket(ctx) {
			select {
			case <-time.After(awaitPoll):
			case <-ctx.Done():
				return &exitError{code: exitUnavailable, err: errors.New("rabbitmq-server is not running on this machine"),
					hint: "Start it first, and run this command as root or as the server's user."}
			}
		}
		body, status, err := o.try(ctx, o.nodes[0], http.MethodPost, "/"+route, nil, []byte(arg))
		var answer struct{ Reason string }
		switch {
		case ctx.Err() != nil:
			return &exitError{code: exitTempFail, err: fmt.Errorf("%s timed out after %v seconds", route, o.timeout),
				hint: "The node's log says what it waits for; --timeout SECONDS waits longer."}
		case err != nil:
			return &exitError{code: exitUnavailable, err: fmt.Errorf("the node's process ended during %s: %w", route, plain(err))}
		case status != http.StatusOK:
			return dataError("%s", reason(body, status))
		}
		if err := decode(body, &answer); err != nil || answer.Reason == "" {
			return err
		}
		_, err = fmt.Fprintln(o.errs, answer.Reason)
		return err
	})
}

// useControlSocket sends later requests to the rabbitmq-server of this machine, if one answers.
func (o *options) useControlSocket(ctx context.Context) bool {
	socket := localSocket(rabbitmq.ControlSocket)
	if o.remote || socket == "" {
		return false
	}
	if _, _, err := o.try(ctx, socket, http.MethodGet, "/", nil, nil); err != nil {
		return false
	}
	o.nodes = []string{socket}
	return true
}

func (o *options) awaitNodesCommand() *cobra.Command {
	cmd := o.command("await_online_nodes COUNT", "Wait until at least COUNT nodes of the cluster are running", cobra.ExactArgs(1), func(ctx context.Context, args []string) error {
		want, err := strconv.Atoi(args[0])
		if err != nil || want < 1 {
			return usageError("COUNT must be a number of nodes, not %q", args[0])
		}
		o.banner("Will wait for at least %d nodes to join the cluster. Timeout: %v seconds.", want, o.timeout)
		for last := "no node answers"; ; {
			var c cluster
			if err := o.get(ctx, path("cluster"), &c); err == nil {
				running := 0
				for _, m := range c.Members {
					if m.Running {
						running++
					}
				}
				if running >= want {
					return nil
				}
				last = fmt.Sprintf("%d of %d nodes are running", running, want)
			} else if ctx.Err() == nil && !unavailable(err) {
				return err
			}
			select {
			case <-time.After(awaitPoll):
			case <-ctx.Done():
				return &exitError{code: exitTempFail, err: fmt.Errorf("%s after %v seconds", last, o.timeout)}
			}
		}
	})
	cmd.PreRun = o.defaultTimeout(startAppTime)
	return cmd
}

// clusterSizeProbe is the one expression that eval knows: the startup probe of RabbitMQ's cluster
// operator.
const clusterSizeProbe = "rabbit_nodes:reached_target_cluster_size()."

func (o *options) evalCommand() *cobra.Command {
	cmd := o.command("eval EXPRESSION", "Answer "+clusterSizeProbe, cobra.ArbitraryArgs, func(ctx context.Context, args []string) error {
		if strings.TrimSpace(strings.Join(args, " ")) != clusterSizeProbe {
			return &exitError{code: exitUsage, err: errors.New("eval is not supported: there is no Erlang in this broker"),
				hint: "Instead: inspect a node with 'warrenctl observer' or /api/debug/pprof."}
		}
		answer, err := o.ask(ctx, o.nodes[0], checkPath("reached-target-cluster-size"))
		if err == nil {
			_, err = fmt.Fprintln(o.out, !answer.failed())
		}
		return err
	})
	cmd.Hidden = true
	return cmd
}
