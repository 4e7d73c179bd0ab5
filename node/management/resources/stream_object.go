package resources

import (
	"warren/fsm"
	"warren/node/management/request"
)

// streamField holds what only streams have. RabbitMQ has no such field.
const streamField = "stream"

// wantsLag reports whether the request needs the positions of consumers, which other nodes know.
func (d *queueDescriber) wantsLag() bool {
	want := d.want[streamField]
	return !d.bare && d.want.Has(streamField) && (want.Has("max_offset_lag") || want.Has("max_lag_seconds"))
}

// streamObject describes a stream. lags are by the ids of streams.
func (c *call) streamObject(q *fsm.QueueInfo, lags map[uint64]request.Lag) object {
	s := &q.Stream
	o := object{
		"first_offset": nil, "last_offset": nil, "first_timestamp": nil, "last_timestamp": nil,
		"next_offset": s.Next, "size_bytes": q.StreamBytes, "max_offset_lag": nil, "max_lag_seconds": nil,
		"stored_offsets": s.StoredOffsets,
	}
	if lag, ok := lags[s.ID]; ok {
		o["max_offset_lag"], o["max_lag_seconds"] = lag.Messages, lag.Seconds
	}
	c.View(func(m *fsm.Machine) {
		if s.Next > s.First {
			o["first_offset"], o["last_offset"] = s.First, s.Next-1
			o["first_timestamp"], o["last_timestamp"] = m.WallTime(s.Oldest), m.WallTime(s.Newest)
		}
		o["max_bytes"], o["max_bytes_source"], o["max_age_seconds"], o["max_age_source"] = nil, nil, nil, nil
		if s.MaxBytes >= 0 {
			o["max_bytes"], o["max_bytes_source"] = s.MaxBytes, retentionSource(m, q, "max-length-bytes")
		}
		if s.MaxAge >= 0 {
			o["max_age_seconds"], o["max_age_source"] = s.MaxAge/1000, retentionSource(m, q, "max-age")
		}
	})
	return o
}

// retentionSource returns what sets a limit of a stream. Policies override arguments.
func retentionSource(m *fsm.Machine, q *fsm.QueueInfo, key string) string {
	effective, ok := q.Effective.Get(key)
	if !ok {
		return "argument"
	}
	if p := m.Policy(q.VHost, q.OperatorPolicy, true); p != nil {
		if v, _ := p.Definition.Get(key); v == effective { // both keys have scalar values
			return "operator_policy"
		}
	}
	return "policy"
}
