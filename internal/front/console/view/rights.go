package view

import (
	"context"
	"slices"

	"github.com/coord-kv/coord/internal/front/handler"
	"github.com/coord-kv/coord/internal/protocol/rulekey"
	"github.com/coord-kv/coord/op"
)

// rights shows what the caller may do at a path. It reveals no more than trying would.
func rights(_ context.Context, x handler.Request, q *Query) (any, error) {
	if err := op.CheckPath(q.Name); err != nil {
		return nil, err
	}
	allowed, denied := handler.RightsAt(x.State(), q.Name, x.Auth())
	a := x.State().Access()
	return map[string]any{
		"rules": a.HasRules(), "administrator": a.Administers(x.Auth()), "perms": allowed.String(), "denied_by_acl": denied.String(),
	}, nil
}

// place is a path at which a rule gives the caller other permissions than above it.
type place struct {
	Path   string `json:"path"`
	Perms  string `json:"perms"`
	Prefix bool   `json:"prefix,omitempty"`
}

// granted returns the caller's places, by path. Without rules, there are none.
func granted(x handler.Request) (all []place) {
	allowed := func(path string) op.Perm {
		perms, _ := handler.RightsAt(x.State(), path, x.Auth())
		return perms
	}
	for r := range x.State().Access().Rules() {
		if len(r.ACL) == 0 || !op.Permits(r.ACL, x.Auth(), op.AllPerm) {
			continue
		}
		if perms := allowed(r.Path); r.Path == op.Root || perms != allowed(op.Parent(r.Path)) {
			path, isPrefix := rulekey.Split(r.Path)
			all = append(all, place{path, perms.String(), isPrefix})
		}
	}
	return all
}

// places shows callers what they may use. It reveals only rules that name the caller, and not whether their nodes exist.
func places(_ context.Context, x handler.Request, q *Query) (any, error) {
	return cut(granted(x), 0, q), nil
}

// prefixDirs returns the directories that the rules hide from the caller, but in which a prefix
// rule names it. No place leads to the caller's nodes there, so they must be listed.
func prefixDirs(x handler.Request) (dirs []string) {
	for _, p := range granted(x) {
		if dir := op.Parent(p.Path); p.Prefix && !x.State().Access().Allows(dir, x.Auth(), op.Read) {
			dirs = append(dirs, dir)
		}
	}
	return slices.Compact(dirs)
}

// readableChildren returns up to n children of dir that the caller may read, beginning at a name.
func readableChildren(x handler.Request, dir, from string, n int) (nodes []op.Node, err error) {
	names, err := x.State().Names(dir, "", x.Auth())
	if err != nil {
		return nil, err
	}

	for name, readable := range names {
		if len(nodes) == n {
			break
		}
		if readable && name >= from {
			path := op.Join(dir, name)
			stat := x.State().Read(&op.Exists{Path: path}, x.Auth()).Stat
			nodes = append(nodes, op.Node{Path: path, Stat: *stat})
		}
	}
	return nodes, nil
}

// readableRoots returns the tops of the subtrees that the caller may read, by path.
func readableRoots(x handler.Request) (roots []string, err error) {
	readable := func(path string) bool { return x.State().May(path, x.Auth(), op.Read) }
	if readable(op.Root) {
		roots = append(roots, op.Root)
	}
	for _, p := range granted(x) {
		if p.Path != op.Root && readable(p.Path) && !readable(op.Parent(p.Path)) {
			roots = append(roots, p.Path)
		}
	}

	for _, dir := range prefixDirs(x) {
		names, err := x.State().Names(dir, "", x.Auth())
		if err != nil {
			return nil, err
		}
		for name, readable := range names {
			if readable {
				roots = append(roots, op.Join(dir, name))
			}
		}
	}

	slices.Sort(roots)
	return slices.Compact(roots), nil
}
