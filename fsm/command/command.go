// Package command holds the commands that nodes put in the Raft log, their results and effects, and
// the encoding of a batch, which is one log entry.
//
// The number and encoding of a kind of command never change. A node stops at an unknown kind.
package command

import "warren/protocol/wire"

// Kind numbers a command in the log.
type Kind uint8

// The kinds of command. Only ever append.
const (
	KindEpochOpen       Kind = 1
	KindEpochRemove     Kind = 2
	KindTick            Kind = 3
	KindConnectionClose Kind = 4
	KindChannelClose    Kind = 5
	KindExchangeDeclare Kind = 6
	KindExchangeDelete  Kind = 7
	KindBind            Kind = 8
	KindUnbind          Kind = 9
	KindQueueDeclare    Kind = 10
	KindQueueDelete     Kind = 11
	KindQueuePurge      Kind = 12
	KindPublish         Kind = 13
	KindSettle          Kind = 14
	KindConsume         Kind = 15
	KindCancel          Kind = 16
	KindGet             Kind = 17
	KindCredit          Kind = 18
	KindQos             Kind = 19
	KindCommit          Kind = 21
	KindUpgrade         Kind = 22
)

// Kinds that came later have numbers by their subject.
const (
	KindDelayedCancel Kind = 30
)

// A Command is one change of the broker's state. The types are the structs of this package, used by
// pointer so that a caller can reuse one.
type Command interface {
	Kind() Kind
	// Append appends the command's payload.
	Append(dst []byte) []byte
	// decode fills the command from a payload. Byte slices alias it.
	decode(c *cursor)
}

// A Channel names an AMQP channel within an epoch. A node numbers its connections and never reuses
// a number. Channel 0 stands for the connection itself, as in AMQP.
type Channel struct {
	Conn   uint64
	Number uint16
}

// An Owner names a channel in the cluster.
type Owner struct {
	Epoch uint64
	Channel
}

// EpochOpen begins a new epoch of a node and ends the one it had. It travels in
// a batch of epoch 0. The new epoch's number is the index of the log entry, so
// epochs are unique in the cluster and grow. Opening again with the same nonce
// changes nothing and answers with the same epoch.
type EpochOpen struct {
	Node  string // node id, as in the Raft configuration
	Name  string // node name, for people
	Nonce uint64 // random, one per attempt to open
}

// EpochRemove ends an epoch: its consumers end, its exclusive queues are deleted and its
// unacknowledged messages requeued. Later batches of the epoch are skipped. Removing it twice is
// fine.
type EpochRemove struct{ Epoch uint64 }

// Tick does nothing: the timestamp of its batch lets time pass.
type Tick struct{}

// ConnectionClose ends a connection: its channels close, and its exclusive queues are deleted.
type ConnectionClose struct{ Conn uint64 }

// ChannelClose ends a channel: its consumers end, and its unacknowledged messages are requeued.
type ChannelClose struct{ Channel }

// ExchangeDeclare is exchange.declare. Conn and Type are ignored when Passive.
type ExchangeDeclare struct {
	VHost, Name, Type                      string
	Passive, Durable, AutoDelete, Internal bool
	Args                                   wire.Table
}

// ExchangeDelete is exchange.delete.
type ExchangeDelete struct {
	VHost, Name string
	IfUnused    bool
}

// Binding is what queue.bind, queue.unbind, exchange.bind and exchange.unbind name.
type Binding struct {
	VHost       string
	Conn        uint64 // of the client: only its own connection may bind an exclusive queue
	Source      string
	Destination string
	ToExchange  bool // Destination is an exchange
	Key         string
	Args        wire.Table
	InSession   bool // as in Publish
}

// Bind is queue.bind or exchange.bind. Binding twice is one binding.
type Bind struct{ Binding }

// Unbind is queue.unbind or exchange.unbind. A binding that is not there is fine.
type Unbind struct{ Binding }

// QueueDeclare is queue.declare. Generated says that the session has made the name, which may then
// begin with "amq.".
type QueueDeclare struct {
	VHost                                              string
	Conn                                               uint64
	Name                                               string
	Passive, Durable, Exclusive, AutoDelete, Generated bool
	Args                                               wire.Table
}

// QueueDelete is queue.delete.
type QueueDelete struct {
	VHost             string
	Conn              uint64
	Name              string
	IfUnused, IfEmpty bool
}

// QueuePurge is queue.purge.
type QueuePurge struct {
	VHost string
	Conn  uint64
	Name  string
}

// Publish is basic.publish with its content. Properties is the property list as
// it stood in the content header: flags word and values. All slices of a decoded
// Publish alias the batch.
//
// A refused Publish fails its channel: the machine skips later Publishes and Settles of the channel
// until ChannelClose, because the client sent them without knowing of the refusal. Channel 0, which
// the HTTP API uses, never fails.
type Publish struct {
	Channel
	VHost, Exchange, Key []byte
	Mandatory            bool
	// Keyed says that the headers CC and BCC hold further routing keys, and that BCC must be
	// removed (https://www.rabbitmq.com/docs/sender-selected). Without it, the machine does not
	// look for them.
	Keyed      bool
	Properties []byte
	Body       []byte

	// Retained is the topic under which the vhost keeps the message for later subscribers, in place
	// of the one that it has. Without a Body, it keeps none. An empty topic changes nothing.
	Retained []byte
	// Identifier is the client's number for the message, until Forget; 0: none. The machine skips
	// another Publish with the same one and answers that it succeeded. If one queue rejects the
	// message, none gets it, so a retry creates no duplicates. An identifier implies InSession.
	Identifier uint16
	// InSession refuses the message unless the connection has a session (see SessionOpen). So a late
	// message of a replaced connection cannot follow those of the client's new one.
	InSession bool
	// Consumer is the tag of a consumer of the channel that gets the message at once, without routing
	// and whatever its credit. The message is an unsettled delivery of the consumer's queue, so
	// neither the queue's length limits nor its TTL drop it. It is rejected if the vhost is full.
	Consumer string
}

// Disposition says how a delivery is settled.
type Disposition uint8

// The dispositions of a delivery.
const (
	Ack     Disposition = 0 // the message is removed
	Requeue Disposition = 1 // to its old position
	Reject  Disposition = 2 // dead-lettered, or dropped
	// Nack is Requeue by basic.nack. Both count toward the delivery limit, but a queue may delay the
	// retry of only one of them (see queue.Retry).
	Nack Disposition = 3
	// Received leaves the delivery unsettled, and marks it (see Effect.Received): the client has
	// the message, and must not get it again.
	Received Disposition = 4
)

// Settle settles the unsettled deliveries of a channel with ordinals From to To,
// both included (see Effect.Ordinal). Ordinals that are settled or unknown are skipped.
type Settle struct {
	Channel
	From, To    uint64
	Disposition Disposition
}

// Consume is basic.consume. The tag is never empty, and the session has made
// sure that it is new on the channel.
type Consume struct {
	VHost string
	Channel
	Queue, Tag       string
	NoAck, Exclusive bool
	Prefetch         uint32 // most unacknowledged deliveries; 0: no limit
	Limit, ByteLimit uint64 // see Credit; the consumer's first limits
	Args             wire.Table

	// Subscriber marks the consumer of an MQTT client. Its subscriptions have QoS 0 (AtMostOnce),
	// QoS 2 (ExactlyOnce, only set with Shared) or QoS 1. See fsm/queue/subscribers.go.
	Subscriber, Shared, AtMostOnce, ExactlyOnce bool
}

// Cancel is basic.cancel. Deliveries in flight stay unacknowledged.
type Cancel struct {
	Channel
	Tag string
}

// Get is basic.get.
type Get struct {
	VHost string
	Channel
	Queue string
	NoAck bool
}

// Credit raises the number of deliveries that a consumer may receive since it began. The session
// raises it as it writes deliveries to the socket. So a slow client with auto-ack or a large
// prefetch does not make the node hold a whole queue. Lower limits and unknown consumers are
// ignored.
//
// ByteLimit does the same for their bytes (see Effect.ConsumerBytes), unless it is 0. The delivery
// that reaches it may exceed it, so every message fits. A message above LargeMessage may have to
// wait for that, while other consumers of the vhost exceed their limits by too much.
//
// A session delivers from streams itself. It sends a Credit every few seconds, so that the machine
// can count the deliveries. The limit is the prefetch at first, and each settled delivery adds one.
type Credit struct {
	Channel
	Tag       string
	Limit     uint64
	ByteLimit uint64
	Delivered uint64 // since the consumer began, if it reads a stream
}

// LargeMessage is the size in bytes up to which a message never waits to exceed a ByteLimit.
const LargeMessage = 64 << 10

// Qos sets the channel-wide prefetch: basic.qos with global=true. The consumers'
// own prefetch is part of Consume. 0: no limit.
type Qos struct {
	Channel
	Prefetch uint32
}

// Commit is tx.commit: all its commands take effect, or none if one would be refused. They are
// Publish and Settle only.
type Commit struct {
	VHost string
	Channel
	Commands []byte // encoded with AppendCommand
}

// Upgrade raises the version of the machine, on which the effect of other commands may depend (see
// fsm.Version). It is proposed in a batch of epoch 0 once all members support the version. A node
// that does not support it stops here. A version that is not newer changes nothing.
type Upgrade struct{ Version uint64 }

// DelayedCancel removes a delayed message. It is refused if the message does not exist any more.
type DelayedCancel struct {
	VHost string
	ID    uint64
}

func (*DelayedCancel) Kind() Kind { return KindDelayedCancel }

func (*EpochOpen) Kind() Kind       { return KindEpochOpen }
func (*EpochRemove) Kind() Kind     { return KindEpochRemove }
func (*Tick) Kind() Kind            { return KindTick }
func (*ConnectionClose) Kind() Kind { return KindConnectionClose }
func (*ChannelClose) Kind() Kind    { return KindChannelClose }
func (*ExchangeDeclare) Kind() Kind { return KindExchangeDeclare }
func (*ExchangeDelete) Kind() Kind  { return KindExchangeDelete }
func (*Bind) Kind() Kind            { return KindBind }
func (*Unbind) Kind() Kind          { return KindUnbind }
func (*QueueDeclare) Kind() Kind    { return KindQueueDeclare }
func (*QueueDelete) Kind() Kind     { return KindQueueDelete }
func (*QueuePurge) Kind() Kind      { return KindQueuePurge }
func (*Publish) Kind() Kind         { return KindPublish }
func (*Settle) Kind() Kind          { return KindSettle }
func (*Consume) Kind() Kind         { return KindConsume }
func (*Cancel) Kind() Kind          { return KindCancel }
func (*Get) Kind() Kind             { return KindGet }
func (*Credit) Kind() Kind          { return KindCredit }
func (*Qos) Kind() Kind             { return KindQos }
func (*Commit) Kind() Kind          { return KindCommit }
func (*Upgrade) Kind() Kind         { return KindUpgrade }

// Integer returns an integer argument of any width; false if it is missing or no integer.
func Integer(args wire.Table, name string) (int64, bool) {
	v, _ := args.Get(name)
	return wire.Int(v)
}
