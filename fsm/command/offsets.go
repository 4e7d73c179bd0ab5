package command

// The kinds of command on stored offsets.
const (
	KindOffsetStore  Kind = 32
	KindOffsetDelete Kind = 33
)

// MaxOffsetName is the maximum length of the name of a stored offset, in bytes.
const MaxOffsetName = 255

// OffsetStore stores a reader's position in a stream under a name. The last write wins, also if it
// moves the offset back. A write whose condition does not hold is refused with ResourceLocked.
type OffsetStore struct {
	VHost, Stream, Name string
	// Offset names the last processed message, so the reader resumes at Offset+1; -1 is before
	// the first message. The machine stores any value.
	Offset int64

	StreamID  uint64 // condition, unless 0: the stream has this ID, so it was not redeclared
	IfMissing bool   // condition: the name has no offset
	IfEqual   bool   // condition: the name has the offset Previous
	Previous  int64
}

// OffsetDelete deletes a stored offset. It is refused if there is none.
type OffsetDelete struct{ VHost, Stream, Name string }

func (*OffsetStore) Kind() Kind  { return KindOffsetStore }
func (*OffsetDelete) Kind() Kind { return KindOffsetDelete }

func (m *OffsetStore) In() string  { return m.VHost }
func (m *OffsetDelete) In() string { return m.VHost }

func (m *OffsetStore) Append(dst []byte) []byte {
	dst = appendStrings(dst, m.VHost, m.Stream, m.Name)
	dst = appendUint(appendUint(dst, uint64(m.Offset)), m.StreamID)
	return appendUint(appendFlags(dst, m.IfMissing, m.IfEqual), uint64(m.Previous))
}
func (m *OffsetStore) decode(c *cursor) {
	c.strings(&m.VHost, &m.Stream, &m.Name)
	m.Offset, m.StreamID = int64(c.uint()), c.uint()
	c.flags(&m.IfMissing, &m.IfEqual)
	m.Previous = int64(c.uint())
}

func (m *OffsetDelete) Append(dst []byte) []byte {
	return appendStrings(dst, m.VHost, m.Stream, m.Name)
}
func (m *OffsetDelete) decode(c *cursor) { c.strings(&m.VHost, &m.Stream, &m.Name) }
