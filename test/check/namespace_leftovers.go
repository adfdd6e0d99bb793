package check

import (
	"encoding/json"
	"regexp"
	"time"

	"github.com/coord-kv/coord/op"
)

// The rules of state version 8 for what recipes leave behind: implicit directories, and the records
// of past holders.

const week = 7 * 24 * time.Hour

var (
	recipesDir = regexp.MustCompile(`^/history$|^(/history|/waiting)?/(locks|elections|fences|queues|` +
		`barriers|double-barriers|latches|counters|groups|once|services|config)$`)
	recordPath      = regexp.MustCompile(`^/history(.*)/t-\d{10}$`)
	participantPath = regexp.MustCompile(`^/(once|double-barriers)/|/at-least$|(lock-|latch-|__(WRIT|READ|r?lock)__|-slot\d+-)\d{10}(\.waits)?$`)
	overridePath    = regexp.MustCompile(`^/history/services/[^/]+/[^/]+$`)
	jobPath         = regexp.MustCompile(`^/once/[^/]+$`)
	readyPath       = regexp.MustCompile(`^/double-barriers/[^/]+/ready$`)
	membersPath     = regexp.MustCompile(`^/double-barriers/[^/]+/members$`)
)

func (n *Namespace) mayBeRecipe(session op.SessionID, x *op.Create) bool {
	return n.stateVersion >= 8 && len(x.ACL) == 0 && (session == 0 || !n.sessions[session].zooKeeper)
}

// byRecipe reports whether x has the form of a recipe's request.
func (n *Namespace) byRecipe(session op.SessionID, x *op.Create) bool {
	path := x.Path
	if x.Sequence {
		path += "0000000000"
	}

	switch {
	case !n.mayBeRecipe(session, x):
		return false
	case n.createsImplicit(session, x):
		return true
	case !x.Parents:
		return x.Kind != op.Persistent && participantPath.MatchString(path)
	case x.Kind == op.Persistent:
		return x.Replace && overridePath.MatchString(path)
	case x.Kind == op.Ephemeral:
		return membersPath.MatchString(op.Parent(path))
	case x.Kind == op.TTL:
		return x.TTL == week && recordPath.MatchString(path)
	}
	ofHistory := n.before != nil && x.Replace && len(x.Data) == 0 && op.Within(path, "/history")
	return ofHistory || n.nodes["/history"+path].mzxid == n.zxid
}

func (n *Namespace) createsImplicit(session op.SessionID, x *op.Create) bool {
	switch {
	case !n.mayBeRecipe(session, x), session == 0, n.before == nil, x.Kind != op.Persistent, x.Sequence:
		return false
	case readyPath.MatchString(x.Path):
		return n.inUse(x.Path)
	}
	return jobPath.MatchString(x.Path) && x.Parents && x.Replace && len(x.Data) == 0
}

func (n *Namespace) makePersistent(path string) {
	for ; n.nodes[path].implicit; path = op.Parent(path) {
		at := n.nodes[path]
		at.kind, at.implicit = op.Persistent, false
		n.put(path, at)
	}
}

// keepFenced follows a transaction whose last operation has found its node.
func (n *Namespace) keepFenced(before []op.Op, last op.Op) {
	fenced := n.stateVersion >= 9 && len(before) > 0
	for _, o := range before {
		fenced = fenced && (o.Verb() == op.VerbHolder || o.Verb() == op.VerbTerm)
	}

	if x, ok := last.(*op.Create); ok && fenced && x.Kind == op.Persistent && !x.Sequence {
		n.makePersistent(x.Path)
	}
}

func (n *Namespace) isLeftover(path string) bool {
	at := n.nodes[path]
	isRecord := at.kind == op.TTL && at.ttl == week && recordPath.MatchString(path)
	return n.stateVersion >= 8 && (at.implicit || isRecord)
}

// inUse reports whether a recipe still needs a leftover.
func (n *Namespace) inUse(path string) bool {
	switch dir := op.Parent(path); {
	case readyPath.MatchString(path):
		return len(n.nodes[dir+"/members"].children) > 0
	case membersPath.MatchString(path):
		return !n.missing(dir + "/ready")
	}

	var record struct {
		Session op.SessionID
		Ended   string
	}
	lock := recordPath.FindStringSubmatch(path)
	if lock == nil || json.Unmarshal(n.nodes[path].data, &record) != nil || record.Ended != "" {
		return false
	}
	return n.sessions[record.Session] != nil && n.ownsBelow(record.Session, lock[1])
}

func (n *Namespace) ownsBelow(session op.SessionID, dir string) bool {
	for _, name := range n.nodes[dir].children {
		if path := op.Join(dir, name); n.nodes[path].owner == session || n.ownsBelow(session, path) {
			return true
		}
	}
	return false
}
