package treefile

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/protocol/queuenode"
	"github.com/coord-kv/coord/op"
)

// recipeKind describes the recipes in one directory.
type recipeKind struct{ what, mark, instead string }

const withoutLocks = "a smaller subtree, or a file without the nodes of locks and elections"

// recipes has the directories of the recipes whose persistent nodes must agree with each other, or must never go back. Other
// programs keep plain nodes at such paths, like Kafka below /config, so a recipe's node counts only if its mark exists too.
var recipes = map[string]recipeKind{
	"config":          {"configuration", "%s/.history", "coord config set APP -f FILE, or coord config rollback"},
	"queues":          {"queue", "%s/items", "coord queues push, limits or rm"},
	"locks":           {"lock", "/history%s", withoutLocks},
	"elections":       {"election", "/history%s", withoutLocks},
	"counters":        {"counter", "%s", "coord counters set or rm"},
	"latches":         {"latch", "%s", "coord latches set, count or rm"},
	"double-barriers": {"double barrier", "%s", "coord barrier"},
	"once":            {"job", "%s", "coord once"},
	"fences":          {"fence register", "%s", "POST /v1/fence/NAME"},
}

// recipe is the recipe that a path belongs to, if its mark exists.
type recipe struct {
	recipeKind
	node string // such as /queues/jobs
}

func recipeOf(path string) (r recipe, ok bool) {
	names := strings.SplitN(strings.TrimPrefix(path, "/history"), "/", 4) // the history of /locks/a is /history/locks/a
	if len(names) < 3 || names[0] != "" {
		return r, false
	}
	r.recipeKind, ok = recipes[names[1]]
	r.node = op.Join("/"+names[1], names[2])
	return r, ok && (r.hasHolders() || !strings.HasPrefix(path, "/history/"))
}

func (r recipe) hasHolders() bool   { return strings.HasPrefix(r.mark, "/history") }
func (r recipe) markPath() string   { return fmt.Sprintf(r.mark, r.node) }
func (r recipe) in(dir string) bool { return op.Parent(r.node) == dir }
func (r recipe) String() string     { return fmt.Sprintf("the %s %.200s", r.what, op.Base(r.node)) }

// RecipeError means that a plan would bypass a recipe.
type RecipeError struct {
	Path    string // of the first such change
	Recipe  string // such as "the queue jobs"
	Instead string // the commands of the recipe
}

func (e *RecipeError) Error() string { return fmt.Sprintf("%.200s belongs to %s", e.Path, e.Recipe) }

// CheckRecipes returns a *RecipeError if the plan changes more than the settings of a recipe that exists. An older copy of its
// nodes would make a version count twice, bring back acknowledged items, or lower a token. A plan may create a whole recipe, so that
// it can be copied, and may bring back what a deletion has taken. Any other error is that of exists, which reports whether there is
// a node.
func (p *Plan) CheckRecipes(exists func(path string) (bool, error)) error {
	plain := map[string]bool{}
	for _, c := range p.Changes {
		r, ok := recipeOf(c.Path)
		if !ok || p.mode == BringBack || c.onlySettings() || (p.undoes && c.raisesToken()) {
			continue
		}
		bypass := &RecipeError{c.Path, r.String(), r.instead}
		// A delay finds its item by their common czxid, so in a copy it would delay all items.
		if r.in(queuenode.Dir) && c.Old == nil && strings.HasPrefix(c.Path, r.node+queuenode.Claims+"/"+queuenode.PushDelay) {
			bypass.Instead = "a file from coord export --for-restore, because this one doesn't say which items are delayed"
			return bypass
		}
		if plain[r.node] || (c.Old == nil && op.Within(r.markPath(), c.Path) && c.Path == r.node) {
			plain[r.node] = true
			continue
		}
		switch marked, err := exists(r.markPath()); {
		case err != nil:
			return err
		case marked:
			return bypass
		}
		plain[r.node] = true
	}
	return nil
}

func (c *Change) onlySettings() bool { return c.Old != nil && c.New != nil && !c.changesData() }

// FenceToken returns the token of a fence register, or 0 for any other node.
func FenceToken(path string, data []byte) uint64 {
	if op.Parent(path) != "/fences" {
		return 0
	}
	token, err := strconv.ParseUint(string(data), 10, 63)
	if err != nil {
		return 0
	}
	return token
}

// raisesToken reports whether a change gives a higher token to a fence register that exists.
func (c *Change) raisesToken() bool {
	if c.Old == nil || c.New == nil {
		return false
	}
	now := FenceToken(c.Path, c.Old.Data)
	return now > 0 && FenceToken(c.Path, c.New.Data) > now
}

// counterNote describes a counter that keeps its new value. It returns "" for any other node.
func counterNote(c *Change) string {
	now, err1 := strconv.ParseInt(string(c.Old.Data), 10, 64)
	was, err2 := strconv.ParseInt(string(c.New.Data), 10, 64)
	if op.Parent(c.Path) != "/counters" || err1 != nil || err2 != nil {
		return ""
	}
	return fmt.Sprintf("the counter %s was created again, and stays at %d; it was %d", op.Base(c.Path), now, was)
}

// LeaveRecipes takes out of the plan of an undo what must stay as it is. The error is that of exists.
//
//   - Locks and elections. Their nodes describe who holds them now, and only an ACL or quota on their own node is worth restoring.
//   - Fence registers that exist, unless their tokens rise: those must never go down.
//   - With BringBack, a recipe that was created again, because its old and new nodes don't fit together. The items
//     of a queue do. A configuration takes no part of its nodes back either, because its values would change without a version.
func (p *Plan) LeaveRecipes(exists func(path string) (bool, error)) error {
	p.undoes = true
	created := map[string]bool{}
	for _, c := range p.Changes {
		created[c.Path] = c.Old == nil
	}
	stays := map[string]bool{} // by the node of the recipe
	var left []string
	for _, c := range p.Changes {
		r, ok := recipeOf(c.Path)
		if _, known := stays[r.node]; !ok || known || c.raisesToken() {
			continue
		}
		conflicts := p.mode == BringBack && (r.in("/config") || (p.again[r.node] && !r.in(queuenode.Dir)))
		stays[r.node] = r.hasHolders() && created[r.markPath()]
		if !stays[r.node] && (conflicts || r.hasHolders() || r.in("/fences")) {
			var err error
			if stays[r.node], err = exists(r.markPath()); err != nil {
				return err
			}
		}
		switch {
		case !stays[r.node]:
		case r.hasHolders() || r.in("/fences"):
			left = append(left, r.String())
		case !p.again[r.node]:
			p.Notes = append(p.Notes, fmt.Sprintf("%s exists, and changes only by new versions; use %s", r, r.instead))
		default:
			p.Notes = append(p.Notes, fmt.Sprintf("%s was created again, and stays as it is; use %s", r, r.instead))
		}
	}
	if len(left) > 0 {
		p.Notes = append(p.Notes, "these stay as they are: "+some(left))
	}
	p.drop(func(c *Change) bool {
		r, ok := recipeOf(c.Path)
		if !ok || !stays[r.node] || (c.Path == r.node && c.protects()) {
			return false
		}
		if p.mode == BringBack && c.Old == nil && !r.hasHolders() {
			p.lost[c.Path] = true
		}
		return true
	})
	p.warnOfRestarts()
	return nil
}

// protects reports whether a change restores an ACL or a quota, and changes no data.
func (c *Change) protects() bool {
	if c.Old == nil {
		return c.New.ownACL() != nil || c.New.Quota != op.Quota{}
	}
	return c.onlySettings() && (c.changesACL() || c.Old.Quota != c.New.Quota)
}

// drop takes changes out of the plan, and the deletions of the parents that they need.
func (p *Plan) drop(unwanted func(*Change) bool) {
	needed := map[string]bool{}
	p.Changes = slices.DeleteFunc(p.Changes, func(c Change) bool { // deletions have their children first
		if !unwanted(&c) && (c.New != nil || !needed[c.Path]) {
			return false
		}
		if c.New == nil {
			needed[op.Parent(c.Path)] = true
		}
		return true
	})
}

// renameItems gives another id to each item of the file whose id a new item has: the next push creates a deleted queue again, and its
// ids then begin at 0. The old id gets one more digit. So no push can take it, the item keeps its place, and a repeated undo finds it.
func (p *Plan) renameItems(have map[string]*Node, want map[string]*entry) {
	renamed := 0
	for _, path := range slices.Backward(slices.Sorted(maps.Keys(want))) {
		queue, dir, id := queuenode.Split(path)
		if dir != queuenode.Items || !queuenode.IsItem(id) {
			continue
		}
		zeros := ""
		for n := have[path]; n != nil && !bytes.Equal(n.Data, want[path].data); n = have[path+zeros] {
			zeros += "0"
			for want[path+zeros] != nil { // an earlier undo has given that id to another item of the file
				zeros += "0"
			}
		}
		if zeros == "" {
			continue
		}
		if have[path+zeros] == nil {
			renamed++
		}
		for _, dir := range []string{queuenode.Items, queuenode.Claims, "/attempts"} {
			if old := queue + dir + "/" + id; want[old] != nil {
				want[old+zeros] = want[old]
				delete(want, old)
			}
		}
	}
	if renamed > 0 {
		p.Notes = append(p.Notes, "newer items have the ids of "+phrase.Plural(renamed, "old item")+"; each of those gets a 0 at the end of its id")
	}
}
