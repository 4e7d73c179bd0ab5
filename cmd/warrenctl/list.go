package main

import (
	"context"
	"encoding/json"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"warren/cmd/warrenctl/internal/format"
)

// A column has a name and paths of fields in the API's answer. The first existing field counts.
type column struct {
	name     string
	paths    []string
	constant any  // the value where paths is empty
	document bool // the value is shown as a JSON document
	time     bool // the value is milliseconds since the Unix epoch
	atoms    bool // the value is a list of words
}

// col returns a column. By default, its field has the same name.
func col(name string, paths ...string) column {
	if len(paths) == 0 {
		paths = []string{name}
	}
	return column{name: name, paths: paths}
}

// timeCol returns a column of timestamps.
func timeCol(name string, paths ...string) column {
	c := col(name, paths...)
	c.time = true
	return c
}

// list is a command that prints a table.
type list struct {
	name, short string
	path        func(vhost string) string
	inVHost     func(vhost string) string // instead of path, when a vhost is named; nil: path
	ofVHost     bool                      // path answers for all vhosts: those of others than -p are left out
	reverse     bool                      // list the items in the opposite order of the API
	only        string                    // items without this column's value are left out; empty: none
	banner      func(o *options)          // nil: none
	columns     []column
	defaults    []string
}

func lists() []list {
	return []list{
		listDelayed, listStreams, listStreamConsumers, listMQTTSessions,
		listExchanges, listBindings, listConsumers, listConnections, listMQTTConnections, listChannels, listVHosts,
		listPolicies, listOperatorPolicies, listParameters, listGlobalParameters, shovelStatus,
		listUsers, listPermissions, listTopicPermissions, listFeatureFlags, listClusterEvents,
	}
}

func (l *list) names() []string { return columnNames(l.columns) }

// long returns the help text of a command with columns.
func (l *list) long(short string) string {
	return short + ".\n\nColumns: " + strings.Join(l.names(), ", ") + ".\nDefault: " + strings.Join(l.defaults, ", ") + "."
}

func (o *options) listCommand(l list) *cobra.Command {
	return &cobra.Command{
		Use:       l.name + " [COLUMN...]",
		Short:     l.short,
		Long:      l.long(l.short),
		ValidArgs: l.names(),
		RunE: func(cmd *cobra.Command, args []string) error {
			columns, err := l.choose(args)
			if err != nil {
				return err
			}
			ctx, cancel := o.deadline(cmd.Context())
			defer cancel()
			l.banner(o)
			from := l.path
			if l.inVHost != nil && cmd.Flags().Changed("vhost") {
				from = l.inVHost
			}
			return o.list(ctx, &l, from(o.vhost), columns)
		},
	}
}

// list prints the columns of each item at a path of the API while they arrive.
func (o *options) list(ctx context.Context, l *list, from string, columns []column) error {
	asked := columns
	if l.ofVHost {
		if err := o.hasVHost(ctx, o.vhost); err != nil {
			return noVHost(err, o.vhost)
		}
		asked = append(slices.Clip(columns), col("vhost"))
	}
	only := l.column(l.only)
	if only != nil {
		asked = append(slices.Clip(asked), *only)
	}
	w := o.rows(columnNames(columns))
	var held [][]any // of a reversed list
	separator := "?"
	if strings.Contains(from, "?") {
		separator = "&"
	}
	err := o.each(ctx, from+separator+"columns="+url.QueryEscape(fields(asked)), func(item map[string]any) error {
		if l.ofVHost && item["vhost"] != o.vhost || only != nil && only.value(item) == nil {
			return nil
		}
		if l.reverse {
			held = append(held, values(columns, item))
			return nil
		}
		return w.Row(values(columns, item))
	})
	if err != nil {
		return noVHost(err, o.vhost)
	}
	for _, row := range slices.Backward(held) {
		if err := w.Row(row); err != nil {
			return err
		}
	}
	return w.End()
}

// column returns the column of a name, nil if there is none.
func (l *list) column(name string) *column {
	i := slices.IndexFunc(l.columns, func(c column) bool { return c.name == name })
	if i < 0 {
		return nil
	}
	return &l.columns[i]
}

// choose returns the columns that the arguments name, separated by commas or spaces.
func (l *list) choose(args []string) ([]column, error) {
	names := strings.FieldsFunc(strings.Join(args, ","), func(r rune) bool { return r == ',' || r == ' ' })
	if len(names) == 0 {
		names = l.defaults
	}
	var columns []column
	var unknown []string
	for _, name := range names {
		if c := l.column(name); c != nil {
			columns = append(columns, *c)
		} else {
			unknown = append(unknown, name)
		}
	}
	if len(unknown) > 0 {
		return nil, usageError("%s has no column %s. Columns: %s", l.name, strings.Join(unknown, ", "), strings.Join(l.names(), ", "))
	}
	return columns, nil
}

// fields returns the API's parameter for the fields that columns need.
func fields(columns []column) string {
	var all []string
	for _, c := range columns {
		for _, p := range c.paths {
			if !slices.Contains(all, p) {
				all = append(all, p)
			}
		}
	}
	if len(all) == 0 {
		all = []string{"vhost"} // any: no columns at all would mean all of them
	}
	return strings.Join(all, ",")
}

func columnNames(columns []column) []string {
	names := make([]string, len(columns))
	for i, c := range columns {
		names[i] = c.name
	}
	return names
}

// values returns the row of an item.
func values(columns []column, item map[string]any) []any {
	row := make([]any, len(columns))
	for i := range columns {
		row[i] = columns[i].value(item)
	}
	return row
}

func fill(columns []column, items []map[string]any) *table {
	t := &table{columns: columnNames(columns), rows: make([][]any, len(items))}
	for i, item := range items {
		t.rows[i] = values(columns, item)
	}
	return t
}

func (c *column) value(item map[string]any) any {
	if len(c.paths) == 0 {
		return c.constant
	}
	for _, p := range c.paths {
		var v any = item
		for name := range strings.SplitSeq(p, ".") {
			o, _ := v.(map[string]any)
			v = o[name]
		}
		if v != nil && c.document {
			b, _ := json.Marshal(v) // it came from JSON
			return string(b)
		}
		if ms, ok := v.(json.Number); ok && c.time {
			n, _ := ms.Int64() // the API sends whole numbers
			return time.UnixMilli(n).Format("2006-01-02T15:04:05.000Z07:00")
		}
		if list, ok := v.([]any); ok && c.atoms {
			return format.Words(list)
		}
		if v != nil {
			return v
		}
	}
	return nil
}

// table is the output of a list command.
type table struct {
	columns []string
	rows    [][]any
}

// print writes a table in the format of --formatter.
func (o *options) print(t *table) error {
	w := o.rows(t.columns)
	for _, row := range t.rows {
		if err := w.Row(row); err != nil {
			return err
		}
	}
	return w.End()
}

// rows starts a table in the format of --formatter.
func (o *options) rows(columns []string) format.Rows {
	return format.New(o.out, o.format, columns, !o.silent && !o.noHeader)
}

// isJSON reports whether the output is JSON.
func (o *options) isJSON() bool { return o.format == format.JSON || o.format == format.JSONStream }

// printObject writes a value as indented JSON.
func (o *options) printObject(v any) error { return format.Object(o.out, v) }
