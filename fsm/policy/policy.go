// Package policy holds the policies of one vhost: which one applies to a queue or an exchange, and
// how its definition changes the arguments (https://www.rabbitmq.com/docs/policies).
//
// It is part of the state machine, so it is pure. It knows queues and exchanges only by name and
// type. Each of them remembers its policies in an Applied.
package policy

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"

	"warren/fsm/meter"
	"warren/protocol/wire"
)

// What a policy applies to, Policy.ApplyTo.
const (
	All           = "all"
	Queues        = "queues"
	ClassicQueues = "classic_queues"
	QuorumQueues  = "quorum_queues"
	Streams       = "streams"
	Exchanges     = "exchanges"
)

// A Policy sets optional arguments of the queues and exchanges whose names it fits.
type Policy struct {
	ID         uint64 // unique in the machine, and new with each change
	Name       string
	Pattern    string // a regular expression, found anywhere in a name
	ApplyTo    string
	Priority   int64      // the highest counts
	Definition wire.Table // sorted by key; not to be changed

	pattern pattern
	shape   shape
}

// Applied is what a queue or exchange remembers of its vhost's configuration.
type Applied struct {
	User, Operator *Policy // nil: none
	AckTimeout     int64   // the default for queues that set none, in milliseconds; 0: none
}

// Of returns the place of the policy or the operator policy.
func (a *Applied) Of(operator bool) **Policy {
	if operator {
		return &a.Operator
	}
	return &a.User
}

// Definition returns the definition that both policies give together.
func (a *Applied) Definition() wire.Table { return Merge(a.User, a.Operator) }

// A Target is what a policy may apply to.
type Target struct {
	Name      string
	Exchange  bool
	QueueType string // classic, quorum or stream
	Exempt    bool   // no policy applies to it
}

// normalize fills in the default of ApplyTo and sorts a copy of the definition.
func (p *Policy) normalize() {
	if p.ApplyTo == "" {
		p.ApplyTo = All
	}
	p.Definition = slices.Clone(p.Definition)
	slices.SortStableFunc(p.Definition, func(a, b wire.Field) int { return cmp.Compare(a.Name, b.Name) })
}

// New returns a policy, or RabbitMQ's reason for refusing it. Operator policies allow fewer keys.
// Check PatternSize first: compiling takes time in proportion to it.
func New(p Policy, operator bool) (*Policy, string) {
	p.normalize()
	var faults []string
	if fault := checkDefinition(p.Definition, operator); fault != "" {
		faults = append(faults, fault)
	}
	if fault := checkApplyTo(p.ApplyTo); fault != "" {
		faults = append(faults, fault)
	}
	if fault := p.compile(); fault != "" {
		faults = append(faults, fault)
	}
	if len(faults) > 0 {
		return nil, "Validation failed\n\n" + strings.Join(faults, "\n") + "\n"
	}
	return &p, ""
}

// Stored returns a policy from a snapshot. It does not check the policy again, because a node must
// not stop if its build has other checks. A pattern that this build does not understand matches no
// name.
func Stored(p Policy) *Policy {
	p.pattern, _ = compile(p.Pattern)
	p.shape = shapeOf(p.Pattern)
	return &p
}

// Equal reports whether New would make the same policy from other.
func (p *Policy) Equal(other Policy) bool {
	other.normalize()
	return p.Name == other.Name && p.Pattern == other.Pattern && p.ApplyTo == other.ApplyTo && p.Priority == other.Priority &&
		bytes.Equal(wire.AppendTable(nil, p.Definition), wire.AppendTable(nil, other.Definition))
}

// maxPattern bounds the length of patterns, in bytes.
const maxPattern = 1024

// PatternSize returns the number of elements of a pattern, with repeats written out. It is 0 for a
// pattern that New refuses for its length.
func PatternSize(text string) int64 {
	if len(text) > maxPattern {
		return 0
	}
	return Elements(text)
}

// Elements is PatternSize for a pattern of any length.
func Elements(text string) int64 { return shapeOf(text).size }

// The cost of patterns, for each unit of their size.
const (
	// CompileCost is the cost of compiling.
	CompileCost meter.Cost = 2000
	// matchCost is the cost of each byte of a name, if all of the pattern is active at once.
	matchCost meter.Cost = 12
	// patternMemory is the memory of the compiled pattern, in bytes.
	patternMemory = 300
)

// Memory returns an upper estimate of the policy's memory, in bytes.
func (p *Policy) Memory() int64 {
	const fixed = 1024
	return fixed + int64(len(p.Name)+2*len(p.Pattern)+4*len(wire.AppendTable(nil, p.Definition))) + p.shape.size*patternMemory
}

// Prefix returns a text with which every matching name begins.
func (p *Policy) Prefix() string { return p.shape.prefix }

// compile compiles the pattern. Its error texts are our own: all nodes must agree on them, and
// those of the standard library may change with its version.
func (p *Policy) compile() (fault string) {
	if len(p.Pattern) > maxPattern {
		return fmt.Sprintf("pattern must not be longer than %d bytes, and has %d", maxPattern, len(p.Pattern))
	}
	p.shape = shapeOf(p.Pattern)
	var ok bool
	if p.pattern, ok = compile(p.Pattern); !ok {
		return "pattern should be regular expression but is invalid: " + term("not of the syntax of RE2")
	}
	return ""
}

func checkApplyTo(name string) string {
	switch name {
	case All, Queues, ClassicQueues, QuorumQueues, Streams, Exchanges:
		return ""
	}
	return "apply-to '" + name + "' unrecognised; should be one of: 'queues', 'classic_queues',  " +
		"'quorum_queues', 'streams', 'exchanges', or 'all'"
}

// fits reports whether the policy may apply to a target. As in RabbitMQ, one with a setting that a
// queue cannot have leaves the queue to other policies.
func (p *Policy) fits(t Target, m *meter.Meter) bool {
	m.Charge(meter.Step, 1)
	if t.Exempt || !strings.HasPrefix(t.Name, p.shape.prefix) {
		return false
	}
	switch p.ApplyTo {
	case All:
	case Exchanges:
		if !t.Exchange {
			return false
		}
	case Queues:
		if t.Exchange {
			return false
		}
	case ClassicQueues:
		if t.Exchange || t.QueueType != "classic" {
			return false
		}
	case QuorumQueues:
		if t.Exchange || t.QueueType != "quorum" {
			return false
		}
	case Streams:
		if t.Exchange || t.QueueType != "stream" {
			return false
		}
	default:
		return false
	}
	m.Scan(4 * len(t.Name))
	if !strings.Contains(t.Name, p.shape.literal) {
		return false
	}
	// A literal prefix is matched once, not at each position.
	n := len(p.shape.prefix)
	m.Charge(matchCost, n+(int(p.shape.size)-n)*(len(t.Name)-n+1))
	m.Charge(meter.Step, 8+4*len(p.Definition))
	return p.pattern.fits(t.Name) && (t.Exchange || usable(p.Definition, t.QueueType))
}
