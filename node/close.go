package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"time"

	"warren/cluster"
	"warren/fsm/command"
	"warren/node/leader"
)

const (
	// closeTransfer, closeSessions and closeEpoch bound the steps of Close, so
	// that all of it stays well below the ten seconds that `docker stop` gives.
	closeTransfer = 3 * time.Second
	closeSessions = 3 * time.Second
	closeEpoch    = time.Second
	// closeRequests takes the place of closeEpoch on a removed node.
	closeRequests = 2 * time.Second
)

// Close hands over leadership, closes clients with 320, requeues their messages and stops the node.
func (n *Node) Close(ctx context.Context) error {
	n.mu.Lock()
	if n.closing {
		n.mu.Unlock()
		return errors.New("node is closing already")
	}
	n.closing = true
	n.mu.Unlock()
	n.log.Info("node is stopping")
	if n.Diverged() {
		return n.closeDiverged(ctx)
	}
	removed := errors.Is(n.failed(), cluster.ErrRemoved)
	if err := n.failed(); err != nil && !removed {
		n.cluster.Fail(err) // it must not wait for answers
		n.closeHTTP()       // health checks must fail at once
	}

	// No new clients.
	for _, p := range n.clientPorts {
		p.Close()
	}
	n.announceStop(ctx)
	// Leadership first: the other nodes continue while this one closes its clients.
	if n.cluster.IsLeader() {
		tctx, cancel := context.WithTimeout(ctx, closeTransfer)
		if err := n.cluster.TransferLeadership(tctx, ""); err != nil {
			n.log.Info("leadership not handed over", "err", err)
		}
		cancel()
	}
	// Clients get 320, and their sessions propose to requeue their messages.
	n.stop()
	wait(ctx, closeSessions, &n.clients)
	n.directs.Close()
	if removed { // the leader ends the epoch
		n.finishRequests(ctx)
	} else {
		n.endEpoch(ctx)
	}
	n.proposer.Close()
	err := n.cluster.Shutdown(ctx)
	n.closeHTTP()
	n.work.Wait()
	n.journal.Wait()
	if err == nil {
		n.closeCrashNote()
	}
	if err != nil {
		// Raft may still use the files: they stay open.
		err = fmt.Errorf("close cluster: %w", err)
	} else if err = n.disk.Close(); err != nil {
		err = fmt.Errorf("close message store: %w", err)
	} else {
		n.log.Info("node stopped")
	}
	n.end(err)
	return err
}

// endEpoch ends the epoch now, without a timeout. That bypasses the proposer, so it would overtake
// acknowledgements and publishes that are still held or must be sent to the new leader.
func (n *Node) endEpoch(ctx context.Context) {
	n.proposer.Flush(ctx, closeEpoch)
	if epoch := n.proposer.Epoch(); epoch != 0 {
		select {
		case <-leader.Propose(n.cluster, &command.EpochRemove{Epoch: epoch}):
		case <-time.After(closeEpoch):
		case <-ctx.Done():
		}
	}
}

// finishRequests waits for running HTTP requests: one of them may have removed this node.
func (n *Node) finishRequests(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, closeRequests)
	defer cancel()
	var wg sync.WaitGroup
	for _, s := range []*http.Server{n.http, n.operatorHTTP} {
		if s != nil {
			wg.Go(func() { _ = s.Shutdown(ctx) }) // closeHTTP ends the remaining ones
		}
	}
	wg.Wait()
}

func (n *Node) closeHTTP() {
	if n.http == nil {
		for _, l := range []net.Listener{n.web, n.webs, n.scrape} {
			if l != nil {
				l.Close()
			}
		}
		return
	}
	for _, s := range []*http.Server{n.http, n.metricsHTTP, n.operatorHTTP} {
		if s != nil {
			s.Close()
		}
	}
}

// abandon undoes a start that failed.
func (n *Node) abandon() {
	n.stop()
	for _, p := range n.clientPorts {
		p.Close()
	}
	n.closeHTTP()
	if n.proposer != nil {
		n.directs.Close()
		n.proposer.Close()
	}
	n.closeCrashNote()
	if n.disk != nil {
		if err := n.disk.Close(); err != nil {
			n.log.Error("close message store", "err", err)
		}
	}
	n.work.Wait()
	n.journal.Wait()
}

// wait waits for wg, at most for d.
func wait(ctx context.Context, d time.Duration, wg *sync.WaitGroup) {
	done := make(chan struct{})
	go func() {
		wg.Wait()
		close(done)
	}()
	select {
	case <-done:
	case <-time.After(d):
	case <-ctx.Done():
	}
}
