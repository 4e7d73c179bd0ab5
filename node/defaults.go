package node

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"warren/fsm/command"
	"warren/fsm/policy"
	"warren/node/defaults"
	"warren/node/guard"
	"warren/node/proposer"
	"warren/protocol/wire"
)

// checkDefaults finds errors in Config.VHostDefaults before a vhost depends on them.
func (c *Config) checkDefaults() error {
	for _, u := range c.VHostDefaults.Users {
		if u.Name == c.DefaultUser {
			return fmt.Errorf("default_users.%s is also default_user: rename one of them", u.Name)
		}
		for _, pattern := range []string{u.Configure, u.Write, u.Read} {
			if err := guard.CheckPattern(pattern); err != nil {
				return fmt.Errorf("default_users.%s: %w", u.Name, err)
			}
		}
	}
	for _, p := range c.VHostDefaults.Policies {
		if _, fault := policy.New(policy.Policy{Name: p.Name, Pattern: p.Pattern, ApplyTo: p.ApplyTo, Definition: definitionOf(p)}, true); fault != "" {
			return fmt.Errorf("default_policies.operator.%s: %s", p.Name, strings.Join(strings.Fields(fault), " "))
		}
	}
	return nil
}

func definitionOf(p defaults.Policy) (t wire.Table) {
	for _, name := range slices.Sorted(maps.Keys(p.Definition)) {
		t = append(t, wire.Field{Name: name, Value: p.Definition[name]})
	}
	return t
}

// putVHost proposes a VHostPut, and then the defaults if the vhost is new. The work continues after
// ctx ends, because a repeated request would find the vhost and apply no defaults.
func (b broker) putVHost(ctx context.Context, lane *proposer.Lane, cmd *command.VHostPut) (command.Result, error) {
	if matching := b.cfg.VHostDefaults.For(cmd.Name); matching.Empty() || b.hasVHost(ctx, cmd.Name) {
		return b.proposeIn(ctx, lane, cmd)
	}
	if err := b.awaitRoom(ctx, lane, cmd); err != nil { // bounds the goroutines while there is no quorum
		return command.Result{}, err
	}
	var res command.Result
	done := make(chan error, 1)
	go func() {
		var err error
		if res, err = b.proposeIn(b.running, lane, cmd); res.Err == nil && b.hasVHost(b.running, cmd.Name) {
			b.applyDefaults(b.running, cmd.Name)
		}
		done <- cmp.Or(err, b.running.Err())
	}()
	select {
	case err := <-done:
		return res, err
	case <-ctx.Done():
		return command.Result{}, fmt.Errorf("no answer from the cluster; the request may still take effect: %w", ctx.Err())
	}
}

// applyDefaults gives a vhost its defaults. Limits and policies come first, so that no default user
// can enter without them.
func (n *Node) applyDefaults(ctx context.Context, vhost string) {
	matching := n.cfg.VHostDefaults.For(vhost)
	for _, l := range matching.Limits {
		cmd := &command.VHostLimits{VHost: vhost}
		for _, name := range slices.Sorted(maps.Keys(l.Values)) {
			cmd.Set = append(cmd.Set, command.Limit{Name: name, Value: l.Values[name]})
		}
		n.proposeDefault(ctx, vhost, "limits", cmd)
	}
	for _, p := range matching.Policies {
		n.proposeDefault(ctx, vhost, "operator policy "+p.Name,
			&command.PolicyPut{VHost: vhost, Name: p.Name, Operator: true, Pattern: p.Pattern, ApplyTo: p.ApplyTo, Definition: definitionOf(p)})
	}
	for _, u := range matching.Users {
		n.createDefaultUser(ctx, u)
		n.proposeDefault(ctx, vhost, "permissions of "+u.Name,
			&command.PermissionSet{User: u.Name, VHost: vhost, Configure: u.Configure, Write: u.Write, Read: u.Read})
	}
}

// proposeDefault repeats a command until the cluster has applied or refused it.
func (n *Node) proposeDefault(ctx context.Context, vhost, what string, cmd command.Command) {
	n.ensure(ctx, func() (command.Command, error) {
		res, err := broker{n}.Propose(ctx, cmd)
		if res.Err != nil {
			n.log.Error("cannot apply a default to the new vhost; set it by hand", "vhost", vhost, "default", what, "err", res.Err)
		}
		return nil, err
	})
}

// createDefaultUser creates a user unless it exists. If the cluster refuses, the user's permissions
// fail too, and that is logged.
func (n *Node) createDefaultUser(ctx context.Context, u defaults.User) {
	n.defaultUserMu.Lock()
	defer n.defaultUserMu.Unlock()
	n.ensure(ctx, func() (_ command.Command, err error) {
		if _, exists := n.guard.User(u.Name); exists {
			return nil, nil
		}
		cmd := &command.UserPut{Name: u.Name, IfNew: true, SetPassword: true, SetTags: true, Tags: u.Tags}
		if cmd.Hash, cmd.Algorithm, err = n.guard.Hash(ctx, u.Password); err == nil {
			_, err = broker{n}.Propose(ctx, cmd)
		}
		return nil, err
	})
}
