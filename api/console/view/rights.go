package view

import (
	"context"
	"math"
	"slices"
	"strings"

	"github.com/coord-kv/coord/api/handler"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/schema/rulekey"
	"github.com/coord-kv/coord/op"
)

// rights shows what the caller may do at a path. It reveals no more than trying would.
func rights(_ context.Context, x handler.Request, q *Query) (any, error) {
	if err := op.CheckPath(q.Name); err != nil {
		return nil, err
	}
	allowed, denied := handler.RightsAt(x.State(), q.Name, x.Auth())
	a := x.State().Access()
	_, exists := x.State().Usage(q.Name)
	closed := func(perm op.Perm) bool { return exists && allowed&perm != 0 && !x.State().May(q.Name, x.Auth(), perm) }
	return map[string]any{
		"rules": a.HasRules(), "administrator": a.Administers(x.Auth()), "perms": allowed.String(), "denied_by_acl": denied.String(),
		"children_denied": map[string]bool{"c": closed(op.Make), "d": closed(op.Remove)},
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

// ownNames returns the readable ones among n children of dir, and whether there are no others. If
// the rules hide dir, it looks only at the caller's places, so other teams' names don't count.
func ownNames(x handler.Request, dir string, n int) (list []string, complete bool) {
	spans := []place{{Path: dir + "/", Prefix: true}}
	if !x.State().Access().Allows(dir, x.Auth(), op.Read) {
		spans = slices.DeleteFunc(granted(x), func(p place) bool { return op.Parent(p.Path) != dir })
	}

	for _, p := range spans {
		start := p.Path[len(dir)+1:]
		if start != "" && x.State().May(p.Path, x.Auth(), op.Read) {
			list = append(list, start)
		}
		all, err := x.Names(dir, start)
		if err != nil {
			return nil, recipe.Unless(err, op.Denied) == nil
		}
		for name, readable := range all {
			if n < 0 || !p.Prefix || !strings.HasPrefix(name, start) {
				break
			}
			n--
			if readable {
				list = append(list, name)
			}
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(list))), n >= 0
}

// readableChildren returns up to n children of dir that the caller may read, beginning at a name.
func readableChildren(x handler.Request, dir, from string, n int) (nodes []op.Node) {
	list, _ := ownNames(x, dir, math.MaxInt)
	start, _ := slices.BinarySearch(list, from)
	for _, name := range first(list[start:], n) {
		path := op.Join(dir, name)
		nodes = append(nodes, op.Node{Path: path, Stat: *x.State().Read(&op.Exists{Path: path}, x.Auth()).Stat})
	}
	return nodes
}

// readableRoots returns the tops of the subtrees that the caller may read, by path.
func readableRoots(x handler.Request) (roots []string) {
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
		list, _ := ownNames(x, dir, math.MaxInt)
		for _, name := range list {
			roots = append(roots, op.Join(dir, name))
		}
	}

	slices.Sort(roots)
	return slices.Compact(roots)
}
