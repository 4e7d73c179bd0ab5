package fsm

import (
	"cmp"
	"errors"
	"fmt"

	"warren/fsm/command"
	"warren/fsm/internal/encoding"
	"warren/fsm/internal/sorted"
	"warren/fsm/queue"
)

// eachSession calls f for all sessions, by vhost and age.
func (s *state) eachSession(f func(*session)) {
	for _, name := range sorted.Keys(s.vhosts) {
		for session := range s.vhosts[name].clients.All() {
			f(session)
		}
	}
}

func writeSessions(m *Machine, w *encoding.Writer) {
	m.eachSession(func(s *session) {
		w.Later((*sessionName)(s))
		w.Uint(s.epoch)
		if s.conn == nil {
			w.Uint(0)
		} else {
			w.Uint(s.conn.number)
		}
		w.Uint(s.ticket)
		w.Uint(s.expiry)
		w.Constant(s.will)
		w.Uint(s.willDelay)
		w.Uint(uint64(s.left))
		w.Uint(uint64(s.notBefore))
		w.Constant(s.progress)
		w.Uint(uint64(s.leftAt))
		w.Flags(s.nodeLost)
	})
}

// sessionName is the part of a session that never changes.
type sessionName session

func (s *sessionName) Encode(w *encoding.Writer) {
	w.String(s.vhost)
	w.String(s.client)
	w.Uint(s.id)
}

func readSessions(l *loader, r *encoding.Reader) {
	var before session
	for r.More() {
		s := &session{shared: l.shared, vhost: r.String(), client: r.String(), id: r.Bounded(l.shared.LastID), epoch: r.Uint()}
		conn := r.Uint()
		s.ticket = r.Uint()
		s.expiry, s.will, s.willDelay, s.left = r.Uint(), r.Bytes(), r.Uint(), int64(r.Bounded(1<<62))
		s.notBefore, s.progress, s.leftAt = int64(r.Bounded(1<<62)), r.Bytes(), int64(r.Bounded(1<<62))
		s.nodeLost = r.Flags(1) != 0
		if r.Err() != nil {
			return
		}
		if e := l.epochOf(command.Owner{Epoch: s.epoch}); e != nil {
			s.conn = e.connections[conn]
		}
		v := l.vhosts[s.vhost]
		if v == nil || cmp.Or(cmp.Compare(before.vhost, s.vhost), cmp.Compare(before.id, s.id)) >= 0 || v.sessions[s.client] != nil {
			r.Fail("the session of client %q belongs to no vhost, or is in the wrong place", s.client)
			return
		}
		if err := s.check(); err != nil || s.conn != nil && s.conn.session != nil {
			r.Fail("%v", cmp.Or(err, errors.New("a connection has two sessions")))
			return
		}
		before = *s
		s.account = v.Account
		v.addSession(s)
		s.recount()
		if s.conn != nil {
			s.conn.session = s
		}
		s.await()
	}
}

// check returns an error if the session cannot be.
func (s *session) check() error {
	switch {
	case s.conn == nil && (s.epoch != 0 || len(s.will) == 0):
		return fmt.Errorf("the session of client %q has ended", s.client)
	case s.conn != nil && s.epoch == 0 && s.conn.number != s.id:
		return fmt.Errorf("client %q is away, and its session is not kept in the right place", s.client)
	case len(s.will) > 0 && command.Decode(s.will, new(command.Publish)) != nil:
		return fmt.Errorf("the will of client %q is not a message", s.client)
	}
	return nil
}

// checkSessions checks that sessions and connections belong together.
func (m *Machine) checkSessions() error {
	sessions := 0
	var err error
	m.eachSession(func(s *session) {
		if wrong := s.check(); wrong != nil {
			err = wrong
		}
		if at, ok := s.Due(); ok && !s.timer.Awaits(at) {
			err = fmt.Errorf("no timer for the session of client %q at %d", s.client, at)
		}
		if s.conn == nil {
			return
		}
		sessions++
		if s.conn.session != s || m.epochOf(command.Owner{Epoch: s.epoch}).connections[s.conn.number] != s.conn {
			err = fmt.Errorf("the session of client %q has the connection of another one", s.client)
		}
	})
	for _, name := range sorted.Keys(m.vhosts) {
		connected, wills := 0, make(map[willKey]int)
		for s := range m.vhosts[name].clients.All() {
			connected += int(min(s.epoch, 1))
			if key, ok := keyOfWill(s.will); ok {
				wills[key]++
			}
		}
		counts := m.vhosts[name].wills.counts
		wrong := len(counts) != len(wills)
		for s := range m.vhosts[name].clients.All() {
			key, _ := keyOfWill(s.will)
			wrong = wrong || counts[key] != wills[key]
		}
		if wrong {
			err = fmt.Errorf("vhost %q miscounts its retained wills", name)
		}
		if counted := m.vhosts[name].connected; counted != connected {
			err = fmt.Errorf("vhost %q counts %d of %d connected clients", name, counted, connected)
		}
	}
	for _, e := range m.owners() {
		for _, number := range sorted.Keys(e.connections) {
			switch c := e.connections[number]; {
			case c.session != nil:
				sessions--
			case e == m.away && !m.shared.Busy():
				err = fmt.Errorf("nothing needs what client %d has left", number)
			}
		}
	}
	if err == nil && sessions != 0 {
		err = fmt.Errorf("%d sessions have no connection", sessions)
	}
	return err
}

// lateReceipts writes what channels remember of messages that may come twice.
func lateReceipts(s *Snapshot, piece func([]byte)) { queue.WriteReceipts(s.holds, s.has, piece) }

func readReceipts(l *loader, r *encoding.Reader) { l.parts.Receipts(r, l.channel) }
