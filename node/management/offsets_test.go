package management

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"warren/fsm/command"
	"warren/node/status"
)

func TestStoredOffsets(t *testing.T) {
	a := newAPI(t)
	newStream(a, 10)
	const path = "/api/queues/%2F/s/offsets"
	a.do("GET", path, "", 200, `[]`)
	a.do("PUT", path+"/b", `{"offset":3}`, 201, "")
	a.do("PUT", path+"/a%2Fx", `{"offset":"next"}`, 201, "")
	a.do("GET", path, "", 200, `[{"name":"a/x","offset":9,"offset_lag":0,"lag_seconds":0},{"name":"b","offset":3,"offset_lag":6,"missed":0,"stored_at":19000}]`)
	a.do("PUT", path+"/b", `{"offset":"first"}`, 204, "")
	a.do("GET", path+"/b", "", 200, `{"offset":-1,"offset_lag":10}`)
	for _, body := range []string{`{}`, `{"offset":10}`, `{"offset":-2}`, `{"offset":1.5}`, `{"offset":"last"}`, `{"offset":[1]}`} {
		a.do("PUT", path+"/b", body, 400, `{"reason":"offset must be first, next, or the last processed offset from -1 to 9"}`)
	}
	a.do("PUT", path+"/"+strings.Repeat("x", 256), `{"offset":1}`, 400, "")
	a.do("DELETE", path+"/a%2Fx", "", 204, "")
	a.do("DELETE", path+"/a%2Fx", "", 404, "")
	a.do("GET", path+"/a%2Fx", "", 404, notFoundBody)
	a.do("PUT", "/api/queues/%2F/q", `{"durable":true}`, 201, "")
	a.do("GET", "/api/queues/%2F/q/offsets", "", 400, `{"reason":"queue 'q' in vhost '/' is not a stream"}`)

	for i := range 600 { // more than one view reads
		a.must(&command.OffsetStore{VHost: "/", Stream: "s", Name: fmt.Sprint("r", i), Offset: 5})
	}
	a.do("GET", path+"?page=1&page_size=1&sort=offset_lag&sort_reverse=true", "", 200, `{"total_count":601,"items":[{"name":"b"}]}`)
	a.do("GET", "/api/queues/%2F/s", "", 200, `{"stream":{"stored_offsets":601}}`)
}

func TestOldestReadyAge(t *testing.T) {
	a := newAPI(t)
	newStream(a, 1)
	a.now = time.Now().Add(-100 * time.Hour).UnixMilli()
	for _, name := range []string{"old", "new", "empty"} {
		a.do("PUT", "/api/queues/%2F/"+name, `{"durable":true}`, 201, "")
		if name != "empty" {
			a.must(&command.Publish{VHost: []byte("/"), Key: []byte(name), Properties: []byte{0, 0}})
		}
		a.now += 50 * time.Hour.Milliseconds()
	}
	a.do("GET", "/api/queues?sort=oldest_ready_age_seconds&sort_reverse=true&kind=queue", "", 200, `[{"name":"old"},{"name":"new"},{"oldest_ready_age_seconds":null}]`)
	a.do("GET", "/api/queues/%2F/s", "", 200, `{"oldest_ready_age_seconds":null}`)
	a.stats = map[string]status.Node{"id1": {Raft: status.Raft{State: "Leader"}}}
	a.server.stats.Survey(1000)
	for _, c := range []struct {
		path, before string
		hours        int
	}{
		{"/api/queues/%2F/new", `"oldest_ready_age_seconds":`, 50},
		{"/metrics", "\nrabbitmq_queue_oldest_ready_age_seconds ", 100},
		{"/metrics/per-object", `rabbitmq_queue_oldest_ready_age_seconds{queue="new",vhost="/"} `, 50},
		{"/metrics/per-object", `rabbitmq_queue_oldest_ready_age_seconds{queue="empty",vhost="/"} `, 0},
	} {
		_, text, _ := strings.Cut(a.request("GET", c.path, "").Body.String(), c.before)
		var seconds int
		if _, err := fmt.Sscanf(text, "%d", &seconds); err != nil || seconds/3600 != c.hours {
			t.Errorf("%s: %s %d, want %d hours (%v)", c.path, c.before, seconds, c.hours, err)
		}
	}
}
