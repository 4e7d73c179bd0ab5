package dev

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"time"
)

// A view has the latest answers of the nodes.
type view struct {
	nodes  []answer // of node i
	leader int      // the node that most of them name; -1: none
}

// An answer is one node's view of the cluster (GET /api/cluster).
type answer struct {
	up      bool   // it answers at all
	Leader  string `json:"leader"`  // name; empty: unknown
	Serving bool   `json:"serving"` // it takes AMQP clients
	Waiting string `json:"waiting"` // what the node waits for before it serves clients
}

// state describes the answer.
func (a answer) state() string {
	switch {
	case !a.up:
		return "does not answer"
	case a.Serving:
		return "serves clients"
	case a.Waiting != "":
		return "waits: " + a.Waiting
	}
	return "starting"
}

func (v view) serving() int {
	n := 0
	for _, a := range v.nodes {
		if a.Serving {
			n++
		}
	}
	return n
}

// watch polls the nodes and sends their answers until ctx ends. It asks less often while nothing
// changes, so that an idle cluster takes little CPU.
func (c *Config) watch(ctx context.Context, views chan<- view) {
	pause := c.Poll
	var last view
	for {
		v := c.ask(ctx)
		select {
		case views <- v:
		case <-ctx.Done():
			return
		}
		if slices.Equal(v.nodes, last.nodes) {
			pause = min(2*pause, 4*c.Poll)
		} else {
			pause = c.Poll
		}
		last = v
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return
		}
	}
}

// ask asks all nodes for the leader, in parallel.
func (c *Config) ask(ctx context.Context) view {
	v := view{nodes: make([]answer, c.Nodes), leader: -1}
	var all sync.WaitGroup
	for i := range c.Nodes {
		all.Go(func() {
			a, err := c.askNode(ctx, i)
			if err == nil {
				a.up = true
				v.nodes[i] = a
			}
		})
	}
	all.Wait()
	votes, most := map[string]int{}, 0
	for _, a := range v.nodes {
		votes[a.Leader]++
	}
	for i := range c.Nodes {
		if n := votes[nodeName(i)]; n > most {
			v.leader, most = i, n
		}
	}
	return v
}

// maxAnswer is the largest accepted answer of a node, in bytes.
const maxAnswer = 1 << 20

func (c *Config) askNode(ctx context.Context, i int) (answer, error) {
	var a answer
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+c.httpAddr(i)+"/api/cluster", nil)
	if err != nil {
		return a, err
	}
	req.SetBasicAuth(c.User, c.Password)
	resp, err := c.Client.Do(req)
	if err != nil {
		return a, err
	}
	defer func() { _ = resp.Body.Close() }() // only read from
	if resp.StatusCode != http.StatusOK {
		return a, fmt.Errorf("%s: %s", req.URL, resp.Status)
	}
	if err := json.NewDecoder(io.LimitReader(resp.Body, maxAnswer)).Decode(&a); err != nil {
		return a, fmt.Errorf("%s: %w", req.URL, err)
	}
	return a, nil
}
