package session

import (
	"math"
	"runtime"
	"sync"
	"sync/atomic"

	"warren/fsm/command"
	"warren/fsm/quota"
)

// The memory of idle objects, in bytes.
const (
	channelCost  = 2 << 10
	consumerCost = 1 << 10
	wrapperCost  = 24 << 10 // of TLS, and of a WebSocket
)

// Connections and the state of vhosts have one budget of memory: nine tenths of the watermark, which
// is the limit of the garbage collector. Each may use what the other leaves.
const (
	// connectionPart is the divisor of the watermark that bounds the memory of all connections,
	// channels and consumers. They get at least minConnectionMemory.
	connectionPart      = 2
	minConnectionMemory = 128 << 20
)

func (l *Limits) budget() int64 { return l.Memory() / 10 * 9 }

// SetVHostMemory sets what the topologies and indexes of all vhosts use, in bytes.
func (l *Limits) SetVHostMemory(n int64) { l.vhostMemory.Store(n) }

// MessageRoom returns the memory that connections, topologies and indexes leave for messages. An
// eighth of the budget stays free for snapshots and garbage.
func (l *Limits) MessageRoom() int64 {
	if l.Memory() < minConnectionMemory {
		return math.MaxInt64 // see VHostCapacity
	}
	l.shares.mu.Lock()
	defer l.shares.mu.Unlock()
	return max(l.budget()/8*7-l.shares.used.Memory-l.vhostMemory.Load(), l.Memory()/16)
}

// VHostCapacity returns the memory that connections, or so many bytes of messages, leave for
// topologies and indexes. It returns 0 for a watermark so low that its purpose is to raise the alarm.
func (l *Limits) VHostCapacity(messages int64) int64 {
	if l.Memory() < minConnectionMemory {
		return 0
	}
	l.shares.mu.Lock()
	defer l.shares.mu.Unlock()
	return max(l.budget()-max(l.shares.used.Memory, messages), l.Memory()/3)
}

// A Cost is what something uses of the resources that vhosts share.
type Cost struct {
	Memory  int64 // bytes
	Sockets int64
}

func (c Cost) plus(d Cost) Cost { return Cost{c.Memory + d.Memory, c.Sockets + d.Sockets} }
func (c Cost) negative() Cost   { return Cost{-c.Memory, -c.Sockets} }

// shares divides the node's memory for connections and its descriptors among vhosts.
type shares struct {
	mu      sync.Mutex
	used    Cost
	byVHost map[string]*share
	vhosts  atomic.Int64 // len(byVHost)
	refused atomic.Uint64
}

// A share is what one vhost uses.
type share struct {
	vhost     string
	used      Cost
	consumers atomic.Int64
	copies    atomic.Int64  // see AddCopies
	working   chan struct{} // has a value for each turn in progress; see Work
}

// Refused returns how many connections, channels, consumers and shovels did not fit the share of
// their vhost.
func (l *Limits) Refused() uint64 { return l.shares.refused.Load() }

// ConnectionMemory returns the counted memory of a vhost's connections, channels, consumers and
// shovels.
func (l *Limits) ConnectionMemory(vhost string) int64 {
	l.shares.mu.Lock()
	defer l.shares.mu.Unlock()
	if own := l.shares.byVHost[vhost]; own != nil {
		return own.used.Memory
	}
	return 0
}

// Reserve counts a cost against a vhost's share until release is called.
func (l *Limits) Reserve(vhost string, c Cost) (release func(), refusal *command.Error) {
	own, refusal := l.reserve(vhost, c)
	if refusal != nil {
		return nil, refusal
	}
	return func() { l.shares.charge(own, c.negative()) }, nil
}

func (l *Limits) reserve(vhost string, c Cost) (*share, *command.Error) {
	var sockets int64
	if c.Sockets > 0 && l.Sockets != nil {
		sockets = int64(l.Sockets())
	}
	all := &l.shares
	all.mu.Lock()
	defer all.mu.Unlock()
	own := all.byVHost[vhost]
	if own == nil {
		own = &share{vhost: vhost, working: make(chan struct{}, runtime.GOMAXPROCS(0))}
	}
	mine, total := own.used.plus(c), all.used.plus(c)
	memory := max(min(l.Memory()/connectionPart, l.budget()-l.vhostMemory.Load()), minConnectionMemory)
	switch {
	case l.Memory() > 0 && mine.Memory > quota.ShareFactor*(memory-total.Memory):
		all.refused.Add(1)
		return nil, command.RefuseLimit(command.NotAllowed, "vhost '%s' has reached its share of this node's memory for connections, "+
			"channels and consumers (%d MiB): close some, or raise --memory-high-watermark", vhost, own.used.Memory>>20)
	case sockets > 0 && mine.Sockets > quota.ShareFactor*(sockets-total.Sockets):
		all.refused.Add(1)
		return nil, command.RefuseLimit(command.NotAllowed, "vhost '%s' has reached its share of this node's file descriptors "+
			"(%d): close connections, or raise the limit of open files (ulimit -n)", vhost, own.used.Sockets)
	}
	if all.byVHost == nil {
		all.byVHost = make(map[string]*share)
	}
	all.byVHost[vhost], own.used, all.used = own, mine, total
	all.vhosts.Store(int64(len(all.byVHost)))
	return own, nil
}

// charge adds a cost, which may be negative, to a share that is in use.
func (all *shares) charge(own *share, c Cost) {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.used = all.used.plus(c)
	if own.used = own.used.plus(c); own.used == (Cost{}) {
		delete(all.byVHost, own.vhost)
		all.vhosts.Store(int64(len(all.byVHost)))
	}
}

// Work calls turn, but waits while the vhost has a turn in progress for each processor. Go's
// scheduler treats all goroutines alike, so a vhost with a thousand busy connections would put a
// thousand time slices before each step of another vhost. turn must not wait for another session.
func (s *Session) Work(turn func()) {
	if s.serving.Load() && s.account.share != nil {
		working := s.account.share.working
		if s.awaitTurn(working) {
			defer func() { <-working }()
		}
	}
	turn()
}

// awaitTurn takes a place among the working sessions. An aborted session goes without one, because
// the node needs its memory at once.
func (s *Session) awaitTurn(working chan<- struct{}) (took bool) {
	select {
	case working <- struct{}{}: // cheaper than the select below
		return true
	default:
	}
	select {
	case working <- struct{}{}:
		return true
	case <-s.memory.abort:
		return false
	}
}

// An account is the part of a share that one session uses.
type account struct {
	share     *share // nil before Enter and after End
	used      Cost
	consumers int64
	copies    int64
}

// openAccount counts the connection against the share of its vhost.
func (s *Session) openAccount(vhost string) (refusal *command.Error) {
	c := Cost{Memory: s.IdleMemory}
	if rules := s.Permissions.rules; rules != nil {
		c.Memory += rules.Memory()
	}
	if !s.Internal {
		c.Sockets = 1
	}
	if _, wrapped := s.Conn.(wrapper); wrapped {
		c.Memory += wrapperCost
	}
	if s.account.share, refusal = s.Limits.reserve(vhost, c); refusal == nil {
		s.account.used = c
	}
	return refusal
}

// Reserve counts memory until its release or End, if the vhost's share has room for it.
func (s *Session) Reserve(bytes int64) *command.Error {
	a := &s.account
	if a.share == nil {
		return nil
	}
	_, refusal := s.Limits.reserve(a.share.vhost, Cost{Memory: bytes})
	if refusal == nil {
		a.used.Memory += bytes
	}
	return refusal
}

// Charge counts memory without a check, or, below 0, releases it.
func (s *Session) Charge(bytes int64) {
	if a := &s.account; a.share != nil {
		a.used.Memory += bytes
		s.Limits.shares.charge(a.share, Cost{Memory: bytes})
	}
}

// MayConsume returns the refusal of another consumer if the vhost's share has no room for it.
// AddConsumers counts it.
func (s *Session) MayConsume() *command.Error {
	refusal := s.Reserve(consumerCost)
	if refusal == nil {
		s.Charge(-consumerCost)
	}
	return refusal
}

func (s *Session) chargeConsumers(n int64) {
	if a := &s.account; a.share != nil {
		s.Charge(n * consumerCost)
		a.consumers += n
		a.share.consumers.Add(n)
	}
}

// maxCopies is how many bytes of AddCopies a vhost may have before MayCopy refuses.
const maxCopies = 16 << 20

// MayCopy reports whether the session may propose copies of stored messages now. Room alone does
// not bound them: it admits many connections at once, and a short request can cause a large copy.
func (s *Session) MayCopy() bool {
	return s.account.share == nil || s.account.share.copies.Load() < maxCopies
}

// AddCopies counts the bytes of copies without a result, or, below 0, releases them.
func (s *Session) AddCopies(bytes int) {
	if a := &s.account; a.share != nil {
		a.copies += int64(bytes)
		a.share.copies.Add(int64(bytes))
	}
}

func (s *Session) closeAccount() {
	if a := &s.account; a.share != nil {
		a.share.consumers.Add(-a.consumers)
		a.share.copies.Add(-a.copies)
		s.Limits.shares.charge(a.share, a.used.negative())
		*a = account{}
	}
}
