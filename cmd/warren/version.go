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
			_, err := fmt.Fprintf(cmd.OutOrStdout(), "warren %s %s %s/%s\n",
				versionString(), runtime.Version(), runtime.GOOS, runtime.GOARCH)
			return err
		},
	}
}

// versionString returns the version that clients and operators see.
func versionString() string { return release.Version(version) }
