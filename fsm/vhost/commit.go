package vhost

import (
	"warren/fsm/command"
	"warren/fsm/meter"
	"warren/fsm/queue"
	"warren/fsm/quota"
)

// commit is tx.commit. It plans all commands of the transaction before it carries out any. No
// command of a transaction changes where another one goes, or whether it is refused. An error means
// that the log entry is damaged.
func (v *VHost) commit(epoch uint64, c *command.Commit, r *command.Result) error {
	t := transaction{planner: v.planner(nil), epoch: epoch}
	t.several = true
	t.grow(c.Commands)
	refused, err := t.planAll(c.Commands)
	if !t.finish() && refused == nil {
		refused = v.tooCostly("the transaction")
	}
	if refused == nil && err == nil {
		t.total.Index += t.index
		if short := v.admit(t.total); short != quota.None {
			refused = command.RefuseLimit(command.PreconditionFailed, "the messages of the transaction do not fit: %s", v.Account.Describe(short))
		}
	}
	if refused != nil || err != nil {
		r.Err = refused
		return err
	}
	for rest := c.Commands; len(rest) > 0; {
		kind, payload, next, _ := command.Next(rest)
		rest = next
		if err := t.apply(kind, payload, r); err != nil {
			return err
		}
	}
	return nil
}

// A transaction holds the plans of a commit.
type transaction struct {
	planner
	epoch uint64
	plans []plan // of its publishes, in order

	total quota.Load

	loads  map[*queue.Queue]load // what it puts in queues that reject messages when they are full
	values map[cachedValue]bool  // that exchanges will know by the transaction itself
}

type load struct {
	messages int
	bytes    uint64
}

type cachedValue struct {
	cache  *queue.Dedup
	digest queue.Digest
}

// partCost is the cost of a command within a transaction: it is decoded twice, and has a plan.
const partCost = 3 * meter.Step

// grow makes room for the plans of as many publishes as can fit the limit.
func (t *transaction) grow(commands []byte) {
	n := 0
	for left := t.work.Left(); len(commands) > 0 && left > 0; left -= partCost + meter.Copy {
		kind, _, rest, err := command.Next(commands)
		if err != nil {
			break
		}
		if commands = rest; kind == command.KindPublish {
			n++
		}
	}
	t.plans, t.queues = make([]plan, 0, n), make([]*queue.Queue, 0, n)
}

// planAll plans commands until the meter is spent, and returns the first refusal.
func (t *transaction) planAll(rest []byte) (refused *command.Error, err error) {
	for len(rest) > 0 && refused == nil && !t.work.Spent() {
		kind, payload, next, err := command.Next(rest)
		if err != nil {
			return nil, err
		}
		rest = next
		t.work.Charge(partCost, 1)
		switch kind {
		case command.KindPublish:
			if err = command.Decode(payload, &t.Shared.publish); err == nil {
				refused = t.planPublish(&t.Shared.publish)
			}
		case command.KindSettle:
			if err = command.Decode(payload, &t.settle); err == nil {
				refused = t.planSettle(&t.settle)
			}
		default:
			refused = command.Refuse(command.CommandInvalid, "a command of kind %d within a transaction", kind)
		}
		if err != nil {
			return nil, err
		}
	}
	return refused, nil
}

// planPublish plans a publish. It goes to the vhost of the commit, whatever vhost it names.
func (t *transaction) planPublish(c *command.Publish) *command.Error {
	to, err := t.publish(t.epoch, c)
	if err != nil {
		return err
	}
	t.plans = append(t.plans, to)
	t.addLoad(c, &to)
	if t.Store.Rejecting() && len(to.queues) > 0 && !t.work.Spent() && !t.duplicate(c) {
		return t.checkRoom(&to, len(c.Body))
	}
	return nil
}

// addLoad adds the copies of a publish to the total.
func (t *transaction) addLoad(c *command.Publish, to *plan) {
	m := t.published(c)
	l := copies(&m, len(to.queues)+len(to.recent)+hiddenCopies(c, to))
	l.Index = int64(len(to.recent)+hiddenCopies(c, to)) * quota.Entry
	for _, q := range to.queues {
		l.Index += q.IndexShare(&m)
	}
	t.total.Add(l)
}

// duplicate reports whether the exchange will drop a message as a duplicate.
func (t *transaction) duplicate(c *command.Publish) bool {
	var k dedupKey
	cache := t.caches.of(c.Exchange)
	if cache == nil || !k.read(c.Properties) {
		return false
	}
	value := cachedValue{cache, k.digest}
	if t.values[value] || cache.Knows(k.digest, t.Now) {
		return true
	}
	if t.values == nil {
		t.values = make(map[cachedValue]bool)
	}
	t.values[value] = true
	return false
}

// checkRoom refuses a transaction if a queue would reject a message because it is full. RabbitMQ
// answers with the same error, but carries out the rest. Settles of the transaction do not count:
// they make no room, and take none.
func (t *transaction) checkRoom(to *plan, size int) *command.Error {
	for _, q := range to.queues {
		if q.Settings().Overflow == queue.DropHead {
			continue
		}
		t.work.Charge(2*meter.Step, 1)
		l := t.loads[q]
		if q.RejectsPublish(size, l.messages, l.bytes) {
			return command.Refuse(command.PreconditionFailed, "partial tx completion")
		}
		if t.loads == nil {
			t.loads = make(map[*queue.Queue]load)
		}
		t.loads[q] = load{l.messages + 1, l.bytes + uint64(size)}
	}
	return nil
}

// planSettle refuses to settle a revoked delivery.
func (t *transaction) planSettle(c *command.Settle) *command.Error {
	ch := t.Channel(command.Owner{Epoch: t.epoch, Channel: c.Channel})
	if ch == nil {
		return nil
	}
	if ch.Revoked(c.From, c.To) {
		return command.Refuse(command.PreconditionFailed,
			"delivery acknowledgement on channel %d timed out: the transaction settles a delivery that was taken back", c.Number)
	}
	t.reserve(2*meter.Copy, 1) // a job settles the range
	return nil
}

// apply carries out one command of the transaction.
func (t *transaction) apply(kind command.Kind, payload []byte, r *command.Result) error {
	if kind == command.KindSettle {
		if err := command.Decode(payload, &t.settle); err != nil {
			return err
		}
		t.Settle(t.epoch, &t.settle)
		return nil
	}
	c := &t.Shared.publish
	if err := command.Decode(payload, c); err != nil {
		return err
	}
	if !t.enqueue(c, &t.plans[0], r, true) && c.Mandatory {
		r.Returned = append(r.Returned, returned(c))
	}
	t.plans = t.plans[1:]
	return nil
}
