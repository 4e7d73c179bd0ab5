package messages

import (
	"fmt"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"warren/fsm"
	"warren/fsm/command"
	"warren/node/management/request"
	"warren/protocol/wire"
)

// RabbitMQ can neither browse nor move messages.
func browseRoutes(h handlers) []request.Route {
	return []request.Route{
		h.Handle(http.MethodGet, "queues/{vhost}/{queue}/messages", (*call).browse),
		h.Handle(http.MethodPost, "queues/{vhost}/{queue}/move", (*call).move),
		h.Handle(http.MethodDelete, "queues/{vhost}/{queue}/messages/{id}", (*call).deleteMessage),
		h.Handle(http.MethodPost, "queues/{vhost}/{queue}/messages/{id}/retry", (*call).retryMessage),
	}
}

// Limits of one request.
const (
	browseShown    = 50
	browseMost     = 500
	browseTruncate = 1 << 10     // bytes of a payload, unless asked for more
	browseTime     = time.Second // after which an answer has what was found
	browseSteps    = 128         // calls of ReadMessages
	filterHeaders  = 32          // each one is searched in all headers of a message
)

// browseStates are the states of messages by their names in the API.
var browseStates = map[string]fsm.MessageState{
	"ready": fsm.BrowseReady, "unacknowledged": fsm.BrowseUnacked, "parked": fsm.BrowseParked,
	"delayed": fsm.BrowseDelayed,
}

// browse answers with messages of a queue in their order. The queue does not change: no order, no
// flag, no counter.
func (c *call) browse() error {
	info, err := c.Queue()
	if err != nil {
		return err
	}
	if info.Exclusive && !c.IsAdmin() { // other users could not consume them either
		return request.NotAuthorised(fmt.Sprintf("queue '%s' is exclusive to a connection: only an administrator may look at its messages", info.Name))
	}
	if err := c.Permit(&command.Get{VHost: c.Params["vhost"], Queue: c.Params["queue"]}); err != nil {
		return err
	}
	q, show, err := c.browseQuery()
	if err != nil {
		return err
	}
	if err := c.seek(q, &info); err != nil {
		return err
	}
	if err := c.reserveFor(&info, q.Most, show); err != nil {
		return err
	}
	from := q.From
	list, next, err := c.browsePage(q, show)
	if err != nil {
		return err
	}
	answer := object{"messages": list, "next": nil}
	var total, remaining int
	c.View(func(m *fsm.Machine) {
		ahead := func(of uint64) int {
			if q.Backward {
				return m.CountFrom(info.VHost, info.Name, 0) - m.CountFrom(info.VHost, info.Name, of)
			}
			return m.CountFrom(info.VHost, info.Name, of)
		}
		if total = ahead(from); next != 0 {
			remaining = ahead(next)
		}
	})
	if next != 0 {
		if q.Backward {
			next-- // the API's from is inclusive in both directions
		}
		answer["next"] = strconv.FormatUint(next, 10)
	}
	answer["scanned"], answer["remaining"] = total-remaining, remaining
	return c.OK(answer)
}

// browsePage searches until it has enough messages, has seen all, or reaches a limit of a request.
func (c *call) browsePage(q *request.MessageQuery, show *getRequest) (list []object, next uint64, err error) {
	until := time.Now().Add(browseTime)
	found, most := batch{list: []object{}}, q.Most
	for step := 1; ; step++ {
		if q.Most = most - len(found.list); q.Match != nil {
			q.Most = math.MaxInt
		}
		some, err := c.ReadMessages(q)
		if err != nil {
			return nil, 0, err
		}
		for i := range some.List {
			b := &some.List[i]
			o, err := c.add(&found, b.Message, show)
			if err != nil {
				return nil, 0, err
			}
			addBrowsed(o, b)
			if b.At == 0 { // messages of streams cannot be deleted or retried
				o["id"] = fmt.Sprintf("%d-%d", some.QueueID, b.Sequence)
			}
			if len(found.list) < most && !found.full() {
				continue
			}
			if i+1 < len(some.List) {
				if some.Next = some.List[i+1].Sequence; q.Backward {
					some.Next++
				}
			}
			return found.list, some.Next, nil
		}
		if q.From = some.Next; q.From == 0 || step == browseSteps || time.Now().After(until) || c.R.Context().Err() != nil {
			return found.list, q.From, nil
		}
	}
}

// ages limit the timestamps that publishers set, in seconds since the Unix epoch; nil: no limit.
type ages struct{ since, until *float64 }

// parseAges reads min_age and max_age, in seconds before now.
func parseAges(v url.Values, now time.Time) (a ages, err error) {
	for name, to := range map[string]**float64{"min_age": &a.until, "max_age": &a.since} {
		text := v.Get(name)
		if text == "" {
			continue
		}
		age, err := strconv.ParseFloat(text, 64)
		if err != nil || math.IsNaN(age) || age < 0 {
			return a, request.BadRequest("%s must be a number of seconds, not %q", name, text)
		}
		at := float64(now.Unix()) - age
		*to = &at
	}
	return a, nil
}

// fit reports whether a message has such an age. Without a timestamp it has none.
func (a ages) fit(properties []byte) bool {
	if a == (ages{}) {
		return true
	}
	stamp, ok := wire.TimestampOf(properties)
	at := float64(stamp)
	return ok && (a.since == nil || at >= *a.since) && (a.until == nil || at <= *a.until)
}

// browseQuery reads which messages to return, and how.
func (c *call) browseQuery() (*request.MessageQuery, *getRequest, error) {
	v := c.R.URL.Query()
	q := &request.MessageQuery{Queue: c.queueName()}
	truncate := request.LooseInt(browseTruncate)
	show := &getRequest{Encoding: "auto", Truncate: &truncate}
	for _, name := range strings.FieldsFunc(v.Get("state"), func(r rune) bool { return r == ',' }) {
		state, ok := browseStates[name]
		if !ok {
			return nil, nil, request.BadRequest("state must be of ready, unacknowledged, parked, delayed, not %q", name)
		}
		q.States |= state
	}
	if q.States == 0 {
		q.States = fsm.BrowseReady | fsm.BrowseUnacked | fsm.BrowseParked | fsm.BrowseDelayed
	}
	var err error
	if s := v.Get("from"); s != "" {
		if q.From, err = strconv.ParseUint(s, 10, 64); err != nil {
			return nil, nil, request.BadRequest("from must be the value of next in an earlier answer, not %q", s)
		}
	}
	if q.Most, err = c.Number("count", browseShown, 1, browseMost); err != nil {
		return nil, nil, err
	}
	if s := v.Get("truncate"); s != "" {
		bytes, err := strconv.Atoi(s)
		if err != nil || bytes < 0 {
			return nil, nil, request.BadRequest("truncate must be a number of bytes, not %q", s)
		}
		truncate = request.LooseInt(bytes)
	}
	if s := v.Get("encoding"); s != "" {
		if show.Encoding = s; s != "auto" && s != "base64" {
			return nil, nil, request.BadRequest("encoding must be auto or base64, not %q", s)
		}
	}
	q.Match, err = parseMatch(v)
	return q, show, err
}

func (c *call) queueName() request.Entity {
	return request.Entity{VHost: c.Params["vhost"], Name: c.Params["queue"]}
}

// parseMatch reads the conditions of a search. It returns nil if there are none.
func parseMatch(v url.Values) (func(*command.Message) bool, error) {
	body := filterBody{MessageID: v.Get("message_id"), CorrelationID: v.Get("correlation_id"), Text: v.Get("text")}
	for name, to := range map[string]**string{"exchange": &body.Exchange, "routing_key": &body.Key} {
		if v.Has(name) {
			text := v.Get(name)
			*to = &text
		}
	}
	if s := v.Get("headers"); s != "" {
		if err := request.DecodeItem([]byte(s), "headers", &body.Headers); err != nil {
			return nil, err
		}
	}
	filter, err := body.filter()
	if err != nil {
		return nil, err
	}
	aged, err := parseAges(v, time.Now())
	if err != nil || filter.Empty() && aged == (ages{}) {
		return nil, err
	}
	return func(m *command.Message) bool { return aged.fit(m.Properties) && filter.Matches(m) }, nil
}

// filterBody is a filter for messages.
type filterBody struct {
	Exchange *string        `json:"exchange"`
	Key      *string        `json:"routing_key"`
	Headers  map[string]any `json:"headers"`

	MessageID     string `json:"message_id"`
	CorrelationID string `json:"correlation_id"`
	Text          string `json:"text"`
}

func (b *filterBody) filter() (f command.Filter, err error) {
	if f.ByExchange = b.Exchange != nil; f.ByExchange {
		f.Exchange = request.PlainExchange(*b.Exchange)
	}
	if f.ByKey = b.Key != nil; f.ByKey {
		f.RoutingKey = *b.Key
	}
	f.MessageID, f.CorrelationID, f.Text = b.MessageID, b.CorrelationID, b.Text
	if max(len(f.MessageID), len(f.CorrelationID), len(f.Text)) > request.MaxShortString {
		return f, request.BadRequest("message_id, correlation_id and text must be at most %d bytes long", request.MaxShortString)
	}
	if len(b.Headers) > filterHeaders {
		return f, request.BadRequest("a filter may have at most %d headers, not %d", filterHeaders, len(b.Headers))
	}
	f.Headers, err = request.TableFromJSON(b.Headers)
	return f, err
}

// addBrowsed adds the state of a message to its object.
func addBrowsed(o object, b *fsm.BrowsedMessage) {
	o["redelivered"] = b.Redelivered
	for name, state := range browseStates {
		if state == b.State {
			o["state"] = name
		}
	}
	o["sequence"] = strconv.FormatUint(b.Sequence, 10) // more than a number of JSON holds exactly
	o["delivery_count"], o["acquired_count"] = b.Tries.Failed, b.Tries.Acquired
	o["expires_at"] = nil
	if b.Expires != 0 {
		o["expires_at"] = timeText(b.Expires)
	}
	if b.At != 0 {
		o["offset"], o["appended_at"] = b.Sequence, timeText(b.At)
	}
}

func timeText(ms int64) string { return time.UnixMilli(ms).UTC().Format("2006-01-02T15:04:05.000Z") }
