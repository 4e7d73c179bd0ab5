package main

import (
	"bufio"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"warren/node/suggest"
)

// object is a JSON object.
type object = map[string]any

func (o *options) userCommands() []*cobra.Command {
	return []*cobra.Command{
		o.addUserCommand(), o.deleteUserCommand(), o.changePasswordCommand(), o.clearPasswordCommand(),
		o.authenticateCommand(), o.setTagsCommand(), o.hashPasswordCommand(),
	}
}

// secret returns the password of a command: an argument, or else the first line of standard input,
// because other users of the machine can read arguments.
func (o *options) secret(cmd *cobra.Command, args []string, at int) (string, error) {
	if len(args) > at {
		return args[at], nil
	}
	line, err := bufio.NewReader(cmd.InOrStdin()).ReadString('\n')
	if err != nil && !errors.Is(err, io.EOF) {
		return "", fmt.Errorf("read the password: %w", err)
	}
	line = strings.TrimRight(line, "\r\n")
	if line == "" {
		return "", usageError("no password is given, as an argument or on the standard input")
	}
	return line, nil
}

func userMissing(err error, name string) error {
	return missingUser(nameMissing(err, "User \"%s\" does not exist", name))
}

// missingUser sets the exit code of errors for a missing user.
func missingUser(err error) error {
	var e *exitError
	if errors.As(err, &e) && e.code == exitData && e.status == 0 {
		e.code = exitNoUser
	}
	return err
}

func (o *options) addUserCommand() *cobra.Command {
	var hashed bool
	cmd := &cobra.Command{
		Use:   "add_user NAME [PASSWORD]",
		Short: "Create a user, without permissions",
		Long: `Create a user. Without PASSWORD, it is read from standard input.

Grant permissions next: see set_permissions and set_user_tags.`,
		Args: cobra.RangeArgs(1, 2),
	}
	cmd.Flags().BoolVar(&hashed, "pre-hashed-password", false, "PASSWORD is a hash, as hash_password prints it")
	cmd.RunE = o.run(func(ctx context.Context, cmd *cobra.Command, args []string) error {
		password, err := o.secret(cmd, args, 1)
		if err != nil {
			return err
		}
		o.banner("Adding user \"%s\" ...", args[0])
		body := object{"tags": []string{}, "password": password}
		if hashed {
			body = object{"tags": []string{}, "password_hash": password, "hashing_algorithm": "rabbit_password_hashing_sha256"}
		}
		err = o.call(ctx, http.MethodPut, path("users", args[0]), http.Header{"If-None-Match": {"*"}}, body, nil)
		var failed *exitError
		if errors.As(err, &failed) && failed.status == http.StatusPreconditionFailed {
			text := fmt.Sprintf("User \"%s\" already exists", args[0]) // as rabbitmqctl has it
			return &exitError{code: exitSoftware, err: errors.New(text)}
		}
		if err != nil {
			return err
		}
		o.banner("Done. Don't forget to grant the user permissions to some virtual hosts! See 'warrenctl help set_permissions' to learn more.")
		return nil
	})
	return cmd
}

func (o *options) deleteUserCommand() *cobra.Command {
	return o.command("delete_user NAME", "Delete a user and close its connections", cobra.ExactArgs(1), func(ctx context.Context, args []string) error {
		o.banner("Deleting user \"%s\" ...", args[0])
		return o.cleared(ctx, path("users", args[0]))
	})
}

func (o *options) changePasswordCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "change_password NAME [PASSWORD]",
		Short: "Change a user's password; open connections continue",
		Long:  `Change a user's password; open connections continue. Without PASSWORD, it is read from standard input.`,
		Args:  cobra.RangeArgs(1, 2),
		RunE: o.run(func(ctx context.Context, cmd *cobra.Command, args []string) error {
			password, err := o.secret(cmd, args, 1)
			if err != nil {
				return err
			}
			o.banner("Changing password for user \"%s\" ...", args[0])
			err = o.put(ctx, path("users", args[0], "password"), object{"password": password})
			return userMissing(err, args[0])
		}),
	}
}

func (o *options) clearPasswordCommand() *cobra.Command {
	return o.command("clear_password NAME", "Disable a user's logins with a password", cobra.ExactArgs(1), func(ctx context.Context, args []string) error {
		o.banner("Clearing password for user \"%s\" ...", args[0])
		err := o.remove(ctx, path("users", args[0], "password"))
		return userMissing(err, args[0])
	})
}

func (o *options) authenticateCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "authenticate_user NAME [PASSWORD]",
		Short: "Check a user's password",
		Long:  `Check a user's password. Without PASSWORD, it is read from standard input.`,
		Args:  cobra.RangeArgs(1, 2),
		RunE: o.run(func(ctx context.Context, cmd *cobra.Command, args []string) error {
			password, err := o.secret(cmd, args, 1)
			if err != nil {
				return err
			}
			o.banner("Authenticating user \"%s\" ...", args[0])
			var answer struct{ Authenticated bool }
			err = o.call(ctx, http.MethodPost, path("users", args[0], "authenticate"), nil, object{"password": password}, &answer)
			if err != nil {
				return err
			}
			if !answer.Authenticated {
				return &exitError{code: exitData, err: fmt.Errorf("failed to authenticate user \"%s\"", args[0])}
			}
			o.banner("Success")
			return nil
		}),
	}
}

// knownTags grant rights. Users may have other tags too, as in RabbitMQ.
var knownTags = []string{"administrator", "monitoring", "policymaker", "management", "impersonator"}

func (o *options) setTagsCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "set_user_tags NAME [TAG...]",
		Short: "Replace the tags of a user",
		Long:  "Replace the tags of a user: " + strings.Join(knownTags, ", ") + " or others.",
		Args:  cobra.MinimumNArgs(1),
		RunE: o.run(func(ctx context.Context, _ *cobra.Command, args []string) error {
			tags := append([]string{}, args[1:]...)
			o.banner("Setting tags for user \"%s\" to [%s] ...", args[0], strings.Join(tags, ", "))
			for _, tag := range tags {
				if hint := suggest.Hint(tag, knownTags); hint != "" && !slices.Contains(knownTags, tag) {
					fmt.Fprintf(o.errs, "Warning: tag %q grants no rights%s\n", tag, hint)
				}
			}
			err := o.put(ctx, path("users", args[0], "tags"), object{"tags": tags})
			return userMissing(err, args[0])
		}),
	}
}

// hashPasswordCommand hashes here, so that the password never leaves the machine.
func (o *options) hashPasswordCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "hash_password [PASSWORD]",
		Short: "Print a password's SHA-256 hash, for definitions and the HTTP API",
		Long: `Print a password's salted SHA-256 hash (rabbit_password_hashing_sha256), for definitions and the HTTP
API. Without PASSWORD, it is read from standard input.`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			password, err := o.secret(cmd, args, 0)
			if err != nil {
				return err
			}
			o.banner("Will hash password ...")
			salt := make([]byte, 4)
			rand.Read(salt) // never fails: crypto/rand.Read
			sum := sha256.Sum256(append(salt[:4:4], password...))
			_, err = fmt.Fprintln(o.out, base64.StdEncoding.EncodeToString(append(salt, sum[:]...)))
			return err
		},
	}
}

func (o *options) attemptsCommand() *cobra.Command {
	var bySource bool
	cmd := &cobra.Command{
		Use: "list_node_auth_attempt_stats", Short: "Count the login attempts on a node, by protocol", Args: cobra.NoArgs,
	}
	cmd.Flags().BoolVar(&bySource, "by-source", false, "by address and user name")
	cmd.RunE = o.run(func(ctx context.Context, _ *cobra.Command, _ []string) error {
		name, err := o.nodeName(ctx)
		if err != nil {
			return err
		}
		o.banner("Listing authentication attempts for node \"%s\" ...", name)
		columns := []column{col("protocol"), col("auth_attempts"), col("auth_attempts_failed"), col("auth_attempts_succeeded")}
		segments := []string{"auth", "attempts", name}
		if bySource {
			columns = append([]column{col("remote_address"), col("username")}, columns...)
			segments = append(segments, "source")
		}
		var all []map[string]any
		if err := o.get(ctx, path(segments...), &all); err != nil {
			return err
		}
		if o.isJSON() {
			return o.printObject(object{"result": "ok", "node": name, "attempts": all})
		}
		return o.print(fill(columns, all))
	})
	return cmd
}

func (o *options) resetAttemptsCommand() *cobra.Command {
	return o.command("reset_node_auth_attempt_metrics", "Reset a node's count of login attempts", cobra.NoArgs, func(ctx context.Context, _ []string) error {
		name, err := o.nodeName(ctx)
		if err != nil {
			return err
		}
		o.banner("Resetting auth attempt metrics on node %s ...", name)
		err = o.remove(ctx, path("auth", "attempts", name))
		return err
	})
}
