package cluster

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"warren/cluster/pulse"
	"warren/cluster/transport"
)

// submitter puts batches in the log while this node leads. It does so one at a time, so that
// Prepare runs in the order of the log: on the caller's goroutine if no other batch waits, or on
// its own. Another goroutine collects the answers.
type submitter struct {
	c  *Cluster
	wg sync.WaitGroup

	entering sync.Mutex // held while batches are put in the log
	// unstored identifies the last batch that was let in, until Raft has stored or refused it. Raft
	// takes batches in order, so nil means that none is on its way to the log.
	unstored atomic.Pointer[byte]

	mu        sync.Mutex
	arrived   *sync.Cond // changes of the fields below
	queue     []submission
	held      time.Duration // the least patience in the queue; 0: the queue is due
	holdTimer *time.Timer   // fires when that patience ends
	pacer     pacer
	inflight  []entered // Raft has them, and await has not looked at them
	open      int       // how many Raft has not answered
	paused    bool      // no batch enters the log; see handTo
	stopped   bool
	ended     bool // inflight remains empty
}

// source is where batches come from, in order: a generation of this node's own proposals, or the
// connection of a follower. After a batch that may not be in the log, no later batch of the source
// enters it.
type source struct {
	follower string                    // its id; empty for this node
	answer   func(id uint64, a Answer) // called once for each batch; must not block

	mu     sync.Mutex
	failed bool
}

func (s *source) fail() {
	s.mu.Lock()
	s.failed = true
	s.mu.Unlock()
}

func (s *source) hasFailed() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.failed
}

type submission struct {
	from  *source
	id    uint64
	batch []byte

	commands int // in the batch; set by put
}

type entered struct {
	submission
	future raft.ApplyFuture
}

const (
	// maxInFlight bounds the batches without an answer. Others wait in the queue.
	maxInFlight = 1024
	// fewInFlight is how many batches surely fit in Raft's channel, so that Apply does not block.
	fewInFlight = transport.MaxEntries
	// answersEvery is how often answers are collected. A proposer sees its batches applied earlier,
	// and needs the answer only if that fails.
	answersEvery = 5 * time.Millisecond
)

func newSubmitter(c *Cluster) *submitter {
	s := &submitter{c: c}
	s.arrived = sync.NewCond(&s.mu)
	s.holdTimer = time.AfterFunc(time.Hour, s.releaseHeld)
	s.holdTimer.Stop()
	s.wg.Add(2)
	go s.submit()
	go s.await()
	return s
}

// put takes over a batch. It never blocks. If the batch goes to Raft
// at once, it does not call back.
func (s *submitter) put(sub submission) {
	var patience time.Duration
	if s.c.cfg.Inspect != nil {
		sub.commands, patience = s.c.cfg.Inspect(sub.batch)
	}
	if patience > 0 && s.hold(sub, patience) || s.atOnce(sub) {
		return
	}
	s.mu.Lock()
	if s.stopped {
		s.mu.Unlock()
		sub.from.fail()
		sub.from.answer(sub.id, Refused)
		return
	}
	s.queue = append(s.queue, sub)
	s.held = 0
	s.mu.Unlock()
	s.arrived.Broadcast()
}

// hold queues a batch for a later write, unless the batch is due or the queue is.
func (s *submitter) hold(sub submission, patience time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	left := s.pacer.left(now, patience)
	if left <= leastHeld || s.stopped || len(s.queue) > 0 && s.held == 0 {
		s.pacer.released(now, s.held, false)
		return false
	}
	s.queue = append(s.queue, sub)
	if s.held == 0 || patience < s.held {
		s.held = patience
		s.holdTimer.Reset(left)
	}
	return true
}

// committed is called when the whole log is committed.
func (s *submitter) committed() {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	if s.pacer.committed(now); s.held > 0 {
		s.holdTimer.Reset(s.pacer.left(now, s.held))
	}
}

// releaseHeld puts batches in the log that no other batch has joined in time.
func (s *submitter) releaseHeld() {
	s.mu.Lock()
	s.pacer.released(time.Now(), s.held, true)
	s.held = 0
	s.mu.Unlock()
	s.arrived.Broadcast()
}

// atOnce puts a batch in the log on the caller's goroutine, behind patient ones, if no other batch
// waits and Raft has room.
func (s *submitter) atOnce(sub submission) bool {
	if !s.entering.TryLock() {
		return false
	}
	defer s.entering.Unlock()
	s.mu.Lock()
	room := s.open+len(s.queue) < fewInFlight
	free := (len(s.queue) == 0 || s.held > 0) && room && !s.paused && !s.stopped
	if !free || !s.mayEnter(sub) || slices.ContainsFunc(s.queue, func(w submission) bool { return w.from.hasFailed() }) {
		s.mu.Unlock()
		return false
	}
	s.unstored.Store(batchID(sub.batch))
	todo := s.queue
	s.queue, s.held = nil, 0
	s.holdTimer.Stop()
	s.mu.Unlock()
	for _, w := range todo {
		s.enter(w)
	}
	s.enter(sub)
	return true
}

func (s *submitter) submit() {
	defer s.wg.Done()
	for {
		s.mu.Lock()
		for (len(s.queue) == 0 || s.held > 0) && !s.stopped {
			s.arrived.Wait()
		}
		s.mu.Unlock()
		if !s.takeQueue() {
			return
		}
	}
}

// takeQueue puts all waiting batches in the log. It returns false after the last ones.
func (s *submitter) takeQueue() bool {
	s.entering.Lock()
	defer s.entering.Unlock()
	s.mu.Lock()
	todo, stopped := s.queue, s.stopped
	s.queue, s.held = nil, 0
	s.holdTimer.Stop()
	if stopped && len(todo) == 0 {
		s.ended = true
		s.arrived.Broadcast()
	}
	s.mu.Unlock()
	for _, sub := range todo {
		s.one(sub)
	}
	return !stopped || len(todo) > 0
}

func (s *submitter) one(sub submission) {
	s.mu.Lock()
	for (s.open >= maxInFlight || s.paused) && !s.stopped {
		s.arrived.Wait()
	}
	if s.stopped || !s.mayEnter(sub) {
		s.mu.Unlock()
		sub.from.fail()
		sub.from.answer(sub.id, Refused)
		return
	}
	s.unstored.Store(batchID(sub.batch))
	s.mu.Unlock()
	s.enter(sub)
}

// pause sets whether batches wait instead of entering the log.
func (s *submitter) pause(paused bool) {
	s.mu.Lock()
	s.paused = paused
	s.mu.Unlock()
	s.arrived.Broadcast()
}

// batchID identifies a batch by its memory, which Raft does not copy.
func batchID(batch []byte) *byte {
	if len(batch) == 0 {
		return nil
	}
	return &batch[0]
}

// passed records that Raft has stored or refused a batch.
func (s *submitter) passed(batch []byte) { s.unstored.CompareAndSwap(batchID(batch), nil) }

// flushed reports whether no batch is on its way to the log. That stays true during a pause.
func (s *submitter) flushed() bool { return s.unstored.Load() == nil }

// mayEnter reports whether a batch may enter the log. A removed node may still run, but must not
// open an epoch or act for its clients.
func (s *submitter) mayEnter(sub submission) bool {
	from := sub.from
	return !from.hasFailed() && s.c.raftNow().State() == raft.Leader && (from.follower == "" || s.c.isMember(from.follower))
}

// enter passes a batch to Raft. The caller holds entering.
func (s *submitter) enter(sub submission) {
	if s.c.cfg.Prepare != nil {
		s.c.cfg.Prepare(sub.batch)
	}
	s.mu.Lock()
	s.pacer.entered(time.Now(), sub.commands) // before Raft can commit it
	s.mu.Unlock()
	entry := raft.Log{Data: sub.batch, Extensions: transport.Origin(sub.from.follower, sub.id, sub.batch)}
	w := entered{submission: sub, future: s.c.raftNow().ApplyLog(entry, 0)}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open++
	if s.inflight = append(s.inflight, w); len(s.inflight) == 1 {
		s.arrived.Broadcast()
	}
}

// await collects answers from time to time. Waking up for each one would cost more than everything
// else that is done for a small batch here.
func (s *submitter) await() {
	defer s.wg.Done()
	for {
		s.mu.Lock()
		for len(s.inflight) == 0 && !s.ended {
			s.arrived.Wait()
		}
		s.mu.Unlock()
		pulse.Pause(s.c.ctx, answersEvery)
		s.mu.Lock()
		todo := s.inflight
		s.inflight = nil
		over := s.ended && len(todo) == 0
		s.mu.Unlock()
		if over {
			return
		}
		for _, w := range todo {
			w.answer()
			s.passed(w.batch)
			s.mu.Lock()
			if s.open--; s.open == maxInFlight-1 {
				s.arrived.Broadcast()
			}
			s.mu.Unlock()
		}
	}
}

func (w *entered) answer() {
	err := w.future.Error()
	if no, is := w.future.Response().(notApplied); is && err == nil {
		err = no.err
	}
	a := answerOf(err)
	if a != Committed {
		w.from.fail()
	}
	w.from.answer(w.id, a)
}

func answerOf(err error) Answer {
	switch {
	case err == nil:
		return Committed
	case errors.Is(err, raft.ErrNotLeader): // certainly not in the log
		return Refused
	default:
		return Unknown
	}
}

// stop refuses all waiting and later batches. Raft still answers those in flight. The returned
// channel closes when all have their answers.
func (s *submitter) stop() <-chan struct{} {
	s.mu.Lock()
	s.stopped = true
	s.holdTimer.Stop()
	s.mu.Unlock()
	s.arrived.Broadcast()
	done := make(chan struct{})
	go func() {
		s.wg.Wait()
		close(done)
	}()
	return done
}
