package resources

import (
	"cmp"
	"encoding/json"
	"errors"
	"net/http"
	"slices"

	"warren/fsm"
	"warren/fsm/command"
	"warren/fsm/quota"
	"warren/node/management/request"
	"warren/node/management/statistics"
)

func vHostRoutes(h handlers) []request.Route {
	return []request.Route{
		h.Handle(http.MethodGet, "vhosts", (*call).listVHosts),
		h.Handle(http.MethodGet, "vhosts/{vhost}", (*call).vhost),
		h.Handle(http.MethodPut, "vhosts/{vhost}", (*call).putVHost),
		h.Handle(http.MethodDelete, "vhosts/{vhost}", (*call).deleteVHost),
		h.Handle(http.MethodPost, "vhosts/{vhost}/deletion/protection", func(c *call) error { return c.protectVHost(true) }),
		h.Handle(http.MethodDelete, "vhosts/{vhost}/deletion/protection", func(c *call) error { return c.protectVHost(false) }),
		h.Handle(http.MethodPost, "vhosts/{vhost}/start/{node}", (*call).startVHost),
	}
}

func (c *call) listVHosts() error {
	names, err := c.VHosts()
	if err != nil {
		return err
	}
	state, want := c.vhostState(), c.Wanted()
	return request.Source[string]{
		All:  slices.Values(names),
		Name: func(name string) string { return name },
		Keys: map[string]func(string) any{"name": func(name string) any { return name }},
		Build: func(some []string) (_ request.Builder, err error) {
			list := make([]object, len(some))
			for i := 0; i < len(some) && err == nil; i++ {
				list[i], err = c.vhostObject(some[i], state, want)
			}
			return func(i int) object { return list[i] }, err
		},
	}.List(c.Call)
}

func (c *call) vhost() error {
	o, err := c.vhostObject(c.Params["vhost"], c.vhostState(), c.Wanted())
	if err != nil {
		return err
	}
	if o == nil {
		return request.ErrNotFound
	}
	return c.One(o)
}

// vhostState returns the state of a vhost by node: it runs on each node that runs.
func (c *call) vhostState() object {
	state := object{}
	for _, m := range c.Cluster().Members {
		if m.Running {
			state[m.Name] = "running"
		}
	}
	return state
}

// vhostObject describes a vhost; nil if it does not exist. It adds up queues only if the request
// asks for such fields.
func (c *call) vhostObject(name string, state object, want request.Columns) (object, error) {
	var v fsm.VHostInfo
	found := false
	traced := false
	var usage fsm.Usage
	var kind string
	c.View(func(m *fsm.Machine) {
		v, found = m.VHost(name)
		traced, usage, kind = Traced(m, name), m.Usage(name), cmp.Or(v.DefaultType, m.DefaultQueueType())
	})
	if !found {
		return nil, nil
	}
	tags := request.NonNil(v.Tags)
	o := object{
		"name": name, "description": v.Description, "tags": tags, "default_queue_type": kind,
		"default_queue_type_inherited": v.DefaultType == "",

		"tracing": traced, "cluster_state": state, "protected_from_deletion": v.Protected,
		"metadata": object{"description": v.Description, "tags": tags, "default_queue_type": kind},
		"usage": object{
			"topology": gaugeObject(usage.Topology), "messages": gaugeObject(usage.Messages), "index": gaugeObject(usage.Index),
			"messages_rejected": usage.Rejected, "deduplication_evictions": usage.Forgotten,
		},
	}
	if !want.HasAny("message") {
		return o, nil
	}
	sum, err := statistics.Sum(c.Call, name)
	if err != nil {
		return nil, err
	}
	stats := c.stats.VHost(name, &sum)
	o["messages_parked"], o["messages_delayed"] = sum.Parked, sum.Retrying
	o["messages_in_streams"] = sum.StreamMessages
	o["message_stats"] = stats.Messages(nil, nil)
	stats.AddLengths(o)
	return o, nil
}

func gaugeObject(g quota.Gauge) object {
	if g.Limit == quota.Unlimited {
		g.Limit = -1
	}
	return object{"bytes": g.Used, "limit": g.Limit, "share": g.Share}
}

// putVHost creates a vhost, or changes what the body names.
func (c *call) putVHost() error {
	name := c.Params["vhost"]
	var body struct {
		Description *string         `json:"description"`
		Tags        json.RawMessage `json:"tags"`
		DefaultType *string         `json:"default_queue_type"`
		Protected   *bool           `json:"protected_from_deletion"`
		Tracing     json.RawMessage `json:"tracing"`
	}
	if err := c.Decode(&body); err != nil {
		return err
	}
	cmd := &command.VHostPut{Name: name}
	if cmd.SetDescription = body.Description != nil; cmd.SetDescription {
		cmd.Description = *body.Description
	}
	if body.Tags != nil {
		tags, err := parseTags(body.Tags)
		if err != nil {
			return err
		}
		cmd.SetTags, cmd.Tags = true, tags
	}
	// RabbitMQ writes "undefined" if there is none. "" returns to the cluster's default.
	if body.DefaultType != nil && *body.DefaultType != "undefined" {
		cmd.SetType, cmd.DefaultType = true, *body.DefaultType
	}
	if cmd.SetProtected = body.Protected != nil; cmd.SetProtected {
		cmd.Protected = *body.Protected
	}
	existed := false
	c.View(func(m *fsm.Machine) { existed = m.HasVHost(name) })
	if _, err := c.Propose(cmd); err != nil {
		return err
	}
	if !existed {
		if err := c.grantAll(name); err != nil {
			return err
		}
	}
	if err := c.trace(name, body.Tracing); err != nil {
		return err
	}
	return c.Declared(existed)
}

// grantAll gives users all permissions in a vhost that they have created.
func (c *call) grantAll(vhost string) error {
	if c.User == request.OperatorUser {
		return nil // not a user of the broker
	}
	_, err := c.Propose(&command.PermissionSet{User: c.User, VHost: vhost, Configure: ".*", Write: ".*", Read: ".*"})
	return err
}

// parseTags reads a list of tags, or a string with commas.
func parseTags(b json.RawMessage) ([]string, error) {
	var v any
	if err := json.Unmarshal(b, &v); err == nil && v == nil {
		return nil, nil
	}
	return tagsOf(v)
}

func (c *call) deleteVHost() error {
	if err := c.NeedVHost(c.Params["vhost"]); err != nil {
		return err
	}
	_, err := c.Propose(&command.VHostDelete{Name: c.Params["vhost"]})
	if f := (*request.Failure)(nil); errors.As(err, &f) && f.Status == http.StatusBadRequest {
		return request.NewFailure(http.StatusPreconditionFailed, "precondition_failed", f.Reason)
	}
	if err != nil {
		return err
	}
	return c.NoContent()
}

func (c *call) protectVHost(protected bool) error {
	if err := c.NeedVHost(c.Params["vhost"]); err != nil {
		return err
	}
	return c.Do(&command.VHostPut{Name: c.Params["vhost"], IfThere: true, SetProtected: true, Protected: protected})
}

// startVHost does nothing: every node runs all vhosts.
func (c *call) startVHost() error {
	node := c.Params["node"]
	if err := c.NeedVHost(c.Params["vhost"]); err != nil {
		return request.BadRequest("Request to node %s failed: there is no virtual host '%s'", node, c.Params["vhost"])
	}
	if c.vhostState()[node] == nil {
		return request.BadRequest("Request to node %s failed: it does not run", node)
	}
	return c.NoContent()
}
