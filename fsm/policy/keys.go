package policy

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"warren/protocol/wire"
)

// A key may occur in a definition. It has RabbitMQ's checks and texts (rabbit_policies.erl).
type key struct {
	name     string
	check    func(any) bool
	fault    string // behind the value
	operator bool   // an operator policy may have it too
	only     string // policies with it do not apply to other queues: ofQueues, ofStreams; empty: to all

	merge    merge  // of a policy with an operator policy
	argument string // of queue.declare that it stands for; empty: none
	with     merge  // the policy with the argument
}

// Values of key.only. RabbitMQ has such lists too (capabilities in rabbit_stream_queue.erl).
const (
	ofQueues  = "queues" // classic and quorum queues
	ofStreams = "streams"
)

// Bounds of the sizes of streams, in bytes, for policies and arguments. They are RabbitMQ's.
const (
	MaxSegmentSize               = 3_000_000_000
	MinFilterSize, MaxFilterSize = 16, 255
)

// A merge says which of two values counts.
type merge uint8

const (
	second merge = iota // the operator policy's value, or the policy's value over an argument
	first               // the argument's value
	least
	most
	leastLimit // the lower, unless one is negative, which means none: then the higher
	minTimeout // the lower, unless one is 0, which means none
	byType     // second for quorum queues, otherwise first
)

func (m merge) of(a, b any) any {
	x, okX := wire.Int(a)
	y, okY := wire.Int(b)
	switch {
	case m == second || m != first && (!okX || !okY):
		return b
	case m == first,
		m == least && x <= y,
		m == minTimeout && (y == 0 || x != 0 && x <= y),
		m == most && x >= y,
		m == leastLimit && (x < 0 || y < 0) && x >= y,
		m == leastLimit && x >= 0 && y >= 0 && x <= y:
		return a
	}
	return b
}

var keys = []key{
	{name: "alternate-exchange", check: isText, fault: "is not a valid alternate exchange name"},
	{name: "consumer-timeout", check: atLeast(0), fault: "is not a valid consumer timeout", argument: "x-consumer-timeout", with: minTimeout},
	{name: "dead-letter-exchange", only: ofQueues, check: isText, fault: "is not a valid dead letter exchange name", argument: "x-dead-letter-exchange", with: first},
	{name: "dead-letter-routing-key", only: ofQueues, check: isText, fault: "is not a valid dead letter routing key", argument: "x-dead-letter-routing-key", with: first},
	{name: "dead-letter-strategy", only: ofQueues, check: oneOf("at-most-once", "at-least-once"), fault: "is not a valid dead letter strategy", argument: "x-dead-letter-strategy", with: first},
	{name: "delayed-retry-max", only: ofQueues, check: atLeast(0), fault: "is not a valid delayed retry max", operator: true, argument: "x-delayed-retry-max", with: least},
	{name: "delayed-retry-min", only: ofQueues, check: atLeast(0), fault: "is not a valid delayed retry min", operator: true, argument: "x-delayed-retry-min", with: least},
	{name: "delayed-retry-type", only: ofQueues, check: oneOf("disabled", "all", "failed", "returned"), fault: "is not a valid delayed retry type", operator: true, argument: "x-delayed-retry-type"},
	{name: "delivery-limit", only: ofQueues, check: isInteger, fault: "is not a valid delivery limit", operator: true, merge: leastLimit, argument: "x-delivery-limit", with: leastLimit},
	{name: "expires", only: ofQueues, check: atLeast(1), fault: "is not a valid queue expiry", operator: true, merge: least, argument: "x-expires", with: least},
	// Of mirrored queues, which RabbitMQ had until version 3.13: every queue is on every node.
	{name: "ha-mode", only: ofQueues, check: oneOf("all", "exactly", "nodes"), fault: "is not a valid ha-mode value", operator: true},
	{name: "ha-params", only: ofQueues, check: isCountOrList, fault: "is not a valid ha-params value", operator: true},
	{name: "ha-promote-on-failure", only: ofQueues, check: oneOf("always", "when-synced"), fault: "is not a valid ha-promote-on-failure value", operator: true},
	{name: "ha-promote-on-shutdown", only: ofQueues, check: oneOf("always", "when-synced"), fault: "is not a valid ha-promote-on-shutdown value", operator: true},
	{name: "ha-sync-batch-size", only: ofQueues, check: atLeast(1), fault: "is not a valid ha-sync-batch-size value", operator: true},
	{name: "ha-sync-mode", only: ofQueues, check: oneOf("manual", "automatic"), fault: "is not a valid ha-sync-mode value", operator: true},
	{name: "initial-cluster-size", only: ofStreams, check: atLeast(0), fault: "is not a valid cluster size"},
	{name: "max-age", only: ofStreams, check: isAge, fault: "is not a valid max age"},
	{name: "max-in-memory-bytes", only: ofQueues, check: atLeast(0), fault: "is not a valid maximum memory in bytes", operator: true, merge: least},
	{name: "max-in-memory-length", only: ofQueues, check: atLeast(0), fault: "is not a valid maximum memory in bytes", operator: true, merge: least},
	{name: "max-length", only: ofQueues, check: atLeast(0), fault: "is not a valid maximum length", operator: true, merge: least, argument: "x-max-length", with: least},
	{name: "max-length-bytes", check: atLeast(0), fault: "is not a valid maximum length in bytes", operator: true, merge: least, argument: "x-max-length-bytes", with: least},
	{name: "member-placement-tag", check: isText, fault: "is not a valid member placement tag", operator: true},
	{name: "message-ttl", only: ofQueues, check: atLeast(0), fault: "is not a valid message TTL", operator: true, merge: least, argument: "x-message-ttl", with: least},
	{name: "overflow", only: ofQueues, check: oneOf("drop-head", "reject-publish", "reject-publish-dlx"), fault: "is not a valid overflow value", operator: true, argument: "x-overflow", with: byType},
	{name: "queue-leader-locator", check: oneOf("client-local", "balanced", "random", "least-leaders", "min-masters"), fault: "is not a valid queue leader locator value", argument: "x-queue-leader-locator"},
	{name: "queue-master-locator", only: ofQueues, check: oneOf("client-local", "min-masters", "random"), fault: "is not a valid queue leader locator value", operator: true},
	{name: "queue-mode", only: ofQueues, check: oneOf("default", "lazy"), fault: "is not a valid queue-mode value"},
	{name: "queue-version", check: isVersion, fault: "is not a valid queue-version value", operator: true},
	{name: "stream-filter-size-bytes", check: between(MinFilterSize, MaxFilterSize), fault: "is not a valid filter size. Valid range is 16-255"},
	{name: "stream-max-segment-size-bytes", only: ofStreams, check: between(0, MaxSegmentSize), fault: "is not a valid segment size"},
	{name: "target-group-size", only: ofQueues, check: atLeast(0), fault: "is not a valid target group size", operator: true, merge: most},
}

// usable reports whether a type of queue can have all settings of a definition.
func usable(definition wire.Table, queueType string) bool {
	other := ofStreams
	if queueType == "stream" {
		other = ofQueues
	}
	return !slices.ContainsFunc(definition, func(f wire.Field) bool {
		k := find(f.Name)
		return k != nil && k.only == other
	})
}

// Known reports whether a policy, or an operator policy, may have the setting.
func Known(name string, operator bool) bool {
	k := find(name)
	return k != nil && (!operator || k.operator)
}

// Keys returns the settings that a policy, or an operator policy, may have.
func Keys(operator bool) (names []string) {
	for _, k := range keys {
		if !operator || k.operator {
			names = append(names, k.name)
		}
	}
	return names
}

func find(name string) *key {
	for i := range keys {
		if keys[i].name == name {
			return &keys[i]
		}
	}
	return nil
}

func isCountOrList(v any) bool {
	_, list := v.(wire.Array)
	return list || isInteger(v)
}

func isText(v any) bool {
	_, ok := v.(string)
	return ok
}

func isInteger(v any) bool {
	_, ok := wire.Int(v)
	return ok
}

func isVersion(v any) bool {
	n, ok := wire.Int(v)
	return ok && (n == 1 || n == 2)
}

func atLeast(least int64) func(any) bool { return between(least, math.MaxInt64) }

func between(least, most int64) func(any) bool {
	return func(v any) bool {
		n, ok := wire.Int(v)
		return ok && n >= least && n <= most
	}
}

func oneOf(known ...string) func(any) bool {
	return func(v any) bool {
		s, ok := v.(string)
		return ok && slices.Contains(known, s)
	}
}

// checkDefinition returns what is wrong with a definition, "" when nothing is. Keys
// are sorted.
func checkDefinition(t wire.Table, operator bool) string {
	if len(t) == 0 {
		return "no policy provided"
	}
	var unknown []string
	for i, f := range t {
		if i > 0 && t[i-1].Name == f.Name {
			return "[" + term(f.Name) + "] duplicate keys not allowed"
		}
		if !Known(f.Name, operator) {
			unknown = append(unknown, "{"+term(f.Name)+","+term(f.Value)+"}")
		}
	}
	for _, f := range t {
		if k := find(f.Name); k != nil && !k.check(f.Value) {
			return term(f.Value) + " " + k.fault
		}
	}
	if len(unknown) > 0 {
		return "[" + strings.Join(unknown, ",\n ") + "] are not recognised policy settings"
	}
	return ""
}

// Merge returns the definition that a policy and an operator policy give together;
// either may be nil.
func Merge(p, operator *Policy) wire.Table {
	switch {
	case p == nil && operator == nil:
		return nil
	case operator == nil:
		return p.Definition
	case p == nil:
		return operator.Definition
	}
	var all wire.Table
	for _, f := range p.Definition {
		if over, ok := operator.Definition.Get(f.Name); ok {
			f.Value = find(f.Name).merge.of(f.Value, over)
		}
		all = append(all, f)
	}
	for _, f := range operator.Definition {
		if _, ok := p.Definition.Get(f.Name); !ok {
			all = append(all, f)
		}
	}
	slices.SortFunc(all, func(a, b wire.Field) int { return strings.Compare(a.Name, b.Name) })
	return all
}

// Arguments returns the arguments of a queue as a definition changes them. Keys that
// stand for no argument are left out.
func Arguments(args, definition wire.Table) wire.Table {
	if len(definition) == 0 {
		return args
	}
	all := slices.Clone(args)
	for _, f := range definition {
		k := find(f.Name)
		if k == nil || k.argument == "" { // a stored policy may have a key of another build
			continue
		}
		with := k.with
		if with == byType {
			with = first
			if kind, _ := args.Get("x-queue-type"); kind == "quorum" {
				with = second
			}
		}
		at := slices.IndexFunc(all, func(have wire.Field) bool { return have.Name == k.argument })
		if at < 0 {
			all = append(all, wire.Field{Name: k.argument, Value: f.Value})
		} else {
			all[at].Value = with.of(all[at].Value, f.Value)
		}
	}
	return all
}

// term writes a value as Erlang does.
func term(v any) string {
	switch v := v.(type) {
	case string:
		if v == "" {
			return "<<>>"
		}
		return "<<" + strconv.Quote(v) + ">>"
	case bool:
		return strconv.FormatBool(v)
	case float64:
		s := strconv.FormatFloat(v, 'g', -1, 64)
		if !strings.ContainsAny(s, ".e") {
			s += ".0"
		}
		return s
	case wire.Array:
		parts := make([]string, len(v))
		for i, e := range v {
			parts[i] = term(e)
		}
		return "[" + strings.Join(parts, ",") + "]"
	case wire.Table:
		parts := make([]string, len(v))
		for i, f := range v {
			parts[i] = term(f.Name) + " => " + term(f.Value)
		}
		return "#{" + strings.Join(parts, ",") + "}"
	case nil:
		return "null"
	}
	if n, ok := wire.Int(v); ok {
		return strconv.FormatInt(n, 10)
	}
	return "undefined"
}
