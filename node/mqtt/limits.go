package mqtt

import (
	"bytes"
	"errors"
	"fmt"
	"strings"

	"warren/fsm/limit"
	"warren/protocol/mqtt"
)

// The machine enforces the limits on shape. The connection checks them too, so that it proposes no
// large command in vain and answers with MQTT's own reason code.

// Limits on the subscriptions of one client. Each level of a filter takes memory on every node.
const (
	maxSubscriptions = 10_000
	maxFilterLevels  = 200_000 // of all filters together
)

func (s *subscription) levels() int { return strings.Count(s.filter, "/") + 1 }

// checkSubscription returns why a new subscription is refused, or nil.
func (c *connection) checkSubscription(s *subscription, limits *limit.Values) *mqtt.Error {
	if c.subscription(s.name) != nil {
		return nil
	}
	if err := limits.CheckBindingKey(string(appendKey(nil, s.filter))); err != nil {
		return mqtt.Errorf(mqtt.TopicFilterInvalid, "%s", err.Text)
	}
	if len(c.subscribed) >= maxSubscriptions {
		return mqtt.Errorf(mqtt.QuotaExceeded, "the client has %d subscriptions, which is the limit", maxSubscriptions)
	}
	if c.levels+s.levels() > maxFilterLevels {
		return mqtt.Errorf(mqtt.QuotaExceeded, "the client's topic filters exceed the limit of %d levels in total", maxFilterLevels)
	}
	if c.consumer(tagOf(s)) == nil {
		if refusal := c.s.MayConsume(); refusal != nil {
			return mqtt.Errorf(mqtt.QuotaExceeded, "%s", refusal.Text)
		}
	}
	return nil
}

// checkTopic returns why the topic of a message is refused, or nil. It reads the limits only for a
// deep topic.
func (c *connection) checkTopic(topic []byte) error {
	if int64(bytes.Count(topic, []byte{'/'})) < limit.All[limit.KeyLevels].Min {
		return nil
	}
	limits := c.cfg.State.Limits()
	if err := limits.CheckRoutingKey(appendKey(nil, topic)); err != nil {
		return mqtt.Errorf(mqtt.TopicNameInvalid, "%s", err.Text)
	}
	return nil
}

// filtersError names the limit in the error of a packet with too many filters.
func filtersError(err error, p mqtt.Packet, limits *limit.Values) error {
	if errors.Is(err, mqtt.ErrFilters) {
		return mqtt.Errorf(mqtt.QuotaExceeded, "%s", limits.Exceeded(limit.SubscribeFilters, fmt.Sprint(p.Type)).Text)
	}
	return err
}
