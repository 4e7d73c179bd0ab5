package main

import (
	"context"
	"net/http"

	"github.com/spf13/cobra"
)

var listUsers = list{
	name:     "list_users",
	short:    "List users and their tags",
	path:     func(string) string { return path("users") },
	banner:   func(o *options) { o.banner("Listing users ...") },
	columns:  []column{col("user", "name"), {name: "tags", paths: []string{"tags"}, atoms: true}},
	defaults: []string{"user", "tags"},
}

var listPermissions = list{
	name:     "list_permissions",
	short:    "List users' permissions in a vhost",
	path:     func(vhost string) string { return path("vhosts", vhost, "permissions") },
	banner:   func(o *options) { o.banner("Listing permissions for vhost \"%s\" ...", o.vhost) },
	columns:  []column{col("user"), col("configure"), col("write"), col("read")},
	defaults: []string{"user", "configure", "write", "read"},
}

var listTopicPermissions = list{
	name:     "list_topic_permissions",
	short:    "List users' topic permissions in a vhost",
	path:     func(vhost string) string { return path("vhosts", vhost, "topic-permissions") },
	banner:   func(o *options) { o.banner("Listing topic permissions for vhost \"%s\" ...", o.vhost) },
	columns:  []column{col("user"), col("exchange"), col("write"), col("read")},
	defaults: []string{"user", "exchange", "write", "read"},
}

// listOfUser returns a command that lists something of a user.
func (o *options) listOfUser(name, short, banner, resource string, columns ...string) *cobra.Command {
	var cols []column
	for _, c := range columns {
		cols = append(cols, col(c))
	}
	return &cobra.Command{
		Use:   name + " NAME",
		Short: short,
		Args:  cobra.ExactArgs(1),
		RunE: o.run(func(ctx context.Context, _ *cobra.Command, args []string) error {
			o.banner(banner, args[0])
			var items []map[string]any
			if err := o.get(ctx, path("users", args[0], resource), &items); err != nil {
				return userMissing(err, args[0])
			}
			return o.print(fill(cols, items))
		}),
	}
}

func (o *options) permissionCommands() []*cobra.Command {
	return []*cobra.Command{
		o.setPermissionsCommand(), o.clearPermissionsCommand(), o.setTopicPermissionsCommand(), o.clearTopicPermissionsCommand(),
		o.listOfUser("list_user_permissions", "List a user's permissions in each vhost",
			"Listing permissions for user \"%s\" ...", "permissions", "vhost", "configure", "write", "read"),
		o.listOfUser("list_user_topic_permissions", "List a user's topic permissions in each vhost",
			"Listing topic permissions for user \"%s\" ...", "topic-permissions", "vhost", "exchange", "write", "read"),
	}
}

// userOrVHostMissing finds out whether the user or the vhost of a failed request is missing.
func (o *options) userOrVHostMissing(ctx context.Context, err error, user string) error {
	if err == nil {
		return nil
	}
	if _, _, e := o.do(ctx, http.MethodGet, path("users", user), nil); e != nil {
		return userMissing(e, user)
	}
	if _, _, e := o.do(ctx, http.MethodGet, path("vhosts", o.vhost), nil); e != nil {
		return noVHost(e, o.vhost)
	}
	return err
}

func (o *options) setPermissionsCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "set_permissions NAME CONFIGURE WRITE READ",
		Short: "Set a user's permissions in a vhost",
		Long: `Replace a user's permissions in the vhost given by --vhost. Each is a regular expression of names:
CONFIGURE to declare and delete, WRITE to publish to exchanges and bind queues, READ to consume from
queues and bind from exchanges. '' allows nothing.`,
		Args: cobra.ExactArgs(4),
		RunE: o.run(func(ctx context.Context, _ *cobra.Command, args []string) error {
			o.banner("Setting permissions for user \"%s\" in vhost \"%s\" ...", args[0], o.vhost)
			body := object{"configure": args[1], "write": args[2], "read": args[3]}
			err := o.put(ctx, path("permissions", o.vhost, args[0]), body)
			return o.userOrVHostMissing(ctx, err, args[0])
		}),
	}
}

func (o *options) clearPermissionsCommand() *cobra.Command {
	return o.command("clear_permissions NAME", "Remove a user's permissions in a vhost", cobra.ExactArgs(1), func(ctx context.Context, args []string) error {
		o.banner("Clearing permissions for user \"%s\" in vhost \"%s\" ...", args[0], o.vhost)
		return o.cleared(ctx, path("permissions", o.vhost, args[0]))
	})
}

// cleared deletes a user or its permissions. As in rabbitmqctl, deleting a missing one succeeds.
func (o *options) cleared(ctx context.Context, path string) error {
	err := o.remove(ctx, path)
	if nameMissing(err, "") != err { //nolint:errorlint // asks whether err was replaced
		return nil
	}
	return err
}

func (o *options) setTopicPermissionsCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "set_topic_permissions NAME EXCHANGE WRITE READ",
		Short: "Limit the routing keys that a user may use with a topic exchange",
		Long: `Limit the routing keys with which a user may publish to a topic exchange (WRITE) and bind from it
(READ). Both are regular expressions; {username} and {vhost} are replaced.`,
		Args: cobra.ExactArgs(4),
		RunE: o.run(func(ctx context.Context, _ *cobra.Command, args []string) error {
			o.banner("Setting topic permissions on \"%s\" for user \"%s\" in vhost \"%s\" ...", args[1], args[0], o.vhost)
			body := object{"exchange": args[1], "write": args[2], "read": args[3]}
			err := o.put(ctx, path("topic-permissions", o.vhost, args[0]), body)
			return o.userOrVHostMissing(ctx, err, args[0])
		}),
	}
}

func (o *options) clearTopicPermissionsCommand() *cobra.Command {
	return o.command("clear_topic_permissions NAME [EXCHANGE]", "Remove a user's topic permissions, for one exchange or all", cobra.RangeArgs(1, 2), func(ctx context.Context, args []string) error {
		segments := []string{"topic-permissions", o.vhost, args[0]}
		if len(args) > 1 {
			o.banner("Clearing topic permissions on \"%s\" for user \"%s\" in vhost \"%s\" ...", args[1], args[0], o.vhost)
			segments = append(segments, args[1])
		} else {
			o.banner("Clearing topic permissions for user \"%s\" in vhost \"%s\" ...", args[0], o.vhost)
		}
		return o.cleared(ctx, path(segments...))
	})
}
