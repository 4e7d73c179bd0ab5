// Package events has the history of a cluster for operators: elections, lost nodes, maintenance and
// alarms. Each node keeps what it has seen in a Journal, and Merge joins the journals of all nodes.
// Events do not go through the Raft log, because the most important ones happen without a leader.
package events

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// Kind is the type of an event. The values are part of the HTTP API.
type Kind string

// Every node observes these kinds for itself.
const (
	Leader     Kind = "leader"      // Node leads in a new term
	NoLeader   Kind = "no_leader"   // Node has had no leader with a majority for some seconds
	LeaderBack Kind = "leader_back" // Node has its leader again, without an election
	Lost       Kind = "node_lost"
	Stopped    Kind = "node_stopped" // in place of Lost, after an orderly stop
	Returned   Kind = "node_returned"
	Joined     Kind = "node_joined"
	Removed    Kind = "node_removed"
)

// Only the affected node knows of these kinds.
const (
	Started      Kind = "node_started"
	Stopping     Kind = "node_stopping"
	Paused       Kind = "node_paused"
	Drained      Kind = "node_drained"
	Revived      Kind = "node_revived"
	AlarmRaised  Kind = "alarm_raised" // Detail is the resource
	AlarmCleared Kind = "alarm_cleared"
)

// An Event is something that happened to a node.
type Event struct {
	Time     int64    `json:"timestamp"` // milliseconds since the Unix epoch, on the observer's clock
	Kind     Kind     `json:"kind"`
	Node     string   `json:"node"` // its name
	NodeID   string   `json:"node_id"`
	Term     uint64   `json:"term,omitempty"`
	Previous string   `json:"previous_leader,omitempty"`
	Millis   int64    `json:"duration_ms,omitempty"` // of the outage that this event ends; 0 if unknown
	Detail   string   `json:"detail,omitempty"`
	SeenBy   []string `json:"seen_by"` // names of the observers
}

// Duration returns the length of the outage, rounded for people.
func (e Event) Duration() time.Duration {
	d := time.Duration(e.Millis) * time.Millisecond
	switch {
	case d >= time.Minute:
		return d.Round(time.Second)
	case d >= time.Second:
		return d.Round(100 * time.Millisecond)
	}
	return d
}

// Severity returns "warning" for an event that may need an operator, otherwise "info".
func (e Event) Severity() string {
	if slices.Contains([]Kind{NoLeader, Lost, Paused, AlarmRaised}, e.Kind) {
		return "warning"
	}
	return "info"
}

// Text describes the event in one line.
func (e Event) Text() string {
	after := func(format string) string {
		if e.Millis == 0 {
			return ""
		}
		return fmt.Sprintf(format, e.Duration())
	}
	var what string
	switch e.Kind {
	case Leader:
		what = "leads"
		if e.Previous != "" && e.Previous != e.Node {
			what = "took over from " + e.Previous
		}
		what += fmt.Sprintf(" in term %d", e.Term) + after(", after %v without a leader")
	case NoLeader:
		what = "has no leader"
	case LeaderBack:
		what = "has a leader again" + after(" after %v")
	case Lost:
		what = "is lost"
	case Stopped:
		what = "stopped"
	case Returned:
		what = "returned" + after(" after %v")
	case Joined:
		what = "joined the cluster"
	case Removed:
		what = "was removed from the cluster"
	case Started:
		what = "started"
	case Stopping:
		what = "is stopping"
	case Paused:
		what = "did not run" + after(" for %v")
	case Drained:
		what = "is drained"
	case Revived:
		what = "is back in service"
	case AlarmRaised:
		return fmt.Sprintf("%s raised a %s alarm: publishers are blocked", e.Node, e.Detail)
	case AlarmCleared:
		return fmt.Sprintf("%s cleared its %s alarm", e.Node, e.Detail)
	default: // from a newer version
		what = string(e.Kind)
	}
	if e.Detail != "" {
		what += ": " + e.Detail
	}
	return e.Node + " " + what
}

// sameMoment is how many milliseconds apart two nodes may report the same event.
const sameMoment = 10_000

// Merge joins journals into one history of at most Max events, the newest first. An event that
// several nodes saw appears once, with the time of the first report.
func Merge(journals ...[]Event) []Event {
	all := slices.Concat(journals...)
	slices.SortStableFunc(all, func(a, b Event) int { return cmp.Compare(a.Time, b.Time) })
	type key struct {
		kind Kind
		node string
		n    int64
	}
	merged, latest := []Event{}, make(map[key]int)
	for _, e := range all {
		k, unique := key{kind: e.Kind, node: e.NodeID}, true
		switch e.Kind {
		case Leader:
			k.n = int64(e.Term)
		case Joined, Removed: // an id never joins twice
		case Lost, Stopped, Returned:
			unique = false
		case AlarmRaised, AlarmCleared:
			k.node, k.n = e.NodeID+e.Detail, e.Time
		default: // the other nodes have exact copies
			k.n = e.Time
		}
		if i, ok := latest[k]; ok {
			first := &merged[i]
			near := e.Time-first.Time <= sameMoment
			known := slices.ContainsFunc(e.SeenBy, func(name string) bool { return slices.Contains(first.SeenBy, name) })
			if near && !known {
				first.SeenBy = slices.Sorted(slices.Values(slices.Concat(first.SeenBy, e.SeenBy)))
				first.Millis, first.Previous = cmp.Or(first.Millis, e.Millis), cmp.Or(first.Previous, e.Previous)
			}
			if unique || near && !known {
				continue
			}
		}
		latest[k] = len(merged)
		merged = append(merged, e)
	}
	slices.Reverse(merged)
	return merged[:min(len(merged), Max)]
}
