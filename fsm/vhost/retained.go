package vhost

import (
	"warren/fsm/command"
	"warren/fsm/internal/encoding"
	"warren/fsm/meter"
	"warren/fsm/queue"
	"warren/fsm/quota"
)

// retained are the messages that MQTT clients have published for later subscribers.
type retained struct {
	messages *queue.Retained // nil until the first one
	unread   *queue.Queue    // of a snapshot whose section 92 was not read yet
}

func (k *retained) hidden() []*queue.Queue {
	if k.messages == nil {
		return nil
	}
	return []*queue.Queue{k.messages.Queue()}
}

// forget keeps the messages: they belong to topics, not to an exchange.
func (k *retained) forget(string) {}

func (k *retained) drop() {
	switch {
	case k.messages != nil:
		k.messages.Delete()
	case k.unread != nil: // the snapshot is damaged
		k.unread.Delete()
	}
}

func (k *retained) check(*VHost) error {
	if k.messages == nil {
		return nil
	}
	return k.messages.Check()
}

// smallRetained is the size up to which a retained message may grow in a full vhost, in bytes.
const smallRetained = 1 << 10

// replacesRetained reports whether a publish needs no room as a retained message, because it takes
// the place of another one. Otherwise a full vhost would keep the outdated state of its devices.
func (v *VHost) replacesRetained(c *command.Publish, m *command.Message) bool {
	if len(c.Retained) == 0 || len(c.Body) == 0 || v.retained.messages == nil {
		return false
	}
	old, ok := v.retained.messages.SizeOf(string(c.Retained))
	return ok && m.Size() <= max(old, smallRetained) && v.Account.MayOverdraw(copies(m, 1), quota.Load{})
}

// mayRetain reports whether a vhost without room for all copies of a message can still retain it.
func (v *VHost) mayRetain(c *command.Publish, m *command.Message) bool {
	return len(c.Body) == 0 || v.replacesRetained(c, m) || v.Account.Lacks(copies(m, 1)) == quota.None
}

// retain keeps a published message for its topic. An empty one removes the message of the topic.
func (v *VHost) retain(c *command.Publish) {
	topic := string(c.Retained)
	if len(c.Body) == 0 {
		if v.retained.messages != nil {
			v.retained.messages.Set(topic, nil, queue.None)
		}
		return
	}
	if v.retained.messages == nil {
		v.retained.messages = v.Store.NewRetained(v.nextID(), v.Name)
		v.retained.messages.Queue().CountIn(v.Account)
	}
	properties := c.Properties
	if c.Keyed {
		properties = command.WithoutBCC(properties)
	}
	v.retained.messages.Set(topic, v.Store.NewMessage(v.exchangeName(c.Exchange), c.Key, properties, c.Body), expiration(properties))
}

func (v *VHost) deleteRetained(c *command.RetainedDelete, r *command.Result) *command.Error {
	v.Meter.Charge(meter.Message, len(c.Topics))
	for _, topic := range c.Topics {
		v.Meter.Allocate(len(topic))
	}
	if len(c.Topics) > command.MaxRetainedDelete {
		return command.Refuse(command.PreconditionFailed, "one command deletes at most %d retained messages", command.MaxRetainedDelete)
	}
	if kept := v.retained.messages; kept != nil {
		before := kept.Len()
		for _, topic := range c.Topics {
			kept.Set(topic, nil, queue.None)
		}
		r.Messages = uint32(before - kept.Len())
	}
	return nil
}

// RetainedSize returns the number of retained messages and the size of their payloads.
func (v *VHost) RetainedSize() (messages int, bytes uint64) {
	if v.retained.messages == nil {
		return 0, 0
	}
	return v.retained.messages.Len(), v.retained.messages.Queue().ReadyBytes()
}

// RetainedFrom iterates over the topics of retained messages in order. It reads no disk.
func (v *VHost) RetainedFrom(topic string) func(yield func(queue.RetainedEntry) bool) {
	if v.retained.messages == nil {
		return func(func(queue.RetainedEntry) bool) {}
	}
	return v.retained.messages.From(topic)
}

// A RetainedQuery selects retained messages. The caller knows MQTT's filters.
type RetainedQuery struct {
	Prefix string                  // of the topics
	After  string                  // only later topics: see Retained
	Match  func(topic string) bool // nil: all
	Most   int                     // messages
	Bytes  int                     // no message follows once the result has so many; 0: no limit
}

// Retained returns retained messages, sorted by topic. It looks at some 10,000 topics and reads
// some 4 MiB at most, because the machine waits: if more is set, set After to next, and ask again.
func (v *VHost) Retained(q *RetainedQuery) (all []queue.RetainedMessage, next string, more bool, err error) {
	if v.retained.messages == nil || q.Most <= 0 {
		return nil, "", false, nil
	}
	bytes := 0
	next, more, err = v.retained.messages.Browse(q.Prefix, q.After, q.Match, func(m queue.RetainedMessage) bool {
		all = append(all, m)
		bytes += m.Message.Size()
		return len(all) < q.Most && (q.Bytes == 0 || bytes < q.Bytes)
	})
	return all, next, more, err
}

// RetainedWindow returns a window on the message of a topic, or nil if it has none.
func (v *VHost) RetainedWindow(topic string) *queue.Window {
	if v.retained.messages == nil {
		return nil
	}
	return v.retained.messages.Window(topic)
}

// Retains reports whether a topic's message is still the one with a sequence.
func (v *VHost) Retains(topic string, sequence uint64) bool {
	return v.retained.messages != nil && v.retained.messages.Holds(topic, sequence)
}

type capturedTopics struct {
	vhost  string
	topics queue.Topics
}

// WriteTopics writes the topics of retained messages, a vhost in a piece.
func (c *Captured) WriteTopics(piece func([]byte)) {
	for i := range c.topics {
		w := encoding.NewBuffer(0)
		w.String(c.topics[i].vhost)
		c.topics[i].topics.Write(w)
		piece(w.Buffered())
	}
}

// ReadTopics reads a piece of Captured.WriteTopics, behind the name of the vhost.
func (v *VHost) ReadTopics(l *Loader, r *encoding.Reader) {
	if v.retained.unread == nil {
		r.Fail("retained messages belong to nothing, or come twice")
		return
	}
	v.retained = retained{messages: l.Retained(r, v.retained.unread)}
}
