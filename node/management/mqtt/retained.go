package mqtt

import (
	"cmp"
	"fmt"
	"iter"
	"strings"
	"time"

	"warren/fsm"
	"warren/fsm/access"
	"warren/fsm/command"
	"warren/node/management/request"
	server "warren/node/mqtt"
	"warren/protocol/mqtt"
)

// Limits of one request.
const (
	defaultCount, maxCount = 50, 500
	defaultTruncate        = 1 << 10          // bytes of a payload
	maxPageBytes           = 8 << 20          // the message that exceeds it is the last of its page
	maxDeleteBytes         = 256 << 10        // of the topics in one log entry
	deleteTime             = 10 * time.Second // after which the answer has what was done
)

// A search finds the retained topics that match the query's filter and that the user may read.
type search struct {
	*call
	filter   string // empty: all, even topics that begin with $
	readable func(topic string) bool
	err      error // why topics ended early
}

func (c *call) newSearch() (s *search, err error) {
	if err := c.NeedVHost(c.Params["vhost"]); err != nil {
		return nil, err
	}
	s = &search{call: c, filter: c.R.URL.Query().Get("filter")}
	if s.filter != "" && mqtt.CheckFilter([]byte(s.filter)) != nil {
		return nil, request.BadRequest("%.80q is not a topic filter: + and # stand for whole levels, and # must be the last one", s.filter)
	}
	s.readable, err = c.topicsWith(access.Read)
	return s, err
}

// topics iterates in order over the topics after one. It reads no disk, and matches outside of views.
func (s *search) topics(after string) iter.Seq[fsm.RetainedEntry] {
	prefix := mqtt.LiteralPrefix(s.filter)
	all := request.Walk(s.View, []string{s.Params["vhost"]}, func(m *fsm.Machine, vhost string, start fsm.RetainedEntry) iter.Seq[fsm.RetainedEntry] {
		return m.RetainedFrom(vhost, max(start.Topic, prefix, after))
	})
	exact := s.filter != "" && !strings.ContainsAny(s.filter, "+#")
	return func(yield func(fsm.RetainedEntry) bool) {
		const long = 10_000 // topics; a longer search counts as a long answer
		seen := 0
		for p := range all {
			e := p.Item
			if !strings.HasPrefix(e.Topic, prefix) || exact && e.Topic != prefix {
				return
			}
			if seen++; seen%long == 0 {
				if s.err = s.Long(); s.err == nil && s.R.Context().Err() != nil {
					s.err = request.Unavailable("the search timed out: use a filter that does not begin with a wildcard")
				}
				if s.err != nil {
					return
				}
			}
			if e.Live && e.Topic != after && (s.filter == "" || mqtt.Matches(s.filter, e.Topic)) && s.readable(e.Topic) && !yield(e) {
				return
			}
		}
	}
}

func (c *call) countRetained() error {
	s, err := c.newSearch()
	if err != nil {
		return err
	}
	count, bytes := 0, 0
	for e := range s.topics("") {
		count, bytes = count+1, bytes+e.Bytes
	}
	if s.err != nil {
		return s.err
	}
	return c.OK(object{"count": count, "bytes": bytes})
}

func (c *call) listRetained() error {
	s, err := c.newSearch()
	if err != nil {
		return err
	}
	count, err := c.Number("count", defaultCount, 1, maxCount)
	if err != nil {
		return err
	}
	truncate, err := c.Number("truncate", defaultTruncate, 0, 1<<30)
	if err != nil {
		return err
	}
	list, bytes := []object{}, 0
	var next any
	for e := range s.topics(c.R.URL.Query().Get("after")) {
		if len(list) == count || bytes >= maxPageBytes {
			next = list[len(list)-1]["topic"]
			break
		}
		// The message is read whole, even if the answer truncates it.
		if err := c.Reserve(bytes + e.Bytes + min(truncate, e.Bytes)); err != nil {
			return err
		}
		o, size, err := c.readRetained(e.Topic, truncate)
		if err != nil {
			return err
		}
		if o != nil {
			list, bytes = append(list, o), bytes+size
		}
		if err := c.Reserve(bytes); err != nil {
			return err
		}
	}
	if s.err != nil {
		return s.err
	}
	return c.OK(object{"messages": list, "next": next})
}

// readRetained describes the message of a topic, and returns about how much memory that takes; nil:
// it is gone.
func (c *call) readRetained(topic string, truncate int) (o object, size int, err error) {
	read, err := c.ReadWindow(func(m *fsm.Machine) *fsm.BrowseWindow { return m.RetainedWindow(c.Params["vhost"], topic) })
	if err != nil || len(read.List) == 0 {
		return nil, 0, err
	}
	found := read.List[0]
	p := server.Decode(found.Message)
	p.Topic = []byte(topic)
	o = messageObject(&p, truncate)
	if o["expires_at"] = nil; found.Expires != 0 {
		o["expires_at"] = found.Expires
	}
	const propertyMemory = 80 // a user property of 5 bytes becomes a map
	return o, 1<<10 + len(topic) + min(truncate, len(p.Payload)) + propertyMemory*len(p.Properties), nil
}

// deleteRetained deletes the matching messages that the user may both read and write, in one log
// entry for each slice. Alarms and limits do not block it, because it is no publish.
func (c *call) deleteRetained() error {
	s, err := c.newSearch()
	if err != nil {
		return err
	}
	if s.filter == "" {
		return request.BadRequest("filter is missing: name a topic, or # for all that do not begin with $")
	}
	writable, err := c.topicsWith(access.Write)
	if err != nil {
		return err
	}
	until := time.Now().Add(deleteTime)
	var topics []string
	var next any
	deleted, kept, bytes := 0, 0, 0
	flush := func() {
		var r command.Result
		r, err = c.ProposeStep(&command.RetainedDelete{VHost: c.Params["vhost"], Topics: topics})
		deleted, topics, bytes = deleted+int(r.Messages), nil, 0
	}
	for e := range s.topics(c.R.URL.Query().Get("after")) {
		if !writable(e.Topic) {
			kept++
			continue
		}
		topics, bytes = append(topics, e.Topic), bytes+len(e.Topic)
		if len(topics) < command.MaxRetainedDelete && bytes < maxDeleteBytes {
			continue
		}
		if flush(); err != nil || time.Now().After(until) {
			next = e.Topic
			break
		}
	}
	if len(topics) > 0 {
		flush()
	}
	if deleted > 0 {
		c.Log.Info("retained messages deleted by operator", "vhost", c.Params["vhost"], "filter", s.filter, "messages", deleted, "user", c.User)
	}
	switch err = cmp.Or(err, s.err); {
	case err == nil:
		return c.OK(object{"deleted": deleted, "kept": kept, "next": next})
	case deleted > 0:
		return request.Unavailable(fmt.Sprintf("%d retained messages were deleted, then: %v", deleted, err))
	}
	return err
}
