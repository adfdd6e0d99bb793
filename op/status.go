package op

import "time"

// Status describes a member and what it knows about its cluster.
type Status struct {
	Cluster uint64 // id of the cluster; 0 until it is known
	Member  uint64 // id of this member
	Name    string
	Boot    uint64 // number of starts of this member

	Ready  bool   // the member has caught up with a leader once, and serves requests
	Reason string // why it isn't ready, or a problem that it has although it is ready; may be empty

	Readable bool // it serves eventual reads, which may outlast Ready

	Leader  uint64 // member id; 0 if no leader is known
	Term    uint64
	Role    string         // "leader", "follower", "candidate", "learner"
	Members []MemberStatus // Raft's configuration; the name of a member whose successor is in it too has a suffix
	Plan    Plan           // also has open seats; empty until the data is loaded

	Committed uint64 // highest Raft index known to be committed
	Applied   uint64 // Raft index of the state
	Last      uint64 // Raft index of the last log entry
	Zxid      Zxid
	Oldest    Zxid // position from which watches can resume
	Level     uint32
	Digest    string // of the state, hexadecimal

	NextLevel   uint32        // highest state version that can be activated; 0 if unknown
	NextLevelIn time.Duration // time until it is activated automatically; negative while a member doesn't support it
	OverQuota   int           // number of subtrees above a soft quota
	MemoryUsed  int64         // estimated size of the state in memory
	MemoryLimit int64         // writes are refused when the state reaches this size; 0 for no limit

	LogBytes        int64 // of write-ahead log on disk
	CheckpointBytes int64
	CheckpointIndex uint64
	FreeBytes       int64  // free space on the file system of the data directory
	ReadOnly        bool   // writes are refused because a disk is nearly full
	Differs         bool   // its state differs from the majority's
	Differed        uint64 // how often its state has differed since the start of this member
	LogWritten      uint64 // bytes appended to the log since the start of this member

	Pending       int // number of unanswered requests from clients of this member
	PendingBytes  int64
	LeaderChanges uint64 // since the start of this member
	Sessions      int
	// Sessions and leases that were opened or ended through this member since its start. An expiry is counted by the
	// leader that proposed it. Each event is therefore counted by one member only.
	SessionsOpened, SessionsClosed, SessionsExpired, SessionsKilled, SessionsTakenOver uint64

	HighSequences uint64 // sequence nodes from HighSequence on, created since the start of this member

	Standby *Standby // nil unless the cluster is a standby that hasn't opened

	History HistoryStatus // from which watches resume
	Journal JournalStatus // zero if the member keeps none

	Staleness time.Duration // upper bound of the state's age; negative if unknown
	Uptime    time.Duration

	CertificateExpires Time // of the TLS certificate, or of its CA if that is earlier; zero without TLS

	Conditions []MemberCondition // the oldest first
}

// MemberCondition is something that is wrong with a member, would stop its next start, or is unfinished.
type MemberCondition struct {
	Kind     string `json:"kind,omitempty" doc:"identifies it for programs, whatever its texts say"`
	Name     string `json:"name" doc:"shared by related kinds, such as peer-link"`
	Severity string `json:"severity" enum:"critical,warning,note"`
	Early    bool   `json:"early,omitempty" doc:"nothing fails yet, and the cluster counts as healthy"`
	Problem  string `json:"problem" doc:"a fixed text, which is also the message in the log"`
	Subject  string `json:"subject,omitempty" doc:"the member or option that it is about"`
	Cause    string `json:"cause,omitempty"`
	Repair   string `json:"repair"`
	Command  string `json:"command,omitempty" doc:"the command with which the repair ends"`
	Since    Time   `json:"since" doc:"when the member noticed it, by its clock"`
}

// JournalStatus says how far back a member has the history of all nodes. That of a subtree may reach further.
type JournalStatus struct {
	Zxid   Zxid   `json:"zxid" doc:"the journal has every later change"`
	Time   Time   `json:"time" doc:"likewise"`
	Reason string `json:"reason" doc:"why older changes are missing, for people"`
	Bytes  int64  `json:"bytes" doc:"size of its files"`
}

// HistoryStatus describes the event history of a member.
type HistoryStatus struct {
	Events int // number of events
	Bytes  int // size of the events, packed
	Behind int // number of watches that haven't received all events yet
}

// MemberStatus describes a member as seen by the one that reports it.
type MemberStatus struct {
	ID       uint64
	Name     string
	PeerAddr string
	Learner  bool
	Replaced bool // its successor has joined
	Self     bool
	Leader   bool
	Speaks   uint32        // highest state version that the member supports; 0 while there is no contact
	Up       bool          // a stream to the member is open; true for the reporting member
	Lag      uint64        // number of log entries that it is behind; 0 if the reporting member isn't the leader
	RTT      time.Duration // round-trip time; 0 if not measured
	Sent     uint64        // bytes sent to the member
	Received uint64        // bytes received from the member
	Dropped  uint64        // frames that were dropped before sending
	Snapshot Transfer      // that the reporting member is sending to the member; zero for none
	Starts   int           // how often it has started in the last two hours, if it keeps restarting; otherwise 0
}

// Transfer is the progress of a snapshot, in bytes.
type Transfer struct{ Sent, Size int64 }
