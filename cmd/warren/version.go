package main

import (
	"fmt"
	"runtime"

	"github.com/spf13/cobra"

	"warren/cmd/internal/release"
)

// version is set by the linker (see the Makefile).
var version = ""

func versionCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, err := fmt.Fprintln(cmd.OutOrStdout(), versionLine())
			return err
		},
	}
}

func versionLine() string {
	return fmt.Sprintf("warren %s %s %s/%s", versionString(), runtime.Version(), runtime.GOOS, runtime.GOARCH)
}

// versionString returns the version that clients and operators see.
func versionString() string { return release.Version(version) }
