package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"warren/cluster"
	ct "warren/cluster/clustertest"
	"warren/fsm"
	"warren/node/datadir"
	"warren/node/leader"
	"warren/node/mqtt"
	"warren/node/msgstore"
)

// A member is a node with its disk, whether its process runs or not.
type member struct {
	s      *sim
	id     string
	ip     string
	expect int
	join   []string

	offset atomic.Int64 // of its clock, milliseconds
	slow   atomic.Int64 // at most, of a write to its disk, nanoseconds

	leaving atomic.Bool // a call to remove it was made

	founder bool // has not started yet, and belongs to the first members

	life chan struct{} // held by who starts or ends its process; a mutex would hold up the bubble's time

	// Guarded by s.mu.
	disk    *ct.Disk
	host    *ct.Host
	watched *ct.Process
	node    *Node // nil while no process runs

	secrets []string // of the cluster, from its next start on

	hurt bool // something was done to it that its clients may notice
	gone bool // it is no member any more
}

// simSecret is the secret that all members share. A fault changes it to nextSimSecret.
const (
	simSecret     = "the secret of all members"
	nextSimSecret = "the secret that comes next"
)

// add makes a member; it is opened apart from that.
func (s *sim) add(join []string, expect int) *member {
	r := s.source()
	var id uuid.UUID
	for i := range id {
		id[i] = byte(r.Uint32())
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.came++
	m := &member{s: s, id: id.String(), ip: fmt.Sprintf("10.0.0.%d", s.came), expect: expect, join: join, secrets: []string{simSecret}, founder: expect > 1, life: make(chan struct{}, 1)}
	m.slow.Store(int64(s.write))
	var mu sync.Mutex
	m.disk = ct.NewDisk(r, func() time.Duration {
		mu.Lock()
		defer mu.Unlock()
		return upTo(r, time.Duration(m.slow.Load()))
	})
	s.members = append(s.members, m)
	return m
}

func (m *member) name() string { return "n" + m.ip[len("10.0.0."):] }
func (m *member) addr() string { return m.ip + ":7900" }

// spared reports whether nothing was done to the member that its clients may notice.
func (m *member) spared() bool {
	m.s.mu.Lock()
	defer m.s.mu.Unlock()
	return !m.hurt
}

// running returns the member's process, nil when none runs.
func (m *member) running() *Node {
	m.s.mu.Lock()
	defer m.s.mu.Unlock()
	return m.node
}

// open starts the member's process, as Open does, without what needs the machine that it runs on.
func (m *member) open() (err error) {
	s := m.s
	m.host, m.watched = s.net.Host(m.ip), s.invariants.Watch(m.id, s.messages.NewRaft)
	s.mu.Lock()
	secrets := m.secrets
	s.mu.Unlock()
	cfg := Config{
		NodeName: m.name(), Version: "sim", ClusterAddr: m.addr(), ClusterSecrets: secrets, Join: m.join, Expect: m.expect,
		LoopbackUsers: []string{}, HeartbeatTimeout: 250 * time.Millisecond, NodeGrace: time.Second, Logger: s.log,
		SnapshotBytes: s.snapshot, MessageMemory: s.memory, SegmentBytes: 16 << 10, DiskFreeLimit: -1,
		newest: fsm.Version + 1,
		slice:  s.slice,
	}.withDefaults()
	if m.founder {
		m.founder, cfg.newest = false, fsm.Version // it knows the next version when it starts again
	}
	cfg.wall = func() int64 { return time.Now().UnixMilli() + m.offset.Load() }
	cfg.markDiverged = func(_, reason string) error {
		s.Complain("diverged", "%s: %s", m.name(), reason)
		return nil
	}
	n := newNode(cfg, m.id, uuid.MustParse(m.id))
	defer func() {
		if err != nil {
			n.abandon()
			m.host.Crash()
		}
	}()
	if n.amqp, err = m.host.Listen(m.ip + ":5672"); err != nil {
		return err
	}
	mqttPort, err := m.host.Listen(m.ip + ":1883")
	if err != nil {
		return err
	}
	n.clientPorts = []clientPort{{n.amqp, "amqp", n.amqpClients()}, {mqttPort, "mqtt", n.mqttClients(mqtt.Protocol)}}
	if n.web, err = m.host.Listen(m.ip + ":15672"); err != nil {
		return err
	}
	n.disk, err = msgstore.Open(msgstore.Config{
		FS: m.disk.Files("messages"), Snapshots: m.disk.Snapshots(), SegmentBytes: cfg.SegmentBytes, Logger: n.log,
		Monitor: &n.diskMonitor,
	})
	if err != nil {
		return err
	}
	if s.dir != "" {
		n.cfg.DataDir = filepath.Join(s.dir, m.id)
		if err := os.MkdirAll(n.cfg.DataDir, 0o700); err != nil {
			return err
		}
		n.clock.ReadLeases(datadir.Leases(n.cfg.DataDir))
		n.spawn(func() { n.clock.KeepLeases(n.running, n.pulse.Every(leader.LeasesEvery).C) })
	}
	n.openMachine()
	conf := n.clusterConfig()
	conf.Network, conf.Storage, conf.TrailingBytes, conf.SegmentBytes = m.host, m.disk, s.trailing, 16<<10
	conf.RetentionBytes = 2 * int64(s.trailing)
	conf.NewRaft = m.watched.NewRaft
	conf.Timing.Retry, conf.Timing.GoneGrace = 200*time.Millisecond, 300*time.Millisecond
	if n.cluster, err = cluster.Open(conf); err != nil {
		return err
	}
	n.duties = n.newDuties()
	close(n.wired)
	n.spawn(func() { n.snapshots(n.running) })
	n.spawn(func() { n.duties.Run(n.running) })
	n.spawn(func() { n.behind.run(n.running) })
	n.spawn(func() { n.compareHashes(n.running) })
	n.spawn(func() {
		select {
		case <-n.running.Done():
			return
		case <-n.proposer.Opened():
		}
		n.seed(n.running)
		close(n.ready)
		for _, p := range n.clientPorts {
			n.spawn(func() { n.accept(n.running, p) })
		}
	})
	s.mu.Lock()
	m.node = n
	s.mu.Unlock()
	return nil
}

// restartWith crashes the member and starts it with other cluster secrets.
func (m *member) restartWith(secrets []string) {
	m.crash()
	m.s.mu.Lock()
	m.secrets = secrets
	m.s.mu.Unlock()
	m.start()
}

// start opens the member, and complains when that does not work.
func (m *member) start() {
	m.life <- struct{}{}
	defer func() { <-m.life }()
	m.s.mu.Lock()
	needless := m.node != nil || m.gone
	m.s.mu.Unlock()
	if needless {
		return
	}
	m.s.Note("start %s", m.name())
	if err := m.open(); err != nil {
		m.s.Complain("start", "%s does not start: %v", m.name(), err)
	}
}

// crash ends the member's process. It loses what it has not synced, and sends nothing more.
func (m *member) crash() {
	m.life <- struct{}{}
	defer func() { <-m.life }()
	s := m.s
	s.mu.Lock()
	n := m.node
	m.node, m.hurt = nil, true
	s.mu.Unlock()
	if n == nil {
		return
	}
	m.watched.Crash(func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		m.host.Crash()
		m.disk = m.disk.Crash()
	})
	s.Note("crash %s", m.name())
	s.buried.Go(func() { s.bury(m.name(), n) })
}

// bury ends the goroutines of a process that has no network and no disk any more. A node that was
// removed ends by itself: see caughtUp.
func (s *sim) bury(name string, n *Node) {
	if err := n.failed(); err != nil && !errors.Is(err, cluster.ErrRemoved) {
		s.Complain("end", "%s ended by itself: %v", name, err)
	}
	n.mu.Lock()
	n.closing = true
	n.mu.Unlock()
	for _, p := range n.clientPorts {
		_ = p.Close()
	}
	_ = n.web.Close()
	n.stop()
	n.journal.Wait()
	n.clients.Wait()
	n.directs.Close()
	n.proposer.Close()
	if err := n.cluster.Kill(); err != nil && !errors.Is(err, cluster.ErrRemoved) {
		s.Complain("end", "%s: %v", name, err)
	}
	n.work.Wait()
	if err := n.disk.Close(); err != nil {
		s.Complain("end", "%s: %v", name, err)
	}
}

// shutDown stops the member's process in order.
func (m *member) shutDown() {
	m.life <- struct{}{}
	defer func() { <-m.life }()
	s := m.s
	s.mu.Lock()
	n := m.node
	m.node, m.hurt = nil, true
	s.mu.Unlock()
	if n == nil {
		return
	}
	s.Note("stop %s", m.name())
	if err := n.failed(); err != nil {
		s.Complain("end", "%s ended by itself: %v", m.name(), err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	if err := n.Close(ctx); err != nil {
		s.Note("stop %s: %v", m.name(), err)
	}
	m.host.Crash()
}
