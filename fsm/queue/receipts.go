package queue

import (
	"warren/fsm/command"
	"warren/fsm/internal/encoding"
	"warren/fsm/meter"
)

// MQTT's QoS 2 passes each message once, although either side may repeat itself. So a channel
// remembers which of its deliveries the client has received, and which messages the client has
// published and may publish again.

// receive marks unsettled deliveries that the client has received. The mark is the bit that means
// "redelivered" in the chunks of a queue.
func (ch *Channel) receive(from, to uint64) {
	s := &ch.deliveries
	for n, ok := s.next(from); ok && n <= to; n, ok = s.next(n + 1) {
		at, slot, _ := s.lookup(n)
		c := s.writable(&ch.store.deliveries, at)
		c.redelivered.set(slot)
		if !c.at(slot).queue.deleted {
			ch.store.Meter.Charge(meter.Step, 1)
		}
	}
}

// Knows reports whether the client has published a message with this identifier.
func (ch *Channel) Knows(identifier uint16) bool {
	_, _, ok := ch.published.lookup(uint64(identifier))
	return ok
}

// Remember remembers the identifier of a message that the client has published.
func (ch *Channel) Remember(identifier uint16) {
	ch.published.add(&ch.store.revoked, uint64(identifier), struct{}{})
}

// Forget forgets the identifier of a message that the client will not publish again.
func (ch *Channel) Forget(identifier uint16) {
	if at, slot, ok := ch.published.lookup(uint64(identifier)); ok {
		ch.published.remove(&ch.store.revoked, at, slot)
	}
}

// Remembered returns the number of identifiers that the channel remembers.
func (ch *Channel) Remembered() int { return ch.published.count }

// Identifiers returns the identifiers that the channel remembers, in order.
func (ch *Channel) Identifiers() (all []uint16) {
	ch.published.each(func(n uint64, _ struct{}) { all = append(all, uint16(n)) })
	return all
}

// WriteReceipts writes what channels remember of QoS 2, each in a piece: see fsm/format.go. has
// reports whether a queue existed at the capture.
func WriteReceipts(all []Ledger, has func(*Queue) bool, emit func([]byte)) {
	w := encoding.NewBuffer(0)
	for i := range all {
		v := &all[i]
		w.Reset()
		w.Uint(v.times.owner.Epoch)
		w.Uint(v.times.owner.Conn)
		w.Uint(uint64(v.times.owner.Number))
		head := len(w.Buffered())
		var before uint64
		for _, c := range v.chunks {
			for slot := c.redelivered.next(0); slot < chunkSize; slot = c.redelivered.next(slot + 1) {
				if n := c.base + uint64(slot); has(c.at(slot).queue) {
					w.Uint(n - before)
					before = n
				}
			}
		}
		w.Uint(0)
		before = 0
		for _, c := range v.published {
			c.each(func(slot int) {
				n := c.base + uint64(slot)
				w.Uint(n - before)
				before = n
			})
		}
		w.Uint(0)
		if len(w.Buffered()) > head+2 {
			emit(w.Buffered())
		}
	}
}

// Receipts reads a piece of what WriteReceipts wrote. find returns the channel of an owner, nil if
// there is none.
func (l *Loader) Receipts(r *encoding.Reader, find func(command.Owner) *Channel) {
	owner := command.Owner{Epoch: r.Uint(), Channel: command.Channel{Conn: r.Uint(), Number: uint16(r.Bounded(1<<16 - 1))}}
	ch := find(owner)
	if r.Err() != nil {
		return
	}
	if ch == nil || ch.published.count > 0 {
		r.Fail("the receipts of channel %v belong to nothing, or come twice", owner)
		return
	}
	var n uint64
	for step := r.Uint(); step != 0 && r.Err() == nil; step = r.Uint() {
		n += step
		if _, _, ok := ch.deliveries.lookup(n); !ok || step > maxNumber {
			r.Fail("delivery %d of channel %v was received, and is not there", n, owner)
			return
		}
		ch.receive(n, n)
	}
	n = 0
	for step := r.Uint(); step != 0 && r.Err() == nil; step = r.Uint() {
		if n += step; step > 1<<16-1 || n > 1<<16-1 {
			r.Fail("identifier %d of channel %v cannot be", n, owner)
			return
		}
		ch.Remember(uint16(n))
	}
}
