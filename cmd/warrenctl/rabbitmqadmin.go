package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"warren/cmd/warrenctl/internal/format"
)

// adminName is the name under which this program is rabbitmqadmin, as RabbitMQ's image had it until
// version 3.13 (https://www.rabbitmq.com/docs/3.13/management-cli): init scripts declare queues and
// users with it.
const adminName = "rabbitmqadmin"

// A declarable is a kind of object that rabbitmqadmin can declare and delete.
type declarable struct {
	path     string // in the API; {x} is the argument x
	needs    string // arguments, separated by blanks
	defaults map[string]any
	deletes  string // the path to delete it, if it is another one
}

var declarables = map[string]declarable{
	"exchange": {path: "exchanges/{vhost}/{name}", needs: "name type", defaults: object{"auto_delete": false, "durable": true, "internal": false}},
	"queue":    {path: "queues/{vhost}/{name}", needs: "name", defaults: object{"auto_delete": false, "durable": true}},
	"binding": {
		path: "bindings/{vhost}/e/{source}/{destination_char}/{destination}", needs: "source destination",
		defaults: object{"destination_type": "queue", "routing_key": ""},
		deletes:  "bindings/{vhost}/e/{source}/{destination_char}/{destination}/{properties_key}",
	},
	"vhost":           {path: "vhosts/{name}", needs: "name"},
	"user":            {path: "users/{name}", needs: "name tags"},
	"permission":      {path: "permissions/{vhost}/{user}", needs: "user configure write read"},
	"parameter":       {path: "parameters/{component}/{vhost}/{name}", needs: "component name value"},
	"policy":          {path: "policies/{vhost}/{name}", needs: "name pattern definition", defaults: object{"priority": 0, "apply-to": "all"}},
	"operator_policy": {path: "operator-policies/{vhost}/{name}", needs: "name pattern definition", defaults: object{"priority": 0, "apply-to": "queues"}},
	"vhost_limit":     {path: "vhost-limits/{vhost}/{name}", needs: "name value"},
}

// jsonArguments are the arguments with JSON values.
var jsonArguments = []string{"arguments", "auto_delete", "count", "definition", "durable", "internal", "priority", "properties", "tracing", "value"}

// fillPath fills arguments into a path of the API.
func fillPath(template string, args map[string]any) (string, error) {
	var parts []string
	for _, part := range strings.Split(template, "/") {
		if name, ok := strings.CutPrefix(part, "{"); ok {
			name = strings.TrimSuffix(name, "}")
			text, ok := args[name].(string)
			if !ok {
				return "", usageError("mandatory argument %q is missing", name)
			}
			part = text
		}
		parts = append(parts, part)
	}
	return path(parts...), nil
}

// adminArguments reads name=value words.
func (o *options) adminArguments(words []string, defaults map[string]any) (map[string]any, error) {
	args := object{"vhost": cmp.Or(o.vhost, "/")}
	maps.Copy(args, defaults)
	for _, word := range words {
		name, text, ok := strings.Cut(word, "=")
		if !ok {
			return nil, usageError("argument %q is not of the form name=value", word)
		}
		args[name] = text
		if slices.Contains(jsonArguments, name) {
			var value any
			if json.Unmarshal([]byte(text), &value) != nil {
				return nil, usageError("could not parse JSON: %s=%s", name, text)
			}
			args[name] = value
		}
	}
	if kind, ok := args["queue_type"]; ok { // a shorthand for the argument of the queue
		more, _ := args["arguments"].(map[string]any)
		args["arguments"] = object{"x-queue-type": kind}
		maps.Copy(args["arguments"].(map[string]any), more)
		delete(args, "queue_type")
	}
	if kind, _ := args["destination_type"].(string); kind != "" {
		args["destination_char"] = kind[:1]
	}
	return args, nil
}

func (o *options) adminRoot() *cobra.Command {
	root := &cobra.Command{
		Use:   adminName,
		Short: "Declare, delete and list what a node holds, over its HTTP API",
		Long: `Declare, delete and list what a node holds, over its HTTP API. The commands and options are those of
the rabbitmqadmin of RabbitMQ 3.13 that scripts use most. 'rabbitmqctl' has more.`,
		SilenceUsage: true, SilenceErrors: true,
	}
	var host, port, prefix, output string
	var tls bool
	f := root.PersistentFlags()
	f.StringVarP(&host, "host", "H", "localhost", "`HOST` of the node")
	f.StringVarP(&port, "port", "P", defaultPort, "`PORT` of its HTTP API")
	f.StringVar(&prefix, "path-prefix", "", "`PATH` before /api, such as /mq")
	f.StringVarP(&o.vhost, "vhost", "V", "", "`VHOST` of the objects (default: /, and all for list)")
	f.StringVarP(&o.user, "username", "u", "", "`NAME` to log in with (default: RABBITMQ_DEFAULT_USER, or guest)")
	f.StringVarP(&o.password, "password", "p", "", "`PASSWORD` to log in with (default: RABBITMQ_DEFAULT_PASS, or guest)")
	f.BoolVarP(&tls, "ssl", "s", false, "use HTTPS")
	f.BoolVarP(&o.quiet, "quiet", "q", false, "print no messages and no table header")
	f.StringVarP(&output, "format", "f", "table", "`FORMAT` of lists: table, tsv, raw_json or pretty_json")
	root.PersistentPreRunE = func(*cobra.Command, []string) error {
		o.timeout, o.noHeader = 60, o.quiet
		known := map[string]string{"table": format.Pretty, "tsv": format.Table, "raw_json": format.JSON, "pretty_json": format.JSON}
		var ok bool
		if o.format, ok = known[output]; !ok {
			return usageError("format %q is not known: use table, tsv, raw_json or pretty_json", output)
		}
		scheme := "http://"
		if tls {
			scheme = "https://"
		}
		o.nodes = []string{scheme + host + ":" + port + "/" + strings.Trim(prefix, "/")}
		return o.check()
	}
	root.AddCommand(
		o.adminCommand("declare KIND NAME=VALUE...", "Create an object: "+strings.Join(slices.Sorted(maps.Keys(declarables)), ", "), 1, o.adminDeclare),
		o.adminCommand("delete KIND NAME=VALUE...", "Delete an object", 1, o.adminDelete),
		o.adminCommand("list KIND [COLUMN...]", "List queues, exchanges, bindings, users and other objects", 1, o.adminList),
		o.adminCommand("purge queue name=QUEUE", "Delete the ready messages of a queue", 2, o.adminPurge),
		o.adminCommand("publish routing_key=KEY payload=TEXT [exchange=NAME]", "Publish a message", 1, o.adminPublish),
		o.adminCommand("get queue=QUEUE [count=N] [ackmode=MODE]", "Get messages; they are requeued unless ackmode says otherwise", 1, o.adminGet),
		o.adminCommand("export FILE", "Write the definitions to a file", 1, func(ctx context.Context, args []string) error {
			return o.adminDefinitions(ctx, o.exportCommand(), args)
		}),
		o.adminCommand("import FILE", "Import definitions from a file", 1, func(ctx context.Context, args []string) error {
			return o.adminDefinitions(ctx, o.importCommand(), args)
		}),
	)
	return root
}

func (o *options) adminCommand(use, short string, least int, run func(ctx context.Context, args []string) error) *cobra.Command {
	return &cobra.Command{
		Use: use, Short: short, Args: cobra.MinimumNArgs(least),
		RunE: o.run(func(ctx context.Context, _ *cobra.Command, args []string) error { return run(ctx, args) }),
	}
}

func (o *options) adminDefinitions(ctx context.Context, cmd *cobra.Command, args []string) error {
	cmd.SetContext(ctx)
	cmd.SetErr(o.errs)
	return cmd.RunE(cmd, args)
}

// adminObject reads the kind and arguments of an object.
func (o *options) adminObject(words []string) (declarable, map[string]any, error) {
	kind, ok := declarables[words[0]]
	if !ok {
		return kind, nil, usageError("%q is not known: use one of %s", words[0], strings.Join(slices.Sorted(maps.Keys(declarables)), ", "))
	}
	args, err := o.adminArguments(words[1:], kind.defaults)
	return kind, args, err
}

func (o *options) adminDeclare(ctx context.Context, words []string) error {
	kind, args, err := o.adminObject(words)
	if err != nil {
		return err
	}
	for _, name := range strings.Fields(kind.needs) {
		if _, ok := args[name]; !ok {
			return usageError("mandatory argument %q is missing", name)
		}
	}
	p, err := fillPath(kind.path, args)
	if err != nil {
		return err
	}
	method := http.MethodPut
	if words[0] == "binding" {
		method = http.MethodPost
	}
	if err := o.tell(ctx, method, p, args); err != nil {
		return err
	}
	return o.say("%s declared", words[0])
}

func (o *options) adminDelete(ctx context.Context, words []string) error {
	kind, args, err := o.adminObject(words)
	if err != nil {
		return err
	}
	if _, ok := args["properties_key"]; !ok {
		args["properties_key"] = "~" // a binding without key and arguments
	}
	template := kind.path
	if kind.deletes != "" {
		template = kind.deletes
	}
	p, err := fillPath(template, args)
	if err != nil {
		return err
	}
	if err := o.remove(ctx, p); err != nil {
		return err
	}
	return o.say("%s deleted", words[0])
}

// adminColumns are the default columns.
var adminColumns = map[string][]string{
	"queues": {"name", "messages"}, "exchanges": {"name", "type"}, "bindings": {"source", "destination", "routing_key"},
	"users": {"name", "tags"}, "permissions": {"user", "vhost", "configure", "write", "read"}, "policies": {"vhost", "name", "pattern", "definition", "priority"},
	"vhost_limits": {"vhost", "value"}, "connections": {"name", "user", "channels"}, "channels": {"name", "user"}, "consumers": {"queue.name", "consumer_tag"},
}

func (o *options) adminList(ctx context.Context, words []string) error {
	names := words[1:]
	if len(names) == 0 {
		names = adminColumns[words[0]]
	}
	if len(names) == 0 {
		names = []string{"name"}
	}
	columns := make([]column, len(names))
	for i, name := range names {
		columns[i] = column{name: name, paths: []string{name}, document: slices.Contains(jsonArguments, name)}
	}
	var items []map[string]any
	p := path(strings.ReplaceAll(words[0], "_", "-"))
	if o.vhost != "" && slices.Contains([]string{"queues", "exchanges", "bindings", "policies", "consumers"}, words[0]) {
		p = path(words[0], o.vhost)
	}
	if err := o.get(ctx, p+"?columns="+url.QueryEscape(strings.Join(names, ",")), &items); err != nil {
		return err
	}
	return o.print(fill(columns, items))
}

func (o *options) adminPurge(ctx context.Context, words []string) error {
	args, err := o.adminArguments(words[1:], nil)
	if err != nil {
		return err
	}
	p, err := fillPath("queues/{vhost}/{name}/contents", args)
	if err != nil {
		return err
	}
	if err := o.remove(ctx, p); err != nil {
		return err
	}
	return o.say("queue purged")
}

// adminAsk posts arguments to the API, and decodes the answer.
func (o *options) adminAsk(ctx context.Context, template string, words []string, defaults map[string]any, answer any) error {
	args, err := o.adminArguments(words, defaults)
	if err != nil {
		return err
	}
	p, err := fillPath(template, args)
	if err != nil {
		return err
	}
	return o.call(ctx, http.MethodPost, p, nil, args, answer)
}

func (o *options) adminPublish(ctx context.Context, words []string) error {
	var answer struct{ Routed bool }
	err := o.adminAsk(ctx, "exchanges/{vhost}/{exchange}/publish", words, object{
		"exchange": "amq.default", "payload": "", "payload_encoding": "string", "properties": object{},
	}, &answer)
	switch {
	case err != nil:
		return err
	case !answer.Routed:
		return o.say("Message published but NOT routed")
	}
	return o.say("Message published")
}

func (o *options) adminGet(ctx context.Context, words []string) error {
	var messages []map[string]any
	err := o.adminAsk(ctx, "queues/{vhost}/{queue}/get", words, object{
		"count": 1, "ackmode": "ack_requeue_true", "encoding": "auto",
	}, &messages)
	if err != nil {
		return err
	}
	return o.print(fill([]column{col("routing_key"), col("exchange"), col("message_count"), col("payload"), col("redelivered")}, messages))
}

// say prints a result, unless --quiet is set.
func (o *options) say(format string, args ...any) error {
	if o.quiet {
		return nil
	}
	_, err := fmt.Fprintf(o.out, format+"\n", args...)
	return err
}
