package fsm

import (
	"crypto/sha256"

	"warren/fsm/command"
	"warren/fsm/internal/shrink"
)

// A willKey identifies a retained will by its topic and payload.
type willKey [sha256.Size]byte

// keyOfWill returns false unless there is a will and it is retained.
func keyOfWill(encoded []byte) (willKey, bool) {
	var will command.Publish
	if len(encoded) == 0 || command.Decode(encoded, &will) != nil || len(will.Retained) == 0 {
		return willKey{}, false
	}
	topic, payload := sha256.Sum256(will.Retained), sha256.Sum256(will.Body)
	return sha256.Sum256(append(topic[:], payload[:]...)), true
}

// retainedWills counts the sessions that have each retained will. It follows from the sessions.
type retainedWills struct {
	counts map[willKey]int
	peak   shrink.Peak
}

func (w *retainedWills) add(will []byte, n int) {
	key, ok := keyOfWill(will)
	if !ok {
		return
	}
	if w.counts == nil {
		w.counts = make(map[willKey]int)
	}
	if w.counts[key] += n; w.counts[key] == 0 {
		shrink.Delete(&w.counts, &w.peak, key)
	}
}

func (w *retainedWills) has(will []byte) bool {
	key, ok := keyOfWill(will)
	return ok && w.counts[key] > 0
}

// setWill replaces the will of a session; nil removes it.
func (m *Machine) setWill(s *session, will []byte) {
	const hashCost = 4 // per byte; a will that ends may be hashed twice
	m.shared.Meter.Charge(hashCost, len(s.will)+len(will))
	wills := &m.vhosts[s.vhost].wills
	wills.add(s.will, -1)
	wills.add(will, 1)
	s.will = will
	s.recount()
}

// publishWill publishes the will of a client that is away, if it has one.
//
// Clients notice the loss of a node before the cluster does, and many reconnect under a random
// identifier. Their old will would replace the retained message that announces their return. So it
// is left to another session that has the same will.
func (m *Machine) publishWill(s *session) {
	encoded, v := s.will, m.vhosts[s.vhost]
	m.setWill(s, nil)
	if len(encoded) == 0 || s.nodeLost && v.wills.has(encoded) {
		return
	}
	var will command.Publish
	if command.Decode(encoded, &will) == nil { // openSession has checked it
		v.PublishWill(&will)
	}
}
