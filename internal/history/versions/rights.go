package versions

import (
	"slices"
	"strings"

	"github.com/coord-kv/coord/internal/history"
	"github.com/coord-kv/coord/op"
)

// A caller sees an old value if all of these hold:
//
//   - It could read the value right before the request that replaced it, by the rule and the ACL of that time.
//   - If the node was deleted since, it could read the node right before the deletion. A new node at the same path proves nothing,
//     because the caller may have created that itself.
//   - It has Admin and Read for the path today, by its rule and, if there is a node, by its ACL.
//
// The administrators of the cluster see everything. They could give themselves the token of any account.

// administers reports whether the caller has the rights for the history of a node today.
func (r *Reader) administers(path string) bool {
	v := r.View
	if _, exists := v.Usage(path); exists {
		return v.May(path, r.Auth, op.Admin) && v.May(path, r.Auth, op.Read)
	}
	return v.Access().Allows(path, r.Auth, op.Admin) && v.Access().Allows(path, r.Auth, op.Read)
}

// couldRead reports whether the caller could read the node of a record. A record of release 0.4 has no rule, so only that of today
// counts for it.
func (r *Reader) couldRead(x *history.Record) bool {
	byRule := !x.Complete || (len(x.Rule) > 0 && op.Permits(x.Rule, r.Auth, op.Read)) // for Permits, an empty list is open
	return byRule && op.Permits(x.ACL, r.Auth, op.Read)
}

// mayRead reports whether the caller may see a record of the subtree at root, apart from later deletions. As in a listing, a node that
// the caller can't read hides those below it.
func (r *Reader) mayRead(x *history.Record, root string) bool {
	for dir := op.Parent(x.Path); dir != "" && op.Within(dir, root); dir = op.Parent(dir) {
		if _, exists := r.View.Usage(dir); exists && !r.View.May(dir, r.Auth, op.Read) {
			return false
		}
	}
	return r.administers(x.Path) && (x.Type >= history.Cleared || r.couldRead(x))
}

// filter returns a function that reports whether the caller may see a record of a scan. It must get all records up to the view: then
// the deletion of a node comes before its other records, and before those of its descendants.
func (r *Reader) filter(root string) func(*history.Record) bool {
	if r.View.Access().Administers(r.Auth) {
		return func(*history.Record) bool { return true }
	}
	hidden := map[string]bool{} // nodes that the caller couldn't read at their deletion
	return func(x *history.Record) bool {
		for dir := op.Parent(x.Path); dir != "" && len(hidden) > 0; dir = op.Parent(dir) {
			if hidden[dir] {
				return false
			}
		}
		may := !hidden[x.Path] && r.mayRead(x, root)
		switch {
		case x.Type == op.Created:
			delete(hidden, x.Path)
		case x.Type == op.Deleted && !r.couldRead(x):
			hidden[x.Path] = true
		}
		return may
	}
}

// mask takes out of a visible record what the caller could never read: a value that no state had, and the hashes of passwords, unless
// the ACL has let the caller see them.
func (r *Reader) mask(x *history.Record) {
	if r.View.Access().Administers(r.Auth) {
		return
	}
	if x.Transient() {
		x.Data = nil
	}
	if !op.Permits(x.ACL, r.Auth, op.Admin) {
		x.ACL = slices.Clone(x.ACL)
		for i, a := range x.ACL {
			if user, _, ok := strings.Cut(a.ID, ":"); ok && a.Scheme == "digest" {
				x.ACL[i].ID = user + ":x"
			}
		}
	}
}
