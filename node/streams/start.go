package streams

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"warren/fsm"
	"warren/protocol/wire"
)

// The arguments of a consumer of a stream (https://www.rabbitmq.com/docs/streams#consuming).
const (
	OffsetArgument     = "x-stream-offset"
	filterArgument     = "x-stream-filter"
	unfilteredArgument = "x-stream-match-unfiltered"
)

// A Start says where a consumer begins and what it wants.
type Start struct {
	place  place
	offset uint64 // atOffset
	since  int64  // atTime: milliseconds since the Unix epoch; atAge: the machine's time

	values     []string
	unfiltered bool
}

type place uint8

const (
	atNext place = iota // behind the newest message
	atFirst
	atLast
	atOffset
	atTime
	atAge
)

// ParseStart reads the arguments of a consumer. now is the cluster's time. reason says what is
// wrong with OffsetArgument, if anything is.
func ParseStart(args wire.Table, now time.Time) (s Start, reason string) {
	if v, ok := args.Get(OffsetArgument); ok && !s.parseOffset(v, now) {
		return s, "{invalid_stream_offset_arg," + offsetText(v) + "}"
	}
	switch v, _ := args.Get(filterArgument); v := v.(type) {
	case string:
		s.values = []string{v}
	case wire.Array:
		for _, v := range v {
			if text, ok := v.(string); ok {
				s.values = append(s.values, text)
			}
		}
	}
	slices.Sort(s.values)
	unfiltered, _ := args.Get(unfilteredArgument)
	s.unfiltered, _ = unfiltered.(bool)
	return s, ""
}

// Memory returns about how many bytes a reader needs for the filter.
func (s *Start) Memory() (bytes int64) {
	const perValue = 32 // a string's header, and the rounding of allocations
	for _, v := range s.values {
		bytes += perValue + int64(len(v))
	}
	return bytes
}

func (s *Start) parseOffset(v any, now time.Time) bool {
	switch v := v.(type) {
	case []byte:
		return s.parseText(string(v), now)
	case string:
		return s.parseText(v, now)
	case wire.Timestamp:
		s.place = atTime
		s.since = int64(min(uint64(v), math.MaxInt64/1000) * 1000)
		return true
	}
	n, ok := wire.Int(v)
	s.place, s.offset = atOffset, uint64(max(n, 0))
	return ok
}

func (s *Start) parseText(v string, now time.Time) bool {
	switch v {
	case "next":
		s.place = atNext
	case "first":
		s.place = atFirst
	case "last":
		s.place = atLast
	default:
		ago, ok := interval(v)
		s.place, s.since = atAge, now.Add(-ago).UnixMilli()
		return ok
	}
	return true
}

// units are those of RabbitMQ's intervals.
var units = map[byte]time.Duration{
	'Y': 365 * 24 * time.Hour, 'M': 30 * 24 * time.Hour, 'D': 24 * time.Hour, 'h': time.Hour, 'm': time.Minute, 's': time.Second,
}

// interval reads an interval such as "7D" or "1h".
func interval(v string) (time.Duration, bool) {
	if v == "" {
		return 0, false
	}
	unit := units[v[len(v)-1]]
	n, err := strconv.ParseUint(v[:len(v)-1], 10, 32)
	if err != nil || n == 0 || unit == 0 {
		return 0, false
	}
	return time.Duration(min(n, uint64(math.MaxInt64/unit))) * unit, true
}

// offsetText writes a value as RabbitMQ does in its error.
func offsetText(v any) string {
	if text, ok := v.(string); ok {
		return fmt.Sprintf("{longstr,<<%q>>}", text)
	}
	return fmt.Sprintf("{%s,%v}", wire.TypeName(v), v)
}

// query returns the first read of a stream.
func (s Start) query(m *fsm.Machine, info fsm.StreamInfo) fsm.StreamQuery {
	q := fsm.StreamQuery{ID: info.ID, Values: s.values, Unfiltered: s.unfiltered}
	switch s.place {
	case atNext:
		q.From = info.Next
	case atFirst:
		q.From = info.First
	case atLast:
		q.From = info.Last
	case atOffset:
		q.From = s.offset
	case atTime, atAge:
		wall := s.since
		if s.place == atAge { // the interval may reach back before a change of the offset
			wall -= m.ClockOffset()
		}
		q.From, q.Since = info.First, m.TimeAt(wall)
		if q.Since > info.Newest { // perhaps in the future: the consumer gets what comes
			q.From, q.Since = info.Next, 0
		}
	}
	return q
}
