package nodes

import (
	"errors"
	"maps"
	"math"
	"net/http"
	"strconv"

	"warren/node/management/request"
	"warren/node/management/statistics"
	"warren/node/status"
	"warren/protocol"
)

func nodeRoutes(h handlers) []request.Route {
	return []request.Route{
		h.Look("nodes", (*call).nodes),
		h.Look("nodes/{node}", (*call).node),
		h.Look("nodes/{node}/memory", func(c *call) error { return c.nodeMemory(false) }),
		h.Look("nodes/{node}/memory/relative", func(c *call) error { return c.nodeMemory(true) }),
		h.Handle(http.MethodPost, "nodes/{node}/stop", (*call).stopNode),
		h.Look("cluster", (*call).clusterInfo),
		h.Look("cluster/events", (*call).clusterEvents),
		h.Handle(http.MethodDelete, "cluster/nodes/{node}", (*call).forgetNode),
		h.Handle(http.MethodPost, "cluster/leader", (*call).transferLeadership),
		h.Handle(http.MethodGet, "cluster/state", (*call).state),
	}
}

// clusterInfo answers with the members, the leader and the state of the log. RabbitMQ has no such
// resource.
func (c *call) clusterInfo() error { return c.OK(c.Cluster()) }

func (c *call) nodes() error {
	info := c.Cluster()
	stats := c.Node.NodeStats(c.R.Context())
	over, err := c.nodesOverTime()
	if err != nil {
		return err
	}
	all := make([]object, 0, len(info.Members))
	for _, m := range info.Members {
		o, err := c.nodeObject(m, &info, stats, over)
		if err != nil {
			return err
		}
		all = append(all, o)
	}
	return c.List(all)
}

func (c *call) node() error {
	m, err := c.Member()
	if err != nil {
		return err
	}
	over, err := c.nodesOverTime()
	if err != nil {
		return err
	}
	info := c.Cluster()
	o, err := c.nodeObject(m, &info, c.Node.NodeStats(c.R.Context()), over)
	if err != nil {
		return err
	}
	return c.One(o)
}

// nodesOverTime asks the nodes for their statistics.
func (c *call) nodesOverTime() (*statistics.Cluster, error) {
	r, err := statistics.RangeOf(c.Call, "node_stats")
	if err != nil {
		return nil, err
	}
	return c.Stats.Cluster(c.Call, r), nil
}

// nodeObject describes a member, with its own numbers if it has answered.
func (c *call) nodeObject(m status.Member, info *status.Cluster, stats map[string]status.Node, over *statistics.Cluster) (object, error) {
	o, err := request.ToObject(m)
	if err != nil {
		return nil, err
	}
	o["type"] = "disc"
	for _, none := range []string{"partitions", "cluster_links", "log_files", "config_files", "enabled_plugins", "ra_open_file_metrics"} {
		o[none] = []string{}
	}
	o["run_queue"], o["net_ticktime"] = 0, 0
	for _, name := range always0 {
		o[name], o[name+"_details"] = 0, object{"rate": 0}
	}
	o["rates_mode"] = ratesMode
	o["mem_alarm"], o["disk_free_alarm"] = false, false
	if s, ok := stats[m.ID]; ok {
		numbers, err := request.ToObject(s)
		if err != nil {
			return nil, err
		}
		delete(numbers, "memory")
		if c.Flag("memory") {
			numbers["memory"] = memoryObject(&s.Memory)
		}
		maps.Copy(o, numbers)
		o["mem_calculation_strategy"] = "rss"
		o["os_pid"] = strconv.Itoa(s.PID) // a text, as clients want it
		o["proc_total"], o["sockets_total"] = mostProcesses, s.FDTotal
	}
	over.AddNode(o, m.ID)
	if m.ID != info.NodeID {
		return o, nil
	}
	o["auth_mechanisms"] = []object{
		{"name": "PLAIN", "description": "SASL PLAIN authentication mechanism", "enabled": true},
		{"name": "AMQPLAIN", "description": "QPid AMQPLAIN mechanism", "enabled": true},
	}
	o["exchange_types"] = exchangeTypes
	o["applications"] = []object{{"name": "rabbit", "description": protocol.Product, "version": protocol.ProductVersion}, {"name": "warren", "description": "Warren", "version": c.Version}}
	o["contexts"] = c.contexts()
	o["db_dir"] = c.tuned.Load().settings["data_dir"]
	return o, nil
}

// always0 are counts that RabbitMQ 4 keeps at 0 for old monitoring.
var always0 = []string{
	"io_read_avg_time", "io_read_bytes", "io_read_count", "io_reopen_count", "io_seek_avg_time", "io_seek_count", "io_sync_avg_time",
	"io_sync_count", "io_write_avg_time", "io_write_bytes", "io_write_count", "mnesia_disk_tx_count", "mnesia_ram_tx_count",
	"msg_store_read_count", "msg_store_write_count", "queue_index_read_count", "queue_index_write_count",
}

// mostProcesses is RabbitMQ's limit of processes. Goroutines have none, but clients need a number.
const mostProcesses = math.MaxInt32

// transferLeadership makes another node lead.
func (c *call) transferLeadership() error {
	var body struct {
		Node string `json:"node"`
	}
	if err := c.Decode(&body); err != nil {
		return err
	}
	switch err := c.Node.Transfer(c.R.Context(), body.Node); {
	case err == nil:
		c.Log.Info("leadership handed over", "to", body.Node, "user", c.User)
		return c.NoContent()
	case errors.Is(err, status.ErrUnknownNode):
		return request.NewFailure(http.StatusNotFound, "not_found", err.Error())
	case errors.Is(err, status.ErrDrained):
		return request.NewFailure(http.StatusConflict, "node_drained", err.Error())
	default:
		return request.Unavailable(err.Error())
	}
}

// state answers with checksums of the node's replica. It reads every message in the queues.
func (c *call) state() error {
	info, err := c.Node.State()
	if err != nil {
		return request.Unavailable(err.Error())
	}
	return c.OK(info)
}

// forgetNode removes a node from the cluster for good.
func (c *call) forgetNode() error {
	err := c.Node.Forget(c.R.Context(), c.Params["node"])
	switch {
	case err == nil:
		c.Log.Info("node forgotten", "forgotten", c.Params["node"], "user", c.User)
		return c.NoContent()
	case errors.Is(err, status.ErrUnknownNode):
		return request.NewFailure(http.StatusNotFound, "not_found", err.Error())
	case errors.Is(err, status.ErrNotRemoved):
		return request.NewFailure(http.StatusConflict, "removal_refused", err.Error())
	default:
		return request.Unavailable(err.Error())
	}
}
