package amqp

import (
	"errors"
	"io"
	"time"

	"warren/node/session"
	"warren/protocol"
)

const (
	// maxBurst is the most frames that the reader hands over at once.
	maxBurst = 1024
	// maxAtOnce is up to how many bytes a turn writes itself: waking the writer costs more.
	maxAtOnce = 8 << 10
	// maxUnwritten is how many bytes of deliveries, and of answers to frames, may each be gathered
	// behind the bytes that are being written.
	maxUnwritten = 256 << 10
	// maxPostponed is how many bytes of frames may wait behind synchronous methods. Then no frame is
	// handled until one of the methods is answered.
	maxPostponed = 1 << 20
	// frameCost is what a postponed frame costs besides its payload, in bytes.
	frameCost = 64
)

// A burst is what one read brought: whole frames, and then perhaps an error. The frames are in the
// reader's buffer until it resumes.
type burst struct {
	frames []protocol.Frame
	err    error
}

// An input holds the frames of the client that are not handled yet. Its fields belong to the turn,
// except the reader, which belongs to its goroutine once the handshake is over.
type input struct {
	socket  *session.Socket
	reader  *protocol.Reader
	resume  chan struct{} // capacity 1: the burst is handled
	stopped chan struct{}

	burst
	reading   bool             // false while the reader waits to resume
	replay    []protocol.Frame // that channels have postponed and released
	postponed int              // bytes in replay and in channels

	readSince time.Time     // when reading became true
	idle      time.Duration // the sum of earlier reads
}

func newInput(socket *session.Socket) input {
	source := &reportingReader{socket: socket}
	source.reader = protocol.NewReader(source)
	return input{
		socket: socket, reader: source.reader, reading: true, readSince: time.Now(),
		resume: make(chan struct{}, 1), stopped: make(chan struct{}),
	}
}

// A reportingReader reports the size of the reader's buffer before it waits for the client.
type reportingReader struct {
	socket *session.Socket
	reader *protocol.Reader
}

func (r *reportingReader) Read(p []byte) (int, error) {
	r.socket.SetReadBuffer(r.reader.Size())
	return r.socket.Read(p)
}

// run is the reader goroutine. It passes each burst to take, and reads again only after next was
// called. So frames need not be copied: protocol.Reader moves its buffer only when it reads. take
// returns false when the connection has ended.
func (in *input) run(take func(burst) bool) {
	var frames []protocol.Frame
	for {
		f, err := in.reader.ReadFrame()
		frames = frames[:0]
		for err == nil {
			frames = append(frames, f)
			if len(frames) == maxBurst || !in.reader.FrameBuffered() {
				break
			}
			f, err = in.reader.ReadFrame()
		}
		if !take(burst{frames: frames, err: err}) {
			return
		}
		select {
		case <-in.resume:
		case <-in.stopped:
			return
		}
		if err != nil {
			in.discard(err, take)
			return
		}
	}
}

// discard drops what follows an error in the stream, so that the client can read our
// connection.close before its socket breaks.
func (in *input) discard(cause error, take func(burst) bool) {
	var broken *protocol.Error
	if !errors.As(cause, &broken) {
		return
	}
	_, err := io.Copy(io.Discard, in.socket)
	if err == nil {
		err = io.EOF
	}
	take(burst{err: err})
}

func (in *input) stop() { close(in.stopped) }

// next lets the reader read on, and returns the error with which the burst ended.
func (in *input) next() error {
	err := in.err
	in.reading, in.burst, in.readSince = true, burst{}, time.Now()
	in.resume <- struct{}{} // has room: the reader waits for it
	return err
}

// received stores the reader's burst.
func (in *input) received(b burst) {
	in.idle = in.idleTime()
	in.reading, in.burst = false, b
}

// idleTime returns how long the connection has waited for the client's frames, in total.
func (in *input) idleTime() time.Duration {
	if !in.reading {
		return in.idle
	}
	return in.idle + time.Since(in.readSince)
}

// waiting reports whether frames are not handled yet.
func (in *input) waiting() bool { return len(in.frames) > 0 || len(in.replay) > 0 }

// release lets frames that a channel has postponed be handled before those of the burst.
func (in *input) release(frames []protocol.Frame) {
	if len(in.replay) == 0 {
		in.replay = frames
	} else {
		in.replay = append(in.replay, frames...)
	}
}

// replayed removes the first released frame, once it is handled.
func (in *input) replayed() {
	if len(in.replay) == 0 {
		return // the frame has closed the connection
	}
	in.postponed -= len(in.replay[0].Payload) + frameCost
	in.replay[0] = protocol.Frame{}
	in.replay = in.replay[1:]
}

func (in *input) dropReplay() { in.replay, in.postponed = nil, 0 }

// An output takes frames for the client. It belongs to the turn; its second buffer is with the
// writer goroutine while that writes it.
type output struct {
	*protocol.Writer
	spare    *protocol.Writer // nil while the writer goroutine has it
	socket   *session.Socket
	toWriter chan *protocol.Writer
	written  chan written

	writing  int  // size of the buffer that the writer goroutine got last
	answers  int  // bytes that frames of the client have caused, not notices
	quiet    bool // nothing was written since the last tick
	draining bool // it counts as full until everything is written
}

type written struct {
	w   *protocol.Writer
	err error
}

func newOutput(socket *session.Socket) output {
	return output{
		Writer: protocol.NewWriter(socket.Out), spare: protocol.NewWriter(socket.Out), socket: socket,
		toWriter: make(chan *protocol.Writer, 1), written: make(chan written, 1),
	}
}

// run is the writer goroutine.
func (o *output) run() {
	for w := range o.toWriter {
		o.written <- written{w, o.write(w)} // has room: the writer has one buffer at a time
	}
}

func (o *output) write(w *protocol.Writer) error {
	before := w.BytesWritten()
	err := w.Flush()
	o.socket.CountSent(w.BytesWritten() - before)
	return err
}

func (o *output) stop() { close(o.toWriter) }

// flush writes what was gathered if it is little and the socket accepts it at once. Otherwise it
// hands it to the writer, unless that is still busy: then more is gathered. It reports whether the
// writer has it.
func (o *output) flush() bool {
	if o.spare == nil || o.Buffered() == 0 {
		return false
	}
	o.answers = 0
	if o.socket.CanTry() && o.Buffered() <= maxAtOnce {
		before := o.BytesWritten()
		done := o.TryFlush(o.socket.TryWrite)
		if n := o.BytesWritten() - before; n > 0 {
			o.socket.CountSent(n)
			o.quiet = false
		}
		if done {
			return false
		}
	}
	o.writing = o.Size()
	o.toWriter <- o.Writer // has room: the writer is idle
	o.Writer, o.spare = o.spare, nil
	o.quiet = false
	return true
}

// size returns the memory of both buffers, in bytes.
func (o *output) size() int {
	if o.spare == nil {
		return o.Size() + o.writing
	}
	return o.Size() + o.spare.Size()
}

// full reports whether so much waits to be written that no delivery may be added.
func (o *output) full() bool { return o.draining || o.Buffered() >= maxUnwritten }

// drained reports whether draining may end.
func (o *output) drained() bool { return o.draining && o.idle() }

// idle reports whether everything is written.
func (o *output) idle() bool { return o.spare != nil && o.Buffered() == 0 }

// tick is called twice in a heartbeat interval. It reports whether a heartbeat is due, because
// nothing was written since the last tick.
func (o *output) tick() (due bool) {
	due = o.quiet && o.idle()
	if due {
		o.Shrink()
		o.spare.Shrink()
	}
	o.quiet = true
	return due
}
