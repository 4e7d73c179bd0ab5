package shovel

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// offsetField is the consumer argument that selects the first message of a stream, and the header
// with the offset of a delivery.
const offsetField = "x-stream-offset"

// checkEvery is how often an idle shovel checks whether its stored offset was reset.
const checkEvery = 500 * time.Millisecond

// warnEvery is the minimum time between two warnings about skipped offsets.
const warnEvery = 10 * time.Second

// noOffset stands for an unknown offset.
const noOffset = -1

// ErrOffsetChanged means that an operator has reset or deleted the shovel's stored offset. The
// shovel reconnects at once.
var ErrOffsetChanged = errors.New("the stored offset has changed")

// A Position is a shovel's stored offset in a stream. It serves one connection. Its errors may be
// ErrOffsetChanged.
type Position interface {
	// Start returns the offset of the first message to move, or -1, and the number of messages from
	// there to the end of the stream.
	Start() (offset int64, backlog int)
	// Store records that all messages up to an offset are moved. digest identifies the last one,
	// or is 0.
	Store(ctx context.Context, offset int64, digest uint64) error
	// Check returns an error if the stored offset differs from the last one that Store wrote.
	Check() error
}

// A cursor follows the offsets of a stream's deliveries.
type cursor struct {
	remote  bool
	next    int64            // the offset after the last delivery; noOffset: not known yet
	digest  uint64           // of the message before next; 0: not known
	overdue <-chan time.Time // until a remote stream has resumed
	resumed bool             // a message was delivered
	missed  int64            // offsets skipped since the last warning
	warned  time.Time
}

// awaitsStream reports whether the source is known to be a stream that the shovel cannot declare.
// A queue of another type in its place would keep the application from declaring it.
func (l *link) awaitsStream(src *Source) bool {
	return src.QueueArgs["x-queue-type"] != "stream" &&
		(src.ConsumerArgs[offsetField] != nil || l.cfg.Bookmarks != nil && src.owns(l.cfg.Bookmarks.Load()))
}

func (s *Source) filtered() bool { return s.ConsumerArgs["x-stream-filter"] != nil }

// findPosition sets the link's position if the source is a stream. It returns the consumer's
// arguments, and the number of messages to move at present.
//
// Only x-stream-offset marks a remote source as a stream. The header of that name does not: a queue
// may hold messages that came from a stream.
func (l *link) findPosition(src *Source, ready int) (amqp.Table, int, error) {
	l.set(func(s *Status) { s.Offset = nil })
	initial := src.ConsumerArgs[offsetField]
	switch vhost, inside, _ := Inside(src.URIs[l.srcURI], src.Protocol); {
	case l.cfg.Bookmarks == nil:
		if initial != nil {
			l.log.Warn("shovel stores no offset; each reconnect starts at " + offsetField)
		}
	case inside:
		var err error
		if l.position, err = l.cfg.Position(vhost, src.Queue, initial); err != nil {
			return nil, 0, err
		}
	case initial != nil:
		l.position = l.resumeRemote(src, ready)
	}
	if l.position == nil {
		return src.ConsumerArgs, ready, nil
	}
	args := amqp.Table{}
	maps.Copy(args, src.ConsumerArgs)
	if l.next, ready = l.position.Start(); l.next != noOffset {
		args[offsetField] = l.next
		l.showOffset(l.next - 1)
	}
	if l.digest != 0 {
		args[offsetField] = l.next - 1
	}
	return args, ready, nil
}

// pinPosition stores the start in a local stream, because a start such as "next" means a later
// offset after a failover. Call it after basic.consume, which has checked the permission to read.
func (l *link) pinPosition() error {
	if l.position == nil || l.remote {
		return nil
	}
	// The stored offset is deleted with its stream. The bookmark remains for awaitsStream.
	marker := Bookmark{Source: sourceID(l.src.uri, l.shovel.Source.Queue), Next: noOffset}
	if stored := l.cfg.Bookmarks.Load(); stored != marker {
		if err := l.cfg.Bookmarks.Swap(l.alive, stored, marker); err != nil {
			return fmt.Errorf("store the source's type: %w", err)
		}
	}
	return l.storePosition(l.next-1, 0)
}

func (l *link) storePosition(offset int64, digest uint64) error {
	if l.position == nil {
		return nil
	}
	if err := l.position.Store(l.alive, offset, digest); err != nil {
		return fmt.Errorf("store the source's offset: %w", err)
	}
	l.showOffset(offset)
	return nil
}

func (l *link) showOffset(offset int64) { l.set(func(s *Status) { s.Offset = &offset }) }

// follow checks a delivery against the cursor, and advances that. It reports whether an earlier
// connection has moved the message.
func (l *link) follow(d *amqp.Delivery) (moved bool, err error) {
	if l.position == nil {
		return false, nil
	}
	offset, ok := d.Headers[offsetField].(int64)
	if !ok || offset < 0 {
		return false, errors.New("the source is not a stream: remove " + offsetField + " from src-consumer-args")
	}
	var digest uint64
	if l.remote {
		digest = digestOf(d)
	}
	switch {
	case l.next == noOffset: // pins the start in a remote stream
		err = l.storePosition(offset-1, 0)
	case !l.resumed && offset == l.next-1 && digest == l.digest && l.remote:
		moved = true
	case offset < l.next && l.remote:
		err = fmt.Errorf("the source stream has another message at offset %d: %w", offset, errRedeclared)
	case offset > l.next && !l.shovel.Source.filtered():
		l.missed += offset - l.next
	}
	if l.missed > 0 && time.Since(l.warned) > warnEvery {
		l.log.Warn("shovel skipped offsets; retention probably removed the messages before it moved them",
			"stream", l.shovel.Source.Queue, "skipped", l.missed, "offset", offset)
		l.missed, l.warned = 0, time.Now()
	}
	l.next, l.digest, l.overdue, l.resumed = offset+1, digest, nil, true
	return moved, err
}

// nextFlight waits for a published message. It returns nil when there are no more.
func (l *link) nextFlight() (*flight, error) {
	for {
		select {
		case f, ok := <-l.pending:
			if !ok {
				return nil, nil
			}
			return &f, nil
		case <-l.checks:
			if err := l.position.Check(); err != nil {
				return nil, err
			}
		}
	}
}
