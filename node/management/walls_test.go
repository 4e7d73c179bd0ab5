package management

import (
	"bytes"
	"log/slog"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"warren/fsm"
	"warren/fsm/command"
	"warren/fsm/limit"
	"warren/node/status"
)

// addTenant adds a user with the password "pw" and all permissions in a vhost.
func (a *api) addTenant(user, tag, vhost string) {
	a.t.Helper()
	a.must(&command.UserPut{
		Name: user, SetPassword: true, Hash: a.access().RabbitHash("pw"), Algorithm: "rabbit_password_hashing_sha256",
		SetTags: true, Tags: []string{tag},
	})
	a.must(&command.VHostPut{Name: vhost})
	a.must(&command.PermissionSet{User: user, VHost: vhost, Configure: ".*", Write: ".*", Read: ".*"})
}

// TestPolicymakerStaysBelowLimits tries every route to a setting that binds a tenant or affects
// other vhosts.
func TestPolicymakerStaysBelowLimits(t *testing.T) {
	a := newAPI(t)
	a.addTenant("ann", "policymaker", "v")
	a.do("PUT", "/api/vhost-limits/v/max-queues", `{"value":1}`, 204, "")
	a.do("PUT", "/api/operator-policies/v/o", `{"pattern":"","definition":{"max-length":1}}`, 201, "")
	paths := []string{
		"cluster-name", "vhosts/v", "vhost-limits/v/max-queues", "parameters/vhost-limits/v/limits", "user-limits/ann/max-channels",
		"operator-policies/v/o", "parameters/operator_policy/v/o",
		"global-parameters/consumer_timeout", "global-parameters/cluster_name", "global-parameters/event_exchange_vhost",
	}
	for _, d := range limit.All {
		paths = append(paths, "global-parameters/"+d.Name)
	}
	for _, path := range paths {
		a.as("ann", "PUT", "/api/"+path, `{"value":1}`, 401, "Not administrator user")
		if path != "cluster-name" {
			a.as("ann", "DELETE", "/api/"+path, "", 401, "Not administrator user")
		}
	}
	for _, path := range []string{"definitions", "definitions/v", "all-configuration"} {
		a.as("ann", "POST", "/api/"+path, `{}`, 401, "Not administrator user")
	}
	a.as("ann", "DELETE", "/api/policies/v/o", "", 404, "")
	a.as("ann", "PUT", "/api/parameters/internal-tracing/v/firehose", `{"value":true}`, 400, "")
}

func TestManyTags(t *testing.T) {
	a := newAPI(t)
	a.do("PUT", "/api/users/guest/tags", `{"tags":"administrator`+strings.Repeat(",t", 100)+`"}`, 400, `{"reason":"there are 101 tags, the limit is 100"}`)
}

func TestEventVHost(t *testing.T) {
	a := newAPI(t)
	a.do("PUT", "/api/global-parameters/event_exchange_vhost", `{"value":true}`, 400, "")
	a.do("PUT", "/api/global-parameters/event_exchange_vhost", `{"value":"\/\ud83d\ude00<"}`, 201, "")
	a.View(func(m *fsm.Machine) {
		if got := m.EventVHosts("v"); got != [2]string{"v", "/😀<"} {
			t.Errorf("events go to %q", got)
		}
	})
}

// TestEveryRouteKeepsTenantsApart requests every route as a tenant, with the names of another
// vhost's objects, and as a monitoring user. A new route is covered without a change here.
func TestEveryRouteKeepsTenantsApart(t *testing.T) {
	a := newAPI(t)
	a.addTenant("ann", "policymaker", "v")
	a.addTenant("looker", "monitoring", "v")
	a.addTenant("secret", "management", "secret")
	a.must(&command.QueueDeclare{VHost: "secret", Name: "secret", Durable: true})
	a.must(&command.ExchangeDeclare{VHost: "secret", Name: "secret", Type: "topic", Durable: true})
	a.must(&command.Bind{Binding: command.Binding{VHost: "secret", Source: "secret", Destination: "secret"}})
	a.must(&command.Consume{VHost: "secret", Channel: command.Channel{Conn: 7, Number: 1}, Queue: "secret", Tag: "secret"})
	a.must(&command.ParameterPut{VHost: "secret", Component: "shovel", Name: "secret", Value: `{}`})
	a.do("PUT", "/api/policies/secret/secret", `{"pattern":"","definition":{"max-length":1}}`, 201, "")
	a.do("PUT", "/api/vhost-limits/secret/max-queues", `{"value":5}`, 204, "")
	a.connections = []status.Connection{{ConnectionKey: status.ConnectionKey{NodeID: "id1", ID: 7}, Name: "secret", User: "secret", VHost: "secret"}}

	parameter := regexp.MustCompile(`\{\w+\}`)
	fill := strings.NewReplacer("{component}", "shovel", "{node}", "n1", "{port}", "5672", "{protocol}", "amqp")
	for _, route := range a.server.router.Routes() {
		if !route.NeedsLogin() {
			continue
		}
		method, pattern, _ := strings.Cut(route.String(), " ")
		path := "/api/" + parameter.ReplaceAllString(fill.Replace(pattern), "secret")
		try := func(user string) (int, string) {
			w := a.request(method, path, `{}`, func(r *http.Request) { r.SetBasicAuth(user, "pw") })
			return w.Code, w.Body.String()
		}
		code, body := try("ann")
		if (method != "GET" || strings.Contains(pattern, "{vhost}")) && code != 401 {
			t.Errorf("%s as a tenant: %d %s", route, code, body)
		} else if strings.Contains(body, "secret") {
			t.Errorf("%s shows a tenant %s", route, body)
		}
		if method == "GET" {
			continue
		}
		if code, body := try("looker"); code != 401 {
			t.Errorf("%s as a monitoring user: %d %s", route, code, body)
		}
	}
}

// TestAuthorOfParameter checks who is recorded as the author, and who sees the passwords.
func TestAuthorOfParameter(t *testing.T) {
	a := newAPI(t)
	a.addTenant("ann", "policymaker", "v")
	a.addTenant("bob", "policymaker", "v")
	authors := func(want ...command.Author) {
		t.Helper()
		var got []command.Author
		a.View(func(m *fsm.Machine) {
			for _, p := range m.Parameters("v") {
				got = append(got, p.Author)
			}
		})
		if !slices.Equal(got, want) {
			t.Errorf("authors %+v, want %+v", got, want)
		}
	}
	const value = `{"value":{"src-uri":["amqp://u:s3cret@h/x"],"src-queue":"q","dest-uri":"amqp:///v"}}`
	a.as("ann", "PUT", "/api/parameters/shovel/v/a", value, 201, "")
	a.request("PUT", "/api/parameters/shovel/v/b", value, func(r *http.Request) { r.RemoteAddr = "[::1]:1234" })
	authors(command.Author{Name: "ann"}, command.Author{Name: "guest", Administrator: true, Loopback: true})

	a.as("ann", "GET", "/api/parameters/shovel/v/a", "", 200, "s3cret")
	a.as("ann", "GET", "/api/parameters/shovel/v/b", "", 200, `["amqp://h/x"]`)
	for _, path := range []string{"parameters", "parameters/shovel/v/a", "shovels/vhost/v/b"} {
		w := a.request("GET", "/api/"+path, "", func(r *http.Request) { r.SetBasicAuth("bob", "pw") })
		if w.Code != 200 || strings.Contains(w.Body.String(), "s3cret") {
			t.Errorf("%s: %d %s", path, w.Code, w.Body)
		}
	}
	a.as("ann", "PUT", "/api/parameters/shovel/v/c", `{"value":{"src-uri":"amqps://h?keyfile=/k","src-queue":"q","dest-uri":"amqp:///v"}}`, 400, "only an administrator")

	// An import does not promote a tenant's shovel.
	file := a.request("GET", "/api/definitions", "").Body.Bytes()
	if err := a.server.Import(t.Context(), file); err != nil {
		t.Fatal(err)
	}
	authors(command.Author{Name: "ann"}, command.Author{Name: "operator of the node", Administrator: true, Loopback: true})
}

// TestNoPasswordsInTheLog sends passwords in requests that fail. The answers set no cookie and
// allow no other origin.
func TestNoPasswordsInTheLog(t *testing.T) {
	var log bytes.Buffer
	b := newBroker(t)
	b.server = New(Config{Broker: b, Access: b.access(), Logger: slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))})
	a := &api{b, t, b.server}
	a.do("POST", "/api/definitions", `{"parameters":[{"component":"shovel","vhost":"/","name":"s","value":{"src_uri":"amqp://u:s3cret@h"}}]}`, 204, "")
	a.request("GET", "/api/queues", "", func(r *http.Request) { r.SetBasicAuth("guest", "s3cret") })
	w := a.request("GET", "/api/whoami", "", func(r *http.Request) { r.Header.Set("Origin", "https://evil.example") })
	if w.Header().Get("Access-Control-Allow-Origin")+w.Header().Get("Set-Cookie") != "" {
		t.Errorf("headers %v", w.Header())
	}
	if text := log.String(); strings.Contains(text, "s3cret") || strings.Contains(text, "Z3Vlc3Q6") || !strings.Contains(text, "login refused") {
		t.Errorf("the log has\n%s", text)
	}
}
