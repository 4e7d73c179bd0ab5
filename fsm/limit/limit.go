// Package limit lists the limits on what one command may ask of the state machine.
//
// Each limit is a global parameter, so all nodes decide by the same value. A node's own settings
// never decide in the machine.
package limit

import (
	"strconv"

	"warren/fsm/command"
)

// An ID names a limit. IDs are not stored, so their order is free.
type ID int

// The limits. All describes them.
const (
	CommandCost ID = iota
	Policies
	PolicyBytes
	PatternSize
	KeyLevels
	KeyWildcards
	RoutingKeys
	ArgumentBytes
	ArgumentValues
	SubscribeFilters
	DeathHistory
	DeadLetterCopies
	TopologyMemory
	IndexMemory
	Unacked
	StoredOffsets
	VHosts
	Users
	TopicPermissions
	OfflineQoS0
	OfflineMessages
	OfflineSize
	QoS0Messages
	QoS0Size

	count
)

// A Definition describes a limit.
type Definition struct {
	Name              string // of the global parameter
	Default, Min, Max int64
	Unit              string // plural, as in "64 levels"
}

// All holds the definition of each limit. It must not be changed.
var All = [count]Definition{
	CommandCost: {Name: "max_command_cost", Default: 40, Min: 1, Max: 10_000, Unit: "ms of work"},
	Policies:    {Name: "max_policies", Default: 20_000, Min: 1, Max: 1_000_000, Unit: "policies"},
	PolicyBytes: {Name: "max_policy_bytes", Default: 8 << 10, Min: 64, Max: 1 << 20, Unit: "bytes"},
	PatternSize: {Name: "max_policy_pattern_size", Default: 2048, Min: 16, Max: 100_000, Unit: "elements"},

	KeyLevels:        {Name: "max_key_levels", Default: 256, Min: 16, Max: 1 << 16, Unit: "levels"},
	KeyWildcards:     {Name: "max_key_wildcards", Default: 64, Min: 1, Max: 1 << 16, Unit: "wildcards"},
	RoutingKeys:      {Name: "max_routing_keys", Default: 4096, Min: 1, Max: 1 << 20, Unit: "routing keys"},
	ArgumentBytes:    {Name: "max_argument_bytes", Default: 64 << 10, Min: 1 << 10, Max: 1 << 20, Unit: "bytes"},
	ArgumentValues:   {Name: "max_argument_values", Default: 1024, Min: 16, Max: 1 << 16, Unit: "values"},
	SubscribeFilters: {Name: "max_subscribe_filters", Default: 10_000, Min: 1, Max: 10_000, Unit: "filters"},
	DeathHistory:     {Name: "max_death_history_bytes", Default: 128 << 10, Min: 1 << 10, Max: 1 << 20, Unit: "bytes"},
	DeadLetterCopies: {Name: "max_dead_letter_copies", Default: 1000, Min: 1, Max: 1 << 30, Unit: "copies"},

	TopologyMemory: {Name: "max_vhost_topology_memory", Default: 320, Min: 1, Max: 1 << 30, Unit: "MiB"},
	IndexMemory:    {Name: "max_vhost_index_memory", Default: 160, Min: 1, Max: 1 << 30, Unit: "MiB"},
	Unacked:        {Name: "max_vhost_unacked", Default: 4_000_000, Min: 1, Max: 1 << 40, Unit: "unacknowledged messages"},
	StoredOffsets:  {Name: "max_stream_offsets", Default: 10_000, Min: 1, Max: 1_000_000, Unit: "stored offsets"},

	VHosts:           {Name: "max_vhosts", Default: 10_000, Min: 1, Max: 1 << 30, Unit: "vhosts"},
	Users:            {Name: "max_users", Default: 100_000, Min: 1, Max: 1 << 30, Unit: "users"},
	TopicPermissions: {Name: "max_user_topic_permissions", Default: 1000, Min: 1, Max: 1 << 30, Unit: "topic permissions"},

	OfflineQoS0:     {Name: "mqtt_offline_qos0", Default: 0, Min: 0, Max: 1, Unit: "(0: off, 1: on)"},
	OfflineMessages: {Name: "max_mqtt_offline_messages", Default: 100_000, Min: 1, Max: 1 << 40, Unit: "messages"},
	OfflineSize:     {Name: "max_mqtt_offline_size", Default: 64, Min: 1, Max: 1 << 30, Unit: "MiB"},
	QoS0Messages:    {Name: "max_mqtt_qos0_messages", Default: 1_000_000, Min: 1, Max: 1 << 40, Unit: "messages"},
	QoS0Size:        {Name: "max_mqtt_qos0_size", Default: 256, Min: 1, Max: 1 << 30, Unit: "MiB"},
}

// Find returns the limit that a global parameter sets.
func Find(name string) (ID, bool) {
	for id := range All {
		if All[id].Name == name {
			return ID(id), true
		}
	}
	return 0, false
}

// Parse returns the limit in the JSON value of its parameter. It returns false unless that is an
// integer from Min to Max.
func (d *Definition) Parse(value string) (int64, bool) {
	n, err := strconv.ParseInt(value, 10, 64)
	return n, err == nil && d.Min <= n && n <= d.Max
}

// Values holds the limits in force, by ID.
type Values [count]int64

// FromParameters returns the limits that global parameters set. A missing or invalid parameter
// leaves the default.
func FromParameters(global map[string]string) (v Values) {
	for id := range All {
		n, ok := All[id].Parse(global[All[id].Name])
		if !ok {
			n = All[id].Default
		}
		v[id] = n
	}
	return v
}

// Exceeded returns the 406 for something that exceeds a limit. what is the subject of the
// sentence, such as "the transaction".
func (v *Values) Exceeded(id ID, what string) *command.Error {
	return command.RefuseLimit(command.PreconditionFailed, "%s exceeds the limit of %d %s (global parameter %s)",
		what, v[id], All[id].Unit, All[id].Name)
}
