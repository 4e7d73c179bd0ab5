package management

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"warren/fsm/command"
	"warren/node/management/statistics"
	"warren/node/status"
)

// sampleStep is the distance of samples.
const sampleStep = 5 * time.Second

// publishMany publishes so many messages to a queue.
func (a *api) publishMany(queue string, n int) {
	for range n {
		a.must(&command.Publish{VHost: []byte("/"), Key: []byte(queue), Properties: []byte{0, 0}, Body: []byte("x")})
	}
}

// TestQueueRates lets the sampler run, and looks at a queue, its vhost and an exchange.
//
// row: 1.8 message_stats
func TestQueueRates(t *testing.T) {
	a := newAPI(t)
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()
		a.must(&command.QueueDeclare{VHost: "/", Name: "q", Durable: true})
		a.publishMany("q", 10)
		go a.server.Run(ctx)
		synctest.Wait()
		a.do("GET", "/api/queues/%2F/q", "", 200, `{"messages":10,"messages_details":{"rate":0},"message_stats":{"publish":10,"publish_details":{"rate":0}}}`)
		a.publishMany("q", 25)
		a.must(&command.QueueDeclare{VHost: "/", Name: "new", Durable: true})
		a.publishMany("new", 5)
		time.Sleep(sampleStep)
		synctest.Wait()
		a.do("GET", "/api/queues/%2F/q", "", 200, `{"messages":35,"messages_details":{"rate":5},"message_stats":{"publish":35,"publish_details":{"rate":5},"deliver_get_details":{"rate":0}}}`)
		a.do("GET", "/api/queues/%2F/new", "", 200, `{"message_stats":{"publish_details":{"rate":1}}}`)
		a.do("GET", "/api/queues?page=1&page_size=1&sort=message_stats.publish_details.rate&sort_reverse=true&columns=name", "", 200, `{"items":[{"name":"q"}]}`)
		a.do("GET", "/api/queues?page=1&page_size=1&sort=messages_details.rate&columns=name", "", 200, `{"items":[{"name":"new"}]}`)
		a.do("GET", "/api/vhosts/%2F", "", 200, `{"messages":40,"messages_details":{"rate":6},"message_stats":{"publish_details":{"rate":6}}}`)
		a.do("GET", "/api/exchanges/%2F/amq.default", "", 200, `{"message_stats":{"publish_in":40,"publish_in_details":{"rate":6},"publish_out":40,"publish_out_details":{"rate":6}}}`)

		// A client that asks for samples gets the known ones, and more later.
		const detailed = "/api/queues/%2F/q?columns=message_stats.publish_details,messages_details&msg_rates_age=10&msg_rates_incr=5&lengths_age=5&lengths_incr=5"
		time.Sleep(2 * time.Second)
		a.do("GET", detailed, "", 200, `{"message_stats":{"publish_details":{"rate":5,"avg_rate":2.5,"samples":[{"sample":35},{"sample":10},{"sample":10}]}},
			"messages_details":{"samples":[{"sample":35},{"sample":10}]}}`)
		begun := time.Now().Add(-(sampleStep + 2*time.Second)).UnixMilli() // the first survey
		a.do("GET", "/api/queues/%2F/q?lengths_age=5&lengths_incr=5", "", 200, fmt.Sprintf(`{"samples_since":%d}`, begun))
		a.do("GET", "/api/exchanges/%2F/amq.default?msg_rates_age=5&msg_rates_incr=5", "", 200, fmt.Sprintf(`{"samples_since":%d}`, begun))
		a.publishMany("q", 5)
		time.Sleep(sampleStep)
		synctest.Wait()
		a.do("GET", detailed, "", 200, `{"message_stats":{"publish_details":{"rate":1,"avg_rate":3,"samples":[{"sample":40},{"sample":35},{"sample":10}]}}}`)

		// A deleted queue is forgotten, and a new one with its name begins without samples.
		a.must(&command.QueueDelete{VHost: "/", Name: "q"})
		time.Sleep(sampleStep)
		synctest.Wait()
		a.must(&command.QueueDeclare{VHost: "/", Name: "q", Durable: true})
		a.do("GET", "/api/queues/%2F/q", "", 200, `{"message_stats":{"publish":0,"publish_details":{"rate":0}}}`)
		cancel()
		synctest.Wait()
	})
}

// TestClusterRates adds up what the nodes have counted.
//
// row: 1.8 message_stats
func TestClusterRates(t *testing.T) {
	a := newAPI(t)
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()
		a.measure(map[string]uint64{"publish": 100, "deliver": 10, "get": 1, "connection_created": 7}, status.Node{MemoryUsed: 1000})
		go a.server.Run(ctx)
		synctest.Wait()
		a.measure(map[string]uint64{"publish": 150, "deliver": 20, "get": 6, "connection_created": 7}, status.Node{MemoryUsed: 500})
		a.must(&command.QueueDeclare{VHost: "/", Name: "q", Durable: true})
		a.publishMany("q", 5)
		time.Sleep(6 * time.Second)
		synctest.Wait()

		other := statistics.Answer{Now: make([]uint64, 26), Rates: make([]float64, 26)}
		other.Now[0], other.Rates[0] = 40, 2    // publish
		other.Now[18], other.Rates[18] = 77, 77 // messages, which all nodes count alike
		a.mu.Lock()
		a.histories = map[string]statistics.Answer{"id2": other}
		a.mu.Unlock()
		a.do("GET", "/api/overview?msg_rates_age=5&msg_rates_incr=5&lengths_age=5&lengths_incr=5", "", 200, `{
			"message_stats":{"publish":190,"publish_details":{"rate":12,"samples":[{"sample":150},{"sample":100}]},
				"deliver_get":26,"deliver_get_details":{"rate":3,"samples":[{"sample":26},{"sample":11}]}},
			"churn_rates":{"connection_created":7,"connection_created_details":{"rate":0},"queue_created":1,"queue_created_details":{"rate":0.2}},
			"queue_totals":{"messages":5,"messages_details":{"rate":1,"samples":[{"sample":5},{"sample":0}]}}}`)
		a.do("GET", "/api/overview", "", 200, `{"message_stats":{"publish":190,"publish_details":{"rate":12}}}`)
		a.do("GET", "/api/nodes/n1?node_stats_age=5&node_stats_incr=5", "", 200, `{"mem_used":500,"mem_used_details":{"rate":-100,"samples":[{"sample":500},{"sample":1000}]}}`)
		cancel()
		synctest.Wait()
	})
}

// TestPastRatesOutliveANode: what a node has counted stays in the cluster's samples after the node is
// lost, and after it has restarted with new counters.
func TestPastRatesOutliveANode(t *testing.T) {
	a := newAPI(t)
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()
		published := func(process int64, n uint64) map[string]statistics.Answer {
			return map[string]statistics.Answer{"id2": {Started: process, Now: []uint64{n}}}
		}
		for i, other := range []map[string]statistics.Answer{published(1, 100), published(1, 150), nil, nil, published(2, 180), published(2, 200)} {
			a.mu.Lock()
			a.histories = other
			a.mu.Unlock()
			if i == 0 {
				go a.server.Run(ctx)
				time.Sleep(2 * time.Second)
			} else {
				time.Sleep(sampleStep)
			}
			synctest.Wait()
			if other == nil {
				a.do("GET", fmt.Sprintf("/api/overview?msg_rates_age=%d&msg_rates_incr=5", 5*i), "", 200,
					`{"message_stats":{"publish_details":{"samples":[`+strings.Repeat(`{"sample":150},`, i)+`{"sample":100}]}}}`)
			}
		}
		a.do("GET", "/api/overview?msg_rates_age=30&msg_rates_incr=5", "", 200, `{"message_stats":{"publish":200,"publish_details":{"samples":[
			{"sample":350},{"sample":330},{"sample":270},{"sample":210},{"sample":150},{"sample":100},{"sample":100}]}}}`)
		cancel()
		synctest.Wait()
	})
}
