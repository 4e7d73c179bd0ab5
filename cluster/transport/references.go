package transport

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// The leader does not send a large batch back to the follower that forwarded it. It sends a reference:
//
//	id of the batch (8), CRC-32C of the entry (4), the first Prepared bytes of the entry
//
// Only pipelines carry references. A follower that cannot resolve one closes the connection. Raft then
// repeats the entries without a pipeline, so the follower gets them whole.
const (
	// Prepared is how many bytes at the start of a batch the leader may change.
	Prepared = 64

	referenceSize = 12 + Prepared
	// leastReferenced is the size of the smallest batch that gets a reference, in bytes.
	leastReferenced = 4 << 10
	// mostForwarded is how many batches a follower keeps. A node usually has four in flight.
	mostForwarded = 16
	// referenceLag is how far another follower may lag; see pipeline.mayRefer.
	referenceLag = 250 * time.Millisecond
)

var (
	castagnoli = crc32.MakeTable(crc32.Castagnoli)

	errUnresolved = errors.New("reference to a batch that this node does not have")
)

// Origin returns the raft.Log.Extensions for a batch that a follower has forwarded with an id. They
// stay in the leader's memory, so an entry that it reads from disk is sent whole.
func Origin(follower string, id uint64, batch []byte) []byte {
	if follower == "" || len(batch) < leastReferenced {
		return nil
	}
	return append(binary.BigEndian.AppendUint64(nil, id), follower...)
}

// reference returns the reference to an entry if it came from the follower, or else nil.
func reference(l *raft.Log, follower raft.ServerID) []byte {
	if len(l.Extensions) <= 8 || string(l.Extensions[8:]) != string(follower) {
		return nil
	}
	b := append(make([]byte, 0, referenceSize), l.Extensions[:8]...)
	b = binary.BigEndian.AppendUint32(b, crc32.Checksum(l.Data, castagnoli))
	return append(b, l.Data[:Prepared]...)
}

// mayRefer reports whether the other followers keep up with a request. With references, a follower
// can commit its batches faster than the leader's link carries them to the others, whose clients would
// wait longer and longer. Whole entries slow it down to their speed.
func (p *pipeline) mayRefer(req *raft.AppendEntriesRequest) bool {
	p.t.mu.Lock()
	defer p.t.mu.Unlock()
	for _, other := range p.t.pipelines {
		if other != p && other.lacks(req.Entries[0].AppendedAt.Add(-referenceLag)) {
			return false
		}
	}
	return true
}

// lacks reports whether the follower has yet to acknowledge an entry that was appended before a time.
func (p *pipeline) lacks(before time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.ContainsFunc(p.sent, func(a *appended) bool {
		return len(a.req.Entries) > 0 && a.req.Entries[0].AppendedAt.Before(before)
	})
}

// forwarded holds the batches that this node has sent to a leader, until their references arrive.
type forwarded struct {
	mu      sync.Mutex
	batches []forwardedBatch // the oldest first
	expiry  *time.Timer      // drops batches that were refused, or came back whole
}

type forwardedBatch struct {
	id   uint64
	data []byte
}

// Forward is called before this node sends a batch to the leader. No other batch of this node may have
// the same id, even in another process. The batch must not change afterwards.
func (t *Transport) Forward(id uint64, batch []byte) {
	if len(batch) < leastReferenced {
		return
	}
	f := &t.forwarded
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.batches) == mostForwarded {
		f.batches = slices.Delete(f.batches, 0, 1)
	}
	f.batches = append(f.batches, forwardedBatch{id, batch})
	if f.expiry == nil {
		f.expiry = time.AfterFunc(timeout, f.clear)
	}
	f.expiry.Reset(timeout)
}

func (f *forwarded) clear() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.batches = nil
}

// resolve returns the data of the entry that a reference stands for.
func (f *forwarded) resolve(ref []byte) ([]byte, error) {
	if len(ref) != referenceSize {
		return nil, errAppendFrame
	}
	data := slices.Clone(f.remove(binary.BigEndian.Uint64(ref))) // its proposer may still read it
	copy(data, ref[12:])
	if data == nil || crc32.Checksum(data, castagnoli) != binary.BigEndian.Uint32(ref[8:]) {
		return nil, errUnresolved
	}
	return data, nil
}

// remove returns a batch, or nil. It drops earlier batches too, because the log keeps their order.
func (f *forwarded) remove(id uint64) []byte {
	f.mu.Lock()
	defer f.mu.Unlock()
	for i, b := range f.batches {
		if b.id == id {
			f.batches = slices.Delete(f.batches, 0, i+1)
			return b.data
		}
	}
	return nil
}
