package mqtt

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"warren/fsm/command"
	"warren/protocol/mqtt"
	"warren/protocol/wire"
)

// reparse writes a PUBLISH and reads it as a client does.
func reparse(m *mqtt.Publish) (got mqtt.Publish, err error) {
	p, err := mqtt.NewReader(bytes.NewReader(m.Append(nil, mqtt.V5)), mqtt.MaxLength).ReadPacket()
	if err == nil {
		err = got.Parse(p, mqtt.V5)
	}
	return got, err
}

func sortedProperties(p mqtt.Properties) []mqtt.Property {
	return slices.SortedStableFunc(p.All(), func(a, b mqtt.Property) int { return int(a.ID) - int(b.ID) })
}

// FuzzFromMQTT checks that AMQP consumers get a valid message for any valid PUBLISH, and that MQTT
// subscribers get it unchanged. The argument repeat makes strings long.
func FuzzFromMQTT(f *testing.F) {
	f.Add("a/b", "name", "value", uint8(0))
	f.Add("ü", "ü", "€", uint8(200))
	f.Add("a.b*/😀", "x-delay", "\x01\n", uint8(70))
	f.Add("a\x7f", "", "\uffff", uint8(0))
	f.Add("a", "\t", "\xff\x00", uint8(1))
	f.Add("a", "n", strings.Repeat("v", 30), uint8(255))
	f.Fuzz(func(t *testing.T, topic, name, value string, repeat uint8) {
		long := func(s string) []byte { return bytes.Repeat([]byte(s), 1+int(repeat)) }
		sent := mqtt.Publish{QoS: repeat % 3, ID: 1, Topic: long(topic), Properties: mqtt.Properties(nil).
			AppendNumber(mqtt.PayloadFormat, uint32(repeat%2)).AppendBytes(mqtt.ContentType, long(value)).
			AppendBytes(mqtt.CorrelationData, long(value)).AppendBytes(mqtt.ResponseTopic, long(name)).
			AppendUser(long(name), long(value)).AppendUser([]byte(name), nil)}
		if !mqtt.IsTopic(sent.Topic) {
			return
		}
		c := testConnection(t)
		c.s.BeginTurn()
		cmd := c.command(&sent)
		m := &command.Message{Key: bytes.Clone(cmd.Key), Properties: command.WithoutBCC(bytes.Clone(cmd.Properties))}
		p, err := wire.ParseProperties(m.Properties)
		if err != nil {
			t.Fatal(err)
		}
		key := string(wire.AppendShortString(nil, m.Key)[1:])
		names := []string{key, p.ContentType, p.CorrelationID}
		for _, f := range p.Headers {
			names = append(names, f.Name)
		}
		if slices.ContainsFunc(names, func(s string) bool { return !utf8.ValidString(s) }) {
			t.Errorf("a short string is not UTF-8: %q", names)
		}
		const minFrame = 4096 - 20
		if whole, _ := p.Headers.Get(headerTopic); whole != string(sent.Topic) && (key != string(m.Key) || len(m.Properties) > minFrame) {
			t.Errorf("a key of %d bytes and properties of %d, without %s", len(m.Key), len(m.Properties), headerTopic)
		}
		got := c.parse(m, 0)
		same := slices.EqualFunc(sortedProperties(got.properties), sortedProperties(sent.Properties), func(a, b mqtt.Property) bool {
			return a.ID == b.ID && a.Number == b.Number && bytes.Equal(a.Name, b.Name) && bytes.Equal(a.Value, b.Value)
		})
		if !bytes.Equal(got.topic, sent.Topic) || !same {
			t.Errorf("got %.99q %.200q, want %.99q %.200q", got.topic, got.properties, sent.Topic, sent.Properties)
		}
	})
}

// FuzzFromAMQP checks that any AMQP message becomes a PUBLISH that strict clients accept, with as
// many levels as its key.
func FuzzFromAMQP(f *testing.F) {
	for _, s := range []string{"", "a.b", "a.*.#", "\xff.\x00", "line\nbreak", "\uffff", "\u0085", "\xed\xa0\x80"} {
		for _, name := range []string{s, headerTopic, headerResponseTopic, headerContentType, headerCorrelation, headerUser} {
			f.Add(s, name, s, uint16(0))
			f.Add("k", name, s, uint16(40_000))
		}
	}
	f.Fuzz(func(t *testing.T, key, name, value string, repeat uint16) {
		short := func(s string) string { return s[:min(len(s), maxShort)] }
		key, value = short(key), strings.Repeat(short(value), 1+int(repeat)/(1+len(value)/8))
		list := wire.AppendProperties(nil, &wire.Properties{
			Present: wire.FlagHeaders | wire.FlagContentType | wire.FlagCorrelationID, ContentType: short(name), CorrelationID: short(value),
			Headers: wire.Table{{Name: short(name), Value: value}, {Name: short(name), Value: wire.Array{value, value, value}}},
		})
		r := testConnection(t).parse(&command.Message{Key: []byte(key), Properties: list}, 0)
		got, err := reparse(&mqtt.Publish{Topic: r.topic, Properties: r.properties})
		if err != nil {
			t.Fatal(err)
		}
		if r.exact {
			return // it imitates an MQTT publisher
		}
		if key != "" && bytes.Count(got.Topic, []byte("/")) != strings.Count(key, ".") {
			t.Errorf("key %q becomes topic %q", key, got.Topic)
		}
		text := string(got.Topic)
		for v := range got.Properties.All() {
			if v.ID != mqtt.CorrelationData {
				text += string(v.Name) + string(v.Value)
			}
		}
		if i := strings.IndexFunc(text, func(r rune) bool {
			return r < 0x20 || r >= 0x7f && r <= 0x9f || r >= 0xfdd0 && r <= 0xfdef || r&0xfffe == 0xfffe
		}); i >= 0 {
			t.Errorf("strict clients disconnect on %.20q", text[i:])
		}
	})
}
