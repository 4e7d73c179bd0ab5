package leader

import (
	"context"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"

	"warren/fsm"
	"warren/fsm/command"
	"warren/node/shovel"
	"warren/node/status"
)

// shovelComponent is the component of parameters that configure shovels.
const shovelComponent = "shovel"

const (
	// shovelRetry is the pause before another attempt.
	shovelRetry = 200 * time.Millisecond
	// shovelStop is how long a former leader may take to stop its shovels and return their messages.
	shovelStop = 500 * time.Millisecond
	// returnsSlack is how long after its grace a lost node may be removed.
	returnsSlack = 10 * time.Second
)

// A ShovelKey names a shovel.
type ShovelKey struct{ VHost, Name string }

// Broker is what shovels need of the node.
type Broker interface {
	View(func(*fsm.Machine))
	// Propose puts a command in the log and waits for its result.
	Propose(context.Context, command.Command) (command.Result, error)
	// CaughtUp reports whether the node has applied the log to where it was when it started.
	CaughtUp() bool
	// Connect opens an AMQP connection to this node, which ends with ctx. It counts as coming from
	// where the author was. With asAuthor it needs no password and has the author's permissions.
	Connect(ctx context.Context, author command.Author, asAuthor bool) (net.Conn, error)
	// Answers reports whether a node answers.
	Answers(ctx context.Context, node string) bool
	ClusterName() string
}

// ShovelsConfig is what NewShovels needs.
type ShovelsConfig struct {
	Broker   Broker
	Node     string        // id of this node
	NodeName string        // shown to operators
	Version  string        // shown to remote brokers
	Grace    time.Duration // how long a lost node keeps its consumers
	Logger   *slog.Logger
	// LoopbackUsers may only log in from this machine.
	LoopbackUsers []string
	// Reserved returns the refusal of a routing key with which no user may publish, or nil.
	Reserved func(exchange, key []byte) *command.Error
	// Budget and Reserve limit all shovels together: see shovel.Config.
	Budget  *shovel.Budget
	Reserve func(vhost string, memory int64, sockets int) (release func(), err error)
}

// Shovels runs the shovels of the cluster while this node leads.
type Shovels struct {
	cfg     ShovelsConfig
	cluster Cluster       // of Run
	wake    chan struct{} // capacity 1: parameters or the leader changed
	term    uint64        // in which this node leads and no other runs shovels; of Run

	mu      sync.Mutex
	running map[ShovelKey]*shovelRun
}

// A shovelRun is a shovel that runs here, or has ended and waits for a change of its parameter or a
// restart.
type shovelRun struct {
	value  fsm.Parameter
	parsed *shovel.Shovel
	worker *shovel.Worker // nil: the parameter is invalid
	fault  error          // why it is invalid
	since  time.Time
	cancel context.CancelFunc
	done   chan struct{}
}

// NewShovels returns a supervisor that runs nothing yet.
func NewShovels(cfg ShovelsConfig) *Shovels {
	return &Shovels{cfg: cfg, wake: make(chan struct{}, 1), running: make(map[ShovelKey]*shovelRun)}
}

// Check makes Run check which shovels should run here. It does not block.
func (s *Shovels) Check() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// Run runs the shovels while this node leads, until ctx ends and all have stopped.
func (s *Shovels) Run(ctx context.Context, c Cluster) {
	s.cluster = c
	defer s.stopAll()
	for {
		retry := time.Hour
		switch {
		case !s.cluster.IsLeader():
			s.stopAll()
		case !s.awaitSole(ctx):
			retry = shovelRetry
		default:
			s.adjust(ctx)
		}
		select {
		case <-ctx.Done():
			return
		case <-s.wake:
		case <-time.After(retry):
		}
	}
}

// awaitSole waits until no other node runs shovels: a former leader must lose its lease, stop its
// shovels and return their messages. It returns false if this node no longer leads then.
func (s *Shovels) awaitSole(ctx context.Context) bool {
	before := s.cluster.Leader()
	if before.Self && before.Term == s.term {
		return true
	}
	s.stopAll() // another node may have led in between
	s.cluster.AwaitSole(ctx)
	select {
	case <-ctx.Done():
		return false
	case <-time.After(shovelStop):
	}
	if now := s.cluster.Leader(); !now.Self || now.Term != before.Term || !s.cfg.Broker.CaughtUp() {
		return false
	}
	s.term = before.Term
	return true
}

// wanted returns all parameters that configure shovels.
func (s *Shovels) wanted() map[ShovelKey]fsm.Parameter {
	all := make(map[ShovelKey]fsm.Parameter)
	var vhosts []string
	s.cfg.Broker.View(func(m *fsm.Machine) { vhosts = m.VHosts() })
	for some := range slices.Chunk(vhosts, 256) { // the machine waits during a view
		s.cfg.Broker.View(func(m *fsm.Machine) {
			for _, vhost := range some {
				for _, p := range m.Parameters(vhost) {
					if p.Component == shovelComponent {
						p.Bookmark = command.Bookmark{} // progress is not an edit
						all[ShovelKey{vhost, p.Name}] = p
					}
				}
			}
		})
	}
	return all
}

// adjust stops deleted and changed shovels, then starts missing ones.
func (s *Shovels) adjust(ctx context.Context) {
	wanted := s.wanted()
	var leave []*shovelRun
	s.mu.Lock()
	for k, r := range s.running {
		if value, ok := wanted[k]; !ok || value != r.value {
			leave = append(leave, r)
			delete(s.running, k)
		}
	}
	s.mu.Unlock()
	stopShovels(leave)
	s.mu.Lock()
	defer s.mu.Unlock()
	for k, value := range wanted {
		if s.running[k] == nil {
			s.running[k] = s.start(ctx, k, value)
		}
	}
}

// stopShovels stops shovels in parallel.
func stopShovels(runs []*shovelRun) {
	for _, r := range runs {
		r.cancel()
	}
	for _, r := range runs {
		<-r.done
	}
}

func (s *Shovels) stopAll() {
	var all []*shovelRun
	s.mu.Lock()
	for _, r := range s.running {
		all = append(all, r)
	}
	clear(s.running)
	s.mu.Unlock()
	stopShovels(all)
}

// start starts a shovel. The caller holds the lock.
func (s *Shovels) start(ctx context.Context, k ShovelKey, value fsm.Parameter) *shovelRun {
	node := ctx // ends with its connections
	ctx, cancel := context.WithCancel(ctx)
	r := &shovelRun{value: value, since: time.Now(), cancel: cancel, done: make(chan struct{})}
	r.parsed, r.fault = shovel.Parse(k.VHost, k.Name, []byte(value.Value))
	if r.fault != nil {
		s.cfg.Logger.Error("invalid shovel", "vhost", k.VHost, "shovel", k.Name, "err", r.fault)
		close(r.done)
		return r
	}
	r.worker = shovel.New(r.parsed, s.workerConfig(node, k, value.Author))
	go func() {
		defer close(r.done)
		if r.parsed.Source.DeleteAfter == shovel.QueueLength {
			s.awaitReturns(ctx)
		}
		if r.worker.Run(ctx) == nil {
			s.finished(ctx, k, value)
		}
	}()
	return r
}

// workerConfig limits a shovel to the rights of its author.
func (s *Shovels) workerConfig(node context.Context, k ShovelKey, author command.Author) shovel.Config {
	cfg := shovel.Config{
		Local: func(asAuthor bool) (net.Conn, error) { return s.cfg.Broker.Connect(node, author, asAuthor) },
		Type:  "dynamic", Cluster: s.cfg.Broker.ClusterName(), Version: s.cfg.Version, Logger: s.cfg.Logger,
		Budget: s.cfg.Budget, Reserve: s.cfg.Reserve, Bookmarks: bookmarks{s.cfg.Broker, k},
		Position: func(vhost, queue string, initial any) (shovel.Position, error) {
			return s.position(k, vhost, queue, initial)
		},
		Refuses: func(exchange, key string) bool {
			return s.cfg.Reserved != nil && s.cfg.Reserved([]byte(exchange), []byte(key)) != nil
		},
	}
	if !author.Administrator {
		cfg.User, cfg.NoFiles = author.Name, true
	}
	if !author.Loopback {
		cfg.NotOverLoopback = s.cfg.LoopbackUsers
	}
	return cfg
}

// awaitReturns waits, for a limited time, until the cluster has removed lost nodes. Then messages
// that their shovels held are back in the queues and count toward their length.
func (s *Shovels) awaitReturns(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Grace+returnsSlack)
	defer cancel()
	for {
		var epochs []fsm.EpochInfo
		s.cfg.Broker.View(func(m *fsm.Machine) { epochs = m.Epochs() })
		gone := slices.ContainsFunc(epochs, func(e fsm.EpochInfo) bool { return e.Node != s.cfg.Node && !s.cfg.Broker.Answers(ctx, e.Node) })
		if !gone {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(shovelRetry):
		}
	}
}

// finished deletes the parameter of a finished shovel, unless it was set again.
func (s *Shovels) finished(ctx context.Context, k ShovelKey, value fsm.Parameter) {
	for ctx.Err() == nil && s.wanted()[k] == value {
		_, err := s.cfg.Broker.Propose(ctx, &command.ParameterClear{VHost: k.VHost, Component: shovelComponent, Name: k.Name})
		if err == nil {
			return
		}
		s.cfg.Logger.Warn("cannot delete a finished shovel, retrying", "vhost", k.VHost, "shovel", k.Name, "err", err)
		select {
		case <-ctx.Done():
		case <-time.After(shovelRetry):
		}
	}
}

// Restart restarts a shovel of this node. It returns false if there is none.
func (s *Shovels) Restart(k ShovelKey) bool {
	s.mu.Lock()
	r := s.running[k]
	delete(s.running, k)
	s.mu.Unlock()
	if r == nil {
		return false
	}
	stopShovels([]*shovelRun{r})
	s.Check()
	return true
}

// Status describes the shovels of this node.
func (s *Shovels) Status() []status.Shovel {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := []status.Shovel{}
	for k, r := range s.running {
		st := status.Shovel{Node: s.cfg.NodeName, VHost: k.VHost, Name: k.Name}
		if r.worker == nil {
			st.State, st.Reason, st.Changed = shovel.Terminated, r.fault.Error(), r.since
		} else {
			w := r.worker.Status()
			st.State, st.Reason, st.Changed = w.State, w.Reason, w.Changed
			st.SrcURI, st.DestURI = w.Source, w.Destination
			st.SrcProtocol, st.DestProtocol = r.parsed.Source.Protocol, r.parsed.Destination.Protocol
			st.Ends = r.parsed.Ends()
			st.Remaining, st.Forwarded, st.Dropped, st.Pending = w.Remaining, w.Forwarded, w.Dropped, w.Pending
			st.Offset = w.Offset
		}
		all = append(all, st)
	}
	return all
}
