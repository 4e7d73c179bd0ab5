package worst

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"testing"
	"time"
)

var (
	searchTime = flag.Duration("time", 0, "how long TestSearch searches")
	seed       = flag.Uint64("seed", 0, "of TestSearch; 0: a random one")
	maxScale   = flag.Int("scale", 16384, "the largest count in a genome")
	limits     = flag.Bool("limits", true, "false raises the limits on shape and cost to their maximum")
	goals      = flag.String("goals", ".", "a regular expression for the names of the goals of TestSearch")
	replay     = flag.String("replay", "testdata/*.txt", "the genomes of TestReplay")
)

const firstScale, replayScale = 256, 1 << 17

func newSearch(seed uint64, limits bool, goals ...*goal) *search {
	return &search{
		mutator: mutator{rand.New(rand.NewPCG(seed, 0)), firstScale},
		goals:   goals, limits: limits, elites: map[niche]elite{}, found: func(elite) {},
	}
}

// TestSearch is "make worst". It spends the same time on each scale. At the last one, it also
// starts from earlier findings.
func TestSearch(t *testing.T) {
	if *searchTime == 0 {
		t.Skip("needs -time")
	}
	if *seed == 0 {
		*seed = rand.Uint64()
	}
	names := regexp.MustCompile(*goals)
	chosen := slices.DeleteFunc(slices.Clone(allGoals), func(g *goal) bool { return !names.MatchString(g.name) })
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	s, began, stages := newSearch(*seed, *limits, chosen...), threadTime(), 1
	s.found = func(e elite) {
		fmt.Printf("# found after %d runs and %s of processor time\n%s\n", s.runs, (threadTime() - began).Round(time.Second), e)
	}
	for firstScale<<stages <= *maxScale {
		stages++
	}
	for stage := range stages {
		if stage > 0 {
			s.grow()
		}
		if stage == stages-1 {
			for _, file := range replayFiles(t) {
				for _, goal := range s.goals {
					s.try(readGenome(t, file), goal)
				}
			}
		}
		for end := time.Now().Add(*searchTime / time.Duration(stages)); time.Now().Before(end); {
			s.evolve()
		}
		fmt.Printf("# seed %d, scale %d: %d runs\n", *seed, s.scale, s.runs)
	}
	for _, goal := range s.goals {
		for i, e := range s.ranking(goal) {
			if e.score > goal.bound {
				t.Fail()
				e = s.shrink(e, genome.withoutGene)
			} else if i >= 3 {
				break
			}
			fmt.Println(e)
		}
	}
}

// TestShortSearch uses only metered costs, so each run takes the same path.
func TestShortSearch(t *testing.T) {
	s := newSearch(1, true, costGoal, leverageGoal)
	s.scale = 32
	s.found = func(e elite) { t.Errorf("found\n%s", e) }
	for range 3 {
		for range 150 {
			s.evolve()
		}
		s.grow()
	}
	all := s.ranking(leverageGoal)
	if !slices.ContainsFunc(all, func(e elite) bool { return len(e.genome) > 1 }) {
		t.Error("found no steps that strengthen each other")
	}
	for _, e := range all {
		if g, err := parse(e.String()); err != nil || g.String() != e.genome.String() {
			t.Errorf("parsed %s as %s: %v", e, g, err)
		}
	}
}

// TestLimitsDecide checks that a known case is a finding only without the limits.
func TestLimitsDecide(t *testing.T) {
	g, _ := parse("bind n=800\ncommit parts=800")
	for _, limits := range []bool{false, true} {
		s, found := newSearch(0, limits, costGoal), false
		s.scale, s.found = 1024, func(elite) { found = true }
		if s.try(g, costGoal); found == limits {
			t.Errorf("limits %t: found %t", limits, found)
		}
	}
}

func replayFiles(t *testing.T) []string {
	files, err := filepath.Glob(*replay)
	if err != nil || len(files) == 0 {
		t.Fatalf("no genomes in %s: %v", *replay, err)
	}
	return files
}

func readGenome(t *testing.T, file string) genome {
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	g, err := parse(string(text))
	if err != nil {
		t.Fatal(err)
	}
	return g
}

// TestReplay runs the findings of earlier searches. Times depend on the machine, so it only prints
// them.
func TestReplay(t *testing.T) {
	for _, file := range replayFiles(t) {
		t.Run(filepath.Base(file), func(t *testing.T) {
			g := readGenome(t, file)
			o := run(g, conditions{scale: replayScale, limits: *limits, weigh: true})
			for _, of := range []*goal{timeGoal, timeRatioGoal, costGoal, allocationGoal, allocationRatioGoal, heapGoal} {
				e := slices.MaxFunc(o.entries, func(a, b sample) int { return cmp.Compare(of.score(&o, a), of.score(&o, b)) })
				score := of.score(&o, e)
				t.Logf("%s: %.1f %s", of.name, score, of.unit)
				if score > of.bound && !of.timed() {
					t.Errorf("%s is %.1f %s, want at most %.0f", of.name, score, of.unit, of.bound)
				}
			}
		})
	}
}
