package direct

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/google/uuid"

	"warren/cluster/members"
)

const (
	// outboxBatch is how many bytes of envelopes go in one call, at most, unless a single one is
	// larger.
	outboxBatch = 1 << 20
	// outboxMax is the size of the largest envelope, which has to go in one call.
	outboxMax = members.MaxCall - 4096
	// outboxBytes is how many bytes of envelopes may wait for one node. A vhost may use
	// shareFactor times as much as remains free.
	outboxBytes, shareFactor = 64 << 20, 8
)

// An outbox sends envelopes to other nodes, with one call at a time to each node. Envelopes that
// come during a call go together in the next one. So a single envelope never waits. Vhosts take
// turns, and each keeps its order.
type outbox struct {
	cfg    Config
	ctx    context.Context
	cancel context.CancelFunc
	work   sync.WaitGroup

	mu     sync.Mutex
	closed bool
	links  map[uuid.UUID]*link
}

// A link holds the envelopes for one node.
type link struct {
	node    uuid.UUID
	id      string              // node as text
	waiting map[string]*backlog // by vhost
	turns   []*backlog          // the same, next first
	bytes   int
	running bool      // a goroutine sends
	failed  time.Time // when the last call failed; zero: it did not
}

// A backlog holds the envelopes of one vhost for one node. It is never empty.
type backlog struct {
	envelopes []envelope
	bytes     int
}

// add appends an envelope, and reports whether it fits the share of its vhost.
func (l *link) add(e envelope) bool {
	b := l.waiting[e.VHost]
	if b == nil {
		b = new(backlog)
	}
	if l.bytes > 0 && b.bytes+e.Size() > shareFactor*(outboxBytes-l.bytes-e.Size()) {
		return false
	}
	if len(b.envelopes) == 0 {
		l.waiting[e.VHost], l.turns = b, append(l.turns, b)
	}
	b.envelopes = append(b.envelopes, e)
	b.bytes += e.Size()
	l.bytes += e.Size()
	return true
}

// take removes up to limit bytes of envelopes, or a single larger one. It takes one of each vhost
// in turn.
func (l *link) take(limit int) (batch []envelope) {
	for len(l.turns) > 0 {
		b := l.turns[0]
		e := b.envelopes[0]
		if limit -= e.Size(); limit < 0 && len(batch) > 0 {
			break
		}
		batch = append(batch, e)
		b.envelopes[0], b.envelopes = envelope{}, b.envelopes[1:]
		b.bytes -= e.Size()
		l.bytes -= e.Size()
		if l.turns = slices.Delete(l.turns, 0, 1); len(b.envelopes) > 0 {
			l.turns = append(l.turns, b)
		} else {
			delete(l.waiting, e.VHost)
		}
	}
	return batch
}

func newOutbox(cfg Config) *outbox {
	ctx, cancel := context.WithCancel(context.Background())
	return &outbox{cfg: cfg, ctx: ctx, cancel: cancel, links: make(map[uuid.UUID]*link)}
}

// close fails what is under way.
func (o *outbox) close() {
	o.mu.Lock()
	o.closed = true
	o.mu.Unlock()
	o.cancel()
	o.work.Wait()
}

// send takes a envelope for a node. It returns false if the node is not a member, or there is no
// room.
func (o *outbox) send(to uuid.UUID, e envelope) bool {
	if e.Size() > outboxMax {
		o.cfg.Logger.Warn("direct reply dropped: too large to send to another node", "to", to, "bytes", e.Size(), "max_bytes", outboxMax)
		return false
	}
	o.mu.Lock()
	l := o.links[to]
	o.mu.Unlock()
	if l == nil && !o.cfg.Member(to) { // clients can make up names
		return false
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if l = o.links[to]; l == nil {
		l = &link{node: to, id: to.String(), waiting: make(map[string]*backlog)}
		o.links[to] = l
	}
	if o.closed || !e.IsReply() && (time.Since(l.failed) < o.cfg.Rest || o.cfg.Silent(l.id)) || !l.add(e) {
		return false
	}
	if !l.running {
		l.running = true
		o.work.Add(1)
		go o.run(l)
	}
	return true
}

// run sends what waits for a node, until nothing does.
func (o *outbox) run(l *link) {
	defer o.work.Done()
	for {
		batch := o.next(l)
		if batch == nil {
			return
		}
		answers, err := o.deliver(l.node, batch)
		for i, e := range batch {
			if err != nil {
				e.done(0, err)
			} else {
				e.done(answers[i], nil)
			}
		}
		o.finish(l, len(batch), err)
	}
}

// next takes the next batch off a link, or ends its goroutine.
func (o *outbox) next(l *link) []envelope {
	o.mu.Lock()
	defer o.mu.Unlock()
	batch := l.take(outboxBatch)
	l.running = batch != nil
	return batch
}

// finish takes the error of a call. If the call failed, the envelopes that waited meanwhile are not
// sent: another failure would delay their senders for as long again.
func (o *outbox) finish(l *link, count int, err error) {
	gone := err != nil && !o.cfg.Member(l.node)
	o.mu.Lock()
	first := l.failed.IsZero()
	l.failed = time.Time{}
	var unsent []envelope
	if err != nil {
		l.failed = time.Now()
		unsent = l.take(math.MaxInt)
		if gone {
			delete(o.links, l.node)
		}
	}
	o.mu.Unlock()
	for _, e := range unsent {
		e.done(0, members.ErrNotSent)
	}
	if err != nil && first && o.ctx.Err() == nil {
		o.cfg.Logger.Warn("cannot send direct messages to a node", "to", l.node, "messages", count+len(unsent), "err", err)
	}
}

// deliver sends a batch and returns the byte for each envelope.
func (o *outbox) deliver(node uuid.UUID, batch []envelope) ([]byte, error) {
	size := 0
	for _, e := range batch {
		size += e.Size()
	}
	payload := make([]byte, 0, size)
	for _, e := range batch {
		payload = e.append(payload)
	}
	answers, err := o.cfg.Call(o.ctx, node, payload)
	if err == nil && len(answers) != len(batch) {
		err = errEnvelope
	}
	return answers, err
}
