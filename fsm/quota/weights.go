package quota

import "warren/protocol/wire"

// The weights of what a vhost holds, in bytes of a node's heap. TestCountedMemory in package fsm
// compares them with the real heap. They decide what is refused, so a change needs a new
// fsm.Version.
const (
	Queue    = 1024
	Lane     = 80 // each priority of a queue
	Exchange = 576
	Binding  = 448
	// TrieNode is a level of a topic pattern, or a field of a headers binding.
	TrieNode = 112
	// TrieBranch is the map that a binding may add where it leaves the others.
	TrieBranch = 256
	Consumer   = 512
	Channel    = 640 // with consumers
	Session    = 768 // of an MQTT client
	Parameter  = 288
	Cache      = 1024 // an empty deduplication cache
	CacheValue = 80
	// StoredOffset is a position in a stream, without its name.
	StoredOffset = 56

	// Chunk indexes up to 1,024 messages of a queue. It stays in memory while they are on disk.
	Chunk = 1024
	// Part locates a record on disk. Messages count a byte for each BytesPerIndexByte of their size,
	// and one Part each at most.
	Part, BytesPerIndexByte = 64, 1024
	// Delivery is what an unacknowledged message keeps in lists, besides the chunks of its channel.
	Delivery = 16
	// Run indexes up to 1 MiB of a stream.
	Run = 384
	// Arrival marks the time at which messages entered a queue.
	Arrival = 32
	// Entry is the time of a delayed message, or the place of a retained one.
	Entry = 32

	// Copy is added to the size of each copy of a message, for its framing on disk and its state in
	// memory.
	Copy = 64
)

// Strings returns the memory of strings.
func Strings(all ...string) (bytes int64) {
	for _, s := range all {
		bytes += allocation(len(s))
	}
	return bytes
}

// allocation returns about what the allocator takes for n bytes.
func allocation(n int) int64 { return int64(n+n/8+7) &^ 7 }

// Table returns the memory of a decoded table, which can be 16 times its size on the wire.
func Table(t wire.Table) int64 {
	const field = 32
	bytes := allocation(len(t) * field)
	for i := range t {
		bytes += Strings(t[i].Name) + value(t[i].Value)
	}
	return bytes
}

func value(v any) int64 {
	const word, header = 8, 24
	switch v := v.(type) {
	case nil, bool:
		return 0
	case string:
		return header + Strings(v)
	case []byte:
		return header + allocation(len(v))
	case wire.Table:
		return header + Table(v)
	case wire.Array:
		bytes := header + allocation(len(v)*2*word)
		for _, one := range v {
			bytes += value(one)
		}
		return bytes
	}
	return word
}
