package resources

import (
	"encoding/json"
	"slices"
	"strings"

	"warren/fsm"
	"warren/fsm/command"
	"warren/node/management/request"
)

func exportParameters(e *exporting) request.Stream {
	return section(e, e.parameters(e.vhosts, ""), parameterRef.object)
}

// parseParameter accepts any parameter. Unknown and invalid ones have no effect, but are kept, so
// that they are exported again.
func parseParameter(c *importing, raw json.RawMessage, vhost string) (command.Command, error) {
	var p struct {
		Component, Name, VHost, Author string
		Value                          json.RawMessage
	}
	if err := request.DecodeItem(raw, "parameter", &p); err != nil {
		return nil, err
	}
	if err := nameIn("parameter", p.Name, &p.VHost, vhost); err != nil {
		return nil, err
	}
	if p.Value == nil {
		return nil, request.BadRequest("parameter '%s' of component '%s' has no value", p.Name, p.Component)
	}
	switch p.Component {
	case operatorComponent, limitsComponent:
		cmd, err := parameterCommand(p.Component, p.VHost, p.Name, p.Value)
		return c.knownSettings(cmd), err
	case policyComponent:
		cmd, err := policyCommand(p.VHost, p.Name, p.Value, false)
		return c.knownSettings(cmd), err
	case tracingComponent:
		return nil, request.BadRequest("parameters of component %s are reserved", p.Component)
	}
	if faults := parameterFaults(p.Component, p.Name, p.Value); len(faults) > 0 {
		// The faults quote the value, which may contain passwords.
		c.Log.Warn("imported parameter is unknown or invalid; warrenctl set_parameter shows the reason",
			"component", p.Component, "name", p.Name, "vhost", p.VHost)
	}
	if ofFederation(p.Component) && c.warnings == nil {
		c.Log.Warn(noFederation)
		c.warnings = []string{noFederation}
	}
	cmd := &command.ParameterPut{VHost: p.VHost, Component: p.Component, Name: p.Name, Value: compact(p.Value), Author: c.Author()}
	if p.Author != "" {
		cmd.Author = command.Author{Name: p.Author}
	}
	return cmd, nil
}

// internalPrefix begins the names of global parameters that belong to one cluster. RabbitMQ does
// not export them.
const internalPrefix = "internal"

func exportGlobalParameters(e *exporting) request.Stream {
	var all []object
	e.View(func(m *fsm.Machine) { all = globalObjects(m) })
	return section(e, slices.Values(all), func(o object) object {
		if name, _ := o["name"].(string); strings.HasPrefix(name, internalPrefix) {
			return nil
		}
		return o
	})
}

func parseGlobalParameter(c *importing, raw json.RawMessage, _ string) (command.Command, error) {
	var p struct {
		Name  string
		Value json.RawMessage
	}
	if err := request.DecodeItem(raw, "global parameter", &p); err != nil {
		return nil, err
	}
	switch {
	case p.Name == "" || p.Value == nil:
		return nil, request.BadRequest("a global parameter needs name and value")
	case strings.HasPrefix(p.Name, internalPrefix):
		c.Log.Info("parameter of another cluster not imported", "name", p.Name)
		return nil, nil
	}
	if err := request.CheckShort("parameter name", p.Name); err != nil {
		return nil, err
	}
	return globalCommand(p.Name, p.Value)
}
