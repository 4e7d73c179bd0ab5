package shovel

import (
	"context"
	"errors"
	"hash/crc32"
	"hash/fnv"
	"slices"
	"sync"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// resumeLimit is how long a remote stream may take to begin a message. It has delivered the one
// at that offset before, so only a stream that now ends earlier delivers nothing.
const resumeLimit = 10 * time.Second

var errRedeclared = errors.New("it may have been redeclared; if so, run warrenctl reset_shovel_offset")

// A Bookmark records that a shovel's source is a stream, and the position in a remote one.
//
// AMQP 0-9-1 does not identify a stream or report its end. So the shovel resumes at the last moved
// message and compares its digest.
type Bookmark struct {
	Source uint64 // see sourceID; 0: there is no bookmark
	Digest uint64 // of the message before Next; 0: not known
	Next   int64  // the first offset to move; -1: the stream is local and has the position
	End    int64  // the offset at which a QueueLength shovel ends; 0: none
}

// Bookmarks keeps the bookmark of one shovel in the cluster that runs it.
type Bookmarks interface {
	Load() Bookmark
	// Swap returns ErrOffsetChanged unless the stored bookmark is previous.
	Swap(ctx context.Context, previous, next Bookmark) error
}

// sourceID identifies a source regardless of credentials and connection options.
func sourceID(uri, queue string) uint64 {
	h := fnv.New64a()
	h.Write([]byte(Redact(uri) + " " + queue))
	return h.Sum64() | 1
}

// owns reports whether a bookmark was stored for this queue at one of these URIs.
func (s *Source) owns(b Bookmark) bool {
	return slices.ContainsFunc(s.URIs, func(uri string) bool { return sourceID(uri, s.Queue) == b.Source })
}

// digestOf returns a checksum of a message, never 0. It omits headers, which brokers add to.
func digestOf(d *amqp.Delivery) uint64 {
	sum := crc32.Update(crc32.ChecksumIEEE(d.Body), crc32.IEEETable, []byte(d.MessageId))
	return uint64(sum) + 1
}

// A remotePosition implements Position with the shovel's bookmark.
type remotePosition struct {
	bookmarks Bookmarks
	source    uint64
	start     int64
	backlog   int
	toMove    int64 // by a QueueLength shovel, from its first delivery; otherwise 0

	mu     sync.Mutex // forward stores the start while settle checks
	stored Bookmark   // may belong to another source
	end    int64
}

// resumeRemote returns the position in a remote stream that has ready messages, and prepares the
// cursor for it.
func (l *link) resumeRemote(src *Source, ready int) Position {
	b := l.cfg.Bookmarks.Load()
	p := &remotePosition{bookmarks: l.cfg.Bookmarks, source: sourceID(l.src.uri, src.Queue), start: noOffset, backlog: ready, stored: b}
	l.remote = true
	if !src.owns(b) || b.Next == noOffset {
		if b.Source != 0 {
			l.log.Warn("the shovel's source has changed; it starts at " + offsetField)
		}
		if src.DeleteAfter == QueueLength {
			p.toMove = int64(ready)
		}
		return p
	}
	p.start, l.digest = b.Next, b.Digest
	if src.DeleteAfter == QueueLength && b.End > 0 {
		p.end, p.backlog = b.End, int(max(0, b.End-b.Next))
	}
	return p
}

func (p *remotePosition) Start() (offset int64, backlog int) { return p.start, p.backlog }

func (p *remotePosition) Store(ctx context.Context, offset int64, digest uint64) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.end == 0 && p.toMove > 0 {
		p.end = offset + 1 + p.toMove
	}
	next := Bookmark{Source: p.source, Digest: digest, Next: offset + 1, End: p.end}
	err := p.bookmarks.Swap(ctx, p.stored, next)
	if err == nil {
		p.stored = next
	}
	return err
}

func (p *remotePosition) Check() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.bookmarks.Load() != p.stored {
		return ErrOffsetChanged
	}
	return nil
}
