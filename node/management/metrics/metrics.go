// Package metrics serves what Prometheus scrapes, with the paths and names of RabbitMQ's plugin
// (https://www.rabbitmq.com/docs/prometheus). Only the leader reports what all nodes know, such as
// queues, so sums over all nodes are right.
package metrics

import (
	"bufio"
	"cmp"
	"compress/gzip"
	"context"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/expfmt"

	"warren/fsm"
	"warren/node/management/request"
	"warren/node/management/statistics"
	"warren/node/status"
)

// Node is what metrics need of the node.
type Node interface {
	View(f func(m *fsm.Machine))
	Cluster(ctx context.Context) status.Cluster
	LocalStats() status.Node
	// Counted returns the node's counters; see statistics.Node.
	Counted() map[string]uint64
	// CountedBy returns the counters of messages, consumers and publishers, by RabbitMQ's names of
	// protocols.
	CountedBy() map[string]map[string]uint64
	// LocalConnections describes the connections of this node, one at a time.
	LocalConnections(yield func(status.Connection) bool)
	// SlowestReaders returns the lowest position of this node's consumers in each stream.
	SlowestReaders() []status.SlowestReader
	// LocalAttempts returns the logins on this node, by protocol or by source.
	LocalAttempts(bySource bool) []status.Attempts
}

// Config is what the metrics are made of.
type Config struct {
	Node    Node
	Stats   *statistics.Sampler
	Version string                 // of the server
	Others  []prometheus.Collector // further metrics of the node
	// CommitLatency returns how long the last log entry of the node took; nil: not known.
	CommitLatency func() time.Duration
}

// Handlers returns what serves the metrics, by path:
//
//	/metrics                   sums: a few hundred series for any number of queues and clients
//	/metrics/per-object        with a series for each queue, connection and channel
//	/metrics/memory-breakdown  what the node uses its memory for
//	/metrics/detailed          the families, vhosts and queues of the query
func Handlers(cfg Config) map[string]func(*request.Call) error {
	m := &metrics{Config: cfg, others: prometheus.NewRegistry()}
	m.others.MustRegister(cfg.Others...)
	return map[string]func(*request.Call) error{
		"/metrics":                  m.serveSums,
		"/metrics/per-object":       m.servePerObject,
		"/metrics/detailed":         m.serveDetailed,
		"/metrics/memory-breakdown": m.serveMemory,
	}
}

type metrics struct {
	Config
	others *prometheus.Registry
}

func (m *metrics) serveSums(c *request.Call) error {
	return m.serve(c, c.Admit, &scrape{endpoint: "aggregated", prefix: "rabbitmq_", families: slices.Concat(sumFamilies, []family{otherFamily})})
}

func (m *metrics) servePerObject(c *request.Call) error {
	return m.serve(c, c.Long, &scrape{
		endpoint: "per-object", prefix: "rabbitmq_", families: slices.Concat(objectFamilies, nodeFamilies, globalFamilies, []family{otherFamily}),
	})
}

func (m *metrics) serveMemory(c *request.Call) error {
	return m.serve(c, c.Admit, &scrape{endpoint: "memory-breakdown", prefix: "rabbitmq_", families: []family{memoryFamily}})
}

func (m *metrics) serveDetailed(c *request.Call) error {
	asked := c.R.URL.Query()
	s := &scrape{endpoint: "detailed", prefix: "rabbitmq_detailed_", vhosts: setOf(asked["vhost"]), queues: setOf(asked["queue"])}
	for _, name := range slices.Sorted(maps.Keys(setOf(asked["family"]))) {
		if f, ok := detailedFamilies[name]; ok { // scrapers ask for families of RabbitMQ that do not exist here
			s.families = append(s.families, f)
		}
	}
	return m.serve(c, c.Long, s)
}

// scrapeTimeout limits how long a scrape holds its slot.
const scrapeTimeout = 2 * time.Minute

// serve answers once admit has let the request in.
func (m *metrics) serve(c *request.Call, admit func() error, s *scrape) error {
	c.Identify()
	if err := admit(); err != nil {
		return err
	}
	ctx, cancel := c.Longer(scrapeTimeout)
	defer cancel()
	h, w := c.W.Header(), c.Writer()
	h.Set("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
	h.Set("Vary", "Accept-Encoding")
	finish := func() error { return nil }
	if strings.Contains(c.R.Header.Get("Accept-Encoding"), "gzip") {
		h.Set("Content-Encoding", "gzip")
		z, _ := gzip.NewWriterLevel(w, gzip.BestSpeed) // the level is valid
		w, finish = z, z.Close
	}
	s.metrics, s.ctx, s.view, s.log = m, ctx, m.Node.View, c.Log
	s.out, s.short = bufio.NewWriterSize(w, 32<<10), make(map[string][]byte)
	identity(s)
	for _, f := range s.families {
		f(s)
	}
	s.writeShort()
	if err := cmp.Or(ctx.Err(), s.out.Flush(), finish()); err != nil {
		c.Log.Debug("metrics not sent completely", "remote", c.R.RemoteAddr, "err", err)
		panic(http.ErrAbortHandler) // a part must not look like the whole
	}
	return nil
}

// A scrape is one request of Prometheus.
type scrape struct {
	*metrics
	ctx      context.Context
	view     request.Viewer
	log      *slog.Logger
	endpoint string
	prefix   string
	families []family
	vhosts   set
	queues   set

	connections []connection // of this node; see localConnections

	out   *bufio.Writer
	short map[string][]byte // text of the metrics that are written last, by name
}

// A family adds related metrics.
type family func(*scrape)

// A set holds the names that a request asks for; nil: all.
type set map[string]bool

func setOf(names []string) (s set) {
	if names != nil {
		s = make(set)
	}
	for _, name := range names {
		s[name] = true
	}
	return s
}

func (s set) wants(name string) bool { return s == nil || s[name] }

// otherFamily adds Config.Others.
func otherFamily(s *scrape) {
	all, err := s.others.Gather()
	if err != nil {
		s.log.Error("some metrics not collected", "err", err)
	}
	for _, f := range all {
		_, _ = expfmt.MetricFamilyToText(s.out, f) // Flush reports the error
	}
}
