package main

import (
	"bytes"
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
)

// runAs is run, called by a name of RabbitMQ's tools.
func runAs(program string, args ...string) (code int, stdout, stderr string) {
	var out, errs bytes.Buffer
	o := &options{out: &out, program: program}
	code = o.execute(context.Background(), args, strings.NewReader(""), &out, &errs)
	return code, out.String(), errs.String()
}

// TestRabbitMQLogin logs in to another container's node with the variables of RabbitMQ's image.
func TestRabbitMQLogin(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if user, password, _ := r.BasicAuth(); user != "root" || password != "secret" {
			w.WriteHeader(http.StatusUnauthorized)
			_, _ = w.Write([]byte(`{"error":"not_authorized","reason":"Not_Authorized"}`))
		}
	}))
	defer s.Close()
	t.Setenv("RABBITMQ_DEFAULT_USER", "root")
	t.Setenv("RABBITMQ_DEFAULT_PASS", "secret")
	if code, _, errs := runAs("rabbitmqctl", "-n", s.URL, "--longnames", "add_vhost", "shop"); code != 0 {
		t.Errorf("exit code %d: %s", code, errs)
	}
	if code, _, _ := runAs("warrenctl", "-n", s.URL, "add_vhost", "shop"); code != exitNoPerm {
		t.Errorf("warrenctl took RabbitMQ's variables: exit code %d", code)
	}
	t.Setenv("RABBITMQ_DEFAULT_PASS", "wrong")
	if code, _, errs := runAs("rabbitmqctl", "-n", s.URL, "add_vhost", "shop"); code != exitNoPerm || !strings.Contains(errs, "RABBITMQ_DEFAULT_PASS") {
		t.Errorf("exit code %d: %s", code, errs)
	}
}

// TestRabbitmqadmin sends what scripts for RabbitMQ's image declare, and refuses what is
// incomplete.
func TestRabbitmqadmin(t *testing.T) {
	f := newFake(t, answers{
		"PUT /api/queues/a%2Fb/q": {201, ""}, "POST /api/bindings/%2F/e/x/q/q": {201, ""}, "DELETE /api/queues/%2F/q/contents": {204, ""},
		"PUT /api/policies/%2F/p": {201, ""}, "DELETE /api/bindings/%2F/e/x/q/q/~": {204, ""},
		"POST /api/exchanges/%2F/amq.default/publish": {200, `{"routed":false}`},
		"GET /api/queues": {200, `[{"name":"q","messages":3}]`}, "GET /api/queues/v": {200, `[{"name":"q","arguments":{"x-max-length":1}}]`},
	})
	host, port, _ := strings.Cut(strings.TrimPrefix(f.URL, "http://"), ":")
	for _, test := range []struct {
		args      []string
		code      int
		out, body string
	}{
		{[]string{"-V", "a/b", "declare", "queue", "name=q", "queue_type=quorum", `arguments={"x-max-length":1}`}, 0, "queue declared\n",
			`{"arguments":{"x-max-length":1,"x-queue-type":"quorum"},"auto_delete":false,"durable":true,"name":"q","vhost":"a/b"}`},
		{[]string{"declare", "binding", "source=x", "destination=q"}, 0, "binding declared\n",
			`{"destination":"q","destination_char":"q","destination_type":"queue","routing_key":"","source":"x","vhost":"/"}`},
		{[]string{"declare", "policy", "name=p", "pattern=a", `definition={"max-length":5}`}, 0, "policy declared\n",
			`{"apply-to":"all","definition":{"max-length":5},"name":"p","pattern":"a","priority":0,"vhost":"/"}`},
		{[]string{"delete", "binding", "source=x", "destination=q"}, 0, "binding deleted\n", ""},
		{[]string{"purge", "queue", "name=q"}, 0, "queue purged\n", ""},
		{[]string{"publish", "routing_key=k", "payload=p"}, 0, "Message published but NOT routed\n",
			`{"exchange":"amq.default","payload":"p","payload_encoding":"string","properties":{},"routing_key":"k","vhost":"/"}`},
		{[]string{"-f", "tsv", "-q", "list", "queues"}, 0, "q\t3\n", ""},
		{[]string{"-f", "tsv", "-V", "v", "list", "queues", "name", "arguments"}, 0, "name\targuments\nq\t{\"x-max-length\":1}\n", ""},
		{[]string{"declare", "queue"}, exitUsage, "", ""},
		{[]string{"declare", "queue", "q"}, exitUsage, "", ""},
		{[]string{"declare", "queue", "name=q", "arguments=x"}, exitUsage, "", ""},
		{[]string{"declare", "things", "name=q"}, exitUsage, "", ""},
		{[]string{"delete", "queue", "name=none"}, exitData, "", ""},
	} {
		f.body = ""
		code, out, errs := runAs(adminName, append([]string{"-H", host, "-P", port, "-u", "guest", "-p", "guest"}, test.args...)...)
		if code != test.code || out != test.out || f.body != test.body {
			t.Errorf("%q: exit code %d, %q, body %s, %s", test.args, code, out, f.body, errs)
		}
	}
}

// TestOwnNodeHasName finds the node of this machine by its socket, and shows its name.
func TestOwnNodeHasName(t *testing.T) {
	t.Chdir(t.TempDir()) // on macOS, the whole path is too long for a socket
	const dir = "."
	l, err := net.Listen("unix", filepath.Join(dir, "operator.sock"))
	if err != nil {
		t.Fatal(err)
	}
	s := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write([]byte(`{"node":"rabbit@mq1","status":"ok"}`))
	})}
	go func() { _ = s.Serve(l) }()
	defer func() { _ = s.Close() }()
	t.Setenv("WARREN_DATA_DIR", dir)
	for command, want := range map[string]string{
		"ping":          "Ping succeeded: rabbit@mq1\n",
		"check_running": "RabbitMQ on node rabbit@mq1 is fully booted and running\n",
	} {
		for _, node := range []string{"", "rabbit@localhost"} {
			args := []string{"-q", command}
			if node != "" {
				args = append(args, "-n", node)
			}
			if code, out, errs := runAs("rabbitmq-diagnostics", args...); code != 0 || out != want {
				t.Errorf("%q: exit code %d, %q, %s", args, code, out, errs)
			}
		}
	}
	if code, _, errs := runAs("rabbitmqctl", "wait", "--pid", "1", "--timeout", "5"); code != 0 {
		t.Errorf("wait --pid: exit code %d, %s", code, errs)
	}
}
