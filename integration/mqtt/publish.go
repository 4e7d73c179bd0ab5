package mqtt

import (
	"fmt"
	"slices"
	"strings"
)

// allProperties are those that a server forwards with a message.
var allProperties = properties{{payloadFormat, 1}, {contentType, "text/plain"}, {responseTopic, "re/ply"}, {correlationData, raw(fields("\x00\xff"))},
	{userProperty, [2]string{"b", "2"}}, {userProperty, [2]string{"a", "1"}}, {userProperty, [2]string{"b", "2"}}, {userProperty, [2]string{"", ""}},
	{userProperty, [2]string{"x-delay", "3600000"}}, {userProperty, [2]string{"CC", "a"}}}

// wantAll requires allProperties of a message, and no others. Only user properties have an order.
func (p packet) wantAll(t *T) {
	t.Helper()
	got := slices.Clone(p.properties)
	slices.SortStableFunc(got, func(a, b property) int { return int(a.id) - int(b.id) })
	want := "[{1 1} {3 text/plain} {8 re/ply} {9 \x00\xff} {38 [b 2]} {38 [a 1]} {38 [b 2]} {38 [ ]} {38 [x-delay 3600000]} {38 [CC a]}]"
	if fmt.Sprint(got) != want {
		t.Fatalf("got %v, want %s", got, want)
	}
}

// fill connects a client and publishes with QoS 2 until as many exchanges are incomplete as the
// server accepts, or a number of them.
func (t *T) fill(most int) (*client, int) {
	t.Helper()
	c, answer := t.try(login{})
	c.accepted(answer)
	most = min(most, answer.number(receiveMaximum, 65535))
	var all []byte
	for id := range most {
		all = append(all, c.message(qos2, uint16(id+1), t.topic("a"), "")...)
	}
	c.send(all)
	for id := range most {
		c.expectID(pubrec, uint16(id+1))
	}
	return c, most
}

// publishRows are about PUBLISH in both directions, and its acknowledgements.
var publishRows = []row{
	{"QoS 3 closes the connection", "3.3.1-4", "3.3.1-4", func(t *T) {
		c := t.connect(login{})
		c.send(t.message(qos1|qos2, 1, t.topic("a"), ""))
		c.closed(0x81, 0x82, 0x9b)
	}},
	{"a topic with a wildcard closes the connection", "3.3.2-2 4.7.1-1 4.7.3-1", "3.3.2-2 4.7.0-1 4.7.3-1", func(t *T) {
		for _, topic := range []string{t.topic("#"), t.topic("+/a"), t.topic("a+"), "#", ""} {
			c := t.connect(login{})
			c.send(t.message(qos1, 1, topic, ""))
			c.closed(0x81, 0x82, 0x90)
		}
	}},
	{"DUP of a publisher is not forwarded", "3.3.1-3", "3.3.1-3", func(t *T) {
		c, other, topic := t.connect(login{}), t.connect(login{}), t.topic("a")
		c.listen(topic)
		other.publish(qos1|dup, topic, "again")
		other.publish(qos2|dup, topic, "again")
		if p := c.receive("again"); p.flags != qos1 {
			t.Fatalf("got %v", p)
		}
		if p := c.receive("again"); p.flags != qos2 {
			t.Fatalf("got %v", p)
		}
	}},
	{"properties are forwarded unaltered", "", "3.3.2-4 3.3.2-15 3.3.2-16 3.3.2-17 3.3.2-18 3.3.2-20", func(t *T) {
		c, topic := t.connect(login{}), t.topic("a")
		c.listen(topic)
		for _, flags := range []int{0, qos1, qos2, retain} {
			other := t.connect(login{})
			other.publish(flags, topic, "m", allProperties...)
			c.receive("m").wantAll(t)
		}
		late := t.connect(login{})
		late.listen(topic)
		late.receive("m").wantAll(t)
	}},
	{"a response topic with a wildcard closes the connection", "", "3.3.2-14", func(t *T) {
		c := t.connect(login{})
		c.send(t.message(0, 0, t.topic("a"), "", property{responseTopic, "a/#"}))
		c.closed(0x81, 0x82, 0x90)
	}},
	{"a property that does not belong to PUBLISH closes the connection", "", "3.3.4-6", func(t *T) {
		for _, p := range []property{{subscriptionID, 1}, {sessionExpiry, 1}, {topicAlias, 0}, {payloadFormat, 2}, {willDelay, 1}} {
			c := t.connect(login{})
			c.send(t.message(0, 0, t.topic("a"), "", p))
			c.closed(0x81, 0x82, 0x94, 0x99)
		}
	}},
	{"a message that waits too long expires", "", "3.3.2-5 4.3.3-13", func(t *T) {
		c, topic := t.connect(login{client: t.name, keep: true}), t.topic("a")
		c.listen(topic)
		c.leave()
		other := t.connect(login{})
		other.listen(topic + "/will")
		other.publish(qos1, topic, "short", property{messageExpiry, 1})
		other.publish(qos2, topic, "short", property{messageExpiry, 1})
		other.publish(qos1, topic, "long", property{messageExpiry, 600})
		// The will comes when the message has expired.
		t.connect(login{client: t.name + "b", keep: true,
			will: &will{topic: topic + "/will", payload: "later", properties: properties{{willDelay, 2}}}}).drop()
		other.receive("later")
		p := c.resume().receive("long")
		if left := p.number(messageExpiry, 0); left < 1 || left >= 600 {
			t.Fatalf("%v has %d s left of 600, and has waited for more than one", p, left)
		}
	}},
	{"a message that waits has less time left", "", "3.3.2-6", func(t *T) {
		c, topic := t.connect(login{}), t.topic("a")
		c.publish(retain, topic, "m", property{messageExpiry, 600})
		c.listen(topic)
		if left := c.receive("m").number(messageExpiry, 0); left < 500 || left > 600 {
			t.Fatalf("%d s are left of 600", left)
		}
	}},
	{"topic aliases of publishers", "", "3.2.2-17 3.3.2-7 3.3.2-9 3.3.2-12", func(t *T) {
		c, answer := t.try(login{client: t.name, keep: true})
		c.accepted(answer)
		most := answer.number(topicAliasMaximum, 0)
		other := t.connect(login{})
		other.listen(t.topic("#"))
		for _, alias := range []int{1, most} {
			if alias > most {
				break
			}
			topic := t.topic(fmt.Sprint(alias))
			c.publish(qos1, topic, "set", property{topicAlias, alias})
			c.publish(0, "", "used", property{topicAlias, alias})
			c.publish(qos1, topic+"x", "reset", property{topicAlias, alias})
			c.publish(qos2, "", "used", property{topicAlias, alias})
			other.receive("set")
			if p := other.receive("used"); p.topic != topic {
				t.Fatalf("got %v, want topic %s", p, topic)
			}
			other.receive("reset")
			if p := other.receive("used"); p.topic != topic+"x" {
				t.Fatalf("got %v, want topic %sx", p, topic)
			}
		}
		c.leave()
		c = c.resume()
		c.send(c.message(0, 0, "", "forgotten", property{topicAlias, 1}))
		c.closed(0x82, 0x94)
		if most < 65535 {
			c = c.resume()
			c.send(c.message(0, 0, t.topic("a"), "", property{topicAlias, most + 1}))
			c.closed(0x94)
		}
	}},
	{"topic aliases of subscribers stay within their limit", "", "3.1.2-26 3.1.2-27 3.3.2-8 3.3.2-11", func(t *T) {
		for _, most := range []int{0, 1, 3} {
			c := t.connect(login{properties: properties{{topicAliasMaximum, most}}})
			c.listen(t.topic("#"))
			aliases := map[int]string{}
			for i := range 10 {
				topic := t.topic(fmt.Sprint(i % 5))
				c.publish(0, topic, "m")
			}
			for i := range 10 {
				p := c.receive("m")
				alias := p.number(topicAlias, 0)
				if p.property(topicAlias) != nil && (alias == 0 || alias > most) {
					t.Fatalf("got %v with a maximum of %d", p, most)
				}
				if p.topic == "" {
					p.topic = aliases[alias]
				}
				aliases[alias] = p.topic
				if want := t.topic(fmt.Sprint(i % 5)); p.topic != want {
					t.Fatalf("got %v, want topic %s", p, want)
				}
			}
		}
	}},
	{"a repeated publish with QoS 2 is delivered once", "4.3.3-2", "4.3.3-10 4.3.3-12", func(t *T) {
		other, topic := t.connect(login{}), t.topic("a")
		other.listen(topic)
		c := t.connect(login{client: t.name, keep: true})
		for _, payload := range []string{"first", "second"} { // the identifier is free again after PUBCOMP
			c.send(c.message(qos2, 7, topic, payload))
			c.expectID(pubrec, 7)
			c.send(c.message(qos2|dup, 7, topic, payload))
			c.expectID(pubrec, 7)
			c.drop()
			c = c.resume()
			c.send(c.message(qos2|dup, 7, topic, payload))
			c.expectID(pubrec, 7)
			c.send(c.frame(pubrel, uint16(7)))
			c.expectID(pubcomp, 7)
		}
		other.receive("first")
		other.receive("second")
		other.publish(0, topic, "end")
		other.receive("end")
	}},
	{"a repeated publish with QoS 1 is a new message", "4.3.2-2", "4.3.2-5", func(t *T) {
		c, topic := t.connect(login{}), t.topic("a")
		c.listen(topic)
		other := t.connect(login{})
		for range 2 {
			other.send(c.message(qos1|dup, 7, topic, "m"))
			other.expectID(puback, 7)
		}
		c.receive("m")
		c.receive("m")
	}},
	{"PUBREL is always answered", "4.3.3-2", "4.3.3-11 3.7.2-1 3.6.2-1", func(t *T) {
		c := t.connect(login{})
		c.send(c.frame(pubrel, uint16(99)))
		if p := c.expectID(pubcomp, 99); t.Version == V5 && p.code() != 0x92 && p.code() != 0 {
			t.Fatalf("got %v", p)
		}
	}},
	{"acknowledgements may say that no subscription matches", "", "3.4.2-1 3.5.2-1", func(t *T) {
		c, topic := t.connect(login{}), t.topic("a")
		for _, flags := range []int{qos1, qos2} {
			c.send(c.message(flags, 1, topic, ""))
			if p := c.expect(map[int]byte{qos1: puback, qos2: pubrec}[flags]); p.code() != 0 && p.code() != 0x10 {
				t.Fatalf("got %v", p)
			}
		}
	}},
	{"acknowledgements come in the order of publishes", "4.6.0-5", "4.6.0-6", func(t *T) {
		c, topic := t.connect(login{}), t.topic("a")
		var all []byte
		for id := range uint16(50) {
			all = append(all, c.message(qos1, id+1, topic, strings.Repeat("x", int(id)*100))...)
		}
		c.send(all)
		for id := range uint16(50) {
			c.expectID(puback, id+1)
		}
	}},
	{"a client may have Receive Maximum publishes under way", "", "3.3.4-7", func(t *T) {
		c, most := t.fill(2000)
		c.send(c.frame(pubrel, uint16(1)))
		c.expectID(pubcomp, 1)
		c.send(c.message(qos2, 1, t.topic("a"), "")) // there is room again
		c.expectID(pubrec, 1)
		c.send(c.frame(pubrel, uint16(most)))
		c.expectID(pubcomp, uint16(most))
	}},
	// The statement binds the client. Section 3.3.4 describes a DISCONNECT, but does not demand it.
	{"a client that exceeds the server's Receive Maximum stays connected", "", "3.3.4-7", func(t *T) {
		c, most := t.fill(65535)
		if most == 65535 {
			return // there are no more identifiers
		}
		c.send(append(c.message(qos2, uint16(most+1), t.topic("a"), ""), c.frame(pubrel, uint16(1))...))
		if p := c.expect(pubrec); p.code() >= 0x80 { // Mosquitto 2.0 answers with 0x97
			t.Fatalf("got %v", p)
		}
		c.expectID(pubcomp, 1)
	}},
}

// retainRows are about retained messages.
var retainRows = []row{
	{"the last retained message of each topic is sent to new subscribers",
		"3.1.2-7 3.3.1-5 3.3.1-6 3.3.1-7 3.3.1-8 3.3.1-12", "3.3.1-5 3.3.1-8 3.3.1-9", func(t *T) {
			c := t.connect(login{})
			for i, flags := range []int{qos1, qos2, 0} {
				topic := t.topic(fmt.Sprint("a/", i))
				c.publish(retain|qos2, topic, "old")
				c.publish(retain|flags, topic, "new")
				c.publish(qos1, topic, "not retained")
			}
			c.leave()
			for _, filters := range [][]string{{t.topic("#")}, {t.topic("a/+")}, {t.topic("a/0"), t.topic("a/1"), t.topic("a/2")}} {
				c, seen := t.connect(login{}), map[string]byte{}
				c.subscribe(2, filters...)
				for range 3 {
					p := c.receive("new")
					seen[p.topic] = p.flags
				}
				want := map[string]byte{t.topic("a/0"): qos1 | retain, t.topic("a/1"): qos2 | retain, t.topic("a/2"): retain}
				if fmt.Sprint(seen) != fmt.Sprint(want) {
					t.Fatalf("got %v, want %v", seen, want)
				}
				c.ping()
			}
		}},
	{"an empty retained message removes the earlier one", "3.3.1-10 3.3.1-11", "3.3.1-6 3.3.1-7", func(t *T) {
		c, topic := t.connect(login{}), t.topic("a")
		c.listen(topic)
		c.publish(retain|qos1, topic, "m")
		c.receive("m")
		c.publish(retain|qos1, topic, "")
		c.receive("")
		late := t.connect(login{})
		late.listen(topic)
		c.publish(qos1, topic, "end")
		late.receive("end")
	}},
	{"messages for established subscriptions are not marked as retained", "3.3.1-9", "3.3.1-12", func(t *T) {
		c, topic := t.connect(login{}), t.topic("a")
		c.listen(topic)
		c.publish(retain|qos1, topic, "m")
		if p := c.receive("m"); p.flags&retain != 0 {
			t.Fatalf("got %v", p)
		}
	}},
	{"Retain As Published keeps the flag", "", "3.3.1-13", func(t *T) {
		c, topic := t.connect(login{}), t.topic("a")
		c.subscribe(2|8, topic)
		for _, flags := range []byte{retain, 0} {
			c.publish(int(flags), topic, "m")
			if p := c.receive("m"); p.flags != flags {
				t.Fatalf("published with flags %x, got %v", flags, p)
			}
		}
	}},
	{"Retain Handling says when retained messages are sent", "", "3.3.1-9 3.3.1-10 3.3.1-11", func(t *T) {
		other, topic := t.connect(login{}), t.topic("a")
		other.publish(retain|qos1, topic, "old")
		for handling, want := range []string{"end old old", "end old", "end"} {
			c := t.connect(login{})
			c.subscribe(1|handling<<4, topic)
			c.subscribe(1|handling<<4, topic)
			other.publish(qos1, topic, "end")
			var got []string // in any order
			for range strings.Fields(want) {
				got = append(got, c.acknowledge(c.expect(publish)).payload)
			}
			if slices.Sort(got); strings.Join(got, " ") != want {
				t.Fatalf("Retain Handling %d: got %q, want %s", handling, got, want)
			}
		}
	}},
	{"a retained message expires", "", "3.3.2-5", func(t *T) {
		c, topic := t.connect(login{}), t.topic("a")
		c.listen(topic + "/will")
		c.publish(retain|qos1, topic, "old", property{messageExpiry, 1})
		t.connect(login{client: t.name, keep: true,
			will: &will{topic: topic + "/will", payload: "later", properties: properties{{willDelay, 2}}}}).drop()
		c.receive("later")
		c.listen(topic)
		c.publish(qos1, topic, "end")
		c.receive("end")
	}},
}
