package client

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"warren/protocol/mqtt"
)

// MQTTVersion is the version that an MQTT connection speaks. Every broker supports it.
const MQTTVersion = mqtt.V311

// MQTT is an MQTT connection with a clean session and no keep-alive.
type MQTT struct {
	net.Conn
	Reader *mqtt.Reader
}

// DialMQTT connects with a client id. A vhost other than "/" becomes the prefix of the user name.
func DialMQTT(ctx context.Context, e Endpoint, id string) (*MQTT, error) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	socket, err := e.dial(ctx)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = socket.SetDeadline(time.Unix(1, 0)) })
	c := &MQTT{socket, mqtt.NewReader(socket, mqtt.MaxLength)}
	err = c.open(e, id)
	if !stop() && err == nil {
		err = ctx.Err()
	}
	if err != nil {
		_ = socket.Close()
		return nil, fmt.Errorf("connect to %s: %w", e.Addr(), err)
	}
	return c, nil
}

func (c *MQTT) open(e Endpoint, id string) error {
	if e.VHost != "/" {
		e.User = e.VHost + ":" + e.User
	}
	connect := mqtt.Connect{
		Version: MQTTVersion, Clean: true, Client: []byte(id),
		HasUser: true, User: []byte(e.User), HasPassword: true, Password: []byte(e.Password),
	}
	p, err := c.call(connect.Append(nil), mqtt.CONNACK)
	if err != nil {
		return err
	}
	ack, err := mqtt.ParseConnack(p, MQTTVersion)
	if err == nil && ack.Code != 0 {
		return fmt.Errorf("broker refused the connection with return code %d", uint8(ack.Code))
	}
	return err
}

// Subscribe subscribes to a filter. It fails if the broker grants another QoS.
func (c *MQTT) Subscribe(filter string, qos uint8) error {
	_ = c.SetDeadline(time.Now().Add(Timeout)) // a closed socket fails in call
	request := mqtt.Subscribe{ID: 1, Filters: []mqtt.Subscription{{Filter: []byte(filter), Options: mqtt.Options{QoS: qos}}}}
	p, err := c.call(request.Append(nil, MQTTVersion), mqtt.SUBACK)
	if err != nil {
		return err
	}
	ack, err := mqtt.ParseSuback(p, MQTTVersion)
	if err == nil && (len(ack.Codes) != 1 || uint8(ack.Codes[0]) != qos) {
		return fmt.Errorf("broker did not grant QoS %d for %q", qos, filter)
	}
	return errors.Join(err, c.SetDeadline(time.Time{}))
}

// call sends a packet, and returns the next one of a type.
func (c *MQTT) call(packet []byte, answer mqtt.Type) (p mqtt.Packet, err error) {
	for _, err = c.Write(packet); err == nil && p.Type != answer; {
		p, err = c.Reader.ReadPacket()
	}
	return p, err
}

// Receive waits for input, and calls handle for each complete packet. A packet is valid during the
// call.
func (c *MQTT) Receive(handle func(mqtt.Packet) error) error {
	p, err := c.Reader.ReadPacket()
	for size := 0; err == nil; {
		if err = handle(p); err != nil {
			break
		}
		c.Reader.Take(size)
		if p, size, err = c.Reader.Peek(); size == 0 {
			break
		}
	}
	return err
}

// Disconnect ends the connection in order.
func (c *MQTT) Disconnect() error {
	_, err := c.Write(new(mqtt.Disconnect).Append(nil, MQTTVersion))
	return errors.Join(err, c.Close())
}
