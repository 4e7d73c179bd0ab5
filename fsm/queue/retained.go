package queue

import (
	"fmt"
	"slices"
	"strings"

	"warren/fsm/command"
	"warren/fsm/internal/encoding"
)

// A Retained holds the last message of each topic of a vhost, for later subscribers. Like a
// Delayed, it keeps them in a hidden queue, where they can expire.
type Retained struct {
	q *Queue
	// topics are the sequences of the messages. Those of expired messages remain until sweep finds
	// them: they are not state.
	topics names
	swept  string // the last topic that sweep has looked at
}

// RetainedName is the name of the queue that holds the retained messages of a vhost. No client's
// queue can have it, as newlines are taken out of names.
const RetainedName = "\nretained"

// NewRetained returns an empty Retained; id is unique among queues and consumers.
func (s *Store) NewRetained(id uint64, vhost string) *Retained {
	return &Retained{q: s.NewQueue(id, command.QueueDeclare{VHost: vhost, Name: RetainedName, Durable: true})}
}

// Queue returns the queue that holds the messages.
func (r *Retained) Queue() *Queue { return r.q }

// Len returns the number of messages.
func (r *Retained) Len() int { return r.q.ready }

// Set replaces the message of a topic, by none if m is nil. It expires after ttl milliseconds, or
// never with None.
func (r *Retained) Set(topic string, m *command.Message, ttl int64) {
	at, i, ok := r.topics.find(topic)
	if ok {
		if at, slot, there := r.q.messages.lookup(r.topics.blocks[at].all[i].n); there {
			r.q.takeOut(at, slot)
		}
	}
	switch {
	case m != nil:
		r.q.Push(m, ttl)
		r.topics.set(topic, r.q.lanes[0].next-1)
	case ok:
		r.topics.remove(at, i)
	}
	r.sweep()
}

// sweeps is the number of topics that a change looks at, if messages have expired.
const sweeps = 4

// sweep forgets topics whose messages have expired.
func (r *Retained) sweep() {
	for left := sweeps; left > 0 && r.topics.count > r.q.ready; left-- {
		at, i, ok := r.topics.next(r.swept, false)
		if !ok {
			r.swept = ""
			at, i = 0, 0
		}
		e := r.topics.blocks[at].all[i]
		r.swept = e.name
		if _, _, there := r.q.messages.lookup(e.n); !there {
			r.topics.remove(at, i)
		}
	}
}

// A RetainedMessage is the message of a topic.
type RetainedMessage struct {
	Topic    string
	Sequence uint64 // no earlier or later message of the vhost has it
	Expires  int64  // the machine's time; 0: never
	Message  *command.Message
}

// Holds reports whether the message of a topic is still the one with a sequence. It reads no disk.
func (r *Retained) Holds(topic string, sequence uint64) bool {
	n, ok := r.topics.get(topic)
	return ok && n == sequence && r.lives(n)
}

// SizeOf returns the size of a topic's message, as command.Message.Size does; false if it has none.
func (r *Retained) SizeOf(topic string) (size int, ok bool) {
	n, ok := r.topics.get(topic)
	if !ok {
		return 0, false
	}
	at, slot, ok := r.q.messages.lookup(n)
	if !ok {
		return 0, false
	}
	return wholeSize(r.q.messages.chunks[at], slot), true
}

// Window returns a window on the message of a topic, or nil if it has none.
func (r *Retained) Window(topic string) *Window {
	if n, ok := r.topics.get(topic); ok && r.lives(n) {
		return r.q.Browse(n, IsReady, 1)
	}
	return nil
}

// lives reports whether a message is there and has not expired.
func (r *Retained) lives(sequence uint64) bool {
	chunk, slot, there := r.q.messages.lookup(sequence)
	if !there {
		return false
	}
	d := r.q.messages.chunks[chunk].deadline(slot)
	return d == 0 || d > r.q.store.now
}

// A RetainedEntry is a step in a long list of topics. Expired topics are steps too, so that a reader
// can pause among many of them.
type RetainedEntry struct {
	Topic string
	Live  bool
	Bytes int // of the payload
}

// From iterates over the topics in order, from one that need not exist.
func (r *Retained) From(topic string) func(yield func(RetainedEntry) bool) {
	return func(yield func(RetainedEntry) bool) {
		at, i, _ := r.topics.next(topic, true)
		for ; at < len(r.topics.blocks); at, i = at+1, 0 {
			for _, e := range r.topics.blocks[at].all[i:] {
				entry := RetainedEntry{Topic: e.name, Live: r.lives(e.n)}
				if entry.Live {
					chunk, slot, _ := r.q.messages.lookup(e.n)
					entry.Bytes = int(r.q.messages.chunks[chunk].sizes.at(slot).body)
				}
				if !yield(entry) {
					return
				}
			}
		}
	}
}

// lookBytes is how many bytes of a long topic count as one more look.
const lookBytes = 128

// Browse passes messages to f, sorted by topic, until f returns false: those whose topics have a
// prefix, come after another one, and match. It changes nothing, and limits its work so that the
// machine does not wait long: if more is set, continue after next.
func (r *Retained) Browse(prefix, after string, match func(string) bool, f func(RetainedMessage) bool) (next string, more bool, err error) {
	away := newAwayReader(r.q, browseBytes)
	from, or := after, false
	if from < prefix {
		from, or = prefix, true
	}
	at, i, ok := r.topics.next(from, or)
	for looks := 0; ok; looks++ {
		e := r.topics.blocks[at].all[i]
		if !strings.HasPrefix(e.name, prefix) {
			return "", false, nil
		}
		if looks >= browseLooks {
			return after, true, nil
		}
		looks += len(e.name) / lookBytes
		if r.lives(e.n) && (match == nil || match(e.name)) {
			chunk, slot, _ := r.q.messages.lookup(e.n)
			c := r.q.messages.chunks[chunk]
			m, err := away.message(c, slot)
			if m == nil {
				return after, err == nil, err
			}
			if !f(RetainedMessage{e.name, e.n, c.deadline(slot), m}) {
				return e.name, true, nil
			}
		}
		after = e.name
		if i++; i == len(r.topics.blocks[at].all) {
			at, i = at+1, 0
			ok = at < len(r.topics.blocks)
		}
	}
	return "", false, nil
}

// Delete drops all messages for good.
func (r *Retained) Delete() {
	r.q.Delete()
	r.topics = names{}
}

// Topics are those of retained messages, as they were captured.
type Topics struct {
	blocks   []*block
	messages []*page
}

// Capture returns the topics; the messages are the queue's to capture.
func (r *Retained) Capture() Topics {
	return Topics{r.topics.capture(), slices.Clone(r.q.messages.chunks)}
}

// Write writes the topics of messages that have not expired, each with the distance of its sequence
// to the one before.
func (v Topics) Write(w *encoding.Writer) {
	messages := numbered[*command.Message]{chunks: v.messages}
	var before uint64
	for _, b := range v.blocks {
		for _, e := range b.all {
			if _, _, there := messages.lookup(e.n); there {
				w.String(e.name)
				w.Uint(zigzag(int64(e.n - before)))
				before = e.n
			}
		}
	}
}

// Retained makes a Retained of the queue that held its messages, and reads what Topics.Write wrote.
func (l *Loader) Retained(r *encoding.Reader, q *Queue) *Retained {
	kept := &Retained{q: q}
	seen := make(map[uint64]struct{}, q.ready)
	var before named
	for r.More() {
		e := named{name: r.String()}
		e.n = before.n + uint64(unzigzag(r.Uint()))
		_, _, there := q.messages.lookup(e.n)
		_, twice := seen[e.n]
		if r.Err() != nil {
			return kept
		}
		if !there || twice || len(seen) > 0 && e.name <= before.name {
			r.Fail("the retained message of topic %q is not there, or in the wrong place", e.name)
			return kept
		}
		seen[e.n] = struct{}{}
		kept.topics.set(e.name, e.n)
		before = e
	}
	if r.Err() == nil && len(seen) != q.messages.count {
		r.Fail("%d of %d retained messages have a topic", len(seen), q.messages.count)
	}
	return kept
}

// Check returns an error if topics and messages don't match. It does not check the queue itself.
func (r *Retained) Check() error {
	found := 0
	seen := make(map[uint64]bool)
	for _, b := range r.topics.blocks {
		for _, e := range b.all {
			if _, _, there := r.q.messages.lookup(e.n); there && !seen[e.n] {
				found++
			}
			seen[e.n] = true
		}
	}
	if !r.topics.check() || found != r.q.ready || found != r.q.messages.count {
		return fmt.Errorf("%d messages are retained, %d of them with a topic, of %d", r.q.ready, found, r.topics.count)
	}
	return nil
}
