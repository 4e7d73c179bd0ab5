// Package topology holds the exchanges and bindings of one vhost, and finds the queues of a message
// by its exchange, routing key and properties.
//
// It is part of the state machine: the same calls in the same order give the same answers, errors
// and snapshot bytes on every node. Queues are in the order in which bindings were made. Errors
// have RabbitMQ's codes and texts.
//
// It knows queues only by name. A Topology is not safe for concurrent use, because routing marks
// what it has visited.
package topology

import (
	"slices"
	"strings"

	"warren/fsm/command"
	"warren/fsm/internal/shrink"
	"warren/fsm/internal/sorted"
	"warren/fsm/meter"
	"warren/fsm/policy"
	"warren/fsm/quota"
	"warren/protocol/wire"
)

// The exchange types, as exchange.declare names them.
const (
	Direct  = "direct"
	Fanout  = "fanout"
	Topic   = "topic"
	Headers = "headers"

	// Deduplication routes as fanout does. Package vhost drops the duplicates.
	Deduplication = "x-message-deduplication"

	// Delayed routes as the type in its argument x-delayed-type does.
	Delayed = "x-delayed-message"

	// RecentHistory routes as fanout does. Package vhost keeps the history.
	RecentHistory = "x-recent-history"
)

// argAlternate names the exchange that takes what an exchange cannot route
// (https://www.rabbitmq.com/docs/ae).
const argAlternate = "alternate-exchange"

// argDelayedType is the type that an exchange of type x-delayed-message routes as.
const argDelayedType = "x-delayed-type"

// An Exchange is what was declared. The default exchange has an empty name.
type Exchange struct {
	Name, Type                    string
	Durable, AutoDelete, Internal bool
	Args                          wire.Table // not to be changed
}

// A Binding leads from the exchange Source to the queue or exchange Destination.
type Binding struct {
	Source, Destination string
	ToExchange          bool // Destination is an exchange
	Key                 string
	Args                wire.Table // sorted by name; not to be changed
}

// A Topology is the exchanges and bindings of one vhost. Make one with New.
type Topology struct {
	vhost     string
	exchanges map[string]*exchange
	queues    map[string]*destination
	bindings  map[identity]*binding
	all       list // every explicit binding, in the order of creation

	subscriptions int // see Subscriptions

	// The same exchanges and bindings, sorted for work that continues at a cursor.
	orderedExchanges sorted.Set[*exchange]
	orderedBindings  sorted.Set[*binding]
	serial           uint64 // of the newest binding

	firstQueue, lastQueue *destination // the queues, in the order of their declaration

	emptied     []string // see TakeEmptied
	keepEmptied bool     // see SuspendAutoDelete

	memory  int64          // see Memory
	account *quota.Account // see Limit; may be nil

	onRemove  func(exchange string) // is called for each deleted exchange; may be nil
	byDefault Traffic               // of the default exchange

	round   uint64      // number of the present Route, for marks
	last    *exchange   // see find
	cost    meter.Meter // of the present Route
	yielded bool        // it has given the message to a queue that may yield
	recent  []Exchange  // of type RecentHistory that the last Route has met
	work    []*exchange // exchanges that the present Route has met
	active  []*node     // scratch of the topic match
	next    []*node
	headers headerSet
	matches []*binding // scratch of the headers match
	message Message    // the message being routed
	local   picks      // scratch of x-local-random
	scratch [32]byte

	exchangesPeak, queuesPeak, bindingsPeak shrink.Peak
}

// exchange is an Exchange with its bindings. keys, patterns, anyOf and picks are for some types
// only; fanout and x-consistent-hash use out.
type exchange struct {
	Exchange
	kind         string // the type that it routes as
	alternate    string // name of the alternate exchange; empty may be the default one
	hasAlternate bool
	applied      policy.Applied
	out          list                // bindings from it
	self         destination         // bindings to it
	keys         map[string]*list    // bindings by key
	patterns     *node               // bindings by pattern, or by the terms that must all match
	anyOf        map[string][]choice // bindings by each term of which one must match
	picks        picks               // destinations, where one is chosen

	hashHeader, hashProperty string // what x-consistent-hash looks at instead of the key
	gone                     bool
	met                      uint64 // Route that has met it
	traffic                  Traffic

	peak shrink.Peak // of keys or anyOf
}

// destination is a queue, or an exchange as a destination of bindings.
type destination struct {
	name     string
	in       list
	exchange *exchange // nil: a queue
	epoch    uint64    // of the node that an exclusive queue lives on; 0: every node
	yields   string    // see Yield
	met      uint64    // Route that has given it

	prev, next *destination // queues
}

// predeclared are the exchanges that every vhost has. They cannot be deleted.
var predeclared = []Exchange{
	{Name: "", Type: Direct, Durable: true},
	{Name: "amq.direct", Type: Direct, Durable: true},
	{Name: "amq.fanout", Type: Fanout, Durable: true},
	{Name: "amq.headers", Type: Headers, Durable: true},
	{Name: "amq.match", Type: Headers, Durable: true},
	{Name: "amq.rabbitmq.trace", Type: Topic, Durable: true, Internal: true},
	{Name: "amq.topic", Type: Topic, Durable: true},
}

// EventExchange is the only exchange with a reserved name that clients may declare and delete. The
// broker publishes events to it. It must be durable, internal and of type topic.
const EventExchange = "amq.rabbitmq.event"

func isEventExchange(name string, d *command.ExchangeDeclare) bool {
	return name == EventExchange && d.Type == Topic && d.Durable && d.Internal && !d.AutoDelete
}

// Listened reports whether an exchange is internal and has bindings.
func (t *Topology) Listened(exchange string) bool {
	x := t.exchanges[exchange]
	return x != nil && x.Internal && x.out.n > 0
}

// New returns the topology of a new vhost, with the predeclared exchanges. Error texts contain the
// name of the vhost.
func New(vhost string) *Topology {
	t := &Topology{
		vhost:     vhost,
		exchanges: make(map[string]*exchange),
		queues:    make(map[string]*destination),
		bindings:  make(map[identity]*binding),
		all:       list{kind: inAll},
	}
	for _, x := range predeclared {
		t.add(x)
	}
	return t
}

// OnRemove sets a function that is called for each deleted exchange.
func (t *Topology) OnRemove(f func(exchange string)) { t.onRemove = f }

func (t *Topology) add(def Exchange) {
	x := &exchange{Exchange: def, kind: routesAs(def.Type, def.Args), out: list{kind: inSource}}
	x.self = destination{name: def.Name, in: list{kind: inDestination}, exchange: x}
	if v, ok := def.Args.Get(argAlternate); ok {
		x.alternate, x.hasAlternate = v.(string)
	}
	switch x.kind {
	case Direct:
		x.keys = make(map[string]*list)
	case Topic:
		x.patterns = newNode(nil, "")
	case Headers:
		x.patterns, x.anyOf = newNode(nil, ""), make(map[string][]choice)
	case ConsistentHash:
		header, _ := def.Args.Get(argHashHeader)
		property, _ := def.Args.Get(argHashProperty)
		x.hashHeader, _ = header.(string)
		x.hashProperty, _ = property.(string)
	}
	t.exchanges[def.Name] = x
	t.count(x.memory())
	t.orderedExchanges.Add(x)
}

// Declare is exchange.declare, also passive. Of the arguments of an existing exchange, it compares
// only alternate-exchange. Refusals: 403, 404 and 406.
func (t *Topology) Declare(d *command.ExchangeDeclare) *command.Error {
	name := StripNewlines(d.Name)
	if d.Passive {
		return t.declarePassive(name)
	}
	if !knownType(d.Type) {
		return command.Refuse(command.PreconditionFailed, "unknown exchange type '%s'", d.Type)
	}
	if name == "" {
		return errDefaultExchange()
	}
	if x := t.exchanges[name]; x != nil {
		return t.checkEquivalent(x, d)
	}
	if strings.HasPrefix(name, "amq.") && !isEventExchange(name, d) {
		return command.Refuse(command.AccessRefused, "exchange name '%s' contains reserved prefix 'amq.*'", name)
	}
	if v, ok := d.Args.Get(argAlternate); ok {
		if _, ok := v.(string); !ok {
			return command.Refuse(command.PreconditionFailed, "invalid type '%s' for arg '%s' in %s", wire.TypeName(v), argAlternate, t.exchangeText(name))
		}
	}
	if d.Type == Delayed {
		if err := checkDelayedType(d.Args); err != nil {
			return err
		}
	}
	if routesAs(d.Type, d.Args) == ConsistentHash {
		if err := checkHashArguments(d.Args); err != nil {
			return err
		}
	}
	x := Exchange{Name: name, Type: d.Type, Durable: d.Durable, AutoDelete: d.AutoDelete, Internal: d.Internal, Args: d.Args}
	if err := t.admit(x.memory(), "exchange", name); err != nil {
		return err
	}
	t.add(x)
	return nil
}

func (t *Topology) declarePassive(name string) *command.Error {
	if name == "" {
		return errDefaultExchange()
	}
	if t.exchanges[name] == nil {
		return t.errNoExchange(name)
	}
	return nil
}

func (t *Topology) checkEquivalent(x *exchange, d *command.ExchangeDeclare) *command.Error {
	if d.Type != x.Type {
		return t.errInequivalent(x.Name, "type", quote(d.Type), quote(x.Type))
	}
	for _, f := range []struct {
		arg         string
		given, have bool
	}{
		{"durable", d.Durable, x.Durable},
		{"auto_delete", d.AutoDelete, x.AutoDelete},
		{"internal", d.Internal, x.Internal},
	} {
		if f.given != f.have {
			return t.errInequivalent(x.Name, f.arg, quoteBool(f.given), quoteBool(f.have))
		}
	}
	given, isGiven := d.Args.Get(argAlternate)
	have, isThere := x.Args.Get(argAlternate)
	switch {
	case isGiven && isThere:
		if !wire.EqualValue(given, have) {
			return t.errInequivalent(x.Name, argAlternate, quote(valueText(given)), quote(valueText(have)))
		}
	case isGiven != isThere:
		return t.errInequivalent(x.Name, argAlternate, argText(given, isGiven), argText(have, isThere))
	}
	return nil
}

// CheckDelete returns the refusal of exchange.delete: 403 or, with ifUnused, 406. A missing exchange
// is fine.
func (t *Topology) CheckDelete(name string, ifUnused bool) *command.Error {
	name = StripNewlines(name)
	if name == "" {
		return errDefaultExchange()
	}
	if strings.HasPrefix(name, "amq.") && name != EventExchange {
		return command.Refuse(command.AccessRefused, "deletion of system %s not allowed", t.exchangeText(name))
	}
	x := t.exchanges[name]
	if x == nil {
		return nil
	}
	if ifUnused && x.out.n > 0 {
		return command.Refuse(command.PreconditionFailed, "%s in use", t.exchangeText(name))
	}
	return nil
}

// DeclareQueue makes a queue known: bindings may lead to it, and the default
// exchange routes to it by its name. A queue that is known already stays as it is.
func (t *Topology) DeclareQueue(name string) {
	if t.queues[name] != nil {
		return
	}
	q := &destination{name: name, in: list{kind: inDestination}, prev: t.lastQueue}
	t.queues[name] = q
	if q.prev == nil {
		t.firstQueue = q
	} else {
		q.prev.next = q
	}
	t.lastQueue = q
}

// HasQueue reports whether a queue is known.
func (t *Topology) HasQueue(name string) bool { return t.queues[name] != nil }

// Queues returns the number of queues.
func (t *Topology) Queues() int { return len(t.queues) }

// SetEpoch sets the node of an exclusive queue: x-local-random gives it only messages from there.
func (t *Topology) SetEpoch(queue string, epoch uint64) {
	if q := t.queues[queue]; q != nil {
		q.epoch = epoch
	}
}

// Yield makes a queue yield to another one, unless that one yields too: it gets no message that the
// other one gets.
func (t *Topology) Yield(queue, other string) {
	if q := t.queues[queue]; q != nil {
		q.yields = other
	}
}

// yieldsTo returns the queue to which a queue yields, or nil.
func (t *Topology) yieldsTo(queue string) *destination {
	other := t.queues[t.queues[queue].yields]
	if other == nil || other.yields != "" {
		return nil
	}
	return other
}

// RemoveQueue deletes a queue and its bindings. An unknown queue is fine.
func (t *Topology) RemoveQueue(name string) {
	q := t.queues[name]
	if q == nil {
		return
	}
	shrink.Delete(&t.queues, &t.queuesPeak, name)
	if q.prev == nil {
		t.firstQueue = q.next
	} else {
		q.prev.next = q.next
	}
	if q.next == nil {
		t.lastQueue = q.prev
	} else {
		q.next.prev = q.prev
	}
	t.dropAll(&q.in)
}

// RemoveExchange deletes an exchange and its bindings. An unknown or predeclared exchange is left
// alone.
func (t *Topology) RemoveExchange(name string) {
	x := t.exchanges[name]
	if x == nil || reserved(name) {
		return
	}
	x.gone = true
	shrink.Delete(&t.exchanges, &t.exchangesPeak, x.Name)
	t.count(-x.memory())
	t.orderedExchanges.Delete(x)
	if t.onRemove != nil {
		t.onRemove(x.Name)
	}
	t.dropAll(&x.out)
	t.dropAll(&x.self.in)
}

// SuspendAutoDelete keeps auto-delete exchanges that lose their last binding. It is not part of a
// snapshot.
func (t *Topology) SuspendAutoDelete() { t.keepEmptied = true }

// TakeEmptied returns the auto-delete exchanges that have lost their last binding since the last
// call. The caller must delete them.
func (t *Topology) TakeEmptied() (names []string) {
	names, t.emptied = t.emptied, nil
	return names
}

// Isolate removes the bindings from and to a queue or an exchange until the meter is spent, and
// reports whether none is left.
func (t *Topology) Isolate(name string, isExchange bool, m *meter.Meter) bool {
	if x := t.exchanges[name]; isExchange && x != nil {
		return t.dropSome(&x.out, m) && t.dropSome(&x.self.in, m)
	}
	q := t.queues[name]
	return isExchange || q == nil || t.dropSome(&q.in, m)
}

func (t *Topology) dropSome(l *list, m *meter.Meter) bool {
	for l.first != nil && !m.Spent() {
		b := l.first
		m.Charge(meter.Entity, 1)
		m.Charge(meter.Copy, strings.Count(b.key, ".")+len(b.table)) // nodes of a trie or an index
		m.Charge(1, len(b.from.picks))
		m.Scan(len(b.args))
		t.dropBinding(b)
	}
	return l.first == nil
}

// Exchange returns the exchange of that name.
func (t *Topology) Exchange(name string) (Exchange, bool) {
	x := t.exchanges[name]
	if x == nil {
		return Exchange{}, false
	}
	return x.Exchange, true
}

// Exchanges returns all exchanges, sorted by name.
func (t *Topology) Exchanges() []Exchange {
	return slices.AppendSeq(make([]Exchange, 0, len(t.exchanges)), t.ExchangesFrom(""))
}

// ExchangesFrom iterates over the exchanges by name, starting at a name that need not exist. The
// loop must not declare or delete exchanges.
func (t *Topology) ExchangesFrom(name string) func(yield func(Exchange) bool) {
	return func(yield func(Exchange) bool) {
		for x := range t.orderedExchanges.From(func(x *exchange) bool { return x.Name < name }) {
			if !yield(x.Exchange) {
				return
			}
		}
	}
}

// Compare orders exchanges by name.
func (x *exchange) Compare(o *exchange) int { return strings.Compare(x.Name, o.Name) }

// Count returns the numbers of exchanges and bindings. The latter includes the default exchange's
// binding for each queue.
func (t *Topology) Count() (exchanges, bindings int) {
	return len(t.exchanges), len(t.queues) + t.all.n
}

// SetPolicies sets the policies of an exchange, and with them its alternate exchange. One in the
// exchange's arguments has precedence, and the default exchange has none.
func (t *Topology) SetPolicies(exchange string, applied policy.Applied) {
	x := t.exchanges[exchange]
	if x == nil {
		return
	}
	x.applied = applied
	if _, declared := x.Args.Get(argAlternate); !declared && exchange != "" {
		value, _ := applied.Definition().Get(argAlternate)
		x.alternate, x.hasAlternate = value.(string)
	}
}

// Policies returns the policies of an exchange.
func (t *Topology) Policies(exchange string) policy.Applied {
	if x := t.exchanges[exchange]; x != nil {
		return x.applied
	}
	return policy.Applied{}
}

// Alternate returns the name of the alternate exchange of an exchange, and whether it has one.
func (t *Topology) Alternate(exchange string) (string, bool) {
	x := t.exchanges[exchange]
	if x == nil {
		return "", false
	}
	return x.alternate, x.hasAlternate
}

// Types returns the names of the exchange types, sorted.
func Types() []string {
	return []string{Direct, Fanout, Headers, Topic, ConsistentHash, Delayed, LocalRandom, Deduplication, ModulusHash, Random, RecentHistory}
}

func knownType(name string) bool { return slices.Contains(Types(), name) }

// StripNewlines takes CR and LF out of a name, as RabbitMQ does where a queue, exchange or
// binding is declared.
func StripNewlines(name string) string {
	if !strings.ContainsAny(name, "\r\n") {
		return name
	}
	return strings.NewReplacer("\r", "", "\n", "").Replace(name)
}

// routesAs returns the type that an exchange routes as.
func routesAs(kind string, args wire.Table) string {
	switch kind {
	case Deduplication, RecentHistory:
		return Fanout
	case Delayed:
		v, _ := args.Get(argDelayedType)
		if inner, ok := v.(string); ok && inner != Delayed && inner != RecentHistory && knownType(inner) {
			return routesAs(inner, nil)
		}
		return ""
	default:
		return kind
	}
}

// checkDelayedType refuses an x-delayed-message exchange without a type to route as.
func checkDelayedType(args wire.Table) *command.Error {
	v, _ := args.Get(argDelayedType)
	inner, ok := v.(string)
	if !ok {
		return command.Refuse(command.PreconditionFailed, "Invalid argument, 'x-delayed-type' must be an existing exchange type")
	}
	if routesAs(Delayed, args) == "" {
		return command.Refuse(command.PreconditionFailed, "unknown exchange type '%s'", inner)
	}
	return nil
}
