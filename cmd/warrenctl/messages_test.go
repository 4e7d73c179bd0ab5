package main

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
)

func TestBrowse(t *testing.T) {
	f := newFake(t, answers{
		"GET /api/queues/%2F/q/messages": {200, `{"messages":[{"id":"7-1","sequence":"1","state":"ready","exchange":"x","routing_key":"k","payload_bytes":3,"payload":"one","properties":{"headers":{"a":1}}}],"next":"2"}`},
		"GET /api/queues/%2F/e/messages": {200, `{"messages":[],"next":null}`},
	})
	f.expect(t, []string{"browse", "q", "--count", "1"}, 0, `Browsing queue 'q' in vhost '/' ...
id	state	exchange	routing_key	payload_bytes	payload
7-1	ready	x	k	3	one
There may be more: --from 2
`, "")
	f.expect(t, []string{"browse", "-q", "q", "--count", "2", "properties"}, 0, "properties\n{\"headers\":{\"a\":1}}\n{\"headers\":{\"a\":1}}\n", "")
	f.expect(t, []string{"browse", "-q", "e"}, 0, "", "")
	f.expect(t, []string{"browse", "-q", "none"}, exitData, "", "Error: Queue 'none' in vhost '/' does not exist\n")
	f.expect(t, []string{"browse", "-q", "q", "--count", "0"}, exitUsage, "", "Error: count must be a positive number, not 0\n")
	f.expect(t, []string{"browse", "-q", "q", "--headers", "{"}, exitData, "", "Error: Could not parse JSON document: unexpected end of JSON input\n")
	f.expect(t, []string{"browse", "-q", "q", "--text", ""}, exitUsage, "", "Error: --text must not be empty\n")
	f.expect(t, []string{"browse", "-q", "q", "odd"}, exitUsage, "",
		"Error: browse has no column odd. Columns: id, sequence, state, redelivered, delivery_count, exchange, routing_key, properties, expires_at, offset, appended_at, payload_bytes, payload, payload_encoding\n")
}

// TestBrowseStops interrupts a search during its second request.
func TestBrowseStops(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has("from") {
			interrupt()
			<-r.Context().Done()
			return
		}
		fmt.Fprint(w, `{"messages":[{"id":"7-1"}],"next":"900","scanned":899,"remaining":5000}`)
	}))
	defer server.Close()
	var out, errs strings.Builder
	code := Run(ctx, []string{"-n", server.URL, "browse", "q", "id", "--text", "x"}, &out, &errs)
	if code == 0 || !strings.HasSuffix(out.String(), "id\n7-1\nThere may be more: --from 900\n") || errs.String() != "Error: interrupted\n" {
		t.Errorf("exit %d\n%s%s", code, &out, &errs)
	}
}

func TestMove(t *testing.T) {
	f := newFake(t, answers{
		"POST /api/queues/%2F/q/move":    {200, `{"moved":3,"kept":1,"full":false,"done":true,"next":"9"}`},
		"POST /api/queues/%2F/end/move":  {200, `{"moved":2,"kept":0,"full":true,"done":true,"next":"4"}`},
		"POST /api/queues/%2F/some/move": {200, `{"moved":2,"kept":0,"full":false,"done":true,"next":"4"}`},
		"GET /api/queues/%2F/some":       {200, `{"messages_ready":4,"messages_parked":9}`},
	})
	f.expect(t, []string{"move", "q", "--to-queue", "r"}, 0,
		"Moving messages of queue 'q' in vhost '/' ...\n3 messages were moved\n1 stay, as no queue would take them\n", "")
	f.expect(t, []string{"move", "-q", "q", "--redrive", "first", "--parked", "--headers", `{"a":1}`, "--routing-key", "k"}, 0,
		"3 messages were moved\n1 stay, as no queue would take them\n", "")
	f.expect(t, []string{"move", "-q", "end", "--to-exchange", "x", "--with-key", "k", "--count", "9"}, 0, "2 messages were moved\nit ended at a queue that is full\n", "")
	f.expect(t, []string{"move", "--formatter", "json", "q", "--to-queue", "r"}, 0, `{"full":false,"kept":1,"moved":3}`+"\n", "")
	want := []string{
		`{"filter":{},"state":"ready","to":{"queue":"r"}}`,
		`{"filter":{"headers":{"a":1},"routing_key":"k"},"state":"parked","to":{"redrive":"first"}}`,
		`{"count":9,"filter":{},"state":"ready","to":{"exchange":"x","routing_key":"k"}}`,
		`{"filter":{},"state":"ready","to":{"queue":"r"}}`,
	}
	if !slices.Equal(f.bodies, want) {
		t.Errorf("sent %q, want %q", f.bodies, want)
	}
	f.bodies = nil
	f.expect(t, []string{"move", "-q", "some", "--to-queue", "r", "--rate", "2"}, 0, "4 messages were moved\n", "")
	want = []string{`{"count":2,"filter":{},"state":"ready","to":{"queue":"r"}}`, `{"count":2,"filter":{},"from":"4","state":"ready","to":{"queue":"r"}}`}
	if !slices.Equal(f.bodies, want) {
		t.Errorf("sent %q, want %q", f.bodies, want)
	}
	f.expect(t, []string{"move", "-q", "q"}, exitUsage, "", "Error: where to? Use --to-queue, --to-exchange or --redrive\n")
	f.expect(t, []string{"move", "-q", "none", "--to-queue", "r"}, exitData, "", "Error: Queue 'none' or queue 'r' in vhost '/' does not exist\n")
}

func TestRoute(t *testing.T) {
	f := newFake(t, answers{
		"POST /api/exchanges/%2F/x/route": {200, `{"queues":[{"name":"q","certain":true}],"hops":[
			{"why":"binding","source":"x","destination":"q","destination_type":"queue","routing_key":"a.#","arguments":{}}],"truncated":false}`},
		"POST /api/exchanges/%2F/amq.default/route": {200, `{"queues":[],"hops":[],"truncated":false}`},
	})
	f.expect(t, []string{"route", "x", "a.b", "--headers", `{"n":7}`}, 0, `Routing a message with key 'a.b' from exchange 'x' in vhost '/' ...
why	source_name	destination_name	destination_kind	routing_key	arguments
binding	x	q	queue	a.#	[]
`, "")
	if want := `{"properties":{"headers":{"n":7}},"routing_key":"a.b"}`; f.body != want {
		t.Errorf("sent %s, want %s", f.body, want)
	}
	f.expect(t, []string{"route", "", "none"}, 0, "Routing a message with key 'none' from exchange '' in vhost '/' ...\nNo queue gets it.\n", "")
	f.expect(t, []string{"route", "-q", "none", "k"}, exitData, "", "Error: Exchange 'none' in vhost '/' does not exist\n")
	f.expect(t, []string{"route", "-q", "x", "k", "--headers", "{"}, exitData, "", "Error: Could not parse JSON document: unexpected end of JSON input\n")
}
