package vhost

import (
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"warren/fsm/command"
	"warren/fsm/policy"
	"warren/fsm/queue"
	"warren/protocol/wire"
)

// samples has valid values for the names that take no number, without the prefix "x-".
var samples = map[string]any{
	"queue-type": "quorum", "overflow": "reject-publish", "single-active-consumer": true, "max-age": "1D",
	"dead-letter-exchange": "other", "dead-letter-routing-key": "key", "dead-letter-strategy": "at-least-once",
	"delayed-retry-type": "all", "queue-mode": "lazy", "queue-version": int64(2), "cache-persistence": "memory",
	"queue-leader-locator": "balanced", "queue-master-locator": "random", "member-placement-tag": "zone",
	"ha-mode": "all", "ha-promote-on-failure": "always", "ha-promote-on-shutdown": "always", "ha-sync-mode": "manual",
}

// effects reports whether some type of queue accepts an argument or policy key, and whether it
// changes each of the queues that accept it.
func effects(name string) (accepted, changesAll, changesAny bool) {
	key, isArgument := strings.CutPrefix(name, "x-")
	field := wire.Field{Name: name, Value: int64(32)}
	if v, ok := samples[key]; ok {
		field.Value = v
	}
	store := queue.NewStore(nil)
	state := func(spec command.QueueDeclare, p *policy.Policy) []any {
		q := store.NewQueue(1, spec)
		q.Applied.User = p
		settings := new(VHost).settings(q)
		q.Spec, q.Applied = command.QueueDeclare{}, policy.Applied{}
		return []any{q, settings}
	}
	changesAll = true
	for _, args := range []wire.Table{
		{{Name: "x-queue-type", Value: "classic"}, {Name: "x-dead-letter-exchange", Value: "dlx"}},
		{{Name: "x-queue-type", Value: "quorum"}, {Name: "x-dead-letter-exchange", Value: "dlx"}},
		{{Name: "x-queue-type", Value: "stream"}},
	} {
		kind := typeOf(args)
		plain := command.QueueDeclare{Name: "q", Durable: true}
		plain.Args = slices.DeleteFunc(args, func(f wire.Field) bool { return f.Name == "x-"+key })
		with := plain
		var p *policy.Policy
		if isArgument {
			if with.Args = append(slices.Clip(plain.Args), field); checkNewQueue(&with) != nil {
				continue
			}
		} else {
			var set policy.Set
			if p, _ = policy.New(policy.Policy{Definition: wire.Table{field}}, false); p == nil {
				continue
			}
			set.Put(p)
			if p, _ = set.For(policy.Target{Name: "q", QueueType: kind}, &store.Meter); p == nil || kind == "stream" && key == "consumer-timeout" {
				continue // the page names this exception
			}
		}
		changed := !reflect.DeepEqual(state(plain, nil), state(with, p))
		accepted, changesAll, changesAny = true, changesAll && changed, changesAny || changed
	}
	return accepted, changesAll, changesAny
}

// TestArgumentsPage checks that docs/arguments.md lists each argument of queues and each policy key,
// and in the right table.
func TestArgumentsPage(t *testing.T) {
	page, err := os.ReadFile("../../docs/arguments.md")
	if err != nil {
		t.Fatal(err)
	}
	table := func(title string) (names []string) {
		_, section, _ := strings.Cut(string(page), "\n## "+title+"\n")
		section, _, _ = strings.Cut(section, "\n## ")
		for _, m := range regexp.MustCompile("[|,] `([a-z-]+)`").FindAllStringSubmatch(section, -1) {
			names = append(names, m[1])
		}
		return names
	}
	honoured, inert := table("Queues"), table("Accepted without effect")
	for _, name := range honoured {
		if accepted, changesAll, _ := effects(name); !accepted || !changesAll {
			t.Errorf("%s is listed as honoured; accepted: %v, changes each queue: %v", name, accepted, changesAll)
		}
	}
	for _, name := range inert {
		if accepted, _, changesAny := effects(name); !accepted || changesAny {
			t.Errorf("%s is listed as without effect; accepted: %v, changes a queue: %v", name, accepted, changesAny)
		}
	}
	listed := slices.Concat(honoured, inert, table("Consumers, exchanges and bindings"), []string{argYields}) // internal to MQTT
	known := append(policy.Keys(false), argFilterSize, argDedup, argCacheSize, argCacheTTL, argCachePersists)
	for _, r := range queueRules {
		known = append(known, r.name)
	}
	for _, name := range known {
		if !slices.Contains(listed, name) {
			t.Errorf("%s is not listed", name)
		}
	}
}
