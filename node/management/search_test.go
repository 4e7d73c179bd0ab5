package management

import (
	"encoding/json"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"warren/fsm/command"
	"warren/protocol/wire"
)

// searchPage is an answer with messages of a queue.
type searchPage struct {
	Messages           []struct{ ID, Payload string }
	Next               *string
	Scanned, Remaining int
}

func (a *api) search(queue, query string) (p searchPage) {
	a.t.Helper()
	w := a.request("GET", "/api/queues/%2F/"+queue+"/messages?"+query, "")
	if err := json.Unmarshal(w.Body.Bytes(), &p); w.Code != 200 || err != nil {
		a.t.Fatalf("%s: %d %s", query, w.Code, w.Body)
	}
	return p
}

func TestSearch(t *testing.T) {
	a := newAPI(t)
	headers := func(text string) string { return "headers=" + url.QueryEscape(text) }
	for _, kind := range []string{"classic", "stream"} {
		a.must(&command.QueueDeclare{VHost: "/", Name: kind, Durable: true, Args: wire.Table{{Name: "x-queue-type", Value: kind}}})
		for i := range 4 {
			p := wire.Properties{
				Present: wire.FlagHeaders | wire.FlagMessageID | wire.FlagCorrelationID, MessageID: fmt.Sprint("m", i), CorrelationID: fmt.Sprint("c", i%2),
				Headers: wire.Table{{Name: "n", Value: int16(i)}, {Name: fmt.Sprint("only", i), Value: true}},
			}
			a.must(&command.Publish{VHost: []byte("/"), Key: []byte(kind), Properties: wire.AppendProperties(nil, &p), Body: fmt.Append(nil, "<", i, ">")})
		}
		for query, want := range map[string]string{
			"message_id=m2": "<2>", "message_id=m": "", "correlation_id=c1": "<1><3>", "text=3%3E": "<3>", "text=3&correlation_id=c0": "",
			headers(`{"only1":null}`): "<1>", headers(`{"n":"2"}`): "<2>", headers(`{"only0":"true"}`): "<0>", headers(`{"n":"02"}`): "",
		} {
			p, got := a.search(kind, query), ""
			for _, m := range p.Messages {
				got += m.Payload
			}
			if got != want || p.Scanned != 4 || p.Remaining != 0 || p.Next != nil {
				t.Errorf("%s, %s: %+v, want %s", kind, query, p, want)
			}
		}
		if p := a.search(kind, "correlation_id=c0&count=1"); p.Scanned != 2 || p.Remaining != 2 {
			t.Errorf("%s, one match: %+v", kind, p)
		}
	}
	if p := a.search("stream", "correlation_id=c1&count=1&direction=backward"); len(p.Messages) != 1 || p.Messages[0].Payload != "<3>" ||
		p.Remaining < 2 || p.Scanned+p.Remaining != 4 {
		t.Errorf("backward: %+v", p)
	}
	a.do("GET", "/api/queues/%2F/classic/messages?text="+strings.Repeat("x", 256), "", 400, `{"error":"bad_request"}`)
	a.do("POST", "/api/queues/%2F/classic/move", `{"to":{"queue":"stream"},"filter":{"text":"1","correlation_id":"c1"}}`, 200, `{"moved":1}`)
}

// TestSearchIsBounded searches more bytes than one request examines.
func TestSearchIsBounded(t *testing.T) {
	const count = 140
	a := newAPI(t)
	a.must(&command.QueueDeclare{VHost: "/", Name: "q", Durable: true})
	for range count - 1 {
		a.publish("q", strings.Repeat("x", 512<<10))
	}
	a.publish("q", "needle")
	p := a.search("q", "text=needle")
	if len(p.Messages) != 0 || p.Next == nil {
		t.Fatalf("one request searched all: %+v", p)
	}
	for scanned := p.Scanned; p.Next != nil; scanned += p.Scanned {
		if scanned+p.Remaining != count {
			t.Fatalf("after %d messages: %+v", scanned, p)
		}
		p = a.search("q", "text=needle&from="+*p.Next)
	}
	if len(p.Messages) != 1 || p.Remaining != 0 {
		t.Errorf("at the end: %+v", p)
	}
}

func TestDeleteAndRetryMessage(t *testing.T) {
	a := newAPI(t)
	hash, algorithm, _ := a.guard.Hash(t.Context(), "pw")
	for user, p := range map[string][2]string{"none": {"^$", ".*"}, "reader": {"^dead$", "^$"}, "mover": {"^dead$", "^work$"}} {
		a.must(&command.UserPut{Name: user, SetPassword: true, Hash: hash, Algorithm: algorithm, SetTags: true, Tags: []string{"management"}})
		a.must(&command.PermissionSet{User: user, VHost: "/", Read: p[0], Write: p[1]})
	}
	dead := &command.QueueDeclare{VHost: "/", Name: "dead", Durable: true}
	a.must(dead)
	a.must(&command.QueueDeclare{VHost: "/", Name: "work", Durable: true, Args: wire.Table{
		{Name: "x-dead-letter-exchange", Value: ""}, {Name: "x-dead-letter-routing-key", Value: "dead"},
	}})
	ch := command.Channel{Conn: 7, Number: 1}
	for i := range 3 {
		a.publish("work", fmt.Sprint(i))
		a.must(&command.Get{VHost: "/", Channel: ch, Queue: "work"})
	}
	a.must(&command.Settle{Channel: ch, From: 1, To: 3, Disposition: command.Reject})
	a.must(&command.Get{VHost: "/", Channel: ch, Queue: "dead"})
	var path []string
	for _, m := range a.search("dead", "").Messages {
		path = append(path, "/api/queues/%2F/dead/messages/"+m.ID)
	}
	a.as("reader", "DELETE", path[0], "", 400, "is unacknowledged")
	a.as("mover", "POST", path[0]+"/retry", "", 400, "is unacknowledged")
	a.as("none", "DELETE", path[1], "", 401, "read access to queue 'dead'")
	a.as("none", "POST", path[1]+"/retry", "", 401, "read access to queue 'dead'")
	a.as("reader", "POST", path[1]+"/retry", "", 401, "write access to queue 'work'")
	a.as("mover", "POST", path[1]+"/retry", "", 200, `{"queue":"work"}`)
	a.as("mover", "POST", path[1]+"/retry", "", 404, "does not exist")
	a.as("reader", "DELETE", path[2], "", 204, "")
	a.as("reader", "DELETE", "/api/queues/%2F/dead/messages/3", "", 400, "id must be")
	a.do("GET", "/api/queues/%2F/work/messages", "", 200, `{"messages":[{"payload":"1","routing_key":"work"}]}`)
	a.do("GET", "/api/queues/%2F/dead/messages", "", 200, `{"messages":[{"payload":"0"}]}`)

	a.must(&command.QueueDelete{VHost: "/", Name: "dead"})
	a.must(dead)
	a.publish("dead", "another")
	a.as("reader", "DELETE", path[0], "", 404, "does not exist")
	a.do("GET", "/api/queues/%2F/dead/messages", "", 200, `{"messages":[{"sequence":"1","payload":"another"}]}`)
}
