package fsm_test

import (
	"testing"

	"warren/fsm/command"
)

// TestWillOfLostNode has a client reconnect under a new identifier before its old connection ends.
// The old will must not replace the retained message that announces the client.
func TestWillOfLostNode(t *testing.T) {
	will := func(topic, body string) []byte {
		p := publishing("wills", 0)
		p.Retained, p.Body = []byte(topic), []byte(body)
		return p.Append(nil)
	}
	offline := will("state", "offline")
	for name, c := range map[string]struct {
		old, successor []byte
		node           string // what happens to it
		wills          int
	}{
		"same will":     {offline, offline, "lost", 0},
		"node stops":    {offline, offline, "stops", 0},
		"other topic":   {offline, will("other", "offline"), "lost", 1},
		"other payload": {offline, will("state", "gone"), "lost", 1},
		"not retained":  {will("", "offline"), will("", "offline"), "lost", 1},
		"client lost":   {offline, offline, "", 1},
	} {
		f := newFeed(t)
		f.declare("wills")
		f.do(&command.SessionOpen{VHost: "/", Client: "old", Conn: 1, Will: c.old})
		first := f.epoch
		if c.node == "lost" {
			f.apply(command.AppendToBatch(command.NewBatch(nil, 0, 0), &command.EpochOpen{Node: "m", Name: "m", Nonce: 2}))
			f.epoch, f.lastBatch = f.index, 0
		}
		f.do(&command.SessionOpen{VHost: "/", Client: "new", Conn: 2, Will: c.successor})
		if c.node == "lost" {
			f.apply(command.AppendToBatch(command.NewBatch(nil, 0, 0), &command.EpochRemove{Epoch: first}))
		} else {
			f.do(&command.SessionClose{Conn: 1, Will: true, NodeLost: c.node == "stops"})
		}
		f.at(f.m.Now() + 1)
		before := f.published("/", "wills")
		f.do(&command.ConnectionClose{Conn: 2})
		f.at(f.m.Now() + 1)
		if after := f.published("/", "wills"); before != c.wills || after != before+1 {
			t.Errorf("%s: %d wills, want %d; %d after the successor has left", name, before, c.wills, after)
		}
	}
}
