package resources

import (
	"cmp"
	"math"
	"net/http"
	"strings"

	"warren/fsm"
	"warren/fsm/command"
	"warren/node/management/clients"
	"warren/node/management/request"
	"warren/protocol/wire"
)

func queueRoutes(h handlers) []request.Route {
	return []request.Route{
		h.Handle(http.MethodGet, "queues", (*call).listQueues),
		h.Handle(http.MethodGet, "queues/detailed", (*call).listQueues),
		h.Handle(http.MethodGet, "queues/{vhost}", (*call).listQueues),
		h.Handle(http.MethodGet, "queues/{vhost}/{queue}", (*call).queue),
		h.Handle(http.MethodPut, "queues/{vhost}/{queue}", (*call).declareQueue),
		h.Handle(http.MethodDelete, "queues/{vhost}/{queue}", (*call).deleteQueue),
		h.Handle(http.MethodDelete, "queues/{vhost}/{queue}/contents", (*call).purgeQueue),
	}
}

// A queueRef is a queue in a list.
type queueRef struct {
	request.Entity
	number int64 // that the list is sorted by, if it is one of queueNumbers
}

func (c *call) listQueues() error {
	vhosts, err := c.VHosts()
	if err != nil {
		return err
	}
	d, err := c.newQueueDescriber()
	if err != nil {
		return err
	}
	kind := c.R.URL.Query().Get("kind")
	if kind != "" && kind != "queue" && kind != "stream" {
		return request.BadRequest("kind must be queue or stream, not %q", kind)
	}
	keys := map[string]func(queueRef) any{
		"name":  func(q queueRef) any { return q.Name },
		"vhost": func(q queueRef) any { return q.VHost },
	}
	field := c.R.URL.Query().Get("sort")
	number := queueNumbers[field]
	if number != nil {
		keys[field] = func(q queueRef) any { return q.number }
	} else if of, ok := strings.CutSuffix(field, "_details.rate"); ok {
		if rate := c.stats.QueueRate(of); rate != nil {
			keys[field] = func(q queueRef) any { return rate(q.Entity) }
		}
	}
	return request.Source[queueRef]{
		All: func(yield func(queueRef) bool) {
			for q := range c.Viewer().Queues(vhosts) {
				if kind != "" && q.Item.IsStream != (kind == "stream") {
					continue
				}
				ref := queueRef{Entity: request.Entity{VHost: q.VHost, Name: q.Item.Name}}
				if number != nil {
					ref.number = number(q.Item.QueueStats)
				}
				if !yield(ref) {
					return
				}
			}
		},
		Name: func(q queueRef) string { return q.Name },
		Keys: keys,
		Build: func(some []queueRef) (request.Builder, error) {
			infos := make([]fsm.QueueInfo, len(some))
			c.ViewEach(len(some), func(m *fsm.Machine, i int) { infos[i], _ = m.Queue(some[i].VHost, some[i].Name) })
			return d.prepare(infos)
		},
	}.List(c.Call)
}

// queueNumbers are the numbers of a queue, by their names in the API.
var queueNumbers = map[string]func(fsm.QueueStats) int64{
	"messages":                     func(s fsm.QueueStats) int64 { return int64(s.Messages()) },
	"messages_ready":               func(s fsm.QueueStats) int64 { return int64(s.Ready) },
	"messages_unacknowledged":      func(s fsm.QueueStats) int64 { return int64(s.Unacked) },
	"messages_parked":              func(s fsm.QueueStats) int64 { return int64(s.Parked) },
	"messages_delayed":             func(s fsm.QueueStats) int64 { return int64(s.Delayed) },
	"message_bytes":                func(s fsm.QueueStats) int64 { return int64(s.Bytes()) },
	"message_bytes_ready":          func(s fsm.QueueStats) int64 { return int64(s.ReadyBytes) },
	"message_bytes_unacknowledged": func(s fsm.QueueStats) int64 { return int64(s.UnackedBytes) },
	"stream.size_bytes":            func(s fsm.QueueStats) int64 { return int64(s.StreamBytes) },
	"oldest_ready_age_seconds":     func(s fsm.QueueStats) int64 { return -cmp.Or(s.OldestReady, math.MaxInt64) }, // only its order matters
	"consumers":                    func(s fsm.QueueStats) int64 { return int64(s.Consumers) },
}

// prepare returns what describes queues; those without a name are deleted. It asks other nodes for
// the owners of exclusive queues and the lag of streams, if the request wants them.
func (d *queueDescriber) prepare(infos []fsm.QueueInfo) (request.Builder, error) {
	const ownerField = "owner_pid_details"
	var owners []command.Owner
	for i := range infos {
		if infos[i].Exclusive && d.want.Has(ownerField) {
			owners = append(owners, infos[i].Owner)
		}
	}
	who, err := d.c.clients.Whose(owners)
	var lags map[uint64]request.Lag
	if d.wantsLag() {
		lags = d.c.clients.MaxLags(infos)
	}
	_, heads := d.want[headTimestamp]
	return func(i int) object {
		q := &infos[i]
		if q.Name == "" {
			return nil
		}
		o := d.object(q)
		if q.IsStream && !d.bare && d.want.Has(streamField) {
			o[streamField] = d.c.streamObject(q, lags)
		}
		if heads {
			o[headTimestamp] = d.c.headTimestamp(q)
		}
		if q.Exclusive && d.want.Has(ownerField) {
			o[ownerField] = nil
			if r := who.Ref(q.Owner); r != nil {
				o[ownerField] = clients.ConnectionDetails(r)
			}
		}
		return o
	}, err
}

// headTimestamp is the timestamp of the oldest ready message. Lists include it only if a column
// names it, because the message may be on disk.
const headTimestamp = "head_message_timestamp"

// headTimestamp returns it; nil if there is no message, or it has no timestamp.
func (c *call) headTimestamp(q *fsm.QueueInfo) any {
	if q.Ready == 0 {
		return nil
	}
	var some []fsm.BrowsedMessage
	query := request.MessageQuery{Queue: request.Entity{VHost: q.VHost, Name: q.Name}, States: fsm.BrowseReady, Most: 1}
	for len(some) == 0 {
		found, _ := c.ReadMessages(&query) // what cannot be read has no timestamp
		if some, query.From = found.List, found.Next; len(some) == 0 && found.Next == 0 {
			return nil
		}
	}
	p, err := wire.ParseProperties(some[0].Message.Properties)
	if err != nil || p.Present&wire.FlagTimestamp == 0 {
		return nil
	}
	return uint64(p.Timestamp)
}

func (c *call) queue() error {
	q, err := c.Queue()
	if err != nil {
		return err
	}
	d, err := c.newQueueDescriber()
	if err != nil {
		return err
	}
	build, err := d.prepare([]fsm.QueueInfo{q})
	if err != nil {
		return err
	}
	o, want := build(0), d.want
	if want.Has(headTimestamp) {
		o[headTimestamp] = c.headTimestamp(&q)
	}
	if want.Has("consumer_details") {
		o["consumer_details"] = c.clients.ConsumersOfQueue(q.VHost, q.Name)
	}
	return c.One(o)
}

func (c *call) declareQueue() error {
	if err := c.NeedVHost(c.Params["vhost"]); err != nil {
		return err
	}
	var body struct {
		Durable    request.LooseBool `json:"durable"`
		AutoDelete request.LooseBool `json:"auto_delete"`
		Arguments  map[string]any    `json:"arguments"`
	}
	if err := c.Decode(&body); err != nil {
		return err
	}
	args, err := request.TableFromJSON(body.Arguments)
	if err != nil {
		return err
	}
	_, missing := c.Queue()
	return c.DoPut(&command.QueueDeclare{
		VHost: c.Params["vhost"], Name: c.Params["queue"],
		Durable: bool(body.Durable), AutoDelete: bool(body.AutoDelete), Args: args,
	}, missing == nil)
}

func (c *call) deleteQueue() error {
	if _, err := c.Queue(); err != nil {
		return err
	}
	return c.Do(&command.QueueDelete{
		VHost: c.Params["vhost"], Name: c.Params["queue"],
		IfUnused: c.Flag("if-unused"), IfEmpty: c.Flag("if-empty"),
	})
}

func (c *call) purgeQueue() error {
	if _, err := c.Queue(); err != nil {
		return err
	}
	return c.Do(&command.QueuePurge{VHost: c.Params["vhost"], Name: c.Params["queue"]})
}
