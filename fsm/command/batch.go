package command

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// A batch is one log entry:
//
//	offset  size
//	     0     1  version, 1
//	     1     1  1 if the stamp is a wall time, else 0; written by the leader
//	     2     8  stamp: the time in milliseconds, written by the leader
//	    10     8  lease time in milliseconds, 0: unknown; written by the leader
//	    18     8  the leader's own epoch, 0 before it has one; written by the leader
//	    26     8  epoch of the proposing node, 0 for EpochOpen, EpochRemove and Tick
//	    34     8  number of the batch in that epoch: 1, 2, 3 …; 0 in an empty batch, which changes
//	              nothing and tells its proposer what was applied before it
//	    42     4  number of commands
//	    46        commands: kind (1), length of the payload (4), payload; and markers of their
//	              origin, see AppendOrigin
//
// Integers of the header and lengths of commands are big endian; inside payloads
// they are unsigned varints.
const (
	// BatchHeader is the length of a batch without commands.
	BatchHeader = 46

	batchVersion  = 1
	wallAt        = 1
	stampAt       = 2
	leaseTimeAt   = 10
	leaderEpochAt = 18
	epochAt       = 26
	numberAt      = 34
	countAt       = 42
	commandsAt    = BatchHeader
	commandHeader = 5
)

// Errors of decoding a batch. The log is damaged or from a newer version: the node must stop.
var (
	ErrVersion   = errors.New("batch of an unknown version")
	ErrKind      = errors.New("command of an unknown kind")
	ErrTruncated = errors.New("truncated batch")
)

// NewBatch appends the header of an empty batch to dst, which should be empty.
func NewBatch(dst []byte, epoch, number uint64) []byte {
	var h [commandsAt]byte
	h[0] = batchVersion
	binary.BigEndian.PutUint64(h[epochAt:], epoch)
	binary.BigEndian.PutUint64(h[numberAt:], number)
	return append(dst, h[:]...)
}

// AppendToBatch appends a command to a batch and counts it.
func AppendToBatch(batch []byte, cmd Command) []byte {
	return Counted(AppendCommand(batch, cmd))
}

// Counted counts a command that AppendCommand has put behind a batch.
func Counted(batch []byte) []byte {
	n := binary.BigEndian.Uint32(batch[countAt:])
	binary.BigEndian.PutUint32(batch[countAt:], n+1)
	return batch
}

// AppendEncoded appends a command that Next split off another batch, and counts it.
func AppendEncoded(batch []byte, kind Kind, payload []byte) []byte {
	batch = append(batch, byte(kind), 0, 0, 0, 0)
	binary.BigEndian.PutUint32(batch[len(batch)-4:], uint32(len(payload)))
	batch = append(batch, payload...)
	n := binary.BigEndian.Uint32(batch[countAt:])
	binary.BigEndian.PutUint32(batch[countAt:], n+1)
	return batch
}

// AppendCommand appends one command: kind, length, payload.
func AppendCommand(dst []byte, cmd Command) []byte {
	at := len(dst)
	dst = append(dst, byte(cmd.Kind()), 0, 0, 0, 0)
	dst = cmd.Append(dst)
	binary.BigEndian.PutUint32(dst[at+1:], uint32(len(dst)-at-commandHeader))
	return dst
}

// Stamp writes the time in milliseconds, and the leader's epoch, into a batch that will enter the
// log.
func Stamp(batch []byte, ms int64, leaderEpoch uint64) {
	binary.BigEndian.PutUint64(batch[stampAt:], uint64(ms))
	binary.BigEndian.PutUint64(batch[leaderEpochAt:], leaderEpoch)
}

// MarkWall sets whether the stamp of a batch is a wall time; see Header.Wall.
func MarkWall(batch []byte, wall bool) {
	batch[wallAt] = 0
	if wall {
		batch[wallAt] = 1
	}
}

// StampLeases writes the leader's lease time into a batch that will enter the log.
func StampLeases(batch []byte, ms int64) {
	binary.BigEndian.PutUint64(batch[leaseTimeAt:], uint64(ms))
}

// SetPatience marks a batch whose results no client waits for: the leader may hold it for about so
// many milliseconds, and write it together with others. It takes the place of the leader's clock,
// which is far larger.
func SetPatience(batch []byte, ms uint64) { binary.BigEndian.PutUint64(batch[stampAt:], ms) }

// Inspect returns the number of commands in a batch, and what SetPatience has set or 0.
func Inspect(batch []byte) (commands int, patience uint64) {
	if len(batch) < BatchHeader {
		return 0, 0
	}
	if ms := binary.BigEndian.Uint64(batch[stampAt:]); ms <= maxPatience {
		patience = ms
	}
	return int(binary.BigEndian.Uint32(batch[countAt:])), patience
}

const maxPatience = 1000

// SetNumber changes epoch and number of a batch that was not applied.
func SetNumber(batch []byte, epoch, number uint64) {
	binary.BigEndian.PutUint64(batch[epochAt:], epoch)
	binary.BigEndian.PutUint64(batch[numberAt:], number)
}

// Header is the header of a batch.
type Header struct {
	Stamp       int64  // the machine's time in milliseconds, unless Wall is set
	Wall        bool   // Stamp is a wall time, to which the machine adds its clock offset
	LeaseTime   int64  // the leader's, see fsm.Machine.LeaseTime; 0: unknown
	LeaderEpoch uint64 // epoch of the leader's process, 0 when it had none yet
	Epoch       uint64
	Number      uint64 // in the epoch
	Count       int
}

// ReadHeader checks and reads the header of a batch and returns the commands.
func ReadHeader(batch []byte) (h Header, commands []byte, err error) {
	if len(batch) < commandsAt {
		return h, nil, ErrTruncated
	}
	if batch[0] != batchVersion || batch[wallAt] > 1 {
		return h, nil, fmt.Errorf("%w: %d.%d", ErrVersion, batch[0], batch[1])
	}
	h.Stamp = int64(binary.BigEndian.Uint64(batch[stampAt:]))
	h.Wall = batch[wallAt] == 1
	h.LeaseTime = int64(binary.BigEndian.Uint64(batch[leaseTimeAt:]))
	h.LeaderEpoch = binary.BigEndian.Uint64(batch[leaderEpochAt:])
	h.Epoch = binary.BigEndian.Uint64(batch[epochAt:])
	h.Number = binary.BigEndian.Uint64(batch[numberAt:])
	h.Count = int(binary.BigEndian.Uint32(batch[countAt:]))
	return h, batch[commandsAt:], nil
}

// Next splits the first command off commands: its kind and payload, and the rest. It skips a
// marker of the command's origin.
func Next(commands []byte) (kind Kind, payload, rest []byte, err error) {
	if kind, payload, rest, err = nextFrame(commands); kind == kindOrigin {
		return nextFrame(rest)
	}
	return kind, payload, rest, err
}

func nextFrame(commands []byte) (kind Kind, payload, rest []byte, err error) {
	if len(commands) < commandHeader {
		return 0, nil, nil, ErrTruncated
	}
	n := int(binary.BigEndian.Uint32(commands[1:]))
	if n > len(commands)-commandHeader {
		return 0, nil, nil, ErrTruncated
	}
	return Kind(commands[0]), commands[commandHeader : commandHeader+n], commands[commandHeader+n:], nil
}

// Decode fills cmd, which must be of the payload's kind. Byte slices of the
// command alias the payload, strings are copies.
func Decode(payload []byte, cmd Command) error {
	// The frequent kinds are called by their type, not through the interface, so
	// that the cursor stays on the stack.
	switch m := cmd.(type) {
	case *Publish:
		c := cursor{b: payload}
		m.decode(&c)
		return c.finish(KindPublish)
	case *Settle:
		c := cursor{b: payload}
		m.decode(&c)
		return c.finish(KindSettle)
	case *Credit:
		c := cursor{b: payload}
		m.decode(&c)
		return c.finish(KindCredit)
	}
	c := cursor{b: payload}
	cmd.decode(&c)
	return c.finish(cmd.Kind())
}

// finish returns the error of decoding a command; bytes left over are one.
func (c *cursor) finish(kind Kind) error {
	if c.err != nil {
		return fmt.Errorf("command of kind %d: %w", kind, c.err)
	}
	if len(c.b) != 0 {
		return fmt.Errorf("command of kind %d: %w: %d bytes too many", kind, ErrTruncated, len(c.b))
	}
	return nil
}

// ChannelOf returns the channel of a Publish, Settle or ChannelClose, and the zero Channel for
// commands that belong to no channel or are of another kind.
func ChannelOf(kind Kind, payload []byte) Channel {
	switch kind {
	case KindPublish, KindSettle, KindChannelClose:
		c := cursor{b: payload}
		return c.channel()
	}
	return Channel{}
}

// New returns an empty command of the kind, nil when the kind is unknown.
func New(kind Kind) Command {
	if int(kind) >= len(makers) || makers[kind] == nil {
		return nil
	}
	return makers[kind]()
}

var makers = [...]func() Command{
	KindEpochOpen:       func() Command { return new(EpochOpen) },
	KindEpochRemove:     func() Command { return new(EpochRemove) },
	KindTick:            func() Command { return new(Tick) },
	KindConnectionClose: func() Command { return new(ConnectionClose) },
	KindChannelClose:    func() Command { return new(ChannelClose) },
	KindExchangeDeclare: func() Command { return new(ExchangeDeclare) },
	KindExchangeDelete:  func() Command { return new(ExchangeDelete) },
	KindBind:            func() Command { return new(Bind) },
	KindUnbind:          func() Command { return new(Unbind) },
	KindQueueDeclare:    func() Command { return new(QueueDeclare) },
	KindQueueDelete:     func() Command { return new(QueueDelete) },
	KindQueuePurge:      func() Command { return new(QueuePurge) },
	KindPublish:         func() Command { return new(Publish) },
	KindSettle:          func() Command { return new(Settle) },
	KindConsume:         func() Command { return new(Consume) },
	KindCancel:          func() Command { return new(Cancel) },
	KindGet:             func() Command { return new(Get) },
	KindCredit:          func() Command { return new(Credit) },
	KindQos:             func() Command { return new(Qos) },
	KindCommit:          func() Command { return new(Commit) },
	KindUpgrade:         func() Command { return new(Upgrade) },
	KindPolicyPut:       func() Command { return new(PolicyPut) },
	KindPolicyClear:     func() Command { return new(PolicyClear) },
	KindDelayedCancel:   func() Command { return new(DelayedCancel) },
	KindOffsetStore:     func() Command { return new(OffsetStore) },
	KindOffsetDelete:    func() Command { return new(OffsetDelete) },

	KindUserPut:              func() Command { return new(UserPut) },
	KindUserDelete:           func() Command { return new(UserDelete) },
	KindPermissionSet:        func() Command { return new(PermissionSet) },
	KindPermissionClear:      func() Command { return new(PermissionClear) },
	KindTopicPermissionSet:   func() Command { return new(TopicPermissionSet) },
	KindTopicPermissionClear: func() Command { return new(TopicPermissionClear) },
	KindAccessInit:           func() Command { return new(AccessInit) },
	KindVHostPut:             func() Command { return new(VHostPut) },
	KindVHostDelete:          func() Command { return new(VHostDelete) },
	KindVHostLimits:          func() Command { return new(VHostLimits) },
	KindUserLimits:           func() Command { return new(UserLimits) },
	KindConnectionOpen:       func() Command { return new(ConnectionOpen) },
	KindChannelOpen:          func() Command { return new(ChannelOpen) },
	KindSeed:                 func() Command { return new(Seed) },
	KindMove:                 func() Command { return new(Move) },
	KindMessageAction:        func() Command { return new(MessageAction) },
	KindEmit:                 func() Command { return new(Emit) },
	KindParameterPut:         func() Command { return new(ParameterPut) },
	KindBookmarkStore:        func() Command { return new(BookmarkStore) },
	KindParameterClear:       func() Command { return new(ParameterClear) },
	KindGlobalParameterPut:   func() Command { return new(GlobalParameterPut) },
	KindGlobalParameterClear: func() Command { return new(GlobalParameterClear) },
	KindSessionOpen:          func() Command { return new(SessionOpen) },
	KindSessionClose:         func() Command { return new(SessionClose) },
	KindSessionSave:          func() Command { return new(SessionSave) },
	KindSessionEnd:           func() Command { return new(SessionEnd) },
	KindRetainedDelete:       func() Command { return new(RetainedDelete) },
	KindCapacity:             func() Command { return new(Capacity) },
	KindSetClockOffset:       func() Command { return new(SetClockOffset) },
	KindForget:               func() Command { return new(Forget) },
}
