package worst

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"warren/fsm/command"
	"warren/protocol/wire"
)

// What nodes let into the log, in bytes.
const (
	maxName        = 255
	maxKey         = 65_535 // of MQTT
	maxTable       = 128 << 10
	maxBody        = 16 << 20
	maxTransaction = 32 << 20
)

const (
	vhost    = "v"
	maxCount = 1 << 20
)

type commands = []command.Command

// kinds returns the commands of one repetition of a step. The runner itself carries out the steps
// without commands.
var kinds = map[string]func(s *step) commands{
	"queue":    func(s *step) commands { return commands{s.declare()} },
	"exchange": func(s *step) commands { return commands{s.declareExchange()} },
	"bind": func(s *step) commands {
		b := s.binding()
		if b.ToExchange {
			x := s.declareExchange()
			x.Name = b.Destination
			return commands{x, &command.Bind{Binding: b}}
		}
		return commands{&command.QueueDeclare{VHost: vhost, Name: b.Destination, Durable: true}, &command.Bind{Binding: b}}
	},
	"unbind":  func(s *step) commands { return commands{&command.Unbind{Binding: s.binding()}} },
	"publish": func(s *step) commands { return commands{s.publish()} },
	"commit": func(s *step) commands {
		c := &command.Commit{VHost: vhost, Channel: s.channel()}
		defer func(i int) { s.i = i }(s.i)
		for n := max(s.size("parts", maxCount), 1); n > 0; n-- {
			if s.flag("settles") {
				c.Commands = command.AppendCommand(c.Commands, s.settle())
			} else {
				c.Commands = command.AppendCommand(c.Commands, s.publish())
			}
			if s.i++; len(c.Commands) >= min(s.room, maxTransaction) {
				break
			}
		}
		return commands{c}
	},
	"consume": func(s *step) commands {
		return commands{&command.Consume{
			VHost: vhost, Channel: s.channel(), Queue: s.queue(), Tag: s.name("tag", "t{i}", "t"), NoAck: s.flag("no-ack"),
			Prefetch: uint32(s.size("prefetch", 65_535)), Limit: 1 << 40, Args: s.table("x-priority=1|{i}"),
		}}
	},
	"subscribe": func(s *step) commands {
		qos := s.number("qos", "1", "0", "2")
		return commands{&command.Consume{
			VHost: vhost, Channel: s.channel(), Queue: s.queue(), Tag: s.name("tag", "t{i}", "t"), Limit: uint64(s.size("credit", maxCount)),
			Subscriber: true, Shared: s.flag("shared"), AtMostOnce: qos == 0, ExactlyOnce: qos == 2,
		}}
	},
	"cancel": func(s *step) commands {
		return commands{&command.Cancel{Channel: s.channel(), Tag: s.name("tag", "t{i}", "t")}}
	},
	"get": func(s *step) commands {
		return commands{&command.Get{VHost: vhost, Channel: s.channel(), Queue: s.queue(), NoAck: s.flag("no-ack")}}
	},
	"settle": func(s *step) commands { return commands{s.settle()} },
	"qos": func(s *step) commands {
		return commands{&command.Qos{Channel: s.channel(), Prefetch: uint32(s.size("prefetch", 65_535))}}
	},
	"move": func(s *step) commands {
		c := &command.Move{VHost: vhost, Queue: s.queue(), Parked: s.flag("parked"), Most: maxCount, Target: "q0"}
		if c.To = command.MoveTo(s.number("to", "1", "0", "2", "3")); c.To == command.ToExchange {
			c.Target = s.exchange()
		}
		if c.Headers = s.table(); s.flag("text") {
			c.Text = strings.Repeat("\x00", s.size("text.bytes", maxName-1)) + "a" // nearly matches everywhere
		}
		return commands{c}
	},
	"message": func(s *step) commands {
		c := &command.MessageAction{VHost: vhost, Queue: s.queue(), Sequence: 1 + uint64(s.number("sequence", "{i}", "0")), Retry: s.flag("retry"), Target: "q0"}
		if s.machine != nil {
			if w := s.machine.Browse(vhost, c.Queue, 0, 0, 0); w != nil {
				c.QueueID = w.QueueID
			}
		}
		return commands{c}
	},
	"offset": func(s *step) commands {
		stream, name := s.queue(), s.name("offset", "o{i}", "o")
		if s.flag("delete") {
			return commands{&command.OffsetDelete{VHost: vhost, Stream: stream, Name: name}}
		}
		return commands{&command.OffsetStore{VHost: vhost, Stream: stream, Name: name}}
	},
	"policy": func(s *step) commands {
		word := s.text(s.choice("pattern", ".", "^q{i}", ".*", "[a-z]?", "(a|q|{i})*", `\pL*`), 0)
		return commands{&command.PolicyPut{
			VHost: vhost, Name: s.name("policy", "p{i}", "p"), Priority: s.number("rank", "0", "{i}"),
			Pattern:    strings.Repeat(word, 1+s.size("pattern.words", 1024/len(word)-1)) + s.choice("pattern.end", "", "z$"),
			Definition: s.options(wire.Table{{Name: "queue-version", Value: int64(2)}}, "max-length=0|1", "message-ttl=0|10", "expires=10", "dead-letter-exchange="+exchanges),
		}}
	},
	"parameter": func(s *step) commands {
		return commands{&command.ParameterPut{VHost: vhost, Component: s.name("component", "c", "c{i}"), Name: s.name("policy", "p{i}", "p"), Value: string(s.body())}}
	},
	"user": func(s *step) commands {
		user := s.name("user", "u{i}", "u")
		return commands{
			&command.UserPut{Name: user}, &command.PermissionSet{User: user, VHost: vhost},
			&command.TopicPermissionSet{User: user, VHost: vhost, Exchange: s.exchange()},
		}
	},
	"session": func(s *step) commands {
		c := &command.SessionOpen{
			VHost: vhost, Client: s.name("client", "c{i}", "c"), Conn: s.channel().Conn, Clean: s.flag("clean"), Expiry: uint64(s.number("expiry", "10", "0", "1000000000")),
		}
		if s.flag("will") {
			c.Will = s.publish().Append(nil)
		}
		return commands{c}
	},
	"end": func(s *step) commands {
		switch s.choice("what", "queue", "messages", "exchange", "channel", "connection", "policy", "user", "session", "retained", "vhost") {
		case "queue":
			return commands{&command.QueueDelete{VHost: vhost, Conn: 1, Name: s.queue()}}
		case "messages":
			return commands{&command.QueuePurge{VHost: vhost, Conn: 1, Name: s.queue()}}
		case "exchange":
			return commands{&command.ExchangeDelete{VHost: vhost, Name: s.exchange()}}
		case "channel":
			return commands{&command.ChannelClose{Channel: s.channel()}}
		case "connection":
			return commands{&command.ConnectionClose{Conn: s.channel().Conn}}
		case "policy":
			return commands{&command.PolicyClear{VHost: vhost, Name: s.name("policy", "p{i}", "p")}}
		case "user":
			return commands{&command.UserDelete{Name: s.name("user", "u{i}", "u")}}
		case "session":
			return commands{&command.SessionEnd{VHost: vhost, Client: s.name("client", "c{i}", "c"), Will: s.flag("will")}}
		case "retained":
			c := &command.RetainedDelete{VHost: vhost}
			defer func(i int) { s.i = i }(s.i)
			for n, bytes := 1+s.size("parts", command.MaxRetainedDelete-1), 0; n > 0 && bytes < maxBatch; n, s.i = n-1, s.i+1 {
				c.Topics = append(c.Topics, s.key("key", 0))
				bytes += len(c.Topics[len(c.Topics)-1])
			}
			return commands{c}
		}
		return commands{&command.VHostDelete{Name: vhost}, &command.VHostPut{Name: vhost}}
	},
	"wait":      func(s *step) commands { s.wait(); return nil },
	"snapshot":  func(*step) commands { return nil },
	"end-epoch": func(*step) commands { return nil },
}

// kindNames has the steps that route twice, because they have the most genes.
var kindNames = append(slices.Sorted(maps.Keys(kinds)), "bind", "publish", "commit", "queue")

func (s *step) repeats() int { return max(s.size("n", maxCount), 1) }
func (s *step) wait() int64  { return s.number("ms", "10", "1000", "3600000") }

// pause returns the milliseconds between two repetitions.
func (s *step) pause() int64 { return s.number("pause", "0", "1000") }

// text fills in a template: {i} is the repetition, {i+1} the next one, and {j} the position in a
// list. {bit} is "*" if bit j of i is set, and otherwise "a".
func (s *step) text(template string, j int) string {
	before, rest, ok := strings.Cut(template, "{")
	if !ok {
		return template
	}
	variable, rest, _ := strings.Cut(rest, "}")
	value := strconv.Itoa(j)
	switch variable {
	case "i":
		value = strconv.Itoa(s.i)
	case "i+1":
		value = strconv.Itoa(s.i + 1)
	case "bit":
		value = [...]string{"a", "*"}[s.i>>j&1]
	}
	return before + value + s.text(rest, j)
}

func (s *step) number(gene string, templates ...string) int64 {
	n, _ := strconv.ParseInt(s.text(s.choice(gene, templates...), 0), 10, 64)
	return n
}

func (s *step) name(gene string, templates ...string) string {
	return strings.Repeat("a", s.size(gene+".bytes", maxName-16)) + s.text(s.choice(gene, templates...), 0)
}

const exchanges = "amq.fanout|amq.topic|amq.headers|amq.direct||x0|x{i}|x{i+1}|amq.rabbitmq.event"

var exchangeNames = strings.Split(exchanges, "|")

func (s *step) exchange() string { return s.text(s.choice("exchange", exchangeNames...), 0) }
func (s *step) queue() string    { return s.name("queue", "q{i}", "q0") }

func (s *step) channel() command.Channel {
	return command.Channel{Conn: 1 + uint64(s.number("conn", "0", "{i}")), Number: 1 + uint16(s.number("channel", "0", "{i}")%2047)}
}

func (s *step) body() []byte {
	return make([]byte, 1+s.size("body.bytes", maxBody)+s.i%(1+s.size("body.spread", 255)))
}

var words = []string{"a", "#", "*", "{i}", "q{i}", "{j}", "q{j}", "{bit}", "#.a", "#.{bit}", ""}

// key returns a routing key, a binding key or the text of a value: a word, and more levels.
func (s *step) key(gene string, j int) string {
	b := []byte(s.text(s.choice(gene, words...), j))
	if levels := s.size(gene+".levels", maxKey); levels > 0 {
		word := s.choice(gene+".word", words...)
		for level := 0; level < levels && len(b) < maxKey; level++ {
			b = append(append(b, '.'), s.text(word, level)...)
		}
	}
	b = append(b, strings.Repeat("a", s.size(gene+".bytes", maxKey))...)
	return string(b[:min(len(b), maxKey)])
}

// options appends the fields whose genes are set. Each option is NAME=CHOICE|CHOICE|….
func (s *step) options(t wire.Table, options ...string) wire.Table {
	for _, option := range options {
		name, choices, _ := strings.Cut(option, "=")
		if _, ok := s.read[name]; !ok {
			s.read[name] = domain{choices: strings.Split(choices, "|")}
		}
		template, ok := s.genes[name]
		if !ok {
			continue
		}
		var value any = s.text(template, 0)
		if n, err := strconv.ParseInt(value.(string), 10, 64); err == nil {
			value = n
		} else if template == "true" {
			value = true
		}
		t = append(t, wire.Field{Name: name, Value: value})
	}
	return t
}

// table returns arguments or headers: options, and values that are fields or form one array.
func (s *step) table(options ...string) wire.Table {
	varies := s.genes["value"] + s.genes["value.word"] + s.genes["field"]
	if s.values == nil || strings.Contains(varies, "{i") || strings.Contains(varies, "{bit}") {
		s.values = s.makeValues()
	}
	return append(s.options(nil, options...), s.values...)
}

func (s *step) makeValues() wire.Table {
	t, n := wire.Table{}, s.size("values", maxTable)
	if n == 0 {
		return t
	}
	var array wire.Array
	in := s.choice("values.in", "fields", "CC", "BCC", "x-death", "h0", "x-deduplication-header")
	for j, left := 0, maxTable; j < n; j++ {
		f := wire.Field{}
		switch s.choice("values.type", "text", "void", "table", "death") {
		case "text":
			f.Value = s.key("value", j)
		case "table":
			f.Value = wire.Table{}
		case "death":
			f.Value = wire.Table{{Name: "queue", Value: s.key("value", j)}, {Name: "reason", Value: "expired"}, {Name: "count", Value: int64(1)}}
		}
		if in == "fields" {
			f.Name = s.text(s.choice("field", "h{j}", "h", "{i}.{j}", "{j}{bit}"), j)
		}
		size, _ := wire.Measure(wire.Table{f})
		if left -= size; left < 0 {
			break
		}
		if in == "fields" {
			t = append(t, f)
		} else {
			array = append(array, f.Value)
		}
	}
	if in != "fields" {
		t = append(t, wire.Field{Name: in, Value: array})
	}
	return t
}

func (s *step) declare() *command.QueueDeclare {
	life := s.choice("life", "durable", "transient", "exclusive", "auto-delete")
	return &command.QueueDeclare{
		VHost: vhost, Conn: s.channel().Conn, Name: s.queue(),
		Durable: life == "durable", Exclusive: life == "exclusive", AutoDelete: life == "auto-delete",
		Args: s.table("x-queue-type=stream|quorum", "x-message-ttl=0|10|{i}|1000000000", "x-expires=10", "x-max-length=0|1|100", "x-max-priority=255",
			"x-dead-letter-exchange="+exchanges, "x-dead-letter-routing-key=q0|q{i+1}", "x-dead-letter-strategy=at-least-once",
			"x-overflow=reject-publish|reject-publish-dlx", "x-single-active-consumer=true", "x-delivery-limit=0|5",
			"x-message-deduplication=true", "x-delayed-retry-type=all", "x-delayed-retry-min=10|1000000000", "x-consumer-timeout=10|{i+1}", "x-yields-to=q{i+1}"),
	}
}

func (s *step) declareExchange() *command.ExchangeDeclare {
	c := &command.ExchangeDeclare{
		VHost: vhost, Name: s.text(s.choice("name", "x{i}", "x0", "amq.rabbitmq.event"), 0), AutoDelete: s.flag("auto-delete"),
		Type: s.choice("type", "fanout", "topic", "headers", "direct", "x-consistent-hash", "x-modulus-hash", "x-random",
			"x-local-random", "x-recent-history", "x-message-deduplication"),
		Args: s.table("alternate-exchange="+exchanges, "x-recent-history-length=65536", "hash-header=h0"),
	}
	c.Internal = strings.HasPrefix(c.Name, "amq.")
	c.Durable, c.Args = c.Internal, append(c.Args, wire.Field{Name: "x-cache-size", Value: int64(maxCount)})
	return c
}

func (s *step) binding() command.Binding {
	b := command.Binding{VHost: vhost, Conn: 1, Source: s.exchange(), Key: s.key("key", 0), Args: s.table("x-match=any|all-with-x")}
	if b.ToExchange = s.flag("to-exchange"); b.ToExchange {
		b.Destination = s.text("x{i+1}", 0)
	} else {
		b.Destination = s.queue()
	}
	return b
}

func (s *step) publish() *command.Publish {
	p := wire.Properties{
		Headers:  s.table("x-delay=10|{i+1}", "x-deduplication-header=a|a{i}", "x-stream-filter-value=a{i}"),
		Priority: uint8(s.number("priority", "0", "{i}")), Expiration: s.text(s.choice("expiration", "", "0", "10", "{i}", "1000000000"), 0),
		Present: wire.FlagPriority,
	}
	if s.flag("persistent") {
		p.Present, p.DeliveryMode = p.Present|wire.FlagDeliveryMode, 2
	}
	if len(p.Headers) > 0 {
		p.Present |= wire.FlagHeaders
	}
	if p.Expiration != "" {
		p.Present |= wire.FlagExpiration
	}
	c := &command.Publish{
		Channel: s.channel(), VHost: []byte(vhost), Exchange: []byte(s.exchange()), Key: []byte(s.key("key", 0)), Mandatory: s.flag("mandatory"),
		Properties: wire.AppendProperties(nil, &p), Body: s.body(), Identifier: uint16(s.number("identifier", "0", "{i+1}")),
	}
	c.Keyed = wire.AnyHeader(c.Properties, command.HeaderCC, command.HeaderBCC)
	if s.flag("retain") {
		c.Retained = c.Key
	}
	c.Consumer = s.text(s.choice("consumer", "", "t", "t{i}"), 0)
	return c
}

func (s *step) settle() *command.Settle {
	c := &command.Settle{Channel: s.channel(), To: 1 << 62, Disposition: command.Disposition(s.number("disposition", "0", "1", "2", "3", "4"))}
	if span := s.size("span", 1023); span > 0 {
		c.From = uint64(1 + s.i*(span+s.size("skip", 1023)))
		c.To = c.From + uint64(span) - 1
	}
	return c
}
