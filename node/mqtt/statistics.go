package mqtt

import (
	"fmt"
	"maps"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"warren/fsm"
)

// Statistics provides the topics below $SYS/broker, with mosquitto's names and formats. Each vhost
// has its own values. Nothing is measured until a client subscribes.
type Statistics struct {
	Version string
	Started time.Time
	Memory  func() int64                          // of the node, in bytes
	Read    func(vhost string) fsm.MQTTStatistics // from the node's replica

	mu        sync.Mutex
	vhosts    map[string]*vhostStatistics
	maxMemory int64
}

// A flow is a kind of traffic of MQTT clients.
type flow int

const (
	bytesReceived flow = iota
	bytesSent
	packetsReceived
	packetsSent
	publishesReceived
	publishesSent
	publishesDropped
	payloadReceived
	payloadSent
	connects
	flows // their number
)

// flowTopics name the total of each flow, and its averages below load/. Either may be missing.
var flowTopics = [flows]struct {
	total string
	loads []string
}{
	bytesReceived:     {"bytes/received", []string{"bytes/received"}},
	bytesSent:         {"bytes/sent", []string{"bytes/sent"}},
	packetsReceived:   {"messages/received", []string{"messages/received"}},
	packetsSent:       {"messages/sent", []string{"messages/sent"}},
	publishesReceived: {"publish/messages/received", []string{"publish/received"}},
	publishesSent:     {"publish/messages/sent", []string{"publish/sent"}},
	publishesDropped:  {"publish/messages/dropped", []string{"publish/dropped"}},
	payloadReceived:   {total: "publish/bytes/received"},
	payloadSent:       {total: "publish/bytes/sent"},
	connects:          {loads: []string{"connections", "sockets"}}, // a socket has no vhost before its login
}

// loadMinutes are the periods of the moving averages.
var loadMinutes = [...]float64{1, 5, 15}

// vhostStatistics has the traffic of one vhost on this node.
type vhostStatistics struct {
	totals [flows]atomic.Uint64

	mu      sync.Mutex
	last    *sample
	sampled [flows]uint64                    // totals in last
	loads   [flows][len(loadMinutes)]float64 // per minute
}

// A sample has the values of all topics at one time. It never changes: subscribers share it.
type sample struct {
	at     time.Time
	values []statistic // always the same topics in the same order
}

type statistic struct {
	topic, value []byte
	ofNode       bool // it depends on other vhosts, so only users who may monitor the node get it
}

// of returns the statistics of a vhost. They begin with its first client.
func (s *Statistics) of(vhost string) *vhostStatistics {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.vhosts == nil {
		s.vhosts = make(map[string]*vhostStatistics)
	}
	if s.vhosts[vhost] == nil {
		s.vhosts[vhost] = &vhostStatistics{last: &sample{at: time.Now()}}
	}
	return s.vhosts[vhost]
}

// Forget drops the statistics of deleted vhosts, so that a new one of the same name starts at 0.
func (s *Statistics) Forget(deleted func(vhost string) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.vhosts, func(vhost string, _ *vhostStatistics) bool { return deleted(vhost) })
}

// memory returns the memory of the node, and its maximum in all samples.
func (s *Statistics) memory() (current, maximum int64) {
	current = s.Memory()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.maxMemory = max(s.maxMemory, current)
	return current, s.maxMemory
}

// sample returns a sample of a vhost that is younger than interval.
func (s *Statistics) sample(vhost string, v *vhostStatistics, now time.Time, interval time.Duration) *sample {
	v.mu.Lock()
	defer v.mu.Unlock()
	first, elapsed := v.last.values == nil, now.Sub(v.last.at)
	if !first && elapsed < interval {
		return v.last
	}
	next := &sample{at: now}
	add := func(topic string, value any) {
		next.values = append(next.values, statistic{topic: []byte(sysRoot + "/broker/" + topic), value: fmt.Append(nil, value)})
	}
	memory, maxMemory := s.memory()
	add("heap/current", memory)
	add("heap/maximum", maxMemory)
	next.values[0].ofNode, next.values[1].ofNode = true, true
	add("version", "warren version "+s.Version)
	add("uptime", fmt.Sprint(int64(now.Sub(s.Started).Seconds()), " seconds"))
	held := s.Read(vhost)
	add("clients/total", held.Connected+held.Absent)
	add("clients/connected", held.Connected)
	add("clients/active", held.Connected)
	add("clients/disconnected", held.Absent)
	add("clients/inactive", held.Absent)
	add("clients/maximum", held.MaxConnected)
	add("clients/expired", held.Expired)
	add("subscriptions/count", held.Subscriptions)
	add("retained messages/count", held.Retained)
	add("messages/stored", held.Stored)
	add("store/messages/count", held.Stored)
	add("store/messages/bytes", held.StoredBytes)
	minutes := max(elapsed, time.Second).Minutes()
	for f := range flows {
		total := v.totals[f].Load()
		if f == publishesDropped {
			total += held.Dropped // a snapshot from the leader resets it
		}
		if topic := flowTopics[f].total; topic != "" {
			add(topic, total)
		}
		rate := float64(total-min(total, v.sampled[f])) / minutes
		v.sampled[f] = total
		for i, period := range loadMinutes {
			// The weight follows from the elapsed time, so the average needs no samples in between.
			v.loads[f][i] = rate + (v.loads[f][i]-rate)*math.Exp(-minutes/period)
			for _, topic := range flowTopics[f].loads {
				add(fmt.Sprintf("load/%s/%.0fmin", topic, period), fmt.Sprintf("%.2f", v.loads[f][i]))
			}
		}
	}
	v.last = next
	return next
}
