package vhost

import (
	"slices"
	"strings"

	"warren/fsm/command"
	"warren/fsm/policy"
	"warren/fsm/queue"
	"warren/protocol/wire"
)

const (
	argMaxAge      = "x-max-age"
	argSegmentSize = "x-stream-max-segment-size-bytes"
	argClusterSize = "x-initial-cluster-size"
	argFilterSize  = "x-stream-filter-size-bytes"
)

// ofStreams are the known arguments that a stream can have. Other queues cannot have onlyStreams.
var (
	ofStreams   = []string{"x-queue-type", "x-max-length-bytes", "x-queue-leader-locator", argMaxAge, argSegmentSize, argClusterSize}
	onlyStreams = []string{argMaxAge, argSegmentSize, argClusterSize}
)

// typeNames are RabbitMQ's names of queue types in its error texts.
var typeNames = map[string]string{"classic": "rabbit_classic_queue", "quorum": "rabbit_quorum_queue", "stream": "rabbit_stream_queue"}

// typeOf returns the type of a queue that is declared with some arguments.
func typeOf(args wire.Table) string {
	if kind := text(args, "x-queue-type"); kind != "" {
		return kind
	}
	return "classic"
}

// checkNames refuses arguments that a queue of its type cannot have, whatever their values.
func checkNames(c *command.QueueDeclare) *command.Error {
	kind := typeOf(c.Args)
	if typeNames[kind] == "" {
		return nil // the value of x-queue-type is refused
	}
	for _, f := range c.Args {
		refused := slices.Contains(onlyStreams, f.Name)
		if kind == "stream" {
			known := slices.ContainsFunc(queueRules, func(r rule) bool { return r.name == f.Name })
			refused = known && !slices.Contains(ofStreams, f.Name)
		}
		if refused {
			return errTypeArgument(f.Name, c.VHost, c.Name, c.Args)
		}
	}
	return nil
}

// checkStream refuses what only streams cannot be or have.
func checkStream(c *command.QueueDeclare) *command.Error {
	if typeOf(c.Args) != "stream" {
		return nil
	}
	if c.Generated && strings.HasPrefix(c.Name, "amq.gen-") {
		return command.Refuse(command.PreconditionFailed, "Cannot declare a server-named queue for type %s", typeNames["stream"])
	}
	for _, p := range []struct {
		name string
		set  bool
	}{{"auto-delete", c.AutoDelete}, {"exclusive-owner", c.Exclusive}, {"non-durable", !c.Durable}} {
		if p.set {
			return command.Refuse(command.PreconditionFailed, "invalid property '%s' for %s", p.name, queueText(c.VHost, c.Name))
		}
	}
	if number(c.Args, argSegmentSize) > policy.MaxSegmentSize {
		return command.Refuse(command.PreconditionFailed, "Exceeded max value for %s", argSegmentSize)
	}
	if v, given := c.Args.Get(argFilterSize); given {
		if n, ok := wire.Int(v); !ok || n < policy.MinFilterSize || n > policy.MaxFilterSize {
			return command.Refuse(command.PreconditionFailed, "Invalid value for  %s", argFilterSize)
		}
	}
	return nil
}

func errTypeArgument(name, vhost, queue string, ofQueue wire.Table) *command.Error {
	return command.Refuse(command.PreconditionFailed, "invalid arg '%s' for %s of queue type %s", name, queueText(vhost, queue), typeNames[typeOf(ofQueue)])
}

func checkMaxAge(v any, args wire.Table) string {
	if reason := checkString(v, args); reason != "" {
		return reason
	}
	if _, ok := policy.Age(v.(string)); !ok {
		return "invalid_max_age"
	}
	return ""
}

// streamSettings returns the settings of a stream by its arguments and policies. As in RabbitMQ, a
// policy overrides the arguments, which it does not with queues.
func streamSettings(args, definition wire.Table) queue.Settings {
	s := queue.DefaultSettings()
	s.MaxBytes = streamNumber(args, definition, "max-length-bytes")
	s.SegmentBytes = streamNumber(args, definition, "stream-max-segment-size-bytes")
	age := text(args, argMaxAge)
	if v, ok := definition.Get("max-age"); ok {
		age, _ = v.(string)
	}
	if ms, ok := policy.Age(age); ok {
		s.MaxAge = min(ms, maxMilliseconds)
	}
	return s
}

func streamNumber(args, definition wire.Table, key string) int64 {
	if n := number(definition, key); n != queue.None {
		return n
	}
	return number(args, "x-"+key)
}

// checkStreamConsumer refuses arguments that a consumer of a stream cannot have. Sessions check the
// rest: the machine delivers nothing from streams.
func checkStreamConsumer(c *command.Consume) *command.Error {
	for _, name := range []string{"x-priority", queue.TimeoutArgument} {
		if _, ok := c.Args.Get(name); ok {
			return errTypeArgument(name, c.VHost, c.Queue, wire.Table{{Name: "x-queue-type", Value: "stream"}})
		}
	}
	for _, r := range []rule{{"x-stream-filter", checkFilter}, {"x-stream-match-unfiltered", checkBool}} {
		if v, ok := c.Args.Get(r.name); ok {
			if reason := r.check(v, c.Args); reason != "" {
				return errInvalidArgument(r.name, c.VHost, c.Queue, reason)
			}
		}
	}
	return nil
}

// checkFilter accepts a string, or an array of strings.
func checkFilter(v any, args wire.Table) string {
	values, ok := v.(wire.Array)
	if !ok {
		return checkString(v, args)
	}
	for _, v := range values {
		if reason := checkString(v, args); reason != "" {
			return reason
		}
	}
	return ""
}

// errIsStream refuses an operator's action that would remove messages from a stream.
func errIsStream(action, vhost, queue string) *command.Error {
	return command.Refuse(command.NotImplemented, "cannot %s %s: it is a stream", action, queueText(vhost, queue))
}

// errNotByStreams refuses a method that streams do not have. The text is RabbitMQ's, with its
// doubled word, and clients match it.
func errNotByStreams(method, vhost, queue string) *command.Error {
	return command.Refuse(command.NotImplemented, "%s not supported by stream queues %s", method, queueText(vhost, queue))
}

// Stream describes a stream; false if there is none of that name.
func (v *VHost) Stream(name string) (queue.StreamInfo, bool) {
	if q := v.queues[name]; q != nil {
		return q.Stream()
	}
	return queue.StreamInfo{}, false
}

// ReadStream returns the place from which the next messages of a stream can be read; nil if there
// are none yet. ok is false if the stream does not exist.
func (v *VHost) ReadStream(name string, want *queue.StreamQuery) (part *queue.StreamPart, ok bool) {
	q := v.queues[name]
	if q == nil || !q.IsStream() || want.ID != 0 && want.ID != q.ID {
		return nil, false
	}
	return q.ReadStream(*want), true
}
