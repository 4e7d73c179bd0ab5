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
	// Congested is set if new messages fill the node's memory faster than it writes them to disk.
	// Meanwhile dead letters and delayed messages of large backlogs wait.
	Congested bool
}

func (*Capacity) Kind() Kind { return KindCapacity }

func (m *Capacity) Append(dst []byte) []byte {
	return appendFlags(appendUint(appendUint(appendUint(dst, m.Ceiling), m.Disk), m.Memory), m.Congested)
}
func (m *Capacity) decode(c *cursor) {
	m.Ceiling, m.Disk, m.Memory = c.uint(), c.uint(), c.uint()
	c.flags(&m.Congested)
}
