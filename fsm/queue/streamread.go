package queue

import (
	"fmt"
	"slices"

	"warren/fsm/command"
)

// A StreamQuery says what a consumer wants to read next.
type StreamQuery struct {
	ID    uint64 // of the stream; 0: any
	From  uint64 // offset; if that was removed, the oldest message is the first
	Since int64  // earlier messages are skipped; the machine's time
	Bytes int    // about the most memory of the messages; one is read at least

	Values     []string // x-stream-filter, sorted; empty: no filter
	Unfiltered bool     // with a filter, messages without a value too
}

// A StreamMessage is a message of a stream.
type StreamMessage struct {
	Offset  uint64
	At      int64 // when it entered the stream, in the machine's time
	Message *command.Message
}

// StreamInfo describes what a stream holds.
type StreamInfo struct {
	ID    uint64 // of the queue
	First uint64 // offset of the oldest message
	Last  uint64 // offset of the first message that came with the newest log entry; Next if there is none
	Next  uint64 // offset of the next message

	Oldest, Newest   int64 // StreamMessage.At of these messages; 0 if there is none
	MaxAge, MaxBytes int64 // retention: see Settings

	StoredOffsets int
}

// IsStream reports whether the queue is a stream.
func (q *Queue) IsStream() bool { return q.stream != nil }

// StreamBytes returns the size of a stream as retention counts it; 0 for other queues.
func (q *Queue) StreamBytes() uint64 {
	if q.stream == nil {
		return 0
	}
	return q.stream.size
}

// Stream describes a queue of type stream; false for others.
func (q *Queue) Stream() (StreamInfo, bool) {
	s := q.stream
	if s == nil {
		return StreamInfo{}, false
	}
	info := StreamInfo{ID: q.ID, First: s.first(), Last: max(s.last, s.first()), Next: s.next()}
	info.MaxAge, info.MaxBytes = q.settings.MaxAge, q.settings.MaxBytes
	info.StoredOffsets = s.offsets.count
	if n := len(s.runs); n > 0 {
		info.Oldest, info.Newest = s.runs[0].start, s.runs[n-1].end
	}
	return info, true
}

// A StreamPart is a place in a stream. Read does not need the machine.
type StreamPart struct {
	StreamQuery
	name    string
	records command.Records
	run     *run
}

// mostLooks bounds the filter values that ReadStream looks for in runs, because the machine waits.
const mostLooks = 10_000

// ReadStream returns the place from which the next messages can be read; nil if there are none yet.
func (q *Queue) ReadStream(want StreamQuery) *StreamPart {
	s := q.stream
	want.From = max(want.From, s.first())
	at, found := slices.BinarySearchFunc(s.runs, want.From, func(b *run, from uint64) int {
		switch {
		case b.first+uint64(b.count) <= from:
			return -1
		case b.first > from:
			return 1
		}
		return 0
	})
	if !found {
		return nil
	}
	b := s.runs[at]
	digests := make([]uint32, len(want.Values)) // once, because a value may have 64 KiB
	for i, v := range want.Values {
		digests[i] = digestValue(v)
	}
	for looks := 0; at < len(s.runs)-1 && looks < mostLooks && !want.mayBeIn(b, digests); looks += 1 + len(want.Values) {
		at++
		b = s.runs[at]
		want.From = b.first
	}
	if at == len(s.runs)-1 {
		tail := *b
		b = &tail
	}
	return &StreamPart{want, q.Spec.Name, q.store.records, b}
}

// InMemory reports whether Read needs no disk.
func (p *StreamPart) InMemory() bool { return int(p.From-p.run.first) >= p.run.away() }

// RunStart returns the time of the run's first message. No message of the part is older.
func (p *StreamPart) RunStart() int64 { return p.run.start }

// ownBytes is how much memory Read takes at once for messages from disk.
const ownBytes = 32 << 10

// Read returns the next messages in order, and the offset at which to continue. There may be none
// that the query wants. After an error, call ReadStream again: retention may have removed them.
func (p *StreamPart) Read() (all []StreamMessage, next uint64, err error) {
	b := p.run
	next = b.first + uint64(b.count)
	left := p.Bytes
	var own []byte // copies of what was read, as a record may be much larger than what is returned
	err = b.each(int(p.From-b.first), p.read, func(i int, m *command.Message, at int64, away bool) bool {
		if at < p.Since || !p.wants(m) {
			return true
		}
		if left -= int(cost(m)); left < 0 && len(all) > 0 {
			next = b.first + uint64(i)
			return false
		}
		if away && 2*uint64(m.Size()) > b.size { // most of its record: consumers share the bytes
			m = new(*m)
		} else if away {
			if size := len(m.Key) + len(m.Properties) + len(m.Body); cap(own)-len(own) < size {
				own = make([]byte, 0, max(size, min(left, ownBytes)))
			}
			kept := &command.Message{Exchange: m.Exchange}
			kept.Key, own = keep(own, m.Key)
			kept.Properties, own = keep(own, m.Properties)
			kept.Body, own = keep(own, m.Body)
			m = kept
		}
		all = append(all, StreamMessage{b.first + uint64(i), at, m})
		return true
	})
	if err != nil {
		return nil, 0, fmt.Errorf("read stream %q at offset %d: %w", p.name, p.From, err)
	}
	return all, next, nil
}

func (p *StreamPart) read(r command.Record) ([]byte, error) { return p.records.Share(r) }

// mayBeIn reports whether a run may have messages that the query wants. digests are those of its
// values.
func (p *StreamQuery) mayBeIn(b *run, digests []uint32) bool {
	if b.end < p.Since {
		return false
	}
	if len(p.Values) == 0 || b.values.many || p.Unfiltered && b.values.without {
		return true
	}
	return slices.ContainsFunc(digests, func(d uint32) bool { return slices.Contains(b.values.digests, d) })
}

// wants reports whether a message passes the filter.
func (p *StreamQuery) wants(m *command.Message) bool {
	if len(p.Values) == 0 {
		return true
	}
	value, ok := filterValue(m)
	if !ok {
		return p.Unfiltered
	}
	_, found := slices.BinarySearch(p.Values, value)
	return found
}
