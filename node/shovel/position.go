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

// ErrOffsetChanged means that an operator has reset or deleted the shovel's stored offset. The
// shovel reconnects at once.
var ErrOffsetChanged = errors.New("the stored offset has changed")

// A Position is a shovel's stored offset in a stream of the broker that runs it. It serves one
// connection. Its errors may be ErrOffsetChanged.
type Position interface {
	// Start returns the offset of the first message to move, and the number of messages from there
	// to the end of the stream.
	Start() (offset int64, backlog int)
	// Store records that all messages up to an offset are moved.
	Store(ctx context.Context, offset int64) error
	// Check returns an error if the stored offset differs from the last one that Store wrote.
	Check() error
}

// awaitsStream reports whether the source is known to be a stream that the shovel cannot declare.
// A queue of the default type in its place would keep the application from declaring it.
func (w *Worker) awaitsStream(src *Source) bool {
	return len(src.QueueArgs) == 0 && (w.fromStream || src.ConsumerArgs[offsetField] != nil)
}

// findPosition sets the link's position if the source is a local stream. It returns the consumer's
// arguments, and the number of messages to move at present.
func (l *link) findPosition(src *Source, ready int) (amqp.Table, int, error) {
	vhost, inside, _ := Inside(src.URIs[l.srcURI], src.Protocol)
	if !inside || l.cfg.Position == nil {
		if _, ok := src.ConsumerArgs[offsetField]; ok {
			l.log.Warn("shovel stores no offset for a remote stream; each reconnect starts at " + offsetField)
		}
		return src.ConsumerArgs, ready, nil
	}
	var err error
	if l.position, err = l.cfg.Position(vhost, src.Queue, src.ConsumerArgs[offsetField]); err != nil || l.position == nil {
		return src.ConsumerArgs, ready, err
	}
	l.fromStream = true
	args := amqp.Table{}
	maps.Copy(args, src.ConsumerArgs)
	args[offsetField], ready = l.position.Start()
	return args, ready, nil
}

// pinPosition stores the start, because a start such as "next" means a later offset after a failover.
// Call it after basic.consume, which has checked the permission to read the stream.
func (l *link) pinPosition() error {
	if l.position == nil {
		return nil
	}
	start, _ := l.position.Start()
	return l.storePosition(start - 1)
}

func (l *link) storePosition(offset int64) error {
	if l.position == nil {
		return nil
	}
	if err := l.position.Store(l.alive, offset); err != nil {
		return fmt.Errorf("store the source's offset: %w", err)
	}
	return nil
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
