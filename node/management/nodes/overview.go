package nodes

import (
	"runtime"
	"slices"

	"warren/fsm"
	"warren/node/management/clients"
	"warren/node/management/request"
	"warren/node/management/statistics"
	"warren/protocol"
)

// ratesMode is RabbitMQ's name for the detail of the rates.
const ratesMode = "basic"

func overviewRoutes(h handlers) []request.Route {
	return []request.Route{
		h.Look("overview", (*call).overview),
		h.Look("whoami", (*call).whoami),
		h.Look("cluster-name", (*call).clusterName),
	}
}

func (c *call) whoami() error {
	return c.OK(object{"name": c.User, "tags": request.NonNil(c.Tags), "is_internal_user": true})
}

func (c *call) clusterName() error {
	return c.OK(object{"name": c.Cluster().Name})
}

// overview describes the cluster. Users without monitoring rights see only their own connections
// and the sums of their vhosts.
func (c *call) overview() error {
	info := c.Cluster()
	bare := c.Flag("disable_stats")
	var queueType string
	c.View(func(m *fsm.Machine) { queueType = m.DefaultQueueType() })
	o := object{
		"management_version":            protocol.ProductVersion,
		"rates_mode":                    ratesMode,
		"sample_retention_policies":     statistics.Retention,
		"product_name":                  protocol.Product,
		"product_version":               protocol.ProductVersion,
		"rabbitmq_version":              protocol.ProductVersion,
		"warren_version":                c.Version,
		"go_version":                    runtime.Version(),
		"erlang_version":                runtime.Version(), // tools want something to show
		"erlang_full_version":           runtime.Version() + " " + runtime.GOOS + "/" + runtime.GOARCH,
		"cluster_name":                  info.Name,
		"cluster_tags":                  object{},
		"node_tags":                     object{},
		"node":                          info.Node,
		"default_queue_type":            queueType,
		"exchange_types":                exchangeTypes,
		"disable_stats":                 bare,
		"is_op_policy_updating_enabled": true,
		"enable_queue_totals":           c.Flag("enable_queue_totals"),
		"statistics_db_event_queue":     0,
	}
	if c.IsMonitor() {
		o["listeners"], o["contexts"] = c.listeners(), c.contexts()
	}
	if want := c.Wanted(); !slices.ContainsFunc(overviewSums, want.Has) { // no sums are needed
		return c.One(o)
	}
	t, err := statistics.Sum(c.Call, c.VisibleVHosts()...)
	if err != nil {
		return err
	}
	o["object_totals"] = object{"exchanges": t.Exchanges, "queues": t.Queues, "streams": t.Streams, "consumers": t.Consumers}
	if err := c.addTotals(o, &t, bare); err != nil {
		return err
	}
	return c.One(o)
}

// overviewSums are the fields of the overview that are sums over all queues or nodes.
var overviewSums = []string{"object_totals", "queue_totals", "message_stats", "churn_rates"}

// addTotals adds numbers of messages, connections and channels, and rates.
func (c *call) addTotals(o object, t *fsm.Totals, bare bool) error {
	rates, err := statistics.RangeOf(c.Call, "msg_rates")
	if err != nil {
		return err
	}
	lengths, err := statistics.RangeOf(c.Call, "lengths")
	if err != nil {
		return err
	}
	objects := o["object_totals"].(object)
	if !c.IsMonitor() {
		objects["connections"], objects["channels"], err = c.ownConnections()
	} else {
		objects["connections"], objects["channels"] = c.openOnAll()
	}
	if err != nil || bare {
		return err
	}
	queues := object{
		"messages": t.Ready + t.Unacked + t.Parked + t.Retrying, "messages_ready": t.Ready, "messages_unacknowledged": t.Unacked,
		"messages_parked": t.Parked, "messages_delayed": t.Delayed + t.Retrying,
		"messages_in_streams": t.StreamMessages, "stream_size_bytes": t.StreamBytes,
	}
	o["queue_totals"] = queues
	if !c.IsMonitor() { // the sums of its vhosts, of which there are no samples
		o["message_stats"] = statistics.SumOf(t)
		o["churn_rates"] = object{}
		return nil
	}
	stats := c.Stats.Cluster(c.Call, rates)
	o["message_stats"] = stats.Messages()
	o["churn_rates"] = stats.Churn()
	if lengths != nil {
		stats = c.Stats.Cluster(c.Call, lengths)
	}
	for name, v := range stats.Lengths() {
		if _, live := queues[name]; !live {
			queues[name] = v
		}
	}
	return nil
}

// ownConnections counts the connections and channels of the user.
func (c *call) ownConnections() (connections, channels int, err error) {
	refs, err := clients.NewCall(c.Call, c.Node).ConnectionRefs()
	for i := range refs {
		channels += len(refs[i].Channels)
	}
	return len(refs), channels, err
}

// openOnAll counts the connections and channels of all nodes.
func (c *call) openOnAll() (connections, channels int) {
	for _, s := range c.Node.NodeStats(c.R.Context()) {
		connections += s.SocketsUsed
		channels += s.Channels
	}
	return connections, channels
}

var exchangeTypes = []object{
	{"name": "direct", "description": "AMQP direct exchange, as per the AMQP specification", "enabled": true},
	{"name": "fanout", "description": "AMQP fanout exchange, as per the AMQP specification", "enabled": true},
	{"name": "headers", "description": "AMQP headers exchange, as per the AMQP specification", "enabled": true},
	{"name": "topic", "description": "AMQP topic exchange, as per the AMQP specification", "enabled": true},
	{"name": "x-consistent-hash", "description": "Consistent hashing exchange", "enabled": true},
	{"name": "x-delayed-message", "description": "Delayed Message Exchange.", "enabled": true},
	{"name": "x-local-random", "description": "Picks one queue of the publisher's node at random", "enabled": true},
	{"name": "x-message-deduplication", "description": "Message Deduplication Exchange.", "enabled": true},
	{"name": "x-modulus-hash", "description": "Modulus hashing exchange", "enabled": true},
	{"name": "x-random", "description": "Picks one binding at random", "enabled": true},
	{"name": "x-recent-history", "description": "Recent History Exchange.", "enabled": true},
}

func (c *call) listeners() []object {
	all := []object{}
	for _, l := range c.Listeners {
		all = append(all, object{
			"node": c.Name, "protocol": l.Protocol, "ip_address": l.Address, "port": l.Port,
			"socket_opts": object{},
		})
	}
	return all
}

// contexts returns the HTTP listeners, which RabbitMQ calls contexts.
func (c *call) contexts() []object {
	all := []object{}
	for _, l := range c.Listeners {
		if l.Protocol == "http" || l.Protocol == "https" {
			all = append(all, object{
				"node": c.Name, "description": "RabbitMQ Management", "path": "/", "ip": l.Address,
				"port": l.Port, "ssl": l.Protocol == "https", "ssl_opts": []string{},
			})
		}
	}
	return all
}
