// Package streams reads streams for the consumers of this node. Every node has all messages in its
// replica, and consumers remove none. So reading needs no log entry, and only the reader knows how
// far its consumer has come.
package streams

import (
	"runtime"
	"sync"

	"warren/fsm"
)

// Streams has the readers of a node. Any goroutine may use it.
type Streams struct {
	view  func(func(*fsm.Machine))
	disks chan struct{} // has a value for each read of a disk under way

	mu      sync.Mutex
	readers map[queue]map[*Reader]struct{}
	byID    map[string]*Reader
	vhosts  map[string]*vhost
	count   int
}

// A vhost is what the readers of one vhost share.
type vhost struct {
	readers int
	disks   chan struct{} // has a value for each of its reads of a disk under way
}

type queue struct{ vhost, name string }

const (
	// memory is about how many bytes of messages wait in all readers together. The share of a
	// reader is not below leastRead, and not above mostRead.
	memory              = 64 << 20
	leastRead, mostRead = 64 << 10, 1 << 20
	// mostDisks is how many readers read from disk at once.
	mostDisks = 8
)

// New returns a Streams without readers. view gives f the replica, as replica.Replica.View does.
func New(view func(f func(*fsm.Machine))) *Streams {
	return &Streams{view: view, disks: make(chan struct{}, mostDisks),
		readers: make(map[queue]map[*Reader]struct{}), byID: make(map[string]*Reader), vhosts: make(map[string]*vhost)}
}

// Exists reports whether a queue is a stream.
func (s *Streams) Exists(vhost, name string) (is bool) {
	if s != nil {
		s.view(func(m *fsm.Machine) { _, is = m.Stream(vhost, name) })
	}
	return is
}

// Grown tells the readers of a stream that it has new messages. The apply goroutine calls it.
func (s *Streams) Grown(vhost, name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for r := range s.readers[queue{vhost, name}] {
		r.grown()
	}
}

// Restored tells all readers that a snapshot has replaced the state.
func (s *Streams) Restored() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, readers := range s.readers {
		for r := range readers {
			r.grown()
		}
	}
}

func (s *Streams) add(r *Reader) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.readers[r.queue] == nil {
		s.readers[r.queue] = make(map[*Reader]struct{})
	}
	s.readers[r.queue][r] = struct{}{}
	s.byID[r.id] = r
	s.count++
	if r.vhost = s.vhosts[r.queue.vhost]; r.vhost == nil {
		// A read also decodes and filters, so it needs a processor.
		r.vhost = &vhost{disks: make(chan struct{}, min(runtime.GOMAXPROCS(0), mostDisks-1))}
		s.vhosts[r.queue.vhost] = r.vhost
	}
	r.vhost.readers++
}

func (s *Streams) remove(r *Reader) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, known := s.readers[r.queue][r]; !known {
		return
	}
	delete(s.readers[r.queue], r)
	if len(s.readers[r.queue]) == 0 {
		delete(s.readers, r.queue)
	}
	if s.byID[r.id] == r {
		delete(s.byID, r.id)
	}
	s.count--
	if r.vhost.readers--; r.vhost.readers == 0 {
		delete(s.vhosts, r.queue.vhost)
	}
}

// share returns how many bytes a reader may hold.
func (s *Streams) share() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return min(max(memory/max(s.count, 1), leastRead), mostRead)
}
