package nodes

import (
	"slices"

	"warren/cluster/events"
	"warren/node/management/request"
)

// clusterEvents lists the history of the cluster, the newest event first. RabbitMQ has no such
// resource.
func (c *call) clusterEvents() error {
	return request.Source[events.Event]{All: slices.Values(c.Node.Events(c.R.Context())), Build: request.EachOf(eventObject)}.List(c.Call)
}

func eventObject(e events.Event) object {
	o := object{
		"timestamp": e.Time, "kind": string(e.Kind), "severity": e.Severity(), "text": e.Text(),
		"node": e.Node, "node_id": e.NodeID, "seen_by": request.NonNil(e.SeenBy),
	}
	if e.Term != 0 {
		o["term"] = e.Term
	}
	if e.Previous != "" {
		o["previous_leader"] = e.Previous
	}
	if e.Millis != 0 {
		o["duration_ms"] = e.Millis
	}
	if e.Detail != "" {
		o["detail"] = e.Detail
	}
	return o
}
