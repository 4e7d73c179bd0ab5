package clustertest

import (
	"errors"
	"io"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// TestCrashLosesWhatIsNotSynced checks that synced data survives a crash, that other data may
// survive, and that later writes of the old process don't.
func TestCrashLosesWhatIsNotSynced(t *testing.T) {
	left := map[string]int{}
	for seed := range uint64(60) {
		synctest.Test(t, func(t *testing.T) {
			d := NewDisk(rand.New(rand.NewPCG(seed, 1)), func() time.Duration { return time.Millisecond })
			must := func(_ any, err error) {
				if err != nil {
					t.Error(err)
				}
			}
			f, err := d.Files("dir").Create("a")
			must(nil, err)
			must(nil, d.Files("dir").Sync())
			must(io.WriteString(f, strings.Repeat("s", sector)))
			must(nil, f.Sync())
			must(io.WriteString(f, strings.Repeat("t", 2*sector)))
			must(d.Files("dir").Create("b"))
			go func() { must(nil, f.Sync()) }()
			synctest.Wait() // it is under way
			next := d.Crash()
			must(f.WriteAt([]byte("later"), 0))
			must(nil, f.Sync())

			if names, err := next.Files("dir").List(); err != nil || len(names) != 1 || names[0] != "a" {
				t.Errorf("the directory has %v, %v", names, err)
			}
			g, err := next.Files("dir").Open("a")
			must(nil, err)
			b := make([]byte, 4*sector)
			n, _ := g.ReadAt(b, 0)
			if string(b[:sector]) != strings.Repeat("s", sector) {
				t.Errorf("what was synced is %q", b[:sector])
			}
			left[strings.Trim(string(b[sector:n]), "\x00")]++
		})
	}
	if len(left) != 3 { // nothing, one sector, both
		t.Errorf("what is left: %v", left)
	}
}

// TestOverlappingSyncs checks that a slow sync of a directory does not undo a later, faster one.
func TestOverlappingSyncs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		takes := time.Second
		d := NewDisk(rand.New(rand.NewPCG(1, 1)), func() time.Duration { takes /= 10; return takes })
		dir, slow := d.Files("dir"), make(chan error)
		go func() { slow <- dir.Sync() }()
		synctest.Wait()
		_, err := dir.Create("a")
		if err := errors.Join(err, dir.Sync(), <-slow); err != nil {
			t.Fatal(err)
		}
		if _, err := d.Crash().Files("dir").Open("a"); err != nil {
			t.Errorf("a synced file after a crash: %v", err)
		}
	})
}

// TestOneWayAndCrash cuts one direction only, and checks that a crashed host refuses connections
// and reaches no other.
func TestOneWayAndCrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := NewNetwork()
		a, b := n.Host("10.0.0.1"), n.Host("10.0.0.2")
		l, err := b.Listen("10.0.0.2:1")
		if err != nil {
			t.Fatal(err)
		}
		here, err := a.Dial(t.Context(), "10.0.0.2:1")
		if err != nil {
			t.Fatal(err)
		}
		there, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		n.Cut("10.0.0.1", "10.0.0.2")
		for _, c := range []io.Writer{here, there} {
			if _, err := c.Write([]byte{1}); err != nil {
				t.Fatal(err)
			}
		}
		var buf [1]byte
		if _, err := here.Read(buf[:]); err != nil {
			t.Errorf("the direction that is not cut: %v", err)
		}
		if err := there.SetReadDeadline(time.Now().Add(time.Minute)); err != nil {
			t.Fatal(err)
		}
		if k, err := there.Read(buf[:]); err == nil {
			t.Errorf("%d bytes came through a cut", k)
		}
		n.Heal()
		b.Crash()
		if k, err := here.Read(buf[:]); !errors.Is(err, io.EOF) {
			t.Errorf("%d bytes of a host that has crashed: %v", k, err)
		}
		if _, err := a.Dial(t.Context(), "10.0.0.2:1"); err == nil {
			t.Error("a host that has crashed was connected to")
		}
		if _, err := b.Dial(t.Context(), "10.0.0.1:1"); !errors.Is(err, errDown) {
			t.Errorf("the process of a host that has crashed connects: %v", err)
		}
		if _, err := n.Host("10.0.0.2").Listen("10.0.0.2:1"); err != nil {
			t.Errorf("the next process cannot have the address: %v", err)
		}
	})
}
