// Package quota counts the memory and the message bytes of each vhost, and decides what fits its
// limits.
//
// Counts follow from replicated state alone: they are equal on all nodes and after a restore,
// whichever messages are in memory.
package quota

import (
	"math"

	"warren/fsm/command"
	"warren/fsm/limit"
)

// Unlimited is the value of a limit that is not set.
const Unlimited = math.MaxInt64

// Counts are what a vhost holds besides exchanges and bindings, in bytes.
type Counts struct {
	Entities int64 // memory of queues, policies, parameters and deduplication caches
	Clients  int64 // memory of consumers, their channels, and MQTT sessions
	Messages int64 // size of all copies of messages, each with the weight Copy
	Index    int64 // memory that messages keep while they are on disk

	Unacked int64 // number of messages; each one has a delivery in memory
	Excess  int64 // bytes that consumers were sent beyond their credit; see command.Credit
}

// A Pool is what the accounts of one machine share.
type Pool struct {
	VHosts   int64 // number of accounts
	Messages int64 // sum of all accounts
	Resident int64 // sum of their topologies and indexes

	Capacity
	// Ceiling is the value of Messages at which the fullest node raises its disk alarm; see
	// command.Capacity.
	Ceiling   int64
	Congested bool // any node is; see command.Capacity
}

// An Account holds the counts and the limits of one vhost.
type Account struct {
	Counts
	// Limits that an operator has set. Below 0, the topology has the global default, and messages
	// have no limit.
	MaxTopology, MaxMessages int64

	// Metrics since the process began; they are not state.
	Rejected  uint64 // messages that were rejected or dropped because they did not fit
	Forgotten uint64 // deduplication values that were evicted to make room
	Missed    uint64 // messages that queues of MQTT subscribers have dropped

	wanted int64 // bytes of a rejected load, until there is room for it; not state either

	vhost    string
	pool     *Pool
	defaults *limit.Values
	routing  int64 // memory of exchanges and bindings
}

// NewAccount adds the account of a new vhost to a pool.
func NewAccount(vhost string, pool *Pool, defaults *limit.Values) *Account {
	pool.VHosts++
	return &Account{MaxTopology: -1, MaxMessages: -1, vhost: vhost, pool: pool, defaults: defaults}
}

// Close removes the account of a deleted vhost from its pool.
func (a *Account) Close() {
	a.pool.VHosts--
	a.pool.Messages -= a.Messages
	a.pool.Resident -= a.memory()
	a.pool = &Pool{Ceiling: Unlimited}
}

// AddMessages counts copies of messages, or releases them if the arguments are negative.
func (a *Account) AddMessages(bytes, index int64) {
	a.Messages += bytes
	a.pool.Messages += bytes
	a.Index += index
	a.pool.Resident += index
}

// AddEntities changes Counts.Entities.
func (a *Account) AddEntities(bytes int64) { a.add(&a.Entities, bytes) }

// AddClients changes Counts.Clients.
func (a *Account) AddClients(bytes int64) { a.add(&a.Clients, bytes) }

// AddRouting counts or releases the memory of exchanges and bindings.
func (a *Account) AddRouting(bytes int64) { a.add(&a.routing, bytes) }

func (a *Account) add(count *int64, bytes int64) {
	*count += bytes
	a.pool.Resident += bytes
}

func (a *Account) memory() int64 { return a.Entities + a.Clients + a.routing + a.Index }

// A Gauge is a use and its limit, in bytes.
type Gauge struct {
	Used, Limit int64
	Share       bool // the limit is the vhost's share of the nodes, not a setting
}

func (g Gauge) fits(bytes int64) bool { return bytes <= g.Limit-g.Used }

// Usage describes an account.
type Usage struct {
	Topology, Messages, Index Gauge
	Rejected, Forgotten       uint64 // see Account
}

// Usage returns the use of each resource, with the lower of its limit and its share.
func (a *Account) Usage() Usage {
	return Usage{a.topology(), a.messages().lower(a.messagesShare()), a.index().lower(a.memoryShare(a.Index)), a.Rejected, a.Forgotten}
}

func limitOr(set, otherwise int64) int64 {
	if set < 0 {
		return otherwise
	}
	return set
}

func (a *Account) maxTopology() int64 {
	return limitOr(a.MaxTopology, a.defaults[limit.TopologyMemory]<<20)
}

func (a *Account) topology() Gauge {
	used := a.memory() - a.Index
	return Gauge{Used: used, Limit: a.maxTopology()}.lower(a.memoryShare(used))
}

func (a *Account) messages() Gauge {
	return Gauge{Used: a.Messages, Limit: limitOr(a.MaxMessages, Unlimited)}
}

func (a *Account) index() Gauge {
	return Gauge{Used: a.Index, Limit: a.defaults[limit.IndexMemory] << 20}
}

// HasTopologyRoom reports whether the topology may grow by so many bytes.
func (a *Account) HasTopologyRoom(bytes int64) bool { return bytes <= 0 || a.topology().fits(bytes) }

// AdmitTopology returns the refusal of something that adds bytes to the topology, or nil if it fits.
// kind and name describe it.
func (a *Account) AdmitTopology(bytes int64, kind, name string) *command.Error {
	if a.HasTopologyRoom(bytes) {
		return nil
	}
	g, setting := a.topology(), "vhost limit "+command.MaxTopologyBytes
	if g.Share {
		setting = "low on memory: its share of the smallest node, setting memory-high-watermark"
	} else if a.MaxTopology < 0 {
		setting += ", or global parameter " + limit.All[limit.TopologyMemory].Name
	}
	return command.RefuseLimit(command.PreconditionFailed,
		"%s '%s' needs %d bytes of memory, and the topology of vhost '%s' uses %d of %d (%s)",
		kind, name, bytes, a.vhost, g.Used, g.Limit, setting)
}

// minClients is the memory that the clients of a vhost may use, however low its limit is.
const minClients = 16 << 20

// AdmitClient is AdmitTopology for a consumer or a session. Clients have a reserve beyond the limit
// and the share, so that they can drain a full vhost.
func (a *Account) AdmitClient(bytes int64, kind, name string) *command.Error {
	share := a.pool.share(a.pool.Memory, a.pool.Resident-a.memory(), 0)
	if a.Clients+bytes <= min(max(minClients, a.maxTopology()/4), share/4) {
		return nil
	}
	return a.AdmitTopology(bytes, kind, name)
}
