// Package suite compares brokers: it runs the same workloads on each of them, several times, and
// computes the ratios of the results.
package suite

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"warren/cmd/warrenperf/internal/client"
	"warren/cmd/warrenperf/internal/load"
	"warren/cmd/warrenperf/internal/proc"
)

// A Figure is one number of a row, with the goal for its ratio to the peer's.
type Figure struct {
	Name  string
	Unit  string
	Goal  float64 // of value / peer's value; 0: none
	Lower bool    // lower is better: the goal is an upper bound

	plusCommit bool // the goal is the peer's value plus Plan.Commit
}

// met reports whether a ratio reaches the goal.
func (f Figure) met(ratio float64) bool {
	if f.Lower {
		return ratio <= f.Goal
	}
	return ratio >= f.Goal
}

// goal describes the goal.
func (f Figure) goal() string {
	switch {
	case f.Goal == 0:
		return ""
	case f.Lower:
		return fmt.Sprintf("≤ %.4g", f.Goal)
	}
	return fmt.Sprintf("≥ %.4g", f.Goal)
}

// A Setup describes the target and the duration of a row.
type Setup struct {
	URIs     []client.Endpoint
	Time     time.Duration
	Warmup   time.Duration
	Messages uint64 // of the backlog
	Settle   time.Duration
	Progress io.Writer // nil: none
}

// A Row is one workload. It returns one value for each of its figures.
type Row struct {
	Name    string
	About   string
	Figures []Figure
	once    bool // a second run would tell nothing new
	run     func(ctx context.Context, s Setup) ([]float64, error)
}

// The row that is compared with Raft's ceiling, and the size of its messages.
const (
	largeRow  = "16k"
	largeSize = 16 << 10
)

const (
	perSecond = "msg/s"
	millis    = "ms"
	cores     = "cores"
)

// Rows returns all rows in order. Queues are quorum queues, and messages are persistent and
// confirmed. Calls use transient queues.
func Rows() []Row {
	return []Row{
		idle(),
		throughput("16b", "16 B, one queue, 2 producers, 2 consumers", 8, 1, 2, 2, 16),
		throughput("1k", "1 KiB, one queue, 2 producers, 2 consumers", 5, 1, 2, 2, 1<<10),
		throughput(largeRow, "16 KiB, one queue, 2 producers, 2 consumers", 1.3, 1, 2, 2, largeSize),
		throughput("queues", "1 KiB, four queues, 4 producers, 4 consumers", 5, 4, 4, 4, 1<<10),
		fanOut(),
		backlog(),
		light(100, 1, 0.7),
		light(1000, 1, 0.5),
		light(5000, 1, 0.5),
		light(1000, 50, 0.5),
		light(5000, 50, 0.5),
		calls("rpc", "calls, exclusive reply queue", false),
		calls("rpc-direct", "calls, direct reply-to", true),
		declarations(),
		memory(),
	}
}

// Choose returns the rows with these names, or all rows.
func Choose(names []string) ([]Row, error) {
	all := Rows()
	if len(names) == 0 {
		return all, nil
	}
	var rows []Row
	for _, name := range names {
		i := slices.IndexFunc(all, func(r Row) bool { return r.Name == name })
		if i < 0 {
			return nil, fmt.Errorf("there is no row %q", name)
		}
		rows = append(rows, all[i])
	}
	return rows, nil
}

// options returns the common options: a window of 1,000, and one ack for each 100 messages.
func (s Setup) options() load.Options {
	return load.Options{
		URIs: s.URIs, Queues: 1, QueuePattern: "warrenperf-suite-%d", Quorum: true, Persistent: true,
		Size: 1 << 10, Confirm: 1000, QoS: 2000, MultiAck: 100,
		Time: s.Time, Warmup: s.Warmup, IdleTimeout: 20 * time.Second, Shutdown: 20 * time.Second,
	}
}

func throughput(name, about string, goal float64, queues, producers, consumers, size int) Row {
	return Row{
		Name: name, About: about,
		Figures: []Figure{{Name: about, Unit: perSecond, Goal: goal}},
		run: func(ctx context.Context, s Setup) ([]float64, error) {
			o := s.options()
			o.Queues, o.Producers, o.Consumers, o.Size = queues, producers, consumers, size
			r, err := measure(ctx, o, s.Progress)
			if err != nil {
				return nil, err
			}
			return []float64{r.Acked}, nil
		},
	}
}

func measure(ctx context.Context, o load.Options, progress io.Writer) (*load.Report, error) {
	r, err := load.Run(ctx, o, progress)
	if err != nil {
		return nil, err
	}
	return r, r.Failed()
}

func fanOut() Row {
	const about = "256 B, fan-out to 5 queues, deliveries"
	return Row{
		Name: "fanout", About: about,
		Figures: []Figure{{Name: about, Unit: perSecond, Goal: 8}},
		run: func(ctx context.Context, s Setup) ([]float64, error) {
			o := s.options()
			o.Exchange, o.Type, o.Queues = "warrenperf-suite", "fanout", 5
			o.Producers, o.Consumers, o.Size = 2, 5, 256
			r, err := measure(ctx, o, s.Progress)
			if err != nil {
				return nil, err
			}
			return []float64{r.Acked}, nil
		},
	}
}

func backlog() Row {
	return Row{
		Name: "backlog", About: "1 KiB, fill a queue, then drain it",
		Figures: []Figure{
			{Name: "backlog of 1 KiB: fill", Unit: perSecond, Goal: 6},
			{Name: "backlog of 1 KiB: drain", Unit: perSecond, Goal: 6},
		},
		run: func(ctx context.Context, s Setup) ([]float64, error) {
			o := s.options()
			o.Producers, o.Consumers, o.Verify = 2, 2, true
			b, err := load.Backlog(ctx, o, s.Messages, s.Progress, nil)
			if err != nil {
				return nil, err
			}
			if err := b.Failed(); err != nil {
				return nil, err
			}
			return []float64{b.Fill.Confirmed, b.Drain.Acked}, nil
		},
	}
}

// light is what a broker does most of its life: so many messages a second, from a few or many
// producers, to one consumer.
func light(rate float64, producers int, cpu float64) Row {
	about := fmt.Sprintf("%.0f msg/s of 256 B, %d producers", rate, producers)
	if producers == 1 {
		about = strings.TrimSuffix(about, "s")
	}
	return Row{
		Name: fmt.Sprintf("light-%.0f-%d", rate, producers), About: about + ": CPU and latencies",
		Figures: []Figure{
			{Name: about + ": CPU", Unit: cores, Goal: cpu, Lower: true},
			{Name: about + ": confirm p50", Unit: millis, Goal: 1, Lower: true},
			{Name: about + ": confirm p99", Unit: millis, Goal: 1, Lower: true},
			{Name: about + ": consumed", Unit: perSecond}, // a broker that falls behind uses less CPU
		},
		run: func(ctx context.Context, s Setup) ([]float64, error) {
			o := s.options()
			o.Producers, o.Consumers, o.Size = producers, 1, 256
			o.Confirm, o.QoS, o.MultiAck = 100, 0, 1
			o.Rate = rate / float64(producers)
			r, err := measure(ctx, o, s.Progress)
			if err != nil {
				return nil, err
			}
			if r.Confirm == nil {
				return nil, errNothing
			}
			if len(r.CPU.PIDs) == 0 {
				return nil, errNoProcess
			}
			return []float64{r.CPU.Servers, ms(r.Confirm.P50), ms(r.Confirm.P99), r.Acked}, nil
		},
	}
}

// idle is the CPU that the brokers take without clients.
func idle() Row {
	const about = "idle, all nodes together: CPU"
	return Row{
		Name: "idle", About: about,
		Figures: []Figure{{Name: about, Unit: cores, Goal: 1, Lower: true}},
		run: func(ctx context.Context, s Setup) ([]float64, error) {
			pids, err := s.processes()
			if err != nil {
				return nil, err
			}
			used := func() (sum time.Duration, err error) {
				for _, pid := range pids {
					t, e := proc.CPU(pid)
					sum, err = sum+t, errors.Join(err, e)
				}
				return sum, err
			}
			if err := pause(ctx, s.Warmup); err != nil {
				return nil, err
			}
			from, begun := time.Now(), time.Duration(0)
			if begun, err = used(); err != nil {
				return nil, err
			}
			// The kernel counts in ticks of 10 ms, and an idle node uses less than one a second.
			if err := pause(ctx, 3*s.Time); err != nil {
				return nil, err
			}
			ended, err := used()
			return []float64{(ended - begun).Seconds() / time.Since(from).Seconds()}, err
		},
	}
}

func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

var errNoProcess = errors.New("no process of this machine is seen that listens on the addresses")

// processes returns the brokers' processes.
func (s Setup) processes() ([]int, error) {
	var addrs []string
	for _, u := range s.URIs {
		addrs = append(addrs, u.Addr())
	}
	pids := proc.Listeners(addrs)
	if len(pids) == 0 {
		return nil, fmt.Errorf("%w: %v", errNoProcess, addrs)
	}
	return pids, nil
}

var errNothing = fmt.Errorf("no message came")

func ms(d load.Millis) float64 { return time.Duration(d).Seconds() * 1e3 }

func calls(name, about string, direct bool) Row {
	return Row{
		Name: name, About: about,
		Figures: []Figure{{Name: about + ": p50", Unit: millis, Lower: true, plusCommit: true}},
		run: func(ctx context.Context, s Setup) ([]float64, error) {
			o := load.RPCOptions{Options: s.options(), Clients: 1, Servers: 1, DirectReplyTo: direct}
			o.Quorum, o.Persistent, o.Size, o.QoS = false, false, 16, 0
			r, err := load.RPC(ctx, o, s.Progress)
			if err != nil {
				return nil, err
			}
			if err := r.Failed(); err != nil {
				return nil, err
			}
			if r.RoundTrip == nil {
				return nil, errNothing
			}
			return []float64{ms(r.RoundTrip.P50)}, nil
		},
	}
}

func declarations() Row {
	const about = "queue declarations, one connection"
	return Row{
		Name: "declare", About: about,
		Figures: []Figure{{Name: about, Unit: "1/s", Goal: 20}},
		run: func(ctx context.Context, s Setup) ([]float64, error) {
			o := s.options()
			o.Producers, o.QueuePattern = 1, "warrenperf-suite-declare-%d"
			r, err := load.Declarations(ctx, o)
			if err != nil {
				return nil, err
			}
			return []float64{r.Rate}, r.Failed()
		},
	}
}

// memory measures the brokers' processes after the load of the earlier rows.
func memory() Row {
	const about = "resident memory a node, idle after load"
	return Row{
		Name: "memory", About: about, once: true,
		Figures: []Figure{{Name: about, Unit: "MiB", Goal: 0.25, Lower: true}},
		run: func(ctx context.Context, s Setup) ([]float64, error) {
			if err := pause(ctx, s.Settle); err != nil {
				return nil, err
			}
			pids, err := s.processes()
			if err != nil {
				return nil, err
			}
			var sum uint64
			for _, pid := range pids {
				b, err := proc.Resident(pid)
				if err != nil {
					return nil, err
				}
				sum += b
			}
			return []float64{float64(sum) / float64(len(pids)) / (1 << 20)}, nil
		},
	}
}
