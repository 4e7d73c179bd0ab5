// Command warren is the broker: "warren serve" runs one node, and "warren dev" a cluster of node
// processes on this machine.
//
// It reads settings, opens a node.Node, and handles signals. Everything else is in package node.
package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"warren/cmd/internal/usage"
	"warren/cmd/warren/internal/settings"
)

// Exit codes of the process.
const (
	exitOK      = 0
	exitFailure = 1   // the command failed
	exitUsage   = 2   // a setting or a flag is invalid; nothing was started
	exitSignal  = 128 // plus the signal's number: a second signal interrupted the stop
)

// An exitError sets the exit code of the process.
type exitError struct {
	code int
	err  error // nil: the error was printed before
}

func (e *exitError) Error() string {
	if e.err == nil {
		return fmt.Sprintf("exit code %d", e.code)
	}
	return e.err.Error()
}

func (e *exitError) Unwrap() error { return e.err }

func main() {
	args := os.Args[1:]
	if filepath.Base(os.Args[0]) == "rabbitmq-server" { // in the image that replaces RabbitMQ's
		if at := slices.Index(args, "-detached"); at >= 0 {
			os.Exit(detach(os.Args[0], slices.Delete(args, at, at+1)))
		}
		args = append([]string{"serve", "--" + settings.RabbitMQFlag, "/etc/rabbitmq"}, args...)
	}
	if len(args) > 0 && args[0] == "serve" {
		relaxTimers()
	}
	os.Exit(run(args))
}

// detach starts a program in the background, like rabbitmq-server -detached, and returns the exit
// code. The program logs to the same place as this process.
func detach(program string, args []string) int {
	cmd := exec.Command(program, args...)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := cmd.Start(); err != nil {
		fmt.Fprintln(os.Stderr, "warren:", err)
		return exitFailure
	}
	return exitOK
}

// run runs the command line, prints its error and returns the exit code.
func run(args []string) int {
	root := rootCommand()
	root.SetArgs(args)
	err := root.Execute()
	if err == nil {
		return exitOK
	}
	var exit *exitError
	if !errors.As(err, &exit) {
		exit = &exitError{exitUsage, err} // cobra's own: an unknown command, a bad flag
	}
	if exit.err != nil {
		fmt.Fprintln(root.ErrOrStderr(), "warren:", exit.err)
	}
	if exit.code == exitUsage {
		fmt.Fprintln(root.ErrOrStderr(), `Try "warren --help", or "warren serve --help" for all settings.`)
	}
	return exit.code
}

func rootCommand() *cobra.Command {
	root := &cobra.Command{
		Use:           "warren",
		Short:         "A clustered, replicated message broker for AMQP 0-9-1 clients",
		SilenceErrors: true,
		SilenceUsage:  true,
		Version:       versionLine(),
	}
	root.SetVersionTemplate("{{.Version}}\n")
	root.SetUsageTemplate(strings.ReplaceAll(root.UsageTemplate(), ".FlagUsages", ".FlagUsagesWrapped 100"))
	root.AddCommand(serveCommand(), devCommand(), demoCommand(), doctorCommand(),
		backupCommand(), restoreCommand(), recoverCommand(), verifyCommand(), resetCommand(), healthcheckCommand(), versionCommand())
	usage.Explain(root)
	return root
}
