package mqtt

import (
	"fmt"
	"strings"
	"testing"
)

// Flow checks what the specifications leave to a server: which messages it keeps, and how it divides
// those of a shared subscription. The clients' identifiers begin with name.
func Flow(t *testing.T, s Server, name string) {
	for i, r := range flowRows {
		t.Run(r.title, func(t *testing.T) { r.run(&T{TB: t, Server: s, Version: V5, name: fmt.Sprint(name, i)}) })
	}
}

var flowRows = []row{
	{title: "a burst of large QoS 0 messages waits for the client", run: func(t *T) {
		c, other, body := t.connect(login{}), t.connect(login{}), strings.Repeat("m", 1<<20)
		c.subscribe(0, t.topic("a"))
		for i := range 8 {
			other.publish(qos1, t.topic("a"), fmt.Sprint(i, body))
		}
		for i := range 8 {
			if p := c.expect(publish); p.payload != fmt.Sprint(i, body) {
				t.Fatalf("got message %.1s, want %d", p.payload, i)
			}
		}
	}},
	{title: "an absent client gets no QoS 0 message", run: func(t *T) {
		c, other := t.connect(login{client: t.name, keep: true}), t.connect(login{})
		c.subscribe(0, t.topic("zero"))
		c.subscribe(1, t.topic("one"))
		c.leave()
		other.publish(0, t.topic("one"), "dropped")
		other.publish(qos1, t.topic("zero"), "dropped")
		other.publish(qos1, t.topic("one"), "kept")
		c = c.resume()
		c.receive("kept")
		other.publish(0, t.topic("zero"), "end")
		c.receive("end")
	}},
	{title: "members share a burst, and the messages of one that dies", run: func(t *T) {
		const each = 100
		filter, other := "$share/g/"+t.topic("a"), t.connect(login{})
		alive, dead := t.connect(login{}), t.connect(login{client: t.name, keep: true})
		alive.subscribe(2, filter)
		dead.subscribe(2, filter)
		for i := range 2 * each {
			other.send(t.message(qos1, other.next(), t.topic("a"), fmt.Sprint(i)))
		}
		for i := range each {
			alive.receive(fmt.Sprint(2 * i))
		}
		dead.drop()
		for i := range each {
			alive.receive(fmt.Sprint(2*i + 1))
		}
	}},
	{title: "a message that is too large is skipped", run: func(t *T) {
		c := t.connect(login{client: t.name, properties: properties{{maximumPacketSize, 500}}})
		c.subscribe(1, t.topic("a"))
		other := t.connect(login{})
		other.publish(qos1, t.topic("a"), strings.Repeat("m", 500))
		other.publish(qos1, t.topic("a"), "end")
		c.receive("end")
	}},
}
