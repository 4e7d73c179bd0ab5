// Package load puts load on an AMQP 0-9-1 or MQTT broker, with each producer and consumer on its own
// connection, and measures rates and latencies. Messages cost no allocation: each is a copy of a
// template, publish times are in a ring buffer, and a burst of frames shares one lock and one clock
// reading.
package load

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"time"

	"warren/cmd/warrenperf/internal/client"
)

// poll is how often the runner checks whether the run has ended. It does not affect the rates of
// runs that end by count, because these end with their last event.
const poll = 10 * time.Millisecond

// Run makes the load that o describes and returns the results, also partial ones if ctx ends. Each
// second it writes a line to progress, which may be nil. The error concerns the setup or ctx;
// errors of single clients are in the report.
func Run(ctx context.Context, o Options, progress io.Writer) (*Report, error) {
	if err := o.Check(); err != nil {
		return nil, err
	}
	if o.Time == 0 && o.Producers > 0 && o.PMessages == 0 {
		return nil, errEndless("pmessages")
	}
	if o.Time == 0 && o.Producers == 0 && o.CMessages == 0 {
		return nil, errEndless("cmessages")
	}
	if err := declare(ctx, &o); err != nil {
		return nil, fmt.Errorf("declare: %w", err)
	}
	var t *tracker
	if o.Verify {
		t = newTracker(o.Producers, o.Queues, now())
	}
	report, err := runPhase(ctx, &o, phase{progress: progress, tracker: t})
	if report != nil && t != nil {
		report.Verify = t.result(o.queueOfProducer())
		if missing := report.Verify.Lost; missing > 0 {
			left, countErr := leftover(ctx, &o, missing)
			report.Verify.Left = min(left, missing)
			report.Verify.Lost -= report.Verify.Left
			report.keptLeft = report.Verify.Left > 0 && err == nil
			o.KeepQueues = o.KeepQueues || report.keptLeft
			err = errors.Join(err, countErr)
		}
	}
	return report, errors.Join(err, cleanUp(ctx, &o))
}

// cleanUp removes the topology, also when ctx has ended.
func cleanUp(ctx context.Context, o *Options) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), client.Timeout)
	defer cancel()
	if err := remove(ctx, o); err != nil {
		return fmt.Errorf("clean up: %w", err)
	}
	return nil
}

// queueOfProducer returns the function from a producer to its queue; nil if messages go to all
// queues.
func (o *Options) queueOfProducer() func(int) int {
	if o.everyQueue() {
		return nil
	}
	return func(producer int) int { return producer % o.Queues }
}

// A phase is a part of a run with its own clients.
type phase struct {
	progress io.Writer
	tracker  *tracker
	offset   int    // of the first client among the URIs
	expect   uint64 // deliveries after which it ends; 0: as many as the producers' messages
}

// A runner carries out one phase.
type runner struct {
	phase
	o         *Options
	producers []*producer
	consumers []*consumer
	received  atomic.Uint64
	server    string
	begun     int64 // when the first client began, or with producers the first of these
	idleErr   error
}

func runPhase(ctx context.Context, o *Options, p phase) (*Report, error) {
	r := &runner{phase: p, o: o}
	if err := r.connect(ctx); err != nil {
		r.drop()
		return nil, err
	}
	m := newMeter(o) // before the start, because it searches all processes
	report := &Report{Server: r.server}
	r.start(ctx)
	m.restart()
	err := measure(ctx, o, r, m, r.progress, report, r.begun)
	r.finish(ctx)
	report.Errors = append(report.Errors, r.errors()...)
	return report, err
}

// connect connects all clients, which do not start yet.
func (r *runner) connect(ctx context.Context) error {
	names := r.o.names()
	share := func(i, clients int) (queues []string) {
		for _, q := range r.o.share(i, clients) {
			queues = append(queues, names[q])
		}
		return queues
	}
	dial := func(i int, name string) (*client.Conn, error) {
		uris := r.o.URIs
		c, err := client.Dial(ctx, uris[(r.offset+i)%len(uris)], name)
		if err == nil {
			r.server = c.Server
		}
		return c, err
	}
	for i := range r.o.Producers {
		c, err := dial(i, fmt.Sprintf("warrenperf-producer-%d", i+1))
		if err != nil {
			return err
		}
		p, err := newProducer(r.o, i, share(i, r.o.Producers), c, r.tracker)
		if err != nil {
			c.Drop()
			return err
		}
		r.producers = append(r.producers, p)
	}
	for i := range r.o.Consumers {
		c, err := dial(r.o.Producers+i, fmt.Sprintf("warrenperf-consumer-%d", i+1))
		if err != nil {
			return err
		}
		k, err := newConsumer(r.o, i, i%len(names), share(i, r.o.Consumers), c, r.tracker, &r.received)
		if err != nil {
			c.Drop()
			return err
		}
		r.consumers = append(r.consumers, k)
	}
	return nil
}

// drop closes the connections of clients that have not started.
func (r *runner) drop() {
	for _, p := range r.producers {
		p.conn.Drop()
	}
	for _, c := range r.consumers {
		c.conn.Drop()
	}
}

// start starts the clients, and spreads producers with a rate over one interval. Producers wait
// until all consumers have subscribed, because subscribing to thousands of queues takes much longer
// under load.
func (r *runner) start(ctx context.Context) {
	r.begun = now()
	for _, c := range r.consumers {
		c.start()
	}
	if len(r.producers) > 0 {
		r.await(ctx, 10*client.Timeout, func() bool {
			return !slices.ContainsFunc(r.consumers, func(c *consumer) bool { return !c.subscribed() })
		})
	}
	begin := now()
	if len(r.producers) > 0 {
		r.begun = begin
	}
	for i, p := range r.producers {
		var phase float64
		if r.o.Rate > 0 {
			phase = float64(i) / float64(len(r.producers)) / r.o.Rate * 1e9
		}
		p.start(begin + int64(phase))
	}
}

// A workload is a set of running clients.
type workload interface {
	take(into *sample) // moves their results to a sample
	recent() int64     // the time of the last confirm or delivery
	ended() bool       // all work is done, or cannot be finished
}

// measure waits for the end of a workload that began at a time, and fills in the report.
func measure(ctx context.Context, o *Options, r workload, m *meter, progress io.Writer, report *Report, beginStamp int64) error {
	begin := time.Now().Add(-since(beginStamp, now()))
	lastLine := begin
	warm := o.Warmup == 0
	var total, second sample
	ticker := time.NewTicker(poll)
	defer ticker.Stop()
	var err error
	for end := false; !end; {
		select {
		case <-ctx.Done():
			err, end = ctx.Err(), true
		case <-ticker.C:
		}
		at := time.Now()
		// Check first, so that the last sample includes the event that ended the run.
		end = end || r.ended() || warm && o.Time > 0 && at.Sub(begin) >= o.Time
		if over := at.Sub(lastLine); over >= time.Second || end {
			second.reset()
			r.take(&second)
			total.merge(&second)
			if progress != nil && over >= time.Second {
				progressLine(progress, at.Sub(begin), &second, over)
			}
			lastLine = at
		}
		if !warm && at.Sub(begin) >= o.Warmup {
			r.take(&second)
			total.reset()
			warm, begin, beginStamp, lastLine = true, at, now(), at
			m.restart()
		}
	}
	elapsed := time.Since(begin)
	if last := r.recent(); err == nil && r.ended() && last > beginStamp {
		elapsed = since(beginStamp, last)
	}
	report.fill(&total, elapsed, o.Size)
	report.CPU, report.Resident = m.read(), m.resident()
	return err
}

// take moves the results of all clients to a sample.
func (r *runner) take(into *sample) {
	for _, p := range r.producers {
		p.take(into)
	}
	for _, c := range r.consumers {
		c.take(into)
	}
}

// recent returns the time of the last confirm or delivery.
func (r *runner) recent() (last int64) {
	for _, p := range r.producers {
		last = max(last, p.recent())
	}
	for _, c := range r.consumers {
		last = max(last, c.recent())
	}
	return last
}

// ended reports whether all work is done, or cannot be finished.
func (r *runner) ended() bool {
	for _, p := range r.producers {
		if !p.done() {
			return false
		}
	}
	if len(r.consumers) == 0 {
		return true
	}
	ended := true
	for _, c := range r.consumers {
		ended = ended && c.done()
	}
	if ended || r.o.CMessages > 0 {
		return ended
	}
	if len(r.producers) == 0 && r.expect == 0 {
		return false
	}
	return r.drained()
}

// drained reports whether the consumers have received everything, or no longer receive anything.
func (r *runner) drained() bool {
	expect := r.expect
	for _, p := range r.producers {
		expect += p.reached() * uint64(r.o.copies())
	}
	if r.received.Load() >= expect && !r.missing() {
		return true
	}
	quiet := since(max(r.recent(), r.begun), now())
	if quiet > r.o.IdleTimeout {
		r.idleErr = fmt.Errorf("no message came for %s, %d of %d were received", r.o.IdleTimeout, r.received.Load(), expect)
		return true
	}
	return false
}

// missing reports whether a confirmed message has not arrived. Counts do not show that if there are
// duplicates.
func (r *runner) missing() bool {
	return r.tracker != nil && r.tracker.result(r.o.queueOfProducer()).Lost > 0
}

// finish stops all clients: first the producers, so that outstanding messages are confirmed; with
// Verify, it waits for these messages before it stops the consumers.
func (r *runner) finish(ctx context.Context) {
	for _, p := range r.producers {
		p.pause()
	}
	r.await(ctx, r.o.Shutdown, func() bool {
		for _, p := range r.producers {
			if !p.idle() {
				return false
			}
		}
		return true
	})
	if r.tracker != nil && len(r.consumers) > 0 && r.o.CMessages == 0 {
		r.await(ctx, 0, r.drained)
	}
	for _, p := range r.producers {
		p.close(r.o.Shutdown)
	}
	for _, c := range r.consumers {
		c.interrupt()
	}
	for _, c := range r.consumers {
		select {
		case <-c.ended:
		case <-time.After(2 * r.o.Shutdown):
			c.conn.Drop()
			<-c.ended
		}
	}
}

// await waits for a condition until ctx ends or the limit is over; 0: no limit.
func (r *runner) await(ctx context.Context, most time.Duration, done func() bool) {
	deadline := time.Now().Add(most)
	ticker := time.NewTicker(poll)
	defer ticker.Stop()
	for !done() && ctx.Err() == nil && (most == 0 || time.Now().Before(deadline)) {
		select {
		case <-ticker.C:
		case <-ctx.Done():
		}
	}
}

// errors returns the errors of single clients.
func (r *runner) errors() (texts []string) {
	for _, p := range r.producers {
		if err := p.failure(); err != nil {
			texts = append(texts, err.Error())
		}
	}
	for _, c := range r.consumers {
		if err := c.failure(); err != nil {
			texts = append(texts, err.Error())
		}
	}
	if r.idleErr != nil {
		texts = append(texts, r.idleErr.Error())
	}
	return texts
}
