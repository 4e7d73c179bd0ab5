package main

import (
	"github.com/spf13/cobra"

	"warren/cmd/warrenperf/internal/load"
)

func mqttCommand() *cobra.Command {
	s := settings{mqtt: true}
	var o load.MQTTOptions
	var out output
	cmd := &cobra.Command{
		Use:   "mqtt",
		Short: "Publish and subscribe with MQTT",
		Long: `Publish to one topic and subscribe to it with MQTT 3.1.1, on any broker. Each client has
its own connection and a clean session. A message counts as confirmed when its PUBACK or
PUBCOMP arrives. If fewer messages are received than sent, the subscribers lag, or the
broker drops messages.`,
		Example: `  warrenperf mqtt --producers 4 --size 100 --confirm 100
  warrenperf mqtt --uris mqtt://n1,mqtt://n2 --qos 0 --rate 1000 --consumers 50`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := s.parse(); err != nil {
				return err
			}
			o.Options = s.Options
			report, err := load.MQTT(cmd.Context(), o, out.progress(cmd))
			return out.finish(cmd, report, report != nil, err)
		},
	}
	s.common(cmd)
	f := cmd.Flags()
	f.IntVarP(&s.Producers, "producers", "x", 1, "`N` publishers")
	f.IntVarP(&s.Consumers, "consumers", "y", 1, "`N` subscribers; each gets every message")
	f.BoolVar(&o.Shared, "shared", false, "the subscribers share one subscription")
	f.StringVar(&o.Topic, "topic", "warrenperf", "`TOPIC` of messages and subscriptions")
	f.Uint8Var(&o.Level, "qos", 1, "`QOS` of messages and subscriptions: 0, 1 or 2")
	f.IntVarP(&s.Size, "size", "s", 16, "`BYTES` of a payload; latencies need at least 8")
	f.IntVarP(&s.Confirm, "confirm", "c", 20, "at most `N` unconfirmed messages for each publisher")
	f.Float64VarP(&s.Rate, "rate", "r", 0, "`N` messages a second for each publisher; 0: as fast as possible")
	s.timed(cmd, 10)
	s.warm(cmd)
	out.flags(cmd)
	cmd.AddCommand(mqttConnectCommand())
	return cmd
}

func mqttConnectCommand() *cobra.Command {
	s := settings{mqtt: true}
	var out output
	cmd := &cobra.Command{
		Use:   "connect",
		Short: "Connect and disconnect, and measure connections a second",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := s.parse(); err != nil {
				return err
			}
			report, err := load.MQTTConnects(cmd.Context(), s.Options)
			return out.finish(cmd, report, report != nil, err)
		},
	}
	s.common(cmd)
	cmd.Flags().IntVarP(&s.Producers, "connections", "x", 1, "`N` connections at a time")
	s.timed(cmd, 10)
	s.warm(cmd)
	out.flags(cmd)
	return cmd
}
