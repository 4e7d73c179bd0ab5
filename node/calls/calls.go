// Package calls makes typed calls between the nodes of a cluster. Questions and answers are JSON.
package calls

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"sync"

	"warren/cluster"
)

// A Method is a call by its name, with a question of type Q and an answer of type A. Names are part
// of the protocol between versions: never change the meaning of one.
type Method[Q, A any] string

// None is the question of a method that needs none.
type None struct{}

// Handlers answer the calls of other nodes, and of this one.
type Handlers map[string]cluster.Handler

// Handle adds the method to h. An error of answer reaches the caller as a *members.RemoteError.
func (m Method[Q, A]) Handle(h Handlers, answer func(context.Context, Q) (A, error)) {
	h[string(m)] = func(ctx context.Context, _ string, payload []byte) ([]byte, error) {
		var question Q
		if err := json.Unmarshal(payload, &question); err != nil {
			return nil, fmt.Errorf("question: %w", err)
		}
		a, err := answer(ctx, question)
		if err != nil {
			return nil, err
		}
		return json.Marshal(a)
	}
}

// Nodes are the members of the cluster, as package cluster knows them.
type Nodes interface {
	Members() []cluster.Member
	// Call may also call this node.
	Call(ctx context.Context, node, method string, payload []byte) ([]byte, error)
}

// Ask calls one node, by id.
func (m Method[Q, A]) Ask(ctx context.Context, nodes Nodes, node string, question Q) (A, error) {
	var a A
	payload, err := json.Marshal(question)
	if err != nil {
		return a, err
	}
	answer, err := nodes.Call(ctx, node, string(m), payload)
	if err != nil {
		return a, err
	}
	if err := json.Unmarshal(answer, &a); err != nil {
		return a, fmt.Errorf("%s: answer of node %s: %w", string(m), node, err)
	}
	return a, nil
}

// AskAll calls all living nodes in parallel and returns their answers by node id. It logs and omits
// nodes that do not answer, because operators want to see the others.
func (m Method[Q, A]) AskAll(ctx context.Context, nodes Nodes, log *slog.Logger, question Q) map[string]A {
	return m.AskEach(ctx, nodes, log, func(string) (Q, bool) { return question, true })
}

// AskEach is AskAll with a question for each node id, or false to omit the node.
func (m Method[Q, A]) AskEach(ctx context.Context, nodes Nodes, log *slog.Logger, question func(id string) (Q, bool)) map[string]A {
	var mu sync.Mutex
	var wg sync.WaitGroup
	answers := make(map[string]A)
	for _, node := range nodes.Members() {
		q, asked := question(node.ID)
		if !asked || !node.Alive {
			continue
		}
		wg.Go(func() {
			a, err := m.Ask(ctx, nodes, node.ID, q)
			if err != nil {
				level := slog.LevelWarn
				if ctx.Err() != nil || errors.Is(err, cluster.ErrUnreachable) || errors.Is(err, cluster.ErrClosed) || errors.Is(err, cluster.ErrNotMember) {
					level = slog.LevelDebug // package cluster reports lost and joining nodes once
				}
				log.Log(ctx, level, "call to node failed", "method", string(m), "peer", node.Name, "err", err)
				return
			}
			mu.Lock()
			defer mu.Unlock()
			answers[node.ID] = a
		})
	}
	wg.Wait()
	return answers
}
