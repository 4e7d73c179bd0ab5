package messages

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"warren/fsm"
	"warren/fsm/command"
	"warren/node/management/request"
	"warren/protocol/wire"
)

func messageRoutes(h handlers) []request.Route {
	return []request.Route{
		h.Handle(http.MethodPost, "exchanges/{vhost}/{exchange}/publish", (*call).publish),
		h.Handle(http.MethodPost, "queues/{vhost}/{queue}/get", (*call).get),
		h.Handle(http.MethodGet, "aliveness-test/{vhost}", (*call).aliveness),
	}
}

// maxProperties limits properties with headers, in bytes. They are sent in one frame, and clients
// accept frames up to 128 KiB by default (frame-max). A message with larger properties would
// disconnect one consumer after the other.
const maxProperties = 128<<10 - 22

func (c *call) publish() error {
	if _, err := c.Exchange(); err != nil {
		return err
	}
	var body struct {
		Properties json.RawMessage `json:"properties"`
		Key        *string         `json:"routing_key"`
		Payload    *string         `json:"payload"`
		Encoding   string          `json:"payload_encoding"`
	}
	size := request.MaxLargeBody
	if c.maxSize > 0 {
		size = min(size, 2*c.maxSize+1<<20) // room for base64 or escapes, and for properties
	}
	if err := c.DecodeLarge(size, request.MaxValues, &body); err != nil {
		return err
	}
	var fields map[string]any
	if body.Properties != nil {
		if err := request.DecodeItem(body.Properties, "invalid JSON body: properties", &fields); err != nil {
			return err
		}
	}
	if body.Key == nil || body.Payload == nil {
		return request.BadRequest("routing_key and payload are required")
	}
	var payload []byte
	switch body.Encoding {
	case "", "string":
		payload = []byte(*body.Payload)
	case "base64":
		var err error
		if payload, err = base64.StdEncoding.DecodeString(*body.Payload); err != nil {
			return request.BadRequest("payload: %v", err)
		}
	default:
		return request.BadRequest("payload_encoding must be string or base64, not %q", body.Encoding)
	}
	if most := c.maxSize; most > 0 && len(payload) > most {
		return request.BadRequest("message size %d is larger than configured max size %d", len(payload), most)
	}
	properties, err := request.PropertiesFromJSON(fields)
	if err != nil {
		return err
	}
	// An AMQP publisher would be blocked; a request is refused.
	if alarms := c.Cluster().Alarms; len(alarms) > 0 {
		return request.Unavailable(fmt.Sprintf("publishers are blocked: %s is low on %s", alarms[0].Node, alarms[0].Resource))
	}
	var full string
	var blocked bool
	if c.View(func(m *fsm.Machine) { full, blocked = m.Full(c.Params["vhost"]) }); blocked {
		return request.Unavailable("publishers are blocked: " + full)
	}
	if err := request.CheckShort("routing_key", *body.Key); err != nil {
		return err
	}
	list := wire.AppendProperties(nil, &properties)
	if len(list) > maxProperties {
		return request.BadRequest("properties and headers have %d bytes, clients can receive at most %d", len(list), maxProperties)
	}
	impersonates := func() bool { return c.Access.Rules(c.User, c.Params["vhost"]).Impersonates() }
	if fault := command.PropertiesFault(list, c.User, impersonates); fault != "" {
		return request.BadRequest("%s", fault)
	}
	keyed, fault := command.CheckKeys(list)
	if fault != "" {
		return request.BadRequest("invalid message: %s", fault)
	}
	res, err := c.Propose(&command.Publish{
		VHost: []byte(c.Params["vhost"]), Exchange: []byte(c.ExchangeName()), Key: []byte(*body.Key),
		Keyed: keyed, Properties: list, Body: payload,
	})
	if err != nil {
		return err
	}
	if res.NoRoom != "" {
		return request.BadRequest("message rejected: %s", res.NoRoom)
	}
	return c.OK(object{"routed": !res.Unroutable})
}

// The ack modes of get. Requeueing is the same for an acknowledgement and a rejection.
var ackModes = map[string]command.Disposition{
	"ack_requeue_true":     command.Requeue,
	"ack_requeue_false":    command.Ack,
	"reject_requeue_true":  command.Requeue,
	"reject_requeue_false": command.Reject,
}

type getRequest struct {
	Count    request.LooseInt  `json:"count"`
	AckMode  string            `json:"ackmode"`
	Encoding string            `json:"encoding"`
	Truncate *request.LooseInt `json:"truncate"` // bytes
}

// get takes messages off a queue, or returns them to it. It settles them after it has read their
// content, and requeues what it does not settle.
func (c *call) get() error {
	info, err := c.Queue()
	if err != nil {
		return err
	}
	var body getRequest
	if err := c.Decode(&body); err != nil {
		return err
	}
	disposition, ok := ackModes[body.AckMode]
	switch {
	case !ok:
		return request.BadRequest("ackmode must be ack_requeue_true, ack_requeue_false, reject_requeue_true or reject_requeue_false, not %q", body.AckMode)
	case body.Count < 1:
		return request.BadRequest("count must be a positive number")
	case body.Encoding != "auto" && body.Encoding != "base64":
		return request.BadRequest("encoding must be auto or base64, not %q", body.Encoding)
	case body.Truncate != nil && *body.Truncate < 0:
		return request.BadRequest("truncate must not be negative")
	}
	if err := c.reserveFor(&info, int(body.Count), &body); err != nil {
		return err
	}
	number, err := c.channels.take()
	if err != nil {
		return err
	}
	defer c.channels.free(number)
	list, err := c.getMany(command.Channel{Number: number}, &body, disposition)
	if err != nil {
		return err
	}
	return c.OK(list)
}

func (c *call) getMany(ch command.Channel, body *getRequest, disposition command.Disposition) ([]object, error) {
	b := batch{list: []object{}}
	var last uint64
	for len(b.list) < int(body.Count) && !b.full() {
		res, err := c.Propose(&command.Get{VHost: c.Params["vhost"], Channel: ch, Queue: c.Params["queue"]})
		if err != nil {
			return nil, c.giveBack(ch, err)
		}
		if res.Message == nil {
			break
		}
		last = res.Ordinal
		o, err := c.add(&b, res.Message, body)
		if err != nil {
			return nil, c.giveBack(ch, err)
		}
		o["redelivered"], o["message_count"] = res.Redelivered, res.Messages
	}
	if last > 0 {
		if _, err := c.Propose(&command.Settle{Channel: ch, From: 1, To: last, Disposition: disposition}); err != nil {
			return nil, c.giveBack(ch, err)
		}
	}
	return b.list, c.giveBack(ch, nil)
}

// giveBack closes the channel, which requeues its messages, and returns the first error.
func (c *call) giveBack(ch command.Channel, first error) error {
	// The messages would stay unacknowledged if the close ended with the request.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(c.R.Context()), 30*time.Second)
	defer cancel()
	c.R = c.R.WithContext(ctx)
	_, err := c.Propose(&command.ChannelClose{Channel: ch})
	if first != nil {
		return first
	}
	return err
}

const alivenessQueue = "aliveness-test"

// aliveness publishes a message to a queue and takes it out again, through the log. Like RabbitMQ,
// it leaves the queue.
func (c *call) aliveness() error {
	vhost := c.Params["vhost"]
	if err := c.NeedVHost(vhost); err != nil {
		return err
	}
	number, err := c.channels.take()
	if err != nil {
		return err
	}
	defer c.channels.free(number)
	ch := command.Channel{Number: number}
	for _, cmd := range []command.Command{
		&command.QueueDeclare{VHost: vhost, Name: alivenessQueue, Durable: true, Args: wire.Table{{Name: "x-queue-type", Value: "classic"}}},
		&command.Publish{VHost: []byte(vhost), Key: []byte(alivenessQueue), Properties: []byte{0, 0}, Body: []byte("test_message")},
	} {
		if _, err := c.Propose(cmd); err != nil {
			return err
		}
	}
	res, err := c.Propose(&command.Get{VHost: vhost, Channel: ch, Queue: alivenessQueue, NoAck: true})
	if err := c.giveBack(ch, err); err != nil {
		return err
	}
	if res.Message == nil {
		return c.CheckFailed(object{"reason": "the test message did not arrive: another client takes from " + alivenessQueue})
	}
	return c.OK(object{"status": "ok"})
}
