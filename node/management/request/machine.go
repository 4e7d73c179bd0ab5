package request

import (
	"iter"
	"runtime"
	"time"

	"warren/fsm"
	"warren/fsm/topology"
	"warren/node/status"
)

// View calls f with the state machine under its lock. f must be quick: see Walk.
func (c *Call) View(f func(m *fsm.Machine)) { c.router.node.View(f) }

// LongView is View for work that cannot be divided. The machine waits for all views in progress, so
// only one long view runs at a time, and the machine then gets as long to catch up.
func (c *Call) LongView(f func(m *fsm.Machine)) error {
	if err := c.router.longViews.acquire(c.R.Context(), c.held.client, 1, false); err != nil {
		return err
	}
	defer c.router.longViews.release(c.held.client, 1)
	began := time.Now()
	c.View(f)
	time.Sleep(time.Since(began))
	return nil
}

// A Viewer calls f with the state machine under its lock.
type Viewer func(f func(m *fsm.Machine))

// The state machine waits during a view, so long reads end theirs after so many objects or so much
// time.
const (
	viewObjects = 1024
	viewTime    = time.Millisecond
)

// A viewBudget counts the objects of one view.
type viewBudget struct {
	began   time.Time
	objects int
}

// spent counts an object and reports whether it must wait for the next view. The first never does.
func (b *viewBudget) spent() bool {
	b.objects++
	return b.objects > viewObjects || b.objects%8 == 0 && time.Since(b.began) > viewTime
}

// Each calls f for 0 to n-1 with the machine under its lock, which it releases now and then.
func (v Viewer) Each(n int, f func(m *fsm.Machine, i int)) {
	for i := 0; i < n; {
		v(func(m *fsm.Machine) {
			for b := (viewBudget{began: time.Now()}); i < n && !b.spent(); i++ {
				f(m, i)
			}
		})
	}
}

func (c *Call) ViewEach(n int, f func(m *fsm.Machine, i int)) { Viewer(c.View).Each(n, f) }

// An Entity names a queue, an exchange or, without Name, a vhost.
type Entity struct{ VHost, Name string }

// Placed is an object with its vhost.
type Placed[T any] struct {
	VHost string
	Item  T
}

// A Cursor iterates over objects of a vhost in a fixed order, from start on. The zero start is the
// beginning.
type Cursor[T any] func(m *fsm.Machine, vhost string, start T) iter.Seq[T]

// Walk iterates over the objects of vhosts in many short views. The loop's body runs outside of
// them. It sees each object once that exists all the time, and maybe others.
func Walk[T any](view Viewer, vhosts []string, from Cursor[T]) iter.Seq[Placed[T]] {
	return func(yield func(Placed[T]) bool) {
		var page []Placed[T]
		var start, zero T
		for left := vhosts; len(left) > 0; {
			page = page[:0]
			view(func(m *fsm.Machine) {
				b := viewBudget{began: time.Now()}
				for ; len(left) > 0 && !b.spent(); left, start = left[1:], zero {
					for item := range from(m, left[0], start) {
						if b.spent() {
							start = item
							return
						}
						page = append(page, Placed[T]{left[0], item})
					}
				}
			})
			for _, p := range page {
				if !yield(p) {
					return
				}
			}
			if len(left) > 0 {
				runtime.Gosched() // else clients wait for the scheduler's 10 ms
			}
		}
	}
}

// Queues iterates over the queues of vhosts, those of each by name.
func (v Viewer) Queues(vhosts []string) iter.Seq[Placed[fsm.QueueEntry]] {
	return Walk(v, vhosts, func(m *fsm.Machine, vhost string, start fsm.QueueEntry) iter.Seq[fsm.QueueEntry] {
		return m.QueuesFrom(vhost, start.Name)
	})
}

// Exchanges iterates over the exchanges of vhosts, those of each by name.
func (v Viewer) Exchanges(vhosts []string) iter.Seq[Placed[fsm.ExchangeEntry]] {
	return Walk(v, vhosts, func(m *fsm.Machine, vhost string, start fsm.ExchangeEntry) iter.Seq[fsm.ExchangeEntry] {
		return m.ExchangesFrom(vhost, start.Name)
	})
}

// Bindings iterates over the bindings of vhosts in the order of topology.SortBindings, from first
// on.
func (v Viewer) Bindings(vhosts []string, first topology.Binding) iter.Seq[Placed[topology.Binding]] {
	return Walk(v, vhosts, func(m *fsm.Machine, vhost string, start topology.Binding) iter.Seq[topology.Binding] {
		if start.Source == "" && start.Destination == "" {
			start = first
		}
		return m.BindingsFrom(vhost, start)
	})
}

// Viewer returns View, for long reads.
func (c *Call) Viewer() Viewer { return c.View }

// Cluster describes the cluster as this node sees it.
func (c *Call) Cluster() status.Cluster { return c.router.node.Cluster(c.R.Context()) }
