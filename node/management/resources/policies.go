package resources

import (
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"maps"
	"net/http"
	"slices"
	"strings"

	"warren/fsm"
	"warren/fsm/command"
	"warren/fsm/policy"
	"warren/node/management/request"
	"warren/node/suggest"
)

func policyRoutes(h handlers) []request.Route {
	var all []request.Route
	for kind, operator := range map[string]bool{"policies": false, "operator-policies": true} {
		p := policyCalls{operator}
		all = append(all,
			h.Handle(http.MethodGet, kind, p.list),
			h.Handle(http.MethodGet, kind+"/{vhost}", p.list),
			h.Handle(http.MethodGet, kind+"/{vhost}/{policy}", p.one),
			h.Handle(http.MethodPut, kind+"/{vhost}/{policy}", p.put),
			h.Handle(http.MethodDelete, kind+"/{vhost}/{policy}", p.clear),
		)
	}
	return all
}

// policyCalls serves policies or operator policies.
type policyCalls struct{ operator bool }

func (p policyCalls) list(c *call) error {
	vhosts, err := c.VHosts()
	if err != nil {
		return err
	}
	return request.Source[placedPolicy]{
		All:   c.policies(vhosts, p.operator),
		Name:  func(p placedPolicy) string { return p.Item.Name },
		Build: request.EachOf(describePolicy),
	}.List(c.Call)
}

type placedPolicy = request.Placed[*policy.Policy]

// policies iterates over the policies or operator policies of vhosts, those of each by name.
func (c *call) policies(vhosts []string, operator bool) iter.Seq[placedPolicy] {
	return func(yield func(placedPolicy) bool) {
		for _, vhost := range vhosts {
			var all []*policy.Policy
			c.View(func(m *fsm.Machine) { all = m.RankedPolicies(vhost, operator) })
			slices.SortFunc(all, func(a, b *policy.Policy) int { return strings.Compare(a.Name, b.Name) })
			for _, p := range all {
				if !yield(placedPolicy{VHost: vhost, Item: p}) {
					return
				}
			}
		}
	}
}

func describePolicy(p placedPolicy) object { return policyObject(p.VHost, p.Item) }

func policyObject(vhost string, p *policy.Policy) object {
	return object{
		"vhost":      vhost,
		"name":       p.Name,
		"pattern":    p.Pattern,
		"apply-to":   p.ApplyTo,
		"definition": request.TableToJSON(p.Definition),
		"priority":   p.Priority,
	}
}

// find returns the policy of the path.
func (p policyCalls) find(c *call) (object, error) {
	var found object
	c.View(func(m *fsm.Machine) {
		if one := m.Policy(c.Params["vhost"], c.Params["policy"], p.operator); one != nil {
			found = policyObject(c.Params["vhost"], one)
		}
	})
	if found == nil {
		return nil, request.ErrNotFound
	}
	return found, nil
}

func (p policyCalls) one(c *call) error {
	found, err := p.find(c)
	if err != nil {
		return err
	}
	return c.One(found)
}

func (p policyCalls) put(c *call) error {
	if err := c.NeedVHost(c.Params["vhost"]); err != nil {
		return err
	}
	var body struct {
		policyBody
		VHost json.RawMessage `json:"vhost"` // as in what GET gives; the path counts
		Name  json.RawMessage `json:"name"`
	}
	if err := c.Decode(&body); err != nil {
		return err
	}
	cmd, err := body.command(c.Params["vhost"], c.Params["policy"], p.operator)
	if err != nil {
		return err
	}
	_, missing := p.find(c)
	return p.withHint(c.DoPut(cmd, missing == nil), body.Definition)
}

// withHint adds to a refusal what the first unknown key of a definition probably means.
func (p policyCalls) withHint(err error, definition settings) error {
	var refusal *request.Failure
	if !errors.As(err, &refusal) || refusal.Status != http.StatusBadRequest {
		return err
	}
	for _, key := range slices.Sorted(maps.Keys(definition)) {
		if policy.Known(key, false) {
			continue
		}
		if hint := suggest.Hint(key, policy.Keys(p.operator)); hint != "" {
			return request.NewFailure(refusal.Status, refusal.Type, strings.TrimSuffix(refusal.Reason, "\n")+hint+"\n")
		}
		break
	}
	return err
}

// policyBody is a policy in a request, a parameter or a file of definitions.
type policyBody struct {
	Pattern    *string  `json:"pattern"`
	Definition settings `json:"definition"`
	Priority   any      `json:"priority"`
	ApplyTo    string   `json:"apply-to"`
}

func (b *policyBody) command(vhost, name string, operator bool) (command.Command, error) {
	if err := request.CheckShort("policy name", name); err != nil {
		return nil, err
	}
	if b.Pattern == nil {
		return nil, invalidParameter(fmt.Sprintf("Key \"pattern\" not found in %s", name))
	}
	priority, err := policyPriority(b.Priority)
	if err != nil {
		return nil, err
	}
	definition, err := request.TableFromJSON(b.Definition)
	if err != nil {
		return nil, err
	}
	return &command.PolicyPut{
		VHost: vhost, Name: name, Operator: operator,
		Pattern: *b.Pattern, ApplyTo: b.ApplyTo, Priority: priority, Definition: definition,
	}, nil
}

// policyPriority reads a priority; the default is 0.
func policyPriority(v any) (int64, error) {
	switch n := v.(type) {
	case nil:
		return 0, nil
	case json.Number:
		if i, err := n.Int64(); err == nil {
			return i, nil
		}
	}
	b, _ := json.Marshal(v) // it came from JSON
	return 0, request.BadRequest("Validation failed\n\npriority should be a number, actually was %s\n", b)
}

func (p policyCalls) clear(c *call) error {
	if _, err := p.find(c); err != nil {
		return err
	}
	return c.Do(&command.PolicyClear{
		VHost: c.Params["vhost"], Name: c.Params["policy"], Operator: p.operator,
	})
}
