package nodes

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"warren/node/management/request"
	"warren/node/status"
)

func (c *call) checkPort() error {
	port, err := strconv.Atoi(c.Params["port"])
	if err != nil {
		return request.BadRequest("port must be a number, not %q", c.Params["port"])
	}
	ports := []int{}
	for _, l := range c.Listeners {
		if l.Port == port {
			return c.OK(object{"status": "ok", "port": port})
		}
		ports = append(ports, l.Port)
	}
	return c.CheckFailed(object{"reason": "No active listener", "missing": port, "ports": ports})
}

// protocolNames maps names that RabbitMQ's clients use to those of listeners.
var protocolNames = map[string]string{
	"amqp091": "amqp", "amqp0.9.1": "amqp", "amqp0-9-1": "amqp", "amqp0_9_1": "amqp",
	"amqps": "amqp/ssl", "amqp+tls": "amqp/ssl", "amqp+ssl": "amqp/ssl",
	"http1": "http", "http1.1": "http", "http_api": "http", "management": "http", "management_ui": "http", "ui": "http",
	"cli": "clustering", "distribution": "clustering",
	"prometheus": "http/prometheus",
	"mqtt3.1":    "mqtt", "mqtt3.1.1": "mqtt", "mqtt5": "mqtt", "mqtt5.0": "mqtt", "mqtts": "mqtt/ssl", "mqtt+tls": "mqtt/ssl", "mqtt+ssl": "mqtt/ssl",
	"web-mqtt": "http/web-mqtt", "web_mqtt": "http/web-mqtt", "mqtt_over_websockets": "http/web-mqtt",
}

func (c *call) checkProtocol() error {
	protocol := strings.ToLower(c.Params["protocol"])
	if name, ok := protocolNames[protocol]; ok {
		protocol = name
	}
	protocols := []string{}
	for _, l := range c.Listeners {
		if l.Protocol == protocol {
			return c.OK(object{"status": "ok", "protocol": protocol})
		}
		protocols = append(protocols, l.Protocol)
	}
	return c.CheckFailed(object{"reason": "No active listener", "missing": protocol, "protocols": protocols})
}

const day = 24 * time.Hour

// expiryUnits are RabbitMQ's.
var expiryUnits = map[string]time.Duration{"days": day, "weeks": 7 * day, "months": 365 * day / 12, "years": 365 * day}

// checkCertificates fails if a certificate of a listener expires within a time.
func (c *call) checkCertificates() error {
	n, err := strconv.Atoi(c.Params["within"])
	if err != nil || n < 0 || n > 1000 {
		return request.BadRequest("Invalid expiration value.")
	}
	unit, ok := expiryUnits[strings.ToLower(c.Params["unit"])]
	if !ok {
		return request.BadRequest("Time unit not recognised. Supported units: days, weeks, months, years.")
	}
	end := time.Now().Add(time.Duration(n) * unit)
	expired := []object{}
	for _, l := range c.certificates() {
		cert, ca := endingBefore(l.CertExpires, end), endingBefore(l.CAExpire, end)
		if len(cert)+len(ca) == 0 {
			continue
		}
		expired = append(expired, object{
			"node": c.Name, "protocol": l.Protocol, "interface": l.Address, "port": l.Port,
			"certfile": l.CertFile, "certfile_expires_on": cert, "cacertfile": l.CAFile, "cacertfile_expires_on": ca,
		})
	}
	if len(expired) > 0 {
		return c.CheckFailed(object{"reason": "Certificates expiring", "expired": expired})
	}
	return c.OK(object{"status": "ok"})
}

func (c *call) certificates() []status.Certificates {
	if c.Certificates == nil {
		return nil
	}
	return c.Certificates()
}

func endingBefore(times []time.Time, end time.Time) []string {
	some := []string{}
	for _, t := range times {
		if t.Before(end) {
			some = append(some, t.UTC().Format("2006-01-02 15:04:05"))
		}
	}
	return some
}

// checkInitialized fails until the node has caught up with the cluster.
func (c *call) checkInitialized() error {
	if !c.Node.CaughtUp() {
		return c.CheckFailed(object{"reason": "Metadata store has not yet been initialized"})
	}
	return c.OK(object{"status": "ok"})
}

// leaderlessMax is how many queues the answer names.
const leaderlessMax = 100

// checkLeaders fails while the cluster has no leader, because it leads all queues.
func (c *call) checkLeaders() error {
	pattern, err := request.CompileFilter("pattern", c.Params["pattern"], "") // empty: all
	if err != nil {
		return err
	}
	if info := c.Cluster(); info.Leader != "" && info.Waiting == "" {
		return c.OK(object{"status": "ok"})
	}
	vhosts := c.VisibleVHosts()
	if vhost, ok := c.Params["vhost"]; ok {
		vhosts = []string{vhost}
	}
	count, queues := 0, []object{}
	if err := c.Long(); err != nil { // with 503 or 429, the check fails as it should
		return err
	}
	for found := range c.Viewer().Queues(vhosts) {
		q := request.Entity{VHost: found.VHost, Name: found.Item.Name}
		if !pattern.MatchString(q.Name) {
			continue
		}
		if count++; count <= leaderlessMax {
			queues = append(queues, object{
				"name": q.Name, "virtual_host": q.VHost, "readable_name": fmt.Sprintf("queue '%s' in vhost '%s'", q.Name, q.VHost),
			})
		}
	}
	if count == 0 {
		return c.OK(object{"status": "ok"})
	}
	return c.CheckFailed(object{"reason": "There are quorum queues without an elected leader", "count": count, "queues": queues})
}

func (c *call) checkReady() error {
	info := c.Cluster()
	if reason := notReady(&info); reason != "" {
		return c.CheckFailed(object{"reason": reason})
	}
	return c.OK(object{"status": "ok"})
}

// checkInService fails while the node accepts no clients.
func (c *call) checkInService() error {
	if info := c.Cluster(); !info.Serving {
		return c.CheckFailed(object{"reason": "this node is not currently available to serve: " + notReady(&info)})
	}
	return c.OK(object{"status": "ok"})
}

func (c *call) checkConnectionLimit() error {
	n := c.Node.OpenConnections()
	o := object{"status": "ok", "connections": n, "limit": "infinity"}
	if most := c.tuned.Load().connectionMax; most > 0 {
		o["limit"] = most
		if n >= most {
			o["reason"] = "node connection limit is reached"
			return c.CheckFailed(o)
		}
	}
	return c.OK(o)
}

// checkClusterSize fails while fewer nodes run than the target size.
func (c *call) checkClusterSize() error {
	running, target := 0, 0
	if c.TargetSize != nil {
		target = c.TargetSize()
	}
	for _, m := range c.Cluster().Members {
		if m.Running {
			running++
		}
	}
	o := object{"status": "ok", "target_cluster_size": target, "current_cluster_size": running}
	if running < target {
		o["reason"] = "target cluster size has not been reached"
		return c.CheckFailed(o)
	}
	return c.OK(o)
}

// checkNode is the health check of RabbitMQ before 3.8, which answers a failure with status 200.
func (c *call) checkNode() error {
	info := c.Cluster()
	if _, named := c.Params["node"]; named {
		m, err := c.Member()
		if err != nil {
			return err
		}
		if m.ID != info.NodeID {
			if !m.Running {
				return c.OK(object{"status": "failed", "reason": "node " + m.Name + " does not run"})
			}
			return c.OK(object{"status": "ok"})
		}
	}
	reason := notReady(&info)
	for _, a := range info.Alarms {
		if reason == "" && a.Node == info.Node {
			reason = "resource alarm in effect: " + a.Resource
		}
	}
	if reason != "" {
		return c.OK(object{"status": "failed", "reason": reason})
	}
	return c.OK(object{"status": "ok"})
}
