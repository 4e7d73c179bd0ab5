package vhost

import (
	"warren/fsm/meter"
	"warren/fsm/policy"
	"warren/fsm/queue"
	"warren/protocol/wire"
)

// retries are the values of x-delayed-retry-type
// (https://www.rabbitmq.com/docs/quorum-queues#delayed-retry).
var retries = map[string]queue.Retry{
	"disabled": queue.AtOnce, "all": queue.AllWait, "failed": queue.FailedWait, "returned": queue.ReturnedWait,
}

// quorumDeliveryLimit is the delivery limit of a queue that was asked for as a quorum queue, where
// it sets none itself (https://www.rabbitmq.com/docs/quorum-queues#poison-message-handling).
const quorumDeliveryLimit = 20

// settings returns the settings of a queue by its arguments and policies.
func (v *VHost) settings(q *queue.Queue) queue.Settings {
	if q.IsStream() {
		return streamSettings(q.Spec.Args, q.Applied.Definition())
	}
	args := policy.Arguments(q.Spec.Args, q.Applied.Definition())
	s := settingsOf(args)
	s.AckTimeout = ackTimeout(args, q.Applied.AckTimeout)
	s.AtLeastOnce = s.AtLeastOnce && !q.Deleted() // else a deleted queue without a route would never end
	return s
}

// ackTimeout returns the acknowledgement timeout for the arguments of a queue, after policies; 0
// disables it.
func ackTimeout(args wire.Table, byDefault int64) int64 {
	n := number(args, queue.TimeoutArgument)
	if n == queue.None {
		n = byDefault
	}
	if n == 0 {
		return queue.None
	}
	return min(n, maxMilliseconds)
}

// settingsOf reads the arguments of a queue, which checkArguments has accepted, but for AckTimeout.
func settingsOf(args wire.Table) queue.Settings {
	s := queue.DefaultSettings()
	if len(args) == 0 {
		return s
	}
	s.Retry = retries[text(args, "x-delayed-retry-type")]
	s.RetryMin = min(number(args, "x-delayed-retry-min"), maxMilliseconds)
	s.RetryMax = min(number(args, "x-delayed-retry-max"), maxMilliseconds)
	s.TTL = min(number(args, "x-message-ttl"), maxMilliseconds)
	s.Expires = min(number(args, "x-expires"), maxMilliseconds)
	s.MaxLength = number(args, "x-max-length")
	s.MaxBytes = number(args, "x-max-length-bytes")
	s.DeliveryLimit = number(args, "x-delivery-limit")
	if _, given := args.Get("x-delivery-limit"); !given && text(args, "x-queue-type") == "quorum" {
		s.DeliveryLimit = quorumDeliveryLimit
	}
	switch text(args, "x-overflow") {
	case "reject-publish":
		s.Overflow = queue.RejectPublish
	case "reject-publish-dlx":
		s.Overflow = queue.RejectPublishDead
	}
	if _, s.DeadLetters = args.Get("x-dead-letter-exchange"); s.DeadLetters {
		s.DeadExchange = text(args, "x-dead-letter-exchange")
		_, s.HasDeadKey = args.Get("x-dead-letter-routing-key")
		s.DeadKey = text(args, "x-dead-letter-routing-key")
		s.AtLeastOnce = text(args, "x-dead-letter-strategy") == "at-least-once"
	}
	return s
}

func number(args wire.Table, name string) int64 {
	v, ok := args.Get(name)
	if !ok {
		return queue.None
	}
	n, ok := wire.Int(v)
	if !ok || n < 0 {
		return queue.None
	}
	return n
}

func text(args wire.Table, name string) string {
	v, _ := args.Get(name)
	s, _ := v.(string)
	return s
}

// configure updates the settings of a queue after a change of what they depend on.
func (v *VHost) configure(q *queue.Queue) {
	v.Meter.Charge(meter.Entity, 1)
	v.Meter.Charge(4*meter.Step, len(q.Spec.Args))
	if s := v.settings(q); s != *q.Settings() {
		q.SetSettings(s)
	}
}
