package clients

import (
	"warren/fsm"
	"warren/node/management/request"
	"warren/node/status"
)

// consumerLags returns the lag of each consumer of a stream, by its index in some. It is missing if
// the consumer's node does not answer.
func (c *Call) consumerLags(some []fsm.ConsumerEntry, who *owners) map[int]request.Lag {
	id := func(e *fsm.ConsumerEntry) string { return status.ReaderID(e.Owner.Conn, e.Owner.Number, e.Tag) }
	streams := make(map[int]fsm.StreamInfo)
	var q status.PositionQuery
	c.ViewEach(len(some), func(m *fsm.Machine, i int) {
		if info, ok := m.Stream(some[i].VHost, some[i].Queue); ok {
			streams[i], q.Readers = info, append(q.Readers, id(&some[i]))
		}
	})
	if len(streams) == 0 {
		return nil
	}
	answers := c.node.StreamPositions(c.R.Context(), q)
	lags := make(map[int]request.Lag)
	for i, info := range streams {
		e := &some[i]
		if position, ok := answers[who.key(e.Owner).NodeID].Readers[id(e)]; ok {
			lags[i] = c.lags.Of(e.VHost, e.Queue, &info, position)
		}
	}
	return lags
}

// MaxLags returns the lag of the slowest consumer of each stream among some queues, by the stream's
// id. Consumers on nodes that do not answer do not count.
func (c *Call) MaxLags(queues []fsm.QueueInfo) map[uint64]request.Lag {
	var q status.PositionQuery
	for i := range queues {
		if queues[i].IsStream && queues[i].Consumers > 0 {
			q.Streams = append(q.Streams, queues[i].Stream.ID)
		}
	}
	if len(q.Streams) == 0 {
		return nil
	}
	slowest := make(map[uint64]uint64)
	for _, answer := range c.node.StreamPositions(c.R.Context(), q) {
		for id, position := range answer.Slowest {
			if other, ok := slowest[id]; !ok || position < other {
				slowest[id] = position
			}
		}
	}
	lags := make(map[uint64]request.Lag)
	for i := range queues {
		s := &queues[i]
		if position, ok := slowest[s.Stream.ID]; ok {
			lags[s.Stream.ID] = c.lags.Of(s.VHost, s.Name, &s.Stream, position)
		}
	}
	return lags
}
