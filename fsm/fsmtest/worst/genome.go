// Package worst searches the state machine for its worst cases: the most processor time and
// allocation in one log entry and for each metered unit, and the most heap for each counted byte.
//
// It evolves genomes, short lists of generic steps. No step describes an attack. See "Worst cases"
// in docs/testing.md.
package worst

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"warren/fsm"
	"warren/protocol/wire"
)

// A genome is a list of steps. As text, each step is a line: its kind, then genes as NAME=VALUE.
type genome []*step

// A step is a command that is repeated n times. A missing gene has its default.
type step struct {
	kind   string
	genes  map[string]string
	read   map[string]domain // genes that have influenced its commands
	i      int               // the present repetition
	room   int               // bytes that it may still add to the log
	values wire.Table        // see table

	machine *fsm.Machine // while the step runs; commands look up IDs in it
}

// A domain holds the values of a gene: its choices, or else the sizes up to max.
type domain struct {
	choices []string
	max     int
}

// choice returns a gene whose default is the first choice.
func (s *step) choice(name string, choices ...string) string {
	if _, ok := s.read[name]; !ok {
		s.read[name] = domain{choices: slices.Clone(choices)}
	}
	if v, ok := s.genes[name]; ok {
		return v
	}
	return choices[0]
}

func (s *step) flag(name string) bool { return s.choice(name, "no", "yes") == "yes" }

// size returns a gene from 0 to limit.
func (s *step) size(name string, limit int) int {
	s.read[name] = domain{max: limit}
	v, ok := s.genes[name]
	if !ok {
		return 0
	}
	n, _ := strconv.Atoi(v)
	return min(n, limit)
}

func newStep(kind string) *step {
	return &step{kind: kind, genes: map[string]string{}, read: map[string]domain{}}
}

func (g genome) clone() (c genome) {
	for _, s := range g {
		c = append(c, &step{kind: s.kind, genes: maps.Clone(s.genes), read: map[string]domain{}})
	}
	return c
}

func (g genome) String() string {
	var b strings.Builder
	for _, s := range g {
		b.WriteString(s.kind)
		for _, name := range slices.Sorted(maps.Keys(s.genes)) {
			fmt.Fprintf(&b, " %s=%s", name, s.genes[name])
		}
		b.WriteByte('\n')
	}
	return b.String()
}

// parse reads the text of a genome. It skips lines that begin with #.
func parse(text string) (g genome, err error) {
	for line := range strings.Lines(text) {
		words := strings.Fields(line)
		if len(words) == 0 || words[0][0] == '#' {
			continue
		}
		if kinds[words[0]] == nil {
			return nil, fmt.Errorf("unknown step %q", words[0])
		}
		s := newStep(words[0])
		for _, word := range words[1:] {
			name, value, _ := strings.Cut(word, "=")
			s.genes[name] = value
		}
		g = append(g, s)
	}
	return g, nil
}

// A mutator changes genomes at random. No count that it chooses exceeds scale.
type mutator struct {
	*rand.Rand
	scale int
}

const maxSteps = 8

func pick[T any](m mutator, from []T) T { return from[m.IntN(len(from))] }

// mutate returns a changed copy of g. It may take a step from other.
func (m mutator) mutate(g, other genome) genome {
	g, other = g.clone(), other.clone()
	for again := true; again; again = m.IntN(2) == 0 {
		at := m.IntN(max(len(g), 1))
		switch how := m.IntN(20); {
		case len(g) == 0 || how < 4 && len(g) < maxSteps:
			g = slices.Insert(g, min(at+m.IntN(len(g)+1), len(g)), m.newStep(g))
		case how == 4 && len(other) > 0 && len(g) < maxSteps:
			g = slices.Insert(g, at+m.IntN(2), genome{pick(m, other)}.clone()...)
		case how == 5 && len(g) > 1:
			g = slices.Delete(g, at, at+1)
		case how == 6:
			g[at].kind = pick(m, kindNames)
		case how < 11: // steps meet if they agree, above all on their exchange
			name := "exchange"
			if how < 9 {
				g[at].genes[name] = pick(m, exchangeNames)
			} else {
				name = m.change(g[at])
			}
			for _, s := range g {
				s.genes[name] = g[at].genes[name]
			}
		case how < 14:
			m.maximize(g[max(at, m.IntN(len(g)))])
		default:
			m.change(g[at])
		}
	}
	for _, s := range g {
		s.explore()
		maps.DeleteFunc(s.genes, func(name, _ string) bool { _, ok := s.read[name]; return !ok })
	}
	return g
}

// newStep returns a random step, which may inherit the genes of one in g.
func (m mutator) newStep(g genome) *step {
	s := newStep(pick(m, kindNames))
	if len(g) > 0 && m.IntN(3) > 0 {
		s.genes = maps.Clone(pick(m, g).genes)
	}
	if m.IntN(2) == 0 {
		s.genes["n"] = strconv.Itoa(m.scale)
	}
	for range m.IntN(5) {
		m.change(s)
	}
	return s
}

// explore finds the genes that a step reads.
func (s *step) explore() []string {
	clear(s.read)
	s.i, s.room, s.values = 0, 0, nil
	s.repeats()
	s.pause()
	kinds[s.kind](s)
	return slices.Sorted(maps.Keys(s.read))
}

// change gives a gene of s a random value, and returns its name. Sizes are on a log scale, and are
// often the largest.
func (m mutator) change(s *step) string {
	name := pick(m, s.explore())
	d := s.read[name]
	top := m.top(name, d)
	switch {
	case d.choices != nil:
		s.genes[name] = pick(m, d.choices)
	case m.IntN(2) == 0:
		s.genes[name] = strconv.Itoa(top)
	default:
		s.genes[name] = strconv.Itoa(int(math.Pow(float64(top+1), m.Float64())) - 1)
	}
	return name
}

// maximize gives a size of s its largest value.
func (m mutator) maximize(s *step) {
	name := pick(m, slices.DeleteFunc(s.explore(), func(name string) bool { return s.read[name].choices != nil }))
	s.genes[name] = strconv.Itoa(m.top(name, s.read[name]))
}

func (m mutator) top(name string, d domain) int {
	if strings.HasSuffix(name, "bytes") {
		return min(d.max, 16*m.scale)
	}
	return min(d.max, m.scale)
}

// enlarge returns a copy of g in which each size that is at least floor has doubled.
func (g genome) enlarge(floor int) genome {
	g = g.clone()
	for _, s := range g {
		for _, name := range s.explore() {
			if n, _ := strconv.Atoi(s.genes[name]); n >= floor && s.read[name].choices == nil {
				s.genes[name] = strconv.Itoa(min(2*n, s.read[name].max))
			}
		}
	}
	return g
}

// withoutStep returns the genomes that lack one step of g.
func (g genome) withoutStep() (all []genome) {
	for i := len(g) - 1; i >= 0 && len(g) > 1; i-- {
		all = append(all, slices.Delete(g.clone(), i, i+1))
	}
	return all
}

// withoutGene returns the genomes that lack one gene of g.
func (g genome) withoutGene() (all []genome) {
	for i, s := range g {
		for _, name := range slices.Sorted(maps.Keys(s.genes)) {
			c := g.clone()
			delete(c[i].genes, name)
			all = append(all, c)
		}
	}
	return all
}
