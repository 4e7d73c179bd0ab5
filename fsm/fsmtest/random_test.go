package fsmtest

import (
	"bytes"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"

	"warren/fsm"
	"warren/fsm/command"
	"warren/fsm/meter"
)

var (
	seedFlag  = flag.Uint64("seed", 0, "run only this seed of the random tests")
	runsFlag  = flag.Int("runs", 60, "number of random runs")
	cutsFlag  = flag.Int("cuts", 25, "log entries between two snapshots of a random run, on average")
	stepsFlag = flag.Int("steps", 400, "log entries in a random run")
)

// What all runs together have covered; a single run may miss some of it.
var (
	unread atomic.Int64 // deliveries to clients of other nodes for which nothing was read
	reads  atomic.Int64 // of records
	loads  atomic.Int64 // of snapshots into machines whose messages leave memory
	held   atomic.Int64 // deliveries that MQTT clients found unsettled when they returned
	late   atomic.Int64 // results of commands that had waited
	sought atomic.Int64 // offsets of streams that were read from disk
	parked atomic.Int64 // messages that an overflowing index could not count
)

// TestRandom applies random entries, checks the invariants after each, and that a
// replica restored at any cut gives the same outputs and ends in the same state.
func TestRandom(t *testing.T) {
	first, runs := uint64(1), *runsFlag
	if *seedFlag != 0 {
		first, runs = *seedFlag, 1
	}
	t.Cleanup(func() {
		if runs <= 10 || *stepsFlag <= 200 {
			return
		}
		if unread.Load() == 0 {
			t.Error("every message that went to clients of other nodes was read")
		}
		if late.Load() == 0 {
			t.Error("no command waited")
		}
		if sought.Load() == 0 {
			t.Error("no stream was read from disk")
		}
		if parked.Load() == 0 {
			t.Error("no index overflowed")
		}
		if held.Load() == 0 {
			t.Error("no MQTT client found an unsettled delivery when it returned")
		}
		if reads.Load() < int64(runs) || loads.Load() < int64(runs) {
			t.Errorf("%d runs read %d records and loaded %d snapshots", runs, reads.Load(), loads.Load())
		}
	})
	for seed := first; seed < first+uint64(runs); seed++ {
		t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) {
			t.Parallel()
			if err := newRun(seed).all(*stepsFlag); err != nil {
				t.Fatalf("replay with -run TestRandom -seed %d: %v", seed, err)
			}
		})
	}
}

// A run is one random run: a machine, and replicas restored from it.
type run struct {
	seed     uint64
	g        *Generator
	cuts     *rand.Rand // when to take snapshots; apart from the generator's
	m        *fsm.Machine
	paged    *paged
	out      fsm.Output
	index    uint64
	term     uint64
	backlog  bool // the entry began with work that was due
	ordinals map[command.Owner]uint64
	clients  map[command.Owner]string // vhosts of the sessions that connections have
	failed   map[command.Owner]bool   // a publish on the channel was refused
	lanes    map[lane][]proposed      // commands without a result
	origins  map[command.Ref]lane
	replicas []*replica
	pending  []*pending
}

type lane struct {
	epoch uint64
	command.Origin
}

type proposed struct {
	ref command.Ref
	cmd command.Command
}

type replica struct {
	m   *fsm.Machine
	out fsm.Output
	cut uint64
}

// pending is a snapshot that was captured and is written some entries later, as
// a node does in the background.
type pending struct {
	s       *fsm.Snapshot
	due     uint64
	entries []entry // that came since the capture
}

type entry struct {
	meta  fsm.Meta
	batch []byte
}

func newRun(seed uint64) *run {
	r := &run{seed: seed, g: NewGenerator(seed), cuts: rand.New(rand.NewPCG(seed, 1)), m: fsm.New(nil), term: 1}
	r.paged = newPaged(seed)
	r.lanes, r.origins = make(map[lane][]proposed), make(map[command.Ref]lane)
	r.clients = make(map[command.Owner]string)
	r.ordinals, r.failed = make(map[command.Owner]uint64), make(map[command.Owner]bool)
	if seed%2 == 1 { // much work is left for later entries
		slice := [...]meter.Cost{3 * meter.Message, meter.Step, meter.Message}[seed/2%3]
		r.m.SetSlice(slice)
		r.paged.m.SetSlice(slice)
	}
	return r
}

func (r *run) all(steps int) error {
	for range steps {
		r.g.Machine = r.m
		if err := r.step(r.g.Next()); err != nil {
			return fmt.Errorf("entry %d: %w", r.index, err)
		}
	}
	if err := r.drain(); err != nil {
		return fmt.Errorf("entry %d: %w", r.index, err)
	}
	for _, other := range r.replicas {
		if err := sameState(r.m, other.m); err != nil {
			return fmt.Errorf("replica cut at %d: %w", other.cut, err)
		}
	}
	if err := sameState(r.m, r.paged.m); err != nil {
		return fmt.Errorf("paged machine: %w", err)
	}
	unread.Add(int64(r.paged.unread))
	parked.Add(int64(r.m.Seen().ParkedIndex))
	reads.Add(int64(r.paged.records.Reads))
	loads.Add(int64(r.paged.loads))
	if len(r.replicas) == 0 && steps > 200 {
		return fmt.Errorf("no replica was made")
	}
	return nil
}

// drain checks that ticks alone finish all work, so that no client hangs and an idle cluster rests.
func (r *run) drain() error {
	for ticks := 0; r.out.AnyDue && r.out.Due <= r.out.Now; ticks++ {
		if ticks == 20_000 {
			return fmt.Errorf("ticks do not finish the work: %+v", r.m.NextTurns(8))
		}
		if err := r.step(command.AppendToBatch(command.NewBatch(nil, 0, 0), &command.Tick{})); err != nil {
			return err
		}
	}
	return nil
}

func (r *run) step(batch []byte) error {
	r.index += 1 + uint64(r.cuts.IntN(2)) // Raft's own entries take indexes too
	if r.cuts.IntN(20) == 0 {
		r.term++
	}
	meta := fsm.Meta{Index: r.index, Term: r.term}
	due, anyDue := r.m.NextDue()
	if err := r.m.Apply(meta, batch, &r.out); err != nil {
		return err
	}
	r.backlog = anyDue && due <= r.out.Now
	r.g.Saw(&r.out)
	if err := r.checkOutput(batch); err != nil {
		return err
	}
	if err := CheckMachine(r.m, nil); err != nil {
		return err
	}
	if err := r.follow(meta, batch); err != nil {
		return err
	}
	if r.cuts.IntN(10) == 0 {
		if err := sameStreams(r.m, r.paged.m, streamQuery(r.cuts.IntN)); err != nil {
			return err
		}
	}
	return r.cut()
}

// checkOutput checks that effects stand in the order of their commands and that
// the ordinals of each channel are 1, 2, 3 ….
func (r *run) checkOutput(batch []byte) error {
	if err := r.propose(batch); err != nil {
		return err
	}
	r.followSession(nil, -1)
	effects := r.out.Effects
	for ; len(effects) > 0 && effects[0].Command < 0; effects = effects[1:] { // of time, not of a command
		if e := &effects[0]; e.Kind == command.EffectDeliver && e.Ordinal != 0 {
			if err := r.nextOrdinal(e.To, e.Ordinal); err != nil {
				return err
			}
		}
	}
	for i := range r.out.Results {
		cmd, err := r.answer(r.out.Refs[i])
		if err != nil {
			return err
		}
		r.forgetClosed(cmd, r.out.Refs[i].Epoch)
		r.followSession(cmd, i)
		if err := r.checkFailed(cmd, i); err != nil {
			return err
		}
		if get, ok := cmd.(*command.Get); ok && r.out.Results[i].Ordinal != 0 {
			owner := command.Owner{Epoch: r.out.Refs[i].Epoch, Channel: get.Channel}
			if err := r.nextOrdinal(owner, r.out.Results[i].Ordinal); err != nil {
				return err
			}
		}
		for ; len(effects) > 0 && effects[0].Command == i; effects = effects[1:] {
			e := &effects[0]
			if e.Kind != command.EffectDeliver || e.Ordinal == 0 {
				continue
			}
			if err := r.nextOrdinal(e.To, e.Ordinal); err != nil {
				return err
			}
		}
	}
	if len(effects) > 0 {
		return fmt.Errorf("%d effects belong to no command", len(effects))
	}
	return r.checkWaiting()
}

// propose adds the commands of an applied batch to their lanes.
func (r *run) propose(batch []byte) error {
	h, rest, err := command.ReadHeader(batch)
	if r.out.Verdict != fsm.Applied && r.out.Verdict != fsm.Unnumbered {
		return err
	}
	l := lane{epoch: h.Epoch}
	for i := 0; err == nil && i < h.Count; i++ {
		if command.AtOrigin(rest) {
			var vhost []byte
			vhost, l.Lane, rest, _ = command.NextOrigin(rest)
			l.VHost = string(vhost)
		}
		var kind command.Kind
		var payload []byte
		kind, payload, rest, _ = command.Next(rest)
		p := proposed{command.Ref{Epoch: h.Epoch, Batch: h.Number, Position: i}, command.New(kind)}
		r.lanes[l], r.origins[p.ref] = append(r.lanes[l], p), l
		err = command.Decode(payload, p.cmd)
	}
	return err
}

// answer returns the command that a result answers, which must be the first of its lane.
func (r *run) answer(ref command.Ref) (command.Command, error) {
	l, ok := r.origins[ref]
	if !ok || r.lanes[l][0].ref != ref {
		return nil, fmt.Errorf("command %v is answered twice, or out of order", ref)
	}
	if ref.Epoch != r.out.Header.Epoch || ref.Batch != r.out.Header.Number {
		late.Add(1)
	}
	cmd := r.lanes[l][0].cmd
	r.lanes[l] = r.lanes[l][1:]
	delete(r.origins, ref)
	return cmd, nil
}

// checkWaiting checks that the machine names exactly the commands without a result.
func (r *run) checkWaiting() error {
	for _, e := range append(r.m.Epochs(), r.m.Ended()...) {
		missing := 0
		for ref := range r.origins {
			if ref.Epoch == e.Epoch {
				missing++
			}
		}
		for _, w := range append(r.m.Waiting(e.Epoch), e.Dropped...) {
			for i := range w.Count {
				if _, ok := r.origins[command.Ref{Epoch: e.Epoch, Batch: w.Batch, Position: w.Position + i}]; !ok {
					return fmt.Errorf("answered commands of epoch %d wait: %+v", e.Epoch, w)
				}
			}
			missing -= w.Count
		}
		if missing != 0 {
			return fmt.Errorf("%d commands of epoch %d neither wait nor have a result", missing, e.Epoch)
		}
	}
	return nil
}

func (r *run) nextOrdinal(owner command.Owner, ordinal uint64) error {
	r.ordinals[owner]++
	if r.ordinals[owner] != ordinal {
		return fmt.Errorf("channel %v gets ordinal %d and not %d", owner, ordinal, r.ordinals[owner])
	}
	return nil
}

// checkFailed checks that command i has no effect if it publishes or settles on a failed channel.
func (r *run) checkFailed(cmd command.Command, i int) error {
	owner := command.Owner{Epoch: r.out.Refs[i].Epoch}
	refused := r.out.Results[i].Err != nil
	switch c := cmd.(type) {
	case *command.Publish:
		if owner.Channel = c.Channel; r.failed[owner] && !refused {
			return fmt.Errorf("a publish took effect on channel %v, which has failed", owner)
		}
		if refused && c.Number != 0 && owner.Epoch != 0 {
			r.failed[owner] = true
		}
	case *command.Settle:
		owner.Channel = c.Channel
	default:
		return nil
	}
	if r.seed%2 == 0 && !r.backlog && // otherwise effects of turns may follow the result
		r.failed[owner] && slices.ContainsFunc(r.out.Effects, func(e command.Effect) bool {
		return e.Command == i && e.Kind != command.EffectStream && e.Kind != command.EffectOverdue
	}) {
		return fmt.Errorf("a command has effects on channel %v, which has failed", owner)
	}
	return nil
}

// forgetClosed resets the model of channels that a command closes.
func (r *run) forgetClosed(cmd command.Command, epoch uint64) {
	var closes func(command.Owner) bool
	switch c := cmd.(type) {
	case *command.ChannelClose:
		closes = func(o command.Owner) bool { return o.Channel == c.Channel }
	case *command.ConnectionClose:
		closes = func(o command.Owner) bool { return o.Conn == c.Conn }
	case *command.SessionClose:
		closes = func(o command.Owner) bool { return o.Conn == c.Conn }
	default:
		return
	}
	closed := func(o command.Owner) bool { return o.Epoch == epoch && closes(o) }
	maps.DeleteFunc(r.clients, func(o command.Owner, _ string) bool { return closed(o) })
	maps.DeleteFunc(r.ordinals, func(o command.Owner, _ uint64) bool { return closed(o) })
	maps.DeleteFunc(r.failed, func(o command.Owner, _ bool) bool { return closed(o) })
}

// followSession updates the model of channels after command i, which can open or end sessions.
func (r *run) followSession(cmd command.Command, i int) {
	ended := func(conn command.Owner) {
		delete(r.clients, conn)
		maps.DeleteFunc(r.ordinals, func(o command.Owner, _ uint64) bool { return o.Epoch == conn.Epoch && o.Conn == conn.Conn })
	}
	for _, e := range r.out.Effects {
		switch {
		case e.Command != i:
		case e.Kind == command.EffectSessionTaken:
			ended(e.To)
		case e.Kind == command.EffectVHostDeleted:
			for conn, vhost := range maps.Clone(r.clients) {
				if vhost == e.Tag {
					ended(conn)
				}
			}
		}
	}
	if i < 0 {
		return
	}
	if c, ok := cmd.(*command.SessionOpen); ok && r.out.Results[i].Err == nil && !r.out.Results[i].Rejected {
		r.clients[command.Owner{Epoch: r.out.Refs[i].Epoch, Channel: command.Channel{Conn: c.Conn}}] = c.VHost
	}
	if s := r.out.Results[i].Session; s != nil {
		for _, ch := range s.Channels {
			owner := command.Owner{Epoch: r.out.Refs[i].Epoch, Channel: command.Channel{Conn: s.Conn, Number: ch.Number}}
			r.ordinals[owner] = ch.Ordinal
			all, _ := r.m.Unsettled(owner, 0, 100) // none is on disk
			held.Add(int64(len(all)))
		}
	}
}

// follow applies the entry to all replicas and compares the outputs.
func (r *run) follow(meta fsm.Meta, batch []byte) error {
	want := Format(&r.out)
	if err := r.paged.apply(meta, batch, want, r.out.Effects); err != nil {
		return err
	}
	if r.out.Cost != r.paged.out.Cost {
		return fmt.Errorf("the entry costs the paged machine %d and not %d", r.paged.out.Cost, r.out.Cost)
	}
	if r.m.Hash() != r.paged.m.Hash() {
		return fmt.Errorf("the paged machine has another hash")
	}
	if err := sameUsage(r.m, r.paged.m); err != nil {
		return fmt.Errorf("paged machine: %w", err)
	}
	for _, other := range r.replicas {
		if err := other.m.Apply(meta, batch, &other.out); err != nil {
			return err
		}
		if got := Format(&other.out); got != want {
			return fmt.Errorf("replica cut at %d gives\n%s\nand not\n%s", other.cut, got, want)
		}
		if other.out.Cost != r.out.Cost {
			return fmt.Errorf("the entry costs the replica cut at %d %d and not %d", other.cut, other.out.Cost, r.out.Cost)
		}
		if other.m.Hash() != r.m.Hash() {
			return fmt.Errorf("replica cut at %d has another hash", other.cut)
		}
		if err := sameUsage(r.m, other.m); err != nil {
			return fmt.Errorf("replica cut at %d: %w", other.cut, err)
		}
	}
	for _, p := range r.pending {
		p.entries = append(p.entries, entry{meta, batch})
	}
	return nil
}

// cut captures a snapshot at random moments, and writes it some entries later.
func (r *run) cut() error {
	if r.cuts.IntN(*cutsFlag) == 0 {
		r.pending = append(r.pending, &pending{s: r.m.Capture(), due: r.index + uint64(r.cuts.IntN(30))})
	}
	var left []*pending
	for _, p := range r.pending {
		if p.due > r.index {
			left = append(left, p)
			continue
		}
		if err := r.revive(p); err != nil {
			return fmt.Errorf("snapshot of entry %d: %w", p.s.Index(), err)
		}
	}
	r.pending = left
	return nil
}

// revive restores a replica from a pending snapshot and applies the later entries.
func (r *run) revive(p *pending) error {
	var b bytes.Buffer
	if _, err := p.s.WriteTo(&b); err != nil {
		return err
	}
	other := &replica{m: fsm.New(nil), cut: p.s.Index()}
	p.s.Release()
	other.m.SetSlice(r.m.Slice())
	if err := other.m.Restore(&b); err != nil {
		return err
	}
	for _, e := range p.entries {
		if err := other.m.Apply(e.meta, e.batch, &other.out); err != nil {
			return err
		}
	}
	if err := sameState(r.m, other.m); err != nil {
		return err
	}
	r.replicas = append(r.replicas, other)
	if len(r.replicas) > 4 {
		r.replicas = r.replicas[1:]
	}
	return CheckMachine(other.m, nil)
}

// sameUsage compares the counts of the vhosts. They decide what fits, and no snapshot holds them.
func sameUsage(a, b *fsm.Machine) error {
	for _, vhost := range a.VHosts() {
		want, got := a.Usage(vhost), b.Usage(vhost)
		if got.Topology != want.Topology || got.Messages != want.Messages || got.Index != want.Index {
			return fmt.Errorf("vhost %q uses %+v and not %+v", vhost, got, want)
		}
	}
	return nil
}

func sameState(a, b *fsm.Machine) error {
	// StateHash covers only what snapshots hold. Views also show what they omit.
	if a.Hash() == b.Hash() && a.StateHash() == b.StateHash() && Dump(a) == Dump(b) {
		return nil
	}
	return fmt.Errorf("is in another state:\n%s\nand not\n%s", Dump(b), Dump(a))
}
