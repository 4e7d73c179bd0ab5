package vhost

import (
	"fmt"
	"slices"

	"warren/fsm/internal/encoding"
	"warren/fsm/internal/sorted"
	"warren/fsm/policy"
	"warren/fsm/queue"
	"warren/fsm/topology"
)

// A Captured is what vhosts hold at one moment. Another goroutine may write it while the machine
// goes on. See fsm/format.go for what is written where.
type Captured struct {
	Queues []queue.Contents // in the order in which Capture has written them
	Uses   *encoding.Writer // when queues with x-expires were last used

	live   [][]*queue.Queue
	caches []capturedCache
	delays []capturedDelays
	topics []capturedTopics
}

type capturedCache struct {
	vhost, name string
	ofQueue     bool
	values      queue.Remembered
}

type capturedDelays struct {
	vhost string
	at    queue.Appointments
}

// Capture writes the exchanges, bindings and queues of vhosts to a draft, and returns the rest. It
// visits each queue once, because the machine waits.
func Capture(w *encoding.Writer, all []*VHost) *Captured {
	queues := 0
	for _, v := range all {
		queues += len(v.queues) + len(v.deleted)
	}
	c := &Captured{
		Queues: make([]queue.Contents, 0, queues+queues/8),
		Uses:   encoding.NewBuffer(0),
	}
	w.Uint(uint64(len(all)))
	for _, v := range all {
		v.write(w, c)
		for _, x := range sorted.Keys(v.caches) {
			c.caches = append(c.caches, capturedCache{v.Name, x, false, v.caches[x].Capture()})
		}
		if d := v.delays.messages; d != nil {
			c.delays = append(c.delays, capturedDelays{v.Name, d.Capture(v.Now)})
		}
		if k := v.retained.messages; k != nil {
			c.topics = append(c.topics, capturedTopics{v.Name, k.Capture()})
		}
	}
	return c
}

func (v *VHost) write(w *encoding.Writer, c *Captured) {
	named, routes := v.ordered.oldestFirst(len(v.queues)), v.Topology.Capture()
	w.String(v.Name)
	w.Later(encoding.Func(func(w *encoding.Writer) { routes.Write(w, names(named)) }))
	v.Topology.EachApplied(func(x *topology.Exchange, applied *policy.Applied) {
		applied.Write(w)
		if !x.Durable {
			w.Uint(v.born[x.Name])
		}
	})
	hidden := v.hiddenQueues()
	w.Uint(uint64(len(named) + len(hidden) + len(v.deleted)))
	for _, q := range named {
		c.add(w, q)
		q.WriteUse(c.Uses)
		if d := q.Dedup(); d != nil {
			c.caches = append(c.caches, capturedCache{v.Name, q.Spec.Name, true, d.Capture()})
		}
	}
	for _, q := range slices.Concat(hidden, v.deleted) {
		c.add(w, q)
	}
	c.live = append(c.live, named, hidden)
}

func (c *Captured) add(w *encoding.Writer, q *queue.Queue) {
	q.Write(w)
	c.Queues = append(c.Queues, q.Capture())
}

// Live returns the queues that were not deleted.
func (c *Captured) Live() []*queue.Queue { return slices.Concat(c.live...) }

func names(queues []*queue.Queue) []string {
	names := make([]string, len(queues))
	for i, q := range queues {
		names[i] = q.Spec.Name
	}
	return names
}

// allQueues returns the queues by name, then the hidden and the deleted ones.
func (v *VHost) allQueues() []*queue.Queue {
	return slices.Concat(v.byName(), v.hiddenQueues(), v.deleted)
}

func (v *VHost) hiddenQueues() (all []*queue.Queue) {
	for _, k := range v.keepers() {
		all = append(all, k.hidden()...)
	}
	return all
}

// WriteCaches writes what exchanges and queues remember to deduplicate, each in a piece.
func (c *Captured) WriteCaches(piece func([]byte)) {
	for i := range c.caches {
		k := &c.caches[i]
		w := encoding.NewBuffer(0)
		w.String(k.vhost)
		w.String(k.name)
		w.Flags(k.ofQueue)
		k.values.Write(w)
		piece(w.Buffered())
	}
}

// WriteDelays writes when delayed messages are due, a vhost in a piece.
func (c *Captured) WriteDelays(piece func([]byte)) {
	for i := range c.delays {
		w := encoding.NewBuffer(0)
		w.String(c.delays[i].vhost)
		c.delays[i].at.Write(w)
		piece(w.Buffered())
	}
}

// PolicyCount returns the number of policies and operator policies.
func (v *VHost) PolicyCount() int { return v.policies.user.Len() + v.policies.operator.Len() }

// WritePolicies writes the policies and operator policies.
func (v *VHost) WritePolicies(w *encoding.Writer) {
	for _, operator := range []bool{false, true} {
		name, all := v.Name, v.policies.set(operator).Ranked()
		if len(all) == 0 {
			continue
		}
		w.Later(encoding.Func(func(w *encoding.Writer) {
			for _, p := range all {
				w.String(name)
				w.Flags(operator)
				p.Write(w)
			}
		}))
	}
}

// A Loader reads vhosts from a snapshot.
type Loader struct {
	*queue.Loader
	Queues []*queue.Queue // in the order of the snapshot
	// Unowned are exclusive queues whose connection was not read yet, by ID.
	Unowned map[uint64]*queue.Queue
}

// Read reads the exchanges, bindings and queues of a vhost.
func (v *VHost) Read(l *Loader, r *encoding.Reader) {
	v.readTopology(l, r)
	for n := r.Uint(); n > 0 && r.Err() == nil; n-- {
		if q := l.Queue(r); q != nil {
			q.CountIn(v.Account)
			l.Queues = append(l.Queues, q)
			v.readQueue(l, r, q)
		}
	}
	v.checkNames(r)
}

func (v *VHost) readTopology(l *Loader, r *encoding.Reader) {
	v.Topology.Read(r)
	for x := range v.Topology.ExchangesFrom("") {
		v.Topology.SetPolicies(x.Name, l.Policies.Applied(r))
		if !x.Durable {
			v.born[x.Name] = r.Uint()
		}
	}
}

func (v *VHost) readQueue(l *Loader, r *encoding.Reader, q *queue.Queue) {
	name := q.Spec.Name
	exchange, isHistory := queue.HistoryOf(q)
	switch {
	case q.Spec.VHost != v.Name:
		r.Fail("queue %q is in the wrong vhost", name)
	case q.Deleted():
		v.deleted = append(v.deleted, q)
	case name == queue.DelayedName:
		if v.delays.unread != nil {
			r.Fail("delayed messages come twice")
		}
		v.delays.unread = q
	case name == queue.RetainedName:
		if v.retained.unread != nil {
			r.Fail("retained messages come twice")
		}
		v.retained.unread = q
	case isHistory:
		if x, _ := v.Topology.Exchange(exchange); x.Type != topology.RecentHistory || v.histories[exchange] != nil {
			r.Fail("the history of exchange %q belongs to nothing, or comes twice", exchange)
		}
		v.histories[exchange] = queue.HistoryIn(q)
	case v.queues[name] != nil:
		r.Fail("queue %q comes twice", name)
	default:
		v.queues[name] = q
		v.ordered.Add(q)
		v.yield(q)
		if q.Spec.Exclusive {
			l.Unowned[q.ID] = q
			v.Topology.SetEpoch(name, q.Owner.Epoch)
		}
	}
}

// checkNames checks that the topology routes to the existing queues.
func (v *VHost) checkNames(r *encoding.Reader) {
	for q := range v.ordered.All() {
		if !v.Topology.HasQueue(q.Spec.Name) {
			r.Fail("queue %q has no name in the topology", q.Spec.Name)
		}
	}
	if known := v.Topology.Queues(); known != len(v.queues) {
		r.Fail("the topology has %d queues, and not %d", known, len(v.queues))
	}
}

// ReadCache reads a piece of Captured.WriteCaches, behind the name of the vhost.
func (v *VHost) ReadCache(r *encoding.Reader) {
	name := r.String()
	ofQueue := r.Flags(1) == 1
	if r.Err() != nil {
		return
	}
	c := v.emptyCache(name, ofQueue)
	if c == nil {
		r.Fail("a cache of %q belongs to nothing, or comes twice", name)
		return
	}
	c.Read(r)
}

// emptyCache makes the cache of an exchange or queue that has none yet.
func (v *VHost) emptyCache(name string, ofQueue bool) *queue.Dedup {
	if ofQueue {
		q := v.queues[name]
		if q == nil || q.Dedup() != nil {
			return nil
		}
		v.dedupQueue(q)
		return q.Dedup()
	}
	x, ok := v.Topology.Exchange(name)
	if !ok || v.caches[name] != nil {
		return nil
	}
	v.dedupExchange(&x)
	return v.caches[name]
}

// ReadDelays reads a piece of Captured.WriteDelays, behind the name of the vhost.
func (v *VHost) ReadDelays(l *Loader, r *encoding.Reader) {
	if v.delays.unread == nil {
		r.Fail("delayed messages belong to nothing, or come twice")
		return
	}
	v.delays = delays{messages: l.Delayed(r, v.delays.unread)}
}

// ReadPolicy reads one of WritePolicies, behind the name of the vhost.
func (v *VHost) ReadPolicy(l *Loader, r *encoding.Reader) {
	operator := r.Flags(1) == 1
	p := l.Policies.Read(r, operator)
	if p == nil {
		return
	}
	v.Account.AddEntities(p.Memory())
	if v.policies.set(operator).Put(p) {
		r.Fail("policy %q comes twice", p.Name)
	}
}

// Restored ends the reading of a snapshot.
func (v *VHost) Restored() error {
	foreign := func(a policy.Applied) bool { return !v.owns(a.User, false) || !v.owns(a.Operator, true) }
	for x := range v.Topology.ExchangesFrom("") {
		applied := v.Topology.Policies(x.Name)
		if foreign(applied) {
			return fmt.Errorf("exchange %q has a policy that vhost %q lacks", x.Name, v.Name)
		}
		v.Topology.SetPolicies(x.Name, applied) // their definitions are known only now
	}
	for _, q := range slices.Concat(v.byName(), v.deleted) {
		if foreign(q.Applied) {
			return fmt.Errorf("queue %q has a policy that vhost %q lacks", q.Spec.Name, v.Name)
		}
		q.RestoreSettings(v.settings(q))
	}
	if v.delays.unread != nil {
		return fmt.Errorf("delayed messages of vhost %q have no time", v.Name)
	}
	if v.retained.unread != nil {
		return fmt.Errorf("retained messages of vhost %q have no topic", v.Name)
	}
	return v.caches.check(v)
}
