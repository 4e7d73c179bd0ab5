package command

import "fmt"

// A Message is a published message. It never changes: queues, effects and results share it.
type Message struct {
	Exchange   string
	Key        []byte // routing key
	Properties []byte // property list as published
	Body       []byte // content
}

// Size returns the bytes of the whole message. Every limit on work, memory or disk counts this; only
// what RabbitMQ defines by bodies counts the body alone.
func (m *Message) Size() int { return len(m.Exchange) + len(m.Key) + len(m.Properties) + len(m.Body) }

// An Error is AMQP's answer to a refused command. Text is RabbitMQ's, without the leading name of
// the code: "no queue 'q' in vhost '/'".
type Error struct {
	Code  uint16 // AMQP reply code
	Text  string
	Limit bool // a limit forbids the command, not its content or a permission
}

// Error makes *Error an error.
func (e *Error) Error() string { return e.Text }

// The reply codes of AMQP that the state machine gives.
const (
	AccessRefused      = 403
	NotFound           = 404
	ResourceLocked     = 405
	PreconditionFailed = 406
	CommandInvalid     = 503
	ChannelError       = 504
	NotAllowed         = 530
	NotImplemented     = 540
)

// Refuse returns the error of a refused command.
func Refuse(code uint16, format string, args ...any) *Error {
	return &Error{Code: code, Text: fmt.Sprintf(format, args...)}
}

// RefuseLimit returns the error of a command that a limit forbids.
func RefuseLimit(code uint16, format string, args ...any) *Error {
	return &Error{Code: code, Text: fmt.Sprintf(format, args...), Limit: true}
}

// A Result answers one command, on the node that proposed it.
type Result struct {
	Kind   Kind
	Unseen Unseen // 0: the fields below are the result
	Err    *Error // nil: done

	Unroutable bool   // Publish: no queue accepted it
	Rejected   bool   // Publish: a full queue rejected it; Move: it stopped at a full queue; SessionOpen: see IfFree
	NoRoom     string // with Rejected: the limit of the vhost or the disk that the copies exceed, if any
	Name       string // QueueDeclare, MessageAction: the queue's name
	Messages   uint32 // QueueDeclare: ready; QueueDelete, QueuePurge: removed; Get: left ready; Move: moved
	Consumers  uint32 // QueueDeclare

	Ordinal     uint64 // Get without NoAck: see Effect.Ordinal; SessionOpen: see its Ticket
	Redelivered bool   // Get
	Acquired    uint32 // Get: see Effect
	Failed      uint32 // Get: see Effect

	Kept uint32 // Move: matching messages that no queue accepted
	Next uint64 // Move: sequence of the message at which to continue; 0 at the end

	// Message is what Get found (nil: the queue is empty), or a mandatory
	// Publish that was unroutable. Valid for as long as it is referred to.
	Message *Message

	// Session is what a resumed session holds, without Unsettled; nil: SessionOpen began a new one.
	Session *ConnState

	// Returned are the mandatory messages of a Commit that no queue took, in order.
	Returned []*Message
}

// Unseen says what a node knows of a command whose result it did not see.
type Unseen uint8

// What is known without a result.
const (
	NotApplied   Unseen = iota + 1 // the command had no effect
	MaybeApplied                   // unknown
	Applied                        // it took effect; a publish was neither refused nor returned
	// AppliedOrRefused: as Applied, but a publish may have been refused, rejected or returned.
	AppliedOrRefused
)

// A Waiter receives the result of a command. To is nil if nothing waits.
type Waiter struct {
	To    Receiver
	Token uint64
}

// EffectKind says what an effect asks for.
type EffectKind uint8

// The kinds of effect.
const (
	// EffectDeliver: send Message to the consumer Tag on the channel To.
	EffectDeliver EffectKind = iota + 1
	// EffectCancel: the consumer Tag on the channel To ended, because its queue was deleted.
	EffectCancel
	// EffectEpochOpened: Node's epoch To.Epoch began, as Nonce asked for.
	EffectEpochOpened
	// EffectEpochRemoved: the epoch To.Epoch of Node has ended.
	EffectEpochRemoved

	// EffectOverdue: a delivery of Queue to the channel To was not settled within Nonce
	// milliseconds and was revoked. The consumer Tag was cancelled. Tag is empty for basic.get,
	// and for a consumer that its client had cancelled.
	EffectOverdue EffectKind = 26

	// EffectStream: the stream Queue of the vhost Tag has grown up to offset Ordinal, not included. It
	// has consumers, which read it from the replica of their node.
	EffectStream EffectKind = 28

	// EffectAccess: users or permissions have changed. For every node. Tag names the user who may
	// have lost permissions, if any.
	EffectAccess EffectKind = 50
)

// An Effect is something that a node must do because of an applied command.
type Effect struct {
	Kind    EffectKind
	Command int // index of the last result before it in the entry's output; -1: none
	To      Owner

	Tag   string // consumer tag; of EffectVHostDeleted the vhost
	Queue string
	// Ordinal numbers the deliveries of a channel that must be settled, basic.get included: 1, 2, 3
	// … It is 0 for a consumer with auto-ack.
	Ordinal     uint64
	Redelivered bool
	Received    bool   // of an unsettled delivery: the client has the message, see Received
	More        bool   // the queue has more ready messages
	Waited      bool   // a Settle caused the delivery, so the message had waited for it
	Acquired    uint32 // earlier deliveries of the message
	Failed      uint32 // of those, the ones that count for the delivery limit
	Expires     int64  // when Message expires in its queue: the machine's time; 0: never
	Size        uint32 // see Message.Size

	// ConsumerBytes counts the consumer's deliveries up to this one, each with its size and a fixed
	// overhead. See Credit.
	ConsumerBytes uint64

	// Message is nil in a delivery to another node's client, if it is not in memory (see
	// fsm.Machine.Serve).
	Message *Message

	Node  string
	Nonce uint64
}

// A Receiver takes the results of its commands, in log order. The apply goroutine calls Result, so
// it must not block; for a command that is refused before it gets into the log, the proposing
// goroutine does. The result is valid during the call only; what it points to stays valid.
type Receiver interface {
	Result(token uint64, r *Result)
}

// ConnState is what the machine holds of one connection.
type ConnState struct {
	Conn      uint64
	Exclusive []string // names of its exclusive queues, sorted
	Channels  []ChannelState
	Progress  []byte // of a resumed session; see SessionSave
}

// ChannelState is what the machine holds of one channel.
type ChannelState struct {
	Number    uint16
	Ordinal   uint64 // of the last delivery
	Consumers []ConsumerState
	Unsettled []Effect // EffectDeliver, and gets with an empty Tag, by ordinal; see fsm.Machine.ConnState
	// Identifiers are those of Publishes that the client has not had forgotten, in order.
	Identifiers []uint16
}

// ConsumerState is what the machine holds of one consumer.
type ConsumerState struct {
	Tag       string
	Queue     string
	Delivered uint64 // deliveries since it began
	Bytes     uint64 // see Effect.ConsumerBytes

	Limit, ByteLimit uint64 // see Credit
}
