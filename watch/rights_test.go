package watch

import (
	"maps"
	"slices"
	"testing"

	"github.com/coord-kv/coord/op"
)

// readable are rules that say for some paths whether the caller may read there.
type readable struct{ at map[string]bool }

func (r *readable) Administers([]op.Identity) bool { return false }
func (r *readable) Boundaries() []string           { return slices.Collect(maps.Keys(r.at)) }
func (r *readable) Allows(path string, _ []op.Identity, _ op.Perm) bool {
	for ; path != ""; path = op.Parent(path) {
		if may, ok := r.at[path]; ok {
			return may
		}
	}
	return false
}

// TestRulesChange: a change of the rules wakes a stream of /a, and ends it if its reader's copy would be incomplete.
func TestRulesChange(t *testing.T) {
	type at = map[string]bool
	for name, c := range map[string]struct {
		scope       Scope
		before, now at
		want        op.Code
	}{
		"node lost":          {Exact, at{"/a": true}, at{}, op.Denied},
		"path lost":          {Subtree, at{"/a": true, "/a/b": true}, at{"/a/b": true}, op.Denied},
		"last part lost":     {Subtree, at{"/a/b": true}, at{"/ab": true}, op.Denied},
		"part lost":          {Subtree, at{"/": true}, at{"/": true, "/a/b": false}, op.OK},
		"part back":          {Subtree, at{"/": true, "/a/b": false}, at{"/": true}, op.HistoryGone},
		"part granted":       {Children, at{"/a/b": true}, at{"/a/b": true, "/a/c": true}, op.HistoryGone},
		"granted too deep":   {Children, at{"/a/b": true}, at{"/a/b": true, "/a/c/d": true}, op.OK},
		"granted elsewhere":  {Subtree, at{"/a": true}, at{"/a": true, "/a-b": true, "/b": true}, op.OK},
		"granted once again": {Subtree, at{"/a": true}, at{"/a": true, "/a/b": true}, op.OK},
	} {
		t.Run(name, func(t *testing.T) {
			h := New(Limits{}, nil, 0, 0)
			h.SetRules(&readable{c.before})
			s := subscribe(t, h, Filter{Path: "/a", Scope: c.scope}, 0)
			h.SetRules(&readable{c.now})
			if !signalled(s) {
				t.Error("no signal")
			}
			if _, _, err := s.Take(1); c.want != op.OK {
				wantCode(t, err, c.want)
			} else if err != nil {
				t.Error(err)
			}
		})
	}
}

// TestCopyLosesPart: the stream of a copy ends if the rules take away a part of it, but not for another change of the rules.
func TestCopyLosesPart(t *testing.T) {
	h := New(Limits{}, nil, 0, 0)
	h.SetRules(&readable{map[string]bool{"/": true}})
	s := subscribe(t, h, Filter{Path: "/a", Scope: Subtree, Types: Copy}, 0)
	h.SetRules(&readable{map[string]bool{"/": true, "/b": false}})
	if _, _, err := s.Take(1); err != nil {
		t.Error(err)
	}
	h.SetRules(&readable{map[string]bool{"/": true, "/a/b": false}})
	_, _, err := s.Take(1)
	wantCode(t, err, op.HistoryGone)
}

// TestDeletionWithoutRight: the stream of a lock's holder goes on while the right is missing, until its node is deleted.
func TestDeletionWithoutRight(t *testing.T) {
	h := New(Limits{}, nil, 0, 0)
	h.SetRules(&readable{map[string]bool{"/a": true}})
	s := subscribe(t, h, Filter{Path: "/a", Types: TypesOf(op.Deleted)}, 0)
	h.SetRules(&readable{})
	h.Publish([]op.Event{{Zxid: 1, Type: op.Changed, Path: "/a", ACL: openToAll}}, 1)
	events, _ := takeAll(t, s)
	want(t, events, "")
	h.Publish([]op.Event{{Zxid: 2, Type: op.Deleted, Path: "/a", ACL: openToAll}}, 2)
	_, _, err := s.Take(1)
	wantCode(t, err, op.HistoryGone)
}

// TestNoPositionWithoutRight: a caller can't move its zxid past hidden changes, so it gets them when the right is back.
func TestNoPositionWithoutRight(t *testing.T) {
	h, f := New(Limits{}, nil, 0, 0), Filter{Path: "/a", Scope: Children}
	h.SetRules(&readable{map[string]bool{"/b": true}})
	publish(h, "/a/x")
	_, err := h.Subscribe(f, 0)
	wantCode(t, err, op.Denied)
	h.SetRules(&readable{map[string]bool{"/a": true}})
	events, _ := takeAll(t, subscribe(t, h, f, 0))
	want(t, events, "1 /a/x")
}

// TestACLChanges: a stream shows when an ACL hides a node, and nothing of what happens to the node afterwards.
func TestACLChanges(t *testing.T) {
	closed := &op.ACLRef{ID: 2, List: []op.ACL{{Perms: op.AllPerm, Scheme: "user", ID: "ann"}}}
	h := New(Limits{}, nil, 0, 0)
	all := subscribe(t, h, Filter{Path: "/a"}, 0)
	deletions := Filter{Path: "/a", Types: TypesOf(op.Deleted)}
	typed := subscribe(t, h, deletions, 0)
	h.Publish([]op.Event{{Zxid: 1, Type: op.ACLChanged, Path: "/a", ACL: closed, OldACL: openToAll}}, 1)
	_, _, err := typed.Take(1)
	wantCode(t, err, op.HistoryGone)

	typed = subscribe(t, h, deletions, err.(*op.Error).Oldest)
	h.Publish([]op.Event{
		{Zxid: 2, Type: op.Changed, Path: "/a", ACL: closed}, {Zxid: 3, Type: op.ACLChanged, Path: "/a", ACL: closed, OldACL: closed},
	}, 3)
	events, _ := takeAll(t, typed)
	want(t, events, "")
	h.Publish([]op.Event{{Zxid: 4, Type: op.Deleted, Path: "/a", ACL: closed}}, 4)
	_, _, err = typed.Take(1)
	wantCode(t, err, op.HistoryGone)
	events, _ = takeAll(t, all)
	want(t, events, "1 /a")
}
