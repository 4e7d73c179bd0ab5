package node

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync"

	"warren/fsm"
	"warren/fsm/command"
	"warren/fsm/limit"
	"warren/fsm/topology"
	"warren/node/mqtt"
	"warren/node/session"
	"warren/node/websocket"
)

// MQTT are the settings of MQTT that operators may change.
type MQTT = mqtt.Settings

// mqttStatistics is the name of the type in files that import package protocol/mqtt.
type mqttStatistics = mqtt.Statistics

// webMQTTPaths are where the HTTP port accepts MQTT over WebSockets: RabbitMQ's path, and the
// default of most clients.
var webMQTTPaths = []string{"/ws", "/mqtt"}

// listenMQTT opens the ports for MQTT without TLS.
func (n *Node) listenMQTT() error {
	l, err := n.listenUnlessTaken("mqtt", n.cfg.MQTTAddr, DefaultMQTTAddr)
	if err != nil {
		return fmt.Errorf("listen for MQTT: %w", err)
	}
	if l != nil {
		n.clientPorts = append(n.clientPorts, clientPort{l, "mqtt", n.mqttClients(mqtt.Protocol)})
	}
	if l, err = n.listenUnlessTaken("web-mqtt", n.cfg.WebMQTTAddr, DefaultWebMQTTAddr); err != nil {
		return fmt.Errorf("listen for MQTT over WebSockets: %w", err)
	}
	if l != nil {
		n.clientPorts = append(n.clientPorts, n.webMQTT(session.Listener(l), "http/web-mqtt"))
	}
	return nil
}

// listenUnlessTaken adds a listener for clients, unless the address is empty. The default address may
// be taken by another broker of this machine: then the listener is nil.
func (n *Node) listenUnlessTaken(protocol, addr, usual string) (net.Listener, error) {
	if addr == "" {
		return nil, nil
	}
	l, err := n.listenClients(protocol, addr)
	if addr != usual {
		return l, err
	}
	if err != nil {
		n.logPortInUse(addr, err)
		return nil, nil
	}
	n.spare = append(n.spare, n.pausable[len(n.pausable)-1])
	return l, nil
}

func (n *Node) logPortInUse(addr any, err error) {
	n.log.Warn("default MQTT port in use; listener disabled", "addr", addr, "err", err)
}

// webMQTT is a port for MQTT over WebSockets. Pages of any host may connect, as with RabbitMQ.
func (n *Node) webMQTT(l net.Listener, name string) clientPort {
	h := websocket.Handler{Protocols: mqtt.Subprotocols, AnyOrigin: true}
	return clientPort{websocket.Listen(l, n.newHTTP(nil), h), name, n.mqttClients(mqtt.WebProtocol)}
}

// withWebMQTT adds MQTT over WebSockets to the HTTP port. Only pages of the same host may connect.
func (n *Node) withWebMQTT(ctx context.Context, others http.Handler) http.Handler {
	protocol := n.mqttClients(mqtt.WebProtocol)
	mux := http.NewServeMux()
	mux.Handle("/", others)
	upgrade := n.whenOpen(func() http.Handler {
		if !n.serves() {
			return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				http.Error(w, "the node does not serve clients now", http.StatusServiceUnavailable)
			})
		}
		return websocket.Handler{Protocols: mqtt.Subprotocols, Serve: func(conn net.Conn) {
			n.serveClient(ctx, conn, protocol)
		}}
	})
	for _, path := range webMQTTPaths {
		mux.Handle(path, upgrade)
	}
	return mux
}

// mqttClients is MQTT of all versions, under the name that the HTTP API shows before the version.
func (n *Node) mqttClients(name string) clientProtocol {
	return clientProtocol{name, "mqtt", mqtt.IdleMemory, func(ctx context.Context, s *session.Session) {
		v := n.cfg.MQTT
		v.HandshakeTimeout, v.MaxMessageSize = n.tuned.Load().HandshakeTimeout, n.cfg.MaxMessageSize
		v.VHost = cmp.Or(v.VHost, n.cfg.DefaultVHost)
		switch {
		case n.cfg.NoAnonymousMQTT:
		case n.cfg.AnonymousUser != "":
			v.AnonymousUser, v.AnonymousPass = n.cfg.AnonymousUser, n.cfg.AnonymousPass
		default: // works while the user exists, for clients on this machine
			v.AnonymousUser, v.AnonymousPass = DefaultUser, DefaultPass
		}
		v.State, v.Tallies, v.Statistics = mqttState{n}, n.mqttTallies, n.mqttStatistics
		mqtt.Serve(ctx, s, v)
	}}
}

func (n *Node) newMQTTStatistics() *mqtt.Statistics {
	return &mqtt.Statistics{
		Version: n.cfg.Version, Started: n.started, Memory: func() int64 { return n.monitor.State().MemoryUsed },
		Read: func(vhost string) (s fsm.MQTTStatistics) {
			n.replica.View(func(m *fsm.Machine) { s = m.MQTTStatistics(vhost) })
			return s
		},
	}
}

// mqttState is the node's replica as MQTT sessions read it.
type mqttState struct{ n *Node }

func (s mqttState) Unsettled(of command.Channel, after uint64, most int) (all []command.Effect, err error) {
	owner := command.Owner{Epoch: s.n.proposer.Epoch(), Channel: of}
	s.n.replica.View(func(m *fsm.Machine) { all, err = m.Unsettled(owner, after, most) })
	return all, err
}

func (s mqttState) MayMonitor(user string) (yes bool) {
	s.n.replica.View(func(m *fsm.Machine) {
		u, _ := m.Access().User(user)
		yes = slices.Contains(u.Tags, "monitoring") || slices.Contains(u.Tags, "administrator")
	})
	return yes
}

func (s mqttState) MappedVHost(socket *session.Socket) (vhost string, certified bool) {
	if socket.TLS != nil && s.n.certs != nil {
		if name, err := s.n.certs.Login(*socket.TLS); err == nil {
			vhost, certified = s.mapping(command.GlobalMQTTCertificates, &s.n.mqttByCertificate)[name], true
		}
	}
	_, port, _ := net.SplitHostPort(socket.LocalAddr().String())
	return cmp.Or(vhost, s.mapping(command.GlobalMQTTPorts, &s.n.mqttByPort)[port]), certified
}

// A vhostMapping caches a parsed global parameter, which may list every device of a fleet.
type vhostMapping struct {
	mu     sync.Mutex
	value  string
	vhosts map[string]string // replaced, never changed
}

func (s mqttState) mapping(name string, cache *vhostMapping) map[string]string {
	cache.mu.Lock()
	defer cache.mu.Unlock()
	var value string
	s.n.replica.View(func(m *fsm.Machine) { value, _ = m.GlobalParameter(name) })
	if value != cache.value {
		cache.vhosts = nil
		_ = json.Unmarshal([]byte(value), &cache.vhosts) // fails only if the parameter is not set
	}
	cache.value = value // the same pointer makes the next comparison cheap
	return cache.vhosts
}

func (s mqttState) Limits() (v limit.Values) {
	s.n.replica.View(func(m *fsm.Machine) { v = m.Limits() })
	return v
}

func (s mqttState) Connected(vhost, client string) (yes bool) {
	s.n.replica.View(func(m *fsm.Machine) { yes = m.Connected(vhost, client) })
	return yes
}

func (s mqttState) Bindings(vhost, queue string) (all []topology.Binding) {
	s.n.replica.View(func(m *fsm.Machine) { all = m.BindingsTo(vhost, queue, false) })
	return all
}

func (s mqttState) Retained(vhost string, q *fsm.RetainedQuery) (all []fsm.RetainedMessage, next string, more bool, err error) {
	s.n.replica.View(func(m *fsm.Machine) { all, next, more, err = m.Retained(vhost, q) })
	return all, next, more, err
}

func (s mqttState) Retains(vhost, topic string, sequence uint64) (yes bool) {
	s.n.replica.View(func(m *fsm.Machine) { yes = m.Retains(vhost, topic, sequence) })
	return yes
}
