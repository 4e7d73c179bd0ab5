package request

import (
	"runtime"
	"slices"

	"warren/fsm"
	"warren/fsm/command"
)

// A MessageQuery selects messages of a queue or stream.
type MessageQuery struct {
	Queue  Entity
	From   uint64 // sequence or offset
	States fsm.MessageState
	Most   int                         // messages to examine
	Match  func(*command.Message) bool // nil: all
	// Backward reads a stream from newer to older messages. From and Messages.Next are then one above
	// the offset to begin at.
	Backward bool
}

// Messages are the result of one ReadMessages.
type Messages struct {
	QueueID uint64
	List    []fsm.BrowsedMessage
	Next    uint64 // where to continue; 0 at the end
}

// ReadMessages examines about a megabyte of messages at most. It reads the disk and matches outside
// the machine's lock. Searches take turns, and together use at most half of the cores.
func (c *Call) ReadMessages(q *MessageQuery) (found Messages, err error) {
	if q.Match != nil {
		if err := c.router.searches.acquire(c.R.Context(), c.held.client, 1, false); err != nil {
			return found, err
		}
		defer runtime.Gosched() // else clients wait for the scheduler's 10 ms
		defer c.router.searches.release(c.held.client, 1)
	}
	browse := (*fsm.Machine).Browse
	if q.Backward {
		browse = (*fsm.Machine).BrowseBackward
	}
	found, err = c.ReadWindow(func(m *fsm.Machine) *fsm.BrowseWindow {
		return browse(m, q.Queue.VHost, q.Queue.Name, q.From, q.States, q.Most)
	})
	if found.QueueID == 0 {
		return found, ErrNotFound
	}
	if q.Match != nil {
		found.List = slices.DeleteFunc(found.List, func(b fsm.BrowsedMessage) bool { return !q.Match(b.Message) })
	}
	return found, err
}

// ReadWindow opens a window in a view, and reads it outside. Without a window, the result is zero.
func (c *Call) ReadWindow(open func(*fsm.Machine) *fsm.BrowseWindow) (found Messages, err error) {
	for range 3 { // a snapshot may remove a record before it is read
		var w *fsm.BrowseWindow
		if c.View(func(m *fsm.Machine) { w = open(m) }); w == nil {
			return Messages{}, nil
		}
		found.QueueID = w.QueueID
		if found.List, found.Next, err = w.Read(); err == nil {
			break
		}
	}
	return found, err
}
