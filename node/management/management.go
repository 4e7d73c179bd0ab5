// Package management serves HTTP: RabbitMQ's management API below /api
// (https://www.rabbitmq.com/docs/http-api-reference), metrics, /health without a login, and at /
// the UI, whose files are in ui. Every node answers for the whole cluster.
package management

import (
	"context"
	"log/slog"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"warren/node/management/clients"
	"warren/node/management/messages"
	"warren/node/management/metrics"
	"warren/node/management/mqtt"
	"warren/node/management/nodes"
	"warren/node/management/request"
	"warren/node/management/resources"
	"warren/node/management/statistics"
	"warren/node/status"
)

// Broker is what the API needs of the node.
type Broker interface {
	request.Node
	clients.Node
	resources.Node
	nodes.Node
	statistics.Node
	metrics.Node
}

// Config is what New needs.
type Config struct {
	Broker    Broker
	Access    request.Access
	Version   string            // of the server
	Node      string            // name of this node
	Listeners []status.Listener // the ports that this node listens on
	Logger    *slog.Logger      // default: slog.Default()

	MaxMessageSize int        // largest published payload in bytes; 0: no limit
	MQTTExchange   string     // to which MQTT clients publish
	ConnectionMax  int        // AMQP connections of this node; 0: no limit
	PerObject      bool       // Server.Metrics serves /metrics/per-object at /metrics too
	TargetSize     func() int // how many nodes the cluster is to have; 0: not known
	// Settings are those in force, by name, without secrets.
	Settings map[string]string
	// Stop ends the process in order, some time after it has returned; nil: HTTP cannot stop it.
	Stop func()
	// Metrics are further ones for Prometheus, of the node.
	Metrics []prometheus.Collector
	// CommitLatency returns how long the last log entry of the node took; nil: not known.
	CommitLatency func() time.Duration
	// Certificates returns those of the listeners with TLS; nil: there are none.
	Certificates func() []status.Certificates
}

// A Server serves all that a node has over HTTP, and keeps its statistics.
type Server struct {
	http.Handler
	router    *request.Router
	resources *resources.Resources
	nodes     *nodes.Nodes
	stats     *statistics.Sampler
	metrics   map[string]func(*request.Call) error // by path
	perObject bool
}

// New returns a server.
func New(cfg Config) *Server {
	if cfg.Logger == nil {
		cfg.Logger = slog.Default()
	}
	stats := statistics.New(cfg.Broker)
	s := &Server{
		router:    request.NewRouter(cfg.Broker, cfg.Access, cfg.Logger),
		resources: resources.New(cfg.Broker, stats),
		nodes: nodes.New(nodes.Config{
			Node: cfg.Broker, Stats: stats, Version: cfg.Version, Name: cfg.Node, Listeners: cfg.Listeners,
			TargetSize: cfg.TargetSize, Stop: cfg.Stop, Certificates: cfg.Certificates,
		}),
		stats:     stats,
		perObject: cfg.PerObject,
		metrics: metrics.Handlers(metrics.Config{
			Node: cfg.Broker, Stats: stats, Version: cfg.Version, Others: cfg.Metrics,
			CommitLatency: cfg.CommitLatency,
		}),
	}
	s.Tune(cfg.ConnectionMax, cfg.Settings)
	s.router.Add(s.resources.Routes()...)
	s.router.Add(s.nodes.Routes()...)
	s.router.Add(clients.Routes(cfg.Broker)...)
	s.router.Add(messages.Routes(cfg.MaxMessageSize)...)
	s.router.Add(mqtt.Routes(cfg.Broker, cfg.MQTTExchange)...)
	s.router.Add(descriptionRoute())

	mux := http.NewServeMux()
	mux.Handle("/api/", s.router)
	mux.HandleFunc(profilesPath, s.serveProfiles)
	mux.HandleFunc("GET /health", func(w http.ResponseWriter, r *http.Request) { nodes.ServeHealth(s.router.Call(w, r)) })
	mux.HandleFunc("GET /{$}", serveIndex)
	mux.HandleFunc("GET "+uiPath, serveFile)
	for path, serve := range s.metrics {
		if path == "/metrics/per-object" || path == "/metrics/detailed" { // they name queues and clients
			serve = forMonitors(serve)
		}
		mux.HandleFunc("GET "+path, s.handler(serve))
	}
	s.Handler = mux
	return s
}

// forMonitors serves requests after a login and a check of rights.
func forMonitors(serve func(*request.Call) error) func(*request.Call) error {
	return func(c *request.Call) error {
		if err := c.Login(); err != nil {
			return err
		}
		if err := c.NeedMonitor(); err != nil {
			return err
		}
		return serve(c)
	}
}

func (s *Server) handler(serve func(*request.Call) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) { s.router.Serve(w, r, serve) }
}

// Run keeps statistics until ctx ends. Without it there are no rates.
func (s *Server) Run(ctx context.Context) { s.stats.Run(ctx) }

// History answers for this node what a node asks with Broker.History.
func (s *Server) History(q statistics.Query) statistics.Answer { return s.stats.History(q) }

// Tune changes what Config said of the settings.
func (s *Server) Tune(connectionMax int, settings map[string]string) {
	s.nodes.Tune(connectionMax, settings)
}

// Import declares what a file of definitions holds, as POST /api/definitions does. It waits for a
// quorum as long as ctx allows.
func (s *Server) Import(ctx context.Context, file []byte) error {
	return s.resources.Import(ctx, s.router, file)
}

// Operator serves the same resources to the operator of the machine, who needs no password and has
// all rights. Only the node's own user may reach it.
func (s *Server) Operator() http.Handler { return request.AsOperator(s) }

// Metrics serves the metrics to everybody who reaches it.
func (s *Server) Metrics() http.Handler {
	mux := http.NewServeMux()
	for path, serve := range s.metrics {
		if path == "/metrics" && s.perObject {
			serve = s.metrics["/metrics/per-object"]
		}
		mux.HandleFunc("GET "+path, s.handler(serve))
	}
	return mux
}
