package check

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/coord-kv/coord/op"
)

// PastRead is a read of an older state from a member's journal.
type PastRead struct {
	Member uint64
	Path   string
	Time   op.Time // that was asked for; 0 if it was a zxid
	Zxid   op.Zxid // of the older state
	Now    op.Zxid // of the state from which it was computed
	Nodes  []op.Node

	// Changes has the zxid and the path of each change of the subtree that the member has listed after Horizon, oldest first.
	Changes []op.Event
	Horizon op.Zxid
}

// Past checks that each read of an older state has the nodes of that state, that a time has selected the state before the first
// later change, and that a list of changes is complete.
func Past(h *History) error {
	reads := slices.SortedStableFunc(slices.Values(h.Past), func(a, b PastRead) int { return cmp.Compare(a.Zxid, b.Zxid) })
	ns, walls := NewNamespace(), map[op.Zxid]op.Time{}
	var changes []op.Event
	compare := func() error {
		for ; len(reads) > 0 && reads[0].Zxid == ns.Zxid(); reads = reads[1:] {
			r := &reads[0]
			want := slices.DeleteFunc(ns.Nodes(), func(n op.Node) bool { return n.Stat.Kind == op.Ephemeral || !op.Within(n.Path, r.Path) })
			got := versions(r.Nodes)
			for i := range got {
				// The journal has an implicit directory as persistent, because an undo must restore it so.
				if ns.nodes[got[i].Path].implicit && got[i].Stat.Kind == op.Persistent {
					got[i].Stat.Kind = op.Container
				}
			}
			if diff := differNodes(got, versions(want)); diff != "" {
				return fmt.Errorf("member %x, %s at zxid %d: %s", r.Member, r.Path, r.Zxid, diff)
			}
		}
		return nil
	}
	if err := compare(); err != nil {
		return err
	}
	for d := range h.Replay(ns) {
		for _, e := range d.Events {
			if e.Kind != op.Ephemeral {
				changes, walls[e.Zxid] = append(changes, e), ns.wall
			}
		}
		if err := compare(); err != nil {
			return err
		}
	}
	if len(reads) > 0 {
		return fmt.Errorf("member %x has read at zxid %d, which isn't in the log", reads[0].Member, reads[0].Zxid)
	}
	for _, r := range h.Past {
		if err := r.checkChanges(changes, walls); err != nil {
			return fmt.Errorf("member %x, %s from zxid %d: %w", r.Member, r.Path, r.Now, err)
		}
	}
	return nil
}

func (r *PastRead) checkChanges(all []op.Event, walls map[op.Zxid]op.Time) error {
	listed, meant := r.Changes, r.Now
	for _, e := range all {
		if e.Zxid <= r.Horizon || e.Zxid > r.Now || !op.Within(e.Path, r.Path) {
			continue
		}
		if walls[e.Zxid] > r.Time {
			meant = min(meant, e.Zxid-1)
		}
		// Within a zxid, only the changes of one top-level directory have an order.
		i := slices.IndexFunc(listed, func(x op.Event) bool { return x.Zxid != e.Zxid || x.Path == e.Path })
		if i < 0 || listed[i].Zxid != e.Zxid {
			return fmt.Errorf("the change of %s at zxid %d isn't listed", e.Path, e.Zxid)
		}
		listed[0], listed[i] = listed[i], listed[0]
		listed = listed[1:]
	}
	// A later change beside the subtree may have come first. It needn't be the first one, which the journal may have lost.
	top := r.Path
	for op.Depth(top) > 1 {
		top = op.Parent(top)
	}
	follows := func(e op.Event) bool { return e.Zxid == r.Zxid+1 && op.Within(e.Path, top) }
	if walls[r.Zxid+1] > r.Time && slices.ContainsFunc(all, follows) {
		meant = min(meant, r.Zxid)
	}
	switch {
	case len(listed) > 0:
		return fmt.Errorf("a change of %s at zxid %d is listed that didn't happen", listed[0].Path, listed[0].Zxid)
	case r.Time != 0 && r.Zxid >= r.Horizon && r.Zxid != meant:
		return fmt.Errorf("the time %d means zxid %d, not %d", r.Time, meant, r.Zxid)
	}
	return nil
}

// versions returns the nodes with the parts of their stats that a journal has.
func versions(nodes []op.Node) (all []op.Node) {
	for _, n := range nodes {
		s := n.Stat
		n.Stat = op.Stat{Czxid: s.Czxid, Mzxid: s.Mzxid, Mtime: s.Mtime, Version: s.Version, Kind: s.Kind, TTL: s.TTL}
		all = append(all, n)
	}
	return all
}
