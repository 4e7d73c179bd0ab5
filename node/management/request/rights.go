package request

import (
	"context"
	"errors"
	"net"
	"net/http"
	"slices"

	"warren/fsm/access"
	"warren/fsm/command"
)

// Access knows users, their passwords and their permissions.
type Access interface {
	// Login returns nil if the user may log in with the password from remote. ErrBusy: try again.
	Login(ctx context.Context, user, password string, remote net.Addr) error
	// Authenticate returns nil if the password is the user's. ErrBusy: try again.
	Authenticate(ctx context.Context, user, password string) error
	// Tags returns the tags of a user.
	Tags(user string) []string
	// Rules returns what a user may do in a vhost.
	Rules(user, vhost string) Rules
	// Hash hashes a password for storage. Its only error is ErrBusy.
	Hash(ctx context.Context, password string) (hash, algorithm string, err error)
	// RabbitHash hashes a password in the form that RabbitMQ imports.
	RabbitHash(password string) string
	// CheckHash returns an error if no password can have this hash.
	CheckHash(hash, algorithm string) error
	// CheckPattern returns an error if text is not a regular expression.
	CheckPattern(text string) error
}

// ErrBusy means that too many passwords are being checked.
var ErrBusy = errors.New("too many passwords wait to be checked")

// Rules are what a user may do in a vhost (see guard.Rules).
type Rules interface {
	Enter() bool                // the user may use the vhost at all
	Impersonates() bool         // the user may publish in the name of others
	Allows(n *access.Need) bool // the user has what is needed
}

// User tags of the management API (https://www.rabbitmq.com/docs/management#permissions). A user
// needs at least one of them.
const (
	TagAdministrator = "administrator"
	tagMonitoring    = "monitoring"
	tagPolicymaker   = "policymaker"
	tagManagement    = "management"
)

func (c *Call) tagged(tags ...string) bool {
	return slices.ContainsFunc(tags, func(t string) bool { return slices.Contains(c.Tags, t) })
}

func (c *Call) IsAdmin() bool       { return c.tagged(TagAdministrator) }
func (c *Call) IsMonitor() bool     { return c.tagged(TagAdministrator, tagMonitoring) }
func (c *Call) isPolicymaker() bool { return c.tagged(TagAdministrator, tagPolicymaker) }

// NotAuthorised refuses a user who is logged in. Like RabbitMQ it answers 401, with another
// spelling than for a failed login.
func NotAuthorised(reason string) error {
	return &Failure{http.StatusUnauthorized, "not_authorised", reason}
}

// The refusals of RabbitMQ's rabbit_web_dispatch_access_control.
var (
	errNotManagement = NotAuthorised("Not management user")
	errNotAdmin      = NotAuthorised("Not administrator user")
	errNotMonitor    = NotAuthorised("Not monitor user")
	ErrNotObject     = NotAuthorised("User not authorised to access object")
	errNotVHost      = NotAuthorised("User not authorised to access virtual host")
)

// CheckCaughtUp refuses a request until the node has caught up with the cluster.
func (c *Call) CheckCaughtUp() error {
	if c.router.node.CaughtUp() {
		return nil
	}
	reason := "the node is starting and does not know the present state of the cluster"
	if waiting := c.Cluster().Waiting; waiting != "" {
		reason += ": " + waiting
	}
	return Unavailable(reason)
}

// onlyLook reduces a user's rights to monitoring. Until the node has caught up with the cluster,
// the user may in truth be deleted or have lost a tag.
func (c *Call) onlyLook() {
	if c.IsMonitor() {
		c.Tags = []string{tagMonitoring}
	} else {
		c.Tags = []string{tagManagement}
	}
}

// A bar refuses users who may not use a resource. All users that it sees have at least one tag.
type bar func(c *Call) error

func anybody(*Call) error { return nil }

// NeedAdmin refuses users who are not administrators.
func (c *Call) NeedAdmin() error { return When(c.IsAdmin(), errNotAdmin) }

// NeedMonitor refuses users who may not see everything.
func (c *Call) NeedMonitor() error { return When(c.IsMonitor(), errNotMonitor) }

// inVHost admits users with permissions in the vhost of the path, if the path has one.
func inVHost(c *Call) error { return When(c.IsAdmin() || c.mayEnter(), errNotVHost) }

// seesVHost admits the same users, and those who may see everything.
func seesVHost(c *Call) error { return When(c.IsMonitor() || c.mayEnter(), errNotVHost) }

// NeedPolicymaker refuses users who may not set policies in the vhost of the path.
func (c *Call) NeedPolicymaker() error {
	return When(c.IsAdmin() || c.isPolicymaker() && c.mayEnter(), ErrNotObject)
}

// seesShovels admits the same users as RabbitMQ, and those who may create shovels.
func seesShovels(c *Call) error {
	return When(c.IsMonitor() || c.NeedPolicymaker() == nil, errNotMonitor)
}

func When(allowed bool, otherwise error) error {
	if allowed {
		return nil
	}
	return otherwise
}

// A gate has the bars for reading and changing what is below a path. The longest pattern counts.
// Without a gate, inVHost decides.
type gate struct {
	pattern     []string
	read, write bar
}

func gateAt(read, write bar, pattern ...string) gate { return gate{pattern, read, write} }

var (
	admins       = (*Call).NeedAdmin
	monitors     = (*Call).NeedMonitor
	policymakers = (*Call).NeedPolicymaker
)

var gates = []gate{
	gateAt(admins, admins, "users"),
	gateAt(admins, admins, "permissions"),
	gateAt(admins, admins, "topic-permissions"),
	gateAt(admins, admins, "auth"),
	gateAt(anybody, anybody, "auth", "hash_password"),
	gateAt(monitors, admins, "auth", "attempts"),
	gateAt(admins, admins, "config"),
	gateAt(admins, admins, "feature-flags"),
	gateAt(admins, admins, "deprecated-features"),
	gateAt(admins, admins, "rebalance"),
	gateAt(inVHost, admins, "queues", "quorum"),
	gateAt(admins, admins, "queues", "{vhost}", "{queue}", "actions"),
	gateAt(admins, admins, "reset"),
	gateAt(admins, admins, "definitions"),
	gateAt(admins, admins, "all-configuration"),
	gateAt(admins, admins, "backup"),
	gateAt(anybody, admins, "cluster-name"),
	gateAt(monitors, admins, "cluster"),
	gateAt(admins, admins, "cluster", "state"), // it reads every message
	gateAt(monitors, admins, "nodes"),
	gateAt(seesVHost, admins, "vhosts"),
	gateAt(admins, admins, "vhosts", "{vhost}", "permissions"),
	gateAt(admins, admins, "vhosts", "{vhost}", "topic-permissions"),
	gateAt(seesVHost, admins, "vhost-limits"),
	gateAt(admins, admins, "user-limits"),
	gateAt(anybody, admins, "connections", "username"),
	gateAt(policymakers, policymakers, "policies"),
	gateAt(policymakers, admins, "operator-policies"),
	gateAt(inVHost, policymakers, "delayed"), // the publisher may be another user
	gateAt(seesVHost, inVHost, "mqtt"),
	gateAt(policymakers, policymakers, "parameters"),
	gateAt(seesShovels, policymakers, "shovels"),
	gateAt(policymakers, policymakers, "shovels", "vhost"), // the URIs of parameters have passwords
	gateAt(policymakers, admins, "global-parameters"),      // they affect all vhosts
}

// authorise checks that the user may use the resource with this method.
func (c *Call) authorise(rt *Route) error {
	at := gate{read: inVHost, write: inVHost}
	for _, g := range gates {
		if len(g.pattern) > len(at.pattern) && len(rt.pattern) >= len(g.pattern) && slices.Equal(g.pattern, rt.pattern[:len(g.pattern)]) {
			at = g
		}
	}
	if rt.method == http.MethodGet {
		return at.read(c)
	}
	return at.write(c)
}

// mayEnter reports whether the user may use the path's vhost. For a missing vhost it returns true,
// so that the answer is 404.
func (c *Call) mayEnter() bool {
	vhost, ok := c.Params["vhost"]
	return !ok || c.NeedVHost(vhost) != nil || c.Access.Rules(c.User, vhost).Enter()
}

// Owns reports whether the user may see, or with closing may close, connections of a user.
func (c *Call) Owns(user string, closing bool) bool {
	if user == c.User {
		return true
	}
	if closing {
		return c.IsAdmin()
	}
	return c.IsMonitor()
}

// Permit checks the permissions that a command needs in the vhost of the path, as for AMQP clients.
func (c *Call) Permit(cmd command.Command) error {
	needs := access.Needs(nil, cmd)
	if len(needs) == 0 {
		return nil
	}
	vhost := c.Params["vhost"]
	rules := c.Access.Rules(c.User, vhost)
	for i := range needs {
		if !rules.Allows(&needs[i]) {
			return Refused(needs[i].Refusal(c.User, vhost))
		}
	}
	return nil
}
