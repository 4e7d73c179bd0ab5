package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"warren/cluster/pulse"
)

// A transfer of leadership follows Ongaro's thesis, 3.10. The leader waits until its successor has
// almost caught up, pauses its writes, waits until the successor has the whole log, and asks it to
// stand for election. So a transfer to a node that lags delays no client.
//
// hashicorp/raft's own transfer is not used. It refuses writes while the successor catches up, and
// a second attempt can make it refuse them for good (hashicorp/raft#696).

// Calls about the transfer of leadership.
const (
	methodTransfer = "cluster.transfer" // id or name, or nothing → nothing; any member passes it on to the leader
	methodCatchUp  = "cluster.catchup"  // catchUp → nothing, once the node has the entry
)

// catchUp is a leader's request to a possible successor.
type catchUp struct {
	Term, Index uint64 // the leader's term, and the end of its log
	Stand       bool   // then stand for election
}

// transferPoll is the interval at which both sides of a transfer check their Raft.
const transferPoll = time.Millisecond

// Reasons why a node cannot become the leader.
var (
	ErrDrained = errors.New("the node is drained: revive or restart it first, or choose another one")
	ErrLagging = errors.New("the node lags behind the leader: wait until it has caught up, or choose another one")
)

// SetDrained sets whether this node leaves leading to others, until its process ends. A drained
// node still votes, and leads if no other node can, because only its log may have everything that
// was committed. It hands leadership over as soon as another node can take it.
func (c *Cluster) SetDrained(drained bool) {
	c.drained.Store(drained)
	c.members.SetDrained(drained)
	c.wake()
}

// TransferLeadership makes another member the leader: the one with the given id or name, or for ""
// the first one to catch up. It works on each member and returns after the old leader has stepped
// down. Errors are ErrNoSuchNode, ErrAmbiguous, ErrDrained, ErrLagging, ErrUnreachable and
// ErrNoLeader. After a timeout, the transfer may still take effect.
func (c *Cluster) TransferLeadership(ctx context.Context, to string) error {
	_, err := c.onTransfer(ctx, c.cfg.ID, []byte(to))
	return err
}

func (c *Cluster) onTransfer(ctx context.Context, _ string, payload []byte) ([]byte, error) {
	if _, leads := c.leadingTerm(); !leads {
		return c.askLeader(ctx, methodTransfer, payload)
	}
	if len(payload) == 0 {
		return nil, c.handOver(ctx)
	}
	to, err := c.resolve(string(payload), true)
	if err != nil || to == c.cfg.ID {
		return nil, err
	}
	if !c.isVoter(to) {
		return nil, fmt.Errorf("%w: %s does not vote", ErrNoSuchNode, c.NameOf(to))
	}
	return nil, c.handTo(ctx, to)
}

// handOver hands leadership to any other voter. A leader without other voters keeps it.
func (c *Cluster) handOver(ctx context.Context) error {
	others := slices.DeleteFunc(c.Voters(), func(id string) bool { return id == c.cfg.ID })
	if len(others) == 0 {
		return nil
	}
	return c.handTo(ctx, others...)
}

// handTo hands leadership to the first of some voters that catches up. It runs one transfer at a
// time, and pauses writes for two heartbeat timeouts at most.
func (c *Cluster) handTo(ctx context.Context, voters ...string) error {
	ctx, cancel := context.WithTimeout(ctx, transferTime)
	defer cancel()
	select {
	case c.transferring <- struct{}{}:
		defer func() { <-c.transferring }()
	case <-ctx.Done():
		return fmt.Errorf("another transfer of leadership is in progress: %w", ctx.Err())
	}
	term, leads := c.leadingTerm()
	if !leads {
		return ErrNoLeader
	}
	successor, err := c.chooseSuccessor(ctx, term, voters)
	if err != nil {
		return err
	}

	c.submitter.pause(true)
	defer c.submitter.pause(false)
	resume := time.AfterFunc(2*c.cfg.Timing.Heartbeat, func() { c.submitter.pause(false) })
	defer resume.Stop()
	// The successor would lose its election if Raft still appended a batch from before the pause.
	for !c.submitter.flushed() && ctx.Err() == nil {
		pulse.Pause(ctx, transferPoll)
	}
	// The log can still grow: by a change of members, or after the pause has timed out.
	for req := (catchUp{Term: term}); !req.Stand; {
		last, _ := c.store.Log.LastIndex() // it never fails, and is ahead of Raft's own
		req.Index, req.Stand = last, req.Index == last
		if err := c.askCatchUp(ctx, successor, req); err != nil {
			return err
		}
	}
	for ; ctx.Err() == nil; pulse.Pause(ctx, transferPoll) {
		if now, leads := c.leadingTerm(); !leads || now != term {
			return nil
		}
	}
	return fmt.Errorf("%s has not taken over yet: %w", c.NameOf(successor), ctx.Err())
}

// chooseSuccessor returns the first voter that is willing to lead, and lags by less than a
// heartbeat timeout.
func (c *Cluster) chooseSuccessor(ctx context.Context, term uint64, voters []string) (string, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type answer struct {
		id  string
		err error
	}
	answers := make(chan answer, len(voters))
	for _, id := range voters {
		go func() {
			for {
				began := time.Now()
				err := c.askCatchUp(ctx, id, catchUp{Term: term, Index: c.raftNow().LastIndex()})
				if err != nil || time.Since(began) < c.cfg.Timing.Heartbeat {
					answers <- answer{id, err}
					return
				}
			}
		}()
	}
	var errs []error
	for range voters {
		a := <-answers
		if a.err == nil {
			return a.id, nil
		}
		errs = append(errs, a.err)
	}
	return "", errors.Join(errs...)
}

// askCatchUp returns errors that begin with their sentinel, so that they keep it in a call's
// answer.
func (c *Cluster) askCatchUp(ctx context.Context, id string, req catchUp) error {
	err := ErrUnreachable
	if c.members.Linked(id) {
		payload, _ := json.Marshal(req) // numbers only
		_, err = c.members.Call(ctx, id, methodCatchUp, payload)
	}
	if errors.Is(err, context.DeadlineExceeded) {
		err = ErrLagging
	}
	if err != nil {
		return fmt.Errorf("%w (%s)", err, c.NameOf(id))
	}
	return nil
}

// onCatchUp waits for the leader's entry. The term keeps a late request from starting an election.
func (c *Cluster) onCatchUp(ctx context.Context, from string, payload []byte) ([]byte, error) {
	var req catchUp
	if err := json.Unmarshal(payload, &req); err != nil {
		return nil, err
	}
	for ; ctx.Err() == nil; pulse.Pause(ctx, transferPoll) {
		switch p := c.position(); {
		case c.drained.Load():
			return nil, ErrDrained
		case p.Term > req.Term:
			return nil, fmt.Errorf("%w: %s no longer leads", ErrNoLeader, c.NameOf(from))
		case p.LastTerm < req.Term || p.LastIndex < req.Index || c.diskHangs(time.Now()):
		case req.Stand:
			return nil, c.transport.Stand(c.raftNow(), req.Term, c.cfg.Timing.Heartbeat)
		default:
			return nil, nil
		}
	}
	return nil, ErrLagging
}

// giveWay hands leadership over if this leader is drained, or has no vote. A node can win an
// election that it began just before it learned of its removal, and Raft would let it lead.
func (c *Cluster) giveWay(ctx context.Context) {
	if !c.drained.Load() && c.isVoter(c.cfg.ID) {
		return
	}
	if err := c.handOver(ctx); err != nil {
		c.log.Debug("this node still leads: no other node took over", "error", err)
	}
}
