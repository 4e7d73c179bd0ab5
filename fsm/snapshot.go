package fsm

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"warren/fsm/command"
	"warren/fsm/internal/encoding"
	"warren/fsm/internal/sorted"
	"warren/fsm/queue"
	"warren/fsm/vhost"
)

// A snapshot begins with one of two words, and the version of its format: see format.go.
const (
	snapshotMagic   = "WARRENFS"
	recordsMagic    = "WARRENFR"
	snapshotVersion = 2
)

// Errors of Restore and Load, besides those for damaged snapshots.
var (
	ErrNotSnapshot     = errors.New("not a state machine snapshot")
	ErrSnapshotVersion = errors.New("snapshot of an unknown version")
)

// A Snapshot is the state of a machine at one moment. Another goroutine may use it while the
// machine goes on.
type Snapshot struct {
	index    uint64
	records  command.Records
	meta     *encoding.Writer // a draft of all but messages, deliveries and sections
	lines    *encoding.Writer // the consumers that wait for messages
	vhosts   *vhost.Captured
	live     map[*queue.Queue]struct{} // vhosts.Live, once holds are written
	holds    []queue.Ledger            // of the channels that are not idle
	idle     []int                     // the numbers of idle channels before each of them, and after the last
	sections []*encoding.Writer        // see captureSections
	aged     bool                      // see Machine.Stored
	lanes    []capturedLane
	changes  []queue.Change
}

// Capture returns the present state. Its cost depends on the number of queues, bindings, consumers
// and channels, not of messages: their chunks are shared, and copied when they change. It encodes
// only what may change, and leaves declarations to the goroutine that writes the snapshot.
func (m *Machine) Capture() *Snapshot {
	m.shared.Store.Freeze()
	return m.capture()
}

func (m *Machine) capture() *Snapshot {
	s := &Snapshot{index: m.shared.Index, records: m.records}
	s.meta, s.lines = encoding.NewDraft(), encoding.NewDraft()
	s.holds, s.idle = make([]queue.Ledger, 0, m.holds+m.holds/8), []int{0}
	m.writeMachine(s.meta)
	s.vhosts = vhost.Capture(s.meta, m.sortedVHosts())
	m.writeChannels(s.meta, s)
	s.lines.Uint(0)
	m.holds = len(s.holds)
	s.sections, s.lanes = m.captureSections(), m.turns.captureLanes()
	return s
}

// Index returns the index of the last entry that is in the snapshot.
func (s *Snapshot) Index() uint64 { return s.index }

// Release frees the memory of the snapshot, which must not be used afterwards.
func (s *Snapshot) Release() { *s = Snapshot{index: s.index} }

// WriteTo writes the snapshot with all messages, for Restore. Equal states give equal bytes,
// wherever the messages are.
func (s *Snapshot) WriteTo(w io.Writer) (int64, error) {
	out := encoding.NewWriter(w)
	s.write(out)
	n, err := out.Close()
	if err != nil {
		return n, fmt.Errorf("write snapshot: %w", err)
	}
	return n, nil
}

func (s *Snapshot) write(w *encoding.Writer) {
	w.Raw([]byte(snapshotMagic))
	w.Byte(snapshotVersion)
	w.Copy(s.meta)
	w.Copy(s.lines)
	for _, q := range s.vhosts.Queues {
		q.Write(w, s.records)
	}
	s.writeHolds(w)
	s.writeSections(w)
}

func (s *Snapshot) writeHolds(w *encoding.Writer) {
	live := s.vhosts.Live()
	s.live = make(map[*queue.Queue]struct{}, len(live))
	for _, q := range live {
		s.live[q] = struct{}{}
	}
	for i, idle := range s.idle {
		for range idle {
			queue.Ledger{}.Write(w, s.has)
		}
		if i < len(s.holds) {
			s.holds[i].Write(w, s.has)
		}
	}
}

// has reports whether a queue existed at the capture.
func (s *Snapshot) has(q *queue.Queue) bool {
	_, ok := s.live[q]
	return ok
}

// Save writes the snapshot with references to records, for Load, and stores the messages that have
// no record yet. Call Machine.Stored or Machine.Abandon afterwards, after an error too.
func (s *Snapshot) Save(w command.RecordWriter) error {
	out := encoding.NewWriter(w)
	out.Raw([]byte(recordsMagic))
	out.Byte(snapshotVersion)
	out.Copy(s.meta)
	out.Copy(s.lines)
	recordSize := queue.RecordSize(s.vhosts.Queues)
	for _, q := range s.vhosts.Queues {
		s.changes = q.Save(out, w, recordSize, s.changes)
	}
	s.writeHolds(out)
	s.writeSections(out)
	if _, err := out.Close(); err != nil {
		return fmt.Errorf("save snapshot: %w", err)
	}
	return nil
}

// Stored reports that the result of Save is safe on disk: the messages may leave memory. It does a
// slice of the work. Call it until it returns true; entries may be applied between the calls.
func (m *Machine) Stored(s *Snapshot) (done bool) {
	store := m.shared.Store
	if s.aged = s.aged || store.Age(); !s.aged {
		return false
	}
	store.Stored(s.nextChanges())
	store.Trim()
	return len(s.changes) == 0
}

// Abandon reports that the result of Save was not kept. Call it like Stored.
func (m *Machine) Abandon(s *Snapshot) (done bool) {
	m.shared.Store.Abandon(s.nextChanges())
	return len(s.changes) == 0
}

func (s *Snapshot) nextChanges() []queue.Change {
	next := s.changes[:min(len(s.changes), queue.EvictSlice)]
	s.changes = s.changes[len(next):]
	return next
}

// StateHash returns a checksum of the state: of its snapshot with all messages, which takes as long
// to compute. It is 0 if a message cannot be read from disk.
func (m *Machine) StateHash() uint64 {
	h, err := m.capture().StateHash()
	if err != nil {
		return 0
	}
	return h
}

// StateHash is Machine.StateHash of the captured state. It returns an error if a message cannot be
// read, for example because its file was removed in the meantime.
func (s *Snapshot) StateHash() (uint64, error) {
	w := encoding.NewWriter(io.Discard)
	s.write(w)
	if err := w.Flush(); err != nil {
		return 0, fmt.Errorf("hash state: %w", err)
	}
	return w.Sum(), nil
}

func (m *Machine) writeMachine(w *encoding.Writer) {
	w.Uint(m.version)
	w.Uint(m.shared.Index)
	w.Uint(m.term)
	w.Uint(uint64(m.shared.Now))
	w.Uint(uint64(m.shared.Store.Unled))
	w.Uint(m.hash)
	w.Uint(m.shared.LastID)
	w.Uint(uint64(len(m.epochs)))
	m.eachEpoch(func(e *epoch) {
		w.Uint(e.number)
		w.String(e.node)
		w.String(e.name)
		w.Uint(e.nonce)
		w.Uint(e.lastBatch)
		w.Flags(e.witness)
	})
	w.Uint(uint64(len(m.closing)))
	for _, number := range sorted.Keys(m.closing) {
		w.Uint(number)
	}
}

// writeChannels writes connections and channels with their consumers.
func (m *Machine) writeChannels(w *encoding.Writer, s *Snapshot) {
	var channels []*queue.Channel
	for _, e := range m.owners() {
		w.Uint(uint64(len(e.connections)))
		for c := range e.ordered.All() {
			w.Uint(c.number)
			w.String(c.vhost)
			w.Uint(uint64(len(c.exclusive)))
			for _, q := range c.exclusive {
				w.Uint(q.ID)
			}
			writeNumbers(w, c.failed)
			w.Uint(uint64(len(c.channels)))
			channels = c.appendChannels(channels[:0])
			for _, ch := range channels {
				w.Uint(uint64(ch.Owner.Number))
				ch.Write(w)
				ch.WriteConsumers(w, s.lines)
				if ch.Idle() {
					s.idle[len(s.holds)]++
				} else {
					s.holds, s.idle = append(s.holds, ch.Capture()), append(s.idle, 0)
				}
			}
		}
	}
}

// appendChannels appends the channels to an empty list, by number.
func (c *connection) appendChannels(list []*queue.Channel) []*queue.Channel {
	for _, ch := range c.channels { // sorted below
		list = append(list, ch)
	}
	slices.SortFunc(list, func(a, b *queue.Channel) int { return int(a.Owner.Number) - int(b.Owner.Number) })
	return list
}
