package vhost

import (
	"warren/fsm/command"
	"warren/fsm/meter"
	"warren/fsm/queue"
)

// actOnMessage deletes or retries one message.
func (v *VHost) actOnMessage(epoch uint64, c *command.MessageAction, r *command.Result) *command.Error {
	q, err := v.findQueue(epoch, 0, c.Queue)
	if err != nil {
		return err
	}
	if q.IsStream() {
		return errIsStream("delete or retry a message of", v.Name, c.Queue)
	}
	v.Meter.Charge(meter.Message, 1)
	state, dying := q.StateOf(c.Sequence)
	switch {
	case q.ID != c.QueueID || state == 0:
		return refuseMessage(command.NotFound, c, "does not exist: it was consumed, moved or deleted, or it expired")
	case v.Store.KeepAll: // this replica may have another message under the sequence
		return nil
	case state == queue.IsUnacked:
		return refuseMessage(command.PreconditionFailed, c, "is unacknowledged: wait for its consumer, or close the consumer's connection")
	case !c.Retry:
		q.DeleteMessage(c.Sequence)
		return nil
	case dying:
		return refuseMessage(command.PreconditionFailed, c, "waits to be dead-lettered: check the dead-letter exchange and its queues")
	case state == queue.IsDelayed:
		q.RetryNow(c.Sequence)
		r.Name = c.Queue
		return nil
	case state == queue.IsParked: // it joins the end of the queue, with a new delivery count and TTL
		return v.moveOne(q, c, &command.Move{Parked: true, Most: 1, Target: c.Queue}, r)
	case c.Target == "" || c.Target == c.Queue:
		return refuseMessage(command.PreconditionFailed, c, "cannot be retried: it is already ready, and is not a dead letter from another queue")
	}
	if _, err := v.findQueue(epoch, 0, c.Target); err != nil {
		return err
	}
	return v.moveOne(q, c, &command.Move{To: command.ToLastDeath, Most: 1, Target: c.Target}, r)
}

// moveOne applies a move to the message of c alone.
func (v *VHost) moveOne(q *queue.Queue, c *command.MessageAction, m *command.Move, r *command.Result) *command.Error {
	w := mover{v, m, q, new(command.Result)}
	q.Visit(c.Sequence, v.Meter, w.step)
	switch {
	case w.r.Rejected:
		return refuseMessage(command.PreconditionFailed, c, "was not retried: queue '"+m.Target+"' or the vhost is full")
	case w.r.Messages == 0:
		return refuseMessage(command.PreconditionFailed, c, "was not retried: queue '"+m.Target+"' holds a duplicate, or the message did not die there")
	}
	r.Name = m.Target
	return nil
}

func refuseMessage(code uint16, c *command.MessageAction, why string) *command.Error {
	return command.Refuse(code, "message %d-%d of %s %s", c.QueueID, c.Sequence, queueText(c.VHost, c.Queue), why)
}
