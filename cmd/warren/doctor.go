package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"warren/cmd/warren/internal/doctor"
	"warren/cmd/warren/internal/settings"
	"warren/node"
	"warren/node/alarm"
	"warren/node/datadir"
)

func doctorCommand() *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "doctor",
		Short: "Check this machine and the settings of a node, and say how to fix problems",
		Long: `Check this machine and the settings of a node: system limits, data directory, disk latency, memory,
clocks, ports, host names, cluster secret, certificates, and voters that are down. Run it as the
node's user, with the settings of 'warren serve', before the node starts or while it runs.

It starts no node. To measure the disk, it writes a small file and deletes it.

Exit codes: 0 without errors (there may be warnings), 1 with errors.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var findings []doctor.Finding
			values, err := settings.Load(cmd.Flags(), os.LookupEnv)
			if err == nil {
				values.DataDir, err = filepath.Abs(values.DataDir)
			}
			if err != nil {
				findings = []doctor.Finding{{Check: "settings", Level: doctor.Fail, Text: err.Error(), Next: "correct it: docs/settings.md tells all settings"}}
			} else {
				findings = doctor.Examine(cmd.Context(), thisMachine(values), values)
			}
			show := doctor.Print
			if asJSON {
				show = doctor.PrintJSON
			}
			if err := show(cmd.OutOrStdout(), findings); err != nil {
				return &exitError{exitFailure, err}
			}
			if doctor.Count(findings, doctor.Fail) > 0 {
				return &exitError{code: exitFailure}
			}
			return nil
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON: findings with check, level (ok, warn, fail), text and next; failed; warnings")
	settings.AddFlags(cmd.Flags())
	return cmd
}

// thisMachine is the machine, with what only a node knows how to look at.
func thisMachine(v settings.Values) doctor.System {
	sys := doctor.ThisMachine()
	sys.DiskFree = func(dir string) (int64, error) { return alarm.DiskFree(doctor.Existing(dir)) }
	sys.Memory = func() int64 { return alarm.Available(os.DirFS("/")) }
	sys.Running = datadir.Locked
	sys.Diverged = datadir.Diverged
	sys.Damaged = func(dir string) (all []error) {
		datadir.VerifyIdentity(dir, func(f datadir.Finding) {
			if f.Err != nil {
				all = append(all, fmt.Errorf("%s: %w", f.Path, f.Err))
			}
		})
		return all
	}
	sys.Secrets = func() ([]string, error) { return clusterSecrets(v) }
	sys.ErrSecret = node.ErrSecret
	sys.Cluster = datadir.ClusterID
	sys.Knock = func(ctx context.Context, addr string) (string, error) { return knock(ctx, v, addr) }
	sys.CertExpiry = func() (time.Time, error) { return node.CertificateExpiry(tlsConfig(v)) }
	sys.Unknown = func() []string { return settings.UnknownVariables(os.Environ()) }
	return sys
}

// knock greets another node with the secrets of this one, and returns the id of its cluster, or "".
func knock(ctx context.Context, v settings.Values, addr string) (string, error) {
	secrets, err := clusterSecrets(v)
	if err != nil {
		return "", err
	}
	var t *node.TLS
	if c := tlsConfig(v); v.ClusterTLS {
		t = &c
	}
	return node.Knock(ctx, addr, secrets, t)
}
