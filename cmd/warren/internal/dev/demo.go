package dev

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"syscall"
	"time"
)

// The shortest time for which the demo shows each state of the cluster.
const (
	calmTime   = 4 * time.Second  // all nodes up
	oneDown    = 3 * time.Second  // the leader was killed, another node leads
	demoLimit  = 60 * time.Second // for each thing that the demo waits for
	lineEach   = time.Second      // between two lines when the output is not a terminal
	redrawEach = 100 * time.Millisecond
)

// Demo starts a cluster with a publisher and a consumer, kills the leader, restarts it, and reports
// what the clients noticed. It fails if a confirmed message did not arrive.
func Demo(ctx context.Context, c Config) error {
	d, err := open(c)
	if err != nil {
		return err
	}
	defer d.close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s := newShow(d)
	go d.watch(ctx, s.views)

	d.printf("Starting %d nodes on this machine.\n", d.Nodes)
	allServe := func() bool { return d.view.leader >= 0 && d.view.serving() == d.Nodes }
	if err := s.until(ctx, "the nodes to serve clients", 0, allServe); err != nil {
		return err
	}
	leader := d.view.leader
	publisher, consumer := (leader+1)%d.Nodes, (leader+2)%d.Nodes
	uris := make([]string, d.Nodes)
	for i := range uris {
		uris[i] = fmt.Sprintf("amqp://%s:%s@%s/", d.User, d.Password, addr(d.AMQPPort, i))
	}
	if s.traffic, err = NewTraffic(uris); err != nil {
		return err
	}
	d.printf("%s leads. A publisher on %s sends numbered messages and waits for each confirm;\na consumer on %s receives them. The UI shows it meanwhile: http://%s (%s, %s)\n\n",
		nodeName(leader), nodeName(publisher), nodeName(consumer), d.httpAddr(publisher), d.User, d.Password)
	publishing, stop := context.WithCancel(ctx)
	defer stop()
	clients := make(chan struct{})
	go func() { defer close(clients); s.traffic.Run(ctx, publishing, publisher, consumer) }()
	defer func() { cancel(); <-clients }()

	if err := s.until(ctx, "", calmTime, nil); err != nil {
		return err
	}
	s.say("kill -9 %d: the leader, %s, dies", d.procs[leader].pid(), nodeName(leader))
	d.procs[leader].asked = true
	confirmed := s.traffic.Count().Confirmed
	s.traffic.ResetPause()
	d.signal(leader, syscall.SIGKILL)
	elected := func() bool {
		return d.view.leader >= 0 && d.view.leader != leader && s.traffic.Count().Confirmed > confirmed+1 // one may have been in flight
	}
	if err := s.until(ctx, "a new leader", 0, elected); err != nil {
		return err
	}
	pause := s.traffic.Count().Pause.Round(time.Millisecond)
	s.say("%s leads now; the publisher waited %v", nodeName(d.view.leader), pause)
	if err := s.until(ctx, "", oneDown, nil); err != nil {
		return err
	}
	s.say("%s starts again and catches up", nodeName(leader))
	if err := d.start(leader); err != nil {
		return err
	}
	if err := s.until(ctx, nodeName(leader)+" to serve clients", oneDown, allServe); err != nil {
		return err
	}
	stop()
	arrived := func() bool { return s.traffic.Count().Lost() == 0 }
	if err := s.until(ctx, "confirmed messages to arrive", time.Second, arrived); err != nil {
		return err
	}
	s.say("done: %d messages confirmed, 0 lost", s.traffic.Count().Confirmed)
	return nil
}

// Follow runs the demo's clients on existing nodes, given by AMQP URIs, and shows their counts
// until ctx ends.
func Follow(ctx context.Context, uris []string, out io.Writer) error {
	traffic, err := NewTraffic(uris)
	if err != nil {
		return err
	}
	s := newShow(&developer{Config: Config{Out: out}})
	s.traffic = traffic
	clients := make(chan struct{})
	go func() { defer close(clients); traffic.Run(ctx, ctx, 0, len(uris)-1) }()
	err = s.until(ctx, "", math.MaxInt64, nil)
	<-clients
	if errors.Is(err, context.Canceled) {
		return nil
	}
	return err
}

// A show is one run of Demo.
type show struct {
	*developer
	views    chan view
	traffic  *Traffic      // nil before the clients start
	longest  time.Duration // pause between two confirms
	terminal bool          // Out can redraw a line
	each     time.Duration
}

func newShow(d *developer) *show {
	s := &show{developer: d, views: make(chan view), each: lineEach}
	if s.terminal = isTerminal(d.Out); s.terminal {
		s.each = redrawEach
	}
	return s
}

// until handles events and shows the counts for a time, and then until done returns true.
func (s *show) until(ctx context.Context, what string, least time.Duration, done func() bool) error {
	line := time.NewTicker(s.each)
	defer line.Stop()
	begin := time.Now()
	for {
		passed := time.Since(begin)
		switch {
		case passed >= least && (done == nil || done()):
			return nil
		case passed-demoLimit > least:
			return fmt.Errorf("waited %v for %s", demoLimit, what)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case p := <-s.ended:
			unexpected := !p.asked
			s.noteEnd(p)
			if unexpected {
				return fmt.Errorf("%s ended", nodeName(p.node))
			}
		case s.view = <-s.views:
		case <-line.C:
			s.showCount()
		}
	}
}

func (s *show) showCount() {
	if s.traffic == nil {
		return
	}
	c := s.traffic.Count()
	s.longest = max(s.longest, c.Pause)
	text := fmt.Sprintf("confirmed %-7d received %-7d missing %-4d longest pause %v", c.Confirmed, c.Received, c.Missing, s.longest.Round(time.Millisecond))
	if s.terminal {
		s.printf("\r%s\x1b[K", text)
	} else {
		s.printf("%s\n", text)
	}
}

// say prints what happens to the cluster, above the live line.
func (s *show) say(format string, args ...any) {
	if s.terminal {
		s.showCount()
		s.printf("\n")
	}
	s.printf("> "+format+"\n", args...)
}

func isTerminal(out io.Writer) bool {
	f, ok := out.(*os.File)
	if !ok {
		return false
	}
	info, err := f.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0
}
