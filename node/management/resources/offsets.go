package resources

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"

	"warren/fsm"
	"warren/fsm/command"
	"warren/node/management/request"
)

// RabbitMQ's API does not show stored offsets.
func offsetRoutes(h handlers) []request.Route {
	return []request.Route{
		h.Handle(http.MethodGet, "queues/{vhost}/{queue}/offsets", (*call).listOffsets),
		h.Handle(http.MethodGet, "queues/{vhost}/{queue}/offsets/{name}", (*call).offset),
		h.Handle(http.MethodPut, "queues/{vhost}/{queue}/offsets/{name}", (*call).putOffset),
		h.Handle(http.MethodDelete, "queues/{vhost}/{queue}/offsets/{name}", (*call).deleteOffset),
	}
}

// offsetsPerView is how many stored offsets are read while the machine waits.
const offsetsPerView = 512

// stream returns the queue of the path, which must be a stream.
func (c *call) stream() (fsm.QueueInfo, error) {
	q, err := c.Queue()
	if err == nil && !q.IsStream {
		err = request.BadRequest("queue '%s' in vhost '%s' is not a stream", q.Name, q.VHost)
	}
	return q, err
}

// offsetDescriber returns a function that describes stored offsets of a stream.
func (c *call) offsetDescriber(q *fsm.QueueInfo) func(fsm.StoredOffset) object {
	lags := c.Viewer().Lags()
	var clockOffset int64
	c.View(func(m *fsm.Machine) { clockOffset = m.ClockOffset() })
	return func(o fsm.StoredOffset) object {
		lag := lags.Of(q.VHost, q.Name, &q.Stream, o.Resume())
		return object{
			"name": o.Name, "offset": o.Offset, "stored_at": max(0, o.At-clockOffset),
			"offset_lag": lag.Messages, "lag_seconds": lag.Seconds, "missed": lag.Position - o.Resume(),
		}
	}
}

func (c *call) listOffsets() error {
	q, err := c.stream()
	if err != nil {
		return err
	}
	return request.Source[fsm.StoredOffset]{
		All: func(yield func(fsm.StoredOffset) bool) {
			for from := ""; ; {
				var some []fsm.StoredOffset
				c.View(func(m *fsm.Machine) { some = m.StoredOffsets(q.VHost, q.Name, from, offsetsPerView) })
				for _, o := range some {
					if !yield(o) {
						return
					}
				}
				if len(some) < offsetsPerView {
					return
				}
				from = some[len(some)-1].Name + "\x00"
			}
		},
		Name: func(o fsm.StoredOffset) string { return o.Name },
		Keys: map[string]func(fsm.StoredOffset) any{
			"name":       func(o fsm.StoredOffset) any { return o.Name },
			"offset":     func(o fsm.StoredOffset) any { return o.Offset },
			"stored_at":  func(o fsm.StoredOffset) any { return o.At },
			"offset_lag": func(o fsm.StoredOffset) any { return -int64(min(o.Resume(), q.Stream.Next)) },
		},
		Build: request.EachOf(c.offsetDescriber(&q)),
	}.List(c.Call)
}

// storedOffset returns the stored offset of the path.
func (c *call) storedOffset(q *fsm.QueueInfo) (o fsm.StoredOffset, ok bool) {
	c.View(func(m *fsm.Machine) { o, ok = m.StoredOffset(q.VHost, q.Name, c.Params["name"]) })
	return o, ok
}

func (c *call) offset() error {
	q, err := c.stream()
	if err != nil {
		return err
	}
	o, ok := c.storedOffset(&q)
	if !ok {
		return request.ErrNotFound
	}
	return c.One(c.offsetDescriber(&q)(o))
}

func (c *call) putOffset() error {
	q, err := c.stream()
	if err != nil {
		return err
	}
	var body struct {
		Offset any `json:"offset"`
	}
	if err := c.Decode(&body); err != nil {
		return err
	}
	offset, err := parseOffset(body.Offset, &q.Stream)
	if err != nil {
		return err
	}
	_, existed := c.storedOffset(&q)
	return c.DoPut(&command.OffsetStore{VHost: q.VHost, Stream: q.Name, Name: c.Params["name"], Offset: offset, StreamID: q.Stream.ID}, existed)
}

// parseOffset refuses an offset beyond the end, because its reader would skip future messages.
func parseOffset(v any, s *fsm.StreamInfo) (int64, error) {
	last := int64(s.Next) - 1
	switch v {
	case "first":
		return int64(s.First) - 1, nil
	case "next":
		return last, nil
	}
	switch v.(type) {
	case string, json.Number:
		if n, err := strconv.ParseInt(fmt.Sprint(v), 10, 64); err == nil && -1 <= n && n <= last {
			return n, nil
		}
	}
	return 0, request.BadRequest("offset must be first, next, or the last processed offset from -1 to %d", last)
}

func (c *call) deleteOffset() error {
	q, err := c.stream()
	if err != nil {
		return err
	}
	return c.Do(&command.OffsetDelete{VHost: q.VHost, Stream: q.Name, Name: c.Params["name"]})
}
