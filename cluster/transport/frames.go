package transport

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"warren/cluster/mux"
)

// The frames of a connection for appends (mux.Append), in big endian. A request is
//
//	flags (1), term (8), previous index (8), previous term (8), commit index (8), number of entries (4)
//
// and for each entry: type (1), term (8), length (4), data. Entries have consecutive indexes. An
// answer is: flags (1), term (8), last index (8). Answers come in the order of the requests.
//
// The greeting names the leader. Extensions and AppendedAt are not sent, because only the leader
// uses them.
const (
	appendHead = 37
	entryHead  = 13
	answerSize = 17

	// flagNotice marks a request that the follower does not answer.
	flagNotice = 1
	// typeReference is the type of a command whose data is a reference; see references.go.
	typeReference raft.LogType = 0xff
	// TypeCompacted marks an entry of which only the index and the term are known. The transport
	// refuses to send it.
	TypeCompacted raft.LogType = 0xfe

	flagSuccess        = 1
	flagNoRetryBackoff = 2
	flagFailed         = 4

	// mostEntries bounds the entries of a request. fill stops earlier, because size counts at least
	// 64 bytes for each.
	mostEntries = MaxEntries + fillBytes/64
)

var (
	errAppendFrame  = errors.New("malformed append request")
	errAppendFailed = errors.New("the follower failed to append: see its log")
)

// writeAppend writes a request. It does not copy large data. Entries from the follower referTo
// become references; "" means that all entries are written whole.
func writeAppend(w *bufio.Writer, req *raft.AppendEntriesRequest, flags byte, referTo raft.ServerID) error {
	b := append(w.AvailableBuffer(), flags)
	b = binary.BigEndian.AppendUint64(b, req.Term)
	b = binary.BigEndian.AppendUint64(b, req.PrevLogEntry)
	b = binary.BigEndian.AppendUint64(b, req.PrevLogTerm)
	b = binary.BigEndian.AppendUint64(b, req.LeaderCommitIndex)
	b = binary.BigEndian.AppendUint32(b, uint32(len(req.Entries)))
	_, _ = w.Write(b) // Flush returns the first error
	for _, l := range req.Entries {
		if l.Type == TypeCompacted {
			return fmt.Errorf("entry %d: %w", l.Index, raft.ErrLogNotFound)
		}
		kind, data := l.Type, l.Data
		if ref := reference(l, referTo); ref != nil {
			kind, data = typeReference, ref
		}
		b := append(w.AvailableBuffer(), byte(kind))
		b = binary.BigEndian.AppendUint64(b, l.Term)
		b = binary.BigEndian.AppendUint32(b, uint32(len(data)))
		_, _ = w.Write(b)
		_, _ = w.Write(data)
	}
	return w.Flush()
}

// readAppend reads a request. Each entry has a buffer of its own, because the state machine may
// keep one entry for long, and must not keep its neighbours with it.
func readAppend(r *bufio.Reader, req *raft.AppendEntriesRequest, own *forwarded) (flags byte, err error) {
	b, err := r.Peek(appendHead)
	if err != nil {
		return 0, err
	}
	flags = b[0]
	req.Term = binary.BigEndian.Uint64(b[1:])
	req.PrevLogEntry = binary.BigEndian.Uint64(b[9:])
	req.PrevLogTerm = binary.BigEndian.Uint64(b[17:])
	req.LeaderCommitIndex = binary.BigEndian.Uint64(b[25:])
	n := binary.BigEndian.Uint32(b[33:])
	_, _ = r.Discard(appendHead) // it is in the buffer
	if n > mostEntries {
		return 0, fmt.Errorf("%w: %d entries", errAppendFrame, n)
	}
	if n == 0 {
		return flags, nil
	}
	logs := make([]raft.Log, n)
	req.Entries = make([]*raft.Log, n)
	for i := range logs {
		if b, err = r.Peek(entryHead); err != nil {
			return 0, err
		}
		l := &logs[i]
		l.Index = req.PrevLogEntry + 1 + uint64(i)
		l.Type, l.Term = raft.LogType(b[0]), binary.BigEndian.Uint64(b[1:])
		size := int(binary.BigEndian.Uint32(b[9:]))
		_, _ = r.Discard(entryHead) // it is in the buffer
		if size > MaxEntry {
			return 0, fmt.Errorf("%w: entry of %d bytes", errAppendFrame, size)
		}
		if l.Data, err = mux.ReadBytes(r, size); err != nil {
			return 0, err
		}
		if l.Type == typeReference {
			l.Type = raft.LogCommand
			if l.Data, err = own.resolve(l.Data); err != nil {
				return 0, err
			}
		}
		req.Entries[i] = l
	}
	return flags, nil
}

func appendAnswer(b []byte, resp *raft.AppendEntriesResponse, err error) []byte {
	var flags byte
	if resp.Success {
		flags |= flagSuccess
	}
	if resp.NoRetryBackoff {
		flags |= flagNoRetryBackoff
	}
	if err != nil {
		flags |= flagFailed
	}
	b = binary.BigEndian.AppendUint64(append(b, flags), resp.Term)
	return binary.BigEndian.AppendUint64(b, resp.LastLog)
}

func readAnswer(r *bufio.Reader, resp *raft.AppendEntriesResponse) error {
	b, err := r.Peek(answerSize)
	if err != nil {
		return err
	}
	resp.Success, resp.NoRetryBackoff = b[0]&flagSuccess != 0, b[0]&flagNoRetryBackoff != 0
	resp.Term, resp.LastLog = binary.BigEndian.Uint64(b[1:]), binary.BigEndian.Uint64(b[9:])
	if b[0]&flagFailed != 0 {
		err = errAppendFailed
	}
	_, _ = r.Discard(answerSize) // it is in the buffer
	return err
}
