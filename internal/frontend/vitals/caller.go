package vitals

import (
	"slices"
	"strings"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/health"
	"github.com/coord-kv/coord/internal/limits"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/op"
)

const (
	maxExamined  = 100_000 // nodes, for each search
	nodeBytes    = 256     // approximate memory of a node without data
	maxBusyLocks = 10
)

// caller reads the vitals that contain names, with the rights of a client.
type caller struct {
	view *fsm.View
	auth []op.Identity
}

func (c caller) administers() bool { return c.view.Access().Administers(c.auth) }

// maySee reports whether the caller could find the path by listing the tree. Only administrators see the path of a missing
// node, because its ACL is unknown.
func (c caller) maySee(path string) bool {
	for ; ; path = op.Parent(path) {
		if err := c.view.Read(&op.Get{Path: path}, c.auth).Err; err != nil && (err.Code != op.NoNode || !c.administers()) {
			return false
		}
		if path == op.Root {
			return true
		}
	}
}

func (c caller) hotPaths(all []health.HotPath) []health.HotPath {
	for i := range all {
		if !c.maySee(all[i].Path) {
			all[i].Path = ""
		}
		if !c.administers() {
			all[i].Clients = nil
		}
	}
	return all
}

func (c caller) busyWriters(all []health.BusyWriter) (shown []health.BusyWriter) {
	for _, w := range all {
		if name, ok := strings.CutPrefix(w.Client, "user:"); ok {
			account, exists := c.view.Access().Account(name)
			if !exists { // if its client goes on, that counts by its address
				continue
			}
			w.Limit = int64(account.Rate)
		}

		if !c.administers() {
			return []health.BusyWriter{{Rate: w.Rate}}
		}
		shown = append(shown, w)
	}
	return shown
}

func (c caller) retryUse() limits.RetryUse {
	use := c.view.RetryUse()
	if !c.administers() {
		for _, u := range []*limits.ClientUse{&use.Keys, &use.Bytes, &use.Rate} {
			u.Client, u.Session = "", 0
		}
	}
	return use
}

func (c caller) busyLocks() (all []health.BusyLock) {
	names, _ := c.view.Names(recipe.LocksDir, "", []op.Identity{op.Super}) // is never denied
	examined := 0
	for name := range names {
		dir := op.Join(recipe.LocksDir, name)
		if l := (health.BusyLock{Waiters: c.view.Line(dir).Waiting}); l.Waiters > 0 {
			if c.maySee(dir) {
				l.Name = name
			}
			all = append(all, l)
		}
		examined++
		if examined == maxExamined {
			break
		}
	}
	slices.SortStableFunc(all, func(a, b health.BusyLock) int { return b.Waiters - a.Waiters })
	return all[:min(len(all), maxBusyLocks)]
}

// largest returns the deepest subtree below the root that has more than half of the data, or "".
func (c caller) largest() (path string) {
	if kind := c.view.Largest(c.auth).Kind; kind == limits.Responses || kind == limits.Sessions {
		return ""
	}

	size := func(path string) int64 {
		u, _ := c.view.Usage(path)
		return u.Bytes + u.Nodes*nodeBytes
	}
	half, examined := size(op.Root)/2, 0
	for dir := op.Root; ; dir = path {
		names, err := c.view.Names(dir, "", c.auth)
		if err != nil {
			return path
		}
		for name, visible := range names {
			examined++
			if examined > maxExamined {
				return path
			}
			if child := op.Join(dir, name); visible && size(child) > half {
				path = child
				break
			}
		}
		if path == "" || path == dir {
			return path
		}
	}
}

func (c caller) tokens() (all []health.TokenExpiry, hidden bool) {
	if !c.administers() {
		return nil, c.view.Access().HasAccounts()
	}
	for a := range c.view.Access().Accounts() {
		for _, t := range a.Tokens {
			if t.Expires != 0 {
				successor := slices.ContainsFunc(a.Tokens, func(other op.Token) bool { return other.ValidAt(t.Expires) })
				all = append(all, health.TokenExpiry{Account: a.Name, Name: t.Name, Expires: t.Expires, Added: a.Issued(t.Hash), Successor: successor})
			}
		}
	}
	return all, false
}
