package metrics

import (
	"slices"

	"warren/fsm"
	"warren/node/management/request"
)

// A streamRow is a stream with wall times.
type streamRow struct {
	fsm.StreamInfo
	bytes uint64
}

var streamColumns = []column[streamRow]{
	{gauge, "stream_messages", "Messages that a stream retains", func(r *streamRow) uint64 { return r.Next - r.First }},
	{gauge, "stream_size_bytes", "Size of a stream, as its retention counts it", func(r *streamRow) uint64 { return r.bytes }},
	{gauge, "stream_stored_offsets", "Stored offsets of a stream", func(r *streamRow) uint64 { return uint64(r.StoredOffsets) }},
	{gauge, "stream_first_offset", "Offset of the oldest message", func(r *streamRow) uint64 { return r.First }},
	{gauge, "stream_next_offset", "Offset of the next message to be published", func(r *streamRow) uint64 { return r.Next }},
	{gauge, "stream_first_timestamp_seconds", "When the oldest message was appended; 0: there is none", func(r *streamRow) uint64 { return uint64(r.Oldest / 1000) }},
	{gauge, "stream_last_timestamp_seconds", "When the newest message was appended; 0: there is none", func(r *streamRow) uint64 { return uint64(r.Newest / 1000) }},
}

// streamFamily adds metrics for each stream that the request asks for, on the leader.
func streamFamily(s *scrape) {
	if !s.leads() {
		return
	}
	var rows []row[streamRow]
	for q := range s.view.Queues(s.vhostsThere()) {
		if !q.Item.IsStream || !s.queues.wants(q.Item.Name) {
			continue
		}
		s.view(func(m *fsm.Machine) {
			info, ok := m.Stream(q.VHost, q.Item.Name)
			if info.Next > info.First {
				info.Oldest, info.Newest = m.WallTime(info.Oldest), m.WallTime(info.Newest)
			}
			if ok {
				rows = append(rows, row[streamRow]{&streamRow{info, q.Item.StreamBytes}, []string{"queue", q.Item.Name, "vhost", q.VHost}})
			}
		})
	}
	stream(s, "warren_", streamColumns, slices.Values(rows))
}

// streamSums adds the sums over all streams, on the leader, and the highest lag on this node.
func streamSums(s *scrape) {
	t := s.ledTotals()
	s.put("warren_streams", "Streams; 0 on nodes that do not lead", gauge, float64(t.Streams), nil)
	s.put("warren_streams_messages", "Messages that streams retain", gauge, float64(t.StreamMessages), nil)
	s.put("warren_streams_size_bytes", "Size of all streams", gauge, float64(t.StreamBytes), nil)
	var highest streamLag
	s.eachLag(func(_, _ string, lag streamLag) {
		highest.Messages, highest.Seconds = max(highest.Messages, lag.Messages), max(highest.Seconds, lag.Seconds)
		highest.stalledSeconds = max(highest.stalledSeconds, lag.stalledSeconds)
	})
	s.putLag(highest)
}

// A streamLag holds the highest lag among all consumers, and among the stalled ones.
type streamLag struct {
	request.Lag
	stalledSeconds float64
}

// streamLagFamily adds the highest lag in each stream. As in RabbitMQ, each node reports its own
// consumers.
func streamLagFamily(s *scrape) {
	s.eachLag(func(vhost, name string, lag streamLag) { s.putLag(lag, "queue", name, "vhost", vhost) })
}

func (s *scrape) putLag(lag streamLag, labels ...string) {
	s.gauge("stream_consumer_max_offset_lag", "Highest lag of this node's stream consumers, in messages", float64(lag.Messages), labels...)
	s.put("warren_stream_consumer_max_lag_seconds", "Age of the oldest message that a stream consumer of this node has yet to receive", gauge, lag.Seconds, labels)
	s.put("warren_stream_consumer_stalled_lag_seconds", "Highest lag of this node's stream consumers that have not caught up at all in 5 minutes", gauge, lag.stalledSeconds, labels)
}

// eachLag calls f with the lag of this node's slowest consumer of each stream.
func (s *scrape) eachLag(f func(vhost, name string, lag streamLag)) {
	lags := s.view.Lags()
	for _, r := range s.Node.SlowestReaders() {
		if !s.vhosts.wants(r.VHost) || !s.queues.wants(r.Stream) {
			continue
		}
		var info fsm.StreamInfo
		s.view(func(m *fsm.Machine) { info, _ = m.Stream(r.VHost, r.Stream) })
		if info.ID == r.ID {
			stalled := lags.Of(r.VHost, r.Stream, &info, r.Stalled)
			f(r.VHost, r.Stream, streamLag{lags.Of(r.VHost, r.Stream, &info, r.Position), stalled.Seconds})
		}
	}
}
