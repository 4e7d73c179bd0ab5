package mqtt

import (
	"bufio"
	"fmt"
	"net"
	"testing"
	"time"

	"warren/integration/harness"
)

// A Patient client keeps its session while nodes fail: it connects to the next node, and repeats
// what the servers have not acknowledged. Only one goroutine may use it.
type Patient struct {
	t       *T
	id      string
	nodes   []string // addresses, of which the first one is tried first
	conn    net.Conn
	r       *bufio.Reader
	last    uint16            // packet identifier of a publish
	waiting map[uint16]string // QoS 2 messages for which no PUBREL has come
	filter  string

	subscribed bool

	Reconnects int
}

// NewPatient returns a client with MQTT 5.0 that connects when it must.
func NewPatient(t testing.TB, id string, nodes ...string) *Patient {
	p := &Patient{t: &T{TB: t, Version: V5, name: id}, id: id, nodes: nodes, waiting: map[uint16]string{}}
	t.Cleanup(p.drop)
	return p
}

func (p *Patient) drop() {
	if p.conn != nil {
		_ = p.conn.Close() // the session goes on
		p.conn = nil
	}
}

// persist repeats a step with new connections until it succeeds.
func (p *Patient) persist(step func() error) error {
	return harness.WaitFor(harness.Patience, func() error {
		if p.conn == nil {
			if err := p.connect(); err != nil {
				p.drop()
				p.nodes = append(p.nodes[1:len(p.nodes):len(p.nodes)], p.nodes[0])
				return err
			}
			p.Reconnects++
		}
		err := step()
		if err != nil {
			p.drop()
		}
		return err
	})
}

func (p *Patient) connect() error {
	conn, err := net.DialTimeout("tcp", p.nodes[0], time.Second*harness.Slow)
	if err != nil {
		return err
	}
	p.conn, p.r = conn, bufio.NewReader(conn)
	if err := p.write(p.t.packetOf(login{client: p.id, keep: true, resume: true})); err != nil {
		return err
	}
	answer, err := p.read()
	switch {
	case err != nil:
		return err
	case answer.kind != connack || answer.code() != 0:
		return fmt.Errorf("connect to %s: %v", p.nodes[0], answer)
	case !answer.present && p.Reconnects > 0:
		p.t.Errorf("%s has lost the session of %s", p.nodes[0], p.id)
	}
	if p.filter == "" || p.subscribed {
		return nil
	}
	if err := p.write(frame(subscribe, uint16(1), properties{}, p.filter, 2)); err != nil {
		return err
	}
	if answer, err = p.read(); err == nil && (answer.kind != suback || answer.code() != 2) {
		err = fmt.Errorf("subscribe: %v", answer)
	}
	p.subscribed = err == nil
	return err
}

func (p *Patient) write(b []byte) error {
	_, err := p.conn.Write(b)
	return err
}

// read returns the next packet. It gives up on a node that is silent for too long.
func (p *Patient) read() (packet, error) {
	if err := p.conn.SetReadDeadline(time.Now().Add(10 * time.Second * harness.Slow)); err != nil {
		return packet{}, err
	}
	return readPacket(p.r, V5)
}

// Publish publishes a message with QoS 1 or 2. It returns when the server has taken it over.
func (p *Patient) Publish(qos int, topic, payload string) error {
	return p.publish(qos<<1, topic, payload)
}

// Retain publishes a retained message with QoS 1.
func (p *Patient) Retain(topic, payload string) error { return p.publish(1<<1|1, topic, payload) }

func (p *Patient) publish(flags int, topic, payload string) error {
	p.last = p.last%65535 + 1
	qos, received := flags>>1, false
	return p.persist(func() error {
		next, want := p.t.message(flags, p.last, topic, payload), []byte{puback, pubrec}[qos-1]
		flags |= dup
		for {
			if received {
				next, want = frame(pubrel, p.last), pubcomp
			}
			if err := p.write(next); err != nil {
				return err
			}
			answer, err := p.read()
			switch {
			case err != nil:
				return err
			case answer.kind != want || answer.id != p.last || answer.code() >= 0x80 && answer.code() != 0x92:
				return fmt.Errorf("got %v, want packet %#x with identifier %d", answer, want, p.last)
			case want != pubrec:
				return nil
			}
			received = true
		}
	})
}

// Subscribe makes the client receive the messages of a filter with QoS 2.
func (p *Patient) Subscribe(filter string) error {
	p.filter = filter
	return p.persist(func() error { return nil })
}

// Receive returns the next message and its QoS. One with QoS 2 counts when its PUBREL has come.
func (p *Patient) Receive() (payload string, qos int, err error) {
	err = p.persist(func() error {
		for {
			m, err := p.read()
			switch {
			case err != nil:
				return err
			case m.kind == publish && m.qos() == 1:
				payload, qos = m.payload, 1
				return p.write(frame(puback, m.id))
			case m.kind == publish && m.qos() == 2:
				p.waiting[m.id] = m.payload
				err = p.write(frame(pubrec, m.id))
			case m.kind == pubrel:
				var known bool
				payload, known = p.waiting[m.id]
				delete(p.waiting, m.id)
				if err = p.write(frame(pubcomp, m.id)); known {
					qos = 2
					return nil // a lost PUBCOMP brings PUBREL again, which is then unknown
				}
			default:
				return fmt.Errorf("got %v", m)
			}
			if err != nil {
				return err
			}
		}
	})
	return payload, qos, err
}
