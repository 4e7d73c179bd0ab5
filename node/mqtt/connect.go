package mqtt

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"warren/fsm/command"
	"warren/protocol/mqtt"
	"warren/protocol/wire"
)

const (
	// maxUnauthenticated is the largest CONNECT packet. It has room for client identifier, name,
	// password, a will with all its properties, and user properties, each with 65,535 bytes.
	maxUnauthenticated = 9 * (64<<10 + 16)
	// overhead is how much larger than its payload a packet may be: topic and properties.
	overhead = 1 << 20
)

// connect reads CONNECT, logs the client in and asks the machine for its session. It reads the
// socket itself, because nothing else happens yet.
func (c *connection) connect(ctx context.Context) error {
	socket := c.s.Socket
	if err := socket.SetDeadline(time.Now().Add(c.cfg.HandshakeTimeout)); err != nil {
		return err
	}
	if err := socket.Handshake(ctx); err != nil {
		return err
	}
	var p mqtt.Packet
	err := c.fill(0.5) // so clients without a login cannot cause others to be closed
	if err == nil {
		p, err = c.reader.ReadPacket()
	}
	if err != nil {
		c.version = c.reader.ConnectVersion()
		return err
	}
	if p.Type != mqtt.CONNECT {
		return errNotConnect
	}
	m, err := mqtt.ParseConnect(p)
	c.version = m.Version
	if err != nil {
		return err
	}
	c.reader.SetVersion(c.version)
	c.s.Messages = c.cfg.Tallies[c.version]
	if _, ok := m.Properties.Bytes(mqtt.AuthenticationMethod); ok {
		return mqtt.Errorf(mqtt.BadAuthenticationMethod, "unknown authentication method")
	}
	assigned := len(m.Client) == 0
	if assigned && m.Version < mqtt.V5 && !m.Clean {
		return mqtt.Errorf(mqtt.ClientIdentifierNotValid, "an empty client identifier needs a clean session")
	}
	if c.client = string(m.Client); assigned {
		c.client = generatedClient()
	}
	if err := c.login(ctx, &m); err != nil {
		return err
	}
	c.s.Version, c.s.Permissions.Client, c.s.Successor = m.Version.String(), c.client, true
	ctx, cancel := context.WithTimeout(ctx, c.cfg.HandshakeTimeout)
	defer cancel()
	counted, refusal := c.s.Enter(ctx, c.user, c.vhost, c.client)
	c.counted, c.known = counted, counted
	if refusal != nil {
		return mqtt.Errorf(codeOf(refusal), "%s", refusal.Text)
	}
	if c.cfg.Statistics != nil && c.cfg.SysInterval > 0 {
		c.statistics = c.cfg.Statistics.of(c.vhost)
		c.flows[connects], c.flows[packetsReceived] = 1, 1
	}
	c.vhostBytes, c.exchangeBytes = []byte(c.vhost), []byte(c.cfg.Exchange)
	c.log = c.log.With("user", c.user, "vhost", c.vhost, "client", c.client)
	return c.open(&m, assigned)
}

// codeOf returns the reason code of a refusal by the session or the machine.
func codeOf(refusal *command.Error) mqtt.ReasonCode {
	switch {
	case refusal.Limit:
		return mqtt.QuotaExceeded
	case refusal.Code == command.NotAllowed, refusal.Code == command.AccessRefused:
		return mqtt.NotAuthorized
	}
	return mqtt.ImplementationSpecificError
}

// generatedClient returns the identifier of a client that has sent none.
func generatedClient() string {
	var random [16]byte
	rand.Read(random[:]) // never fails: crypto/rand.Read
	return "auto-" + base64.RawURLEncoding.EncodeToString(random[:])
}

// login checks who the client is, and finds its vhost.
func (c *connection) login(ctx context.Context, m *mqtt.Connect) error {
	if err := c.authenticate(ctx, m); err != nil {
		return err
	}
	if c.vhost == "" {
		mapped, _ := c.cfg.State.MappedVHost(c.s.Socket) // authentication has brought the replica up to date
		c.vhost = cmp.Or(mapped, c.cfg.VHost)
	}
	return nil
}

// mayNameVHost reports whether the user name can begin with a vhost and a colon. As in RabbitMQ,
// such a prefix overrides the mappings only for clients without a certificate.
func (c *connection) mayNameVHost() bool {
	mapped, certified := c.cfg.State.MappedVHost(c.s.Socket)
	return !certified || mapped == ""
}

// authenticate sets the user, and the vhost if the user name contains one.
func (c *connection) authenticate(ctx context.Context, m *mqtt.Connect) error {
	socket := c.s.Socket
	m.HasUser = len(m.User) > 0 // many devices send empty fields if they have no login
	if len(m.Password) > 0 && !m.HasUser {
		return mqtt.Errorf(mqtt.BadUserNameOrPassword, "a password needs a user name")
	}
	if !m.HasUser && socket.TLS != nil && len(socket.TLS.PeerCertificates) > 0 && c.s.External != nil {
		user, err := c.s.External(*socket.TLS, socket.RemoteAddr())
		c.user = user
		return c.refuseLogin(err)
	}
	password := string(m.Password)
	c.user = string(m.User)
	if !m.HasUser {
		c.user, password = c.cfg.AnonymousUser, c.cfg.AnonymousPass
		if c.user == "" {
			return mqtt.Errorf(mqtt.BadUserNameOrPassword, "a user name is required")
		}
	} else if i := strings.LastIndexByte(c.user, ':'); i >= 0 && c.s.HasVHost(ctx, c.user[:i]) && c.mayNameVHost() {
		c.vhost, c.user = c.user[:i], c.user[i+1:]
	}
	return c.refuseLogin(c.s.Authenticate(c.user, password, socket.RemoteAddr()))
}

func (c *connection) refuseLogin(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return mqtt.Errorf(mqtt.ServerBusy, "the login of user %q was not checked in time", c.user) // the password may be correct
	}
	c.log.Warn("login refused", "user", c.user, "error", err)
	return mqtt.Errorf(mqtt.BadUserNameOrPassword, "login refused")
}

// open proposes to open the session, and begins the turns.
func (c *connection) open(m *mqtt.Connect, assigned bool) error {
	c.keepAlive, c.bridge = time.Duration(m.KeepAlive)*time.Second, m.Bridge
	if limit := c.cfg.KeepAlive; limit > 0 && m.Version >= mqtt.V5 && (c.keepAlive == 0 || c.keepAlive > limit) {
		c.keepAlive = limit
	}
	c.most, c.prefetch = mqtt.MaxLength, uint32(c.cfg.Prefetch)
	if n, ok := m.Properties.Number(mqtt.MaximumPacketSize); ok {
		c.most = int(min(n, mqtt.MaxLength))
	}
	if n, ok := m.Properties.Number(mqtt.ReceiveMaximum); ok {
		c.prefetch = min(c.prefetch, n)
	}
	if n, ok := m.Properties.Number(mqtt.TopicAliasMaximum); ok {
		c.aliases.most = min(int(n), c.cfg.TopicAliasMax)
	}
	if n, ok := m.Properties.Number(mqtt.RequestProblem); ok {
		c.terse = n == 0
	}
	for v := range m.Properties.All() {
		if v.ID == mqtt.UserProperty {
			c.properties = c.properties.AppendUser(v.Name, v.Value)
		}
	}
	asked, _ := m.Properties.Number(mqtt.SessionExpiry)
	if m.Version < mqtt.V5 && !m.Clean {
		asked = math.MaxUint32
	}
	c.expiry, c.clean = c.expiryOf(asked), m.Clean
	cmd := &command.SessionOpen{VHost: c.vhost, Client: c.client, Conn: c.s.ID, Clean: m.Clean, Expiry: c.expiry}
	if m.Will != nil {
		if err := c.checkTopic(m.Will.Topic); err != nil {
			return err
		}
		cmd.Will, cmd.WillDelay = c.will(m.Will)
	}
	if err := c.s.Socket.Limit(c.keepAlive * 3 / 2); err != nil {
		return err
	}
	c.reader.SetMost(min(c.cfg.MaxMessageSize+overhead, mqtt.MaxLength))
	ack := &mqtt.Connack{}
	if m.Version >= mqtt.V5 {
		ack.Properties = c.connackProperties(asked, assigned)
	}
	if seconds := uint32(c.keepAlive / time.Second); seconds != uint32(m.KeepAlive) {
		ack.Properties = ack.Properties.AppendNumber(mqtt.ServerKeepAlive, seconds)
	}
	c.turn.Lock()
	defer c.turn.Unlock()
	if c.state != stateConnecting {
		return net.ErrClosed
	}
	c.state = stateOpening
	c.channel = c.s.OnlyChannel()
	c.known = true
	c.setTimer(c.cfg.HandshakeTimeout)
	c.openSession(cmd, func(r *command.Result) { c.sessionOpened(r, ack) })
	c.s.OnWake(c.wake)
	return nil
}

// expiryOf returns the expiry of a session, as the machine has it, that a client asks for in
// seconds.
func (c *connection) expiryOf(seconds uint32) uint64 {
	if most := c.cfg.MaxExpiry; most >= 0 && (seconds == math.MaxUint32 || time.Duration(seconds)*time.Second > most) {
		return uint64(most / time.Millisecond)
	}
	if seconds == math.MaxUint32 {
		return command.Forever
	}
	return uint64(seconds) * 1000
}

func (c *connection) connackProperties(asked uint32, assigned bool) (p mqtt.Properties) {
	if c.expiry != command.Forever && c.expiry != uint64(asked)*1000 {
		p = p.AppendNumber(mqtt.SessionExpiry, uint32(c.expiry/1000))
	}
	if assigned {
		p = p.AppendString(mqtt.AssignedClient, c.client)
	}
	if n := c.cfg.Prefetch; n < math.MaxUint16 {
		p = p.AppendNumber(mqtt.ReceiveMaximum, uint32(n))
	}
	if n := c.cfg.TopicAliasMax; n > 0 {
		p = p.AppendNumber(mqtt.TopicAliasMaximum, uint32(n))
	}
	return p.AppendNumber(mqtt.MaximumPacketSize, uint32(min(c.cfg.MaxMessageSize+overhead, mqtt.MaxLength)))
}

// sessionOpened takes the answer to SessionOpen.
func (c *connection) sessionOpened(r *command.Result, ack *mqtt.Connack) {
	if r.Err != nil {
		c.fail(mqtt.Errorf(codeOf(r.Err), "%s", r.Err.Text))
		return
	}
	if r.Rejected {
		c.force(mqtt.ServerBusy, "a newer connection has taken over the client identifier")
		return
	}
	if refusal := c.resumeSession(r.Session); refusal != nil {
		c.fail(mqtt.Errorf(codeOf(refusal), "%s", refusal.Text))
		return
	}
	c.stopTimer()
	c.state, c.opened = stateRunning, true
	ack.Present = r.Session != nil
	c.connack(ack)
	c.log.Info("connection opened", "version", c.s.Version)
	c.s.TellOpened(wire.Field{Name: "client_id", Value: c.client}, wire.Field{Name: "timeout", Value: int64(c.keepAlive.Seconds())})
}

func (c *connection) connack(m *mqtt.Connack) {
	c.out.append(func(dst []byte) []byte { return m.Append(dst, c.version) })
}

// will returns the message that the machine publishes if the client is lost. As in RabbitMQ, it is
// dropped if the user may not publish it.
func (c *connection) will(w *mqtt.Will) (publish []byte, delay uint64) {
	c.scratch = scratches.Get().(*scratch)
	defer func() { scratches.Put(c.scratch); c.scratch = nil }()
	m := &mqtt.Publish{QoS: w.QoS, Retain: w.Retain, Topic: w.Topic, Properties: w.Properties, Payload: w.Payload}
	cmd := c.command(m)
	err := c.s.Permissions.Check(cmd)
	if err == nil && !c.isOwnState(w.Topic) {
		err = c.s.Reserved(cmd.Exchange, cmd.Key)
	}
	if err != nil {
		c.log.Warn("will dropped", "topic", string(w.Topic), "error", err.Text)
		return nil, 0
	}
	seconds, _ := w.Properties.Number(mqtt.WillDelay)
	return cmd.Append(nil), uint64(seconds) * 1000
}

var errNotConnect = errors.New("the first packet is not CONNECT")

// refuse tells the client why connect has failed, if it can know.
func (c *connection) refuse(cause error) {
	var e *mqtt.Error
	known := errors.As(cause, &e) && c.version != 0
	if known && c.version < mqtt.V5 {
		// 3.1.1 has no code for these.
		known = !slices.Contains([]mqtt.ReasonCode{mqtt.MalformedPacket, mqtt.ProtocolError, mqtt.PacketTooLarge}, e.Code)
	}
	if known {
		m := mqtt.Connack{Code: e.Code}
		if c.version >= mqtt.V5 && len(e.Text) <= maxReason {
			m.Properties = m.Properties.AppendString(mqtt.ReasonString, e.Text)
		}
		b := m.Append(nil, c.version)
		if n, err := c.s.Socket.Out.Write(b); err == nil && c.s.Socket.CloseWrite() {
			c.s.Socket.CountSent(uint64(n))
			_ = c.s.Socket.SetReadDeadline(time.Now().Add(lingerTime))
			_, _ = io.Copy(io.Discard, c.s.Socket.Conn)
		}
	}
	if c.known {
		c.tell(&command.ConnectionClose{Conn: c.s.ID})
	}
	_ = c.s.Socket.Close()
}

func (c *connection) logRefusal(err error) {
	switch {
	case errors.Is(err, io.EOF):
		c.log.Debug("connection closed without data, as health checks do")
		return
	case errors.Is(err, os.ErrDeadlineExceeded):
		err = fmt.Errorf("handshake timeout: %w", err)
	}
	c.log.Warn("connection not opened", "error", err)
}
