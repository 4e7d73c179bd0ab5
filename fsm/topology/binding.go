package topology

import (
	"bytes"
	"slices"
	"strings"

	"warren/fsm/command"
	"warren/fsm/internal/shrink"
	"warren/fsm/meter"
	"warren/protocol/wire"
)

// identity identifies a binding. Args are encoded, sorted by name.
type identity struct {
	source, destination string
	toExchange          bool
	key, args           string
}

// binding is a binding with its places in lists.
type binding struct {
	identity
	table  wire.Table // the arguments, sorted by name
	from   *exchange
	to     *destination
	match  *matcher // headers exchanges
	bucket bucket   // consistent hash exchanges
	node   *node    // topic and headers exchanges
	links  [lists]link

	serial uint64 // see Topology.Serial
}

// The lists that contain the binding. Each keeps the order of creation, which is part of the state,
// because routing and snapshots follow it.
const (
	inAll         = iota // Topology.all
	inSource             // exchange.out
	inDestination        // destination.in
	inBucket             // a key of a direct exchange, or a node of a trie
	lists
)

type link struct{ prev, next *binding }

// list is a doubly linked list through the bindings, so that adding and removing take constant
// time.
type list struct {
	kind        int
	first, last *binding
	n           int
}

func (l *list) push(b *binding) {
	b.links[l.kind] = link{prev: l.last}
	if l.last == nil {
		l.first = b
	} else {
		l.last.links[l.kind].next = b
	}
	l.last = b
	l.n++
}

func (l *list) drop(b *binding) {
	at := b.links[l.kind]
	if at.prev == nil {
		l.first = at.next
	} else {
		at.prev.links[l.kind].next = at.next
	}
	if at.next == nil {
		l.last = at.prev
	} else {
		at.next.links[l.kind].prev = at.prev
	}
	b.links[l.kind] = link{}
	l.n--
}

// Bind is queue.bind or exchange.bind. Repeating it changes nothing. The caller has checked the
// queue's owner. Refusals: 403 for the default exchange, 404 for a missing source or destination,
// 406 for invalid arguments.
func (t *Topology) Bind(c *command.Binding) *command.Error {
	id, args := identify(c)
	if id.source == "" || id.toExchange && id.destination == "" {
		return errDefaultExchange()
	}
	from := t.exchanges[id.source]
	if from == nil {
		return t.errNoExchange(id.source)
	}
	to, err := t.destination(id)
	if err != nil {
		return err
	}
	b := &binding{identity: id, table: args, from: from, to: to}
	switch from.kind {
	case Headers:
		b.match, err = newMatcher(args)
	case ConsistentHash:
		b.bucket, err = newBucket(&id)
	case LocalRandom:
		err = checkLocal(&id)
	}
	if err != nil {
		return err
	}
	if t.bindings[id] != nil {
		return nil
	}
	if err := t.admit(b.memory(), "a binding to", id.destination); err != nil {
		return err
	}
	t.link(b)
	return nil
}

// Bound reports whether a binding exists.
func (t *Topology) Bound(c *command.Binding) bool {
	id, _ := identify(c)
	return t.bindings[id] != nil
}

// BindCost returns the cost of Bind or Unbind. Each level of the key and each argument may be a
// node of a trie.
func (t *Topology) BindCost(c *command.Binding) meter.Cost {
	const nodeCost = 2 * meter.Value
	size, values := wire.Measure(c.Args)
	work := meter.Unlimited()
	work.Charge(meter.Entity, 1)
	work.Charge(nodeCost, strings.Count(c.Key, ".")+2*values)
	work.Allocate(len(c.Key) + 8*size)
	if x := t.exchanges[StripNewlines(c.Source)]; x != nil {
		work.Charge(1, len(x.picks)) // they are moved to keep their order
	}
	return work.Used()
}

// Unbind is queue.unbind or exchange.unbind. A missing binding, queue or exchange is fine. Refusal:
// 403 for the default exchange.
func (t *Topology) Unbind(c *command.Binding) *command.Error {
	id, _ := identify(c)
	if id.source == "" || id.toExchange && id.destination == "" {
		return errDefaultExchange()
	}
	if b := t.bindings[id]; b != nil {
		t.dropBinding(b)
	}
	return nil
}

// AppendBindings appends all bindings to dst: first those of the default exchange, one for each
// queue in the order of declaration, then the others in the order of creation. SortBindings sorts
// them for people.
func (t *Topology) AppendBindings(dst []Binding) []Binding {
	dst = slices.Grow(dst, len(t.queues)+t.all.n)
	dst = t.appendDefault(dst)
	return t.all.appendTo(dst)
}

// AppendBound is AppendBindings without those of the default exchange.
func (t *Topology) AppendBound(dst []Binding) []Binding {
	return t.all.appendTo(slices.Grow(dst, t.all.n))
}

func (t *Topology) appendDefault(dst []Binding) []Binding {
	for q := t.firstQueue; q != nil; q = q.next {
		dst = append(dst, Binding{Destination: q.name, Key: q.name})
	}
	return dst
}

// AppendFrom appends the bindings from an exchange, in the order of AppendBindings. Its cost
// depends only on their number.
func (t *Topology) AppendFrom(dst []Binding, exchange string) []Binding {
	x := t.exchanges[exchange]
	switch {
	case exchange == "":
		return t.appendDefault(dst)
	case x == nil:
		return dst
	}
	return x.out.appendTo(dst)
}

// AppendTo does the same for the bindings to a queue or an exchange.
func (t *Topology) AppendTo(dst []Binding, destination string, toExchange bool) []Binding {
	if toExchange {
		if x := t.exchanges[destination]; x != nil {
			dst = x.self.in.appendTo(dst)
		}
		return dst
	}
	if q := t.queues[destination]; q != nil {
		dst = append(dst, Binding{Destination: q.name, Key: q.name})
		dst = q.in.appendTo(dst)
	}
	return dst
}

func (l *list) appendTo(dst []Binding) []Binding {
	for b := l.first; b != nil; b = b.links[l.kind].next {
		dst = append(dst, b.public())
	}
	return dst
}

func (b *binding) public() Binding {
	return Binding{Source: b.source, Destination: b.destination, ToExchange: b.toExchange, Key: b.key, Args: b.table}
}

// Bindings returns all bindings, sorted as SortBindings does.
func (t *Topology) Bindings() []Binding {
	all := t.AppendBindings(nil)
	SortBindings(all)
	return all
}

// SortBindings sorts by source, kind and name of the destination, key and arguments.
func SortBindings(all []Binding) {
	slices.SortFunc(all, func(a, b Binding) int {
		if c := a.identity().compare(b.identity()); c != 0 {
			return c
		}
		return bytes.Compare(wire.AppendTable(nil, a.Args), wire.AppendTable(nil, b.Args))
	})
}

// identity omits the arguments, because encoding them is worthwhile only if all else is equal.
func (b *Binding) identity() identity {
	return identity{source: b.Source, destination: b.Destination, toExchange: b.ToExchange, key: b.Key}
}

func (a identity) compare(b identity) int {
	if c := strings.Compare(a.source, b.source); c != 0 {
		return c
	}
	if a.toExchange != b.toExchange {
		if b.toExchange {
			return -1
		}
		return 1
	}
	if c := strings.Compare(a.destination, b.destination); c != 0 {
		return c
	}
	if c := strings.Compare(a.key, b.key); c != 0 {
		return c
	}
	return strings.Compare(a.args, b.args)
}

// Compare orders bindings as SortBindings does.
func (b *binding) Compare(o *binding) int { return b.compare(o.identity) }

// BindingsFrom iterates over the explicit bindings and their serial numbers in the order of
// SortBindings, starting at a binding that need not exist. The loop must not change bindings.
func (t *Topology) BindingsFrom(start Binding) func(yield func(Binding, uint64) bool) {
	id := start.identity()
	if len(start.Args) > 0 {
		id.args = string(wire.AppendTable(nil, start.Args))
	}
	return func(yield func(Binding, uint64) bool) {
		for b := range t.orderedBindings.From(func(b *binding) bool { return b.compare(id) < 0 }) {
			if !yield(b.public(), b.serial) {
				return
			}
		}
	}
}

// Serial returns the serial number of the newest binding. Views use it to omit bindings that are
// made while they read. It is not state: a restore numbers the bindings again.
func (t *Topology) Serial() uint64 { return t.serial }

// Degree returns the numbers of explicit bindings from and to an exchange or a queue.
func (t *Topology) Degree(name string, isExchange bool) (from, to int) {
	if x := t.exchanges[name]; isExchange && x != nil {
		return x.out.n, x.self.in.n
	}
	if q := t.queues[name]; !isExchange && q != nil {
		return 0, q.in.n
	}
	return 0, 0
}

// Subscriptions returns the number of bindings to the queues of MQTT clients.
func (t *Topology) Subscriptions() int { return t.subscriptions }

// subscriptions returns what the binding adds to Subscriptions.
func (b *binding) subscriptions() int {
	if !b.toExchange && strings.HasPrefix(b.destination, command.SubscriptionPrefix) {
		return 1
	}
	return 0
}

// checkLocal refuses what cannot be bound to x-local-random.
func checkLocal(id *identity) *command.Error {
	if id.key != "" {
		return command.Refuse(command.PreconditionFailed, "Non empty binding '%s' key not permitted", id.key)
	}
	if id.toExchange {
		return command.Refuse(command.PreconditionFailed, "Destination not found")
	}
	return nil
}

func identify(c *command.Binding) (identity, wire.Table) {
	id := identity{
		source:      StripNewlines(c.Source),
		destination: StripNewlines(c.Destination),
		toExchange:  c.ToExchange,
		key:         c.Key,
	}
	if len(c.Args) == 0 {
		return id, nil
	}
	args := slices.Clone(c.Args)
	sortTable(args)
	id.args = string(wire.AppendTable(nil, args))
	return id, args
}

func sortTable(t wire.Table) {
	slices.SortStableFunc(t, func(a, b wire.Field) int { return strings.Compare(a.Name, b.Name) })
}

func (t *Topology) destination(id identity) (*destination, *command.Error) {
	if id.toExchange {
		if x := t.exchanges[id.destination]; x != nil {
			return &x.self, nil
		}
		return nil, t.errNoExchange(id.destination)
	}
	if q := t.queues[id.destination]; q != nil {
		return q, nil
	}
	return nil, t.errNoQueue(id.destination)
}

// link puts a new binding in its lists.
func (t *Topology) link(b *binding) {
	t.bindings[b.identity] = b
	t.subscriptions += b.subscriptions()
	t.count(b.memory())
	t.serial++
	b.serial = t.serial
	t.orderedBindings.Add(b)
	t.all.push(b)
	b.from.out.push(b)
	b.to.in.push(b)
	switch b.from.kind {
	case Direct:
		bucket := b.from.keys[b.key]
		if bucket == nil {
			bucket = &list{kind: inBucket}
			b.from.keys[b.key] = bucket
		}
		bucket.push(b)
	case Topic:
		b.node = b.from.patterns.grow(b.key)
		b.node.bindings.push(b)
	case Headers:
		b.from.index(b)
	default:
		if chooses(b.from.kind) {
			b.from.picks.add(b.to)
		}
	}
}

// dropBinding removes a binding from its lists.
func (t *Topology) dropBinding(b *binding) {
	shrink.Delete(&t.bindings, &t.bindingsPeak, b.identity)
	t.subscriptions -= b.subscriptions()
	t.count(-b.memory())
	t.orderedBindings.Delete(b)
	t.all.drop(b)
	b.from.out.drop(b)
	b.to.in.drop(b)
	switch b.from.kind {
	case Direct:
		bucket := b.from.keys[b.key]
		bucket.drop(b)
		if bucket.n == 0 {
			shrink.Delete(&b.from.keys, &b.from.peak, b.key)
		}
	case Topic:
		b.node.bindings.drop(b)
		b.node.prune()
	case Headers:
		b.from.unindex(b)
	default:
		if chooses(b.from.kind) {
			b.from.picks.drop(b.to)
		}
	}
	if b.from.AutoDelete && !b.from.gone && b.from.out.n == 0 && !t.keepEmptied {
		t.emptied = append(t.emptied, b.source)
	}
}

func (t *Topology) dropAll(l *list) {
	for l.first != nil {
		t.dropBinding(l.first)
	}
}
