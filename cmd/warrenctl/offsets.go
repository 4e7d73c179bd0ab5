package main

import (
	"context"

	"github.com/spf13/cobra"
)

var listStreamOffsets = list{
	columns: []column{
		col("name"), col("offset"), col("offset_lag"), col("lag_seconds"), col("missed"), timeCol("stored_at"),
	},
	name: "list_stream_offsets", defaults: []string{"name", "offset", "offset_lag", "lag_seconds", "stored_at"},
}

func (o *options) offsetCommands() []*cobra.Command {
	const noStream = "stream '%s' in vhost '%s' does not exist"
	l := &listStreamOffsets
	list := o.command(l.name+" STREAM [COLUMN...]", "List the stored offsets of a stream, with their lag", cobra.MinimumNArgs(1),
		func(ctx context.Context, args []string) error {
			columns, err := l.choose(args[1:])
			if err != nil {
				return err
			}
			o.banner("Listing stored offsets of stream '%s' in vhost '%s' ...", args[0], o.vhost)
			if err := o.get(ctx, path("queues", o.vhost, args[0])+"?columns=name", new(any)); err != nil {
				return nameMissing(err, noStream, args[0], o.vhost)
			}
			return o.list(ctx, l, path("queues", o.vhost, args[0], "offsets"), columns)
		})
	list.Long = l.long(list.Short)
	reset := o.command("reset_stream_offset STREAM NAME OFFSET", "Set a stored offset of a stream", cobra.ExactArgs(3),
		func(ctx context.Context, args []string) error {
			o.banner("Setting stored offset '%s' of stream '%s' in vhost '%s' to %s ...", args[1], args[0], o.vhost, args[2])
			err := o.put(ctx, path("queues", o.vhost, args[0], "offsets", args[1]), map[string]string{"offset": args[2]})
			return nameMissing(err, noStream, args[0], o.vhost)
		})
	reset.Long = `Set a stored offset of a stream, and create it if it is missing.

OFFSET names the last processed message: the reader resumes after it.
'first' replays the whole stream, and 'next' skips all messages so far.`
	remove := o.command("delete_stream_offset STREAM NAME", "Delete a stored offset of a stream", cobra.ExactArgs(2),
		func(ctx context.Context, args []string) error {
			o.banner("Deleting stored offset '%s' of stream '%s' in vhost '%s' ...", args[1], args[0], o.vhost)
			err := o.remove(ctx, path("queues", o.vhost, args[0], "offsets", args[1]))
			return nameMissing(err, "there is no stored offset '%s' of stream '%s' in vhost '%s'", args[1], args[0], o.vhost)
		})
	return []*cobra.Command{list, reset, remove}
}
