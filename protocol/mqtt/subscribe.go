package mqtt

import (
	"bytes"
	"errors"
	"strings"
)

// RetainHandling says when a subscription gets retained messages.
type RetainHandling uint8

// The ways.
const (
	RetainedAlways RetainHandling = 0
	RetainedIfNew  RetainHandling = 1 // not if the subscription replaces one
	RetainedNever  RetainHandling = 2
)

// A Subscription is a topic filter with its options.
type Subscription struct {
	Filter []byte
	Options
}

// Options are those of a subscription.
type Options struct {
	QoS               uint8
	NoLocal           bool
	RetainAsPublished bool
	RetainHandling    RetainHandling
}

// Byte returns the options as the packet has them.
func (o Options) Byte() uint8 {
	b := o.QoS | uint8(o.RetainHandling)<<4
	if o.NoLocal {
		b |= 4
	}
	if o.RetainAsPublished {
		b |= 8
	}
	return b
}

// ParseOptions is the reverse of Byte.
func ParseOptions(b uint8) Options {
	return Options{QoS: b & 3, NoLocal: b&4 != 0, RetainAsPublished: b&8 != 0, RetainHandling: RetainHandling(b >> 4 & 3)}
}

// Subscribe is a SUBSCRIBE packet.
type Subscribe struct {
	ID         uint16
	Properties Properties
	Filters    []Subscription
}

// ErrFilters is the error for a packet with more topic filters than the caller accepts.
var ErrFilters = errors.New("too many topic filters")

// ParseSubscribe reads a SUBSCRIBE packet with up to maxFilters filters.
func ParseSubscribe(p Packet, v Version, maxFilters int) (m Subscribe, err error) {
	c := cursor{b: p.Body}
	m.ID, m.Properties = c.uint16(), c.properties(v, SUBSCRIBE)
	for c.err == nil && len(c.b) > 0 {
		if len(m.Filters) == maxFilters {
			return m, ErrFilters
		}
		s := Subscription{Filter: c.text()}
		options := c.uint8()
		s.Options = ParseOptions(options)
		if c.err != nil {
			break
		}
		switch {
		case v < V5 && options > 2, options&0xC0 != 0, s.QoS > 2:
			c.fail(malformed("options %#x of a subscription", options))
		case s.RetainHandling > 2:
			c.fail(protocolError("retain handling 3"))
		case s.NoLocal && IsShared(s.Filter):
			c.fail(protocolError("no local in a shared subscription"))
		default:
			if err := CheckFilter(s.Filter); err != nil {
				c.fail(err)
			}
		}
		m.Filters = append(m.Filters, s)
	}
	return m, c.filtersEnd(SUBSCRIBE, m.ID, len(m.Filters))
}

// filtersEnd checks what SUBSCRIBE and UNSUBSCRIBE have in common.
func (c *cursor) filtersEnd(t Type, id uint16, filters int) error {
	switch {
	case c.err != nil:
		return c.err
	case id == 0:
		return malformed("%s with packet identifier 0", t)
	case filters == 0:
		return protocolError("%s without topic filter", t)
	}
	return nil
}

// Append appends the packet to dst.
func (m *Subscribe) Append(dst []byte, v Version) []byte {
	b := appendProperties([]byte{byte(m.ID >> 8), byte(m.ID)}, v, m.Properties)
	for i := range m.Filters {
		b = append(appendBytes(b, m.Filters[i].Filter), m.Filters[i].Byte())
	}
	return append(appendStart(dst, SUBSCRIBE, 2, len(b)), b...)
}

// Unsubscribe is an UNSUBSCRIBE packet.
type Unsubscribe struct {
	ID         uint16
	Properties Properties
	Filters    [][]byte
}

// ParseUnsubscribe reads an UNSUBSCRIBE packet with up to maxFilters filters.
func ParseUnsubscribe(p Packet, v Version, maxFilters int) (m Unsubscribe, err error) {
	c := cursor{b: p.Body}
	m.ID, m.Properties = c.uint16(), c.properties(v, UNSUBSCRIBE)
	for c.err == nil && len(c.b) > 0 {
		if len(m.Filters) == maxFilters {
			return m, ErrFilters
		}
		filter := c.text()
		if c.err == nil {
			c.err = CheckFilter(filter)
		}
		m.Filters = append(m.Filters, filter)
	}
	return m, c.filtersEnd(UNSUBSCRIBE, m.ID, len(m.Filters))
}

// Append appends the packet to dst.
func (m *Unsubscribe) Append(dst []byte, v Version) []byte {
	b := appendProperties([]byte{byte(m.ID >> 8), byte(m.ID)}, v, m.Properties)
	for _, f := range m.Filters {
		b = appendBytes(b, f)
	}
	return append(appendStart(dst, UNSUBSCRIBE, 2, len(b)), b...)
}

// Suback is a SUBACK or UNSUBACK packet.
type Suback struct {
	Type       Type
	ID         uint16
	Properties Properties
	Codes      []ReasonCode // one for each filter; UNSUBACK has them since 5.0
}

// ParseSuback reads a SUBACK or UNSUBACK packet.
func ParseSuback(p Packet, v Version) (m Suback, err error) {
	c := cursor{b: p.Body}
	m.Type, m.ID, m.Properties = p.Type, c.uint16(), c.properties(v, p.Type)
	if p.Type == UNSUBACK && v < V5 {
		return m, c.end()
	}
	for _, b := range c.b {
		code := ReasonCode(b)
		if err := checkReason(v, p.Type, code); err != nil {
			return m, err
		}
		m.Codes = append(m.Codes, code)
	}
	return m, c.filtersEnd(p.Type, m.ID, len(m.Codes))
}

// Append appends the packet to dst. Before 5.0, every failure has the same code.
func (m *Suback) Append(dst []byte, v Version) []byte {
	codes := m.Codes
	if m.Type == UNSUBACK && v < V5 {
		codes = nil
	}
	dst = appendStart(dst, m.Type, 0, 2+propertiesSize(v, m.Properties)+len(codes))
	dst = appendProperties(append(dst, byte(m.ID>>8), byte(m.ID)), v, m.Properties)
	for _, code := range codes {
		if v < V5 && code > UnspecifiedError {
			code = UnspecifiedError
		}
		dst = append(dst, byte(code))
	}
	return dst
}

const sharedPrefix = "$share/"

// IsShared reports whether a filter names a shared subscription.
func IsShared(filter []byte) bool { return bytes.HasPrefix(filter, []byte(sharedPrefix)) }

// WithoutGroup returns the filter of a shared subscription, which ParseSubscribe has checked, and
// any other filter as it is.
func WithoutGroup(filter string) string {
	shared, ok := strings.CutPrefix(filter, sharedPrefix)
	if !ok {
		return filter
	}
	_, rest, _ := strings.Cut(shared, "/")
	return rest
}

// CheckFilter refuses a topic filter that is empty, or has a wildcard that is not a whole level or,
// for #, not the last level.
func CheckFilter(filter []byte) error {
	if IsShared(filter) {
		group, rest, _ := bytes.Cut(filter[len(sharedPrefix):], []byte("/"))
		if len(group) == 0 || bytes.ContainsAny(group, "+#") || len(rest) == 0 {
			return malformed("shared subscription %.80q", filter)
		}
		filter = rest
	}
	if len(filter) == 0 {
		return malformed("an empty topic filter")
	}
	for i, b := range filter {
		first, last := i == 0 || filter[i-1] == '/', i == len(filter)-1
		if b == '#' && !(first && last) || b == '+' && !(first && (last || filter[i+1] == '/')) {
			return malformed("topic filter %.80q", filter)
		}
	}
	return nil
}

// LiteralPrefix returns what all topics begin with that match a filter.
func LiteralPrefix(filter string) string {
	i := strings.IndexAny(filter, "+#")
	switch {
	case i < 0:
		return filter
	case filter[i] == '#':
		return strings.TrimSuffix(filter[:i], "/") // a/# matches a
	}
	return filter[:i]
}

// Matches reports whether a topic name matches a filter without its group. Wildcards at the start
// of the filter do not match topics that begin with $.
func Matches[F, T ~string | ~[]byte](filter F, topic T) bool {
	if len(topic) > 0 && topic[0] == '$' && len(filter) > 0 && (filter[0] == '+' || filter[0] == '#') {
		return false
	}
	f, t := 0, 0
	for ; f < len(filter); f++ {
		switch {
		case filter[f] == '#':
			return true
		case filter[f] == '+':
			for t < len(topic) && topic[t] != '/' {
				t++
			}
		case t < len(topic) && filter[f] == topic[t]:
			t++
		default: // "a/#" matches "a" too
			return t == len(topic) && f == len(filter)-2 && filter[f] == '/' && filter[f+1] == '#'
		}
	}
	return t == len(topic)
}
