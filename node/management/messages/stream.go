package messages

import (
	"math"
	"time"

	"warren/fsm"
	"warren/node/management/request"
)

// seek reads the parameters that only streams have: a direction, and a time to start at. from
// overrides the time, so that a client continues with the same parameters.
func (c *call) seek(q *request.MessageQuery, info *fsm.QueueInfo) error {
	v := c.R.URL.Query()
	direction, text := v.Get("direction"), v.Get("time")
	if q.Backward = direction == "backward"; !q.Backward && direction != "" && direction != "forward" {
		return request.BadRequest("direction must be forward or backward, not %q", direction)
	}
	if !info.IsStream && (q.Backward || text != "") {
		return request.BadRequest("queue '%s' is not a stream: only streams are browsed backward or from a time", info.Name)
	}
	at, err := time.Parse(time.RFC3339, text)
	if text != "" && err != nil {
		return request.BadRequest("time must look like 2026-01-31T12:00:00Z, not %q", text)
	}
	switch {
	case v.Get("from") != "":
		if q.Backward {
			q.From = min(q.From, math.MaxUint64-1) + 1
		}
	case text != "":
		if q.Backward {
			at = at.Add(time.Millisecond)
		}
		q.From, err = c.offsetAt(info, at)
		return err
	case q.Backward:
		q.From = info.Stream.Next
	}
	return nil
}

// offsetAt returns the offset of the first message of a stream that was appended at or after a
// time, or the end of the stream.
func (c *call) offsetAt(info *fsm.QueueInfo, at time.Time) (uint64, error) {
	want := fsm.StreamQuery{ID: info.Stream.ID}
	for failures := 0; want.From < info.Stream.Next; {
		var part *fsm.StreamPart
		c.View(func(m *fsm.Machine) {
			want.Since = m.TimeAt(at.UnixMilli())
			part, _ = m.ReadStream(info.VHost, info.Name, &want)
		})
		if part == nil {
			return 0, request.ErrNotFound
		}
		switch some, next, err := part.Read(); {
		case len(some) > 0:
			return some[0].Offset, nil
		case err == nil:
			want.From = next
		case failures == 2: // retention or a snapshot may remove a record before it is read
			return 0, err
		default:
			failures++
		}
	}
	return info.Stream.Next, nil
}
