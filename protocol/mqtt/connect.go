package mqtt

// Connect is a CONNECT packet.
type Connect struct {
	Version    Version
	Bridge     bool   // the client is another server; see flagBridge
	Clean      bool   // clean session, clean start
	KeepAlive  uint16 // in seconds; 0: none
	Properties Properties
	Client     []byte
	Will       *Will // nil: none
	User       []byte
	Password   []byte

	HasUser, HasPassword bool
}

// A Will is what the server publishes when the client is lost.
type Will struct {
	QoS        uint8
	Retain     bool
	Properties Properties
	Topic      []byte
	Payload    []byte
}

// The flags of CONNECT.
const (
	flagClean      = 1 << 1
	flagWill       = 1 << 2
	flagWillRetain = 1 << 5
	flagPassword   = 1 << 6
	flagUser       = 1 << 7
)

// flagBridge is a bit of the protocol level that no specification has. Before 5.0, bridges of
// mosquitto ask with it for what is now called No Local and Retain As Published.
const flagBridge = 0x80

// ParseConnect reads a CONNECT packet. After an error the packet has the version in which the
// client may be answered, or 0 if it does not speak MQTT.
func ParseConnect(p Packet) (m Connect, err error) {
	c := cursor{b: p.Body}
	name, level := string(c.text()), Version(c.uint8())
	if c.err != nil {
		return m, c.err
	}
	if before := level &^ flagBridge; before < V5 {
		m.Bridge, level = before != level, before
	}
	switch {
	case name == "MQIsdp" && level == V31, name == "MQTT" && (level == V311 || level == V5):
		m.Version = level
	case name == "MQTT" || name == "MQIsdp":
		m.Version = V311 // whose answer has a code for this
		return m, Errorf(UnsupportedProtocolVersion, "unsupported version %d of protocol %s", level, name)
	default:
		return m, protocolError("unknown protocol %.20q", name)
	}
	flags := c.uint8()
	if m.Version == V31 { // it does not use the lowest bit, nor those of a missing will
		if flags &^= 1; flags&flagWill == 0 {
			flags &^= 3<<3 | flagWillRetain
		}
	}
	m.Clean = flags&flagClean != 0
	m.KeepAlive = c.uint16()
	m.Properties = c.properties(m.Version, CONNECT)
	m.Client = c.text()
	qos, retain := flags>>3&3, flags&flagWillRetain != 0
	switch hasWill := flags&flagWill != 0; {
	case c.err != nil:
		return m, c.err
	case flags&1 != 0:
		return m, malformed("reserved flag in CONNECT")
	case qos > 2, !hasWill && (qos != 0 || retain):
		return m, malformed("flags of the will in CONNECT")
	case hasWill:
		m.Will = &Will{
			QoS: qos, Retain: retain, Properties: c.properties(m.Version, will), Topic: c.text(), Payload: c.bytes(),
		}
		if c.err == nil {
			c.err = checkTopic(m.Will.Topic)
		}
		if c.err == nil {
			c.err = checkResponseTopic(m.Will.Properties)
		}
	}
	// In 3.1, the length of the packet takes precedence over the flags.
	has := func(flag uint8) bool { return flags&flag != 0 && (m.Version != V31 || len(c.b) > 0) }
	if m.HasUser = has(flagUser); m.HasUser {
		m.User = c.text()
	}
	if m.HasPassword = has(flagPassword); m.HasPassword {
		m.Password = c.bytes()
	}
	if err := c.end(); err != nil {
		return m, err
	}
	if m.HasPassword && !m.HasUser && m.Version < V5 {
		return m, malformed("a password without a user name")
	}
	if _, ok := m.Properties.Bytes(AuthenticationData); ok {
		if _, ok := m.Properties.Bytes(AuthenticationMethod); !ok {
			return m, protocolError("authentication data without a method")
		}
	}
	return m, nil
}

// Append appends the packet to dst.
func (m *Connect) Append(dst []byte) []byte {
	name := "MQTT"
	if m.Version == V31 {
		name = "MQIsdp"
	}
	set := func(on bool, flag uint8) uint8 {
		if on {
			return flag
		}
		return 0
	}
	flags := set(m.Clean, flagClean) | set(m.HasUser, flagUser) | set(m.HasPassword, flagPassword)
	if w := m.Will; w != nil {
		flags |= flagWill | w.QoS<<3 | set(w.Retain, flagWillRetain)
	}
	b := appendBytes(nil, name)
	b = append(b, byte(m.Version)|set(m.Bridge, flagBridge), flags, byte(m.KeepAlive>>8), byte(m.KeepAlive))
	b = appendBytes(appendProperties(b, m.Version, m.Properties), m.Client)
	if w := m.Will; w != nil {
		b = appendBytes(appendBytes(appendProperties(b, m.Version, w.Properties), w.Topic), w.Payload)
	}
	if m.HasUser {
		b = appendBytes(b, m.User)
	}
	if m.HasPassword {
		b = appendBytes(b, m.Password)
	}
	return append(appendStart(dst, CONNECT, 0, len(b)), b...)
}

// Connack is a CONNACK packet.
type Connack struct {
	Present    bool // the server has a session
	Code       ReasonCode
	Properties Properties
}

// returnCodes are those of MQTT 3.1.1 that say nearly the same as a reason code.
var returnCodes = map[ReasonCode]ReasonCode{
	UnsupportedProtocolVersion: 1,
	ClientIdentifierNotValid:   2,
	ServerUnavailable:          3, ServerBusy: 3, QuotaExceeded: 3, ConnectionRateExceeded: 3, UseAnotherServer: 3, ServerMoved: 3,
	BadUserNameOrPassword: 4,
}

// Append appends the packet to dst. A code that only DISCONNECT has is sent as ServerUnavailable.
// Before 5.0, every code without an equivalent is "not authorized".
func (m *Connack) Append(dst []byte, v Version) []byte {
	present := byte(0)
	if m.Present && v != V31 { // there the byte is reserved
		present = 1
	}
	code := m.Code
	if known[code]&in(CONNACK) == 0 {
		code = ServerUnavailable
	}
	if v < V5 && code != Success {
		code = returnCodes[code]
		if code == 0 {
			code = 5
		}
	}
	dst = appendStart(dst, CONNACK, 0, 2+propertiesSize(v, m.Properties))
	return appendProperties(append(dst, present, byte(code)), v, m.Properties)
}

// ParseConnack reads a CONNACK packet. Before 5.0, Code is the return code.
func ParseConnack(p Packet, v Version) (m Connack, err error) {
	c := cursor{b: p.Body}
	present := c.uint8()
	m.Present, m.Code = present == 1, ReasonCode(c.uint8())
	m.Properties = c.properties(v, CONNACK)
	if err := c.end(); err != nil {
		return m, err
	}
	if present > 1 || m.Present && m.Code != 0 {
		return m, malformed("flags of CONNACK")
	}
	return m, checkReason(v, CONNACK, m.Code)
}

// checkReason refuses reason codes that a type of packet cannot have.
func checkReason(v Version, t Type, code ReasonCode) error {
	if v >= V5 && known[code]&in(t) == 0 || v < V5 && t == SUBACK && code > GrantedQoS2 && code != UnspecifiedError {
		return malformed("reason code %#x in %s", uint8(code), t)
	}
	return nil
}
