package amqp

import (
	"encoding/base64"
	"maps"
	"slices"
	"strconv"
	"time"
	"unicode/utf8"

	"warren/node/status"
	"warren/protocol/wire"
)

// info describes the connection for the HTTP API.
func (c *connection) info() status.Connection {
	i := c.s.Describe()
	i.State, i.AuthMechanism = c.stateName(), c.mechanism
	i.Channels, i.ChannelMax, i.FrameMax = len(c.channels), c.channelMax, c.frameMax
	i.Timeout = int(c.heartbeat / time.Second)
	i.ClientProperties = jsonTable(c.clientProperties())
	i.SendPending = c.out.Buffered()
	for _, n := range slices.Sorted(maps.Keys(c.channels)) {
		i.ChannelInfos = append(i.ChannelInfos, c.channels[n].info(&i))
	}
	return i
}

func (c *connection) stateName() string {
	switch {
	case c.state == stateFinishing || c.state == stateFlushing:
		return "closing"
	case c.state == stateClosing:
		return "closed"
	case c.blocked != "" && c.publisher:
		return "blocked"
	case c.blocked != "":
		return "blocking"
	case c.flow.Room() != nil || c.flow.Full():
		return "flow"
	}
	return "running"
}

func (ch *channel) info(conn *status.Connection) status.Channel {
	i := ch.Describe(conn)
	i.Prefetch, i.GlobalQos = int(ch.prefetch), int(ch.global)
	i.Unacked, i.Unconfirmed, i.Consumers = ch.unacked.len(), ch.unconfirmed(), len(ch.consumers)
	i.Confirm, i.Transactional = ch.confirms.on, ch.tx != nil
	if !ch.open {
		i.State = "closing"
	}
	if ch.tx != nil {
		i.Uncommitted, i.AcksPending = ch.tx.publishes, len(ch.tx.settled)
	}
	return i
}

// jsonTable turns a field table into values that encoding/json can write.
func jsonTable(t wire.Table) map[string]any {
	m := make(map[string]any, len(t))
	for _, f := range t {
		m[f.Name] = jsonValue(f.Value)
	}
	return m
}

func jsonValue(v any) any {
	switch v := v.(type) {
	case wire.Table:
		return jsonTable(v)
	case wire.Array:
		a := make([]any, len(v))
		for i := range v {
			a[i] = jsonValue(v[i])
		}
		return a
	case []byte:
		return base64.StdEncoding.EncodeToString(v)
	case string:
		if !utf8.ValidString(v) {
			return base64.StdEncoding.EncodeToString([]byte(v))
		}
	case float32:
		return jsonFloat(float64(v))
	case float64:
		return jsonFloat(v)
	}
	return v
}

// jsonFloat turns numbers that JSON cannot write into text.
func jsonFloat(v float64) any {
	if v-v != 0 { // an infinity or not a number
		return strconv.FormatFloat(v, 'g', -1, 64)
	}
	return v
}
