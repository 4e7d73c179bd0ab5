package vhost

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"warren/fsm/command"
	"warren/fsm/internal/shrink"
	"warren/fsm/internal/sorted"
	"warren/fsm/policy"
	"warren/fsm/queue"
	"warren/fsm/topology"
	"warren/protocol/wire"
)

func (v *VHost) declareQueue(epoch uint64, c *command.QueueDeclare, r *command.Result) *command.Error {
	c.Name = topology.StripNewlines(c.Name)
	q, err := v.findDeclared(epoch, c)
	if err != nil {
		return err
	}
	if q == nil {
		if q, err = v.createQueue(epoch, c); err != nil {
			return err
		}
	} else {
		q.Use()
	}
	v.Seen.Declared++
	r.Name = c.Name
	r.Messages = uint32(q.Ready())
	r.Consumers = uint32(q.Consumers())
	return nil
}

// findDeclared returns the queue that a declare names, or nil if it must be created.
func (v *VHost) findDeclared(epoch uint64, c *command.QueueDeclare) (*queue.Queue, *command.Error) {
	if c.Passive {
		return v.findQueue(epoch, c.Conn, c.Name)
	}
	// RabbitMQ checks the name even when the queue exists.
	if strings.HasPrefix(c.Name, "amq.") && !c.Generated {
		return nil, command.Refuse(command.AccessRefused, "queue name '%s' contains reserved prefix 'amq.*'", c.Name)
	}
	q := v.queues[c.Name]
	v.addDefaultType(c)
	if q == nil {
		return nil, nil
	}
	return q, checkEquivalent(q, epoch, c)
}

// findQueue returns a queue that the connection may use, or the refusal.
func (v *VHost) findQueue(epoch, conn uint64, name string) (*queue.Queue, *command.Error) {
	q := v.queues[name]
	if q == nil {
		return nil, command.Refuse(command.NotFound, "no %s", queueText(v.Name, name))
	}
	if locked(q, epoch, conn) {
		return nil, errLocked(v.Name, name)
	}
	return q, nil
}

// queueText names a queue as RabbitMQ does in its error texts.
func queueText(vhost, name string) string {
	return fmt.Sprintf("queue '%s' in vhost '%s'", name, vhost)
}

func errLocked(vhost, name string) *command.Error {
	return command.Refuse(command.ResourceLocked, "cannot obtain exclusive access to locked %s. It could be originally "+
		"declared on another connection or the exclusive property value does not match that of the "+
		"original declaration.", queueText(vhost, name))
}

// checkEquivalent refuses a declaration that differs from the existing queue.
func checkEquivalent(q *queue.Queue, epoch uint64, c *command.QueueDeclare) *command.Error {
	if q.Spec.Exclusive != c.Exclusive || locked(q, epoch, c.Conn) {
		return errLocked(c.VHost, c.Name)
	}
	if q.Spec.Durable != c.Durable {
		return errInequivalent(c, "durable", quoteBool(c.Durable), quoteBool(q.Spec.Durable))
	}
	if q.Spec.AutoDelete != c.AutoDelete {
		return errInequivalent(c, "auto_delete", quoteBool(c.AutoDelete), quoteBool(q.Spec.AutoDelete))
	}
	return checkSameArguments(&q.Spec, c)
}

func (v *VHost) createQueue(epoch uint64, c *command.QueueDeclare) (*queue.Queue, *command.Error) {
	if c.Name == "" { // it had only line breaks; no request or file could name the queue
		return nil, command.Refuse(command.PreconditionFailed, "cannot declare a queue without a name")
	}
	if v.MaxQueues >= 0 && int64(len(v.queues)) >= v.MaxQueues {
		return nil, command.RefuseLimit(command.PreconditionFailed,
			"cannot declare queue '%s': queue limit in vhost '%s' (%d) is reached", c.Name, v.Name, v.MaxQueues)
	}
	if c.Name == queue.ParkingName { // from imported definitions, which must not change its kind
		return v.parking(), nil
	}
	if err := cmp.Or(v.Limits.CheckArguments(c.Args), checkNewQueue(c)); err != nil {
		return nil, err
	}
	if err := v.Account.AdmitTopology(queue.QueueMemory(c), "queue", c.Name); err != nil {
		return nil, err
	}
	applied, err := v.matchNew(declaredTarget(c))
	if err != nil {
		return nil, err
	}
	return v.addQueue(epoch, c, applied), nil
}

// addQueue creates a queue without any checks.
func (v *VHost) addQueue(epoch uint64, c *command.QueueDeclare, applied policy.Applied) *queue.Queue {
	applied.AckTimeout = v.AckTimeout
	v.Seen.Created++
	q := v.Store.NewQueue(v.nextID(), *c)
	q.CountIn(v.Account)
	q.Created, q.Applied = v.Index, applied
	v.dedupQueue(q)
	v.configure(q)
	v.queues[c.Name] = q
	v.ordered.Add(q)
	v.Topology.DeclareQueue(c.Name)
	v.yield(q)
	if c.Exclusive {
		q.Owner = command.Owner{Epoch: epoch, Channel: command.Channel{Conn: c.Conn}}
		v.Own(q)
		v.Topology.SetEpoch(c.Name, epoch)
	}
	v.queueCreated(q)
	return q
}

// yield passes a queue's argYields to the topology.
func (v *VHost) yield(q *queue.Queue) {
	value, _ := q.Spec.Args.Get(argYields)
	if other, ok := value.(string); ok {
		v.Topology.Yield(q.Spec.Name, other)
	}
}

// addDefaultType adds the vhost's queue type to the arguments of a declaration that names none and
// can be of that type. As in RabbitMQ, quorum queues and streams are durable and neither exclusive
// nor auto-delete.
func (v *VHost) addDefaultType(c *command.QueueDeclare) {
	const arg = "x-queue-type"
	if text(c.Args, arg) == "undefined" { // RabbitMQ's name for none, which its exports may contain
		c.Args = without(slices.Clone(c.Args), func(name string) bool { return name == arg })
	}
	kind := cmp.Or(v.DefaultType, v.ClusterQueueType)
	if kind == "" || kind != "classic" && (!c.Durable || c.Exclusive || c.AutoDelete) {
		return
	}
	if _, ok := c.Args.Get(arg); !ok {
		c.Args = append(slices.Clip(c.Args), wire.Field{Name: arg, Value: kind})
	}
}

// checkNewQueue refuses arguments that a queue cannot have.
func checkNewQueue(c *command.QueueDeclare) *command.Error {
	if err := checkArguments(c); err != nil {
		return err
	}
	if wantsDedup(c.Args) {
		return checkCache(c.Args, false)
	}
	return nil
}

// DropQueue starts to delete a queue.
func (v *VHost) DropQueue(q *queue.Queue) { v.Start(Job{Kind: DeleteQueue, Name: q.Spec.Name}) }

// advanceQueue continues to delete a queue, and reports whether it is gone. With
// announce, consumers are told and events are published.
func (v *VHost) advanceQueue(name string, announce bool) bool {
	q := v.queues[name]
	if q == nil {
		return true
	}
	// Bindings go first, so that the events of its consumers do not enter the queue.
	if !v.Topology.Isolate(name, false, v.Meter) || !v.endConsumers(q, announce) || !q.DiscardGets() {
		return false
	}
	if q.Dying() > 0 && !q.PurgeReady() { // Delete is fast only for chunks without dying messages
		return false
	}
	if q.Spec.Exclusive {
		v.Disown(q)
	}
	shrink.Delete(&v.queues, &v.queuesPeak, name)
	v.ordered.Delete(q)
	v.Topology.RemoveQueue(name)
	q.Delete()
	if !announce {
		q.Drop()
		return true
	}
	if q.Dying() > 0 {
		v.deleted = append(v.deleted, q)
		v.configure(q)
	}
	v.Seen.Deleted++
	v.happened("queue.deleted", "name", name, "vhost", v.Name)
	return true
}

// endConsumers ends the consumers of a queue and drops their deliveries, until the meter is spent. It
// reports whether none is left. The session of an MQTT client does not outlive the queue, so that the
// client learns that it must subscribe again.
func (v *VHost) endConsumers(q *queue.Queue, announce bool) bool {
	for c := q.OldestConsumer(); c != nil; c = q.OldestConsumer() {
		if v.Meter.Spent() {
			return false
		}
		live := !c.Gone()
		c.Cancel()
		if live && announce {
			v.EndSession(c.Channel.Owner)
			if !c.Channel.Away() {
				v.Effect(command.Effect{Kind: command.EffectCancel, To: c.Channel.Owner, Tag: c.Spec.Tag, Queue: q.Spec.Name})
			}
			v.consumerDeleted(c)
		}
		c.Discard()
	}
	return true
}

// DropQueueNamed deletes a queue unconditionally, and reports whether it existed. From then on
// auto-delete exchanges remain, because a publish to a missing one would fail its whole channel.
func (v *VHost) DropQueueNamed(name string) bool {
	q := v.queues[name]
	if q != nil {
		v.Topology.SuspendAutoDelete()
		v.DropQueue(q)
	}
	return q != nil
}

func (v *VHost) deleteQueue(epoch uint64, c *command.QueueDelete, r *command.Result) *command.Error {
	q, err := v.findQueue(epoch, c.Conn, c.Name)
	switch {
	case err != nil && err.Code == command.NotFound:
		return nil // as in RabbitMQ
	case err != nil:
		return err
	case c.IfUnused && q.Consumers() > 0:
		return command.Refuse(command.PreconditionFailed, "%s in use", queueText(v.Name, c.Name))
	case c.IfEmpty && q.Ready()+q.Delayed() > 0:
		return command.Refuse(command.PreconditionFailed, "%s not empty", queueText(v.Name, c.Name))
	}
	r.Messages = uint32(q.Ready())
	v.DropQueue(q)
	return nil
}

func (v *VHost) purgeQueue(epoch uint64, c *command.QueuePurge, r *command.Result) *command.Error {
	q, err := v.findQueue(epoch, c.Conn, c.Name)
	if err != nil {
		return err
	}
	if q.IsStream() {
		return errNotByStreams("queue.purge", v.Name, c.Name)
	}
	if !v.Store.KeepAll {
		n, ends := q.Purgeable()
		r.Messages = uint32(n)
		v.Start(Job{Kind: Purge, Name: c.Name, Numbers: ends})
	}
	return nil
}

// A queueSet holds queues by name, and by age.
type queueSet struct {
	sorted.Set[*queue.Queue]
	byAge sorted.Set[agedQueue]
}

type agedQueue struct {
	id uint64
	q  *queue.Queue
}

func (a agedQueue) Compare(b agedQueue) int { return cmp.Compare(a.id, b.id) }

func (s *queueSet) Add(q *queue.Queue) {
	s.Set.Add(q)
	s.byAge.Add(agedQueue{q.ID, q})
}

func (s *queueSet) Delete(q *queue.Queue) {
	s.Set.Delete(q)
	s.byAge.Delete(agedQueue{q.ID, q})
}

// oldestFirst returns the queues in the order of their declaration. That is mostly their order in
// memory, which makes a walk several times as fast as one by name.
func (s *queueSet) oldestFirst(count int) []*queue.Queue {
	all := make([]*queue.Queue, 0, count)
	for a := range s.byAge.All() {
		all = append(all, a.q)
	}
	return all
}

// byName returns a copy of the list of queues, sorted by name.
func (v *VHost) byName() []*queue.Queue { return v.ordered.Slice() }

// queuesFrom iterates over the queues by name, starting at a name that need not exist. The loop must
// not declare or delete queues.
func (v *VHost) queuesFrom(name string) func(yield func(*queue.Queue) bool) {
	return v.ordered.From(func(q *queue.Queue) bool { return q.Spec.Name < name })
}
