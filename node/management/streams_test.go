package management

import (
	"encoding/json"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"warren/fsm/command"
	"warren/node/management/request"
	"warren/node/status"
)

// newStream declares stream s. Message i has the payload "even" or "odd", and is appended at
// second 10+i.
func newStream(a *api, messages int) {
	a.do("PUT", "/api/queues/%2F/s", `{"durable":true,"arguments":{"x-queue-type":"stream","x-max-length-bytes":1000000}}`, 201, "")
	for i := range messages {
		a.now = int64(10+i) * 1000
		a.must(&command.Publish{VHost: []byte("/"), Key: []byte("s"), Properties: []byte{0, 0}, Body: []byte([]string{"even", "odd"}[i%2])})
	}
}

func TestStreamIsNoBacklog(t *testing.T) {
	a := newAPI(t)
	newStream(a, 10)
	a.do("PUT", "/api/queues/%2F/q", `{"durable":true}`, 201, "")
	a.must(&command.Publish{VHost: []byte("/"), Key: []byte("q"), Properties: []byte{0, 0}})
	a.do("GET", "/api/overview", "", 200,
		`{"object_totals":{"queues":2,"streams":1},"queue_totals":{"messages":1,"messages_ready":1,"messages_in_streams":10}}`)
	a.do("GET", "/api/vhosts/%2F", "", 200, `{"messages":1,"messages_in_streams":10}`)
	a.do("GET", "/api/queues?kind=queue", "", 200, `[{"name":"q"}]`)
	a.do("GET", "/api/queues?kind=stream&page=1", "", 200, `{"total_count":1,"items":[{"name":"s","messages":10,"messages_ready":10}]}`)
	a.do("GET", "/api/queues?kind=topic", "", 400, `{"reason":"kind must be queue or stream, not \"topic\""}`)

	info, _ := a.machine.Stream("/", "s")
	a.slowest = []status.SlowestReader{{VHost: "/", Stream: "s", ID: info.ID, Position: 3, Stalled: 10}}
	a.stats = map[string]status.Node{"id1": {Raft: status.Raft{State: "Leader"}}}
	a.server.stats.Survey(1000)
	const labels = `{queue="s",vhost="/"} `
	for path, lines := range map[string][]string{
		"/metrics": {"rabbitmq_queue_messages_ready 1", "rabbitmq_queue_messages 1", "warren_streams_messages 10", "rabbitmq_stream_consumer_max_offset_lag 7"},
		"/metrics/per-object": {
			"rabbitmq_queue_messages_ready" + labels + "0", "warren_stream_next_offset" + labels + "10",
			"warren_stream_first_timestamp_seconds" + labels + "10", "warren_stream_last_timestamp_seconds" + labels + "19",
		},
		"/metrics/detailed?family=stream_consumer_metrics": {"rabbitmq_detailed_stream_consumer_max_offset_lag" + labels + "7", "warren_stream_consumer_stalled_lag_seconds" + labels + "0"},
	} {
		text := a.request("GET", path, "").Body.String()
		for _, line := range lines {
			if !strings.Contains(text, "\n"+line+"\n") {
				t.Errorf("%s lacks %s", path, line)
			}
		}
	}
	a.slowest[0].Stalled = 9
	if text := a.request("GET", "/metrics", "").Body.String(); strings.Contains(text, "\nwarren_stream_consumer_stalled_lag_seconds 0\n") {
		t.Error("a stalled consumer has no lag")
	}
}

func TestStreamRetention(t *testing.T) {
	a := newAPI(t)
	newStream(a, 0)
	const path = "/api/queues/%2F/s"
	a.do("GET", path, "", 200, `{"stream":{"first_offset":null,"last_offset":null,"last_timestamp":null,"next_offset":0,"size_bytes":0,
		"max_bytes":1000000,"max_bytes_source":"argument","max_age_seconds":null,"max_age_source":null,"max_offset_lag":null}}`)
	a.do("PUT", "/api/policies/%2F/p", `{"pattern":"s","definition":{"max-age":"1h","max-length-bytes":5000}}`, 201, "")
	a.do("PUT", "/api/operator-policies/%2F/o", `{"pattern":"s","definition":{"max-length-bytes":6000}}`, 201, "")
	a.do("GET", path, "", 200, `{"stream":{"max_bytes":5000,"max_bytes_source":"policy","max_age_seconds":3600,"max_age_source":"policy"}}`)
	a.do("PUT", "/api/operator-policies/%2F/o", `{"pattern":"s","definition":{"max-length-bytes":4000}}`, 204, "")
	a.do("GET", path, "", 200, `{"stream":{"max_bytes":4000,"max_bytes_source":"operator_policy","max_age_source":"policy"}}`)
}

func TestStreamLag(t *testing.T) {
	a := newAPI(t)
	newStream(a, 200)
	for _, tag := range []string{"behind", "ahead", "unknown"} {
		a.must(&command.Consume{Channel: command.Channel{Conn: 7, Number: 1}, VHost: "/", Queue: "s", Tag: tag, Prefetch: 1, Limit: 1})
	}
	info, _ := a.machine.Stream("/", "s")
	a.positions = map[string]status.Positions{
		"id1": {Readers: map[string]uint64{status.ReaderID(7, 1, "behind"): 150, status.ReaderID(7, 1, "ahead"): 999}, Slowest: map[uint64]uint64{info.ID: 150}},
		"id2": {Readers: map[string]uint64{status.ReaderID(7, 1, "behind"): 20}, Slowest: map[uint64]uint64{info.ID: 20}}, // another client
	}
	a.do("GET", "/api/queues/%2F/s", "", 200, `{"stream":{"first_offset":0,"last_offset":199,"first_timestamp":10000,"last_timestamp":209000,"max_offset_lag":180},
		"consumer_details":[{"next_offset":150,"offset_lag":50},{"next_offset":999,"offset_lag":0,"lag_seconds":0},{"consumer_tag":"unknown"}]}`)
	if text := a.request("GET", "/api/consumers", "").Body.String(); strings.Count(text, "offset_lag") != 2 {
		t.Errorf("a consumer without a known position has a lag: %s", text)
	}

	lags := request.Viewer(a.View).Lags()
	for position := range uint64(200) { // also in the middle of a run
		appended := time.Unix(int64(10+position), 0)
		least := time.Since(appended).Truncate(time.Millisecond).Seconds()
		got := lags.Of("/", "s", &info, position).Seconds
		if most := time.Since(appended).Seconds(); got < least-0.001 || got > most+0.001 {
			t.Fatalf("position %d lags %f s, want %f to %f", position, got, least, most)
		}
	}
}

func TestBrowseStream(t *testing.T) {
	a := newAPI(t)
	const path = "/api/queues/%2F/s/messages?"
	newStream(a, 0)
	a.do("GET", path+"direction=backward", "", 200, `{"messages":[],"next":null}`)
	a.do("GET", path+"time=2000-01-01T00:00:00Z", "", 200, `{"messages":[],"next":null}`)
	a.do("DELETE", "/api/queues/%2F/s", "", 204, "")
	newStream(a, 200)
	a.do("GET", path+"direction=backward&count=1", "", 200,
		`{"messages":[{"offset":199,"appended_at":"1970-01-01T00:03:29.000Z"}],"next":"198","scanned":1,"remaining":199}`)

	// expect reads all pages, and wants the offsets from first to last in steps.
	expect := func(query string, first, last, step int) {
		t.Helper()
		var got, want []int
		for at := first; at != last+step; at += step {
			want = append(want, at)
		}
		v, _ := url.ParseQuery(query + "&count=7")
		for {
			var page struct {
				Messages []struct{ Offset int }
				Next     *string
			}
			w := a.request("GET", path+v.Encode(), "")
			if err := json.Unmarshal(w.Body.Bytes(), &page); err != nil || w.Code != 200 || len(got) > 200 {
				t.Fatalf("%s: %s", query, w.Body)
			}
			for _, m := range page.Messages {
				got = append(got, m.Offset)
			}
			if page.Next == nil {
				break
			}
			v.Set("from", *page.Next)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: offsets %v, want %v", query, got, want)
		}
	}
	expect("direction=backward", 199, 0, -1)
	expect("direction=backward&from=7", 7, 0, -1) // the last page starts at offset 0
	expect("direction=backward&from=18446744073709551615", 199, 0, -1)
	expect("direction=backward&text=even", 198, 0, -2)
	expect("from=150", 150, 199, 1)
	expect("time=1970-01-01T00:02:41Z", 151, 199, 1)
	expect("time=1970-01-01T00:02:41Z&direction=backward", 151, 0, -1)
	expect("time=1970-01-01T00:02:41.5Z", 152, 199, 1)
	expect("time=2000-01-01T00:00:00Z&direction=backward", 199, 0, -1)
	a.do("GET", path+"time=2000-01-01T00:00:00Z", "", 200, `{"messages":[],"next":null}`)
	a.do("GET", path+"time=1970-01-01T00:00:01Z&direction=backward", "", 200, `{"messages":[],"next":null}`)

	a.do("PUT", "/api/policies/%2F/p", `{"pattern":"s","definition":{"max-length-bytes":500}}`, 201, "")
	a.must(&command.Publish{VHost: []byte("/"), Key: []byte("s"), Properties: []byte{0, 0}})
	info, _ := a.machine.Stream("/", "s")
	if info.First == 0 {
		t.Fatal("retention has removed nothing")
	}
	expect("direction=backward", 200, int(info.First), -1)
	a.do("GET", path+"direction=backward&from=0", "", 200, `{"messages":[],"next":null}`)

	a.do("GET", path+"direction=up", "", 400, "")
	a.do("GET", path+"time=noon", "", 400, "")
	a.do("PUT", "/api/queues/%2F/q", `{"durable":true}`, 201, "")
	a.do("GET", "/api/queues/%2F/q/messages?direction=backward", "", 400, "")
}
