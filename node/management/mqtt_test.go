package management

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"warren/fsm"
	"warren/fsm/command"
	"warren/fsm/fsmtest"
	"warren/protocol/wire"
)

func mqttPublish(topic, body string) *command.Publish {
	return &command.Publish{
		VHost: []byte("/"), Exchange: []byte("amq.topic"), Key: []byte(strings.ReplaceAll(topic, "/", ".")), Properties: []byte{0, 0}, Body: []byte(body),
	}
}

func (a *api) retain(topic, body string) {
	p := mqttPublish(topic, body)
	p.Retained = []byte(topic)
	a.must(p)
}

// mqttClient opens a session with a delayed will, an own subscription and a shared one.
func (a *api) mqttClient(id string, conn uint64) {
	a.must(&command.SessionOpen{VHost: "/", Client: id, Conn: conn, Expiry: 60_000, Will: mqttPublish("secret/"+id, "gone").Append(nil), WillDelay: 5000})
	options := wire.Table{{Name: "x-mqtt-options", Value: uint8(2 | 4)}, {Name: "x-mqtt-identifier", Value: int64(7)}}
	for _, s := range []struct {
		tag, queue, key string
		args            wire.Table
	}{{"qos1", id + "qos1", "to.*", options}, {"1 0 $share/g/jobs/#", "g/jobs/#:shared", "jobs.#", nil}} {
		queue := command.SubscriptionPrefix + s.queue
		a.must(&command.QueueDeclare{VHost: "/", Conn: conn, Name: queue, Durable: true, AutoDelete: true})
		a.must(&command.Consume{VHost: "/", Channel: command.Channel{Conn: conn, Number: 1}, Queue: queue, Tag: s.tag, Subscriber: true, Shared: s.tag != "qos1"})
		a.must(&command.Bind{Binding: command.Binding{VHost: "/", Conn: conn, Source: "amq.topic", Destination: queue, Key: s.key, Args: s.args}})
	}
}

// newUser returns the API for a new user with a tag. An empty pattern of topics gives no permissions.
func (a *api) newUser(user, tag, readTopics, writeTopics string) *api {
	a.do("PUT", "/api/users/"+user, `{"password":"p","tags":"`+tag+`"}`, 201, "")
	if readTopics != "" {
		a.do("PUT", "/api/permissions/%2F/"+user, `{"configure":"^$","write":".*","read":".*"}`, 201, "")
		a.do("PUT", "/api/topic-permissions/%2F/"+user, fmt.Sprintf(`{"exchange":"amq.topic","read":%q,"write":%q}`, readTopics, writeTopics), 201, "")
	}
	return &api{a.broker, a.t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.SetBasicAuth(user, "p")
		a.handler.ServeHTTP(w, r)
	})}
}

func TestMQTTSessions(t *testing.T) {
	a := newAPI(t)
	a.mqttClient("here", 1)
	a.mqttClient("away", 2)
	a.must(&command.ConnectionClose{Conn: 2})
	p := mqttPublish("to/x", "four")
	p.Properties = wire.AppendProperties(nil, &wire.Properties{Present: wire.FlagDeliveryMode, DeliveryMode: 2})
	a.must(p)
	a.must(mqttPublish("to/x", "QoS 0"))

	const sessions = "/api/mqtt/sessions/%2F"
	a.do("GET", "/api/mqtt/summary", "", 200, `{"sessions_connected":1,"sessions_absent":1,"subscriptions":3}`)
	a.do("GET", sessions+"?sort=client_id", "", 200, `[
		{"client_id":"away","state":"absent","disconnected_at":1000,"expires_at":61000,"subscriptions":2,"messages_queued":1,"bytes_queued":4,"messages_dropped":1},
		{"client_id":"here","state":"connected","disconnected_at":null,"expires_at":null,"expiry_interval":60,"has_will":true}]`)
	a.do("GET", "/api/mqtt/sessions?state=absent", "", 200, `[{"client_id":"away"}]`)
	a.do("GET", sessions+"?page=1&name=HER", "", 200, `{"total_count":2,"items":[{"client_id":"here"}]}`)
	a.do("GET", sessions+"/away", "", 200, `{"will":{"delay":5,"due_at":6000,"message":{"topic":"secret/away","payload":"gone"}}}`)
	a.do("GET", sessions+"/away/subscriptions", "", 200, `[
		{"filter":"jobs/#","group":"g","qos":1},{"filter":"to/+","group":"","qos":2,"no_local":true,"identifier":7,"queue_messages_ready":1}]`)
	a.do("GET", sessions+"/none", "", 404, notFoundBody)

	monitor, narrow := a.newUser("monitor", "monitoring", "", ""), a.newUser("narrow", "management", "^secret.here", "^$")
	monitor.do("GET", sessions+"/away", "", 200, `{"will":{"delay":5,"message":null}}`)
	narrow.do("GET", sessions+"/away", "", 200, `{"will":{"message":null}}`)
	narrow.do("GET", sessions+"/here", "", 200, `{"will":{"message":{"payload":"gone"}}}`)
	monitor.do("DELETE", sessions+"/away?will=discard", "", 401, "")
	narrow.do("DELETE", sessions+"/away?will=discard", "", 401, "")
	stranger := a.newUser("stranger", "management", "", "")
	stranger.do("GET", sessions, "", 401, "")
	stranger.do("GET", "/api/mqtt/sessions", "", 200, `[]`)

	a.do("PUT", "/api/queues/%2F/wills", `{"durable":true}`, 201, "")
	a.do("POST", "/api/bindings/%2F/e/amq.topic/q/wills", `{"routing_key":"secret.#"}`, 201, "")
	a.do("DELETE", sessions+"/away", "", 400, "")
	a.do("DELETE", sessions+"/away?will=discard", "", 204, "")
	a.do("DELETE", sessions+"/here?will=publish", "", 204, "")
	a.do("GET", "/api/queues/%2F/wills/messages", "", 200, `{"messages":[{"routing_key":"secret.here"}]}`)
	a.do("GET", "/api/mqtt/summary/%2F", "", 200, `{"sessions_connected":0,"sessions_absent":0,"subscriptions":0}`)
}

func TestMQTTRetained(t *testing.T) {
	a := newAPI(t)
	const retained = "/api/mqtt/retained/%2F"
	a.do("GET", retained, "", 200, `{"messages":[],"next":null}`)
	for _, topic := range []string{"$x", "a", "a/1", "a/2", "ab", "b/1"} {
		a.retain(topic, "é"+topic)
	}
	a.do("GET", retained+"/count", "", 200, `{"count":6,"bytes":26}`)
	a.do("GET", retained+"?filter=a/%23&count=2", "", 200, `{"messages":[{"topic":"a"},{"topic":"a/1","payload":"éa/1"}],"next":"a/1"}`)
	a.do("GET", retained+"?filter=a/%23&count=2&after=a/1", "", 200, `{"messages":[{"topic":"a/2"}],"next":null}`)
	a.do("GET", retained+"?filter=a&truncate=1", "", 200, `{"messages":[{"payload":"","payload_encoding":"string","payload_bytes":3}]}`)
	a.do("GET", retained+"?filter=%2B/1", "", 200, `{"messages":[{"topic":"a/1"},{"topic":"b/1"}]}`)
	a.do("GET", retained+"?filter=a%23", "", 400, "")
	a.do("GET", "/api/mqtt/retained/none", "", 404, notFoundBody)
	a.do("DELETE", retained, "", 400, "")

	monitor, narrow := a.newUser("monitor", "monitoring", "", ""), a.newUser("narrow", "management", `^a\.`, `\.1$`)
	monitor.do("GET", retained, "", 401, "")
	monitor.do("GET", "/api/mqtt/summary", "", 200, `{"retained_messages":6,"retained_bytes":26}`)
	narrow.do("GET", retained, "", 200, `{"messages":[{"topic":"a/1"},{"topic":"a/2"}]}`)
	narrow.do("DELETE", retained+"?filter=%23", "", 200, `{"deleted":1,"kept":1,"next":null}`)

	const many = 2*command.MaxRetainedDelete + 1 // several views and log entries
	for i := range many {
		a.retain(fmt.Sprint("many/", i), "x")
	}
	a.do("GET", retained+"/count?filter=many/%2B", "", 200, fmt.Sprintf(`{"count":%d}`, many))
	a.do("DELETE", retained+"?filter=%23", "", 200, fmt.Sprintf(`{"deleted":%d,"kept":0}`, many+4))
	a.do("GET", retained, "", 200, `{"messages":[{"topic":"$x"}]}`)
	a.View(func(m *fsm.Machine) {
		if _, err := m.Check(); err != nil {
			t.Error(err)
		}
	})
}

// unlockedRecords fails to read while the machine is locked.
type unlockedRecords struct {
	*fsmtest.Records
	mu *sync.Mutex
}

func (r unlockedRecords) Share(record command.Record) ([]byte, error) {
	for range 1000 { // a view of another goroutine ends
		if r.mu.TryLock() {
			defer r.mu.Unlock()
			return r.Records.Share(record)
		}
		time.Sleep(10 * time.Millisecond)
	}
	return nil, errors.New("read under the machine's lock")
}

func TestRetainedAreReadOutsideOfViews(t *testing.T) {
	a, records := newAPI(t), new(fsmtest.Records)
	p := mqttPublish("t", "on disk")
	p.Retained, p.Properties = p.Key, wire.AppendProperties(nil, &wire.Properties{Present: wire.FlagExpiration, Expiration: "500"})
	a.must(p)
	a.View(func(m *fsm.Machine) {
		saved := &fsmtest.Saved{Records: records}
		a.machine = fsm.New(unlockedRecords{records, &a.mu})
		if err := errors.Join(m.Capture().Save(saved), a.machine.Load(saved.Reader())); err != nil {
			t.Fatal(err)
		}
	})
	before := records.Reads
	a.do("GET", "/api/mqtt/retained/%2F", "", 200, `{"messages":[{"topic":"t","payload":"on disk","expires_at":1500}]}`)
	if records.Reads == before {
		t.Error("the message was in memory")
	}
}
