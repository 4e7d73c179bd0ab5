package status

import "time"

// Node has the numbers that only a node itself knows.
type Node struct {
	MemoryUsed    int64 `json:"mem_used"`
	MemoryLimit   int64 `json:"mem_limit"` // 0: none is known
	MemoryAlarm   bool  `json:"mem_alarm"`
	DiskFree      int64 `json:"disk_free"`
	DiskFreeLimit int64 `json:"disk_free_limit"`
	DiskFreeAlarm bool  `json:"disk_free_alarm"`
	Uptime        int64 `json:"uptime"` // milliseconds
	PID           int   `json:"os_pid"`
	Processors    int   `json:"processors"`
	Processes     int   `json:"proc_used"` // goroutines
	FDUsed        int   `json:"fd_used"`   // 0, as FDTotal: not known
	FDTotal       int   `json:"fd_total"`
	SocketsUsed   int   `json:"sockets_used"` // AMQP connections
	Channels      int   `json:"channels"`     // open ones
	BeingDrained  bool  `json:"being_drained"`

	Collections     uint64 `json:"gc_num"`             // since the start, as those below
	Reclaimed       uint64 `json:"gc_bytes_reclaimed"` // bytes
	ContextSwitches uint64 `json:"context_switches"`
	Raft
	Memory Memory `json:"memory"`
}

// Raft is the state of a node in the Raft group.
type Raft struct {
	State         string `json:"raft_state"` // Leader, Follower, Candidate or Shutdown
	Term          uint64 `json:"raft_term"`
	CommitIndex   uint64 `json:"raft_commit_index"`
	AppliedIndex  uint64 `json:"raft_applied_index"`
	LastIndex     uint64 `json:"raft_last_index"`
	SnapshotIndex uint64 `json:"raft_snapshot_index"`
}

// Leads reports whether the node is the leader.
func (r Raft) Leads() bool { return r.State == "Leader" }

// Memory is what a node uses its memory for.
type Memory struct {
	Messages  int64 `json:"messages"`  // bodies and what belongs to them
	Heap      int64 `json:"heap"`      // other objects, those too that are garbage
	Stacks    int64 `json:"stacks"`    // of goroutines
	Runtime   int64 `json:"runtime"`   // what the Go runtime needs for itself
	Unused    int64 `json:"unused"`    // kept for objects to come
	Allocated int64 `json:"allocated"` // the sum of these
	Resident  int64 `json:"resident"`  // as MemoryUsed
}

// Checksums are hashes of a node's replica. Nodes with the same index have the same ones.
type Checksums struct {
	Node    string `json:"node"`  // name of the node that answers
	Index   uint64 `json:"index"` // of the last log entry applied
	History string `json:"history_hash"`
	State   string `json:"state_hash"`
}

// Attempts counts the logins on one node by one protocol, or from one source.
type Attempts struct {
	Protocol  string `json:"protocol"`       // amqp091 or http
	Address   string `json:"remote_address"` // of a source
	User      string `json:"username"`       // of a source
	Succeeded uint64 `json:"auth_attempts_succeeded"`
	Failed    uint64 `json:"auth_attempts_failed"`
}

// Listener is a port that a node listens on.
type Listener struct {
	Protocol string `json:"protocol"` // amqp, amqp/ssl, http, https, clustering
	Address  string `json:"ip_address"`
	Port     int    `json:"port"`
}

// Certificates are the TLS certificates of a listener, with the times at which they expire.
type Certificates struct {
	Listener
	CertFile, CAFile      string
	CertExpires, CAExpire []time.Time
}

// Reloaded lists the settings that had changed when a node read them again.
type Reloaded struct {
	Applied     []string `json:"applied"`
	NeedRestart []string `json:"need_restart"` // they count when the node is restarted
}

// Shovel is the state of a shovel, from the node that runs it.
type Shovel struct {
	Node, VHost, Name         string
	State, Reason             string // see shovel.Status
	SrcURI, DestURI           string // without passwords; empty before the first connection
	SrcProtocol, DestProtocol string
	Ends                      map[string]string // queues and exchanges, by the keys of the parameter
	Remaining                 int64             // messages still to move; below 0: no end is set
	Forwarded, Dropped        uint64            // messages
	Pending                   int               // messages
	Offset                    *int64            // stored for the source stream; nil: none
	Changed                   time.Time         // when the state did
}
