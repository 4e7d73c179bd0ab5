package resources

import (
	"bytes"
	"encoding/json"
	"iter"
	"net/http"
	"strconv"
	"strings"

	"warren/fsm"
	"warren/fsm/command"
	"warren/fsm/limit"
	"warren/fsm/policy"
	"warren/node/management/request"
	"warren/node/shovel"
)

func parameterRoutes(h handlers) []request.Route {
	return []request.Route{
		h.Handle(http.MethodGet, "parameters", (*call).listParameters),
		h.Handle(http.MethodGet, "parameters/{component}", (*call).listParameters),
		h.Handle(http.MethodGet, "parameters/{component}/{vhost}", (*call).listParameters),
		h.Handle(http.MethodGet, "parameters/{component}/{vhost}/{name}", (*call).parameter),
		h.Handle(http.MethodPut, "parameters/{component}/{vhost}/{name}", (*call).putParameter),
		h.Handle(http.MethodDelete, "parameters/{component}/{vhost}/{name}", (*call).clearParameter),
		h.Handle(http.MethodPut, "cluster-name", (*call).putClusterName),
		h.Handle(http.MethodGet, "global-parameters", (*call).listGlobalParameters),
		h.Handle(http.MethodGet, "global-parameters/{name}", (*call).globalParameter),
		h.Handle(http.MethodPut, "global-parameters/{name}", (*call).putGlobalParameter),
		h.Handle(http.MethodDelete, "global-parameters/{name}", (*call).clearGlobalParameter),
	}
}

// Components whose parameters have resources of their own.
const (
	policyComponent = "policy"
	limitsComponent = "vhost-limits" // with the one name limitsName
	limitsName      = "limits"
	// operatorComponent is the component of operator policies.
	operatorComponent = "operator_policy"
)

// A parameterRef is what RabbitMQ lists as a parameter: the limits of a vhost, a policy, or the
// parameter of a plugin.
type parameterRef struct {
	vhost string
	fsm.Parameter
	limits []command.Limit
	policy *policy.Policy
}

func (p parameterRef) object() object {
	o := object{"component": p.Component, "name": p.Name, "vhost": p.vhost}
	switch {
	case p.limits != nil:
		o["value"] = limitsObject(p.limits)
	case p.policy != nil:
		value := policyObject(p.vhost, p.policy)
		delete(value, "vhost")
		delete(value, "name")
		o["value"] = value
	default:
		o["value"] = json.RawMessage(p.Value)
	}
	if p.Author.Name != "" && !p.Author.Administrator {
		o["author"] = p.Author.Name // otherwise an import would give it an administrator's rights
	}
	return o
}

// parameters iterates over the parameters of vhosts that have a component, or over all. Like
// RabbitMQ, it includes policies only if the component is "policy".
func (c *call) parameters(vhosts []string, component string) iter.Seq[parameterRef] {
	policies := operatorComponent
	if component == policyComponent {
		policies = policyComponent
	}
	return func(yield func(parameterRef) bool) {
		offer := func(p parameterRef) bool { return component != "" && p.Component != component || yield(p) }
		for _, vhost := range vhosts {
			var v fsm.VHostInfo
			var stored []fsm.Parameter
			c.View(func(m *fsm.Machine) { v, _ = m.VHost(vhost); stored = m.Parameters(vhost) })
			if len(v.Limits) > 0 && !offer(parameterRef{vhost: vhost, Parameter: fsm.Parameter{Component: limitsComponent, Name: limitsName}, limits: v.Limits}) {
				return
			}
			for p := range c.policies([]string{vhost}, policies == operatorComponent) {
				if !offer(parameterRef{vhost: vhost, Parameter: fsm.Parameter{Component: policies, Name: p.Item.Name}, policy: p.Item}) {
					return
				}
			}
			for _, p := range stored {
				if !ownComponent(p.Component) && !offer(parameterRef{vhost: vhost, Parameter: p}) {
					return
				}
			}
		}
	}
}

func (c *call) listParameters() error {
	vhosts, err := c.VHosts()
	if err != nil {
		return err
	}
	return request.Source[parameterRef]{
		All:  c.parameters(vhosts, c.Params["component"]),
		Name: func(p parameterRef) string { return p.Name },
		Build: request.EachOf(func(p parameterRef) object {
			o := p.object()
			c.hidePasswords(o)
			return o
		}),
	}.List(c.Call)
}

// findParameter returns the parameter of the path.
func (c *call) findParameter() (object, error) {
	if err := c.NeedVHost(c.Params["vhost"]); err != nil {
		return nil, err
	}
	for p := range c.parameters([]string{c.Params["vhost"]}, c.Params["component"]) {
		if p.Name == c.Params["name"] {
			return p.object(), nil
		}
	}
	return nil, request.ErrNotFound
}

func (c *call) parameter() error {
	found, err := c.findParameter()
	if err != nil {
		return err
	}
	c.hidePasswords(found)
	return c.One(found)
}

// hidePasswords redacts the URIs in a parameter, unless the user is its author or an administrator.
// Their passwords may open other vhosts and brokers.
func (c *call) hidePasswords(parameter object) {
	raw, ok := parameter["value"].(json.RawMessage)
	if !ok || c.IsAdmin() || parameter["author"] == c.User {
		return
	}
	var value any
	_ = request.DecodeItem(raw, "parameter", &value) // it was decoded when it was set
	parameter["value"] = redactURIs(value)
}

// redactURIs redacts every URI in a JSON value, in place.
func redactURIs(value any) any {
	switch v := value.(type) {
	case string:
		if strings.Contains(v, "://") {
			return shovel.Redact(v)
		}
	case []any:
		for i := range v {
			v[i] = redactURIs(v[i])
		}
	case map[string]any:
		for key := range v {
			v[key] = redactURIs(v[key])
		}
	}
	return value
}

// valueInBody reads the required field "value".
func (c *call) valueInBody() (json.RawMessage, error) {
	var body struct {
		Value json.RawMessage `json:"value"`
	}
	if err := c.Decode(&body); err != nil {
		return nil, err
	}
	if body.Value == nil {
		return nil, request.BadRequest("[{key_missing,value}]")
	}
	return body.Value, nil
}

func (c *call) putParameter() error {
	if c.NeedVHost(c.Params["vhost"]) != nil {
		return errVHostNotFound
	}
	if err := c.mayChange(c.Params["component"]); err != nil {
		return err
	}
	value, err := c.valueInBody()
	if err != nil {
		return err
	}
	if c.Params["component"] == policyComponent {
		return request.BadRequest("policies may not be set using this method")
	}
	cmd, err := parameterCommand(c.Params["component"], c.Params["vhost"], c.Params["name"], value)
	if err != nil {
		return err
	}
	if p, ok := cmd.(*command.ParameterPut); ok {
		p.Author = c.Author()
		if err := c.mayShovel(p); err != nil {
			return err
		}
		if ofFederation(p.Component) {
			c.Log.Warn(noFederation, "component", p.Component, "name", p.Name, "vhost", p.VHost)
		}
	}
	_, missing := c.findParameter()
	return c.DoPut(cmd, missing == nil)
}

// noFederation is the warning about parameters for which ofFederation is true.
const noFederation = "federation parameters are stored but have no effect yet; use shovels"

func ofFederation(component string) bool { return strings.HasPrefix(component, "federation-") }

// mayChange requires an administrator for limits and operator policies, as their own routes do.
func (c *call) mayChange(component string) error {
	if component == limitsComponent || component == operatorComponent {
		return c.NeedAdmin()
	}
	return nil
}

// parameterCommand returns the command that sets a parameter.
func parameterCommand(component, vhost, name string, value json.RawMessage) (command.Command, error) {
	if err := request.CheckShort("parameter name", name); err != nil {
		return nil, err
	}
	switch component {
	case operatorComponent:
		return policyCommand(vhost, name, value, true)
	case limitsComponent:
		if name != limitsName {
			return nil, invalidParameter("name not recognised: " + name)
		}
		return limitsCommand(vhost, value)
	}
	if faults := parameterFaults(component, name, value); len(faults) > 0 {
		return nil, invalidParameter(faults...)
	}
	return &command.ParameterPut{VHost: vhost, Component: component, Name: name, Value: compact(value)}, nil
}

func invalidParameter(faults ...string) error {
	return request.BadRequest("Validation failed\n\n%s\n", strings.Join(faults, "\n"))
}

// limitsCommand returns the command that replaces the limits of a vhost.
func limitsCommand(vhost string, value json.RawMessage) (command.Command, error) {
	values := map[string]json.RawMessage{}
	if err := json.Unmarshal(value, &values); err != nil && string(value) != "[]" { // how Erlang writes {}
		return nil, request.BadRequest("limits of vhost '%s' must be an object", vhost)
	}
	change, err := parseLimits(values)
	if err != nil {
		return nil, err
	}
	return &command.VHostLimits{VHost: vhost, Limits: change}, nil
}

// compact removes spaces from JSON.
func compact(value json.RawMessage) string {
	var b bytes.Buffer
	if err := json.Compact(&b, value); err != nil {
		return string(value) // it cannot be: the value was decoded
	}
	return b.String()
}

func (c *call) clearParameter() error {
	if err := c.mayChange(c.Params["component"]); err != nil {
		return err
	}
	if _, err := c.findParameter(); err != nil {
		return err
	}
	vhost, component, name := c.Params["vhost"], c.Params["component"], c.Params["name"]
	var cmd command.Command
	switch component {
	case policyComponent:
		return request.BadRequest("policies may not be cleared using this method")
	case operatorComponent:
		cmd = &command.PolicyClear{VHost: vhost, Name: name, Operator: true}
	case limitsComponent:
		cmd = &command.VHostLimits{VHost: vhost, Limits: command.Limits{ClearAll: true}}
	default:
		cmd = &command.ParameterClear{VHost: vhost, Component: component, Name: name}
	}
	return c.Do(cmd)
}

func globalObjects(m *fsm.Machine) []object {
	var list []object
	for _, p := range m.GlobalParameters() {
		list = append(list, object{"name": p.Name, "value": json.RawMessage(p.Value)})
	}
	return list
}

func (c *call) listGlobalParameters() error {
	var list []object
	c.View(func(m *fsm.Machine) { list = globalObjects(m) })
	return c.List(list)
}

// findGlobal returns the global parameter of the path.
func (c *call) findGlobal() (object, error) {
	var value string
	found := false
	c.View(func(m *fsm.Machine) { value, found = m.GlobalParameter(c.Params["name"]) })
	if !found {
		return nil, request.ErrNotFound
	}
	return object{"name": c.Params["name"], "value": json.RawMessage(value)}, nil
}

func (c *call) globalParameter() error {
	found, err := c.findGlobal()
	if err != nil {
		return err
	}
	return c.One(found)
}

func (c *call) putGlobalParameter() error {
	value, err := c.valueInBody()
	if err != nil {
		return err
	}
	cmd, err := globalCommand(c.Params["name"], value)
	if err != nil {
		return err
	}
	_, missing := c.findGlobal()
	return c.DoPut(cmd, missing == nil)
}

// globalCommand returns the command that sets a global parameter.
func globalCommand(name string, value json.RawMessage) (command.Command, error) {
	if name == command.GlobalEventVHost {
		var vhost string
		if json.Unmarshal(value, &vhost) != nil {
			return nil, request.BadRequest("%s must be the name of a vhost, as a JSON string", name)
		}
		value, _ = json.Marshal(vhost) // the form that the machine reads; a string cannot fail
	}
	if name == command.GlobalQueueType {
		var kind string
		if json.Unmarshal(value, &kind) != nil || !fsm.KnownQueueType(kind) {
			return nil, request.BadRequest(`%s must be "classic", "quorum" or "stream", as a JSON string`, name)
		}
		value, _ = json.Marshal(kind)
	}
	if name == command.GlobalMQTTPorts || name == command.GlobalMQTTCertificates {
		var err error
		if value, err = vhostMapping(name, value); err != nil {
			return nil, err
		}
	}
	return &command.GlobalParameterPut{Name: name, Value: compact(value)}, checkGlobal(name, value)
}

// vhostMapping checks a parameter that chooses the vhosts of MQTT clients, and returns it as an
// object. The vhosts need not exist yet: an import creates them later.
func vhostMapping(name string, value json.RawMessage) (json.RawMessage, error) {
	var mapping settings
	if json.Unmarshal(value, &mapping) != nil || mapping == nil {
		return nil, request.BadRequest("%s must be a JSON object whose values are vhost names", name)
	}
	for key, v := range mapping {
		if vhost, _ := v.(string); vhost == "" || key == "" {
			return nil, request.BadRequest("%s: entry %q needs a key, and a vhost name as its value", name, abridge(key))
		}
		port, _ := strconv.ParseUint(key, 10, 16)
		if name == command.GlobalMQTTPorts && (port == 0 || strconv.FormatUint(port, 10) != key) {
			return nil, request.BadRequest("%s: key %q must be a port from 1 to 65535", name, abridge(key))
		}
	}
	return json.Marshal(mapping)
}

// checkGlobal checks the global parameters that the broker itself uses.
func checkGlobal(name string, value json.RawMessage) error {
	if id, ok := limit.Find(name); ok {
		d := &limit.All[id]
		if _, ok := d.Parse(compact(value)); !ok {
			return request.BadRequest("%s must be a whole number from %d to %d", name, d.Min, d.Max)
		}
	}
	if name != command.GlobalConsumerTimeout {
		return nil
	}
	if _, err := strconv.ParseUint(compact(value), 10, 62); err != nil {
		return request.BadRequest("%s must be a whole number of milliseconds, or 0 for no timeout", name)
	}
	return nil
}

func (c *call) clearGlobalParameter() error {
	if _, err := c.findGlobal(); err != nil {
		return err
	}
	return c.Do(&command.GlobalParameterClear{Name: c.Params["name"]})
}

func (c *call) putClusterName() error {
	var body struct {
		Name *string `json:"name"`
	}
	if err := c.Decode(&body); err != nil {
		return err
	}
	if body.Name == nil {
		return request.BadRequest("[{key_missing,name}]")
	}
	value, err := json.Marshal(*body.Name)
	if err != nil {
		return err
	}
	return c.Do(&command.GlobalParameterPut{Name: command.GlobalClusterName, Value: string(value)})
}
