// Package guard decides who may log in to a node and what users may do, by the node's copy of the
// replicated users and permissions. It only caches compiled patterns and checked passwords.
//
// Sessions and the HTTP API ask it through small interfaces of their own.
package guard

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"

	"warren/fsm"
	"warren/fsm/access"
)

// Errors of Login. They are for the log; clients learn less.
var (
	ErrBlank       = errors.New("the password is empty, which is never right")
	ErrCredentials = errors.New("user name or password is wrong")
	ErrUnknown     = errors.New("there is no such user")
	ErrBusy        = errors.New("the password was not checked in time: too many logins at once")
	ErrLoopback    = errors.New("the user may only log in from this machine: set --loopback-users to change that")
)

// Config is what New needs.
type Config struct {
	// View calls f with the state machine under its lock.
	View func(f func(*fsm.Machine))
	// LoopbackUsers may only log in from this machine
	// (https://www.rabbitmq.com/docs/access-control#loopback-users).
	LoopbackUsers []string
	// FirstUser may log in with FirstPass and do everything while the machine has no users, so that an
	// operator can see what a new node waits for. A node that has not read its log yet has no users
	// either: until it has, callers must limit this login to reading.
	FirstUser, FirstPass string
}

// A Guard answers for one node. Its methods may be called from any goroutine.
type Guard struct {
	cfg      Config
	version  atomic.Uint64
	verifier *verifier

	mu      sync.Mutex
	rules   map[who]*Rules // of the version rulesOf
	rulesOf uint64
}

type who struct{ user, vhost string }

// maxRules is the most combinations of user and vhost with compiled patterns.
const maxRules = 4096

// New returns a guard.
func New(cfg Config) *Guard {
	g := &Guard{cfg: cfg, verifier: newVerifier(), rules: make(map[who]*Rules)}
	g.version.Store(1)
	return g
}

// Changed says that users or permissions have changed. Call it before a client learns of the
// change.
func (g *Guard) Changed() { g.version.Add(1) }

// Version changes with each call of Changed.
func (g *Guard) Version() uint64 { return g.version.Load() }

// User returns a user.
func (g *Guard) User(name string) (u access.User, ok bool) {
	g.cfg.View(func(m *fsm.Machine) { u, ok = m.Access().User(name) })
	return u, ok
}

// Login checks a password, and where the login comes from.
func (g *Guard) Login(ctx context.Context, user, password string, remote net.Addr) error {
	if err := g.authenticate(ctx, sourceOf(user, remote), password); err != nil {
		return err
	}
	return g.from(user, remote)
}

// Known admits a user who has proved its identity in another way, such as a certificate. The user
// must exist.
func (g *Guard) Known(user string, remote net.Addr) error {
	known := false
	g.cfg.View(func(m *fsm.Machine) {
		if _, known = m.Access().User(user); !m.Access().Begun() {
			known = user == g.cfg.FirstUser
		}
	})
	if !known {
		return ErrUnknown
	}
	return g.from(user, remote)
}

// from checks the address of a login.
func (g *Guard) from(user string, remote net.Addr) error {
	if slices.Contains(g.cfg.LoopbackUsers, user) && !loopback(remote) {
		return fmt.Errorf("user %q: %w", user, ErrLoopback)
	}
	return nil
}

// Authenticate checks a password. If it is not checked before ctx ends, the error is ErrBusy.
func (g *Guard) Authenticate(ctx context.Context, user, password string) error {
	return g.authenticate(ctx, source{user: user}, password)
}

func (g *Guard) authenticate(ctx context.Context, from source, password string) error {
	if password == "" {
		return ErrBlank
	}
	var u access.User
	var begun bool
	g.cfg.View(func(m *fsm.Machine) {
		u, _ = m.Access().User(from.user)
		begun = m.Access().Begun()
	})
	if !begun {
		return g.first(from.user, password)
	}
	fits, err := g.verifier.matches(ctx, from, u.Hash, u.Algorithm, password)
	if err == nil && !fits {
		err = ErrCredentials
	}
	return err
}

func (g *Guard) first(user, password string) error {
	want := g.verifier.digest(g.cfg.FirstUser, g.cfg.FirstPass)
	if got := g.verifier.digest(user, password); got != want { // keyed digests: their timing reveals nothing
		return ErrCredentials
	}
	return nil
}

// Tags returns the tags of a user.
func (g *Guard) Tags(user string) []string {
	var u access.User
	begun := false
	g.cfg.View(func(m *fsm.Machine) {
		u, _ = m.Access().User(user)
		begun = m.Access().Begun()
	})
	if !begun && user == g.cfg.FirstUser {
		return []string{"administrator"}
	}
	return u.Tags
}

// Hash hashes a password for storage. An empty one has no hash, which disables logins with a
// password. It waits like Authenticate.
func (g *Guard) Hash(ctx context.Context, password string) (hash, algorithm string, err error) {
	if password == "" {
		return "", Argon2id, nil
	}
	var key [32]byte
	rand.Read(key[:]) // never fails: crypto/rand.Read
	hashed := make(chan string, 1)
	if _, err := g.verifier.hashes.do(ctx, key, source{}, false, func() bool { hashed <- newHash(password); return true }); err != nil {
		return "", "", err
	}
	return <-hashed, Argon2id, nil
}

// RabbitHash hashes a password in the form that RabbitMQ imports.
func (g *Guard) RabbitHash(password string) string { return rabbitHash(password) }

// CheckHash returns an error if no password can match a hash.
func (g *Guard) CheckHash(hash, algorithm string) error { return checkHash(hash, algorithm) }

// CheckPattern returns an error if a text is no regular expression.
func (g *Guard) CheckPattern(text string) error { return CheckPattern(text) }

// CheckPattern is Guard.CheckPattern for settings, which are checked before there is a guard.
func CheckPattern(text string) error {
	if _, err := compile(text); err != nil {
		return fmt.Errorf("invalid regular expression '%.255s': %w", text, err)
	}
	return nil
}

// loopback reports whether a client is on this machine. A browser here that runs the page of another
// host is not: see package websocket.
func loopback(a net.Addr) bool {
	if _, foreign := a.(interface{ ForeignPage() }); foreign || a == nil {
		return false
	}
	ap, err := netip.ParseAddrPort(a.String())
	return err == nil && ap.Addr().Unmap().IsLoopback()
}
