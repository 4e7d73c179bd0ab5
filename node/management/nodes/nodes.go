// Package nodes serves what concerns the cluster and its nodes: their state and health, and what an
// operator does with them.
package nodes

import (
	"context"
	"io"
	"slices"
	"sync/atomic"

	"warren/cluster/events"
	"warren/node/management/clients"
	"warren/node/management/request"
	"warren/node/management/statistics"
	"warren/node/status"
)

// Node is what the package needs of the node. Nodes are given by id or name. The errors are those
// of status.
type Node interface {
	clients.Node
	// CaughtUp reports whether the node has caught up with the cluster; see request.Node.
	CaughtUp() bool
	// NodeStats returns the nodes' own numbers by id. Nodes that don't answer are missing.
	NodeStats(ctx context.Context) map[string]status.Node
	// Events returns the history of the cluster, the newest event first.
	Events(ctx context.Context) []events.Event
	// OpenConnections returns how many AMQP connections this node has.
	OpenConnections() int
	// State returns checksums of the node's replica.
	State() (status.Checksums, error)
	// Attempts returns the logins on a node, by protocol or by source.
	Attempts(ctx context.Context, nodeID string, bySource bool) ([]status.Attempts, error)
	// ResetAttempts resets a node's count of logins.
	ResetAttempts(ctx context.Context, nodeID string) error
	// Forget removes a node from the cluster for good.
	Forget(ctx context.Context, node string) error
	// Transfer makes another node the leader. If to is empty, it chooses one.
	Transfer(ctx context.Context, to string) error
	// Drain takes a node out of service and returns how many connections it closed. With force, it
	// does so even if the other nodes lose quorum.
	Drain(ctx context.Context, node string, force bool) (closed int, err error)
	// Revive puts a drained node back into service.
	Revive(ctx context.Context, node string) error
	// Reload has a node read its settings and certificates again.
	Reload(ctx context.Context, node string) (status.Reloaded, error)
	// SetLogLevel sets the level of a node's log: debug, info, warn or error.
	SetLogLevel(ctx context.Context, node, level string) error
	// ResetTime aligns the cluster's time with the clocks of a majority.
	ResetTime(ctx context.Context) (status.TimeReset, error)
	// Backup returns an image of the whole cluster with everything confirmed before the call, and
	// its size in bytes. The caller closes it. Only one can be open on a node.
	Backup(ctx context.Context) (file io.ReadCloser, size int64, err error)
}

// Config is what New needs.
type Config struct {
	Node       Node
	Stats      *statistics.Sampler
	Version    string // of the server
	Name       string // of this node
	Listeners  []status.Listener
	TargetSize func() int // how many nodes the cluster is to have; 0: not known
	// Stop ends the process in order, some time after it has returned; nil: HTTP cannot stop it.
	Stop func()
	// Certificates returns those of the listeners with TLS; nil: there are none.
	Certificates func() []status.Certificates
}

// Nodes serves the resources.
type Nodes struct {
	Config
	tuned atomic.Pointer[tuning]
}

// tuning is what may change while the server runs.
type tuning struct {
	connectionMax int // AMQP connections of this node; 0: no limit
	settings      map[string]string
}

// New returns the resources of a node.
func New(cfg Config) *Nodes { return &Nodes{Config: cfg} }

// Tune sets the limit of AMQP connections of this node (0: none), and the settings in force by
// name, without secrets.
func (s *Nodes) Tune(connectionMax int, settings map[string]string) {
	s.tuned.Store(&tuning{connectionMax, settings})
}

type call struct {
	*request.Call
	*Nodes
}

type (
	object   = request.Object
	handlers = request.Handlers[*call]
)

// Routes returns the resources.
func (s *Nodes) Routes() []request.Route {
	h := handlers(func(c *request.Call) *call { return &call{c, s} })
	return slices.Concat(
		overviewRoutes(h), nodeRoutes(h), healthRoutes(h), aboutRoutes(h), loginRoutes(h), backupRoutes(h),
		maintenanceRoutes(h), reloadRoutes(h), timeRoutes(h))
}
