// Package versions answers from a member's journal what nodes were, and who has changed them.
//
// A subtree at an older zxid is the current subtree, except for the paths that have changed since. For each of those, the first
// record after the zxid has the old node, or says that there was none. Ephemeral nodes have no history. A Tree keeps only a
// window of those paths in memory; see window.go.
//
// Old values can be secrets; rights.go says who sees them.
//
// # Where a deletion begins
//
// The author of a request is its caller and session. A run is a series of deletions of one author in one top-level directory. It ends at a
// pause of more than 2 seconds, or at another write of the author there. The last request of a run has a highest node. The candidates are:
//
//	the smallest  the last request. Unless that was recursive, also the requests before it, as long as they are below its highest
//	              node
//	the next      the whole run
//	two more      the previous run of the author below that path, and all such runs with pauses of up to 60 seconds
//
// With one candidate, the advice is sure. That is wrong if a program deletes nodes on purpose, and within 2 seconds begins to delete
// their directory node by node, in the same session and without another write. Several requests without a session are always reported as unsure.
//
// The advice knows the latest 100 deletions, and the console 20. If there are more, a member adds the latest deletion of the highest node
// that has ever had children, or else of the highest node.
package versions

import (
	"context"
	"fmt"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/history"
	"github.com/coord-kv/coord/op"
)

// Reader reads the history up to a view, for a caller.
type Reader struct {
	Journal history.Journal // nil if it is turned off
	View    *fsm.View       // taken before the journal is read, so that the journal has all its changes
	Auth    []op.Identity
	Client  any // see history.Query

	// Charge reserves memory for the caller, or refuses that. It may be nil.
	Charge func(bytes int) error
	// Reserve waits for room for the records that List or Tree.Node will load. It may be nil.
	Reserve func(bytes int) error

	// Memory is how many bytes a Tree may use for the paths that have changed; 0 for no limit. With less, it reads the journal more often.
	Memory int

	// Further returns a member whose journal reaches back further, or "". It may be nil.
	Further func(ctx context.Context, path string, recursive bool) (member string, horizon history.Moment)
}

// query returns the query for all records of a node or subtree.
func (r *Reader) query(path string, recursive bool) history.Query {
	return history.Query{Path: path, Recursive: recursive, UpTo: r.View.Zxid(), Client: r.Client}
}

// check returns an error unless the caller can read the history at path.
func (r *Reader) check(ctx context.Context, path string, recursive bool) error {
	switch {
	case !r.administers(path):
		return &op.Error{Code: op.Denied, Path: path, Detail: "the history of " + path + " requires the permissions admin and read"}
	case r.Journal == nil:
		return op.Errorf(op.Unsupported, "this member keeps no history; to keep one from now on, set its option journal-size, such as 256MiB%s",
			r.further(ctx, path, recursive))
	}
	return nil
}

func (r *Reader) reserve(bytes int) error {
	if r.Reserve == nil {
		return nil
	}
	return r.Reserve(bytes)
}

// gone returns the error for a moment before the horizon of a query.
func (r *Reader) gone(ctx context.Context, q history.Query, h history.Horizon) error {
	detail := fmt.Sprintf("the history of %s reaches back to %s (zxid %d): %s", q.Path, h.Time.Append(nil), h.Zxid, h.Why)
	if q.Path == op.Root && q.Recursive {
		detail += "; a subtree may reach further"
	}
	if !h.Erased {
		detail += r.further(ctx, q.Path, q.Recursive)
	}
	return &op.Error{Code: op.HistoryGone, Path: q.Path, Oldest: h.Zxid, Detail: detail}
}

// further returns the end of a message, which names a member whose history reaches back further. It is empty if there is none.
func (r *Reader) further(ctx context.Context, path string, recursive bool) string {
	if r.Further == nil {
		return ""
	}
	member, h := r.Further(ctx, path, recursive)
	if member == "" {
		return ""
	}
	return fmt.Sprintf("; the history of the member %s reaches back to %s (zxid %d)", member, h.Time.Append(nil), h.Zxid)
}

// erasure returns the horizon that an erased record sets. visible says that the caller may see its path.
func erasure(x *history.Record, visible bool) history.Horizon {
	if !visible {
		return history.Horizon{Moment: x.Moment, Why: "a part of it was erased", Erased: true}
	}
	return history.Horizon{Moment: x.Moment, Why: "the history of " + x.Path + " was erased", Erased: true}
}
