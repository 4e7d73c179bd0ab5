package load

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"warren/cmd/warrenperf/internal/client"
	"warren/protocol/mqtt"
)

// MQTTOptions describe publishers and subscribers of one topic.
type MQTTOptions struct {
	Options        // URIs, Producers, Consumers, Size, Confirm, Rate, Time, Warmup, ServerPIDs
	Topic   string // of messages and subscriptions
	Level   uint8  // their QoS
	Shared  bool   // the subscribers share one subscription
}

func (o *MQTTOptions) check() error {
	switch {
	case o.Time == 0:
		return badOption("the run would never end: give --time")
	case o.Level > 2:
		return badOption("--qos must be 0, 1 or 2")
	case o.Confirm < 1 || o.Confirm > math.MaxUint16:
		return badOption("--confirm must be from 1 to %d", math.MaxUint16)
	case !mqtt.IsTopic([]byte(o.Topic)):
		return badOption("--topic must be a topic name, without wildcards")
	case o.Size > mqtt.MaxLength-len(o.Topic)-4:
		return badOption("--size is too large for an MQTT packet")
	}
	return o.Check()
}

// MQTT publishes and subscribes, and reports as Run does. A message counts as confirmed with PUBACK
// or PUBCOMP.
func MQTT(ctx context.Context, o MQTTOptions, progress io.Writer) (*Report, error) {
	if err := o.check(); err != nil {
		return nil, err
	}
	filter := o.Topic
	if o.Shared {
		filter = "$share/warrenperf/" + o.Topic
	}
	var clients []func(context.Context, *stats) error
	for i := range o.Producers + o.Consumers {
		c, err := client.DialMQTT(ctx, o.URIs[i%len(o.URIs)], clientID(i))
		if err != nil {
			return nil, err
		}
		defer c.Close()
		work := o.publish
		if i >= o.Producers {
			if err := c.Subscribe(filter, o.Level); err != nil {
				return nil, err
			}
			work = subscribe
		}
		clients = append(clients, func(ctx context.Context, s *stats) error {
			defer context.AfterFunc(ctx, func() { _ = c.Close() })()
			return work(c, s)
		})
	}
	return runMQTT(ctx, &o.Options, clients, progress)
}

// clientID returns an id that other processes on this machine do not use.
func clientID(i int) string { return fmt.Sprintf("warrenperf-%d-%d", os.Getpid(), i+1) }

// publish is the loop of a publisher. Brokers answer in order, so a window is a range of identifiers.
func (o *MQTTOptions) publish(c *client.MQTT, s *stats) error {
	m := mqtt.Publish{QoS: o.Level, Topic: []byte(o.Topic), Payload: filler(o.Size)}
	sentAt := make([]int64, o.Confirm) // by identifier, from 1
	pace := pacer{rate: o.Rate, start: now()}
	var out []byte
	for next, inFlight := 0, 0; ; {
		at := now()
		due, wait := pace.due(at)
		if o.Size >= stampSize {
			binary.BigEndian.PutUint64(m.Payload, uint64(at))
		}
		var sent uint64
		for ; sent < due && inFlight < o.Confirm && len(out) < batchBytes; sent++ {
			if o.Level > 0 {
				sentAt[next] = at
				m.ID, next, inFlight = uint16(next+1), (next+1)%o.Confirm, inFlight+1
			}
			out = m.Append(out, client.MQTTVersion)
		}
		pace.sent += sent
		if _, err := c.Write(out); err != nil {
			return err
		}
		out = out[:0]
		s.update(func(cur *sample) { cur.Sent += sent })
		var deadline time.Time
		if inFlight < o.Confirm {
			if sent > 0 {
				continue
			}
			deadline = time.Now().Add(wait)
		}
		_ = c.SetReadDeadline(deadline) // a closed socket fails in Receive
		err := c.Receive(func(p mqtt.Packet) error {
			ack, err := mqtt.ParseAck(p, client.MQTTVersion)
			switch {
			case err != nil:
				return err
			case ack.ID == 0 || int(ack.ID) > o.Confirm:
				return fmt.Errorf("broker acknowledged the unknown identifier %d", ack.ID)
			case ack.Type == mqtt.PUBREC:
				out = (&mqtt.Ack{Type: mqtt.PUBREL, ID: ack.ID}).Append(out, client.MQTTVersion)
				return nil
			}
			inFlight--
			s.update(func(cur *sample) { cur.Confirmed++; cur.confirm.Add(since(sentAt[ack.ID-1], now())) })
			return nil
		})
		if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
			return err
		}
	}
}

// subscribe is the loop of a subscriber.
func subscribe(c *client.MQTT, s *stats) error {
	answers := [...]mqtt.Type{1: mqtt.PUBACK, 2: mqtt.PUBREC}
	var m mqtt.Publish
	for out := []byte(nil); ; out = out[:0] {
		err := c.Receive(func(p mqtt.Packet) error {
			if p.Type == mqtt.PUBREL {
				ack, err := mqtt.ParseAck(p, client.MQTTVersion)
				out = (&mqtt.Ack{Type: mqtt.PUBCOMP, ID: ack.ID}).Append(out, client.MQTTVersion)
				return err
			}
			if err := m.Parse(p, client.MQTTVersion); err != nil {
				return err
			}
			if m.QoS > 0 {
				out = (&mqtt.Ack{Type: answers[m.QoS], ID: m.ID}).Append(out, client.MQTTVersion)
			}
			s.update(func(cur *sample) {
				cur.Received++
				cur.Acked += uint64(min(m.QoS, 1))
				if len(m.Payload) >= stampSize {
					cur.endToEnd.Add(since(int64(binary.BigEndian.Uint64(m.Payload)), now()))
				}
			})
			return nil
		})
		if err == nil && len(out) > 0 {
			_, err = c.Write(out)
		}
		if err != nil {
			return err
		}
	}
}

// A ConnectReport has the results of MQTTConnects.
type ConnectReport struct {
	Seconds     float64  `json:"seconds"`
	Connections uint64   `json:"connections"`
	Rate        float64  `json:"rate"` // connections a second
	Latency     *Latency `json:"connect_latency,omitempty"`
	CPU         CPU      `json:"cpu"`
	Errors      []string `json:"errors,omitempty"`
}

// Failed returns why the run has failed, or nil.
func (r *ConnectReport) Failed() error { return (&Report{Errors: r.Errors}).Failed() }

// Print writes the summary for people.
func (r *ConnectReport) Print(w io.Writer) error {
	fmt.Fprintf(w, "%.1f s: %d connections, %.0f a second; CPU in cores: generator %.2f, servers %.2f\n",
		r.Seconds, r.Connections, r.Rate, r.CPU.Generator, r.CPU.Servers)
	PrintLatencies(w, "latency", map[string]*Latency{"connect": r.Latency})
	return nil
}

// MQTTConnects has o.Producers clients connect, wait for CONNACK and disconnect, again and again.
// Each connection has a new client id.
func MQTTConnects(ctx context.Context, o Options) (*ConnectReport, error) {
	if o.Time == 0 {
		return nil, badOption("the run would never end: give --time")
	}
	if err := o.Check(); err != nil {
		return nil, err
	}
	clients := make([]func(context.Context, *stats) error, o.Producers)
	for i := range clients {
		clients[i] = func(ctx context.Context, s *stats) error {
			for n := i; ; n += len(clients) {
				at := now()
				c, err := client.DialMQTT(ctx, o.URIs[n%len(o.URIs)], clientID(n))
				if err != nil {
					return err
				}
				s.update(func(cur *sample) { cur.Confirmed++; cur.confirm.Add(since(at, now())) })
				if err := c.Disconnect(); err != nil {
					return err
				}
			}
		}
	}
	r, err := runMQTT(ctx, &o, clients, nil)
	return &ConnectReport{r.Seconds, r.Counts.Confirmed, r.Confirmed, r.Confirm, r.CPU, r.Errors}, err
}

// An mqttRun is a workload of clients that run until they are stopped, or one of them fails.
type mqttRun struct {
	stats   []stats
	failure atomic.Pointer[error]
}

func runMQTT(ctx context.Context, o *Options, clients []func(context.Context, *stats) error, progress io.Writer) (*Report, error) {
	r := &mqttRun{stats: make([]stats, len(clients))}
	m := newMeter(o)
	running, stop := context.WithCancel(ctx)
	var wg sync.WaitGroup
	for i, work := range clients {
		wg.Go(func() {
			if err := work(running, &r.stats[i]); running.Err() == nil {
				err = fmt.Errorf("client %d: %w", i+1, err)
				r.failure.CompareAndSwap(nil, &err)
			}
		})
	}
	report := &Report{Server: "MQTT 3.1.1"}
	err := measure(ctx, o, r, m, progress, report, now())
	stop()
	wg.Wait()
	if failure := r.failure.Load(); failure != nil {
		report.Errors = []string{(*failure).Error()}
	}
	return report, err
}

func (r *mqttRun) take(into *sample) {
	for i := range r.stats {
		r.stats[i].take(into)
	}
}

func (r *mqttRun) recent() int64 { return 0 }

func (r *mqttRun) ended() bool { return r.failure.Load() != nil }
