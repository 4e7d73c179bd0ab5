package resources

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"warren/fsm"
	"warren/fsm/command"
	"warren/fsm/policy"
	"warren/node/management/request"
)

// importing is one import of definitions.
type importing struct {
	*call
	seen map[[sha256.Size / 2]byte]struct{} // digests of kind, vhost and name of queues and exchanges

	warnings []string // about objects that were imported

	mu       sync.Mutex
	left     []leftOut
	unlisted int // objects that were left out beyond maxLeftOut
}

const (
	// maxItem limits an object of a file in bytes. It has room for what a PUT of 1 MiB can set.
	maxItem = 2 << 20
	// maxLeftOut is how many objects an answer and the log name.
	maxLeftOut = 1000
	// maxLeftOutText is how many bytes of each name and reason they show.
	maxLeftOutText = 1024
)

// leftOut is an object that was not imported.
type leftOut struct {
	Kind   string `json:"kind"` // section of the file
	VHost  string `json:"vhost,omitempty"`
	Name   string `json:"name,omitempty"`
	Reason string `json:"reason"`
}

func (i *importing) leaveOut(kind, vhost, name, reason string) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if len(i.left) == maxLeftOut {
		i.unlisted++
		return
	}
	l := leftOut{abridge(kind), abridge(vhost), abridge(name), abridge(strings.TrimSpace(reason))}
	i.Log.Warn("definition not imported", "kind", l.Kind, "vhost", l.VHost, "name", l.Name, "reason", l.Reason)
	i.left = append(i.left, l)
}

func abridge(s string) string {
	if len(s) <= maxLeftOutText {
		return s
	}
	return strings.ToValidUTF8(s[:maxLeftOutText], "") + "..."
}

// repeated reports whether the file has already declared this name. As in RabbitMQ, the first
// declaration counts.
func (i *importing) repeated(kind, vhost, name string) bool {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %d %s%s", kind, len(vhost), vhost, name))
	key := [sha256.Size / 2]byte(sum[:])
	_, before := i.seen[key]
	i.seen[key] = struct{}{}
	return before
}

// importDefinitions declares what the body holds. Existing objects don't change, except for
// metadata and limits, and nothing is deleted. A malformed file changes nothing. Items that this
// broker refuses are skipped and named in the answer.
func (c *call) importDefinitions() error {
	vhost, one := c.Params["vhost"]
	if one {
		if err := c.NeedVHost(vhost); err != nil {
			return err
		}
	}
	var body map[string]json.RawMessage
	if err := c.DecodeLarge(request.MaxLargeBody, request.MaxDefinitionValues, &body); err != nil {
		return err
	}
	i, err := c.importFile(body, vhost)
	switch {
	case err != nil:
		return err
	case len(i.left) == 0 && len(i.warnings) == 0:
		return c.NoContent()
	}
	return c.OK(object{"left_out": append([]leftOut{}, i.left...), "warnings": request.NonNil(i.warnings)})
}

// Import declares what a file of definitions holds, as POST /api/definitions does. It waits for a
// quorum as long as ctx allows.
func (s *Resources) Import(ctx context.Context, router *request.Router, file []byte) error {
	var body map[string]json.RawMessage
	if err := json.Unmarshal(file, &body); err != nil {
		return err
	}
	r, err := http.NewRequestWithContext(request.WithOperator(ctx), http.MethodPost, "/api/definitions", nil)
	if err != nil {
		return err
	}
	c := s.call(router.Call(nil, r))
	for {
		_, err = c.importFile(body, "")
		var f *request.Failure
		if !errors.As(err, &f) || f.Status != http.StatusServiceUnavailable {
			return err
		}
		c.Log.Warn("definitions not imported yet, retrying", "error", err)
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(importRetry):
		}
	}
}

// importRetry is how long Import waits before it tries again without a quorum.
const importRetry = time.Second

// A declaration is a command and the object in the file that it declares. The command is encoded,
// which takes a fraction of the memory.
type declaration struct {
	kind    command.Kind
	payload []byte
	item    json.RawMessage
}

// importFile parses the whole file before it proposes anything.
func (c *call) importFile(body map[string]json.RawMessage, vhost string) (*importing, error) {
	i := &importing{call: c, seen: make(map[[sha256.Size / 2]byte]struct{})}
	steps := make([][]declaration, len(definitionKinds))
	commands := 0
	for n, d := range definitionKinds {
		if vhost != "" && d.global {
			continue
		}
		err := eachItem(d.name, body[d.name], func(item json.RawMessage) error {
			if len(item) > maxItem {
				return request.BadRequest("%s: an item has %d bytes; the limit is %d", d.name, len(item), maxItem)
			}
			cmd, err := d.parse(i, item, vhost)
			if err == nil && cmd != nil && !i.unchanged(cmd) {
				steps[n] = append(steps[n], declaration{cmd.Kind(), cmd.Append(nil), item})
				commands++
			}
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	i.seen = nil
	for name, raw := range body {
		items := 0
		known := slices.ContainsFunc(definitionKinds, func(d definition) bool { return d.name == name })
		if !known && eachItem(name, raw, func(json.RawMessage) error { items++; return nil }) == nil && items > 0 {
			i.leaveOut(name, "", "", fmt.Sprintf("this broker has no such kind (%d items)", items))
		}
	}
	for n, d := range definitionKinds {
		if err := i.declare(d.name, steps[n]); err != nil {
			return nil, err
		}
		steps[n] = nil
	}
	c.Log.Info("definitions imported", "user", c.User, "vhost", vhost, "commands", commands, "left_out", len(i.left)+i.unlisted)
	slices.SortFunc(i.left, func(a, b leftOut) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.VHost, b.VHost), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Reason, b.Reason))
	})
	if i.unlisted > 0 {
		i.left = append(i.left, leftOut{Kind: "definitions", Reason: fmt.Sprintf("%d more objects were left out", i.unlisted)})
	}
	return i, nil
}

// eachItem calls f with each item of a section, which is valid JSON or missing. The items are slices
// of it.
func eachItem(name string, section json.RawMessage, f func(json.RawMessage) error) error {
	if len(section) == 0 || string(section) == "null" {
		return nil
	}
	if section[0] != '[' {
		return request.BadRequest("%s is not a list", name)
	}
	d := json.NewDecoder(bytes.NewReader(section))
	_, err := d.Token()
	for item := json.RawMessage(nil); err == nil && d.More(); {
		if err = d.Decode(&item); err == nil {
			end := int(d.InputOffset())
			err = f(section[end-len(item) : end])
		}
	}
	return err
}

// unchanged reports whether the cluster already has what a command sets. It knows the kinds that a
// file may have thousands of, except for queues and exchanges, which their parsers omit.
func (i *importing) unchanged(cmd command.Command) (same bool) {
	i.View(func(m *fsm.Machine) {
		switch c := cmd.(type) {
		case *command.Bind:
			same = !m.Creates(c)
		case *command.PolicyPut:
			p := m.Policy(c.VHost, c.Name, c.Operator)
			same = p != nil && p.Equal(policy.Policy{Name: c.Name, Pattern: c.Pattern, ApplyTo: c.ApplyTo, Priority: c.Priority, Definition: c.Definition})
		case *command.PermissionSet:
			p, ok := m.Access().Permission(c.User, c.VHost)
			same = ok && p.Configure == c.Configure && p.Write == c.Write && p.Read == c.Read
		}
	})
	return same
}

// importers is how many commands an import proposes at once.
const importers = 128

// declare proposes the commands of a section in any order. It skips a command that the state
// machine refuses, and stops at the first other error, such as a lost quorum.
func (i *importing) declare(section string, all []declaration) error {
	var next atomic.Int64
	var first atomic.Pointer[error]
	var wg sync.WaitGroup
	for range min(importers, len(all)) {
		wg.Go(func() {
			for n := next.Add(1); n <= int64(len(all)) && first.Load() == nil; n = next.Add(1) {
				if err := i.declareOne(section, &all[n-1]); err != nil {
					first.CompareAndSwap(nil, &err)
				}
			}
		})
	}
	if wg.Wait(); first.Load() != nil {
		return *first.Load()
	}
	return nil
}

func (i *importing) declareOne(section string, d *declaration) error {
	cmd := command.New(d.kind)
	if err := command.Decode(d.payload, cmd); err != nil {
		return request.BadRequest("%s: %v", section, err)
	}
	_, err := i.ProposeStep(cmd)
	if f, ok := errors.AsType[*request.Failure](err); ok && f.Status < http.StatusInternalServerError {
		vhost, name := nameOf(d.item)
		i.leaveOut(section, vhost, name, f.Reason)
		return nil
	}
	return err
}

// nameOf names an object of a file.
func nameOf(raw json.RawMessage) (vhost, name string) {
	var x struct{ VHost, Name, User, Source, Destination string }
	_ = json.Unmarshal(raw, &x) // it was parsed before
	if x.Destination != "" {
		return x.VHost, x.Source + " -> " + x.Destination
	}
	return x.VHost, cmp.Or(x.Name, x.User)
}
