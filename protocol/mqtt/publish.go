package mqtt

import (
	"bytes"
	"math"
)

// Publish is a PUBLISH packet.
type Publish struct {
	Dup        bool // sent before
	QoS        uint8
	Retain     bool
	Topic      []byte // empty: the topic of the alias
	ID         uint16 // 0 with QoS 0
	Properties Properties
	Payload    []byte
}

// Parse reads a PUBLISH packet. It does not allocate.
func (m *Publish) Parse(p Packet, v Version) error {
	c := cursor{b: p.Body}
	*m = Publish{Dup: p.Flags&8 != 0, QoS: p.Flags >> 1 & 3, Retain: p.Flags&1 != 0, Topic: c.text()}
	if m.QoS > 0 {
		m.ID = c.uint16()
	} else if v == V31 {
		m.Dup = false // 3.1 does not forbid it
	}
	m.Properties = c.properties(v, PUBLISH)
	m.Payload = c.b
	switch {
	case c.err != nil:
		return c.err
	case m.QoS > 2:
		return malformed("PUBLISH with QoS 3")
	case m.Dup && m.QoS == 0:
		return malformed("PUBLISH with DUP and QoS 0")
	case m.QoS > 0 && m.ID == 0:
		return malformed("PUBLISH with packet identifier 0")
	}
	if len(m.Properties) > 0 {
		if err := checkResponseTopic(m.Properties); err != nil {
			return err
		}
		switch alias, ok := m.Properties.Number(TopicAlias); {
		case ok && alias == 0:
			return Errorf(TopicAliasInvalid, "topic alias 0")
		case ok && len(m.Topic) == 0:
			return nil
		}
	}
	if len(m.Topic) == 0 && v >= V5 {
		return protocolError("PUBLISH without topic and topic alias")
	}
	return checkTopic(m.Topic)
}

// AppendStart appends the packet to dst without its payload, of size bytes, which must follow.
func (m *Publish) AppendStart(dst []byte, v Version, size int) []byte {
	flags, n := m.QoS<<1, 2+len(m.Topic)+propertiesSize(v, m.Properties)+size
	if m.Dup {
		flags |= 8
	}
	if m.Retain {
		flags |= 1
	}
	if m.QoS > 0 {
		n += 2
	}
	dst = appendBytes(appendStart(dst, PUBLISH, flags, n), m.Topic)
	if m.QoS > 0 {
		dst = append(dst, byte(m.ID>>8), byte(m.ID))
	}
	return appendProperties(dst, v, m.Properties)
}

// Append appends the packet to dst.
func (m *Publish) Append(dst []byte, v Version) []byte {
	return append(m.AppendStart(dst, v, len(m.Payload)), m.Payload...)
}

// Size returns how many bytes the packet takes with a payload of size bytes.
func (m *Publish) Size(v Version, size int) int {
	n := 2 + len(m.Topic) + propertiesSize(v, m.Properties) + size
	if m.QoS > 0 {
		n += 2
	}
	return 1 + lengthSize(n) + n
}

// IsTopic reports whether a message can have a topic.
func IsTopic(name []byte) bool {
	return len(name) > 0 && len(name) <= math.MaxUint16 && !hasWildcard(name) && IsText(name)
}

func hasWildcard(topic []byte) bool {
	return bytes.IndexByte(topic, '+') >= 0 || bytes.IndexByte(topic, '#') >= 0
}

// checkTopic refuses a topic name that is empty or has wildcards.
func checkTopic(topic []byte) error {
	if len(topic) == 0 {
		return malformed("an empty topic name")
	}
	if hasWildcard(topic) {
		return malformed("a topic name with wildcards: %.80q", topic)
	}
	return nil
}

func checkResponseTopic(p Properties) error {
	if topic, ok := p.Bytes(ResponseTopic); ok {
		return checkTopic(topic)
	}
	return nil
}
