package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"syscall"
	"time"

	"warren/node/listen"
)

const (
	// stallPatience is how long the cluster may lack a leader before the node refuses new clients.
	// Elections take a tenth of it: their clients had better wait than reconnect.
	stallPatience = 10 * time.Second
	// listenCheck is how often the node looks whether its listeners are as they should be.
	listenCheck = 200 * time.Millisecond
)

// listenClients adds a listener for clients, which is paused until keepListening.
func (n *Node) listenClients(protocol, addr string) (net.Listener, error) {
	l, err := listen.New(addr)
	if err != nil {
		return nil, err // not a net.Listener that holds a nil pointer
	}
	n.pausable = append(n.pausable, l)
	return n.gated(protocol, l, n.loginTimeout), nil
}

// keepListening accepts clients while the node can serve them, until ctx ends.
func (n *Node) keepListening(ctx context.Context) {
	tick := n.pulse.Every(listenCheck)
	defer tick.Stop()
	started, failed := false, ""
	for {
		err := n.updateListeners()
		if err != nil && err.Error() != failed {
			failed = err.Error()
			n.log.Error("cannot accept clients, retrying", "error", err)
		}
		if err == nil && !started {
			started = true
			close(n.ready)
			n.log.Info(startupComplete, "amqp", n.AMQPAddr(), "http", n.HTTPAddr())
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// startupComplete is the line that RabbitMQ logs. Testcontainers and other tools wait for it.
const startupComplete = "Server startup complete"

// updateListeners resumes the listeners for clients if the node can serve, and pauses them
// otherwise.
func (n *Node) updateListeners() error {
	n.listening.Lock()
	defer n.listening.Unlock()
	serve := n.serves()
	var errs []error
	n.pausable = slices.DeleteFunc(n.pausable, func(l *listen.Listener) (without bool) {
		if !serve {
			errs = append(errs, l.Pause())
			return false
		}
		err := l.Resume()
		if slices.Contains(n.spare, l) && errors.Is(err, syscall.EADDRINUSE) {
			n.logPortInUse(l.Addr(), err)
			return true
		}
		errs = append(errs, err)
		return false
	})
	err := errors.Join(errs...)
	if err != nil {
		err = fmt.Errorf("listen for AMQP: %w", err)
	}
	n.mu.Lock()
	n.listenErr = err
	n.mu.Unlock()
	return err
}

// serves reports whether new clients are accepted.
func (n *Node) serves() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.serving && !n.closing && n.service != drained && !n.stalledFor(stallPatience)
}

// stalledFor reports whether nothing could be put in the log for at least d. The caller holds n.mu.
func (n *Node) stalledFor(d time.Duration) bool {
	return n.stalled && time.Since(n.stalledSince) >= d
}
