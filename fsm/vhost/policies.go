package vhost

import (
	"errors"
	"fmt"

	"warren/fsm/command"
	"warren/fsm/limit"
	"warren/fsm/meter"
	"warren/fsm/policy"
	"warren/fsm/queue"
	"warren/protocol/wire"
)

// policies are those of a vhost.
type policies struct{ user, operator policy.Set }

func (p *policies) set(operator bool) *policy.Set {
	if operator {
		return &p.operator
	}
	return &p.user
}

// match returns the policies of a target; false if the meter is spent first.
func (p *policies) match(t policy.Target, m *meter.Meter) (a policy.Applied, ok bool) {
	if a.User, ok = p.user.For(t, m); ok {
		a.Operator, ok = p.operator.For(t, m)
	}
	return a, ok
}

func declaredTarget(c *command.QueueDeclare) policy.Target {
	t := policy.Target{Name: c.Name, QueueType: "classic"}
	if v, ok := c.Args.Get("x-queue-type"); ok {
		t.QueueType, _ = v.(string)
	}
	return t
}

func queueTarget(q *queue.Queue) policy.Target {
	return policy.Target{Name: q.Spec.Name, QueueType: q.Type(), Exempt: q.Spec.Name == queue.ParkingName}
}

func exchangeTarget(name string) policy.Target { return policy.Target{Name: name, Exchange: true} }

// matchNew returns the policies of a queue or exchange that is about to be created.
func (v *VHost) matchNew(t policy.Target) (policy.Applied, *command.Error) {
	m := v.Limits.Command()
	applied, ok := v.policies.match(t, &m)
	v.Meter.Charge(m.Used(), 1)
	if !ok {
		return applied, v.Limits.Exceeded(limit.CommandCost, fmt.Sprintf("matching '%s' with the policies of vhost '%s'", t.Name, v.Name))
	}
	return applied, nil
}

// changePolicy runs a command on policies: it waits for an earlier rollout, calls change, and waits
// for the rollout that change begins. Meanwhile r.Next holds the id of that rollout.
func (v *VHost) changePolicy(r *command.Result, change func() *command.Error) *command.Error {
	if r.Next == 0 && v.rollout != nil {
		if v.rollout.Continue(); v.rollout != nil {
			v.Yield()
			return nil
		}
	}
	if r.Next == 0 {
		if err := change(); err != nil || v.rollout == nil {
			return err
		}
		r.Next = v.rollout.id
	}
	if v.rollout != nil && v.rollout.id == r.Next {
		if v.rollout.Continue(); v.rollout != nil {
			v.Yield()
			return nil
		}
	}
	r.Next = 0
	return nil
}

func (v *VHost) putPolicy(c *command.PolicyPut) *command.Error {
	set := v.policies.set(c.Operator)
	old := set.Get(c.Name)
	given := policy.Policy{Name: c.Name, Pattern: c.Pattern, ApplyTo: c.ApplyTo, Priority: c.Priority, Definition: c.Definition}
	size := len(wire.AppendTable(nil, c.Definition))
	v.Meter.Charge(meter.Step, size+len(c.Pattern))
	if old == nil || !old.Equal(given) {
		p, err := v.newPolicy(given, c.Operator, size, old == nil)
		if err != nil {
			return err
		}
		growth := p.Memory()
		if old != nil {
			growth -= old.Memory()
		}
		if err := v.Account.AdmitTopology(growth, "policy", c.Name); err != nil {
			return err
		}
		v.Account.AddEntities(growth)
		set.Put(p)
		v.rollOut(policy.Change{Old: old, New: p}, c.Operator, p.ID)
	}
	v.happened("policy.set", "name", c.Name, "vhost", v.Name, "pattern", c.Pattern, "apply-to", set.Get(c.Name).ApplyTo)
	return nil
}

// newPolicy checks and compiles a policy. size is that of its definition, in bytes.
func (v *VHost) newPolicy(given policy.Policy, operator bool, size int, added bool) (*policy.Policy, *command.Error) {
	elements := policy.PatternSize(given.Pattern)
	switch {
	case added && int64(v.PolicyCount()) >= v.Limits[limit.Policies]:
		return nil, v.Limits.Exceeded(limit.Policies, fmt.Sprintf("another policy in vhost '%s'", v.Name))
	case int64(size) > v.Limits[limit.PolicyBytes]:
		return nil, v.Limits.Exceeded(limit.PolicyBytes, fmt.Sprintf("the definition of policy '%s'", given.Name))
	case elements > v.Limits[limit.PatternSize]:
		return nil, v.Limits.Exceeded(limit.PatternSize, fmt.Sprintf("the pattern of policy '%s'", given.Name))
	}
	v.Meter.Charge(policy.CompileCost, int(elements))
	p, fault := policy.New(given, operator)
	if fault != "" {
		return nil, command.Refuse(command.PreconditionFailed, "%s", fault)
	}
	p.ID = v.nextID()
	return p, nil
}

func (v *VHost) clearPolicy(c *command.PolicyClear) *command.Error {
	set := v.policies.set(c.Operator)
	old := set.Get(c.Name)
	if !set.Delete(c.Name) {
		return command.Refuse(command.NotFound, "Parameter does not exist")
	}
	v.Account.AddEntities(-old.Memory())
	v.rollOut(policy.Change{Old: old}, c.Operator, v.nextID())
	v.happened("policy.cleared", "name", c.Name, "vhost", v.Name)
	return nil
}

func (v *VHost) rollOut(c policy.Change, operator bool, id uint64) {
	v.Meter.Charge(meter.Entity, 1)
	v.Meter.Scan(8 * v.PolicyCount()) // the set has moved its list
	v.beginRollout(&Rollout{id: id, at: v.Now, change: c, operator: operator})
}

// PolicyInfo says what applies to a queue or an exchange.
type PolicyInfo struct {
	Policy, OperatorPolicy string     // names; empty: none
	Effective              wire.Table // the definition of both; not to be changed
}

func describePolicies(a policy.Applied) PolicyInfo {
	info := PolicyInfo{Effective: a.Definition()}
	if a.User != nil {
		info.Policy = a.User.Name
	}
	if a.Operator != nil {
		info.OperatorPolicy = a.Operator.Name
	}
	return info
}

// Policy returns a policy or an operator policy, or nil. It must not be changed.
func (v *VHost) Policy(name string, operator bool) *policy.Policy {
	return v.policies.set(operator).Get(name)
}

// Policies returns the policies, or the operator policies, sorted by name. They must not be
// changed.
func (v *VHost) Policies(operator bool) []*policy.Policy { return v.policies.set(operator).All() }

// RankedPolicies is Policies in the order of precedence, which costs no sorting.
func (v *VHost) RankedPolicies(operator bool) []*policy.Policy {
	return v.policies.set(operator).Ranked()
}

// ExchangePolicy returns the policies that apply to an exchange.
func (v *VHost) ExchangePolicy(name string) PolicyInfo {
	return describePolicies(v.Topology.Policies(name))
}

// owns reports whether a policy is nil, in force, or being replaced.
func (v *VHost) owns(p *policy.Policy, operator bool) bool {
	r := v.rollout
	return p == nil || v.Policy(p.Name, operator) == p || r != nil && r.change.Old == p && r.operator == operator
}

// checkPolicies checks the policies of all exchanges and queues.
func (v *VHost) checkPolicies() (err error) {
	r := v.rollout
	for x := range v.Topology.ExchangesFrom("") {
		err = errors.Join(err, v.checkApplied(exchangeTarget(x.Name), v.Topology.Policies(x.Name), r.awaits(toExchanges, x.Name, 0)))
	}
	for q := range v.ordered.All() {
		err = errors.Join(err, v.checkApplied(queueTarget(q), q.Applied, r.awaits(toQueues, q.Spec.Name, 0)))
	}
	for i, q := range v.deleted {
		err = errors.Join(err, v.checkApplied(queueTarget(q), q.Applied, r.awaits(toDeleted, "", i)))
	}
	return err
}
