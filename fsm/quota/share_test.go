package quota

import (
	"fmt"
	"strings"
	"testing"

	"warren/fsm/limit"
)

const capacity, step = 400 << 20, 4 << 10

func newAccounts(n int) (*Pool, []*Account) {
	defaults := limit.FromParameters(map[string]string{"max_vhost_topology_memory": "1000", "max_vhost_index_memory": "1000"})
	pool := &Pool{Ceiling: Unlimited, Capacity: Capacity{Disk: capacity, Memory: capacity}}
	all := make([]*Account, n)
	for i := range all {
		all[i] = NewAccount(fmt.Sprint(i), pool, &defaults)
	}
	return pool, all
}

// ways add a step to an account, and report false if it has reached its share.
var ways = map[string]func(*Account) bool{
	"messages": func(a *Account) bool { a.AddMessages(step, 0); return a.FullShare() == None },
	"index":    func(a *Account) bool { a.AddMessages(0, step); return a.FullShare() == None },
	"topology": func(a *Account) bool { a.AddEntities(step); return a.AdmitTopology(step, "queue", "q") == nil },
}

func TestGreedyVHostsLeaveRoom(t *testing.T) {
	for name, grow := range ways {
		for _, greedy := range []int{1, 2, 10, 100} {
			for _, together := range []bool{false, true} {
				pool, all := newAccounts(greedy + 1)
				stopped := make(map[*Account]bool)
				for len(stopped) < greedy {
					for _, a := range all[1:] {
						for again := !stopped[a]; again; again = !together && !stopped[a] {
							if !grow(a) {
								stopped[a] = true
							}
						}
					}
				}
				if used := pool.Messages + pool.Resident; used > capacity || used < capacity*4/5 {
					t.Errorf("%s: %d vhosts use %d of %d", name, greedy, used, capacity)
				}
				for range 50 {
					if !grow(all[0]) {
						t.Fatalf("%s: %d vhosts stop a small one: %+v", name, greedy, all[0].Usage())
					}
				}
			}
		}
	}
}

func TestSoleVHostHasNoShare(t *testing.T) {
	_, all := newAccounts(2)
	all[0].AddMessages(capacity, 0)
	if u := all[0].Usage(); all[0].FullShare() != OfDiskShare || !u.Messages.Share {
		t.Errorf("with a neighbor: %+v", u)
	}
	all[1].Close()
	if u := all[0].Usage(); all[0].FullShare() != None || u.Messages.Limit != Unlimited {
		t.Errorf("alone: %+v", u)
	}
}

func TestFullShareRejectsFanoutsFirst(t *testing.T) {
	pool, all := newAccounts(2)
	a := all[0]
	a.AddMessages(a.Usage().Messages.Limit, a.Usage().Index.Limit)
	const large = capacity / 10
	for l, want := range map[Load]Shortage{
		{Bytes: large, Index: large}:                 None,
		{Bytes: step, Index: step, Amplified: step}:  None,
		{Bytes: large, Amplified: large}:             OfDiskShare,
		{Bytes: step, Index: large, Amplified: step}: OfMemoryShare,
	} {
		if got := a.Lacks(l); got != want {
			t.Errorf("%+v: %q", l, a.Describe(got))
		}
	}
	a.AddMessages(capacity-a.Messages, 0)
	single := Load{Bytes: step}
	if a.Lacks(single) != None || all[1].Lacks(single) != None {
		t.Error("a publish is lost before nodes can block its vhost")
	}
	if all[1].AddMessages(capacity/reservePart, 0); all[1].Lacks(single) != OfDiskShare {
		t.Error("one vhost can take the whole reserve")
	}
	if pool.Ceiling = capacity; all[1].Lacks(single) != None {
		t.Error("a publish is lost during a disk alarm")
	}
}

func TestLargeBacklogsWaitForMemory(t *testing.T) {
	pool, all := newAccounts(2)
	all[0].AddMessages(2*step, 0)
	all[1].AddMessages(step, 0)
	if pool.Backlog = step; all[0].FullShare() != OfMemoryShare || all[1].FullShare() != None {
		t.Errorf("large: %v, small: %v", all[0].FullShare(), all[1].FullShare())
	}
}

func TestFullTopologyCanBeDrained(t *testing.T) {
	_, all := newAccounts(2)
	a := all[0]
	a.AddEntities(capacity)
	if err := a.AdmitTopology(step, "queue", "q"); err == nil || !strings.Contains(err.Text, "memory-high-watermark") {
		t.Errorf("a queue: %v", err)
	}
	if err := a.AdmitClient(Consumer, "consumer", "c"); err != nil || a.FullShare() != None {
		t.Errorf("a consumer: %v; publishers: %q", err, a.Describe(a.FullShare()))
	}
}
