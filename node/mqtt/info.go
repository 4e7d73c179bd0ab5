package mqtt

import (
	"time"

	"warren/node/status"
)

// info describes the connection for the HTTP API.
func (c *connection) info() status.Connection {
	i := c.s.Describe()
	i.State, i.Timeout, i.SendPending = c.stateName(), int(c.keepAlive/time.Second), c.out.buffered()
	i.Dropped = c.drops()
	i.AuthMechanism = "none"
	i.ClientProperties = map[string]any{"client_id": c.client}
	i.MQTT = &status.MQTT{CleanStart: c.clean, ReceiveMaximum: int(c.prefetch), InflightIn: c.sent - c.outcomes, Published: c.sent}
	if len(c.properties) > 0 {
		all := map[string]any{}
		for v := range c.properties.All() {
			all[string(v.Name)] = string(v.Value)
		}
		i.ClientProperties["user_property"] = all
	}
	return i
}

func (c *connection) stateName() string {
	switch {
	case c.state >= stateLeaving:
		return "closing"
	case c.blocked() && c.sent+uint64(len(c.held)) > 0:
		return "blocked"
	case c.blocked():
		return "blocking"
	case c.flow.Room() != nil || c.flow.Full():
		return "flow"
	}
	return "running"
}
