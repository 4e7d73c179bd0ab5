package fsm

import (
	"errors"
	"fmt"
	"io"

	"warren/fsm/command"
	"warren/fsm/internal/encoding"
	"warren/fsm/queue"
	"warren/fsm/vhost"
)

// Restore replaces the state with a snapshot that includes all messages. It may read beyond the
// snapshot's end. If the snapshot is damaged, it returns an error and the machine does not change.
func (m *Machine) Restore(r io.Reader) error {
	return m.replace(r, snapshotMagic, func(l *loader, q *queue.Queue) { l.parts.Messages(l.r, q) })
}

// Load is Restore for a snapshot that refers to records. The messages stay on disk.
func (m *Machine) Load(r command.RecordReader) error {
	return m.replace(r, recordsMagic, func(l *loader, q *queue.Queue) { l.parts.Pages(l.r, r.Next, q) })
}

// CheckVersion reads the beginning of a snapshot for Load, and returns the error of Load if the
// machine does not know its format or version.
func (m *Machine) CheckVersion(r io.Reader) error {
	l := &loader{r: encoding.NewReader(r), magic: recordsMagic, newest: m.newest}
	return l.checkHead()
}

// Clear releases the state, so that Load need not hold two. Only Load may follow.
func (m *Machine) Clear() { m.adopt(m.newState()) }

func (m *Machine) replace(r io.Reader, magic string, messages func(*loader, *queue.Queue)) error {
	l := &loader{
		state: m.newState(), r: encoding.NewReader(r), magic: magic, messages: messages, newest: m.newest,
	}
	if err := l.load(); err != nil {
		l.state.drop()
		return fmt.Errorf("restore state machine: %w", err)
	}
	m.adopt(l.state)
	return nil
}

func (m *Machine) adopt(s state) {
	m.state.drop()
	s.shared.Seen, s.shared.Store.ParkedIndex = m.shared.Seen, m.shared.Store.ParkedIndex
	s.shared.Store.Dropped = m.shared.Store.Dropped
	m.state = s
	m.parameterChanges++
	m.shared.Store.SetLimit(m.limit)
	m.serve()
}

// drop releases all messages of a state that is no longer used.
func (s *state) drop() {
	for _, v := range s.sortedVHosts() {
		v.Drop()
	}
}

// loader reads a snapshot into a new state.
type loader struct {
	state
	r        *encoding.Reader
	parts    vhost.Loader
	channels []*queue.Channel
	magic    string
	newest   uint64                      // version that the machine knows
	messages func(*loader, *queue.Queue) // reads those of a queue
}

func (l *loader) load() error {
	if err := l.checkHead(); err != nil {
		return err
	}
	l.readMachine()
	l.readVHosts()
	l.readChannels()
	if l.r.Err() != nil {
		return l.r.Err()
	}
	l.parts.Join()
	l.parts.Lines(l.r)
	for _, q := range l.parts.Queues {
		l.messages(l, q)
	}
	for _, ch := range l.channels {
		l.parts.Deliveries(l.r, ch)
	}
	l.readSections()
	if l.r.Err() == nil {
		if err := l.checkTurns(); err != nil {
			return fmt.Errorf("%w: %w", encoding.ErrCorrupt, err)
		}
		l.readParameters()
		for _, v := range l.sortedVHosts() {
			if err := v.Restored(); err != nil {
				return err
			}
		}
		l.awaitOverdue()
	}
	return l.r.Close()
}

func (l *loader) checkHead() error {
	if string(l.r.Raw(uint64(len(l.magic)))) != l.magic {
		if err := l.r.Err(); err != nil && !errors.Is(err, encoding.ErrCorrupt) {
			return err
		}
		return ErrNotSnapshot
	}
	if format := l.r.Byte(); l.r.Err() == nil && format != snapshotVersion {
		return fmt.Errorf("%w: %d", ErrSnapshotVersion, format)
	}
	if l.version = l.r.Uint(); l.r.Err() == nil && l.version > l.newest {
		return errNewerVersion(l.version, l.newest)
	}
	return l.r.Err()
}

func (l *loader) readMachine() {
	s := l.shared
	s.Index, l.term = l.r.Uint(), l.r.Uint()
	s.Now, s.Store.Unled = int64(l.r.Bounded(1<<62)), int64(l.r.Bounded(1<<62))
	l.hash = l.r.Uint()
	s.LastID = l.r.Bounded(1 << 62)
	s.Store.SetNow(s.Now)
	l.parts = vhost.Loader{Loader: queue.NewLoader(s.Store, s.LastID), Unowned: make(map[uint64]*queue.Queue)}
	for n := l.r.Uint(); n > 0 && l.r.Err() == nil; n-- {
		e := &epoch{
			number: l.r.Uint(), node: l.r.String(), name: l.r.String(),
			nonce: l.r.Uint(), lastBatch: l.r.Uint(), witness: l.r.Flags(1) == 1,
			connections: make(map[uint64]*connection),
		}
		if e.number == 0 || e.number > s.Index || l.epochs[e.number] != nil {
			l.r.Fail("epoch %d cannot be", e.number)
		}
		l.epochs[e.number] = e
		l.strangers = l.strangers || !e.witness
	}
	for n := l.r.Uint(); n > 0 && l.r.Err() == nil; n-- {
		e := &epoch{number: l.r.Bounded(s.Index), connections: make(map[uint64]*connection), closing: l.closing}
		if l.epochOf(command.Owner{Epoch: e.number}) != nil {
			l.r.Fail("epoch %d cannot be closing", e.number)
		}
		l.closing[e.number] = e
	}
}

func (l *loader) readVHosts() {
	for n := l.r.Uint(); n > 0 && l.r.Err() == nil; n-- {
		name := l.r.String()
		if l.vhosts[name] != nil || name == "" {
			l.r.Fail("vhost %q comes twice, or has no name", name)
			return
		}
		l.list(name).Read(&l.parts, l.r)
	}
}

func (l *loader) readChannels() {
	for _, e := range l.owners() {
		for n := l.r.Uint(); n > 0 && l.r.Err() == nil; n-- {
			l.readConnection(e)
		}
	}
	if len(l.parts.Unowned) > 0 {
		l.r.Fail("%d exclusive queues have no owner", len(l.parts.Unowned))
	}
}

func (l *loader) readConnection(e *epoch) {
	number := l.r.Uint()
	if e.connections[number] != nil {
		l.r.Fail("connection %d comes twice", number)
		return
	}
	c := e.connection(number)
	c.vhost = l.r.String()
	for n := l.r.Uint(); n > 0 && l.r.Err() == nil; n-- {
		l.readExclusive(e, c)
	}
	c.failed = readNumbers(l.r)
	for n := l.r.Uint(); n > 0 && l.r.Err() == nil; n-- {
		l.readChannel(e, c)
	}
}

func (l *loader) readExclusive(e *epoch, c *connection) {
	id := l.r.Uint()
	q := l.parts.Unowned[id]
	if q == nil || q.Owner.Epoch != e.number || q.Owner.Conn != c.number {
		l.r.Fail("exclusive queue %d is not of connection %d", id, c.number)
		return
	}
	delete(l.parts.Unowned, id)
	c.exclusive = append(c.exclusive, q)
}

func (l *loader) readChannel(e *epoch, c *connection) {
	number := uint16(l.r.Bounded(1<<16 - 1))
	if c.channels[number] != nil {
		l.r.Fail("channel %d comes twice", number)
		return
	}
	owner := command.Owner{Epoch: e.number, Channel: command.Channel{Conn: c.number, Number: number}}
	ch := l.parts.Channel(l.r, owner)
	c.channels[number] = ch
	l.channels = append(l.channels, ch)
	l.parts.Consumers(l.r, ch)
}
