package cluster_test

import (
	"slices"
	"sync"
	"testing"
	"time"

	"warren/cluster"
	ct "warren/cluster/clustertest"
	"warren/cluster/events"
)

// TestEvents checks all that one node reports of each change, and that Raft and gossip stay quiet.
func TestEvents(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		var mu sync.Mutex
		var log logs
		seen := make(map[string][]events.Event)
		net, nodes := memCluster(t, 3, func(c *cluster.Config) {
			c.Logger = log.logger()
			c.OnEvent = func(e events.Event) {
				mu.Lock()
				defer mu.Unlock()
				seen[e.SeenBy[0]] = append(seen[e.SeenBy[0]], e)
			}
		})
		a := ct.WaitLeader(t, nodes...)
		b, c := ct.Followers(nodes, a)[0], ct.Followers(nodes, a)[1]
		// after returns what a node reports in the ten seconds after a change.
		after := func(observer *ct.Node, change func()) (all []events.Event, kinds []string) {
			mu.Lock()
			clear(seen)
			mu.Unlock()
			change()
			time.Sleep(10 * time.Second)
			mu.Lock()
			defer mu.Unlock()
			for _, e := range seen[observer.Config.ID] {
				all, kinds = append(all, e), append(kinds, string(e.Kind)+" "+e.Node)
			}
			return all, kinds
		}
		want := func(observer *ct.Node, change func(), kinds ...string) {
			t.Helper()
			if all, got := after(observer, change); !slices.Equal(got, kinds) {
				t.Fatalf("got %v, want %q", all, kinds)
			}
		}
		after(b, func() { time.Sleep(700 * time.Millisecond) }) // between two pings
		want(b, func() {
			if err := a.TransferLeadership(t.Context(), b.Config.ID); err != nil {
				t.Fatal(err)
			}
		}, "leader "+b.Config.ID)

		all, got := after(c, func() { net.Partition(host(b), append(host(a), host(c)...)) })
		leader := ct.WaitLeader(t, a, c)
		if !slices.Equal(got, []string{"node_lost " + b.Config.ID, "leader " + leader.Config.ID}) ||
			all[1].Previous != b.Config.ID || all[1].Duration() < 375*time.Millisecond || all[1].Duration() > time.Second {
			t.Fatalf("after a silent leader: %v", all)
		}
		want(c, net.Heal, "node_returned "+b.Config.ID)

		others := []string{"node_lost " + min(a.Config.ID, c.Config.ID), "node_lost " + max(a.Config.ID, c.Config.ID)}
		all, got = after(b, func() { net.Partition(host(b), append(host(a), host(c)...)) })
		if slices.Sort(got); !slices.Equal(got, append([]string{"no_leader " + b.Config.ID}, others...)) {
			t.Fatalf("on a node that is cut off: %v", all)
		}
		if all, got = after(b, net.Heal); !slices.Contains(got, "leader_back "+b.Config.ID) {
			t.Fatalf("after its return: %v", all)
		}

		want(c, b.Kill, "node_lost "+b.Config.ID)
		want(c, func() {
			if err := c.Remove(t.Context(), b.Config.ID); err != nil {
				t.Fatal(err)
			}
		}, "node_removed "+b.Config.ID)
		want(c, func() {
			cfg := memConfig(net, 3, 0)
			cfg.Join = []string{a.Addr()}
			ct.Open(t, cfg)
		}, "node_joined n3")
		// A partition that heals during a probe looks like a firewall that drops UDP.
		if n := log.count("part=raft") + log.count("part=gossip") - log.count("UDP probes failed"); n > 0 {
			t.Errorf("%d lines of Raft and gossip above the level debug:\n%s", n, log.b.String())
		}
	})
}
