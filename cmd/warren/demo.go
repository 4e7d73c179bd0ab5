package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"warren/cmd/warren/internal/dev"
)

func demoCommand() *cobra.Command {
	cfg := dev.Config{
		Nodes: 3, AMQPPort: 5672, HTTPPort: 15672, HTTPStep: dev.DefaultHTTPStep, ClusterPort: 7900,
		User: "guest", Password: "guest",
	}
	var uris []string
	cmd := &cobra.Command{
		Use:   "demo",
		Short: "Start three nodes with traffic, kill the leader, and show what clients notice",
		Long: `Start three nodes on this machine with a publisher and a consumer, kill the leader, restart
it, and show what the clients notice. It takes about 15 seconds and leaves nothing behind.

With --uris, demo runs only its clients, on nodes that you started, until you press Ctrl-C.
Kill the leader meanwhile.`,
		Example: `  warren demo
  warren demo --uris amqp://guest:guest@localhost:5672,amqp://guest:guest@localhost:5673`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
			defer stop()
			if len(uris) > 0 {
				if err := dev.Follow(ctx, uris, cmd.OutOrStdout()); err != nil {
					return &exitError{exitFailure, err}
				}
				return nil
			}
			if err := runDemo(ctx, cfg, cmd.OutOrStdout()); err != nil {
				return &exitError{exitFailure, err}
			}
			return nil
		},
	}
	cmd.Flags().StringSliceVar(&uris, "uris", nil, "AMQP `URI` of each running node, separated by commas")
	return cmd
}

func runDemo(ctx context.Context, cfg dev.Config, out io.Writer) (err error) {
	if cfg.Executable, err = os.Executable(); err != nil {
		return err
	}
	if cfg.DataDir, err = os.MkdirTemp("", "warren-demo-"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(cfg.DataDir)) }()
	cfg.FreePorts(nil)
	cfg.Out = out
	if err := dev.Demo(ctx, cfg); err != nil {
		if ctx.Err() != nil {
			return errors.New("interrupted")
		}
		return err
	}
	_, err = fmt.Fprint(out, `
Next:
  warren dev      the same cluster, to kill and restart nodes yourself
  warren serve    one node: AMQP on port 5672, web UI on http://localhost:15672
`)
	return err
}
