package command

// KindCapacity is the kind of Capacity.
const KindCapacity Kind = 101

// Capacity tells the machine how many counted bytes the proposing node can hold. It applies until the
// next one, or the end of the epoch. The machine uses the lowest value of each field, ignoring 0.
type Capacity struct {
	// Ceiling is the size of all messages at which the node raises its disk alarm. The machine rejects
	// a message whose copies exceed it.
	Ceiling uint64
	// Disk and Memory are divided into the shares of vhosts; see quota.Capacity.
	Disk, Memory uint64
	// Backlog is set while new messages use all the memory that is left for them. Nodes block the
	// publishers of vhosts with more bytes of messages.
	Backlog uint64
	// Congested is set if new messages fill the node's memory faster than it writes them to disk.
	// Meanwhile dead letters and delayed messages of large backlogs wait.
	Congested bool
}

func (*Capacity) Kind() Kind { return KindCapacity }

func (m *Capacity) Append(dst []byte) []byte {
	dst = appendUint(appendUint(appendUint(dst, m.Ceiling), m.Disk), m.Memory)
	return appendFlags(appendUint(dst, m.Backlog), m.Congested)
}
func (m *Capacity) decode(c *cursor) {
	m.Ceiling, m.Disk, m.Memory, m.Backlog = c.uint(), c.uint(), c.uint(), c.uint()
	c.flags(&m.Congested)
}
