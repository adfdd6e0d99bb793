package differential

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/op"
)

// This file has all differences that the comparison accepts. Besides, the tests stay within coord's limits, write no quota nodes,
// and don't keep containers and TTL nodes until they are due.

// blur removes what may differ from the responses to a batch.
func (p *pair) blur(s *side, replies []reply) {
	for i := range replies {
		r := &replies[i]
		p.blur(s, r.Results)

		// Session ids, times and absolute zxids.
		r.Session, r.Stat.EphemeralOwner = cmp.Or(s.sessions[r.Session], r.Session), cmp.Or(s.sessions[r.Stat.EphemeralOwner], r.Stat.EphemeralOwner)
		for _, at := range []*op.Time{&r.Stat.Ctime, &r.Stat.Mtime} {
			if isRecent(*at) {
				*at = 1
			}
		}
		for _, zxid := range []*op.Zxid{&r.Zxid, &r.Stat.Czxid, &r.Stat.Mzxid, &r.Stat.Pzxid} {
			*zxid = s.zxids.of(*zxid)
		}

		// ZooKeeper has hash sets for children, ephemerals and identities. An entry with the scheme auth expands to the last.
		slices.Sort(r.Names)
		sortRuns(r.ACL, func(a, b entry) bool { return a.Scheme == b.Scheme && a.Perms == b.Perms }, func(e entry) string { return e.ID })
		r.ACL = slices.Compact(r.ACL)

		// The version of /zookeeper/config is -1 in coord and in an ensemble, but 0 in a standalone ZooKeeper.
		if r.Stat.Aversion == -1 && r.Stat.Version == -1 {
			r.Stat.Version = 0
		}

		// 3.8 has no zxid in a notification. decode has checked coord's against the responses around it.
		if p.before39 && r.Kind == notification {
			r.Zxid = 0
		}
	}

	// The ephemerals of a session that ends are a hash set too.
	if p.sessionEnds {
		sortRuns(replies, func(a, b reply) bool { return a.Kind == notification && b.Kind == notification }, reply.String)
	}

	// A ping reads nothing, so its response needn't wait for notifications, and its zxid says nothing. It keeps its place among the
	// other replies.
	for i := range replies {
		if replies[i].Xid == jute.XidPing {
			replies[i].Zxid = 0
		}
	}
	unasked := func(r reply) bool { return r.Xid == jute.XidPing || r.Kind == notification }
	sortRuns(replies, func(a, b reply) bool { return unasked(a) && unasked(b) }, func(r reply) string { return r.Kind })
}

func isRecent(at op.Time) bool { return time.Since(time.UnixMilli(int64(at))).Abs() < 24*time.Hour }

// sortRuns sorts each run of neighbours that belong together.
func sortRuns[T any](list []T, together func(a, b T) bool, key func(T) string) {
	for len(list) > 0 {
		n := 1
		for n < len(list) && together(list[0], list[n]) {
			n++
		}
		slices.SortStableFunc(list[:n], func(a, b T) int { return strings.Compare(key(a), key(b)) })
		list = list[n:]
	}
}

// avoids reports whether a request isn't sent.
func (p *pair) avoids(client int, r request) bool {
	switch {
	case r.Op == jute.OpCreateTTL && r.TTL < 0 && !hasTTL(r): // ZooKeeper's process ends
	case r.Op == jute.OpSync && strings.ContainsFunc(r.Path, func(c rune) bool { return c >= 0xfffd }): // it garbles the echo
	case slices.ContainsFunc(r.Ops, func(r request) bool { return r.Path == null || (isCreate(r) && r.ACL == nil) }): // it takes no zxid
	case r.Op == jute.OpGetAllChildrenNumber && r.Path == "": // it counts the root too
	case r.Op == jute.OpDeleteContainer: // for its servers only; coord answers as to an unknown opcode
	case anywhere(r, hasOddDigest): // coord refuses these
	default:
		return p.before39 && p.changedIn39(client, r)
	}
	return true
}

// hasOddDigest reports whether an ACL has a digest without a user's name, or with a colon at its end.
func hasOddDigest(r request) bool {
	return slices.ContainsFunc(r.ACL, func(e entry) bool { return e.ID == ":x" || e.ID == "a:b:" })
}

// changedIn39 reports whether ZooKeeper 3.8 answers a request otherwise than 3.9, which coord follows.
func (p *pair) changedIn39(client int, r request) bool {
	switch r.Op {
	case jute.OpCheck: // outside of a multi
		return true
	case jute.OpCheckWatches: // 3.8 also finds the watches of other connections
		return !p.onlyWatcher
	case jute.OpExists: // 3.8 ignores the ACL
		if p.guarded {
			return true
		}
	case jute.OpRemoveWatches: // 3.8 has no types for persistent watches, and removes half of one as a data or child watch
		return r.Number == 4 || r.Number == 5 || (r.Number != anyWatch && p.modes[client][r.Path] > oneShot)
	case jute.OpMulti, jute.OpMultiRead:
		return slices.ContainsFunc(r.Ops, func(r request) bool {
			return r.Op == jute.OpCreate2 || (isCreate(r) && !modeFits(r))
		})
	}
	return !p.claimModes(client, r)
}

type watchMode int

const (
	oneShot watchMode = iota + 1
	persistent
	recursive
)

// claimModes reports whether a connection still has one mode of watches for each path after a request. In 3.8, a watch replaces
// one of another mode.
func (p *pair) claimModes(client int, r request) bool {
	claim := func(path string, mode watchMode) bool {
		p.modes[client][path] = cmp.Or(p.modes[client][path], mode)
		return p.modes[client][path] == mode
	}
	for kind, paths := range r.Watches {
		for _, path := range paths {
			if !claim(path, max(oneShot, watchMode(kind-1))) {
				return false
			}
		}
	}
	if r.Op == jute.OpAddWatch {
		return claim(r.Path, persistent+watchMode(r.Number))
	}
	return !r.Watch || claim(r.Path, oneShot)
}

// endsBatch reports whether the next request waits for the response to r. ZooKeeper checks a request against its own prediction of
// what the pending ones will do. That is wrong for these requests, so the result would depend on chance.
func endsBatch(r request) bool {
	return r.Op == jute.OpSetACL || anywhere(r, func(r request) bool { return isCreate(r) && !modeFits(r) })
}

// anywhere reports whether f holds for a request, or for one of its operations.
func anywhere(r request, f func(request) bool) bool { return f(r) || slices.ContainsFunc(r.Ops, f) }

func isCreate(r request) bool {
	return r.Op == jute.OpCreate || r.Op == jute.OpCreate2 || r.Op == jute.OpCreateContainer || r.Op == jute.OpCreateTTL
}

func hasTTL(r request) bool {
	return r.Number == int32(jute.PersistentWithTTL) || r.Number == int32(jute.PersistentSequentialWithTTL)
}

// modeFits reports whether a create has a mode for which clients use its opcode.
func modeFits(r request) bool {
	switch r.Op {
	case jute.OpCreateContainer:
		return r.Number == int32(jute.Container)
	case jute.OpCreateTTL:
		return hasTTL(r)
	}
	return r.Number >= 0 && r.Number < int32(jute.Container)
}
