package vhost

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"warren/fsm/command"
	"warren/fsm/queue"
	"warren/protocol/wire"
)

// A rule checks one argument of queue.declare. It returns RabbitMQ's reason to refuse the value, or
// "".
type rule struct {
	name  string
	check func(value any, args wire.Table) string
}

// queueRules are the arguments that the broker knows, with RabbitMQ's checks (declare_args of
// rabbit_amqqueue.erl in rabbitmq-server). Unknown ones are kept unchecked.
var queueRules = []rule{
	{"x-queue-type", checkQueueType},
	{"x-expires", checkExpires},
	{"x-message-ttl", checkTTL},
	{"x-dead-letter-exchange", checkString},
	{"x-dead-letter-routing-key", checkDeadLetterKey},
	{"x-dead-letter-strategy", oneOf("invalid_dlx_strategy", "at-most-once", "at-least-once")},
	{"x-max-length", checkNotNegative},
	{"x-max-length-bytes", checkNotNegative},
	{"x-max-in-memory-length", checkNotNegative},
	{"x-max-in-memory-bytes", checkNotNegative},
	{"x-max-priority", checkMaxPriority},
	{"x-overflow", oneOf("invalid_overflow", "drop-head", "reject-publish", "reject-publish-dlx")},
	{"x-queue-mode", checkQueueMode},
	{"x-queue-version", checkQueueVersion},
	{"x-queue-master-locator", func(any, wire.Table) string { return "" }},
	{"x-single-active-consumer", checkBool},
	{"x-quorum-initial-group-size", checkPositive},
	{"x-delivery-limit", checkInteger},
	{"x-queue-leader-locator", oneOf("invalid_queue_locator_arg", "client-local", "balanced", "random", "least-leaders", "min-masters")},
	{queue.TimeoutArgument, checkNotNegative},
	{argYields, checkString},
	{"x-delayed-retry-type", oneOf("invalid_delayed_retry_type", "disabled", "all", "failed", "returned")},
	{"x-delayed-retry-min", checkNotNegative},
	{"x-delayed-retry-max", checkNotNegative},
	{argMaxAge, checkMaxAge},
	{argSegmentSize, checkNotNegative},
	{argClusterSize, checkPositive},
}

// comparedOn holds the arguments that a redeclaration must repeat only for one type of queue, or for
// none (""), as in RabbitMQ. It must repeat all others.
var comparedOn = map[string]string{
	queue.TimeoutArgument:         "",
	"x-queue-mode":                "classic",
	"x-queue-version":             "classic",
	"x-queue-master-locator":      "classic",
	"x-max-in-memory-length":      "quorum",
	"x-max-in-memory-bytes":       "quorum",
	"x-quorum-initial-group-size": "quorum",
	argClusterSize:                "stream",
}

// argYields names a queue. The queue with the argument gets no message that the named one gets; see
// topology.Yield. MQTT clients with subscriptions of several QoS get each message once.
const argYields = "x-yields-to"

// checkArguments refuses arguments that a queue cannot have.
func checkArguments(c *command.QueueDeclare) *command.Error {
	if len(c.Args) == 0 {
		return nil
	}
	if err := checkNames(c); err != nil {
		return err
	}
	for _, rule := range queueRules {
		v, ok := c.Args.Get(rule.name)
		if !ok {
			continue
		}
		if reason := rule.check(v, c.Args); reason != "" {
			return errInvalidArgument(rule.name, c.VHost, c.Name, reason)
		}
	}
	return checkStream(c)
}

func errInvalidArgument(name, vhost, queue, reason string) *command.Error {
	return command.Refuse(command.PreconditionFailed, "invalid arg '%s' for %s: %s", name, queueText(vhost, queue), reason)
}

// unacceptable is RabbitMQ's reason for a value of the wrong type.
func unacceptable(v any) string { return "{unacceptable_type," + wire.TypeName(v) + "}" }

func checkInteger(v any, _ wire.Table) string {
	if _, ok := wire.Int(v); !ok {
		return strconv.Quote("expected integer, got " + wire.TypeName(v))
	}
	return ""
}

func checkNotNegative(v any, args wire.Table) string {
	if reason := checkInteger(v, args); reason != "" {
		return reason
	}
	if n, _ := wire.Int(v); n < 0 {
		return fmt.Sprintf("{value_negative,%d}", n)
	}
	return ""
}

func checkPositive(v any, args wire.Table) string {
	if reason := checkNotNegative(v, args); reason != "" {
		return reason
	}
	if n, _ := wire.Int(v); n == 0 {
		return "{value_zero,0}"
	}
	return ""
}

func checkTTL(v any, args wire.Table) string {
	if reason := checkNotNegative(v, args); reason != "" {
		return reason
	}
	if n, _ := wire.Int(v); n > command.MaxExpiration {
		return fmt.Sprintf("{value_too_large,%d}", n)
	}
	return ""
}

func checkExpires(v any, args wire.Table) string {
	if reason := checkPositive(v, args); reason != "" {
		return reason
	}
	return checkTTL(v, args)
}

func checkMaxPriority(v any, args wire.Table) string {
	if reason := checkNotNegative(v, args); reason != "" {
		return reason
	}
	if n, _ := wire.Int(v); n > 255 {
		return fmt.Sprintf("{max_value_exceeded,%d}", n)
	}
	return ""
}

func checkQueueVersion(v any, args wire.Table) string {
	if reason := checkNotNegative(v, args); reason != "" {
		return reason
	}
	if n, _ := wire.Int(v); n != 1 && n != 2 {
		return strconv.Quote(fmt.Sprintf("unsupported queue version '%d'", n))
	}
	return ""
}

func checkQueueMode(v any, args wire.Table) string {
	return oneOf(strconv.Quote(fmt.Sprintf("unsupported queue mode '%s'", valueText(v))), "default", "lazy")(v, args)
}

func checkBool(v any, _ wire.Table) string {
	if _, ok := v.(bool); !ok {
		return unacceptable(v)
	}
	return ""
}

func checkString(v any, _ wire.Table) string {
	if _, ok := v.(string); !ok {
		return unacceptable(v)
	}
	return ""
}

func checkDeadLetterKey(v any, args wire.Table) string {
	if reason := checkString(v, args); reason != "" {
		return reason
	}
	if _, ok := args.Get("x-dead-letter-exchange"); !ok {
		return "routing_key_but_no_dlx_defined"
	}
	return ""
}

// oneOf checks that a value is one of some strings.
func oneOf(reason string, known ...string) func(any, wire.Table) string {
	return func(v any, args wire.Table) string {
		if reason := checkString(v, args); reason != "" {
			return reason
		}
		if !slices.Contains(known, v.(string)) {
			return reason
		}
		return ""
	}
}

// checkQueueType accepts the types that queues can have. All queues are replicated, so classic and
// quorum mean the same.
func checkQueueType(v any, args wire.Table) string {
	if reason := checkString(v, args); reason != "" {
		return reason
	}
	switch name := v.(string); name {
	case "classic", "quorum", "stream":
		return ""
	default:
		return strconv.Quote(fmt.Sprintf("unsupported queue type '%s'", name))
	}
}

// checkSameArguments compares the known arguments of two declarations of one
// queue. Integers are equal whatever their width; classic and quorum are one type.
func checkSameArguments(have, given *command.QueueDeclare) *command.Error {
	for _, rule := range queueRules {
		name := rule.name
		if name == "x-queue-type" {
			if err := checkSameType(have, given); err != nil {
				return err
			}
			continue
		}
		if kind, ok := comparedOn[name]; ok && kind != typeOf(have.Args) {
			continue
		}
		old, isOld := have.Args.Get(name)
		v, isNew := given.Args.Get(name)
		switch {
		case isOld && isNew && !wire.EqualValue(old, v):
			return errInequivalent(given, name, "'"+valueText(v)+"'", "'"+valueText(old)+"'")
		case isOld != isNew:
			return errInequivalent(given, name, argumentText(v, isNew), argumentText(old, isOld))
		}
	}
	return nil
}

// checkSameType refuses another type, but classic and quorum are one to us.
func checkSameType(have, given *command.QueueDeclare) *command.Error {
	if v, ok := given.Args.Get("x-queue-type"); ok {
		if reason := checkQueueType(v, given.Args); reason != "" {
			return errInvalidArgument("x-queue-type", given.VHost, given.Name, reason)
		}
	}
	if old, now := typeOf(have.Args), typeOf(given.Args); old != now && (old == "stream" || now == "stream") {
		return errInequivalent(given, "x-queue-type", "'"+now+"'", "'"+old+"'")
	}
	return nil
}

func errInequivalent(c *command.QueueDeclare, arg, given, have string) *command.Error {
	return command.Refuse(command.PreconditionFailed, "inequivalent arg '%s' for %s: received %s but current is %s",
		arg, queueText(c.VHost, c.Name), given, have)
}

func quoteBool(b bool) string { return "'" + strconv.FormatBool(b) + "'" }

// argumentText describes an argument as RabbitMQ does, also a missing one.
func argumentText(v any, present bool) string {
	if !present {
		return "none"
	}
	return fmt.Sprintf("the value '%s' of type '%s'", valueText(v), wire.TypeName(v))
}

func valueText(v any) string {
	switch v := v.(type) {
	case nil:
		return "undefined"
	case []byte:
		return string(v)
	default:
		return strings.TrimSpace(fmt.Sprint(v))
	}
}

// consumerPriority returns the x-priority of a consumer, 0 without one
// (https://www.rabbitmq.com/docs/consumer-priority).
func consumerPriority(c *command.Consume) (int64, *command.Error) {
	v, ok := c.Args.Get("x-priority")
	if !ok {
		return 0, nil
	}
	n, ok := wire.Int(v)
	if !ok {
		return 0, errInvalidArgument("x-priority", c.VHost, c.Queue, checkInteger(v, nil))
	}
	return n, nil
}

// checkConsumerTimeout refuses a consumer with a timeout that is negative or no integer.
func checkConsumerTimeout(c *command.Consume) *command.Error {
	v, ok := c.Args.Get(queue.TimeoutArgument)
	if !ok {
		return nil
	}
	if reason := checkNotNegative(v, nil); reason != "" {
		return errInvalidArgument(queue.TimeoutArgument, c.VHost, c.Queue, reason)
	}
	return nil
}

// checkStreamArguments refuses a consumer that asks for a stream, with RabbitMQ's text
// (check_arguments_key in rabbit_amqqueue.erl): it would expect another kind of delivery.
func checkStreamArguments(c *command.Consume, ofQueue wire.Table) *command.Error {
	for _, name := range []string{"x-stream-offset", "x-stream-filter", "x-stream-match-unfiltered"} {
		if _, ok := c.Args.Get(name); ok {
			return errTypeArgument(name, c.VHost, c.Queue, ofQueue)
		}
	}
	return nil
}

// KnownQueueType reports whether queues can be of a type.
func KnownQueueType(name string) bool { return checkQueueType(name, nil) == "" }
