package amqp

import (
	"bytes"

	"warren/fsm/command"
	"warren/protocol"
)

type contentState uint8

const (
	contentNone contentState = iota
	contentHeader
	contentBody
	contentPostponed // complete, and waits for the outcomes of earlier messages
)

// keepBody is the largest buffer of a body that a connection keeps for the next one.
const keepBody = 64 << 10

// A content is the message that a channel is receiving: basic.publish, header and bodies. Its
// slices alias the reader's buffer until the burst ends.
type content struct {
	state         contentState
	exchange, key []byte
	mandatory     bool
	keyed         bool // it has further routing keys: see command.Publish
	properties    []byte
	size          int    // of the whole body
	body          []byte // so far; only of bodies in more than one frame
	owned         bool   // exchange, key and properties are copies
	copied        int    // bytes of these copies, which the connection holds
}

// expectsMethod checks that a method frame may come. The texts are those of
// rabbit_command_assembler.
func (t *content) expectsMethod() error {
	switch t.state {
	case contentHeader:
		return protocol.Errorf(protocol.UnexpectedFrame, protocol.IDBasicPublish,
			"expected content header for class %d, got non content header frame instead", protocol.ClassBasic)
	case contentBody:
		return protocol.Errorf(protocol.UnexpectedFrame, protocol.IDBasicPublish,
			"expected content body, got non content body frame instead")
	}
	return nil
}

func expectedMethod() error {
	return protocol.Errorf(protocol.UnexpectedFrame, 0, "expected method frame, got non method frame instead")
}

// own copies what aliases the reader's buffer, which is about to change. It returns false if the
// connection then holds too much, and is closed.
func (t *content) own(c *connection) bool {
	if t.state == contentNone || t.owned {
		return true
	}
	t.exchange, t.key, t.properties = bytes.Clone(t.exchange), bytes.Clone(t.key), bytes.Clone(t.properties)
	t.owned = t.state != contentHeader // otherwise the properties are still to come
	before := t.copied
	t.copied = len(t.exchange) + len(t.key) + len(t.properties)
	return c.hold(t.copied - before)
}

// drop forgets an incomplete or postponed message.
func (t *content) drop(c *connection) {
	if t.state == contentPostponed {
		c.in.postponed -= t.size
	}
	t.release(c)
}

// release forgets the message, and keeps a small buffer for the connection's next one.
func (t *content) release(c *connection) {
	c.hold(-len(t.body) - t.copied)
	if cap(t.body) > cap(c.spareBody) && cap(t.body) <= keepBody {
		c.spareBody = t.body[:0]
	}
	*t = content{}
}

// publishMethod is basic.publish, which begins a message.
func (ch *channel) publishMethod(payload []byte) error {
	v := &ch.c.publishing
	if err := v.Parse(payload); err != nil {
		return err
	}
	if v.Immediate {
		return protocol.Errorf(protocol.NotImplemented, protocol.IDBasicPublish, "immediate=true")
	}
	if err := ch.MayPublish(v.Exchange, v.RoutingKey); err != nil {
		return refused(protocol.IDBasicPublish, err)
	}
	ch.c.publisher = true
	ch.content = content{state: contentHeader, exchange: v.Exchange, key: v.RoutingKey, mandatory: v.Mandatory}
	ch.touch()
	return nil
}

func (ch *channel) headerFrame(payload []byte) error {
	t := &ch.content
	switch t.state {
	case contentNone:
		return expectedMethod()
	case contentBody:
		return t.expectsMethod()
	}
	h, err := protocol.ParseContentHeader(payload)
	if err != nil {
		return err
	}
	if h.ClassID != protocol.ClassBasic {
		return protocol.Errorf(protocol.UnexpectedFrame, protocol.IDBasicPublish,
			"expected content header for class %d, got one for class %d instead", protocol.ClassBasic, h.ClassID)
	}
	if h.BodySize > uint64(ch.c.cfg.MaxMessageSize) {
		return preconditionFailed(protocol.IDBasicPublish,
			"message size %d is larger than configured max size %d", h.BodySize, ch.c.cfg.MaxMessageSize)
	}
	if t.properties, err = ch.checkProperties(h.Properties); err != nil {
		return err
	}
	t.size, t.owned = int(h.BodySize), false
	t.state = contentBody
	if t.size == 0 {
		ch.publish(nil)
	}
	return nil
}

// checkProperties refuses properties that RabbitMQ refuses, and returns them as the machine takes
// them.
func (ch *channel) checkProperties(properties []byte) ([]byte, error) {
	if properties[1]&3 != 0 {
		// These bits are no property. RabbitMQ ignores them too, and the machine has a use for
		// them.
		properties = bytes.Clone(properties)
		properties[1] &^= 3
	}
	properties, err := ch.setReplyTo(properties)
	if err != nil {
		return nil, err
	}
	permissions := &ch.c.s.Permissions
	if fault := command.PropertiesFault(properties, ch.c.user, permissions.Impersonates); fault != "" {
		return nil, preconditionFailed(protocol.IDBasicPublish, "%s", fault)
	}
	t := &ch.content
	keyed, fault := command.CheckKeys(properties)
	if fault != "" {
		return nil, preconditionFailed(protocol.IDBasicPublish, "invalid message: %s", fault)
	}
	if t.keyed = keyed; keyed { // each of the further keys may need a topic permission
		err := permissions.Check(&command.Publish{Exchange: t.exchange, Key: t.key, Keyed: true, Properties: properties})
		if err != nil {
			return nil, refused(protocol.IDBasicPublish, err)
		}
	}
	return properties, nil
}

func (ch *channel) bodyFrame(payload []byte) error {
	t := &ch.content
	switch t.state {
	case contentNone:
		return expectedMethod()
	case contentHeader:
		return t.expectsMethod()
	}
	switch have := len(t.body) + len(payload); {
	case have > t.size:
		return protocol.Errorf(protocol.FrameError, protocol.IDBasicPublish, "content body frame exceeds remaining content size")
	case len(payload) == t.size:
		ch.publish(payload)
	default:
		if !ch.c.hold(len(payload)) {
			return nil
		}
		if t.body == nil {
			t.body, ch.c.spareBody = ch.c.spareBody, nil
		}
		if have > cap(t.body) {
			// Never more than twice what has arrived, whatever the header promised.
			t.body = append(make([]byte, 0, min(t.size, 2*have)), t.body...)
		}
		t.body = append(t.body, payload...)
		if have == t.size {
			ch.publish(t.body)
		}
	}
	return nil
}
