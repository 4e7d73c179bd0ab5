package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
)

// A filter selects messages by flags.
type filter struct {
	exchange, key, headers         string
	header                         []string
	messageID, correlationID, text string
}

func (f *filter) flags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.exchange, "exchange", "", "only messages published to this `EXCHANGE`")
	cmd.Flags().StringVar(&f.key, "routing-key", "", "only messages with this routing `KEY`")
	cmd.Flags().StringVar(&f.headers, "headers", "", "only messages with these headers, a `JSON` object like '{\"tenant\": 7}'")
	cmd.Flags().StringArrayVar(&f.header, "header", nil, "only messages with this header: `NAME` or NAME=VALUE; may be repeated")
	cmd.Flags().StringVar(&f.messageID, "message-id", "", "only messages with this message `ID`")
	cmd.Flags().StringVar(&f.correlationID, "correlation-id", "", "only messages with this correlation `ID`")
	cmd.Flags().StringVar(&f.text, "text", "", "only messages whose payload contains this `TEXT`; case-sensitive")
}

// fields returns the given parts of the filter, by their names in the API.
func (f *filter) fields(cmd *cobra.Command) (map[string]any, error) {
	fields := object{}
	if cmd.Flags().Changed("exchange") {
		fields["exchange"] = f.exchange
	}
	if cmd.Flags().Changed("routing-key") {
		fields["routing_key"] = f.key
	}
	for name, value := range map[string]string{"message_id": f.messageID, "correlation_id": f.correlationID, "text": f.text} {
		if value != "" {
			fields[name] = value
		} else if flag := strings.ReplaceAll(name, "_", "-"); cmd.Flags().Changed(flag) { // it would select all
			return nil, usageError("--%s must not be empty", flag)
		}
	}
	var given map[string]json.RawMessage
	if f.headers != "" {
		if err := json.Unmarshal([]byte(f.headers), &given); err != nil {
			return nil, dataError("Could not parse JSON document: %w", err)
		}
	}
	headers := object{}
	for name, value := range given {
		headers[name] = value
	}
	for _, h := range f.header {
		name, value, hasValue := strings.Cut(h, "=")
		if headers[name] = nil; hasValue {
			headers[name] = value
		}
	}
	if len(headers) > 0 {
		fields["headers"] = headers
	}
	return fields, nil
}

// browsed is a page of messages.
type browsed struct {
	Messages []map[string]any `json:"messages"`
	Next     *string          `json:"next"`

	Scanned   int `json:"scanned"`
	Remaining int `json:"remaining"`
}

var browseColumns = []column{
	col("id", "id", "sequence"), col("sequence"), col("state"), col("redelivered"), col("delivery_count"), col("exchange"), col("routing_key"),
	{name: "properties", paths: []string{"properties"}, document: true}, col("expires_at"), col("offset"), col("appended_at"),
	col("payload_bytes"), col("payload"), col("payload_encoding"),
}

func (o *options) browseCommand() *cobra.Command {
	var f filter
	var state, from, at string
	var backward bool
	var count, truncate int
	l := list{name: "browse", columns: browseColumns, defaults: []string{"id", "state", "exchange", "routing_key", "payload_bytes", "payload"}}
	cmd := &cobra.Command{
		Use:   "browse QUEUE [COLUMN...]",
		Short: "Show or search the messages of a queue or stream without consuming them",
		Long: `Show the messages of a queue in order, without consuming them or changing their redelivered flag.

With a filter, it searches until it has --count matches, and reports its progress. Ctrl-C stops it,
prints the matches so far, and says where to continue. --timeout applies to each step of a search.

A stream can be read from an offset (--from), from a time, or backward, by default from its end.

Columns: id, sequence, state, redelivered, delivery_count, exchange, routing_key, properties,
expires_at, payload_bytes, payload, payload_encoding; of a stream also offset, appended_at.`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			columns, err := l.choose(args[1:])
			if err != nil {
				return err
			}
			fields, err := f.fields(cmd)
			if err != nil {
				return err
			}
			query := url.Values{"truncate": {strconv.Itoa(truncate)}}
			for name, v := range fields {
				if text, ok := v.(string); ok {
					query.Set(name, text)
				} else {
					b, _ := json.Marshal(v) // strings and valid JSON
					query.Set(name, string(b))
				}
			}
			if state != "" {
				query.Set("state", state)
			}
			if backward {
				query.Set("direction", "backward")
			}
			if ago, err := time.ParseDuration(at); err == nil {
				at = time.Now().Add(-ago).Format(time.RFC3339Nano)
			}
			if at != "" {
				query.Set("time", at)
			}
			o.banner("Browsing queue '%s' in vhost '%s' ...", args[0], o.vhost)
			all, next, err := o.browse(cmd.Context(), path("queues", o.vhost, args[0], "messages"), query, from, count)
			if err != nil && next == "" {
				return nameMissing(err, "Queue '%s' in vhost '%s' does not exist", args[0], o.vhost)
			}
			if len(args) == 1 && len(all) > 0 && all[0]["offset"] != nil {
				columns, _ = l.choose([]string{"offset,appended_at,exchange,routing_key,payload_bytes,payload"}) // they exist
			}
			if err := o.print(fill(columns, all)); err != nil {
				return err
			}
			if next != "" {
				o.banner("There may be more: --from %s", next)
			}
			return err
		},
	}
	f.flags(cmd)
	cmd.Flags().StringVar(&state, "state", "", "only those in these `STATES`: ready, unacknowledged, parked, delayed, separated by commas")
	cmd.Flags().StringVar(&from, "from", "", "resume at this `SEQUENCE`, as printed by an earlier browse; for a stream, an offset")
	cmd.Flags().StringVar(&at, "time", "", "start a stream at this `TIME`, such as 2026-01-31T12:00:00Z, or 15m for 15 minutes ago")
	cmd.Flags().BoolVar(&backward, "backward", false, "read a stream from newer to older messages")
	cmd.Flags().IntVar(&count, "count", 50, "show at most `N` messages")
	cmd.Flags().IntVar(&truncate, "truncate", 200, "`BYTES` of a payload to show")
	return cmd
}

// browsePage is the most messages of a page.
const browsePage = 500

// browse requests pages until it has enough messages, or there are no more. With an error, it also
// returns what earlier pages had, and where to continue.
func (o *options) browse(ctx context.Context, path string, query url.Values, from string, count int) (all []map[string]any, next string, err error) {
	if count < 1 {
		return nil, "", usageError("count must be a positive number, not %d", count)
	}
	for scanned, progress := 0, o.progress(); ; from = next {
		query.Set("count", strconv.Itoa(min(count-len(all), browsePage)))
		if from != "" {
			query.Set("from", from)
		}
		var page browsed
		step, cancel := o.deadline(ctx)
		err := o.get(step, path+"?"+query.Encode(), &page)
		cancel()
		if err != nil {
			return all, next, err
		}
		all = append(all, page.Messages...)
		if page.Next == nil {
			return all, "", nil
		}
		if next = *page.Next; len(all) >= count {
			return all, next, nil
		}
		scanned += page.Scanned
		progress.tell("Searched %d of %d messages, found %d", scanned, scanned+page.Remaining, len(all))
	}
}

func (o *options) deleteMessageCommand() *cobra.Command {
	cmd := o.command("delete_message QUEUE ID", "Delete one message of a queue", cobra.ExactArgs(2), func(ctx context.Context, args []string) error {
		o.banner("Deleting message %s of queue '%s' in vhost '%s' ...", args[1], args[0], o.vhost)
		return o.explainMissing(o.remove(ctx, path("queues", o.vhost, args[0], "messages", args[1])), args[0])
	})
	cmd.Long = `Delete one message of a queue, unless it is unacknowledged. The message is not dead-lettered.
'warrenctl browse' shows the ID.`
	return cmd
}

func (o *options) retryMessageCommand() *cobra.Command {
	cmd := o.command("retry_message QUEUE ID", "Retry one dead-lettered, parked or delayed message now", cobra.ExactArgs(2), func(ctx context.Context, args []string) error {
		o.banner("Retrying message %s of queue '%s' in vhost '%s' ...", args[1], args[0], o.vhost)
		var answer struct{ Queue string }
		if err := o.call(ctx, http.MethodPost, path("queues", o.vhost, args[0], "messages", args[1], "retry"), nil, nil, &answer); err != nil {
			return o.explainMissing(err, args[0])
		}
		if o.isJSON() {
			return o.printObject(object{"queue": answer.Queue})
		}
		o.banner("The message is now in queue '%s'.", answer.Queue)
		return nil
	})
	cmd.Long = `Return a dead letter to the queue where it last died, or make a parked or delayed message ready now.
'warrenctl browse' shows the ID.`
	return cmd
}

// explainMissing names the queue in a 404 that has no reason of its own.
func (o *options) explainMissing(err error, queue string) error {
	if missing := new(notFound); errors.As(err, &missing) && missing.reason != "Not Found" {
		return nameMissing(err, "%s", missing.reason)
	}
	return nameMissing(err, "Queue '%s' in vhost '%s' does not exist", queue, o.vhost)
}

// target is where to move messages, by flags.
type target struct{ queue, exchange, key, redrive string }

// text names the target in the error of a move of which the server says only that a name is
// missing.
func (t *target) text() string {
	switch {
	case t.queue != "":
		return fmt.Sprintf(" or queue '%s'", t.queue)
	case t.exchange != "":
		return fmt.Sprintf(" or exchange '%s'", t.exchange)
	}
	return ""
}

func (t *target) body(cmd *cobra.Command) (map[string]any, error) {
	body := object{}
	for flag, v := range map[string]struct{ name, value string }{
		"to-queue": {"queue", t.queue}, "to-exchange": {"exchange", t.exchange}, "with-key": {"routing_key", t.key}, "redrive": {"redrive", t.redrive},
	} {
		if cmd.Flags().Changed(flag) {
			body[v.name] = v.value
		}
	}
	if len(body) == 0 {
		return nil, usageError("where to? Use --to-queue, --to-exchange or --redrive")
	}
	return body, nil
}

func (o *options) moveCommand() *cobra.Command {
	var f filter
	var t target
	var parked bool
	var count, rate int
	cmd := &cobra.Command{
		Use:   "move QUEUE",
		Short: "Move messages to another queue or exchange, or dead letters back to where they died",
		Long: `Move messages of a queue, oldest first: to another queue, through an exchange, or dead letters back to
the queue in which they died first or last. Each message moves in one step, so none is lost or
duplicated. A message that no queue accepts stays. The command ends at a full queue.`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			to, err := t.body(cmd)
			if err != nil {
				return err
			}
			fields, err := f.fields(cmd)
			if err != nil {
				return err
			}
			body := object{"to": to, "filter": fields, "state": "ready"}
			if parked {
				body["state"] = "parked"
			}
			if count < 0 || rate < 0 {
				return usageError("count and rate must not be negative")
			}
			ctx, cancel := o.deadline(cmd.Context())
			defer cancel()
			o.banner("Moving messages of queue '%s' in vhost '%s' ...", args[0], o.vhost)
			if rate > 0 && count == 0 { // what comes meanwhile stays
				count, err = o.waiting(ctx, args[0], parked)
			}
			if err == nil {
				err = o.move(ctx, path("queues", o.vhost, args[0], "move"), body, count, rate)
			}
			return nameMissing(err, "Queue '%s'%s in vhost '%s' does not exist", args[0], t.text(), o.vhost)
		},
	}
	f.flags(cmd)
	cmd.Flags().StringVar(&t.queue, "to-queue", "", "move to this `QUEUE`; with --redrive only dead letters that died in it")
	cmd.Flags().StringVar(&t.exchange, "to-exchange", "", "move through this `EXCHANGE`")
	cmd.Flags().StringVar(&t.key, "with-key", "", "routing `KEY` for --to-exchange, instead of each message's own")
	cmd.Flags().StringVar(&t.redrive, "redrive", "", "move dead letters back to where they died: `first` or last")
	cmd.Flags().BoolVar(&parked, "parked", false, "move parked messages instead of ready ones")
	cmd.Flags().IntVar(&count, "count", 0, "at most `N` messages; 0: all that are in the queue now")
	cmd.Flags().IntVar(&rate, "rate", 0, "at most `N` messages a second; 0: no limit")
	return cmd
}

// moveResult is the answer to a request to move messages.
type moveResult struct {
	Moved int     `json:"moved"`
	Kept  int     `json:"kept"`
	Full  bool    `json:"full"`
	Done  bool    `json:"done"` // all that was asked for
	Next  *string `json:"next"`
}

// move sends requests until all messages are moved, and prints the result.
func (o *options) move(ctx context.Context, path string, body map[string]any, count, rate int) error {
	total, progress := moveResult{}, o.progress()
	for {
		ask := 0
		if count > 0 {
			ask = count - total.Moved
		}
		if rate > 0 && (ask == 0 || rate < ask) {
			ask = rate
		}
		delete(body, "count")
		if ask > 0 {
			body["count"] = ask
		}
		start := time.Now()
		res, err := o.moveOnce(ctx, path, body)
		if err != nil {
			return after(err, total.Moved)
		}
		total.Moved, total.Kept, total.Full = total.Moved+res.Moved, total.Kept+res.Kept, res.Full
		progress.tell("%d messages were moved so far", total.Moved)
		if res.Next == nil || res.Full || res.Done && ask == 0 || count > 0 && total.Moved >= count {
			break
		}
		body["from"] = *res.Next
		if rate > 0 {
			select {
			case <-time.After(time.Until(start.Add(time.Second))):
			case <-ctx.Done():
				return timeError(ctx, o.timeout, o.nodes[0])
			}
		}
	}
	return o.printMoved(&total)
}

// after adds to an error what was done before it.
func after(err error, moved int) error {
	var e *exitError
	if moved == 0 || !errors.As(err, &e) {
		return err
	}
	told := *e
	told.err = fmt.Errorf("%d messages were moved, then: %w", moved, e.err)
	return &told
}

// waiting returns how many messages of a queue can be moved now.
func (o *options) waiting(ctx context.Context, queue string, parked bool) (int, error) {
	var q struct {
		Ready  int `json:"messages_ready"`
		Parked int `json:"messages_parked"`
	}
	err := o.get(ctx, path("queues", o.vhost, queue)+"?columns=messages_ready,messages_parked", &q)
	if parked {
		return q.Parked, err
	}
	return q.Ready, err
}

func (o *options) moveOnce(ctx context.Context, path string, body map[string]any) (*moveResult, error) {
	var res moveResult
	if err := o.call(ctx, http.MethodPost, path, nil, body, &res); err != nil {
		return nil, err
	}
	return &res, nil
}

func (o *options) printMoved(r *moveResult) error {
	if o.isJSON() {
		return json.NewEncoder(o.out).Encode(object{"moved": r.Moved, "kept": r.Kept, "full": r.Full})
	}
	fmt.Fprintf(o.out, "%d messages were moved\n", r.Moved)
	if r.Kept > 0 {
		fmt.Fprintf(o.out, "%d stay, as no queue would take them\n", r.Kept)
	}
	if r.Full {
		fmt.Fprintln(o.out, "it ended at a queue that is full")
	}
	return nil
}

var listDelayed = list{
	name:   "list_delayed",
	short:  "List delayed messages, the next due first (at most 1,000)",
	path:   func(vhost string) string { return path("delayed", vhost) },
	banner: func(o *options) { o.banner("Listing delayed messages for vhost %s ...", o.vhost) },
	columns: []column{
		col("id"), col("due_at"), col("due"), col("delay"), col("exchange"), col("routing_key"), col("bytes"), col("vhost"),
	},
	defaults: []string{"id", "due_at", "exchange", "routing_key", "bytes"},
}

func (o *options) cancelDelayedCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "cancel_delayed ID",
		Short: "Delete a delayed message before it is routed",
		Long:  `Delete a delayed message before it is routed. ID is as in 'warrenctl list_delayed'.`,
		Args:  cobra.ExactArgs(1),
		RunE: o.run(func(ctx context.Context, _ *cobra.Command, args []string) error {
			o.banner("Cancelling delayed message %s in vhost '%s' ...", args[0], o.vhost)
			err := o.remove(ctx, path("delayed", o.vhost, args[0]))
			return nameMissing(err, "there is no delayed message %s in vhost '%s'", args[0], o.vhost)
		}),
	}
}

func (o *options) routeCommand() *cobra.Command {
	var headers string
	l := list{
		name: "route",
		columns: []column{
			col("why"), col("source_name", "source"), col("destination_name", "destination"), col("destination_kind", "destination_type"),
			col("routing_key"), col("arguments"),
		},
		defaults: []string{"why", "source_name", "destination_name", "destination_kind", "routing_key", "arguments"},
	}
	cmd := &cobra.Command{
		Use:   "route EXCHANGE KEY [COLUMN...]",
		Short: "Show which queues a message would reach, and why",
		Long: `Show which queues a message with routing key KEY would reach if it were published to EXCHANGE ("" is
the default exchange), and why. Nothing is published.

Each step names its reason: a matching "binding", the queue's name at the "default" exchange, the
"alternate" exchange if nothing else matched, or "chance" if the exchange picks one of several queues.`,
		Args: cobra.MinimumNArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			columns, err := l.choose(args[2:])
			if err != nil {
				return err
			}
			exchange := args[0]
			if exchange == "" {
				exchange = "amq.default"
			}
			properties := map[string]json.RawMessage{}
			if headers != "" {
				if properties["headers"], err = parseValue(headers); err != nil {
					return err
				}
			}
			ctx, cancel := o.deadline(cmd.Context())
			defer cancel()
			o.banner("Routing a message with key '%s' from exchange '%s' in vhost '%s' ...", args[1], args[0], o.vhost)
			var way struct {
				Queues []any            `json:"queues"`
				Hops   []map[string]any `json:"hops"`
			}
			message := object{"routing_key": args[1], "properties": properties}
			if err := o.call(ctx, http.MethodPost, path("exchanges", o.vhost, exchange, "route"), nil, message, &way); err != nil {
				return nameMissing(err, "Exchange '%s' in vhost '%s' does not exist", args[0], o.vhost)
			}
			if err := o.print(fill(columns, way.Hops)); err != nil {
				return err
			}
			if len(way.Queues) == 0 {
				o.banner("No queue gets it.")
			}
			return nil
		},
	}
	cmd.Flags().StringVar(&headers, "headers", "", "headers of the message: `JSON`, like '{\"tenant\": 7}'")
	return cmd
}
