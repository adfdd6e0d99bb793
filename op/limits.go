package op

import "time"

// Limits that never change, because encodings or clients depend on them.
const (
	MaxDepth     = 256
	MaxPathBytes = 1<<16 - 1        // every event, log line and stored response about a node repeats its path
	HighSequence = 1 << 31 / 10 * 9 // members report higher sequence numbers: ZooKeeper clients store them in 32 bits
	MaxSequence  = 9_999_999_999    // ten digits: sequence numbers must sort as text
	MaxTextOps   = 10_000           // operations of a transaction in JSON, where a few bytes can stand for much memory
	MaxMetadata  = 4096             // bytes of a session's metadata
	MaxLabel     = 512              // bytes of a session's name, an identity, a principal or an idempotency key
)

// The highest values of [Limits], on which the sizes of frames and buffers depend.
const (
	MaxDataBytes    = 16 << 20
	MaxRequestBytes = MaxDataBytes + 1<<20
	MaxEventBytes   = 2 * MaxDataBytes
	MaxChangedNodes = 1 << 18 // a member does nothing else while it applies a request, and this many take about a second
	MaxACLEntries   = 1024
)

// DefaultSessionTimeout is the timeout of a session that doesn't ask for one.
const DefaultSessionTimeout = 15 * time.Second

// Limits are the limits that the state machine checks. They are part of the replicated state, and only a command in the
// log changes them. If they were flags, members with different flags would decide differently.
type Limits struct {
	DataBytes       int64 // of one node
	RequestBytes    int64 // of one encoded request
	TxnOps          int64 // operations of one transaction, including both branches
	ChangedNodes    int64 // nodes that one request creates, changes or deletes
	EventBytes      int64 // encoded events of one request
	ReadBytes       int64 // data that one transaction with a sequence number or key may read
	Ephemerals      int64 // of one session
	Sessions        int64 // live sessions and leases
	SeqWindow       int64 // how far a sequence number may be ahead of the session's lowest unanswered one
	SessionResults  int64 // of stored results for one session
	AllResults      int64 // of stored results for all sessions and keys
	PrincipalKeys   int64 // idempotency keys stored for one principal
	KeyWindow       time.Duration
	SessionMin      time.Duration // shortest session timeout
	SessionMax      time.Duration // longest session timeout
	ContainerUnused time.Duration // age at which a container that never had a child is deleted
	ACLEntries      int64         // of one node
}

// DefaultLimits returns the limits of an empty state. A cluster raises some of them before it
// serves.
func DefaultLimits() Limits {
	return Limits{
		DataBytes: 1 << 20, RequestBytes: 4 << 20, TxnOps: 4096, ChangedNodes: 10_000, EventBytes: 1 << 20,
		ReadBytes: 64 << 10, Ephemerals: 10_000, Sessions: 1_000_000, SeqWindow: 1024,
		SessionResults: 256 << 10, AllResults: 256 << 20, PrincipalKeys: 100_000, KeyWindow: time.Hour,
		SessionMin: 4 * time.Second, SessionMax: 24 * time.Hour, ContainerUnused: 5 * time.Minute, ACLEntries: 128,
	}
}

// highestLimits has the highest values that can be set. Those without a constant keep a typing error from using up all memory.
var highestLimits = Limits{
	DataBytes: MaxDataBytes, RequestBytes: MaxRequestBytes, TxnOps: MaxChangedNodes, ChangedNodes: MaxChangedNodes, EventBytes: MaxEventBytes,
	ReadBytes: 16 << 20, Ephemerals: MaxChangedNodes, Sessions: 100_000_000, SeqWindow: 65_536,
	SessionResults: 64 << 20, AllResults: 16 << 30, PrincipalKeys: 100_000_000, KeyWindow: 30 * 24 * time.Hour,
	SessionMin: time.Hour, SessionMax: 30 * 24 * time.Hour, ContainerUnused: 30 * 24 * time.Hour, ACLEntries: MaxACLEntries,
}

// lowestRequestBytes is the lowest value of Limits.RequestBytes. With less, a request that raises the limit again would be
// too large.
const lowestRequestBytes = 1 << 10

// Merge returns x with the values of y that aren't 0.
func (x Limits) Merge(y Limits) Limits {
	counts, times := x.fields()
	otherCounts, otherTimes := y.fields()
	for i, c := range otherCounts {
		if *c != 0 {
			*counts[i] = *c
		}
	}
	for i, t := range otherTimes {
		if *t != 0 {
			*times[i] = *t
		}
	}
	return x
}

// Check returns nil if the limits can be set: each is in its range, and the shortest session timeout isn't above the
// longest. Otherwise it returns an invalid_config error.
func (x *Limits) Check() error {
	counts, times := x.fields()
	maxCounts, maxTimes := highestLimits.fields()
	for i, c := range counts {
		if *c < 1 || *c > *maxCounts[i] {
			return Errorf(InvalidConfig, "%s must be from 1 to %d, not %d", limitNames[i], *maxCounts[i], *c)
		}
	}
	for i, t := range times {
		if *t < time.Millisecond || *t > *maxTimes[i] {
			return Errorf(InvalidConfig, "%s must be from 1ms to %s, not %s", limitNames[len(counts)+i], *maxTimes[i], *t)
		}
	}
	switch {
	case x.RequestBytes < lowestRequestBytes:
		return Errorf(InvalidConfig, "request_bytes must be at least %d, not %d", lowestRequestBytes, x.RequestBytes)
	case x.SessionMin > x.SessionMax:
		return Errorf(InvalidConfig, "session_min = %s is above session_max = %s", x.SessionMin, x.SessionMax)
	}
	return nil
}

// limitNames are the names of the limits, in the order of their encoding.
var limitNames = []string{
	"data_bytes", "request_bytes", "txn_ops", "changed_nodes", "event_bytes", "read_bytes", "ephemerals", "sessions",
	"seq_window", "session_results", "all_results", "principal_keys", "acl_entries",
	"key_window", "session_min", "session_max", "container_unused",
}
