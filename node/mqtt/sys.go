package mqtt

import (
	"bytes"
	"time"

	"warren/protocol/mqtt"
)

// A reporter counts the traffic of a connection for its vhost, and sends the client the statistics
// that it has subscribed to. They pass through neither the log nor a queue.
type reporter struct {
	statistics            *vhostStatistics // nil: the node has none
	flows                 [flows]uint64    // of this turn
	countedIn, countedOut uint64           // bytes of the socket that were counted
	reported              *sample          // the client has its values; nil: it has no subscription to them
	reportingTimer        *time.Timer
}

// countTraffic adds the traffic since the last turn to the vhost's totals.
func (c *connection) countTraffic() {
	if c.statistics == nil {
		return
	}
	t := c.s.Traffic()
	c.flows[bytesReceived], c.flows[bytesSent], c.countedIn, c.countedOut = t[0]-c.countedIn, t[2]-c.countedOut, t[0], t[2]
	c.flows[packetsSent], c.out.packets = c.out.packets, 0
	for f, n := range c.flows {
		if n > 0 {
			c.statistics.totals[f].Add(n)
			c.flows[f] = 0
		}
	}
}

// isSys reports whether a subscription can match statistics.
func (s *subscription) isSys() bool { return !s.shared() && isBelowSys([]byte(s.filter), '/') }

// sendStatistics sends the values that have changed, once in each interval. A client that reads too
// slowly skips samples.
func (c *connection) sendStatistics() {
	before := c.reported
	switch {
	case c.sys == 0 || c.statistics == nil || c.state != stateRunning:
		c.setReported(nil)
		return
	case before == nil && len(c.retrievals) == 0: // the client wants no retained messages
		c.setReported(c.sample())
		return
	case before == nil || c.s.Now().Sub(before.at) < c.cfg.SysInterval || c.out.full():
		return
	}
	c.setReported(c.sample())
	for i, v := range c.reported.values {
		if i >= len(before.values) || !bytes.Equal(v.value, before.values[i].value) {
			var to []*subscription
			c.matching(v.topic, func(s *subscription) { to = append(to, s) })
			c.writeStatistic(&v, false, to...)
		}
	}
}

// sendRetainedStatistics sends a new subscription the current values.
func (c *connection) sendRetainedStatistics(to *subscription) {
	if c.statistics == nil || !to.isSys() {
		return
	}
	current := c.sample()
	if c.reported == nil {
		c.setReported(current)
	}
	for _, v := range current.values {
		if mqtt.Matches(to.filter, v.topic) {
			c.writeStatistic(&v, true, to)
		}
	}
}

// setReported notes the sample that the client has, and schedules a turn for the next one.
func (c *connection) setReported(s *sample) {
	if c.reportingTimer != nil {
		c.reportingTimer.Stop()
	}
	if c.reported, c.reportingTimer = s, nil; s != nil {
		c.reportingTimer = time.AfterFunc(time.Until(s.at.Add(c.cfg.SysInterval)), c.wake)
	}
}

func (c *connection) sample() *sample {
	return c.cfg.Statistics.sample(c.vhost, c.statistics, c.s.Now(), c.cfg.SysInterval)
}

// writeStatistic sends a value with QoS 0, if it has subscriptions and the user may see it.
func (c *connection) writeStatistic(v *statistic, retained bool, to ...*subscription) {
	if len(to) == 0 || v.ofNode && !c.cfg.State.MayMonitor(c.user) {
		return
	}
	p := mqtt.Publish{Topic: v.topic, Retain: retained}
	for _, s := range to {
		p.Retain = p.Retain || s.RetainAsPublished
		if s.identifier != 0 {
			p.Properties = p.Properties.AppendNumber(mqtt.SubscriptionIdentifier, s.identifier)
		}
	}
	c.writeMessage(&p, v.value)
}
