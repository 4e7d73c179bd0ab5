// Package clients serves the resources of AMQP clients: connections, channels and consumers. Nodes
// know only their own connections, so most requests ask other nodes.
package clients

import (
	"context"
	"slices"

	"warren/node/management/request"
	"warren/node/status"
)

// Node is what the package needs of the node.
type Node interface {
	// ConnectionRefs lists the connections of the whole cluster, in any order, or those of one
	// name or one user.
	ConnectionRefs(ctx context.Context, name, user string) ([]status.ConnectionRef, error)
	// RefsOf lists some connections in any order, without closed ones.
	RefsOf(ctx context.Context, keys []status.ConnectionKey) ([]status.ConnectionRef, error)
	// Connections describes some connections in any order, without closed ones, each with the listed
	// channels only.
	Connections(ctx context.Context, channels map[status.ConnectionKey][]uint16) ([]status.Connection, error)
	// StreamPositions returns how far consumers have read their streams, by node id. Nodes that do
	// not answer are missing.
	StreamPositions(ctx context.Context, q status.PositionQuery) map[string]status.Positions
	// CloseConnection closes the connection of that name, on whichever node it is, with AMQP's 320
	// and the reason. It returns false if there is none.
	CloseConnection(ctx context.Context, name, reason string) (bool, error)
	// CloseUserConnections closes all connections of a user in the same way.
	CloseUserConnections(ctx context.Context, user, reason string) error
}

// A Call is a request that can ask for clients.
type Call struct {
	*request.Call
	node Node
	lags *request.Lags
}

// NewCall adds clients to a request.
func NewCall(c *request.Call, node Node) *Call { return &Call{c, node, c.Viewer().Lags()} }

type (
	object   = request.Object
	handlers = request.Handlers[*Call]
)

// Routes returns the resources.
func Routes(node Node) []request.Route {
	h := handlers(func(c *request.Call) *Call { return NewCall(c, node) })
	return slices.Concat(connectionRoutes(h), channelRoutes(h), consumerRoutes(h))
}
