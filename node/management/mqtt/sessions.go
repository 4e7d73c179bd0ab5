package mqtt

import (
	"cmp"
	"iter"
	"math"
	"slices"

	"warren/fsm"
	"warren/fsm/access"
	"warren/fsm/command"
	"warren/fsm/topology"
	"warren/node/management/clients"
	"warren/node/management/request"
	server "warren/node/mqtt"
	"warren/node/status"
)

type session = fsm.SessionInfo

func stateOf(s *session) string {
	if s.Owner.Epoch == 0 {
		return "absent"
	}
	return "connected"
}

// listSessions shows each user of a vhost all its sessions, as the lists of queues and bindings do.
func (c *call) listSessions() error {
	vhosts, err := c.VHosts()
	if err != nil {
		return err
	}
	state := c.R.URL.Query().Get("state")
	if state != "" && state != "connected" && state != "absent" {
		return request.BadRequest("state must be connected or absent, not %q", state)
	}
	type placed = request.Placed[session]
	return request.Source[placed]{
		All: request.Walk(c.View, vhosts, func(m *fsm.Machine, vhost string, start session) iter.Seq[session] {
			return m.SessionsFrom(vhost, start.ID)
		}),
		Omit: func(s placed) bool { return state != "" && stateOf(&s.Item) != state },
		Name: func(s placed) string { return s.Item.Client },
		Keys: map[string]func(placed) any{
			"client_id":        func(s placed) any { return s.Item.Client },
			"vhost":            func(s placed) any { return s.VHost },
			"state":            func(s placed) any { return stateOf(&s.Item) },
			"subscriptions":    func(s placed) any { return s.Item.Subscriptions },
			"messages_queued":  func(s placed) any { return s.Item.Waiting },
			"bytes_queued":     func(s placed) any { return s.Item.WaitingBytes },
			"messages_dropped": func(s placed) any { return s.Item.Dropped.Total() },
			"inflight_out":     func(s placed) any { return s.Item.Unsettled },
			"disconnected_at":  func(s placed) any { return s.Item.Left },
			"expires_at":       func(s placed) any { return cmp.Or(s.Item.Ends, math.MaxInt64) },
		},
		Build: func(some []placed) (request.Builder, error) {
			all := make([]*session, len(some))
			for i := range some {
				all[i] = &some[i].Item
			}
			list, _, err := c.sessionObjects(all)
			return func(i int) object { return list[i] }, err
		},
	}.List(c.Call.Call)
}

// sessionObjects describes sessions. It also returns those of their connections that the user may see.
func (c *call) sessionObjects(some []*session) ([]object, []*status.ConnectionRef, error) {
	var connected []command.Owner
	for _, s := range some {
		if s.Owner.Epoch != 0 {
			connected = append(connected, s.Owner)
		}
	}
	who, err := c.Whose(connected)
	if err != nil {
		return nil, nil, err
	}
	list, refs := make([]object, len(some)), make([]*status.ConnectionRef, len(some))
	for i, s := range some {
		o := object{
			"client_id": s.Client, "vhost": s.VHost, "state": stateOf(s), "subscriptions": s.Subscriptions, "has_will": s.Will,
			"messages_queued": s.Waiting, "bytes_queued": s.WaitingBytes, "inflight_out": s.Unsettled, "awaiting_release": s.Unreleased,
			"messages_dropped": s.Dropped.Total(), "messages_dropped_by_reason": s.Dropped.Named(), "expiry_interval": nil, "connection": nil,
		}
		if s.Expiry != command.Forever {
			o["expiry_interval"] = s.Expiry / 1000
		}
		if r := who.Ref(s.Owner); r != nil && c.Owns(r.User, false) {
			d := clients.ConnectionDetails(r)
			d["user"], d["node"], d["connected_at"] = r.User, r.Node, r.ConnectedAt
			o["connection"], refs[i] = d, r
		}
		list[i] = o
	}
	c.ViewEach(len(some), func(m *fsm.Machine, i int) {
		list[i]["disconnected_at"], list[i]["expires_at"] = wallTime(m, some[i].Left), wallTime(m, some[i].Ends)
	})
	return list, refs, nil
}

// find returns the session of the path.
func (c *call) find() (s fsm.SessionDetails, err error) {
	found := false
	c.View(func(m *fsm.Machine) { s, found = m.Session(c.Params["vhost"], c.Params["client"]) })
	return s, request.When(found, request.ErrNotFound)
}

func (c *call) session() error {
	s, err := c.find()
	if err != nil {
		return err
	}
	list, refs, err := c.sessionObjects([]*session{&s.SessionInfo})
	if err != nil {
		return err
	}
	o := list[0]
	o["will"] = c.will(&s)
	if refs[0] != nil {
		conn, err := c.Describe(refs[0])
		if err != nil {
			return err
		}
		if conn != nil {
			o["connection"] = conn
		}
	}
	return c.One(o)
}

// will describes the will of a session. Only a user who may subscribe to it sees the message.
func (c *call) will(s *fsm.SessionDetails) any {
	var will command.Publish
	if len(s.WillPublish) == 0 || command.Decode(s.WillPublish, &will) != nil {
		return nil
	}
	o := object{"delay": s.WillDelay / 1000, "message": nil}
	c.View(func(m *fsm.Machine) { o["due_at"] = wallTime(m, s.WillAt) })
	p := server.Decode(&command.Message{Exchange: string(will.Exchange), Key: will.Key, Properties: will.Properties, Body: will.Body})
	o["retain"] = p.Retain
	if readable, err := c.topicsWith(access.Read); err == nil && readable(string(p.Topic)) {
		o["message"] = messageObject(&p, len(p.Payload)) // CONNECT limits it to 64 KiB
	}
	return o
}

func (c *call) listSubscriptions() error {
	s, err := c.find()
	if err != nil {
		return err
	}
	type subscription struct {
		server.Subscription
		queue string
		stats *fsm.QueueStats
	}
	bindings, stats := make([][]topology.Binding, len(s.Consumers)), make([]fsm.QueueStats, len(s.Consumers))
	c.ViewEach(len(s.Consumers), func(m *fsm.Machine, i int) {
		bindings[i] = m.BindingsTo(s.VHost, s.Consumers[i].Queue, false)
		stats[i], _ = m.QueueStats(s.VHost, s.Consumers[i].Queue)
	})
	var all []subscription
	for i, k := range s.Consumers {
		for _, one := range server.Subscriptions(c.exchange, k.Tag, bindings[i]) {
			all = append(all, subscription{one, k.Queue, &stats[i]})
		}
	}
	slices.SortFunc(all, func(a, b subscription) int {
		return cmp.Or(cmp.Compare(a.Filter, b.Filter), cmp.Compare(a.Group, b.Group))
	})
	return request.Source[subscription]{
		All:  slices.Values(all),
		Name: func(s subscription) string { return s.Filter },
		Build: request.EachOf(func(s subscription) object {
			return object{
				"filter": s.Filter, "group": s.Group, "qos": int(s.QoS), "no_local": s.NoLocal, "retain_as_published": s.RetainAsPublished,
				"retain_handling": int(s.RetainHandling), "identifier": s.Identifier, "queue": s.queue, "queue_messages_ready": s.stats.Ready,
			}
		}),
	}.List(c.Call.Call)
}

func (c *call) endSession() error {
	s, err := c.find()
	if err != nil {
		return err
	}
	if err := c.mayEnd(&s.SessionInfo); err != nil {
		return err
	}
	will := c.R.URL.Query().Get("will")
	if will != "publish" && will != "discard" && (will != "" || s.Will) {
		return request.BadRequest("will must be publish or discard, and is required if client '%s' has a will", s.Client)
	}
	if _, err := c.Propose(&command.SessionEnd{VHost: s.VHost, Client: s.Client, Will: will == "publish"}); err != nil {
		return err
	}
	c.Log.Info("MQTT session ended by operator", "vhost", s.VHost, "client", s.Client, "user", c.User, "will", will)
	return c.NoContent()
}

// mayEnd admits administrators, and users who may delete the client's queues and close its connection.
func (c *call) mayEnd(s *session) error {
	if c.IsAdmin() {
		return nil
	}
	for _, queue := range server.Queues(s.Client) {
		if err := c.Permit(&command.QueueDelete{VHost: s.VHost, Name: queue}); err != nil {
			return err
		}
	}
	if s.Owner.Epoch == 0 {
		return nil
	}
	who, err := c.Whose([]command.Owner{s.Owner})
	if err != nil {
		return err
	}
	r := who.Ref(s.Owner)
	return request.When(r != nil && c.Owns(r.User, true), request.ErrNotObject)
}
