package clients

import (
	"cmp"
	"iter"
	"net/http"
	"slices"

	"warren/fsm"
	"warren/fsm/command"
	"warren/node/management/request"
	"warren/node/status"
)

func consumerRoutes(h handlers) []request.Route {
	return []request.Route{
		h.Handle(http.MethodGet, "consumers", (*Call).listConsumers),
		h.Handle(http.MethodGet, "consumers/{vhost}", (*Call).listConsumers),
	}
}

func (c *Call) listConsumers() error {
	vhosts, err := c.VHosts()
	if err != nil {
		return err
	}
	return c.consumers(c.walkConsumers(vhosts, "")).List(c.Call)
}

// walkConsumers iterates over the consumers of vhosts, or with a name, of one queue.
func (c *Call) walkConsumers(vhosts []string, queue string) iter.Seq[fsm.ConsumerEntry] {
	all := request.Walk(c.Viewer(), vhosts, func(m *fsm.Machine, vhost string, start fsm.ConsumerEntry) iter.Seq[fsm.ConsumerEntry] {
		return func(yield func(fsm.ConsumerEntry) bool) {
			for e := range m.ConsumersFrom(vhost, cmp.Or(start.Queue, queue), start.ID) {
				if queue != "" && e.Queue != queue || !yield(e) {
					return
				}
			}
		}
	})
	return func(yield func(fsm.ConsumerEntry) bool) {
		all(func(e request.Placed[fsm.ConsumerEntry]) bool { return yield(e.Item) })
	}
}

// ConsumersOfQueue describes the consumers of a queue.
func (c *Call) ConsumersOfQueue(vhost, queue string) request.Stream {
	return c.consumers(c.walkConsumers([]string{vhost}, queue)).Stream(c.Call)
}

// consumersOf describes the consumers of a channel.
func (c *Call) consumersOf(conn *status.Connection, number uint16) request.Stream {
	var some []fsm.ConsumerInfo
	c.View(func(m *fsm.Machine) {
		for _, e := range m.Epochs() {
			if e.Node == conn.NodeID {
				some = append(some, m.ChannelConsumers(command.Owner{Epoch: e.Epoch, Channel: command.Channel{Conn: conn.ID, Number: number}}, maxChannelConsumers)...)
			}
		}
	})
	return c.consumers(func(yield func(fsm.ConsumerEntry) bool) {
		slices.Values(some)(func(i fsm.ConsumerInfo) bool { return yield(fsm.ConsumerEntry{ConsumerInfo: i, Connected: true}) })
	}).Stream(c.Call)
}

// maxChannelConsumers is how many consumers the description of a channel names.
const maxChannelConsumers = 2000

func (c *Call) consumers(all iter.Seq[fsm.ConsumerEntry]) request.Source[fsm.ConsumerEntry] {
	return request.Source[fsm.ConsumerEntry]{
		All:  all,
		Omit: func(e fsm.ConsumerEntry) bool { return !e.Connected },
		Build: func(some []fsm.ConsumerEntry) (request.Builder, error) {
			channels := make([]command.Owner, len(some))
			for i := range some {
				channels[i] = some[i].Owner
			}
			who, err := c.Whose(channels)
			if err != nil {
				return nil, err
			}
			lags := c.consumerLags(some, who)
			return func(i int) object {
				o := consumerObject(&some[i].ConsumerInfo, who)
				if lag, ok := lags[i]; ok {
					o["next_offset"], o["offset_lag"], o["lag_seconds"] = lag.Position, lag.Messages, lag.Seconds
				}
				return o
			}, nil
		},
	}
}

func consumerObject(i *fsm.ConsumerInfo, who *owners) object {
	return object{
		"consumer_tag":    i.Tag,
		"queue":           object{"name": i.Queue, "vhost": i.VHost},
		"channel_details": who.channelDetails(i.Owner),
		"ack_required":    i.AckRequired,
		"exclusive":       i.Exclusive,
		"prefetch_count":  i.Prefetch,
		"active":          i.Active,
		"activity_status": activityStatus(i),
		"arguments":       request.TableToJSON(i.Args),
		// Clients refuse a list where this is not a number.
		"consumer_timeout": i.Timeout,
		// RabbitMQ has these for channels only.
		"messages_delivered":      i.Delivered,
		"messages_unacknowledged": i.Unacked,
	}
}

// activityStatus says in RabbitMQ's words whether a consumer receives messages.
func activityStatus(i *fsm.ConsumerInfo) string {
	switch {
	case !i.Single:
		return "up"
	case i.Active:
		return "single_active"
	default:
		return "waiting"
	}
}
