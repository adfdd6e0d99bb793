package treefile

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/coord-kv/coord/internal/schema/queuenode"
	"github.com/coord-kv/coord/internal/schema/recipenode"
	"github.com/coord-kv/coord/op"
)

// recipeKind describes the recipes in one directory.
type recipeKind struct{ what, instead string }

const withoutLocks = "a smaller subtree, or a file without the nodes of locks and elections; " +
	"your own data in them needs coord import --force"

const withoutGrants = "a smaller subtree, or a file without that node and no pruning; " +
	"coord import --force can let a second holder begin"

// recipes has the directories of the recipes whose persistent nodes must agree with each other, or must never go back.
var recipes = map[string]recipeKind{
	"/config":             {"configuration", "coord config set APP -f FILE, or coord config rollback"},
	queuenode.Dir:         {"queue", "coord queues push, limits or rm"},
	"/locks":              {"lock", withoutLocks},
	"/elections":          {"election", withoutLocks},
	"/counters":           {"counter", "coord counters set or rm"},
	"/latches":            {"latch", "coord latches set, count or rm"},
	recipenode.DoublesDir: {"double barrier", "coord barrier"},
	recipenode.OnceDir:    {"job", "coord once"},
	recipenode.ShardsDir:  {"set of shards", "coord shards run or rm"},
	"/fences":             {"fence register", "POST /v1/fence/NAME"},
}

// recipe is the recipe that a path belongs to, if IsRecipe agrees.
type recipe struct {
	recipeKind
	node string // such as /queues/jobs
}

func recipeOf(path string) (r recipe, ok bool) {
	names := strings.SplitN(strings.TrimPrefix(path, "/history"), "/", 4) // the history of /locks/a is /history/locks/a
	if len(names) < 3 || names[0] != "" {
		return r, false
	}
	r.recipeKind, ok = recipes["/"+names[1]]
	r.node = op.Join("/"+names[1], names[2])
	return r, ok && (r.hasHolders() || !strings.HasPrefix(path, "/history/"))
}

func (r recipe) hasHolders() bool   { return r.in("/locks") || r.in("/elections") }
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
// it can be copied. Any other error is that of read.
func (p *Plan) CheckRecipes(read func(op.Op) (*op.Result, error)) error {
	current := func(path string) ([]op.Node, error) {
		claims := strings.HasSuffix(path, queuenode.Claims) // unreadable ones may have received items
		if n := p.have[path]; n != nil && (claims || !n.Unreadable()) {
			return []op.Node{n.Node}, nil
		}
		if op.Within(path, p.root) {
			return nil, nil
		}

		switch res, err := read(&op.Get{Path: path}); {
		case err == nil:
			return []op.Node{{Path: path, Data: res.Data, Stat: *res.Stat}}, nil
		case claims && errors.Is(err, &op.Error{Code: op.Denied}):
			return []op.Node{{Path: path}}, nil
		case errors.Is(err, &op.Error{Code: op.NoNode}), errors.Is(err, &op.Error{Code: op.Denied}):
			return nil, nil
		default:
			return nil, err
		}
	}

	plain := map[string]bool{}
	for _, c := range p.Changes {
		r, ok := recipeOf(c.Path)
		if !ok || c.onlySettings() {
			continue
		}
		bypass := &RecipeError{c.Path, r.String(), r.instead}
		// A delay finds its item by their common czxid, so in a copy it would delay all items.
		if r.in(queuenode.Dir) && c.Old == nil && c.New.Stat.Kind == op.TTL &&
			strings.HasPrefix(c.Path, r.node+queuenode.Claims+"/"+queuenode.PushDelay) {
			bypass.Instead = "a file from coord export --for-restore, because this one doesn't say which items are delayed"
			return bypass
		}
		if plain[r.node] || (c.Old == nil && !r.hasHolders() && c.Path == r.node) {
			plain[r.node] = true
			continue
		}
		switch marked, err := IsRecipe(r.node, current); {
		case err != nil:
			return err
		case marked:
			return bypass
		}
		plain[r.node] = true
	}
	return p.checkGrants(read)
}

// checkGrants is CheckRecipes for the timers and terms of locks and elections at any path.
func (p *Plan) checkGrants(read func(op.Op) (*op.Result, error)) error {
	mayElect := map[string]bool{} // saves a read for each other directory
	for path, n := range p.have {
		if n.foreign() || n.Unreadable() {
			mayElect[op.Parent(path)] = true
		}
	}

	for _, c := range p.Changes {
		switch {
		case c.Old == nil || c.onlySettings():
		case isTimer(c.Old.Node):
			return &RecipeError{c.Path, fmt.Sprintf("the lock or election %.200s", op.Parent(c.Path)), withoutGrants}
		case mayElect[c.Path]: // a term that begins later changes the mzxid, so the write fails
			if _, err := read(&op.Term{Dir: c.Path, Token: c.Old.Stat.Mzxid}); !errors.Is(err, &op.Error{Code: op.StaleToken}) {
				return cmp.Or[error](err, &RecipeError{c.Path, "an election with a leader", withoutGrants})
			}
		}
	}
	return nil
}

func (c *Change) onlySettings() bool { return c.Old != nil && c.New != nil && !c.ChangesData() }
