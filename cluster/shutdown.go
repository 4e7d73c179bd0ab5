package cluster

import (
	"context"
	"errors"
	"time"
)

// Shutdown stops the node. A leader first hands leadership over, and batches in flight get their
// answers, as long as ctx allows. Later calls wait for the first and return its error.
func (c *Cluster) Shutdown(ctx context.Context) error {
	c.closing.Do(func() { c.closeErr = c.shutdown(ctx, true) })
	return c.closeErr
}

// Fail has the same effect as a failed disk (OnFail): nothing more is confirmed or applied, and
// Shutdown waits only briefly.
func (c *Cluster) Fail(err error) { _ = c.store.Disk.Fail(err) }

// Kill stops the node as a crash would, as far as others can see. It still answers its callers and
// closes its files. For tests.
func (c *Cluster) Kill() error {
	c.closing.Do(func() { c.closeErr = c.shutdown(context.Background(), false) })
	return c.closeErr
}

// stopTime limits how long a killed node waits for Raft's answers: a leader without followers
// steps down after its lease.
const stopTime = 2 * time.Second

// shutdown stops everything, from the network inwards.
func (c *Cluster) shutdown(ctx context.Context, polite bool) error {
	// After a failure of the disk, batches in flight get no answers.
	polite = polite && c.store.Disk.Failure() == nil
	if _, leads := c.leadingTerm(); leads && polite {
		if err := c.handOver(ctx); err != nil {
			c.log.Warn("cannot hand over leadership", "error", err)
		}
	}
	// From here on no batch enters the log. Those in flight get their answers from Raft, which
	// still runs. Proposals first: a stopped submitter answers under their lock.
	c.proposals.stop()
	answered := c.submitter.stop()
	if polite {
		select {
		case <-answered:
		case <-ctx.Done():
		}
		c.members.Leave()
	}
	c.cancel()
	err := c.members.Close()
	if !c.bounded(c.wg.Wait) {
		return errors.Join(err, errStuck)
	}
	c.transport.CloseStreams()
	timer := time.NewTimer(stopTime)
	defer timer.Stop()
	select {
	case <-answered:
		c.proposals.wait()
	case <-timer.C:
		// Most likely the state machine hangs. Its batches remain without an answer.
		c.log.Error("stopping while batches are being applied")
	}
	c.stopped.Store(true)
	var closing error
	if !c.bounded(func() { closing = errors.Join(c.raftNow().Shutdown().Error(), c.store.Close()) }) {
		return errors.Join(err, errStuck)
	}
	c.log.Debug("cluster node stopped")
	return errors.Join(err, closing)
}

// errStuck means that files remain open. Confirmed messages are safe nevertheless.
var errStuck = errors.New("files stay open, as the disk does not answer")

// bounded runs f and reports whether it has returned. If the disk has failed, it waits only for
// stopTime.
func (c *Cluster) bounded(f func()) bool {
	done := make(chan struct{})
	go func() {
		f()
		close(done)
	}()
	if c.store.Disk.Failure() == nil {
		<-done
		return true
	}
	timer := time.NewTimer(stopTime)
	defer timer.Stop()
	select {
	case <-done:
		return true
	case <-timer.C:
		return false
	}
}
