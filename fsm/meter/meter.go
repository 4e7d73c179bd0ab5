// Package meter measures the work of the state machine without a clock, so that all nodes stop at
// the same point of a log entry.
//
// Every loop and allocation that grows with input or state charges a Meter. What is charged must
// follow from replicated state alone: not from what is in memory, cached or served on this node.
package meter

import "math"

// Cost is an amount of work. One unit stands for about a nanosecond of a current server processor,
// or one allocated byte, whichever is scarcer.
type Cost int64

// Millisecond is the cost of about a millisecond of work.
const Millisecond Cost = 1_000_000

// The weights of work. They decide where an entry stops, so a change needs a new fsm.Version.
const (
	// Step is one lookup, comparison or visit of a node.
	Step Cost = 25
	// Value parses, sorts or encodes one value of a field table.
	Value Cost = 150
	// Copy puts a message in one queue, or delivers, settles or requeues it.
	Copy Cost = 200
	// Chunk begins or copies the index of a queue's messages. It is mostly reused, so it counts half.
	Chunk Cost = 560
	// Message takes a message out of its queue to expire, move or route it.
	Message Cost = 1000
	// Entity creates, reconfigures or deletes a queue, exchange, binding, consumer or connection.
	Entity Cost = 2000
)

// A Meter adds up cost against a limit. The zero value is spent.
type Meter struct{ used, limit Cost }

// New returns a meter that is spent at limit.
func New(limit Cost) Meter { return Meter{limit: limit} }

// Unlimited returns a meter that only counts.
func Unlimited() Meter { return New(math.MaxInt64) }

// Charge adds n times a weight. It may exceed the limit: callers check Spent where they can stop.
func (m *Meter) Charge(weight Cost, n int) { m.used += weight * Cost(n) }

// Allocate charges for n bytes that are allocated, or decoded from the disk.
func (m *Meter) Allocate(n int) { m.used += Cost(n) }

// Scan charges for n bytes that are compared, hashed or copied in place.
func (m *Meter) Scan(n int) { m.used += Cost(n) >> 2 }

// Spent reports whether the limit is reached.
func (m *Meter) Spent() bool { return m.used >= m.limit }

// Used returns the sum of all charges.
func (m *Meter) Used() Cost { return m.used }

// Left returns what remains until the limit; it is negative beyond it.
func (m *Meter) Left() Cost { return m.limit - m.used }
