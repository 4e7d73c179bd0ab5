package resources

import (
	"encoding/json"
	"fmt"
	"iter"
	"net/http"
	"slices"
	"strings"

	"warren/fsm"
	"warren/fsm/access"
	"warren/fsm/command"
	"warren/fsm/topology"
	"warren/node/management/request"
	"warren/protocol"
)

// A definition is one section of a file of definitions (https://www.rabbitmq.com/docs/definitions).
type definition struct {
	name string
	// global sections belong to no vhost. The definitions of one vhost lack them.
	global bool
	// export lists the objects of some vhosts; nil: another entry with this name does.
	export exporter
	// parse returns the command that declares an object; nil if there is nothing to do. vhost comes
	// from the request; if it is empty, the object names its own.
	parse func(c *importing, item json.RawMessage, vhost string) (command.Command, error)
}

// An exporter returns the objects of a section. It reads long sections while they are sent.
type exporter func(e *exporting) request.Stream

// exporting is one export. It contains all that exists from its beginning to its end. Permissions and
// bindings are those of the beginning, so they never name an object that the file lacks.
type exporting struct {
	*call
	vhosts      []string
	serials     map[string]uint64 // of the newest binding of each vhost
	users       []limitedUser     // these are empty when only a vhost is asked for
	permissions []access.Permission
	topics      []access.TopicPermission
}

// section returns the objects that describe makes of items. It omits nil objects.
func section[T any](e *exporting, all iter.Seq[T], describe func(T) object) request.Stream {
	_, one := e.Params["vhost"]
	return request.Source[T]{All: all, Build: request.EachOf(func(item T) object {
		o := describe(item)
		if one {
			delete(o, "vhost")
		}
		return o
	})}.Stream(e.Call)
}

func same(o object) object { return o }

// definitionKinds are all sections, each after the sections that it needs.
var definitionKinds = []definition{
	{name: "global_parameters", global: true, export: exportGlobalParameters, parse: parseGlobalParameter}, // they set limits
	{name: "vhosts", global: true, export: exportVHosts, parse: parseVHost},
	{name: "vhosts", global: true, parse: parseVHostOwner}, // after the vhosts exist
	{name: "users", global: true, export: exportUsers, parse: parseUser},
	{name: "users", global: true, parse: parseUserLimits}, // after the users exist
	{name: "permissions", global: true, export: exportPermissions, parse: parsePermission},
	{name: "topic_permissions", global: true, export: exportTopicPermissions, parse: parseTopicPermission},
	{name: "parameters", export: exportParameters, parse: parseParameter},
	{name: "policies", export: exportPolicies, parse: parsePolicy},
	{name: "exchanges", export: exportExchanges, parse: parseExchange},
	{name: "queues", export: exportQueues, parse: parseQueue},
	{name: "bindings", export: exportBindings, parse: parseBinding},
}

func definitionRoutes(h handlers) []request.Route {
	return []request.Route{
		h.Handle(http.MethodGet, "definitions", (*call).exportDefinitions),
		h.Handle(http.MethodPost, "definitions", (*call).importDefinitions),
		h.Handle(http.MethodGet, "all-configuration", (*call).exportDefinitions), // their name of long ago
		h.Handle(http.MethodPost, "all-configuration", (*call).importDefinitions),
		h.Handle(http.MethodGet, "definitions/{vhost}", (*call).exportDefinitions),
		h.Handle(http.MethodPost, "definitions/{vhost}", (*call).importDefinitions),
	}
}

// exportDefinitions answers with all definitions, or with those of one vhost, without its name.
func (c *call) exportDefinitions() error {
	vhosts, err := c.VHosts()
	if err == nil {
		err = c.Long()
	}
	if err != nil {
		return err
	}
	_, one := c.Params["vhost"]
	e := &exporting{call: c, vhosts: vhosts, serials: make(map[string]uint64)}
	if !one {
		var users []access.User
		var limits []fsm.UserLimitsInfo
		c.View(func(m *fsm.Machine) {
			users, e.permissions, e.topics = m.Access().Unsorted()
			e.vhosts, limits = m.VHosts(), m.LimitedUsers()
		})
		e.users = limited(users, limits)
	}
	c.ViewEach(len(e.vhosts), func(m *fsm.Machine, i int) { e.serials[e.vhosts[i]] = m.BindingSerial(e.vhosts[i]) })
	var all request.Fields
	add := func(name string, v any) { all = append(all, request.Field{Name: name, Value: v}) }
	add("rabbit_version", protocol.ProductVersion)
	add("rabbitmq_version", protocol.ProductVersion)
	add("product_name", protocol.Product)
	add("product_version", protocol.ProductVersion)
	add("original_cluster_name", c.Cluster().Name)
	if one {
		add("rabbitmq_definition_format", "single_virtual_host")
		add("original_vhost_name", vhosts[0])
	} else {
		add("rabbitmq_definition_format", "cluster")
	}
	for _, d := range definitionKinds {
		if d.export != nil && !(one && d.global) {
			add(d.name, d.export(e))
		}
	}
	if name := c.R.URL.Query().Get("download"); name != "" {
		c.W.Header().Set("Content-Disposition", fmt.Sprintf("attachment; filename=%q", name))
	}
	return c.OK(all)
}

// nameIn checks the name and vhost of an object. The vhost of the request comes first.
func nameIn(kind, name string, vhost *string, file string) error {
	if err := vhostIn(kind, name, vhost, file); err != nil {
		return err
	}
	if name == "" {
		return request.BadRequest("%s in virtual host '%s' has undefined name", kind, *vhost)
	}
	return request.CheckShort(kind+" name", name)
}

func vhostIn(kind, name string, vhost *string, file string) error {
	if file != "" {
		*vhost = file
	}
	if *vhost == "" {
		return request.BadRequest("%s '%s' needs a vhost", kind, name)
	}
	return nil
}

func exportVHosts(e *exporting) request.Stream {
	all := make([]fsm.VHostInfo, len(e.vhosts))
	e.ViewEach(len(all), func(m *fsm.Machine, i int) { all[i], _ = m.VHost(e.vhosts[i]) })
	return section(e, slices.Values(all), func(v fsm.VHostInfo) object {
		if v.Name == "" {
			return nil
		}
		tags := request.NonNil(v.Tags)
		metadata := object{"description": v.Description, "tags": tags}
		o := object{"name": v.Name, "description": v.Description, "tags": tags, "metadata": metadata, "limits": []any{}}
		if v.DefaultType != "" {
			o["default_queue_type"], metadata["default_queue_type"] = v.DefaultType, v.DefaultType
		}
		if v.Protected {
			o["protected_from_deletion"], metadata["protected_from_deletion"] = true, true
		}
		return o
	})
}

func parseVHost(c *importing, raw json.RawMessage, _ string) (command.Command, error) {
	type fields struct {
		Description *string         `json:"description"`
		Tags        json.RawMessage `json:"tags"`
		DefaultType string          `json:"default_queue_type"`
		Protected   bool            `json:"protected_from_deletion"`
	}
	var v struct {
		Name string `json:"name"`
		fields
		Metadata fields `json:"metadata"`
	}
	if err := request.DecodeItem(raw, "vhost", &v); err != nil {
		return nil, err
	}
	if err := request.CheckShort("virtual host name", v.Name); err != nil {
		return nil, err
	}
	if v.Name == "" {
		c.leaveOut("vhosts", "", "", "a virtual host needs a name")
		return nil, nil
	}
	cmd := &command.VHostPut{Name: v.Name}
	for _, f := range []fields{v.fields, v.Metadata} {
		if f.Description != nil {
			cmd.SetDescription, cmd.Description = true, *f.Description
		}
		if f.Tags != nil {
			tags, err := parseTags(f.Tags)
			if err != nil {
				return nil, err
			}
			cmd.SetTags, cmd.Tags = true, tags
		}
		if f.DefaultType != "" && f.DefaultType != "undefined" {
			cmd.SetType, cmd.DefaultType = true, f.DefaultType
		}
		if f.Protected {
			cmd.SetProtected, cmd.Protected = true, true
		}
	}
	return cmd, nil
}

// parseVHostOwner gives the user who imports a new vhost all permissions there, as RabbitMQ does.
func parseVHostOwner(c *importing, raw json.RawMessage, _ string) (command.Command, error) {
	var v struct{ Name string }
	if err := request.DecodeItem(raw, "vhost", &v); err != nil {
		return nil, err
	}
	there := false
	c.View(func(m *fsm.Machine) { there = m.HasVHost(v.Name) })
	if there || v.Name == "" || c.User == "" {
		return nil, nil
	}
	return &command.PermissionSet{User: c.User, VHost: v.Name, Configure: ".*", Write: ".*", Read: ".*"}, nil
}

func exportExchanges(e *exporting) request.Stream {
	return section(e, e.Viewer().Exchanges(e.vhosts), func(found placedExchange) object {
		x := &found.Item
		if x.Name == "" || strings.HasPrefix(x.Name, "amq.") && x.Name != topology.EventExchange {
			return nil
		}
		return object{
			"name": x.Name, "vhost": found.VHost, "type": x.Type, "durable": x.Durable,
			"auto_delete": x.AutoDelete, "internal": x.Internal, "arguments": request.TableToJSON(x.Args),
		}
	})
}

func parseExchange(c *importing, raw json.RawMessage, vhost string) (command.Command, error) {
	var x struct {
		Name, VHost, Type string
		Durable, Internal bool
		AutoDelete        bool           `json:"auto_delete"`
		Arguments         map[string]any `json:"arguments"`
	}
	if err := request.DecodeItem(raw, "exchange", &x); err != nil {
		return nil, err
	}
	if err := nameIn("exchange", x.Name, &x.VHost, vhost); err != nil {
		return nil, err
	}
	there := false
	c.View(func(m *fsm.Machine) { _, there = m.Exchange(x.VHost, x.Name) })
	if there || c.repeated("exchange", x.VHost, x.Name) {
		return nil, nil
	}
	args, err := request.TableFromJSON(x.Arguments)
	return &command.ExchangeDeclare{
		VHost: x.VHost, Name: x.Name, Type: x.Type, Durable: x.Durable, AutoDelete: x.AutoDelete, Internal: x.Internal, Args: args,
	}, err
}

// exportQueues omits queues that belong to a connection or an MQTT session.
func exportQueues(e *exporting) request.Stream {
	return section(e, e.Viewer().Queues(e.vhosts), func(found request.Placed[fsm.QueueEntry]) object {
		q := found.Item.Spec
		if q.Exclusive || ofSession(q.Name) {
			return nil
		}
		return object{
			"name": q.Name, "vhost": found.VHost, "durable": q.Durable, "auto_delete": q.AutoDelete, "arguments": queueArguments(q.Args),
		}
	})
}

func parseQueue(c *importing, raw json.RawMessage, vhost string) (command.Command, error) {
	var q struct {
		Name, VHost, Type string
		Durable           bool
		AutoDelete        bool           `json:"auto_delete"`
		Arguments         map[string]any `json:"arguments"`
	}
	if err := request.DecodeItem(raw, "queue", &q); err != nil {
		return nil, err
	}
	if err := nameIn("queue", q.Name, &q.VHost, vhost); err != nil {
		return nil, err
	}
	if ofSession(q.Name) {
		c.leaveOut("queues", q.VHost, q.Name, "it belongs to the session of an MQTT client, which subscribes again when it connects")
		return nil, nil
	}
	there := false
	c.View(func(m *fsm.Machine) { _, there = m.QueueStats(q.VHost, q.Name) })
	if there || c.repeated("queue", q.VHost, q.Name) {
		return nil, nil
	}
	if _, ok := q.Arguments["x-queue-type"]; !ok && q.Type != "" {
		if q.Arguments == nil {
			q.Arguments = map[string]any{}
		}
		q.Arguments["x-queue-type"] = q.Type
	}
	args, err := request.TableFromJSON(q.Arguments)
	return &command.QueueDeclare{
		VHost: q.VHost, Name: q.Name, Durable: q.Durable, AutoDelete: q.AutoDelete, Args: args,
		Generated: true, // such names are exported too
	}, err
}

// ofSession reports whether a queue belongs to an MQTT session. RabbitMQ exports such queues. Here
// they end with their session, which a file cannot create.
func ofSession(queue string) bool { return strings.HasPrefix(queue, "mqtt-subscription-") }

// exportBindings omits bindings of the default exchange, and of queues that exportQueues omits.
func exportBindings(e *exporting) request.Stream {
	type entry struct {
		topology.Binding
		omit bool
	}
	all := request.Walk(e.Viewer(), e.vhosts, func(m *fsm.Machine, vhost string, start entry) iter.Seq[entry] {
		return func(yield func(entry) bool) {
			for b, serial := range m.BoundFrom(vhost, start.Binding) {
				private := !b.ToExchange && (m.Exclusive(vhost, b.Destination) || ofSession(b.Destination))
				if !yield(entry{b, private || serial > e.serials[vhost]}) {
					return
				}
			}
		}
	})
	return section(e, all, func(b request.Placed[entry]) object {
		if b.Item.omit {
			return nil
		}
		o := bindingObject(b.VHost, &b.Item.Binding)
		delete(o, "properties_key")
		return o
	})
}

func parseBinding(_ *importing, raw json.RawMessage, vhost string) (command.Command, error) {
	var b struct {
		Source, VHost, Destination string
		Kind                       string         `json:"destination_type"`
		Key                        string         `json:"routing_key"`
		Arguments                  map[string]any `json:"arguments"`
	}
	if err := request.DecodeItem(raw, "binding", &b); err != nil {
		return nil, err
	}
	if err := vhostIn("binding", b.Key, &b.VHost, vhost); err != nil {
		return nil, err
	}
	if err := request.CheckShort("routing_key", b.Key); err != nil {
		return nil, err
	}
	if b.Kind != "queue" && b.Kind != "exchange" {
		return nil, request.BadRequest("binding to '%s' has destination type '%s'", b.Destination, b.Kind)
	}
	if b.Kind == "queue" && ofSession(b.Destination) {
		return nil, nil
	}
	args, err := request.TableFromJSON(b.Arguments)
	return &command.Bind{Binding: command.Binding{
		VHost: b.VHost, Source: b.Source, Destination: b.Destination, ToExchange: b.Kind == "exchange", Key: b.Key, Args: args,
	}}, err
}
