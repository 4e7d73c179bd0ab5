package streams

import (
	"sync/atomic"

	"warren/fsm"
)

// A Reader reads a stream in order for one consumer. Its methods belong to the goroutine that serves
// the consumer.
type Reader struct {
	streams *Streams
	queue   queue
	vhost   *vhost
	wake    func()
	next    fsm.StreamQuery

	id       string        // see status.ReaderID
	stream   uint64        // id
	position atomic.Uint64 // see updatePosition
	trend    trend         // guarded by Streams.mu

	more    atomic.Bool // the stream may have messages from next on
	held    []fsm.StreamMessage
	bytes   atomic.Int64 // of the last part read, until all of it is returned
	reading bool         // from disk
	read    chan part    // has room: there is one read at a time
	closed  atomic.Bool
	failed  int // reads in a row
}

// A part is what was read at once.
type part struct {
	messages []fsm.StreamMessage
	next     uint64
	err      error
}

const (
	// logOverhead is about how many bytes more than its body and properties a message has in the log.
	logOverhead = 64
	// mostFailed is how many reads may fail: retention can remove what is about to be read.
	mostFailed = 3
)

// Open returns a reader that begins at the start. It calls wake, from any goroutine, when Next may
// return a message again. wake must not block. id is a status.ReaderID. ok is false if there is no
// such stream.
func (s *Streams) Open(vhost, name, id string, from Start, wake func()) (r *Reader, ok bool) {
	r = &Reader{streams: s, queue: queue{vhost, name}, id: id, wake: wake, read: make(chan part, 1)}
	r.more.Store(true)
	s.view(func(m *fsm.Machine) {
		var info fsm.StreamInfo
		if info, ok = m.Stream(vhost, name); ok {
			r.next, r.stream = from.query(m, info), info.ID
			r.updatePosition()
		}
	})
	if ok {
		s.add(r)
	}
	return r, ok
}

// Close ends the reader.
func (r *Reader) Close() {
	r.streams.remove(r)
	r.closed.Store(true)
	r.held = nil
}

func (r *Reader) grown() {
	if !r.more.Swap(true) {
		r.wake()
	}
}

// Next returns the next message, or nil. It reads at most one run, because a filter may skip any
// number of messages, and reports whether it did. If there is neither a message nor a read, the
// caller waits for wake. Next fails if the stream cannot be read.
func (r *Reader) Next() (m *fsm.StreamMessage, read bool, err error) {
	if len(r.held) == 0 {
		if read, err = r.fill(); len(r.held) == 0 {
			return nil, read, err
		}
	}
	m = &r.held[0]
	if r.held = r.held[1:]; len(r.held) == 0 {
		r.held = nil // the empty slice would keep all messages of the part
		r.bytes.Store(0)
	}
	r.updatePosition()
	return m, read, nil
}

// Held returns the bytes of the messages that the reader has read ahead.
func (r *Reader) Held() int { return int(r.bytes.Load()) }

// fill reads the next messages. It returns false if the caller has to wait.
func (r *Reader) fill() (bool, error) {
	if r.reading {
		select {
		case p := <-r.read:
			r.reading = false
			return r.take(p)
		default:
			return false, nil
		}
	}
	if !r.more.Swap(false) { // before the look at the stream, so that no growth is missed
		return false, nil
	}
	r.next.Bytes = r.streams.share()
	var at *fsm.StreamPart
	r.streams.view(func(m *fsm.Machine) { at, _ = m.ReadStream(r.queue.vhost, r.queue.name, &r.next) })
	if at == nil { // the end of the stream, or it is deleted
		return false, nil
	}
	r.more.Store(true)
	if at.InMemory() {
		return r.take(r.readPart(at))
	}
	r.reading = true
	go func() {
		r.vhost.disks <- struct{}{} // first, so that other vhosts do not wait behind all its readers
		r.streams.disks <- struct{}{}
		var p part
		if !r.closed.Load() {
			p = r.readPart(at)
		}
		<-r.streams.disks
		<-r.vhost.disks
		r.read <- p
		r.wake()
	}()
	return true, nil
}

func (r *Reader) readPart(at *fsm.StreamPart) (p part) {
	p.messages, p.next, p.err = at.Read()
	r.bytes.Store(int64(sizeOf(p.messages)))
	return p
}

func sizeOf(messages []fsm.StreamMessage) (bytes int) {
	for i := range messages {
		bytes += messages[i].Message.Size() + logOverhead
	}
	return bytes
}

// take holds what was read. Its results are those of fill.
func (r *Reader) take(p part) (bool, error) {
	if p.err != nil {
		r.failed++
		if r.failed < mostFailed {
			return true, nil
		}
		return false, p.err
	}
	r.failed = 0
	r.held, r.next.From = p.messages, p.next
	r.updatePosition()
	return true, nil
}
