package resources

import (
	"warren/fsm"
	"warren/fsm/command"
	"warren/fsm/topology"
	"warren/node/management/request"
	"warren/protocol/wire"
)

// Limits of one request.
const (
	explainHops       = 1000      // steps shown
	explainKeys       = 100       // further routing keys, each of which is compared with each binding
	explainProperties = 128 << 10 // bytes, as headers are, too
)

// explain says which queues a message would reach from an exchange, and why. It publishes nothing.
func (c *call) explain() error {
	if _, err := c.Exchange(); err != nil {
		return err
	}
	var body struct {
		Properties map[string]any `json:"properties"`
		Key        string         `json:"routing_key"`
	}
	if err := c.Decode(&body); err != nil {
		return err
	}
	properties, err := request.PropertiesFromJSON(body.Properties)
	if err != nil {
		return err
	}
	if err := request.CheckShort("routing_key", body.Key); err != nil {
		return err
	}
	list := wire.AppendProperties(nil, &properties)
	m := topology.Message{Exchange: []byte(c.ExchangeName()), Key: []byte(body.Key), Properties: list}
	if len(list) > explainProperties {
		return request.BadRequest("properties have %d bytes, at most %d are allowed here", len(list), explainProperties)
	}
	keyed, fault := command.CheckKeys(list)
	switch {
	case fault != "":
		return request.BadRequest("invalid message: %s", fault)
	case keyed:
		m.Also = command.FurtherKeys(list)
	}
	if len(m.Also) > explainKeys {
		return request.BadRequest("CC and BCC have %d keys, at most %d are allowed here", len(m.Also), explainKeys)
	}
	var way topology.Way
	var refusal *command.Error
	err = c.LongView(func(machine *fsm.Machine) { way, refusal = machine.Explain(c.Params["vhost"], &m, explainHops) })
	if err != nil {
		return err
	}
	if refusal != nil {
		return request.Refused(refusal)
	}
	return c.OK(wayObject(c.Params["vhost"], &way))
}

func wayObject(vhost string, way *topology.Way) object {
	queues, hops := []object{}, []object{}
	maybe := way.Maybe
	for _, name := range way.Queues { // Maybe is in the same order
		byChance := len(maybe) > 0 && maybe[0] == name
		if byChance {
			maybe = maybe[1:]
		}
		queues = append(queues, object{"name": name, "certain": !byChance})
	}
	for i := range way.Hops {
		o := bindingObject(vhost, &way.Hops[i].Binding)
		delete(o, "properties_key")
		o["why"] = string(way.Hops[i].Why)
		hops = append(hops, o)
	}
	return object{"queues": queues, "hops": hops, "truncated": way.More}
}
