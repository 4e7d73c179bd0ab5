package load

import (
	"context"
	"errors"
	"fmt"
	"time"

	"warren/cmd/warrenperf/internal/client"
	"warren/protocol"
	"warren/protocol/wire"
)

// Prepare declares exchange, queues and bindings for several runs with Predeclared, and returns the
// function that deletes them.
func Prepare(ctx context.Context, o Options) (remove func(context.Context) error, err error) {
	o.Predeclared, o.KeepQueues = false, false
	if err := o.Check(); err != nil {
		return nil, err
	}
	if err := declare(ctx, &o); err != nil {
		return nil, errors.Join(fmt.Errorf("declare: %w", err), cleanUp(ctx, &o))
	}
	return func(ctx context.Context) error { return cleanUp(ctx, &o) }, nil
}

// declare declares exchange, queues and bindings on its own connection.
func declare(ctx context.Context, o *Options) error {
	if o.Predeclared {
		return nil
	}
	c, err := client.Dial(ctx, o.URIs[0], "warrenperf-topology")
	if err != nil {
		return err
	}
	defer c.Drop()
	if o.Exchange != "" {
		m := &protocol.ExchangeDeclare{Exchange: o.Exchange, Type: o.Type, Durable: true}
		if _, err := client.Call[*protocol.ExchangeDeclareOk](c, m); err != nil {
			return err
		}
	}
	for _, name := range o.names() {
		if err := declareQueue(c, o, name); err != nil {
			return err
		}
	}
	return c.Close(o.Shutdown)
}

func declareQueue(c *client.Conn, o *Options, name string) error {
	m := &protocol.QueueDeclare{Queue: name, Durable: o.Persistent || o.Quorum || o.Stream, AutoDelete: o.AutoDelete}
	switch {
	case o.Quorum:
		m.Arguments = wire.Table{{Name: "x-queue-type", Value: "quorum"}}
	case o.Stream:
		m.Arguments = wire.Table{{Name: "x-queue-type", Value: "stream"}}
	}
	if _, err := client.Call[*protocol.QueueDeclareOk](c, m); err != nil {
		return err
	}
	if o.Exchange == "" {
		return nil
	}
	key := o.RoutingKey
	if key == "" {
		key = name
	}
	_, err := client.Call[*protocol.QueueBindOk](c, &protocol.QueueBind{Queue: name, Exchange: o.Exchange, RoutingKey: key})
	return err
}

// leftover returns how many messages are in the queues after the consumers have ended. The broker
// may need a moment to requeue their messages, so leftover retries until it finds the missing ones.
// It also counts after ctx has ended, or an interrupted run would report its backlog as lost.
func leftover(ctx context.Context, o *Options, missing uint64) (left uint64, err error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), client.Timeout)
	defer cancel()
	c, err := client.Dial(ctx, o.URIs[0], "warrenperf-topology")
	if err != nil {
		return 0, err
	}
	defer c.Drop()
	for deadline := time.Now().Add(2 * time.Second); ; time.Sleep(100 * time.Millisecond) {
		left = 0
		for _, name := range o.names() {
			ok, err := client.Call[*protocol.QueueDeclareOk](c, &protocol.QueueDeclare{Queue: name, Passive: true})
			if err != nil {
				return 0, fmt.Errorf("count what is left: %w", err)
			}
			left += uint64(ok.MessageCount)
		}
		if left >= missing || time.Now().After(deadline) || ctx.Err() != nil {
			return left, c.Close(o.Shutdown)
		}
	}
}

// remove deletes what declare has declared. It continues after an error that only closes the
// channel.
func remove(ctx context.Context, o *Options) error {
	if o.Predeclared || o.KeepQueues {
		return nil
	}
	c, err := client.Dial(ctx, o.URIs[0], "warrenperf-topology")
	if err != nil {
		return err
	}
	defer c.Drop()
	var errs []error
	try := func(err error) error {
		if err == nil {
			return nil
		}
		errs = append(errs, err)
		var closed *client.ClosedError
		if errors.As(err, &closed) && closed.Channel {
			return c.OpenChannel()
		}
		return err
	}
	for _, name := range o.names() {
		_, err := client.Call[*protocol.QueueDeleteOk](c, &protocol.QueueDelete{Queue: name})
		if try(err) != nil {
			return errors.Join(errs...)
		}
	}
	if o.Exchange != "" {
		_, err := client.Call[*protocol.ExchangeDeleteOk](c, &protocol.ExchangeDelete{Exchange: o.Exchange})
		if try(err) != nil {
			return errors.Join(errs...)
		}
	}
	return errors.Join(append(errs, c.Close(o.Shutdown))...)
}
