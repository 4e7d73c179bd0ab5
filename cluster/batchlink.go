package cluster

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"sync"

	"warren/cluster/mux"
	"warren/cluster/pulse"
)

// batchLink sends the batches of one generation to the leader over one connection.
type batchLink struct {
	c      *Cluster
	to     string
	answer func(id uint64, a Answer)
	ended  func() // called last: send is not called any more

	mu      sync.Mutex
	arrived *sync.Cond
	queue   []unsentBatch
	writing bool // a goroutine is writing
	over    bool
	conn    net.Conn
	sent    []sentBatch // without an answer, in order
	bytes   int         // of them
}

type sentBatch struct {
	id   uint64
	size int
}

type unsentBatch struct {
	id    uint64
	batch []byte
}

func newBatchLink(c *Cluster, to string) *batchLink {
	l := &batchLink{c: c, to: to}
	l.arrived = sync.NewCond(&l.mu)
	return l
}

// maxDirectWrite limits the bytes without an answer up to which the proposing goroutine writes a
// batch itself. So few bytes fit into the socket's buffer even if the leader reads nothing.
const maxDirectWrite = 16 << 10

// send takes a batch. It writes a small one at once if no other batch waits.
func (l *batchLink) send(id uint64, batch []byte) {
	l.c.transport.Forward(id, batch)
	l.mu.Lock()
	if l.conn == nil || l.over || l.writing || len(l.queue) > 0 || l.bytes+len(batch) > maxDirectWrite {
		l.queue = append(l.queue, unsentBatch{id, batch})
		l.mu.Unlock()
		l.arrived.Signal()
		return
	}
	l.writing = true
	l.note(id, batch)
	conn := l.conn
	l.mu.Unlock()
	if err := writeBatches(conn, []unsentBatch{{id, batch}}); err != nil {
		_ = conn.Close() // read and write return
	}
	l.wrote()
}

// note counts a batch as sent. The caller holds the lock.
func (l *batchLink) note(id uint64, batch []byte) {
	l.sent = append(l.sent, sentBatch{id, len(batch)})
	l.bytes += len(batch)
}

// wrote lets other goroutines write.
func (l *batchLink) wrote() {
	l.mu.Lock()
	l.writing = false
	more := len(l.queue) > 0
	l.mu.Unlock()
	if more {
		l.arrived.Signal()
	}
}

// abandon ends the link soon. Unanswered batches become Unknown. It neither blocks nor calls back.
func (l *batchLink) abandon() {
	l.mu.Lock()
	l.over = true
	if l.conn != nil {
		_ = l.conn.Close() // read and write return
	}
	l.mu.Unlock()
	l.arrived.Broadcast()
}

// run connects, writes and reads until the link ends. Then it answers the remaining batches.
func (l *batchLink) run(ctx context.Context) {
	stop := context.AfterFunc(ctx, l.abandon)
	defer stop()
	conn, err := l.connect(ctx)
	if err == nil {
		var wg sync.WaitGroup
		wg.Go(func() {
			err := l.read(conn)
			l.c.log.Debug("batch link ends", "leader", l.to, "error", err)
			l.abandon()
		})
		l.write(conn)
		l.abandon()
		wg.Wait()
	} else {
		l.c.log.Debug("batch link", "leader", l.to, "error", err)
		pulse.Pause(ctx, refusalPause) // see refusalPause
	}
	l.finish()
}

func (l *batchLink) connect(ctx context.Context) (net.Conn, error) {
	conn, err := l.c.members.Dial(ctx, mux.Propose, l.to)
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.conn = conn
	if l.over {
		_ = conn.Close() // abandoned meanwhile
		return nil, fmt.Errorf("leader %s: %w", l.to, net.ErrClosed)
	}
	return conn, nil
}

// write sends the queued batches until the link ends.
func (l *batchLink) write(conn net.Conn) {
	for {
		l.mu.Lock()
		for (len(l.queue) == 0 || l.writing) && !l.over {
			l.arrived.Wait()
		}
		if l.over {
			l.mu.Unlock()
			return
		}
		todo := l.queue
		l.queue, l.writing = nil, true
		for _, q := range todo {
			l.note(q.id, q.batch)
		}
		l.mu.Unlock()
		err := writeBatches(conn, todo)
		l.wrote()
		if err != nil {
			return
		}
	}
}

func writeBatches(conn net.Conn, todo []unsentBatch) error {
	heads := make([]byte, len(todo)*mux.FrameHeader)
	bufs := make(net.Buffers, 0, 2*len(todo))
	for i, q := range todo {
		h := (*[mux.FrameHeader]byte)(heads[i*mux.FrameHeader:])
		mux.PutFrameHeader(h, mux.FrameBatch, q.id, len(q.batch))
		bufs = append(bufs, h[:], q.batch)
	}
	_, err := bufs.WriteTo(conn)
	return err
}

func (l *batchLink) read(conn net.Conn) error {
	r := bufio.NewReader(conn)
	for {
		f, err := mux.ReadFrame(r, 1)
		if err != nil {
			return err
		}
		if f.Type != mux.FrameAnswer || len(f.Payload) != 1 || f.Payload[0] > byte(Refused) {
			return fmt.Errorf("%w: %d in answer to a batch", mux.ErrFrameType, f.Type)
		}
		l.mu.Lock()
		at := slices.IndexFunc(l.sent, func(s sentBatch) bool { return s.id == f.ID })
		if at >= 0 {
			l.bytes -= l.sent[at].size
			l.sent = slices.Delete(l.sent, at, at+1)
		}
		l.mu.Unlock()
		if at < 0 {
			return fmt.Errorf("%w: answer to batch %d, which is not out", mux.ErrRequest, f.ID)
		}
		l.answer(f.ID, Answer(f.Payload[0]))
	}
}

// finish answers the remaining batches.
func (l *batchLink) finish() {
	l.abandon()
	l.ended()
	l.mu.Lock()
	sent, queue := l.sent, l.queue
	l.sent, l.queue = nil, nil
	l.mu.Unlock()
	for _, s := range sent {
		l.answer(s.id, Unknown)
	}
	for _, q := range queue {
		l.answer(q.id, Refused)
	}
}

// maxUnanswered bounds the batches of one follower without an answer. At the limit, its connection
// is not read.
const maxUnanswered = 1024

// takeBatches is the leader's end of a batchLink.
func (c *Cluster) takeBatches(conn net.Conn, h mux.Hello) {
	room := make(chan struct{}, maxUnanswered)
	out := newAnswers(conn)
	src := &source{follower: h.Node, answer: func(id uint64, a Answer) {
		out.put(id, a)
		<-room
	}}
	stop := context.AfterFunc(c.ctx, func() { _ = conn.Close() })
	defer stop()
	var wg sync.WaitGroup
	wg.Go(out.run)
	defer wg.Wait()
	defer out.stop()
	defer src.fail()
	r := bufio.NewReader(conn)
	for id := uint64(0); ; id++ {
		f, err := mux.ReadFrame(r, MaxBatch)
		id = cmp.Or(id, f.ID) // the follower chooses the first id
		if err == nil && (f.Type != mux.FrameBatch || f.ID != id) {
			err = fmt.Errorf("%w: frame of type %d with id %d where batch %d should be", mux.ErrRequest, f.Type, f.ID, id)
		}
		if err != nil {
			c.log.Debug("batches of a node end", "node", h.Node, "error", err)
			return
		}
		select {
		case room <- struct{}{}:
		case <-c.ctx.Done():
			return
		}
		c.submitter.put(submission{from: src, id: f.ID, batch: f.Payload})
	}
}

// answers writes answers to a follower, as many at once as there are.
type answers struct {
	conn net.Conn

	mu      sync.Mutex
	arrived *sync.Cond
	buf     []byte
	over    bool
}

func newAnswers(conn net.Conn) *answers {
	a := &answers{conn: conn}
	a.arrived = sync.NewCond(&a.mu)
	return a
}

func (a *answers) put(id uint64, answer Answer) {
	a.mu.Lock()
	if !a.over {
		a.buf = mux.AppendFrame(a.buf, mux.FrameAnswer, id, byte(answer))
	}
	a.mu.Unlock()
	a.arrived.Signal()
}

func (a *answers) stop() {
	a.mu.Lock()
	a.over = true
	a.mu.Unlock()
	a.arrived.Signal()
	_ = a.conn.Close() // takeBatches has ended
}

func (a *answers) run() {
	var spare []byte
	for {
		a.mu.Lock()
		for len(a.buf) == 0 && !a.over {
			a.arrived.Wait()
		}
		if a.over {
			a.mu.Unlock()
			return
		}
		b := a.buf
		a.buf = spare[:0]
		a.mu.Unlock()
		if _, err := a.conn.Write(b); err != nil {
			_ = a.conn.Close() // takeBatches ends
			return
		}
		spare = b
	}
}
