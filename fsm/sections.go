package fsm

import (
	"warren/fsm/internal/encoding"
	"warren/fsm/queue"
)

// A section is an optional part at the end of a snapshot, with a tag and its length. New kinds of
// state get sections of their own, so that the format can grow.
type section struct {
	tag uint64
	// write writes the section to a draft while the machine is captured, or nothing.
	write func(*Machine, *encoding.Writer)
	// late writes a large section from the captured state, in any number of pieces, while the
	// machine goes on. It is nil if write is set.
	late func(*Snapshot, func(piece []byte))
	// read reads what write has written, or one piece.
	read func(*loader, *encoding.Reader)
}

// sections are all sections by tag. Tags are never reused. They follow the numbers of the kinds of
// command.
var sections = []section{
	{tag: 1, write: writeLastFailures, read: readLastFailures},
	{tag: 2, write: writeEnded, read: readEnded},
	{tag: 3, write: writeTurns, read: readTurns},
	{tag: 4, late: lateLanes, read: readLanes},
	{tag: 5, write: writeJobs, read: readJobs},
	{tag: 23, late: lateUses, read: func(l *loader, r *encoding.Reader) { l.parts.Uses(r) }},
	{tag: 24, late: lateDeadlines, read: func(l *loader, r *encoding.Reader) { l.parts.Deadlines(r) }},
	{tag: 25, late: lateTries, read: func(l *loader, r *encoding.Reader) { l.parts.Tries(r) }},
	{tag: 26, late: lateTimes, read: readTimes},
	{tag: 27, late: lateWaits, read: func(l *loader, r *encoding.Reader) { l.parts.Waits(r) }},
	{tag: 30, late: lateCaches, read: readCaches},
	{tag: 31, late: lateDelays, read: readDelays},
	{tag: 40, write: writePolicies, read: readPolicies},
	{tag: 41, write: writeRollouts, read: readRollouts},
	{tag: 42, write: writeParameters, read: readParameters},
	{tag: 44, write: writeGlobals, read: readGlobals},
	{tag: 50, write: writeAccess, read: readAccess},
	{tag: 60, write: writeVHostMetadata, read: readVHostMetadata},
	{tag: 61, write: writeUserLimits, read: readUserLimits},
	{tag: 62, write: writeCounted, read: readCounted},
	{tag: 63, write: writeSeeded, read: readSeeded},
	{tag: 90, write: writeSessions, read: readSessions},
	{tag: 91, late: lateReceipts, read: readReceipts},
	{tag: 92, late: lateTopics, read: readTopics},
	{tag: 100, write: writeOffsets, read: readOffsets},
	{tag: 101, write: writeCapacities, read: readCapacities},
}

// captureSections encodes the sections that have write, by their index in sections.
func (m *Machine) captureSections() []*encoding.Writer {
	all := make([]*encoding.Writer, len(sections))
	for i := range sections {
		if sections[i].write == nil {
			continue
		}
		all[i] = encoding.NewDraft()
		sections[i].write(m, all[i])
	}
	return all
}

// writeSections writes all sections and the end mark.
func (s *Snapshot) writeSections(w *encoding.Writer) {
	for i := range sections {
		piece := func(b []byte) {
			if len(b) > 0 {
				w.Uint(sections[i].tag)
				w.Bytes(b)
			}
		}
		if sections[i].late != nil {
			sections[i].late(s, piece)
		} else if n := encoding.Length(s.sections[i]); n > 0 {
			w.Uint(sections[i].tag)
			w.Uint(n)
			w.Copy(s.sections[i])
		}
	}
	w.Uint(0)
}

// readSections reads sections up to the end mark.
func (l *loader) readSections() {
	var before uint64
	for tag := l.r.Uint(); tag != 0 && l.r.Err() == nil; tag = l.r.Uint() {
		in := l.r.Nested()
		i := 0
		for i < len(sections) && sections[i].tag != tag {
			i++
		}
		if i == len(sections) || tag < before || !in.More() || tag == before && sections[i].late == nil {
			l.r.Fail("section %d is unknown, empty or in the wrong place", tag)
			return
		}
		before = tag
		sections[i].read(l, in)
		if err := in.End(); err != nil {
			l.r.Fail("section %d: %v", tag, err)
		}
	}
}

// lateUses writes when queues with x-expires were last used.
func lateUses(s *Snapshot, piece func([]byte)) { piece(s.vhosts.Uses.Buffered()) }

// lateDeadlines writes when messages expire.
func lateDeadlines(s *Snapshot, piece func([]byte)) { queue.Deadlines(s.vhosts.Queues, piece) }

// lateTries writes how often messages were requeued.
func lateTries(s *Snapshot, piece func([]byte)) { queue.WriteTries(s.vhosts.Queues, piece) }

// lateWaits writes until when messages are set aside.
func lateWaits(s *Snapshot, piece func([]byte)) { queue.WriteWaits(s.vhosts.Queues, piece) }

// lateCaches writes what exchanges and queues remember to deduplicate.
func lateCaches(s *Snapshot, piece func([]byte)) { s.vhosts.WriteCaches(piece) }

func readCaches(l *loader, r *encoding.Reader) {
	for r.More() {
		if v := l.named(r); v != nil {
			v.ReadCache(r)
		}
	}
}

// lateDelays writes when delayed messages are due.
func lateDelays(s *Snapshot, piece func([]byte)) { s.vhosts.WriteDelays(piece) }

func readDelays(l *loader, r *encoding.Reader) {
	for r.More() {
		if v := l.named(r); v != nil {
			v.ReadDelays(&l.parts, r)
		}
	}
}

// lateTopics writes the topics of retained messages.
func lateTopics(s *Snapshot, piece func([]byte)) { s.vhosts.WriteTopics(piece) }

func readTopics(l *loader, r *encoding.Reader) {
	if v := l.named(r); v != nil {
		v.ReadTopics(&l.parts, r)
	}
}

func writePolicies(m *Machine, w *encoding.Writer) {
	count := 0
	for _, v := range m.sortedVHosts() {
		count += v.PolicyCount()
	}
	if count == 0 {
		return
	}
	w.Uint(uint64(count))
	for _, v := range m.sortedVHosts() {
		v.WritePolicies(w)
	}
}

func readPolicies(l *loader, r *encoding.Reader) {
	for n := r.Uint(); n > 0 && r.Err() == nil; n-- {
		if v := l.named(r); v != nil {
			v.ReadPolicy(&l.parts, r)
		}
	}
}

func writeRollouts(m *Machine, w *encoding.Writer) {
	for _, v := range m.sortedVHosts() {
		v.WriteRollout(w)
	}
}

func readRollouts(l *loader, r *encoding.Reader) {
	for r.More() {
		if v := l.named(r); v != nil {
			v.ReadRollout(&l.parts, r)
		}
	}
}

// named reads the name of a vhost and returns the vhost; nil if it does not exist.
func (l *loader) named(r *encoding.Reader) *listing {
	name := r.String()
	v := l.vhosts[name]
	if v == nil {
		r.Fail("vhost %q does not exist", name)
	}
	return v
}
