package node

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/google/uuid"

	"warren/fsm"
	"warren/fsm/access"
	"warren/fsm/command"
	"warren/node/defaults"
)

// A new cluster needs its first vhost, its first user, a name and an id. Each node proposes what is
// missing, from its own settings. The first proposal in the log counts, and founders go first.

// foundRetry is the pause before another proposal.
const foundRetry = 100 * time.Millisecond

// ensure proposes the commands that missing returns, until it returns none or ctx ends.
func (n *Node) ensure(ctx context.Context, missing func() (command.Command, error)) {
	for ctx.Err() == nil {
		cmd, err := missing()
		if err == nil && cmd == nil {
			return
		}
		if err == nil {
			_, err = broker{n}.Propose(ctx, cmd)
		}
		if err == nil {
			continue // to see the result
		}
		if ctx.Err() == nil {
			n.log.Warn("cannot apply settings to the cluster, retrying", "err", err)
		}
		select {
		case <-ctx.Done():
		case <-time.After(foundRetry):
		}
	}
}

// founderTimeout is how long a node that joins a new cluster waits for its first user.
const founderTimeout = time.Minute

// awaitFounders keeps a node that has just joined from creating the first user. Its settings often
// name none, so the cluster would get guest in place of the founders' user.
func (n *Node) awaitFounders(ctx context.Context) {
	begun := func() (yes bool) {
		n.replica.View(func(m *fsm.Machine) { yes = m.Access().Begun() })
		return yes
	}
	if n.cluster.IsFounder() || begun() {
		return
	}
	n.log.Info("waiting for a founding node to create the first user")
	ctx, cancel := context.WithTimeout(ctx, founderTimeout)
	defer cancel()
	for ctx.Err() == nil && !begun() {
		select {
		case <-ctx.Done():
		case <-time.After(foundRetry):
		}
	}
}

// seed creates the first vhost. Every node applies its defaults until the cluster has its first user,
// so a crash in between loses none.
func (n *Node) seed(ctx context.Context) {
	n.ensure(ctx, func() (cmd command.Command, _ error) {
		n.replica.View(func(m *fsm.Machine) {
			if !m.Seeded() {
				cmd = &command.Seed{VHost: n.cfg.DefaultVHost}
			}
		})
		return cmd, nil
	})
	var isNew bool
	n.replica.View(func(m *fsm.Machine) { isNew = !m.Access().Begun() && m.HasVHost(n.cfg.DefaultVHost) })
	if isNew {
		n.applyDefaults(ctx, n.cfg.DefaultVHost)
	}
}

const administrator = "administrator"

// makeFirstUser creates the default user, unless the cluster had users before. If the definitions
// brought an administrator, that is the first user: one with a well-known password would be a risk.
func (n *Node) makeFirstUser(ctx context.Context) {
	n.ensure(ctx, func() (command.Command, error) {
		var begun bool
		var loaded []access.User
		n.replica.View(func(m *fsm.Machine) { begun, loaded = m.Access().Begun(), m.Access().Users() })
		if begun {
			return nil, nil
		}
		first := &command.AccessInit{User: n.cfg.DefaultUser, Tags: n.cfg.DefaultUserTags, VHost: n.cfg.DefaultVHost}
		at := slices.IndexFunc(loaded, func(u access.User) bool {
			isDefault := slices.ContainsFunc(n.cfg.VHostDefaults.Users, func(d defaults.User) bool { return d.Name == u.Name })
			return slices.Contains(u.Tags, administrator) && !isDefault
		})
		if at >= 0 {
			first.User = loaded[at].Name // keeps its password
			return first, nil
		}
		var err error
		first.Hash, first.Algorithm, err = n.guard.Hash(ctx, n.cfg.DefaultPass)
		return first, err
	})
}

// clusterName returns the cluster's name, or the name in the settings until the cluster has one. It
// does not lock the state machine, so that health checks get an answer while an entry hangs.
func (n *Node) clusterName() string {
	if name := n.name.Load(); name != nil && *name != "" {
		return *name
	}
	return n.cfg.ClusterName
}

// noteClusterName runs on the apply goroutine after parameters have changed.
func (n *Node) noteClusterName(m *fsm.Machine) {
	value, _ := m.GlobalParameter(command.GlobalClusterName)
	var name string
	_ = json.Unmarshal([]byte(value), &name) // any other value is no name
	n.name.Store(&name)
}

// nameCluster gives the cluster its name and a permanent id.
func (n *Node) nameCluster(ctx context.Context) {
	for name, value := range map[string]string{
		command.GlobalClusterName: n.cfg.ClusterName,
		command.GlobalClusterID:   "warren-cluster-id-" + uuid.NewString(),
	} {
		text, _ := json.Marshal(value) // a string
		n.ensure(ctx, func() (command.Command, error) {
			if _, ok := n.globalParameter(name); ok {
				return nil, nil
			}
			return &command.GlobalParameterPut{Name: name, Value: string(text), IfMissing: true}, nil
		})
	}
}

func (n *Node) globalParameter(name string) (value string, ok bool) {
	n.replica.View(func(m *fsm.Machine) { value, ok = m.GlobalParameter(name) })
	return value, ok
}

// setClusterDefaults gives the cluster the defaults that this node's settings name.
func (n *Node) setClusterDefaults(ctx context.Context) {
	if n.cfg.ConsumerTimeout != 0 {
		n.setGlobal(ctx, command.GlobalConsumerTimeout, strconv.FormatInt(max(n.cfg.ConsumerTimeout, 0).Milliseconds(), 10))
	}
	if n.cfg.DefaultQueueType != "" {
		n.setGlobal(ctx, command.GlobalQueueType, strconv.Quote(n.cfg.DefaultQueueType))
	}
}

// setGlobal sets a global parameter. The node that started last decides, and logs the change.
func (n *Node) setGlobal(ctx context.Context, name, value string) {
	before, _ := n.globalParameter(name)
	n.ensure(ctx, func() (command.Command, error) {
		// After any change this node is done: two nodes with different settings must not fight.
		if now, _ := n.globalParameter(name); now == value || now != before {
			return nil, nil
		}
		n.log.Info("setting a global parameter of the cluster", "name", name, "value", value, "before", cmp.Or(before, "default"))
		return &command.GlobalParameterPut{Name: name, Value: value}, nil
	})
}

// definitionsHash is the global parameter with the SHA-256 of the last file that a node imported at
// its start. Exports omit it, because of its prefix.
const definitionsHash = "internal_definitions_hash"

// loadDefinitions imports the file of definitions that the settings name.
func (n *Node) loadDefinitions(ctx context.Context) error {
	if n.cfg.Definitions == "" {
		return nil
	}
	file, err := os.ReadFile(n.cfg.Definitions)
	sum := fmt.Sprintf(`"%x"`, sha256.Sum256(file))
	if last, _ := n.globalParameter(definitionsHash); err == nil && n.cfg.DefinitionsIfChanged && last == sum {
		n.log.Info("definitions unchanged, import skipped", "file", n.cfg.Definitions)
		return nil
	}
	if err == nil {
		err = n.api.Import(ctx, file)
	}
	if err == nil && n.cfg.DefinitionsIfChanged {
		n.ensure(ctx, func() (command.Command, error) {
			_, err := broker{n}.Propose(ctx, &command.GlobalParameterPut{Name: definitionsHash, Value: sum})
			return nil, err
		})
	}
	if err != nil && ctx.Err() == nil {
		return fmt.Errorf("load definitions %s: %w", n.cfg.Definitions, err)
	}
	return nil
}
