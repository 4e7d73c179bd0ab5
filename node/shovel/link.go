package shovel

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

const (
	// endGrace is how long a stopping shovel waits for outstanding confirms, and then for each side to
	// close. It accepts no more messages meanwhile.
	endGrace = time.Second
	// closeLimit is how long a shovel that has moved everything waits for each side to close.
	closeLimit = 10 * time.Second
)

// errEnded means that a side closed the connection, the channel or the consumer without a reason.
var errEnded = errors.New("the connection, the channel or the consumer has ended")

// A link is a pair of connections of a shovel, until either breaks.
type link struct {
	*Worker
	src, dest *end
	toLocal   bool        // dest is the broker that runs the shovel
	trail     amqp.Table  // of x-shovelled
	pending   chan flight // published; one for each message that is not acknowledged at the source, at most

	alive    context.Context  // ends with the sockets, endGrace after the shovel was stopped
	position Position         // nil unless the source is a stream
	checks   <-chan time.Time // when to check the position
	cursor                    // of forward
}

// A flight is a message on its way to the destination.
type flight struct {
	tag     uint64                     // of its delivery
	offset  int64                      // in the source, if that is a stream
	digest  uint64                     // if the source is a remote stream
	confirm *amqp.DeferredConfirmation // nil in modes without confirms, and for dropped messages
}

// once connects and moves messages. It returns nil when all requested messages are moved.
func (w *Worker) once(ctx context.Context) error {
	if w.known && w.remaining() == 0 {
		return nil
	}
	release, err := w.reserve()
	if err != nil {
		return err
	}
	defer release()
	alive, kill := context.WithCancel(context.WithoutCancel(ctx))
	defer kill()
	l := &link{Worker: w, alive: alive}
	s := w.shovel
	if l.src, err = w.connect(ctx, sourceName, s.Source.Protocol, s.Source.URIs, &w.srcURI); err != nil {
		return err
	}
	defer l.src.cut()
	if l.dest, err = w.connect(ctx, destinationName, s.Destination.Protocol, s.Destination.URIs, &w.destURI); err != nil {
		return err
	}
	defer l.dest.cut()
	_, l.toLocal, _ = Inside(s.Destination.URIs[w.destURI], s.Destination.Protocol)
	// This also ends calls that a side does not answer.
	stop := context.AfterFunc(ctx, func() {
		time.Sleep(endGrace)
		kill()
		l.src.socket.Close()
		l.dest.socket.Close()
	})
	defer stop()
	deliveries, err := l.begin()
	if err != nil {
		return l.blame(err)
	}
	if w.remaining() == 0 {
		return l.end(closeLimit)
	}
	l.trail = w.trailOf(l.src.uri, l.dest.uri)
	w.set(func(st *Status) {
		st.State, st.Source, st.Destination = Running, l.src.uri, l.dest.uri
	})
	w.log.Info("shovel connected", "src", l.src.uri, "dest", l.dest.uri, "remaining", w.remaining())
	if err := l.move(ctx, deliveries); err != nil {
		_ = l.src.close(endGrace) // so that the last acknowledgements arrive
		return l.blame(err)
	}
	if ctx.Err() != nil {
		_ = l.end(endGrace) // unconfirmed messages are redelivered
		return ctx.Err()
	}
	return l.end(closeLimit)
}

// The memory of a link without messages, and of each unconfirmed message, in bytes.
const linkMemory, flightMemory = 128 << 10, 128

// reserve reserves what a link needs besides its messages.
func (w *Worker) reserve() (release func(), err error) {
	if w.cfg.Reserve == nil {
		return func() {}, nil
	}
	src, dest, sockets := &w.shovel.Source, &w.shovel.Destination, 0
	for _, remote := range []bool{anyRemote(src.URIs, src.Protocol), anyRemote(dest.URIs, dest.Protocol)} {
		if remote {
			sockets++
		}
	}
	return w.cfg.Reserve(w.shovel.VHost, linkMemory+flightMemory*int64(src.Prefetch), sockets)
}

func anyRemote(uris []string, protocol string) bool {
	return slices.ContainsFunc(uris, func(uri string) bool {
		_, inside, _ := Inside(uri, protocol)
		return !inside
	})
}

// blame returns an error, or the misbehaviour of a side that has caused it.
func (l *link) blame(err error) error {
	for _, e := range []*end{l.src, l.dest} {
		if fault := e.socket.blame(err); fault != err { //nolint:errorlint // asks whether err was replaced
			return fmt.Errorf("%s: %w", e.name, fault)
		}
	}
	return err
}

// end closes both sides. The source comes first, so that it gets its acknowledgements.
func (l *link) end(limit time.Duration) error {
	return errors.Join(l.src.close(limit), l.dest.close(limit))
}

// mandatory reports whether the destination should return unroutable messages. It does so before
// the confirm, so without confirms there is no use for it.
func (l *link) mandatory() bool {
	return l.shovel.Destination.Queue != "" && l.shovel.AckMode == OnConfirm
}

// ack acknowledges messages at the source, which may then send more.
func (l *link) ack(n int, last uint64, multiple bool) error {
	l.src.socket.messages.Add(int64(n))
	return l.src.ch.Ack(last, multiple)
}

// begin prepares the queues, the destination's first, and consumes the source. It returns no
// deliveries if there is nothing to move.
func (l *link) begin() (<-chan amqp.Delivery, error) {
	src, dest := &l.shovel.Source, &l.shovel.Destination
	if err := l.beginDestination(dest); err != nil {
		return nil, err
	}
	queue, ready := src.Queue, 0
	var err error
	if queue == "" {
		queue, err = l.ownQueue(src)
	} else {
		ready, err = l.src.ensureQueue(queue, src.Predeclared || l.awaitsStream(src), src.QueueArgs)
	}
	if err != nil {
		return nil, err
	}
	args, ready, err := l.findPosition(src, ready)
	if err != nil {
		return nil, fmt.Errorf("source: %w", err)
	}
	if !l.known {
		l.known = true
		l.set(func(s *Status) { s.Remaining = int64(ready) })
	}
	prefetch := src.Prefetch
	if left := l.remaining(); left == 0 {
		return nil, nil
	} else if left > 0 {
		prefetch = int(min(int64(prefetch), left))
	}
	l.pending = make(chan flight, prefetch)
	if ready > 0 {
		if err := l.src.socket.held.expect(); err != nil {
			return nil, fmt.Errorf("source: %w", err)
		}
	}
	l.src.socket.messages.Store(int64(prefetch))
	if err := l.src.ch.Qos(prefetch, 0, false); err != nil {
		return nil, fmt.Errorf("source: %w", err)
	}
	deliveries, err := l.src.ch.Consume(queue, "", false, false, false, false, args)
	if err != nil {
		return nil, fmt.Errorf("consume from source: %w", err)
	}
	return deliveries, l.pinPosition()
}

func (l *link) beginDestination(to *Destination) error {
	if to.Queue != "" {
		if _, err := l.dest.ensureQueue(to.Queue, to.Predeclared, to.QueueArgs); err != nil {
			return err
		}
	}
	blocked := l.dest.conn.NotifyBlocked(make(chan amqp.Blocking, 1))
	go func() { // until the connection ends
		for b := range blocked {
			l.set(func(s *Status) {
				switch {
				case b.Active && s.State == Running:
					s.State = Blocked
				case !b.Active && s.State == Blocked:
					s.State = Running
				}
			})
		}
	}()
	if l.shovel.AckMode != OnConfirm {
		return nil
	}
	if err := l.dest.ch.Confirm(false); err != nil {
		return fmt.Errorf("destination: %w", err)
	}
	return nil
}

// ownQueue declares the queue through which an exchange is consumed. It lives as long as the
// connection.
func (l *link) ownQueue(src *Source) (string, error) {
	q, err := l.src.ch.QueueDeclare("", false, false, true, false, nil)
	if err != nil {
		return "", fmt.Errorf("source queue: %w", err)
	}
	if err := l.src.ch.QueueBind(q.Name, src.Key, src.Exchange, false, nil); err != nil {
		return "", fmt.Errorf("bind to source exchange: %w", err)
	}
	return q.Name, nil
}

// move moves messages until none are left or ctx ends. It returns when all confirmed ones are
// acknowledged at the source.
func (l *link) move(ctx context.Context, deliveries <-chan amqp.Delivery) error {
	taking, stop := context.WithCancel(ctx)
	defer stop()
	down := l.watch()
	if l.position != nil {
		l.checks = time.Tick(checkEvery)
	}
	if l.remote && l.next != noOffset && !l.shovel.Source.filtered() { // a filter may match no message
		l.overdue = time.After(resumeLimit)
	}
	settled := make(chan error, 1)
	go func() {
		defer stop()
		settled <- l.settle(down)
	}()
	err := l.forward(taking, deliveries, down)
	close(l.pending)
	if e := <-settled; e != nil {
		return e
	}
	return err
}

// watch returns a channel that receives the reason why a side ended.
func (l *link) watch() <-chan error {
	down := make(chan error, 1)
	for _, e := range []*end{l.src, l.dest} {
		for _, closed := range []chan *amqp.Error{
			e.conn.NotifyClose(make(chan *amqp.Error, 1)), e.ch.NotifyClose(make(chan *amqp.Error, 1)),
		} {
			go func() { // until the connection ends
				var err error = errEnded
				if why := <-closed; why != nil {
					err = why
				}
				select {
				case down <- fmt.Errorf("%s: %w", e.name, err):
				default: // it is told already
				}
			}()
		}
	}
	return down
}

// forward publishes deliveries. It returns nil after the last requested message, or when ctx ends.
func (l *link) forward(ctx context.Context, deliveries <-chan amqp.Delivery, down <-chan error) error {
	left := l.remaining()
	for left != 0 {
		var d amqp.Delivery
		var ok bool
		select {
		case <-ctx.Done():
			return nil
		case <-l.overdue:
			if l.src.socket.messages.Load() < int64(cap(l.pending)) {
				continue // a message is arriving slowly, or waits for the budget
			}
			return fmt.Errorf("the source stream delivered nothing at the stored offset for %v: %w", resumeLimit, errRedeclared)
		case d, ok = <-deliveries:
		}
		if ctx.Err() != nil {
			return nil //nolint:nilerr // both were ready: the message is requeued
		}
		if !ok {
			return l.why(down, errEnded)
		}
		if moved, err := l.follow(&d); err != nil {
			return err
		} else if moved {
			l.src.socket.held.release()
			if err := l.ack(1, d.DeliveryTag, false); err != nil {
				return l.why(down, err)
			}
			continue
		}
		if err := l.publish(&d); err != nil {
			return l.why(down, err)
		}
		if left > 0 {
			left--
		}
	}
	return nil
}

// why returns the reason why a side ended, if it arrives soon, because it says more than the errors
// that follow.
func (l *link) why(down <-chan error, otherwise error) error {
	select {
	case err := <-down:
		return err
	case <-time.After(100 * time.Millisecond):
		return otherwise
	}
}

// publish sends a message to the destination, and acknowledges it at once in modes without
// confirms. Messages of a stream always go through settle, which stores offsets in batches.
func (l *link) publish(d *amqp.Delivery) error {
	exchange, key := d.Exchange, d.RoutingKey
	to := &l.shovel.Destination
	switch {
	case to.Queue != "":
		exchange, key = "", to.Queue
	default:
		exchange, key = first(exchange, to.Exchange), first(key, to.Key)
	}
	if l.shovel.AckMode == NoAck && l.position == nil {
		if err := l.ack(1, d.DeliveryTag, false); err != nil {
			return err
		}
	}
	confirm, err := l.send(exchange, key, d)
	l.src.socket.held.release()
	if err != nil {
		return err
	}
	switch {
	case l.shovel.AckMode == OnConfirm || l.position != nil:
		l.set(func(s *Status) { s.Pending++ })
		l.pending <- flight{d.DeliveryTag, l.next - 1, l.digest, confirm} // never blocks: the prefetch limits what the source sends
		return nil
	case l.shovel.AckMode == OnPublish:
		if err := l.ack(1, d.DeliveryTag, false); err != nil {
			return err
		}
	}
	l.moved(1)
	return nil
}

// send publishes a message, or drops it if the destination can never accept it. A refusal would end
// the link, and with it the queue of a shovel from an exchange.
func (l *link) send(exchange, key string, d *amqp.Delivery) (confirm *amqp.DeferredConfirmation, err error) {
	if !l.toLocal || l.cfg.Refuses == nil || !l.cfg.Refuses(exchange, key) {
		l.dest.socket.published.Add(1)
		return l.dest.ch.PublishWithDeferredConfirm(exchange, key, l.mandatory(), false, l.message(d))
	}
	if l.Status().Dropped == 0 {
		l.log.Warn("shovel drops messages with a reserved routing key; further drops are only counted", "exchange", exchange, "key", key)
	}
	l.set(func(s *Status) { s.Dropped++ })
	return confirm, err
}

// settle acknowledges confirmed messages, in order, until there are no more. It stores a
// stream's offset first, so that the prefetch bounds the duplicates after a failure.
func (l *link) settle(down <-chan error) error {
	var next *flight // taken out of pending and not confirmed yet
	for {
		if next == nil {
			var err error
			if next, err = l.nextFlight(); next == nil {
				return err
			}
		}
		if next.confirm != nil {
			select {
			case <-next.confirm.Done():
			case err := <-down:
				return err
			}
		}
		n, last := 0, next
		var refused error
		for next != nil && isDone(next.confirm) {
			if refused = l.confirmed(next, down); refused != nil {
				break
			}
			n, last, next = n+1, next, nil
			select {
			case f, ok := <-l.pending:
				if ok {
					next = &f
				}
			default:
			}
		}
		if n > 0 {
			if err := l.storePosition(last.offset, last.digest); err != nil {
				return err
			}
			if err := l.ack(n, last.tag, true); err != nil {
				return l.why(down, err)
			}
			l.set(func(s *Status) { s.Pending -= n })
			l.moved(n)
		}
		if refused != nil {
			return refused
		}
	}
}

func isDone(c *amqp.DeferredConfirmation) bool {
	if c == nil {
		return true
	}
	select {
	case <-c.Done():
		return true
	default:
		return false
	}
}

// confirmed returns nil when the destination has confirmed a message.
func (l *link) confirmed(f *flight, down <-chan error) error {
	if f.confirm != nil && !f.confirm.Acked() {
		return l.why(down, errors.New("the destination refused a message: the queue may be full"))
	}
	return nil
}
