package resources

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
	"time"

	"warren/fsm"
	"warren/fsm/command"
	"warren/node/management/request"
	"warren/node/shovel"
	"warren/node/status"
)

func shovelRoutes(h handlers) []request.Route {
	return []request.Route{
		h.Handle(http.MethodGet, "shovels", (*call).listShovels),
		h.Handle(http.MethodGet, "shovels/{vhost}", (*call).listShovels),
		h.Handle(http.MethodGet, "shovels/vhost/{vhost}/{name}", (*call).shovel),
		h.Handle(http.MethodDelete, "shovels/vhost/{vhost}/{name}", (*call).deleteShovel),
		h.Handle(http.MethodDelete, "shovels/vhost/{vhost}/{name}/restart", (*call).restartShovel),
		h.Handle(http.MethodDelete, "shovels/vhost/{vhost}/{name}/offset", (*call).resetShovelOffset),
	}
}

const shovelComponent = "shovel"

// shovelObject describes a shovel as RabbitMQ's management plugin does, with the counts of
// rabbitmqctl shovel_status.
func shovelObject(s *status.Shovel) object {
	o := object{
		"node": s.Node, "timestamp": s.Changed.UTC().Format(time.DateTime),
		"name": s.Name, "vhost": s.VHost, "type": "dynamic", "state": s.State,
	}
	if s.State == shovel.Terminated {
		o["reason"] = s.Reason
	}
	if s.State == shovel.Running || s.State == shovel.Blocked {
		o["blocked_status"] = s.State
	}
	if s.Offset != nil {
		o["src_offset"] = *s.Offset
	}
	if s.SrcURI != "" {
		o["src_uri"], o["dest_uri"] = s.SrcURI, s.DestURI
		o["src_protocol"], o["dest_protocol"] = s.SrcProtocol, s.DestProtocol
		for key, v := range s.Ends {
			o[strings.ReplaceAll(key, "-", "_")] = v
		}
		o["remaining"], o["remaining_unacked"] = any("unlimited"), any("unlimited")
		if s.Remaining >= 0 {
			o["remaining"], o["remaining_unacked"] = s.Remaining, max(0, s.Remaining-int64(s.Pending))
		}
		o["forwarded"], o["dropped"], o["pending"] = s.Forwarded, s.Dropped, s.Pending
	}
	return o
}

// shovelStatuses describes the shovels of some vhosts, sorted. A shovel that runs on no node yet is
// starting.
func (c *call) shovelStatuses(vhosts []string) []object {
	type key struct{ vhost, name string }
	running := make(map[key]*status.Shovel)
	for _, s := range c.node.Shovels(c.R.Context()) {
		k := key{s.VHost, s.Name}
		// The previous leader may report it too.
		if other := running[k]; other == nil || other.Changed.Before(s.Changed) {
			running[k] = &s
		}
	}
	list := []object{}
	info := c.Cluster()
	for p := range c.parameters(vhosts, shovelComponent) {
		s := running[key{p.vhost, p.Name}]
		if s == nil {
			s = &status.Shovel{Node: cmp.Or(info.Leader, info.Node), VHost: p.vhost, Name: p.Name, State: shovel.Starting, Changed: time.Now()}
		}
		list = append(list, shovelObject(s))
	}
	slices.SortFunc(list, func(a, b object) int {
		return cmp.Or(cmp.Compare(a["vhost"].(string), b["vhost"].(string)), cmp.Compare(a["name"].(string), b["name"].(string)))
	})
	return list
}

func (c *call) listShovels() error {
	vhosts, err := c.VHosts()
	if err != nil {
		return err
	}
	return c.List(c.shovelStatuses(vhosts))
}

// shovel answers with the parameter of a shovel, as RabbitMQ does.
func (c *call) shovel() error {
	c.Params["component"] = shovelComponent
	return c.parameter()
}

func (c *call) deleteShovel() error {
	c.Params["component"] = shovelComponent
	return c.clearParameter()
}

func (c *call) restartShovel() error {
	c.Params["component"] = shovelComponent
	if _, err := c.findParameter(); err != nil {
		return err
	}
	// A shovel that runs on no node is about to start.
	if err := c.node.RestartShovel(c.R.Context(), c.Params["vhost"], c.Params["name"]); err != nil {
		return err
	}
	return c.NoContent()
}

// resetShovelOffset deletes a shovel's offset in a remote stream, and restarts the shovel.
func (c *call) resetShovelOffset() error {
	c.Params["component"] = shovelComponent
	if _, err := c.findParameter(); err != nil {
		return err
	}
	vhost, name := c.Params["vhost"], c.Params["name"]
	var b command.Bookmark
	c.View(func(m *fsm.Machine) { b = m.Bookmark(vhost, shovelComponent, name) })
	if b.Next < 0 {
		return request.BadRequest("shovel '%s' reads a local stream, which has its offset: use reset_stream_offset", name)
	}
	if _, err := c.Propose(&command.BookmarkStore{VHost: vhost, Component: shovelComponent, Name: name}); err != nil {
		return err
	}
	return c.restartShovel()
}

// mayShovel refuses a shovel that obviously needs more rights than its author has. This only gives
// an early answer: the running shovel enforces the rights.
func (c *call) mayShovel(p *command.ParameterPut) error {
	if p.Component != shovelComponent || p.Author.Administrator {
		return nil
	}
	s, err := shovel.Parse(p.VHost, p.Name, []byte(p.Value))
	if err != nil {
		return nil //nolint:nilerr // it will not run
	}
	for i, uri := range slices.Concat(s.Source.URIs, s.Destination.URIs) {
		protocol := s.Source.Protocol
		if i >= len(s.Source.URIs) {
			protocol = s.Destination.Protocol
		}
		if vhost, _, asAuthor := shovel.Inside(uri, protocol); asAuthor && !c.Access.Rules(c.User, vhost).Enter() {
			return invalidParameter(`user "` + c.User + `" may not connect to vhost "` + vhost + `"`)
		}
		if shovel.NamesFiles(uri) {
			return invalidParameter(shovel.ErrFiles.Error())
		}
	}
	return nil
}
