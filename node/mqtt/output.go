package mqtt

import (
	"sync"

	"warren/node/session"
	"warren/protocol/buffer"
)

const (
	// maxAtOnce is up to how many bytes a turn writes itself: starting a goroutine costs more.
	maxAtOnce = 8 << 10
	// maxUnwritten is how many bytes of deliveries, and of answers to packets, may each be gathered
	// behind the bytes that are being written.
	maxUnwritten = 256 << 10
	// maxUnsent is how many bytes the system holds that it cannot send yet.
	maxUnsent = 128 << 10
)

// An output gathers packets for the client. It belongs to the turn. It has a writer only while it
// has packets.
type output struct {
	socket  *session.Socket
	w       *buffer.Writer
	writing bool   // a goroutine writes
	sending int    // size of that goroutine's writer
	answers int    // bytes that packets of the client have caused, not notices
	packets uint64 // added since countTraffic
	err     error

	draining bool // it counts as full until everything is written
}

var writers = sync.Pool{New: func() any { return new(buffer.Writer) }}

// writer returns the writer to which the caller adds one packet.
func (o *output) writer() *buffer.Writer {
	o.packets++
	if o.w == nil {
		o.w = writers.Get().(*buffer.Writer)
		o.w.Reset(o.socket.Out)
	}
	return o.w
}

// append adds what f appends.
func (o *output) append(f func(dst []byte) []byte) {
	w := o.writer()
	w.Set(f(w.Buf()))
}

func (o *output) buffered() int {
	if o.w == nil {
		return 0
	}
	return o.w.Buffered()
}

// size returns the memory of the writers, in bytes.
func (o *output) size() int {
	if o.w == nil {
		return o.sending
	}
	return o.sending + o.w.Size()
}

// full reports whether so much waits to be written that no delivery may be added.
func (o *output) full() bool { return o.draining || o.buffered() >= maxUnwritten }

// drained reports whether draining may end.
func (o *output) drained() bool { return o.draining && o.idle() }

// idle reports whether everything is written.
func (o *output) idle() bool { return !o.writing && o.buffered() == 0 }

// flush writes what was gathered if it is little and the socket accepts it at once. Otherwise it
// returns a writer, which the caller must flush on another goroutine, and then give to written.
func (o *output) flush() *buffer.Writer {
	if o.writing || o.buffered() == 0 {
		return nil
	}
	o.answers = 0
	w := o.w
	if o.socket.CanTry() && w.Buffered() <= maxAtOnce {
		before := w.BytesWritten()
		done := w.TryFlush(o.socket.TryWrite)
		if n := w.BytesWritten() - before; n > 0 {
			o.socket.CountSent(n)
		}
		if done {
			o.release(w)
			o.w = nil
			return nil
		}
	}
	o.w, o.writing, o.sending = nil, true, w.Size()
	return w
}

// written takes a writer back.
func (o *output) written(w *buffer.Writer, err error) {
	o.writing, o.sending = false, 0
	if err != nil {
		o.err = err
		return
	}
	o.release(w)
}

func (o *output) release(w *buffer.Writer) {
	w.Reset(nil)
	writers.Put(w)
}
