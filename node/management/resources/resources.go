// Package resources serves what the state machine holds: vhosts, users, permissions, exchanges,
// queues, bindings, policies and parameters, one by one and as definitions. Reads use the node's
// own replica. Writes propose the same commands as AMQP methods, with the same rules and errors.
package resources

import (
	"context"
	"slices"

	"warren/node/management/clients"
	"warren/node/management/request"
	"warren/node/management/statistics"
	"warren/node/status"
)

// Node is what the package needs of the node.
type Node interface {
	clients.Node
	// Shovels describes the shovels that run, in any order. Nodes that don't answer are left out.
	Shovels(ctx context.Context) []status.Shovel
	// RestartShovel reconnects a running shovel.
	RestartShovel(ctx context.Context, vhost, name string) error
	// NodeStats returns the nodes' own numbers by id. Nodes that don't answer are missing.
	NodeStats(ctx context.Context) map[string]status.Node
}

// Resources serves them.
type Resources struct {
	node  Node
	stats *statistics.Sampler
}

// New returns the resources of a node.
func New(node Node, stats *statistics.Sampler) *Resources { return &Resources{node, stats} }

type call struct {
	*request.Call
	*Resources
	clients *clients.Call
}

type (
	object   = request.Object
	handlers = request.Handlers[*call]
)

func (s *Resources) call(c *request.Call) *call { return &call{c, s, clients.NewCall(c, s.node)} }

// Routes returns the resources.
func (s *Resources) Routes() []request.Route {
	h := handlers(s.call)
	return slices.Concat(
		vHostRoutes(h), limitRoutes(h), userRoutes(h), permissionRoutes(h), topicPermissionRoutes(h),
		exchangeRoutes(h), queueRoutes(h), offsetRoutes(h), quorumRoutes(h), bindingRoutes(h),
		policyRoutes(h), parameterRoutes(h), shovelRoutes(h), definitionRoutes(h))
}
