package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
)

func (o *options) parameterCommands() []*cobra.Command {
	return []*cobra.Command{
		o.setParameterCommand(), o.clearParameterCommand(), o.setGlobalCommand(), o.clearGlobalCommand(), o.setClusterNameCommand(),
	}
}

// parseValue reads the JSON value of a parameter.
func parseValue(text string) (json.RawMessage, error) {
	var value json.RawMessage
	if err := json.Unmarshal([]byte(text), &value); err != nil {
		return nil, dataError("Could not parse JSON document: %w", err)
	}
	return value, nil
}

func (o *options) setParameterCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "set_parameter COMPONENT NAME VALUE",
		Short: "Set a parameter of a vhost",
		Long: `Set a parameter of the vhost given by -p. VALUE is JSON. Use - to read it from standard input if it
contains passwords, as URIs of shovels do: other users of the machine can see arguments.

Components: shovel, federation-upstream, federation-upstream-set, operator_policy, vhost-limits.
Federation parameters are stored but have no effect yet.`,
		Args: cobra.ExactArgs(3),
		RunE: o.run(func(ctx context.Context, cmd *cobra.Command, args []string) error {
			text, shown := args[2], args[2]
			if text == "-" {
				b, err := io.ReadAll(cmd.InOrStdin())
				if err != nil {
					return fmt.Errorf("read the value: %w", err)
				}
				text, shown = string(b), "what the standard input holds"
			}
			o.banner(`Setting runtime parameter "%s" for component "%s" to "%s" in vhost "%s" ...`, args[1], args[0], shown, o.vhost)
			value, err := parseValue(text)
			if err != nil {
				return err
			}
			err = o.put(ctx, path("parameters", args[0], o.vhost, args[1]), object{"value": value})
			if err == nil && strings.HasPrefix(args[0], "federation-") {
				fmt.Fprintln(o.errs, "Warning: federation parameters are stored but have no effect yet; use shovels.")
			}
			return noVHost(err, o.vhost)
		}),
	}
}

func (o *options) clearParameterCommand() *cobra.Command {
	return o.command("clear_parameter COMPONENT NAME", "Delete a parameter of a vhost", cobra.ExactArgs(2), func(ctx context.Context, args []string) error {
		o.banner(`Clearing runtime parameter "%s" for component "%s" on vhost "%s" ...`, args[1], args[0], o.vhost)
		return nameMissing(o.remove(ctx, path("parameters", args[0], o.vhost, args[1])), "Parameter does not exist")
	})
}

func (o *options) setGlobalCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "set_global_parameter NAME VALUE",
		Short: "Set a global parameter",
		Long:  `Set a global parameter. VALUE is JSON.`,
		Args:  cobra.ExactArgs(2),
		RunE: o.run(func(ctx context.Context, _ *cobra.Command, args []string) error {
			o.banner(`Setting global runtime parameter "%s" to "%s" ...`, args[0], args[1])
			value, err := parseValue(args[1])
			if err != nil {
				return err
			}
			return o.put(ctx, path("global-parameters", args[0]), object{"value": value})
		}),
	}
}

func (o *options) clearGlobalCommand() *cobra.Command {
	return o.command("clear_global_parameter NAME", "Delete a global parameter", cobra.ExactArgs(1), func(ctx context.Context, args []string) error {
		o.banner(`Clearing global runtime parameter "%s" ...`, args[0])
		return nameMissing(o.remove(ctx, path("global-parameters", args[0])), "Parameter does not exist")
	})
}

func (o *options) setClusterNameCommand() *cobra.Command {
	return o.command("set_cluster_name NAME", "Rename the cluster", cobra.ExactArgs(1), func(ctx context.Context, args []string) error {
		o.banner("Setting cluster name to %s ...", args[0])
		return o.put(ctx, path("cluster-name"), object{"name": args[0]})
	})
}

var listParameters = list{
	name:    "list_parameters",
	short:   "List the parameters of a vhost",
	path:    func(string) string { return path("parameters") },
	ofVHost: true,
	banner:  func(o *options) { o.banner(`Listing runtime parameters for vhost "%s" ...`, o.vhost) },
	columns: []column{
		col("component"), col("name"), {name: "value", paths: []string{"value"}, document: true}, col("vhost"),
	},
	defaults: []string{"component", "name", "value"},
}

var listGlobalParameters = list{
	name:     "list_global_parameters",
	short:    "List global parameters",
	path:     func(string) string { return path("global-parameters") },
	banner:   func(o *options) { o.banner("Listing global runtime parameters ...") },
	columns:  []column{col("name"), {name: "value", paths: []string{"value"}, document: true}},
	defaults: []string{"name", "value"},
}
