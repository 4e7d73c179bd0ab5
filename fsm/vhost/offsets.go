package vhost

import (
	"warren/fsm/command"
	"warren/fsm/limit"
	"warren/fsm/queue"
)

// findStream returns a stream, or the refusal.
func (v *VHost) findStream(name string) (*queue.Queue, *command.Error) {
	switch q := v.queues[name]; {
	case q == nil:
		return nil, command.Refuse(command.NotFound, "no %s", queueText(v.Name, name))
	case !q.IsStream():
		return nil, command.Refuse(command.PreconditionFailed, "%s is not a stream", queueText(v.Name, name))
	default:
		return q, nil
	}
}

func (v *VHost) storeOffset(c *command.OffsetStore) *command.Error {
	q, err := v.findStream(c.Stream)
	if err != nil {
		return err
	}
	if c.Name == "" || len(c.Name) > command.MaxOffsetName {
		return command.Refuse(command.PreconditionFailed, "the name of a stored offset must have 1 to %d bytes", command.MaxOffsetName)
	}
	old := q.StoredOffset(c.Name)
	if c.StreamID != 0 && c.StreamID != q.ID || c.IfMissing && old != nil || c.IfEqual && (old == nil || old.Offset != c.Previous) {
		return command.Refuse(command.ResourceLocked, "stored offset '%s' of %s has changed", c.Name, queueText(v.Name, c.Stream))
	}
	if old == nil {
		if int64(q.StoredOffsets()) >= v.Limits[limit.StoredOffsets] {
			return v.Limits.Exceeded(limit.StoredOffsets, queueText(v.Name, c.Stream))
		}
		if err := v.Account.AdmitTopology(queue.OffsetMemory(c.Name), "stored offset", c.Name); err != nil {
			return err
		}
	}
	q.StoreOffset(c.Name, c.Offset)
	return nil
}

func (v *VHost) deleteOffset(c *command.OffsetDelete) *command.Error {
	q, err := v.findStream(c.Stream)
	if err == nil && !q.DeleteOffset(c.Name) {
		return command.Refuse(command.NotFound, "no stored offset '%.255s' of %s", c.Name, queueText(v.Name, c.Stream))
	}
	return err
}

// StoredOffset returns a stored offset of a stream; false if either does not exist.
func (v *VHost) StoredOffset(stream, name string) (queue.StoredOffset, bool) {
	if some := v.StoredOffsets(stream, name, 1); len(some) == 1 && some[0].Name == name {
		return some[0], true
	}
	return queue.StoredOffset{}, false
}

// StoredOffsets returns up to count stored offsets of a stream by name, starting at a name that need
// not exist.
func (v *VHost) StoredOffsets(stream, from string, count int) (some []queue.StoredOffset) {
	q := v.queues[stream]
	if q == nil || !q.IsStream() {
		return nil
	}
	for o := range q.StoredOffsetsFrom(from) {
		if len(some) == count {
			break
		}
		some = append(some, *o)
	}
	return some
}
