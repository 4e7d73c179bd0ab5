package main

import (
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"warren/cmd/warrenperf/internal/client"
	"warren/cmd/warrenperf/internal/load"
)

// settings are load.Options in the form of the command line.
type settings struct {
	load.Options
	mqtt    bool
	uris    []string
	flags   []string
	seconds float64
	warmup  float64
	fanOut  int
	latency uint32 // of consumers, microseconds
}

// parse completes the options.
func (s *settings) parse() error {
	parseURI := client.ParseURI
	if s.mqtt {
		parseURI = client.ParseMQTTURI
	}
	for _, u := range s.uris {
		e, err := parseURI(u)
		if err != nil {
			return fmt.Errorf("--uris: %w", err)
		}
		s.URIs = append(s.URIs, e)
	}
	for _, f := range s.flags {
		switch f {
		case "persistent":
			s.Persistent = true
		case "mandatory":
			s.Mandatory = true
		default:
			return fmt.Errorf("--flag %q is neither persistent nor mandatory", f)
		}
	}
	if s.seconds < 0 || s.warmup < 0 || s.seconds > 1e9 || s.warmup > 1e9 {
		return fmt.Errorf("--time and --warmup must be from 0 to 1e9 seconds")
	}
	s.Time = time.Duration(s.seconds * float64(time.Second))
	s.Latency = time.Duration(s.latency) * time.Microsecond
	s.Warmup = time.Duration(s.warmup * float64(time.Second))
	if s.fanOut > 0 {
		s.Queues, s.Type = s.fanOut, "fanout"
		if s.Exchange == "" {
			s.Exchange = "warrenperf-fanout"
		}
	}
	return nil
}

// common adds the flags of all commands.
func (s *settings) common(cmd *cobra.Command) {
	f := cmd.Flags()
	f.SortFlags = false
	local := []string{"amqp://localhost"}
	if s.mqtt {
		local = []string{"mqtt://localhost"}
	}
	f.StringSliceVar(&s.uris, "uris", local, "`URI`s of the nodes, separated by commas; connections use them round-robin")
	f.StringSliceVar(&s.uris, "uri", local, "`URI` of a node, the same as --uris")
	if s.Shutdown = 10 * time.Second; !s.mqtt {
		f.DurationVar(&s.Shutdown, "shutdown-timeout", s.Shutdown, "`DURATION` to wait at the end for outstanding confirms and for connections to close")
	}
	f.IntSliceVar(&s.ServerPIDs, "server-pids", nil, "`PID`s of the brokers, to report their CPU time and memory; default: those behind URIs of this machine")
	s.Queues, s.MultiAck, s.QueuePattern = 1, 1, "warrenperf-%d"
	s.IdleTimeout = 10 * time.Second
}

// timed adds the flags for the duration.
func (s *settings) timed(cmd *cobra.Command, seconds float64) {
	usage := "`SECONDS` to measure"
	if !s.mqtt {
		usage += "; 0: until the given numbers of messages are reached"
	}
	cmd.Flags().Float64VarP(&s.seconds, "time", "z", seconds, usage)
}

func (s *settings) warm(cmd *cobra.Command) {
	cmd.Flags().Float64Var(&s.warmup, "warmup", 0, "`SECONDS` of load before the measurement begins")
}

// queueKind adds the flags for the kind of queue.
func (s *settings) queueKind(cmd *cobra.Command) {
	f := cmd.Flags()
	f.BoolVar(&s.Quorum, "quorum-queue", false, "declare durable quorum queues")
	f.StringSliceVarP(&s.flags, "flag", "f", nil, "`FLAG` of messages: persistent (also makes queues durable) or mandatory")
	f.BoolVarP(&s.KeepQueues, "keep-queues", "k", false, "keep the queues and the exchange at the end")
}

// topology adds the flags of queues and exchanges.
func (s *settings) topology(cmd *cobra.Command) {
	f := cmd.Flags()
	f.IntVar(&s.Queues, "queues", 1, "`N` queues; producers and consumers use them round-robin")
	f.BoolVar(&s.Spread, "spread", false, "each client uses several queues in turn instead of one")
	f.StringVarP(&s.Queue, "queue", "u", "", "`NAME` of the queue, if there is only one")
	f.StringVar(&s.QueuePattern, "queue-pattern", s.QueuePattern, "`PATTERN` of queue names; %d is the number, from 1")
	f.BoolVar(&s.AutoDelete, "auto-delete", false, "declare auto-delete queues")
	f.StringVarP(&s.Exchange, "exchange", "e", "", "`NAME` of the exchange to publish to; default: the default exchange")
	f.StringVarP(&s.Type, "type", "t", "direct", "`TYPE` of the exchange")
	f.StringVar(&s.RoutingKey, "routing-key", "", "routing `KEY` of bindings and messages; default: the queue's name")
	f.IntVar(&s.fanOut, "fan-out", 0, "one fanout exchange with `N` queues")
	f.BoolVarP(&s.Predeclared, "predeclared", "p", false, "declare, bind and delete nothing")
	f.BoolVar(&s.Stream, "stream-queue", false, "declare streams; consumers need --qos")
	f.StringVar(&s.Offset, "stream-consumer-offset", "", "consumers of streams begin at `OFFSET`: first, last, next, a number or an interval; without it at the end")
	s.queueKind(cmd)
}

// messages adds the flags of producers and consumers.
func (s *settings) messages(cmd *cobra.Command) {
	f := cmd.Flags()
	f.IntVarP(&s.Producers, "producers", "x", 1, "`N` producers, each with its own connection")
	f.IntVarP(&s.Consumers, "consumers", "y", 1, "`N` consumers, each with its own connection")
	f.IntVarP(&s.Size, "size", "s", 16, "`BYTES` of a message body; latencies need at least 8")
	f.IntVarP(&s.Confirm, "confirm", "c", 0, "use publisher confirms, with at most `N` unconfirmed messages; 0: no confirms")
	f.Float64VarP(&s.Rate, "rate", "r", 0, "`N` messages a second for each producer; 0: as fast as possible")
	f.IntVar(&s.QoS, "qos", 0, "prefetch count `N` of each consumer; 0: no limit")
	f.IntVar(&s.MultiAck, "multi-ack-every", 1, "send one ack for every `N` deliveries")
	f.Uint32VarP(&s.latency, "consumer-latency", "L", 0, "`MICROSECONDS` that a consumer spends on each message")
	f.BoolVarP(&s.AutoAck, "autoack", "a", false, "consume without acknowledgements")
	f.BoolVar(&s.Verify, "verify", false, "number the messages, and report lost and duplicated ones; exit code 1 if one was lost")
	f.DurationVar(&s.IdleTimeout, "idle-timeout", s.IdleTimeout, "`DURATION` without any message after which outstanding ones count as missing")
}

// counts adds limits by number.
func (s *settings) counts(cmd *cobra.Command) {
	f := cmd.Flags()
	f.Uint64VarP(&s.PMessages, "pmessages", "C", 0, "publish `N` messages with each producer; the run ends when they are consumed")
	f.Uint64VarP(&s.CMessages, "cmessages", "D", 0, "consume `N` messages with each consumer")
}

// timeUnlessCounted removes the default time if a number of messages is given.
func (s *settings) timeUnlessCounted(cmd *cobra.Command, counting ...string) {
	counted := slices.ContainsFunc(counting, cmd.Flags().Changed)
	if counted && !cmd.Flags().Changed("time") {
		s.seconds = 0
	}
}
