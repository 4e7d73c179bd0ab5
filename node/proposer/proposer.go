// Package proposer puts the commands of all sessions of a node into batches, one log entry each,
// and ensures that every batch is applied exactly once.
//
// No timer delays a command that a client waits for. An idle node proposes at once. While Window
// batches are in flight, commands gather in the open batch, which leaves when a batch returns: a
// group commit. Other commands may wait a little, here and on the leader (patience.go).
//
// A batch carries the node's epoch and its number in that epoch. The state machine applies the
// batches of an epoch in order and skips repeats. So after a change of leader, the proposer can
// send a batch again. It first sends an empty one: when that is applied, batches that it has not
// seen applied are not in the log.
//
// Commands of an applied batch may wait in the machine for their vhost's turn. The proposer keeps
// them until a later entry answers them (waiting.go), and bounds them by admission (room.go).
package proposer

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"warren/fsm"
	"warren/fsm/command"
)

// Defaults of Config. Pending commands delay every new one. With these sizes, a publisher waits 17
// ms for a confirm while four others flood the node. With batches of 1 MiB and 16 MiB pending it
// was 250 ms, and the flood was no faster (three nodes, two cores).
const (
	DefaultWindow     = 4
	DefaultMaxBatch   = 256 << 10
	DefaultMaxPending = 2 * DefaultWindow * DefaultMaxBatch
	DefaultStallAfter = time.Second
)

const (
	// resendMin and resendMax bound the wait before batches that were refused
	// are proposed again to the same leader.
	resendMin = 10 * time.Millisecond
	resendMax = 500 * time.Millisecond
	// silence is how long the oldest batch may remain unapplied before it is proposed again: a
	// backstop if no failure was reported.
	silence = 5 * time.Second
)

// preconditionFailed is AMQP's reply code.
const preconditionFailed = 406

// Config is what a Proposer needs. Zero numbers mean the defaults.
type Config struct {
	NodeID, NodeName string

	// Submit sends a batch to the log and returns at once. The bytes change owner: the leader
	// writes its timestamp, and state machines keep them. Batches reach the leader in the order of
	// the calls. done is called later on any goroutine, with false if the batch may not have
	// entered the log.
	Submit func(batch []byte, done func(ok bool))

	// OnStall is called with true when there was no leader for StallAfter, or when nothing was applied
	// for ten times as long although there is a leader. It is called with false when the log continues.
	// A leader without a quorum resigns before that, and a few of the largest messages take seconds.
	OnStall func(stalled bool)

	// Lag, if set, returns how far this node's state machine lags behind the log while it makes
	// progress. That time counts neither toward a stall nor toward a resend.
	Lag func() time.Duration

	// OnCommit, if set, receives the time from the proposal of a batch until this node has applied
	// it, except for batches of ProposeLate. It must not block.
	OnCommit func(time.Duration)

	Tick <-chan time.Time // when to check for stalls; default: every 50 ms

	Window     int // batches in flight; up to twice as many if the leader may hold them
	MaxBatch   int // bytes at which the open batch is closed
	MaxCommand int // bytes of the largest command accepted; default: no limit
	// Refuse returns why a command of a kind and size must not be proposed now, or nil. It is called
	// with a lock held and must not block. Default: all commands are allowed.
	Refuse func(k command.Kind, size int) *command.Error
	// Screen is Refuse for decisions that need the command or the state machine. It is called without
	// a lock. Default: all commands are allowed.
	Screen     func(command.Command) *command.Error
	MaxPending int // unapplied bytes above which callers of Room wait
	StallAfter time.Duration
	Logger     *slog.Logger
}

// A Proposer batches the commands of one node. Its methods may be called on any goroutine, except
// Applied, EpochOpened, EpochRemoved and Restored, which belong to the apply goroutine.
type Proposer struct {
	cfg  Config
	wake chan struct{} // capacity 1: the loop has something to do
	stop chan struct{}
	done chan struct{}

	sending sync.Mutex  // held around Submit; taken before mu
	unsent  atomic.Bool // there may be something for Send
	closing atomic.Bool

	mu     sync.Mutex
	epoch  uint64 // 0: none yet
	nonce  uint64 // of the epoch being opened
	opened chan struct{}
	began  bool // this process has had an epoch

	next    uint64   // number of the next batch to send
	open    *batch   // takes commands
	closed  []*batch // full, waiting for the window
	flight  []*batch // proposed, not seen applied; by number
	pending int      // bytes of open, closed and flight
	waiting waitingSet

	queues  map[string]*roomQueue // by vhost
	turns   []*roomQueue          // the same, in the order of their turns
	crowded bool                  // a queued caller lacks room for pending bytes; new callers queue too

	leader     bool      // there is a leader
	leaderLost time.Time // when it ceased to be
	opening    bool      // an EpochOpen is under way
	resend     bool      // lost batches of the flight must be proposed again
	probing    bool      // an empty batch is under way; nothing else is proposed until it is applied

	round    uint64
	delay    time.Duration
	notUntil time.Time // no resend before
	progress time.Time // of the last apply or of the first batch of a new flight
	stuck    time.Time // when watch first saw the oldest batch unapplied; resending does not reset it
	stalled  bool      // the last value for OnStall
}

type batch struct {
	buf      []byte
	origin   command.Origin // of its last command
	number   uint64         // in the epoch
	sent     bool           // or may be in the log
	patience time.Duration  // how long the leader may delay it
	proposed time.Time
	waiters  []command.Waiter
}

// appendOrigin returns the bytes of the batch, ready for a command of an origin.
func (b *batch) appendOrigin(origin command.Origin) []byte {
	if origin == b.origin {
		return b.buf
	}
	return command.AppendOrigin(b.buf, origin)
}

// New returns a running proposer that opens an epoch as soon as there is a leader.
func New(cfg Config) *Proposer {
	if cfg.Window == 0 {
		cfg.Window = DefaultWindow
	}
	if cfg.MaxBatch == 0 {
		cfg.MaxBatch = DefaultMaxBatch
	}
	if cfg.Tick == nil {
		cfg.Tick = time.NewTicker(50 * time.Millisecond).C
	}
	if cfg.MaxPending == 0 {
		cfg.MaxPending = DefaultMaxPending
	}
	if cfg.StallAfter == 0 {
		cfg.StallAfter = DefaultStallAfter
	}
	if cfg.OnStall == nil {
		cfg.OnStall = func(bool) {}
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.Default()
	}
	p := &Proposer{
		cfg:    cfg,
		wake:   make(chan struct{}, 1),
		stop:   make(chan struct{}),
		done:   make(chan struct{}),
		opened: make(chan struct{}),
		nonce:  newNonce(),
		delay:  resendMin,
		queues: make(map[string]*roomQueue),

		leaderLost: time.Now(),
		progress:   time.Now(),
	}
	p.open = newBatch(nil)
	go p.loop()
	return p
}

// Close stops the proposer. Commands that were not applied get no result.
func (p *Proposer) Close() {
	close(p.stop)
	<-p.done
	p.sending.Lock() // the current sender has done it
	p.closing.Store(true)
	p.sending.Unlock()
}

// newBatch returns an empty batch that uses the memory of buf.
func newBatch(buf []byte) *batch {
	return &batch{patience: late, buf: command.NewBatch(buf[:0], 0, 0)}
}

// closeOpen returns the open batch and opens the next one in the same buffer. The closed batch gets
// an exact copy, because its messages keep it in memory. An oversized batch keeps the buffer.
func (p *Proposer) closeOpen() *batch {
	b := p.open
	var buf []byte
	if cap(b.buf) <= 2*p.cfg.MaxBatch {
		buf, b.buf = b.buf, slices.Clone(b.buf)
	}
	p.open = newBatch(buf)
	return b
}

func newNonce() uint64 { return rand.Uint64() | 1 }

func (p *Proposer) propose(origin command.Origin, cmd command.Command, to command.Receiver, token uint64, patience time.Duration) {
	if p.cfg.Screen != nil {
		if err := p.cfg.Screen(cmd); err != nil {
			answerRefused(cmd, to, token, err)
			return
		}
	}
	p.mu.Lock()
	marked := p.open.appendOrigin(origin)
	buf := command.AppendCommand(marked, cmd)
	if err := p.refusal(cmd.Kind(), len(buf)-len(marked)); err != nil {
		p.mu.Unlock()
		answerRefused(cmd, to, token, err)
		return
	}
	full := p.add(command.Counted(buf), origin, command.Waiter{To: to, Token: token}, patience)
	p.mu.Unlock()
	if full {
		p.signal()
	}
}

// add replaces the bytes of the open batch with buf, which has one more command. It closes the
// batch when it is large enough.
func (p *Proposer) add(buf []byte, origin command.Origin, w command.Waiter, patience time.Duration) (full bool) {
	b := p.open
	p.pending += len(buf) - len(b.buf)
	b.buf, b.origin, b.waiters, b.patience = buf, origin, append(b.waiters, w), min(b.patience, patience)
	p.unsent.Store(true)
	if full = len(buf) >= p.cfg.MaxBatch; full {
		p.closed = append(p.closed, p.closeOpen())
	}
	return full
}

func answerRefused(cmd command.Command, to command.Receiver, token uint64, err *command.Error) {
	if to != nil {
		to.Result(token, &command.Result{Kind: cmd.Kind(), Err: err})
	}
}

// refusal returns why a command is refused, or nil.
func (p *Proposer) refusal(k command.Kind, size int) *command.Error {
	if p.cfg.MaxCommand > 0 && size > p.cfg.MaxCommand {
		return tooLarge(size, p.cfg.MaxCommand)
	}
	if p.cfg.Refuse != nil {
		return p.cfg.Refuse(k, size)
	}
	return nil
}

func tooLarge(size, most int) *command.Error {
	return &command.Error{
		Code: preconditionFailed,
		Text: fmt.Sprintf("a command of %d bytes is larger than the maximum of %d bytes", size, most),
	}
}

func (p *Proposer) signal() {
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// Epoch is the node's present epoch, 0 while it has none.
func (p *Proposer) Epoch() uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.epoch
}

// Began reports whether this process has ever had an epoch. Opening it went through the log, so all
// entries from before the start have been applied.
func (p *Proposer) Began() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.began
}

// Opened returns a channel that is closed when the node has an epoch. After the loss of an epoch,
// call it again for the next one.
func (p *Proposer) Opened() <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.opened
}

// LeaderChanged says that the cluster has another leader, or (known false) none.
// What was under way and did not reach the log is proposed again.
func (p *Proposer) LeaderChanged(known bool) {
	p.mu.Lock()
	if p.leader && !known {
		p.leaderLost = time.Now()
	}
	p.leader = known
	p.opening = false
	p.resend = true
	p.delay = resendMin
	p.notUntil = time.Time{}
	p.mu.Unlock()
	p.signal()
}

// land removes and returns the oldest batch in flight, which was applied.
func (p *Proposer) land() *batch {
	b := p.flight[0]
	p.flight = p.flight[1:]
	p.probing = p.probing && len(p.flight) > 0
	p.pending -= len(b.buf) - command.BatchHeader // the header was never pending
	p.progress, p.stuck, p.delay = time.Now(), time.Time{}, resendMin
	return b
}

// Probed says that an empty batch of an epoch was applied. Batches that went before it and were not
// applied are not in the log.
func (p *Proposer) Probed(epoch uint64) {
	p.mu.Lock()
	if epoch != p.epoch || !p.probing {
		p.mu.Unlock()
		return
	}
	p.probing = false
	p.progress = time.Now()
	for _, b := range p.flight {
		b.sent = false
	}
	p.mu.Unlock()
	p.signal()
}

// Gap says that the state machine skipped a batch of the epoch, because an earlier one is unseen:
// what is under way is proposed again.
func (p *Proposer) Gap(epoch uint64) {
	p.mu.Lock()
	if epoch == p.epoch && !p.probing { // else it went before the empty batch
		p.askResend()
	}
	p.mu.Unlock()
	p.signal()
}

// askResend asks for a new round after a growing delay.
func (p *Proposer) askResend() {
	if p.resend {
		return
	}
	p.resend = true
	p.opening = false
	p.notUntil = time.Now().Add(p.delay)
	p.delay = min(2*p.delay, resendMax)
}

// EpochOpened says that an epoch of this node began, and that it was asked for
// with the nonce.
func (p *Proposer) EpochOpened(epoch, nonce uint64) {
	p.mu.Lock()
	if nonce != p.nonce || p.epoch != 0 {
		p.mu.Unlock()
		return
	}
	p.epoch, p.next, p.opening, p.began = epoch, 1, false, true
	p.progress = time.Now()
	close(p.opened)
	p.mu.Unlock()
	p.cfg.Logger.Debug("epoch opened", "epoch", epoch)
	p.signal()
}

// EpochRemoved tells the proposer that the cluster removed an epoch of this node. For the current
// epoch it returns true: commands that depend on the epoch are abandoned, and all others are
// proposed again in the next one.
//
// end says how far the epoch had come. Commands whose results a snapshot has skipped are answered
// as by Restored. If end is nil, no command that was sent is proposed again: it may have been
// applied.
func (p *Proposer) EpochRemoved(epoch uint64, end *fsm.EpochInfo) bool {
	p.mu.Lock()
	if epoch == 0 || epoch != p.epoch {
		p.mu.Unlock()
		return false
	}
	known := end != nil
	if !known {
		end = &fsm.EpochInfo{LastBatch: p.next - 1}
	}
	sent := p.takeApplied(end.LastBatch)
	unsent := append(append(p.flight, p.closed...), p.open)
	p.epoch, p.nonce, p.opening, p.resend, p.probing = 0, newNonce(), false, false, false
	p.opened = make(chan struct{})
	p.flight, p.closed, p.open = nil, nil, newBatch(nil)
	p.pending = 0
	next := carry{p: p, broken: make(map[command.Channel]bool)}
	for _, ch := range end.Failed {
		next.broken[ch] = true
	}
	var done []proposal
	yielded := yieldedOf(end.Dropped)
	for _, c := range sent {
		if begun, dropped := yielded[c.at]; dropped || !known {
			next.over(c, begun || !known)
		} else {
			done = append(done, c)
		}
	}
	for _, b := range unsent {
		for c := range b.proposals() {
			next.over(c, false)
		}
	}
	p.admit()
	p.mu.Unlock()
	level := slog.LevelWarn
	if len(next.gone) == 0 {
		level = slog.LevelInfo // also at an orderly stop
	}
	p.cfg.Logger.Log(context.Background(), level, "the cluster removed this node's epoch", "epoch", epoch,
		"abandoned_commands", len(next.gone), "applied_unseen", len(done), "end_known", known)
	answerApplied(done, end.LastFailure)
	for _, a := range next.gone {
		a.answer(a.unseen)
	}
	p.signal()
	return true
}

// A carry takes commands of an ended epoch into the next one.
type carry struct {
	p *Proposer
	// broken are the channels with an abandoned or refused command. Their later publishes are
	// abandoned too, so channels keep their order.
	broken map[command.Channel]bool
	gone   []abandoned
}

// An abandoned command is not proposed again.
type abandoned struct {
	proposal
	unseen command.Unseen
}

// over proposes a command again if it stands on its own, unless it may have been applied.
func (k *carry) over(c proposal, maybe bool) {
	ch := command.ChannelOf(c.kind, c.payload)
	if c.kind == command.KindChannelClose {
		delete(k.broken, ch)
	}
	if !maybe && standsAlone(c.kind, c.payload) && !k.broken[ch] {
		k.p.add(command.AppendEncoded(k.p.open.appendOrigin(c.origin), c.kind, c.payload), c.origin, c.waiter, 0)
		return
	}
	if ch.Number != 0 {
		k.broken[ch] = true
	}
	unseen := command.NotApplied
	if maybe {
		unseen = command.MaybeApplied
	}
	k.gone = append(k.gone, abandoned{c, unseen})
}

// standsAlone reports whether a command means the same in every epoch. Commands with consumers,
// deliveries or exclusive queues don't. Opening and closing of connections must, or closed ones
// would count toward limits.
func standsAlone(kind command.Kind, payload []byte) bool {
	switch kind {
	case command.KindPublish, command.KindExchangeDeclare, command.KindExchangeDelete,
		command.KindBind, command.KindUnbind, command.KindQueueDelete, command.KindQueuePurge,
		command.KindVHostPut, command.KindVHostDelete, command.KindVHostLimits, command.KindUserLimits,
		command.KindConnectionOpen, command.KindChannelOpen, command.KindConnectionClose, command.KindChannelClose,
		command.KindSeed:
		return true
	case command.KindQueueDeclare:
		var d command.QueueDeclare
		return command.Decode(payload, &d) == nil && !d.Exclusive
	}
	return false
}
