package audit

import (
	"log/slog"
	"strings"

	"github.com/coord-kv/coord/op"
)

// Limits for the lines of routine records in a window.
const (
	maxSimilar   = 10
	maxPerCaller = 100
	maxRoutine   = 1000
)

// similarity is what similar records have in common. It has the detail and the place in the tree,
// so that an application's steady writes hide neither a new ACL, nor a node in another place.
type similarity struct {
	caller, token, op, detail string
	top                       string // first name in the path
	depth                     int
}

// group counts similar records.
type group struct {
	similarity
	lines, omitted int
	path           string // of the smallest subtree that has all omitted records
}

// routine limits the routine records of one window. Its zero value is ready to use.
type routine struct {
	groups   map[similarity]*group
	omitting []*group // in the order of their first omitted record
	byCaller map[string]int
	lines    int
}

// count counts a record, and reports whether it gets a line.
func (t *routine) count(r Record) bool {
	if t.groups == nil {
		t.groups, t.byCaller = map[similarity]*group{}, map[string]int{}
	}

	if op.CheckPath(r.Path) != nil { // possible if the outcome is unknown
		r.Path = op.Root
	}
	top, _, _ := strings.Cut(strings.TrimPrefix(r.Path, "/"), "/")
	key := similarity{cut(r.Caller), r.Token, r.Op, r.Detail, top, strings.Count(r.Path, "/")}
	room := t.lines < maxRoutine && t.byCaller[key.caller] < maxPerCaller
	// Without room for a line, a record joins a wider group. That bounds the number of groups.
	switch {
	case room || t.groups[key] != nil:
	case t.byCaller[key.caller] > 0:
		key = similarity{caller: key.caller, op: key.op}
	default:
		key = similarity{caller: others, op: key.op}
	}
	g := t.groups[key]
	if g == nil {
		g = &group{similarity: key}
		t.groups[key] = g
	}

	if room && g.lines < maxSimilar {
		g.lines++
		t.byCaller[key.caller]++
		t.lines++
		return true
	}

	if g.omitted == 0 {
		g.path, t.omitting = r.Path, append(t.omitting, g)
	}
	g.omitted++
	for g.path != op.Root && !op.Within(r.Path, g.path) {
		g.path = op.Parent(g.path)
	}
	return false
}

// summary returns the line that stands for the omitted records.
func (g *group) summary() []slog.Attr {
	return []slog.Attr{
		slog.String("caller", g.caller), slog.String("token", g.token), slog.String("op", "omitted"),
		slog.String("path", g.path), slog.String("detail", strings.TrimSpace(g.op+" "+g.detail)),
		slog.Int("count", g.omitted),
	}
}
