package streams

import (
	"fmt"
	"time"

	"warren/fsm"
	"warren/protocol/wire"
)

// Locate returns the offset at which a new consumer of a stream would begin. value is its
// OffsetArgument, or nil, and now is the cluster's time. Locate may read from disk.
func Locate(view func(func(*fsm.Machine)), vhost, name string, value any, now time.Time) (uint64, error) {
	var args wire.Table
	if value != nil {
		args = wire.Table{{Name: OffsetArgument, Value: value}}
	}
	start, reason := ParseStart(args, now)
	if reason != "" {
		return 0, fmt.Errorf("invalid %s %v: use first, last, next, a number or an interval", OffsetArgument, value)
	}
	var q fsm.StreamQuery
	view(func(m *fsm.Machine) {
		info, _ := m.Stream(vhost, name)
		q = start.query(m, info)
	})
	for q.Since != 0 {
		var part *fsm.StreamPart
		view(func(m *fsm.Machine) { part, _ = m.ReadStream(vhost, name, &q) })
		if part == nil {
			break
		}
		some, next, err := part.Read()
		if err != nil {
			return 0, err
		}
		if len(some) > 0 {
			return some[0].Offset, nil
		}
		q.From = next
	}
	return q.From, nil
}
