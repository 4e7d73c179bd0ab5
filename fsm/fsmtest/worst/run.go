package worst

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"warren/fsm"
	"warren/fsm/command"
	"warren/fsm/fsmtest"
	"warren/fsm/limit"
	"warren/fsm/meter"
	"warren/fsm/quota"
)

// A sample is the measurement of one log entry.
type sample struct {
	step      int
	time      time.Duration
	allocated int64
	cost      meter.Cost
}

// An outcome is the measurement of a genome.
type outcome struct {
	entries       []sample
	commands      []int // that each step has proposed
	heap, counted int64 // at the end, with all messages on disk
}

// A runner applies a genome to a new machine, as one node and its leader would.
type runner struct {
	outcome
	m       *fsm.Machine
	records *fsmtest.Records
	out     fsm.Output
	left    meter.Cost // until the run is cut short

	index, epoch, batch uint64
	now                 int64
}

const (
	maxBatch = 256 << 10 // as in package proposer
	maxTicks = 200       // after a batch, so that endless background work ends
	// A run with a scale of 1 may use so much, in each step and in all.
	bytesPerScale, costPerScale = 512, 40 * meter.Message
	// runaway is the time after which an entry counts as endless.
	runaway = 2 * time.Minute
)

// conditions are the same for all runs that are compared.
type conditions struct {
	scale  int
	limits bool // false: those on the shape and cost of commands are at their maximum
	weigh  bool // measure the heap
}

// run measures a genome. It panics with the genome if the machine fails or an entry does not end.
func run(g genome, c conditions) outcome {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	// The collector runs between genomes, so that it adds to no entry.
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	if readMetric("/memory/classes/heap/objects:bytes") > 32<<20 {
		runtime.GC()
	}
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(2 << 30))
	text := g.String()
	defer time.AfterFunc(runaway, func() { panic("this genome does not end:\n" + text) }).Stop()
	defer func() {
		if p := recover(); p != nil {
			panic(fmt.Sprintf("%v\nin this genome:\n%s", p, text))
		}
	}()

	r := &runner{records: new(fsmtest.Records), now: 1 << 40, left: meter.Cost(c.scale) * costPerScale}
	r.m = fsm.New(r.records)
	// A node's output has grown long ago.
	r.out.Results, r.out.Effects = make([]command.Result, 0, min(c.scale, 1<<15)), make([]command.Effect, 0, min(c.scale, 1<<15))
	r.open()
	setup := command.AppendToBatch(r.newBatch(), &command.VHostPut{Name: vhost})
	for _, d := range limit.All {
		if !c.limits && d.Unit != "MiB" {
			setup = command.AppendToBatch(setup, &command.GlobalParameterPut{Name: d.Name, Value: strconv.FormatInt(d.Max, 10)})
		}
	}
	r.apply(setup)
	r.entries = nil
	for _, s := range g {
		if r.commands = append(r.commands, 0); r.left > 0 {
			s.room, s.values, s.machine = c.scale*bytesPerScale, nil, r.m
			r.step(s)
			s.values, s.machine = nil, nil
		}
	}
	if c.weigh {
		r.weigh()
	}
	return r.outcome
}

func (r *runner) step(s *step) {
	switch s.kind {
	case "wait":
		r.now += s.wait()
		r.apply(unnumbered(&command.Tick{}))
	case "snapshot":
		r.snapshot()
	case "end-epoch":
		r.open()
	default:
		for s.i = 0; s.i < s.repeats() && s.room > 0 && r.left > 0; {
			b, first := r.newBatch(), s.i
			for ; s.i < s.repeats() && s.room > 0 && len(b) < maxBatch && (s.i == first || s.pause() == 0); s.i++ {
				before := len(b)
				if s.i == first || s.genes["conn"] == "{i}" {
					b = command.AppendOrigin(b, command.Origin{VHost: vhost, Lane: uint64(s.i)})
				}
				for _, c := range kinds[s.kind](s) {
					b = command.AppendToBatch(b, c)
				}
				s.room -= len(b) - before
				r.commands[len(r.commands)-1]++
			}
			r.now += s.pause()
			r.apply(b)
		}
	}
}

func unnumbered(c command.Command) []byte {
	return command.AppendToBatch(command.NewBatch(nil, 0, 0), c)
}

// open begins an epoch, and so ends the last one.
func (r *runner) open() {
	r.epoch, r.batch = r.index+1, 0
	r.apply(unnumbered(&command.EpochOpen{Node: "n", Name: "n", Nonce: r.epoch}))
}

func (r *runner) newBatch() []byte {
	r.batch++
	return command.NewBatch(nil, r.epoch, r.batch)
}

// apply measures a batch, and the ticks that continue its work.
func (r *runner) apply(batch []byte) {
	for range maxTicks {
		r.index++
		command.Stamp(batch, r.now, r.epoch)
		allocated, began := readMetric("/gc/heap/allocs:bytes"), threadTime()
		if err := r.m.Apply(fsm.Meta{Index: r.index, Term: 1}, batch, &r.out); err != nil {
			panic(err)
		}
		s := sample{len(r.commands) - 1, threadTime() - began, readMetric("/gc/heap/allocs:bytes") - allocated, r.out.Cost}
		r.entries, r.left = append(r.entries, s), r.left-s.cost
		if !r.out.AnyDue || r.out.Due > r.now || r.left <= 0 {
			return
		}
		batch = unnumbered(&command.Tick{})
	}
}

// snapshot moves all messages to the disk.
func (r *runner) snapshot() {
	s := r.m.Capture()
	defer s.Release()
	if err := s.Save(&fsmtest.Saved{Records: r.records}); err != nil {
		panic(err)
	}
	for !r.m.Stored(s) {
	}
	r.m.Evict()
}

// weigh compares the machine's heap with what it counts. Nodes bound the waiting commands, and the
// messages that no snapshot has stored. Users belong to no vhost, and only administrators add them.
func (r *runner) weigh() {
	if r.out.AnyDue && r.out.Due <= r.now || r.m.Unsaved() > 64<<20 || !r.m.Access().Empty() {
		return
	}
	// The machine's scratch refers to the entry of the last publish.
	last := &command.Publish{VHost: []byte(vhost), Properties: []byte{0, 0}}
	commit := &command.Commit{VHost: vhost, Commands: command.AppendCommand(nil, last)}
	r.apply(command.AppendToBatch(command.AppendToBatch(r.newBatch(), last), commit))
	r.snapshot()
	all := r.m.Totals()
	r.counted = r.m.CountedMemory() + quota.Channel*int64(all.Channels+all.Connections) // nodes count these
	r.out = fsm.Output{}
	with := liveHeap()
	r.m = nil
	r.heap = with - liveHeap()
}

func liveHeap() int64 {
	runtime.GC()
	return readMetric("/gc/heap/live:bytes")
}

func readMetric(name string) int64 {
	s := [1]metrics.Sample{{Name: name}}
	metrics.Read(s[:])
	return int64(s[0].Value.Uint64())
}

// threadTime returns the processor time of this thread, to which other processes add little.
func threadTime() time.Duration {
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &t); err != nil {
		panic(err)
	}
	return time.Duration(t.Nano())
}
