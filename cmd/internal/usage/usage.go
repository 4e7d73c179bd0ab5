// Package usage gives all programs the same errors for a wrong command line.
package usage

import (
	"errors"
	"fmt"
	"regexp"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"warren/node/suggest"
)

// cobraCountError matches cobra's errors for a wrong number of arguments, which have no type.
var cobraCountError = regexp.MustCompile(`^unknown command|arg\(s\)`)

// Explain makes a command and all below it suggest names for mistyped commands and flags, and show
// their usage if the number of arguments is wrong. Call it after the commands are added.
func Explain(cmd *cobra.Command) {
	cmd.SetFlagErrorFunc(flagError)
	switch check := cmd.Args; {
	case cmd.HasSubCommands():
		cmd.Args = unknownCommand
		if !cmd.Runnable() { // cobra would not check its arguments
			cmd.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
		}
	case check != nil:
		cmd.Args = func(cmd *cobra.Command, args []string) error {
			if err := check(cmd, args); err == nil || !cobraCountError.MatchString(err.Error()) {
				return err
			}
			problem := "missing arguments"
			for n := range args {
				if check(cmd, args[:n]) == nil {
					problem = "too many arguments"
				}
			}
			return fmt.Errorf("%s\nUsage: %s", problem, cmd.UseLine())
		}
	}
	for _, sub := range cmd.Commands() {
		Explain(sub)
	}
}

func unknownCommand(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	var names []string
	for _, sub := range cmd.Commands() {
		if !sub.Hidden {
			names = append(names, sub.Name())
		}
	}
	return fmt.Errorf("unknown command %q for %q%s", args[0], cmd.CommandPath(), suggest.Hint(args[0], names))
}

func flagError(cmd *cobra.Command, err error) error {
	// Flags are parsed first, but the flags of a mistyped command are not the mistake.
	if cmd.HasSubCommands() {
		if err := unknownCommand(cmd, cmd.Flags().Args()); err != nil {
			return err
		}
	}
	var unknown *pflag.NotExistError
	if !errors.As(err, &unknown) {
		return err
	}
	var names []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			names = append(names, "--"+f.Name)
		}
	})
	typed := unknown.GetSpecifiedName()
	if letters := unknown.GetSpecifiedShortnames(); letters != "" { // a long flag with one dash
		typed = letters
	}
	return fmt.Errorf("%w%s", err, suggest.Hint("--"+typed, names))
}
