package members

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"time"

	"warren/cluster/mux"
)

// Handler answers one Call. from is the id of the calling node. The handler may keep the payload.
type Handler func(ctx context.Context, from string, payload []byte) ([]byte, error)

// MaxCall is the largest payload of a Call or of its answer, in bytes.
const MaxCall = 64 << 20

// callTime bounds a Call whose context has no deadline.
const callTime = 5 * time.Second

// Errors of Call.
var (
	ErrClosed      = errors.New("cluster is shut down")
	ErrUnreachable = errors.New("node is unreachable")
	ErrNotSent     = errors.New("the call was not sent")
	ErrNoMethod    = errors.New("node has no such method")
	ErrNotMember   = errors.New("node is not a member of the cluster yet")
	ErrTooLarge    = errors.New("payload is too large")
)

// RemoteError is an error that a handler on another node returned.
type RemoteError struct {
	Node, Method, Message string
}

func (e *RemoteError) Error() string {
	return fmt.Sprintf("%s on node %s: %s", e.Method, e.Node, e.Message)
}

// notSent is the error of a call that was never sent.
type notSent struct{ error }

func (e notSent) Unwrap() error        { return e.error }
func (e notSent) Is(target error) bool { return target == ErrNotSent }

// Call asks another node, or this one, and waits for the answer until ctx ends. Without a deadline
// in ctx it waits for 5 s. It fails at once if there is no connection to the node. payload must not
// change before Call returns. Errors are ErrUnreachable (and ErrNotSent, if there was no
// connection), ErrNoMethod, ErrNotMember, ErrTooLarge, a *RemoteError, or the error of ctx.
func (m *Members) Call(ctx context.Context, node, method string, payload []byte) ([]byte, error) {
	if len(payload) > MaxCall {
		return nil, ErrTooLarge
	}
	if len(method) > 255 {
		return nil, fmt.Errorf("%w: %.20s…", ErrNoMethod, method)
	}
	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, callTime)
		defer cancel()
	}
	var r reply
	if node == m.cfg.ID {
		r.status, r.payload = m.answer(ctx, mux.Hello{Identity: m.identity()}, method, payload)
	} else if l := m.links.get(node); l != nil {
		r = l.call(ctx, method, payload)
	} else {
		return nil, ErrClosed
	}
	switch {
	case r.err != nil:
		return nil, r.err
	case r.status == mux.ReplyOK:
		return r.payload, nil
	case r.status == mux.ReplyNoMethod:
		return nil, fmt.Errorf("%w: %s on node %s", ErrNoMethod, method, node)
	}
	text := string(r.payload)
	for _, known := range append([]error{ErrClosed, ErrUnreachable, ErrNotMember, ErrTooLarge}, m.cfg.Errors...) {
		if rest, ok := strings.CutPrefix(text, known.Error()); ok {
			return nil, fmt.Errorf("%w%s", known, rest)
		}
	}
	return nil, &RemoteError{Node: node, Method: method, Message: text}
}

// reply is the answer to a call, or err if there is none.
type reply struct {
	status  mux.ReplyStatus
	payload []byte
	err     error
}

// call sends a request and waits for its answer.
func (l *link) call(ctx context.Context, method string, payload []byte) reply {
	conn, err := l.connected(ctx)
	if err != nil {
		return reply{err: notSent{err}}
	}
	ch := make(chan reply, 1)
	l.mu.Lock()
	if l.conn != conn {
		l.mu.Unlock()
		return reply{err: l.broke()}
	}
	l.nextID++
	id := l.nextID
	l.pending[id] = ch
	l.used = time.Now()
	l.mu.Unlock()

	deadline, _ := ctx.Deadline() // Call has set one
	wait := max(time.Until(deadline), time.Millisecond)
	head := mux.AppendRequest(make([]byte, mux.FrameHeader, mux.FrameHeader+64), method, uint32(wait.Milliseconds()), nil)
	mux.PutFrameHeader((*[mux.FrameHeader]byte)(head), mux.FrameCall, id, len(head)-mux.FrameHeader+len(payload))
	if err := l.write(conn, head, payload); err != nil {
		_ = conn.Close() // half of a frame may be sent; serve answers the call
	}
	select {
	case r := <-ch:
		return r
	case <-ctx.Done():
		l.mu.Lock()
		delete(l.pending, id)
		l.mu.Unlock()
		return reply{err: fmt.Errorf("%s on node %s: %w", method, l.id, ctx.Err())}
	}
}

// maxCalls bounds how many calls of one connection are answered at a time.
const maxCalls = 64

// answerCalls is the mux's handler for call connections.
func (m *Members) answerCalls(conn net.Conn, h mux.Hello) {
	ctx, cancel := context.WithCancel(m.ctx)
	var wg sync.WaitGroup
	var out sync.Mutex
	defer wg.Wait()
	defer cancel()
	defer conn.Close()
	link := m.cfg.Judge.Opened(h.Node, h.Process)
	defer link.Ended()
	send := func(b ...[]byte) {
		out.Lock()
		defer out.Unlock()
		_ = conn.SetWriteDeadline(time.Now().Add(m.cfg.LinkTimeout))
		bufs := net.Buffers(b)
		if _, err := bufs.WriteTo(conn); err != nil {
			_ = conn.Close() // the reader sees it
		}
	}
	room := make(chan struct{}, maxCalls)
	for {
		// The other side pings: long silence means that it is gone.
		if err := conn.SetReadDeadline(time.Now().Add(2 * m.cfg.LinkTimeout)); err != nil {
			return
		}
		f, err := mux.ReadFrame(conn, MaxCall+512)
		if err != nil {
			return
		}
		link.Heard()
		switch f.Type {
		case mux.FramePing:
			send(m.pongFrame(f.ID))
		case mux.FrameLeads:
			link.Leads(f.ID)
		case mux.FrameCall:
			method, waitMS, payload, err := mux.ParseRequest(f.Payload)
			if err != nil {
				m.log.Warn("invalid frame from another node; closing the connection", "peer", m.Name(h.Node), "error", err)
				return
			}
			room <- struct{}{}
			wg.Go(func() {
				defer func() { <-room }()
				ctx, cancel := context.WithTimeout(ctx, time.Duration(waitMS)*time.Millisecond)
				defer cancel()
				status, answer := m.answer(ctx, h, method, payload)
				var head [mux.FrameHeader]byte
				mux.PutFrameHeader(&head, mux.FrameReply, f.ID, 1+len(answer))
				send(head[:], []byte{byte(status)}, answer)
			})
		default:
			m.log.Warn("invalid frame from another node; closing the connection", "peer", m.Name(h.Node), "error", mux.ErrFrameType, "type", f.Type)
			return
		}
	}
}

// answer runs the handler of one call.
func (m *Members) answer(ctx context.Context, h mux.Hello, method string, payload []byte) (mux.ReplyStatus, []byte) {
	handler, open := m.service.Open[method]
	if !open {
		handler = m.service.ByMembers[method]
	}
	if handler == nil {
		return mux.ReplyNoMethod, nil
	}
	if !open && h.Node != m.cfg.ID && (h.Cluster == "" || h.Cluster != m.Cluster()) {
		return mux.ReplyError, []byte(ErrNotMember.Error())
	}
	answer, err := handler(ctx, h.Node, payload)
	if err != nil {
		return mux.ReplyError, []byte(err.Error())
	}
	if len(answer) > MaxCall {
		return mux.ReplyError, []byte(ErrTooLarge.Error())
	}
	return mux.ReplyOK, answer
}
