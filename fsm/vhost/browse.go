package vhost

import "warren/fsm/queue"

// Browse returns a window on messages of a queue: see queue.Queue.Browse. It returns nil if the
// queue does not exist.
func (v *VHost) Browse(name string, from uint64, states queue.State, most int) *queue.Window {
	if q := v.queues[name]; q != nil {
		return q.Browse(from, states, most)
	}
	return nil
}

// BrowseBackward is Browse for queue.Queue.BrowseBackward.
func (v *VHost) BrowseBackward(name string, before uint64, states queue.State, most int) *queue.Window {
	if q := v.queues[name]; q != nil {
		return q.BrowseBackward(before, states, most)
	}
	return nil
}

// CountFrom returns the number of messages of a queue from a sequence on.
func (v *VHost) CountFrom(name string, from uint64) int {
	if q := v.queues[name]; q != nil {
		return q.CountFrom(from)
	}
	return 0
}
