package watch

import (
	"iter"
	"slices"
	"strings"
	"sync"

	"github.com/coord-kv/coord/op"
)

// A stream skips the events that its caller may not read. This file ends a stream whose reader would otherwise rely on
// an incomplete copy. It decides by what the caller could also find out with reads: its own rights, and whether a node
// exists. A hidden change of data never ends a stream, because the end would reveal it.

// Rules decide by its path who may get an event, in addition to the event's ACL. *fsm.Access implements them.
type Rules interface {
	Allows(path string, auth []op.Identity, perm op.Perm) bool
	Administers(auth []op.Identity) bool
}

// listedRules are comparable Rules that can list the paths at which the rights may differ from those at the parent.
type listedRules interface {
	Rules
	Boundaries() []string
}

// ruleSet is one version of the rules.
type ruleSet struct {
	Rules                      // nil if all events may be delivered
	boundaries func() []string // sorted by the first reader that needs them; nil unless the rules are listedRules
}

// SetRules sets the rules for all events that streams take from now on, old ones included. Call it with the rules after a
// batch before publishing its events: then no event that follows a revocation is delivered.
func (h *History) SetRules(r Rules) {
	listed, ok := r.(listedRules)
	if ok && h.rules.Load().Rules == r {
		return
	}
	set := &ruleSet{Rules: r}
	if ok {
		set.boundaries = sync.OnceValue(func() []string { return slices.Sorted(slices.Values(listed.Boundaries())) })
	}
	h.rules.Store(set)
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, at := range h.index.paths {
		for _, l := range at.lists {
			for _, s := range l.streams {
				s.signal() // its reader compares the rules, so that the publisher needn't
			}
		}
	}
}

func (r *ruleSet) reads(path string, f *Filter) bool {
	return r.Rules == nil || r.Allows(path, f.Auth, op.Read)
}

func (r *ruleSet) administers(f *Filter) bool { return r.Rules != nil && r.Administers(f.Auth) }

// regions yields the filter's path, and the boundaries below it that the filter covers.
func (r *ruleSet) regions(f *Filter) iter.Seq[string] {
	return func(yield func(string) bool) {
		if !yield(f.Path) || f.Scope == Exact || r.boundaries == nil {
			return
		}
		all, prefix := r.boundaries(), strings.TrimSuffix(f.Path, "/")+"/"
		i, _ := slices.BinarySearch(all, prefix)
		for _, path := range all[i:] {
			if !strings.HasPrefix(path, prefix) || (f.covers(path) && !yield(path)) {
				return
			}
		}
	}
}

// hides reports whether the rules hide everything that the filter covers.
func (r *ruleSet) hides(f *Filter) bool {
	for path := range r.regions(f) {
		if r.reads(path, f) {
			return false
		}
	}
	return f.Scope == Exact || r.boundaries != nil
}

// revealsMore reports whether the caller may read a covered node that the rules before have hidden.
func (r *ruleSet) revealsMore(before *ruleSet, f *Filter) bool {
	for _, set := range [...]*ruleSet{before, r} {
		for path := range set.regions(f) {
			if r.reads(path, f) && !before.reads(path, f) {
				return true
			}
		}
	}
	return r.administers(f) && !before.administers(f)
}

// review switches the stream, which is at pos, to the newest rules, or returns the error that ends it.
func (s *Stream) review(pos op.Zxid) error {
	f := &s.filter
	before := s.rules
	now := s.h.rules.Load()
	switch {
	case now == before:
	case f.awaitsDeletion() && !now.reads(f.Path, f):
	case now.hides(f), before.reads(f.Path, f) && !now.reads(f.Path, f):
		return &op.Error{Code: op.Denied, Path: f.Path, Detail: "the rules no longer let the caller read " + f.Path}
	case now.revealsMore(before, f), f.Types == Copy && before.revealsMore(now, f):
		return rightsChanged(pos)
	}
	s.rules = now
	return nil
}

// awaitsDeletion reports whether the filter selects only the deletion of one node, as that of a lock's holder does. Such
// a stream outlasts a missing right, and ends only if the node is deleted meanwhile. Otherwise the holder would give its
// lock up without the right to release it, and the lock would stay taken for as long as the session lives.
func (f *Filter) awaitsDeletion() bool { return f.Scope == Exact && f.Types == TypesOf(op.Deleted) }

func rightsChanged(at op.Zxid) error {
	return &op.Error{Code: op.HistoryGone, Oldest: at, Detail: "the caller's rights have changed, so the watch may have missed changes"}
}

// misses reports whether an event that doesn't match must end the stream. That concerns only filters without
// acl_changed, because that event tells the others when an ACL hides or reveals a node. The ACL of a recipe hides its
// nodes without such an event, so a filter of one node also ends if that node comes or goes unseen.
func (f *Filter) misses(ev *op.Event, r *ruleSet) bool {
	if f.awaitsDeletion() && ev.Type == op.Deleted && f.covers(ev.Path) {
		return true
	}
	existence := f.Scope == Exact && (ev.Type == op.Created || ev.Type == op.Deleted) && f.Types.has(ev.Type)
	if f.Types.has(op.ACLChanged) || (!existence && ev.OldACL == nil) || !f.covers(ev.Path) || !r.reads(ev.Path, f) || r.administers(f) {
		return false
	}
	return existence || f.permits(ev.ACL) != f.permits(ev.OldACL)
}
