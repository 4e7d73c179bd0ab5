package mqtt

import (
	"bytes"

	"warren/protocol/mqtt"
)

// aliases are numbers that stand for topics on a connection, in each direction.
type aliases struct {
	theirs map[uint16][]byte // topics of the client's aliases
	ours   map[string]uint16 // aliases of topics that the client was sent
	most   int               // of ours
	bytes  int               // of all topics
}

// aliasSize is how many bytes an alias can add to a packet.
const aliasSize = 4

// resolve replaces an alias of the client by its topic, or remembers the topic.
func (a *aliases) resolve(m *mqtt.Publish, alias uint16) error {
	if len(m.Topic) > 0 {
		if a.theirs == nil {
			a.theirs = make(map[uint16][]byte)
		}
		a.bytes += len(m.Topic) - len(a.theirs[alias])
		a.theirs[alias] = bytes.Clone(m.Topic)
		return nil
	}
	if m.Topic = a.theirs[alias]; m.Topic == nil {
		return mqtt.Errorf(mqtt.ProtocolError, "protocol error: unknown topic alias %d", alias)
	}
	return nil
}

// replace puts an alias into a message for the client, if it accepts another one or knows the
// topic. The message must be sent.
func (a *aliases) replace(m *mqtt.Publish) {
	alias, known := a.ours[string(m.Topic)]
	if !known {
		if len(a.ours) >= a.most {
			return
		}
		if a.ours == nil {
			a.ours = make(map[string]uint16)
		}
		alias = uint16(len(a.ours) + 1)
		a.ours[string(m.Topic)] = alias
		a.bytes += len(m.Topic)
	}
	m.Properties = m.Properties.AppendNumber(mqtt.TopicAlias, uint32(alias))
	if known {
		m.Topic = nil
	}
}
