package vhost

import (
	"errors"
	"slices"

	"warren/fsm/command"
	"warren/fsm/internal/due"
	"warren/fsm/internal/encoding"
	"warren/fsm/internal/sorted"
	"warren/fsm/meter"
	"warren/fsm/queue"
)

// A job is work that must finish once it has begun, and that may take longer than one turn. It
// consists of ordinary small changes (unbind, cancel, requeue), so the state is valid between any
// two of them. Clients cannot see those states: while a vhost has jobs, its commands, deliveries
// and timers wait. Most jobs end within the command that starts them.

// A JobKind says what a job does.
type JobKind uint8

// The kinds of job. Their numbers are in snapshots.
const (
	DeleteQueue     JobKind = iota + 1 // Name
	DeleteExchange                     // Name
	DeleteVHost                        // Name is the cursor
	DeleteTransient                    // declared before the log index To; Name and After are the cursor

	Purge  // the queue Name, from the sequence From up to the sequences in Numbers
	Settle // the ordinals From to To of the channel Owner

	// The phases of closing the channels From to To of the connections Numbers of Owner's epoch.
	DetachSessions
	CancelConsumers
	DeleteExclusive
	CloseChannels

	RequeueShared // the deliveries of the channel Owner, from the ordinal From: see queue.Channel.RequeueShared

	jobKinds
)

// A Job holds the arguments and the progress of background work. Its kind says which fields count.
type Job struct {
	Kind        JobKind
	Name        string
	Owner       command.Owner
	Numbers     []uint64
	From, To    uint64
	After       uint64 // ID of the last consumer or queue that the job has dealt with
	Disposition command.Disposition
	NodeLost    bool // see queue.Channel.Close
}

// deletes reports whether the job changes where messages are routed.
func (j *Job) deletes() bool { return j.Kind <= DeleteTransient }

// Jobs are the unfinished jobs of a vhost.
type Jobs struct {
	vhost    *VHost
	list     []Job // the first one has begun
	children []Job // that the running job has started and not finished
	running  bool
	deleting bool   // a job in list deletes
	id       uint64 // of timer
	timer    due.Item
}

// Due implements due.Timed. Jobs precede all other timers, because those are not due before 0.
func (j *Jobs) Due() (int64, bool) { return -1, len(j.list) > 0 }

// Group implements due.Member.
func (j *Jobs) Group() string { return j.vhost.Name }

// Busy reports whether any vhost has unfinished jobs.
func (s *Shared) Busy() bool { return len(s.busy) > 0 }

// Blocks reports whether a vhost has unfinished jobs, so that its commands must wait.
func (s *Shared) Blocks(vhost string) bool { return s.busy[vhost] != nil }

// BlocksPublish is Blocks for publishes: they wait only for deletions.
func (s *Shared) BlocksPublish(vhost []byte) bool {
	j := s.busy[string(vhost)]
	return j != nil && j.deleting
}

func (s *Shared) paused(q *queue.Queue) bool { return s.Blocks(q.Spec.VHost) }

// Start runs a job after the vhost's earlier ones, as far as the meter allows. A job that another
// one starts runs before that one continues.
func (v *VHost) Start(job Job) {
	switch j := &v.Jobs; {
	case !j.running:
		if len(j.list) == cap(j.list) { // append would copy the many jobs of a transaction five times
			j.list = slices.Grow(j.list, len(j.list))
		}
		j.list = append(j.list, job)
		j.deleting = j.deleting || job.deletes()
		if len(j.list) == 1 {
			j.Run()
		}
	case v.Meter.Spent() || !v.advance(&job):
		j.children = append(j.children, job)
	}
}

// Run continues the jobs until the meter is spent.
func (j *Jobs) Run() {
	v := j.vhost
	j.running = true
	for len(j.list) > 0 && !v.Meter.Spent() {
		job := j.list[0]
		if v.advance(&job) {
			j.list[0] = Job{}
			j.list = j.list[1:]
		} else {
			j.list[0] = job
		}
		v.Meter.Charge(meter.Step, 1)
		for _, name := range v.Topology.TakeEmptied() {
			j.children = append(j.children, Job{Kind: DeleteExchange, Name: name})
		}
		if len(j.children) > 0 {
			v.Meter.Charge(meter.Step, len(j.list))
			j.list, j.children = append(j.children, j.list...), nil
		}
	}
	j.running = false
	v.Meter.Charge(meter.Step/4, len(j.list))
	j.await()
}

// await sets or clears the timer, and what else follows from the list.
func (j *Jobs) await() {
	s := j.vhost.Shared
	j.deleting = slices.ContainsFunc(j.list, func(job Job) bool { return job.deletes() })
	switch {
	case len(j.list) > 0:
		if j.id == 0 {
			j.id = s.nextID()
		}
		s.busy[j.vhost.Name], s.Store.Paused = j, s.paused
		s.Store.Timers.Wake(&j.timer, j, j.id, -1)
	case j.id != 0:
		j.id = 0
		j.timer.Remove()
		if delete(s.busy, j.vhost.Name); len(s.busy) == 0 {
			s.Store.Paused = nil
		}
	}
	if len(j.list) == 0 {
		j.list = nil
	}
}

// advance continues a job, and reports whether it has ended. It makes progress, and returns false
// only if the meter is spent or the job waits for jobs that it has started.
func (v *VHost) advance(j *Job) bool {
	switch j.Kind {
	case DeleteQueue:
		return v.advanceQueue(j.Name, true)
	case DeleteExchange:
		return v.advanceExchange(j.Name)
	case DeleteVHost:
		return v.advanceVHost(j)
	case DeleteTransient:
		return v.advanceTransient(j)
	case Purge:
		done := true
		if q := v.queues[j.Name]; q != nil {
			j.From, done = q.Purge(j.From, j.Numbers)
		}
		return done
	case RequeueShared:
		done := true
		if ch := v.Channel(j.Owner); ch != nil {
			j.From, done = ch.RequeueShared(j.From)
		}
		return done
	default:
		return v.Advance(j)
	}
}

// advanceVHost ends the sessions and deletes the queues and exchanges. Consumers are not told one by
// one: the nodes close their connections.
func (v *VHost) advanceVHost(j *Job) bool {
	if !v.DropSessions(v.Name) {
		return false
	}
	for q, ok := sorted.First(v.queuesFrom("")); ok; q, ok = sorted.First(v.queuesFrom("")) {
		if v.Meter.Spent() || !v.advanceQueue(q.Spec.Name, false) {
			return false
		}
	}
	v.Topology.TakeEmptied()
	for x, ok := sorted.First(v.Topology.ExchangesFrom(j.Name)); ok; x, ok = sorted.First(v.Topology.ExchangesFrom(j.Name)) {
		if v.Meter.Spent() || !v.advanceExchange(x.Name) {
			return false
		}
		j.Name = successor(x.Name)
	}
	v.Topology.TakeEmptied()
	if jobs := &v.Jobs; len(jobs.list)+len(jobs.children) > 1 { // no job outlives its vhost
		jobs.list = append(jobs.list, *j)
		return true
	}
	v.Drop()
	v.Unlist(v.Name)
	return true
}

// advanceTransient deletes the transient queues, and then the transient exchanges.
func (v *VHost) advanceTransient(j *Job) bool {
	const queues, exchanges = 0, 1 // values of j.After
	for j.After == queues && !v.Meter.Spent() {
		q, ok := sorted.First(v.queuesFrom(j.Name))
		if !ok {
			j.After, j.Name = exchanges, ""
			break
		}
		v.Meter.Charge(meter.Copy, 1)
		j.Name = successor(q.Spec.Name)
		if !q.Spec.Durable && q.Created < j.To {
			v.DropQueue(q)
		}
	}
	for !v.Meter.Spent() {
		x, ok := sorted.First(v.Topology.ExchangesFrom(j.Name))
		if !ok {
			return true
		}
		v.Meter.Charge(meter.Copy, 1)
		j.Name = successor(x.Name)
		if !x.Durable && v.born[x.Name] < j.To {
			v.Start(Job{Kind: DeleteExchange, Name: x.Name})
		}
	}
	return false
}

// successor returns the lowest name above a name.
func successor(name string) string { return name + "\x00" }

// WriteJobs writes the unfinished jobs of all vhosts.
func (s *Shared) WriteJobs(w *encoding.Writer) {
	for _, name := range sorted.Keys(s.busy) {
		jobs := s.busy[name]
		w.String(name)
		w.Uint(jobs.id)
		w.Uint(uint64(len(jobs.list)))
		for i := range jobs.list {
			jobs.list[i].write(w)
		}
	}
}

func (j *Job) write(w *encoding.Writer) {
	w.Byte(byte(j.Kind))
	w.String(j.Name)
	for _, n := range [...]uint64{j.Owner.Epoch, j.Owner.Conn, uint64(j.Owner.Number), j.From, j.To, j.After} {
		w.Uint(n)
	}
	w.Byte(byte(j.Disposition))
	w.Flags(j.NodeLost)
	w.Uint(uint64(len(j.Numbers)))
	for _, n := range j.Numbers {
		w.Uint(n)
	}
}

// ReadJobs reads one vhost of WriteJobs, behind its name.
func (v *VHost) ReadJobs(r *encoding.Reader) {
	jobs := &v.Jobs
	id, count := r.Bounded(v.LastID), r.Uint()
	if id == 0 || count == 0 || jobs.id != 0 {
		r.Fail("the jobs of vhost %q are empty, or come twice", v.Name)
	}
	for ; count > 0 && r.Err() == nil; count-- {
		j := Job{Kind: JobKind(r.Byte()), Name: r.String()}
		j.Owner.Epoch, j.Owner.Conn, j.Owner.Number = r.Uint(), r.Uint(), uint16(r.Bounded(1<<16-1))
		j.From, j.To, j.After = r.Uint(), r.Uint(), r.Bounded(1<<62)
		j.Disposition, j.NodeLost = command.Disposition(r.Byte()), r.Flags(1) == 1
		for n := r.Uint(); n > 0 && r.Err() == nil; n-- {
			j.Numbers = append(j.Numbers, r.Uint())
		}
		if j.Kind == 0 || j.Kind >= jobKinds || j.Disposition > command.Received {
			r.Fail("a job of kind %d with disposition %d", j.Kind, j.Disposition)
		}
		jobs.list = append(jobs.list, j)
	}
	jobs.id = id
	jobs.await()
}

func (j *Jobs) check() error {
	if busy := len(j.list) > 0; j.running || len(j.children) > 0 || busy != j.timer.Awaits(-1) || busy != (j.vhost.busy[j.vhost.Name] == j) {
		return errors.New("its jobs are running, or do not match their timer")
	}
	return nil
}
