package main

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"github.com/spf13/cobra"
)

func (o *options) mqttCommands() []*cobra.Command {
	return []*cobra.Command{
		o.showSessionCommand(), o.listSubscriptionsCommand(),
		o.endSessionCommand(), o.listRetainedCommand(), o.countRetainedCommand(), o.deleteRetainedCommand(),
	}
}

var sessionColumns = []column{
	col("client_id"), col("vhost"), col("state"), col("subscriptions"), col("messages_queued"), col("bytes_queued"), col("inflight_out"),
	col("messages_dropped"), {name: "messages_dropped_by_reason", paths: []string{"messages_dropped_by_reason"}, document: true},
	col("awaiting_release"), col("has_will"), col("expiry_interval"), timeCol("disconnected_at"), timeCol("expires_at"),
	col("conn_name", "connection.name"), col("user", "connection.user"), col("node", "connection.node"),
	timeCol("connected_at", "connection.connected_at"),
}

var listMQTTSessions = list{
	name:     "list_mqtt_sessions",
	short:    "List the sessions of MQTT clients, connected and absent",
	path:     func(vhost string) string { return path("mqtt", "sessions", vhost) },
	banner:   func(o *options) { o.banner("Listing MQTT sessions in vhost %s ...", o.vhost) },
	columns:  sessionColumns,
	defaults: []string{"client_id", "state", "subscriptions", "messages_queued", "disconnected_at", "expires_at"},
}

// sessionFields are what show_mqtt_session prints.
var sessionFields = slices.Concat(sessionColumns, []column{
	col("protocol", "connection.protocol"), col("keep_alive", "connection.timeout"), col("clean_start", "connection.mqtt.clean_start"),
	col("inflight_in", "connection.mqtt.inflight_in"), col("receive_maximum", "connection.mqtt.receive_maximum"),
	{name: "connection_dropped_by_reason", paths: []string{"connection.messages_dropped_by_reason"}, document: true},
	col("will_topic", "will.message.topic"), col("will_qos", "will.message.qos"), col("will_payload", "will.message.payload"),
	col("will_payload_encoding", "will.message.payload_encoding"), col("will_retain", "will.retain"), col("will_delay", "will.delay"),
	timeCol("will_due_at", "will.due_at"),
})

var mqttSubscriptions = list{
	name: "list_mqtt_subscriptions",
	columns: []column{
		col("filter"), col("qos"), col("group"), col("no_local"), col("retain_as_published"), col("retain_handling"), col("identifier"),
		col("queue"), col("queue_messages_ready"),
	},
	defaults: []string{"filter", "qos", "group"},
}

func (o *options) noSession(err error, client string) error {
	return nameMissing(err, "there is no session of MQTT client '%s' in vhost '%s'", client, o.vhost)
}

func (o *options) showSessionCommand() *cobra.Command {
	return o.command("show_mqtt_session CLIENT_ID", "Show the session of an MQTT client, with its will", cobra.ExactArgs(1), func(ctx context.Context, args []string) error {
		var s map[string]any
		if err := o.get(ctx, path("mqtt", "sessions", o.vhost, args[0]), &s); err != nil {
			return o.noSession(err, args[0])
		}
		w := o.rows([]string{"field", "value"})
		for i, v := range values(sessionFields, s) {
			if err := w.Row([]any{sessionFields[i].name, v}); err != nil {
				return err
			}
		}
		return w.End()
	})
}

func (o *options) listSubscriptionsCommand() *cobra.Command {
	l := &mqttSubscriptions
	const short = "List the subscriptions of an MQTT client"
	cmd := o.command(l.name+" CLIENT_ID [COLUMN...]", short, cobra.MinimumNArgs(1), func(ctx context.Context, args []string) error {
		columns, err := l.choose(args[1:])
		if err != nil {
			return err
		}
		var all []map[string]any
		if err := o.get(ctx, path("mqtt", "sessions", o.vhost, args[0], "subscriptions"), &all); err != nil {
			return o.noSession(err, args[0])
		}
		o.banner("Listing subscriptions of MQTT client %s ...", args[0])
		return o.print(fill(columns, all))
	})
	cmd.Long = l.long(short)
	return cmd
}

func (o *options) endSessionCommand() *cobra.Command {
	var will string
	const short = "Disconnect an MQTT client, and delete its subscriptions and queued messages"
	cmd := o.command("end_mqtt_session CLIENT_ID", short, cobra.ExactArgs(1), func(ctx context.Context, args []string) error {
		o.banner("Ending the session of MQTT client %s in vhost %s ...", args[0], o.vhost)
		return o.noSession(o.remove(ctx, path("mqtt", "sessions", o.vhost, args[0])+"?will="+url.QueryEscape(will)), args[0])
	})
	cmd.Flags().StringVar(&will, "will", "", "`ACTION` for the client's will, required if it has one: publish or discard")
	return cmd
}

func (o *options) listRetainedCommand() *cobra.Command {
	var count, truncate int
	var filter string
	l := &list{
		name: "list_retained",
		columns: []column{
			col("topic"), col("qos"), col("payload_bytes"), col("payload"), col("payload_encoding"), timeCol("expires_at"),
			{name: "properties", paths: []string{"properties"}, document: true},
		},
		defaults: []string{"topic", "qos", "payload_bytes", "payload"},
	}
	const short = "List retained MQTT messages by topic"
	cmd := o.command("list_retained [COLUMN...]", short, cobra.ArbitraryArgs, func(ctx context.Context, args []string) error {
		columns, err := l.choose(args)
		if err != nil {
			return err
		}
		if count < 1 {
			return usageError("count must be a positive number, not %d", count)
		}
		o.banner("Listing retained messages in vhost %s ...", o.vhost)
		query := url.Values{"filter": {filter}, "truncate": {strconv.Itoa(truncate)}}
		w := o.rows(columnNames(columns))
		for left := count; ; {
			query.Set("count", strconv.Itoa(min(left, browsePage)))
			var page browsed
			if err := o.get(ctx, path("mqtt", "retained", o.vhost)+"?"+query.Encode(), &page); err != nil {
				return noVHost(err, o.vhost)
			}
			for _, m := range page.Messages {
				if err := w.Row(values(columns, m)); err != nil {
					return err
				}
			}
			if left -= len(page.Messages); page.Next == nil || left == 0 {
				err := w.End()
				if page.Next != nil {
					o.banner("There are more: raise --count, or narrow --filter")
				}
				return err
			}
			query.Set("after", *page.Next)
		}
	})
	cmd.Long = l.long(short)
	cmd.Flags().StringVar(&filter, "filter", "", "only topics that match this MQTT `FILTER`, such as 'sensors/+/state'")
	cmd.Flags().IntVar(&count, "count", 1000, "show at most `N` messages")
	cmd.Flags().IntVar(&truncate, "truncate", 200, "`BYTES` of a payload to show")
	return cmd
}

func (o *options) countRetainedCommand() *cobra.Command {
	var filter string
	cmd := o.command("count_retained", "Count retained MQTT messages and their bytes", cobra.NoArgs, func(ctx context.Context, _ []string) error {
		var sum map[string]any
		if err := o.get(ctx, path("mqtt", "retained", o.vhost, "count")+"?filter="+url.QueryEscape(filter), &sum); err != nil {
			return noVHost(err, o.vhost)
		}
		return o.print(fill([]column{col("count"), col("bytes")}, []map[string]any{sum}))
	})
	cmd.Flags().StringVar(&filter, "filter", "", "only topics that match this MQTT `FILTER`")
	return cmd
}

func (o *options) deleteRetainedCommand() *cobra.Command {
	const short = "Delete the retained MQTT messages of a topic or a filter"
	return o.command("delete_retained FILTER", short, cobra.ExactArgs(1), func(ctx context.Context, args []string) error {
		o.banner("Deleting retained messages that match %s in vhost %s ...", args[0], o.vhost)
		query := url.Values{"filter": {args[0]}}
		deleted, kept, progress := 0, 0, o.progress()
		for {
			var step struct {
				Deleted, Kept int
				Next          *string
			}
			if err := o.call(ctx, http.MethodDelete, path("mqtt", "retained", o.vhost)+"?"+query.Encode(), nil, nil, &step); err != nil {
				return noVHost(err, o.vhost)
			}
			if deleted, kept = deleted+step.Deleted, kept+step.Kept; step.Next == nil {
				break
			}
			progress.tell("%d retained messages deleted so far", deleted)
			query.Set("after", *step.Next)
		}
		if kept > 0 {
			return fmt.Errorf("deleted %d retained messages, and kept %d whose topics you may not write", deleted, kept)
		}
		_, err := fmt.Fprintf(o.out, "Deleted %d retained messages\n", deleted)
		return err
	})
}
