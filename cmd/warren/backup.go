package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"warren/cmd/internal/outfile"
	"warren/cmd/warren/internal/settings"
	"warren/node/datadir"
)

func backupCommand() *cobra.Command {
	var discardFrom uint64
	cmd := &cobra.Command{
		Use:   "backup FILE",
		Short: "Write a backup from the data directory of a stopped node",
		Long: `Write a backup from the data directory of a stopped node; - writes to standard output. It needs no
other node. For a running cluster, use 'warrenctl backup'.

The backup has everything in this node's snapshot and log. It lacks what the cluster confirmed while
this node was down or behind. The data directory does not change, and may be read-only or one that
'warren reset' has moved aside. Temporary files go next to FILE, or to TMPDIR.

'warren restore FILE' starts a new cluster from it. Protect the file: it holds password hashes.

Exit codes: 0 on success, 1 on failure, 2 for a wrong setting.`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			values, err := settings.Load(cmd.Flags(), os.LookupEnv)
			if err != nil {
				return &exitError{exitUsage, err}
			}
			if err := backup(cmd, values.DataDir, args[0], discardFrom); err != nil {
				return &exitError{exitFailure, fmt.Errorf("backup to %s: %w", args[0], err)}
			}
			return nil
		},
	}
	cmd.Flags().Uint64Var(&discardFrom, "discard-from", 0, "leave out the log entry with this `INDEX` and all later ones")
	settings.AddFlags(cmd.Flags())
	hideSettingsBut(cmd, "data-dir")
	return cmd
}

func backup(cmd *cobra.Command, dir, name string, discardFrom uint64) (err error) {
	report, errs := cmd.OutOrStdout(), cmd.ErrOrStderr()
	cfg := datadir.BackupConfig{
		DataDir: dir, DiscardFrom: discardFrom, Version: versionString(), Progress: progressTo(errs),
		Warn: func(text string) { fmt.Fprintln(errs, "Warning:", text) },
	}
	var b datadir.BackedUp
	write := func(w io.Writer) (err error) {
		cfg.To = w
		b, err = datadir.Backup(cfg)
		return err
	}
	if outfile.IsStdout(name) {
		report, err = errs, write(cmd.OutOrStdout())
	} else {
		cfg.WorkIn = filepath.Dir(name)
		err = outfile.Write(name, write)
	}
	if errors.Is(err, datadir.ErrRunning) {
		return fmt.Errorf("%w, or use 'warrenctl backup'", err)
	}
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(report, "Backed up %s through entry %d of term %d: %s.\n", dir, b.Head.Index, b.Head.Term, summary(b.Contents))
	return err
}
