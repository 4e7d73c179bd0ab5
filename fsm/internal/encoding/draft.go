package encoding

import "io"

// A Part is a value that never changes, so that another goroutine may encode it later.
type Part interface{ Encode(*Writer) }

// A Func is a Part that a function encodes.
type Func func(*Writer)

// Encode calls f.
func (f Func) Encode(w *Writer) { f(w) }

// A reference is a Part and its place in a draft.
type reference struct {
	at   int
	part Part
}

// longString is the length from which a draft refers to a string instead of copying it.
const longString = 256

// A block is a full buffer of a draft, with the references into it.
type block struct {
	buf   []byte
	later []reference
}

// NewDraft returns a Writer for a state that must be captured quickly. It encodes what may change,
// and only refers to parts and long strings. Copy completes it. It grows by blocks, so it never
// copies or allocates much at once.
func NewDraft() *Writer { return &Writer{limit: bufferSize, draft: true} }

// nextBlock is flush for a draft.
func (w *Writer) nextBlock() {
	w.full = append(w.full, w.block)
	w.block = block{make([]byte, 0, bufferSize), make([]reference, 0, len(w.later)+len(w.later)/8)}
}

// Later writes a part. A draft postpones that until Copy.
func (w *Writer) Later(p Part) {
	if w.draft {
		w.later = append(w.later, reference{len(w.buf), p})
	} else {
		p.Encode(w)
	}
}

// Constant is Bytes for bytes that never change.
func (w *Writer) Constant(b []byte) {
	if len(b) < longString {
		w.Bytes(b)
	} else {
		w.Later(Func(func(w *Writer) { w.Bytes(b) }))
	}
}

// Copy writes a draft with its parts.
func (w *Writer) Copy(draft *Writer) {
	for _, b := range draft.full {
		w.copyBlock(b)
	}
	w.copyBlock(draft.block)
}

func (w *Writer) copyBlock(b block) {
	from := 0
	for _, ref := range b.later {
		w.Raw(b.buf[from:ref.at])
		ref.part.Encode(w)
		from = ref.at
	}
	w.Raw(b.buf[from:])
}

// Length returns how many bytes Copy writes for a draft.
func Length(draft *Writer) uint64 {
	if len(draft.later)+len(draft.full) == 0 {
		return uint64(len(draft.buf))
	}
	counter := NewWriter(io.Discard)
	counter.Copy(draft)
	counter.flush()
	return uint64(counter.written)
}
