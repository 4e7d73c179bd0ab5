package due

import (
	"cmp"
	"slices"
)

// A Member is a Timed that belongs to a group.
type Member interface {
	Timed
	// Group returns the name of its group, which never changes.
	Group() string
}

// A Group is the index of one group's timers.
type Group struct {
	Index
	Name string

	now   *int64 // Groups.now
	item  Item   // in Groups.idle
	taken bool
}

// Due implements Timed.
func (g *Group) Due() (int64, bool) {
	what, at := g.First(*g.now)
	return at, what != nil
}

// Groups keeps an index for each group, so that the backlog of one group does not hide the timers
// of others. The caller takes groups that are due, and releases each when it has caught up. The
// zero value is empty.
type Groups struct {
	named map[string]*Group
	all   []*Group
	kept  int   // by the last prune
	idle  Index // of the groups that are not taken
	now   int64 // of the present call
}

// Wake is Index.Wake in the index of the member's group. Ids are unique in a group.
func (s *Groups) Wake(it *Item, what Member, id uint64, at int64) {
	if it.Awaits(at) {
		return
	}
	g := s.group(what.Group())
	g.Wake(it, what, id, at)
	if !g.taken {
		s.idle.Wake(&g.item, g, 0, at)
	}
}

func (s *Groups) group(name string) *Group {
	g := s.named[name]
	if g == nil {
		s.prune()
		g = &Group{Name: name, now: &s.now}
		s.named[name], s.all = g, append(s.all, g)
	}
	return g
}

// prune forgets empty groups, once there may be many.
func (s *Groups) prune() {
	if s.named == nil {
		s.named = make(map[string]*Group)
	}
	if len(s.all) < 2*s.kept+64 {
		return
	}
	s.all = slices.DeleteFunc(s.all, func(g *Group) bool {
		if g.taken || g.Len() > 0 {
			return false
		}
		g.item.Remove()
		delete(s.named, g.Name)
		return true
	})
	s.kept = len(s.all)
}

// Peek is Index.Peek over the groups that are not taken.
func (s *Groups) Peek() (at int64, ok bool) { return s.idle.Peek() }

// Next returns something that is due in a group that is not taken, or nil.
func (s *Groups) Next(now int64) Timed {
	s.now = now
	if g := s.idle.Next(now); g != nil {
		return g.(*Group).Next(now)
	}
	return nil
}

// TakeDue takes all groups in which something is due, and appends them to dst by name.
func (s *Groups) TakeDue(dst []*Group, now int64) []*Group {
	s.now = now
	from := len(dst)
	for g := s.idle.Next(now); g != nil; g = s.idle.Next(now) {
		dst = append(dst, g.(*Group).take())
	}
	slices.SortFunc(dst[from:], func(a, b *Group) int { return cmp.Compare(a.Name, b.Name) })
	return dst
}

// Take takes a group, whether something is due or not.
func (s *Groups) Take(name string) *Group { return s.group(name).take() }

func (g *Group) take() *Group {
	g.taken = true
	g.item.Remove()
	return g
}

// Release returns a group that was taken.
func (s *Groups) Release(g *Group) {
	g.taken = false
	if at, ok := g.Peek(); ok {
		s.idle.Wake(&g.item, g, 0, at)
	}
}
