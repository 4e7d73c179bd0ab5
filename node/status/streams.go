package status

import "fmt"

// ReaderID identifies a consumer of a stream on its node.
func ReaderID(connection uint64, channel uint16, tag string) string {
	return fmt.Sprintf("%d/%d/%x", connection, channel, tag) // a tag need not be UTF-8
}

// A PositionQuery asks a node how far its consumers have read their streams.
type PositionQuery struct {
	Readers []string `json:"readers,omitempty"` // see ReaderID
	Streams []uint64 `json:"streams,omitempty"` // ids
}

// Positions answer a PositionQuery. A position is the offset of the next message to deliver.
type Positions struct {
	Readers map[string]uint64 `json:"readers"`
	Slowest map[uint64]uint64 `json:"slowest"` // the lowest position, by the stream's id
}

// A SlowestReader is the lowest position of a node's consumers in a stream.
type SlowestReader struct {
	VHost, Stream string
	ID, Position  uint64
	Stalled       uint64 // the lowest position of consumers that do not catch up; MaxUint64: none
}
