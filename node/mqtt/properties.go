package mqtt

import (
	"math"
	"slices"
	"strconv"
	"time"

	"warren/fsm/command"
	"warren/protocol/mqtt"
	"warren/protocol/wire"
)

// Messages in the log have AMQP's properties. Those of MQTT are mapped as in RabbitMQ
// (https://www.rabbitmq.com/docs/mqtt#protocol-interoperability). These headers say what AMQP has
// no word for, and only messages that need them have them.
const (
	headerTopic         = "x-mqtt-topic"          // see isUnusual; also with headerClient
	headerQoS           = command.HeaderQoS       // only 2: the delivery mode tells 0 and 1
	headerRetain        = "x-mqtt-retain"         // as published
	headerRetained      = "x-mqtt-retained"       // sequence of a message for a new subscription
	headerFilter        = "x-mqtt-filter"         // of that subscription
	headerClient        = "x-mqtt-client-id"      // of the publisher, if it has a subscription with No Local
	headerPayloadFormat = "x-mqtt-payload-format" // 0: bytes, 1: text
	headerContentType   = "x-mqtt-content-type"   // if it is too long for AMQP
	headerExpiry        = "x-mqtt-extra-expiry"   // seconds that AMQP's expiration cannot hold
	headerUser          = "x-mqtt-user-property"  // array of names and values, if headers cannot say all

	headerResponseTopic = "x-reply-to-topic" // as a routing key
	headerCorrelation   = "x-correlation-id" // if AMQP's correlation-id cannot hold it
)

const maxShort = 255 // bytes of AMQP's short strings

// isReserved reports whether a user property must not become a header of its name, because the
// broker would act on it, replace it or take it for another property, or because AMQP allows no
// such name. Headers that only work where an operator has asked for them are left to MQTT clients:
// those of deduplication and of filters for streams.
func isReserved(name []byte) bool {
	switch string(name) {
	case command.HeaderCC, command.HeaderBCC, "x-delay", "x-opt-delivery-time", "x-death", headerResponseTopic, headerCorrelation:
		return true
	}
	return len(name) > maxShort || startsWith(name, "x-mqtt-") || startsWith(name, "x-first-death-") || startsWith(name, "x-last-death-")
}

func startsWith(name []byte, prefix string) bool {
	return len(name) >= len(prefix) && string(name[:len(prefix)]) == prefix
}

// appendList appends the property list of a message that the client publishes. exact is the key of
// its topic if that is not the message's first key.
func (c *connection) appendList(dst []byte, m *mqtt.Publish, exact []byte) []byte {
	mode := uint8(1)
	if m.QoS > 0 {
		mode = 2
	}
	noLocal := c.noLocal > 0
	withTopic := exact != nil || noLocal || isUnusual(m)
	if len(m.Properties) == 0 && m.QoS < 2 && !m.Retain && !withTopic {
		return append(dst, byte(wire.FlagDeliveryMode>>8), byte(wire.FlagDeliveryMode&0xff), mode)
	}
	p := wire.Properties{Present: wire.FlagDeliveryMode, DeliveryMode: mode}
	header := func(name string, value any) { p.Headers = append(p.Headers, wire.Field{Name: name, Value: value}) }
	if exact != nil {
		header(command.HeaderBCC, wire.Array{string(exact)})
	}
	if withTopic {
		header(headerTopic, string(m.Topic))
	}
	if m.QoS == 2 {
		header(headerQoS, uint8(2))
	}
	if m.Retain {
		header(headerRetain, true)
	}
	if noLocal {
		header(headerClient, c.client)
	}
	var names map[string]bool // of user properties
	inHeaders := true
	for v := range m.Properties.All() {
		switch v.ID {
		case mqtt.PayloadFormat:
			header(headerPayloadFormat, uint8(v.Number))
		case mqtt.MessageExpiry:
			ms := int64(v.Number) * 1000
			if extra := ms - command.MaxExpiration; extra > 0 {
				ms = command.MaxExpiration
				header(headerExpiry, extra/1000)
			}
			p.Expiration = strconv.FormatInt(ms, 10)
			p.Present |= wire.FlagExpiration
			if c.opened { // else it is a will, whose time begins later
				p.Timestamp = wire.Timestamp(c.s.Now().Unix())
				p.Present |= wire.FlagTimestamp
			}
		case mqtt.ContentType:
			if len(v.Value) > maxShort {
				header(headerContentType, string(v.Value))
				break
			}
			p.ContentType = string(v.Value)
			p.Present |= wire.FlagContentType
		case mqtt.ResponseTopic:
			header(headerResponseTopic, string(appendKey(nil, v.Value)))
		case mqtt.CorrelationData:
			if len(v.Value) > maxShort || !mqtt.IsText(v.Value) {
				header(headerCorrelation, string(v.Value))
				break
			}
			p.CorrelationID = string(v.Value)
			p.Present |= wire.FlagCorrelationID
		case mqtt.UserProperty:
			if isReserved(v.Name) || names[string(v.Name)] {
				inHeaders = false
				break
			}
			if names == nil {
				names = make(map[string]bool)
			}
			name := string(v.Name)
			names[name] = true
			header(name, string(v.Value))
		}
	}
	if !inHeaders {
		header(headerUser, userProperties(m.Properties))
	}
	if len(p.Headers) > 0 {
		p.Present |= wire.FlagHeaders
	}
	return wire.AppendProperties(dst, &p)
}

// smallProperties is the size up to which properties fit into AMQP's smallest frame as headers.
const smallProperties = 512

// isUnusual reports whether a message needs headerTopic although its key is exact. The header holds
// a topic that AMQP truncates. It also shows that an MQTT client has published the message: so
// parse escapes nothing, and AMQP consumers get it within their frame-max.
func isUnusual(m *mqtt.Publish) bool {
	if len(m.Topic) > maxShort || len(m.Properties) > smallProperties || !isPrintable(m.Topic) {
		return true
	}
	for v := range m.Properties.All() {
		if v.ID != mqtt.CorrelationData && !(isPrintable(v.Name) && isPrintable(v.Value)) {
			return true
		}
	}
	return false
}

// userProperties returns the names and values of all user properties in their order.
func userProperties(p mqtt.Properties) (all wire.Array) {
	for v := range p.All() {
		if v.ID == mqtt.UserProperty {
			all = append(all, string(v.Name), string(v.Value))
		}
	}
	return all
}

// A received message is what an MQTT client sees of a message.
type received struct {
	topic      []byte // nil: the message has none
	qos        uint8  // as published
	retain     bool   // as published
	retained   bool   // it is for a new subscription
	exact      bool   // headers tell the topic
	subscribed bool   // a subscription matches; see match
	sequence   uint64 // then; see fsm.RetainedMessage
	filter     string // then: of the subscription
	client     string // publisher; see headerClient
	properties mqtt.Properties
}

// plain are the properties that say nothing but the QoS.
const plain = wire.FlagDeliveryMode

// parse takes a message from the log apart. It expires at a time in milliseconds since the Unix
// epoch, or never with 0. Topic and properties are valid during the turn.
func (c *connection) parse(m *command.Message, expires int64) received {
	r := received{}
	c.scratch.topic = appendTopic(c.scratch.topic[:0], m.Key)
	r.topic = c.scratch.topic
	if wire.DeliveryMode(m.Properties) == 2 {
		r.qos = 1
	}
	if wire.Present(m.Properties)&^plain == 0 {
		return r
	}
	p, err := wire.ParseProperties(m.Properties)
	if err != nil {
		return r // the machine accepts no such message
	}
	to := c.scratch.properties[:0]
	known := c.readTopic(&r, m, p.Headers)
	r.exact = known
	valid := func(text string) []byte { // MQTT clients get each other's strings unchanged
		if b := []byte(text); known || isPrintable(b) {
			return b
		}
		return appendEscaped(nil, []byte(text), "")
	}
	format, _ := p.Headers.Get(headerPayloadFormat)
	if n, ok := wire.Int(format); ok && (n == 0 || n == 1) {
		to = to.AppendNumber(mqtt.PayloadFormat, uint32(n))
	}
	if ms, err := strconv.ParseInt(p.Expiration, 10, 64); err == nil {
		v, _ := p.Headers.Get(headerExpiry)
		extra, _ := wire.Int(v)
		var now time.Time
		if expires != 0 { // Decode has no session
			now = c.s.ClusterTime()
		}
		to = to.AppendNumber(mqtt.MessageExpiry, leftSeconds(ms, expires, now, extra))
	}
	if p.Present&wire.FlagContentType != 0 {
		to = to.AppendBytes(mqtt.ContentType, valid(p.ContentType))
	}
	if p.Present&wire.FlagCorrelationID != 0 {
		to = to.AppendString(mqtt.CorrelationData, p.CorrelationID)
	}
	once := func(id mqtt.PropertyID, value []byte) { // an AMQP client may give a property and its header
		if _, ok := to.Bytes(id); !ok {
			to = to.AppendBytes(id, value)
		}
	}
	v, _ := p.Headers.Get(headerUser)
	users, _ := v.(wire.Array)
	repeated := namesOf(users)
	for _, f := range p.Headers {
		text, isText := f.Value.(string)
		switch f.Name {
		case headerTopic:
		case headerQoS:
			if isNumber(f.Value, 2) {
				r.qos = 2
			}
		case headerRetain:
			r.retain, _ = f.Value.(bool)
		case headerRetained:
			n, ok := wire.Int(f.Value)
			r.retained, r.sequence = known && ok, uint64(n)
		case headerFilter:
			r.filter = text
		case headerClient:
			if known {
				r.client = text
			}
		case headerPayloadFormat, headerExpiry:
		case headerUser:
			for pair := range slices.Chunk(users, 2) {
				name, _ := pair[0].(string)
				value, _ := pair[len(pair)-1].(string)
				to = to.AppendUser(valid(name), valid(value))
			}
			users = nil // once, however many headers have this name
		case headerContentType:
			if isText {
				once(mqtt.ContentType, valid(text))
			}
		case headerResponseTopic:
			if topic := appendKey(nil, text); known || isPrintable(topic) { // an escaped one would misdirect the reply
				once(mqtt.ResponseTopic, topic)
			}
		case headerCorrelation:
			if b, ok := f.Value.([]byte); ok { // some clients turn a binary string into a byte array
				once(mqtt.CorrelationData, b)
			} else if isText {
				once(mqtt.CorrelationData, []byte(text))
			}
		default:
			if text, ok := userValue(f.Value); ok && !repeated[f.Name] {
				to = to.AppendUser(valid(f.Name), valid(text))
			}
		}
	}
	c.scratch.properties = to
	r.properties = to
	return r
}

// namesOf returns the names in an array of names and values.
func namesOf(users wire.Array) map[string]bool {
	if len(users) == 0 {
		return nil
	}
	names := make(map[string]bool)
	for pair := range slices.Chunk(users, 2) {
		name, _ := pair[0].(string)
		names[name] = true
	}
	return names
}

// readTopic takes the topic from the headers if they describe this message. An AMQP client may have
// copied them from another one: then the key tells the topic, and it returns false.
func (c *connection) readTopic(r *received, m *command.Message, headers wire.Table) bool {
	v, _ := headers.Get(headerTopic)
	topic, ok := v.(string)
	if !ok || !mqtt.IsTopic([]byte(topic)) || string(m.Key) != string(appendRabbitKey(nil, topic)) && !c.isForClient(m) {
		return false
	}
	c.scratch.topic = append(c.scratch.topic[:0], topic...)
	r.topic = c.scratch.topic
	return true
}

// isForClient reports whether queueRetained has published a message.
func (c *connection) isForClient(m *command.Message) bool {
	return m.Exchange == "" && string(m.Key) == c.queueName(tagQoS1)
}

// leftSeconds returns how long a message that was published with an expiration still lives. Only
// the broker's time counts: an AMQP client may have given the message any timestamp. The clocks of
// nodes can differ, so the result is at least a second, and at most the whole expiration. extra is
// the value of headerExpiry.
func leftSeconds(expiration, expires int64, now time.Time, extra int64) uint32 {
	left := expiration
	if expires != 0 {
		left = min(expiration, max(1, expires-now.UnixMilli()))
	}
	return uint32(min((left+999)/1000+min(max(extra, 0), math.MaxUint32), math.MaxUint32))
}

func isNumber(v any, want int64) bool {
	n, ok := wire.Int(v)
	return ok && n == want
}

// userValue returns the value of a header as text, in RabbitMQ's form; false if it has none.
func userValue(v any) (text string, ok bool) {
	switch v := v.(type) {
	case nil:
		return "", true
	case string:
		return v, true
	case bool:
		return strconv.FormatBool(v), true
	case float32:
		return strconv.FormatFloat(float64(v), 'e', 20, 32), true
	case float64:
		return strconv.FormatFloat(v, 'e', 20, 64), true
	case wire.Timestamp:
		return strconv.FormatUint(uint64(v), 10), true
	}
	n, ok := wire.Int(v)
	return strconv.FormatInt(n, 10), ok
}
