package topology

import (
	"strings"

	"warren/fsm/command"
	"warren/fsm/quota"
)

// Memory returns the counted memory of bindings and of exchanges that are not predeclared, in bytes.
func (t *Topology) Memory() int64 { return t.memory }

// CountMemory computes Memory from all exchanges and bindings, for tests.
func (t *Topology) CountMemory() (bytes int64) {
	for _, x := range t.Exchanges() {
		bytes += x.memory()
	}
	for b := t.all.first; b != nil; b = b.links[inAll].next {
		bytes += b.memory()
	}
	return bytes
}

// Limit has an account admit and count each new exchange and binding.
func (t *Topology) Limit(a *quota.Account) { t.account = a }

func (t *Topology) count(bytes int64) {
	if t.memory += bytes; t.account != nil {
		t.account.AddRouting(bytes)
	}
}

func (t *Topology) admit(bytes int64, kind, name string) *command.Error {
	if t.account == nil {
		return nil
	}
	return t.account.AdmitTopology(bytes, kind, name)
}

func (x *Exchange) memory() int64 {
	if reserved(x.Name) {
		return 0
	}
	bytes := quota.Exchange + quota.Strings(x.Name, x.Type) + quota.Table(x.Args)
	if x.Type == RecentHistory {
		bytes += quota.Queue
	}
	return bytes
}

// memory counts trie nodes as if the binding shared none.
func (b *binding) memory() int64 {
	bytes := quota.Binding + quota.Strings(b.source, b.destination, b.key, b.args) + quota.Table(b.table)
	switch b.from.kind {
	case Topic:
		bytes += quota.TrieBranch + quota.TrieNode*int64(1+strings.Count(b.key, ".")) + int64(len(b.key))
	case Headers:
		bytes += quota.TrieBranch + quota.TrieNode*int64(len(b.table)) + quota.Table(b.table)
	}
	return bytes
}

// HasBinding reports whether a binding exists.
func (t *Topology) HasBinding(c *command.Binding) bool {
	id, _ := identify(c)
	return t.bindings[id] != nil
}
