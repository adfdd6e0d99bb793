package history

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/coord-kv/coord/op"
)

// Types of records besides those of events.
const (
	Cleared op.EventType = 0x80 + iota // a client has erased the earlier records of the subtree at Path
	Erased                             // what remains of such a record: its zxid, its time, and the path of that subtree
)

// Record is one change of a node, with what it has replaced.
type Record struct {
	Moment
	Type   op.EventType
	Caller string // its identities; empty if the cluster has made the change by itself

	// The node before the change. The record of a creation has the settings of the new node, and no data.
	op.Node            // the stat has Czxid, Mzxid, Mtime, Version, Kind and TTL
	ACL       []op.ACL // the one that applied
	Inherited bool     // the ACL was that of a recipe
	Quota     op.Quota // only of a deleted node

	// The records of release 0.4 lack the fields below.
	Complete     bool
	Rule         []op.ACL     // the one that applied; op.OpenACL if the cluster had no rules
	Session      op.SessionID // of the request; may be 0
	Recursive    bool         // the deletion was a request for a whole subtree
	NextSequence uint64       // of a deleted node

	// The records of releases up to 0.7 lack the fields below.
	HasZooKeeper                bool
	ZooKeeperKind, ZooKeeperACL bool // see op.AsZooKeeper
}

// Transient reports whether the same request has written the old value, so that no state ever had it.
func (r *Record) Transient() bool { return r.Stat.Mzxid == r.Zxid }

// Moment is a point in the history.
type Moment struct {
	Zxid op.Zxid
	Time op.Time
}

// Max returns the later zxid and the later time. They needn't belong together, because a leader's clock can be behind that of its
// predecessor.
func (m Moment) Max(o Moment) Moment { return Moment{max(m.Zxid, o.Zxid), max(m.Time, o.Time)} }

// Horizon says how far back the journal reaches: it has every change with a higher zxid, and every change with a later time.
type Horizon struct {
	Moment
	Why    string // the journal has nothing older
	Erased bool   // by a client, and so on all members
}

// Max returns the horizon that holds for the records of both.
func (h Horizon) Max(o Horizon) Horizon {
	if o.Zxid > h.Zxid || h.Why == "" {
		h.Why, h.Erased = o.Why, o.Erased
	}
	h.Moment = h.Moment.Max(o.Moment)
	return h
}

// Query selects records.
type Query struct {
	Path      string
	Recursive bool
	After     Moment  // both the zxid and the time of a record must be later
	UpTo      op.Zxid // at most that of a view which the member has published
	Client    any     // who asks; the scans of one client run one after the other
}

// Concerns reports whether a record is about a node of the query, or may have been before it was erased.
func (q *Query) Concerns(t op.EventType, path string) bool {
	return path == q.Path || (q.Recursive && op.Within(path, q.Path)) || (t >= Cleared && op.Within(q.Path, path))
}

// Journal is the journal of a member.
type Journal interface {
	// Scan calls f for the records of q. Those of one top-level directory come newest first, and f returns false if it needs
	// no older ones of that directory. A record is valid during the call. Scan has left out no record after the horizon that f
	// has asked for.
	Scan(ctx context.Context, q Query, f func(*Record, Ref) bool) (Horizon, error)
	// Stretch lets the journal exceed its size until end is called.
	Stretch() (end func())
}

// Ref is the place of a record in the journal.
type Ref interface {
	// Size returns about how many bytes Load reads.
	Size() int
	// Load returns the record, or history_gone if the journal has lost or erased it since the scan.
	Load(ctx context.Context) (*Record, error)
}

// ParseRange reads the zxids of the first and the last request of a deletion, such as "40-45", or "45" for one request.
func ParseRange(s string) (first, last op.Zxid, ok bool) {
	from, to, several := strings.Cut(s, "-")
	if !several {
		to = from
	}
	a, err := strconv.ParseUint(from, 10, 63)
	b, err2 := strconv.ParseUint(to, 10, 63)
	return op.Zxid(a), op.Zxid(b), err == nil && err2 == nil && 0 < a && a <= b
}

// FormatRange is the inverse of ParseRange.
func FormatRange(first, last op.Zxid) string {
	if first == last {
		return fmt.Sprintf("%d", last)
	}
	return fmt.Sprintf("%d-%d", first, last)
}
