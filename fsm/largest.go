package fsm

import (
	"strings"

	"github.com/coord-kv/coord/internal/base/lazy"
	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/limits"
	"github.com/coord-kv/coord/internal/schema/queuenode"
	"github.com/coord-kv/coord/internal/schema/rulekey"
	"github.com/coord-kv/coord/op"
)

// What takes the room, for the text of a refusal. No decision depends on it.

// Largest returns what takes most of the state's memory. It names only nodes that the caller may see.
func (v *View) Largest(auth []op.Identity) limits.Use {
	s := v.State.(*state)
	sessions := sessionBytes*int64(s.sessions.Len()) + min(s.textBytes, op.MaxMetadata*int64(s.sessions.Len()))
	responses := s.answerBytes
	if s.keys.Len() == 0 { // the responses to sequence numbers don't expire, but end with their sessions
		sessions, responses = sessions+responses, 0
	}
	switch max(s.nodeMemory, sessions, responses) {
	case sessions:
		return limits.Use{Kind: limits.Sessions, Amount: phrase.Mebibytes(sessions)}
	case responses:
		return limits.Use{Kind: limits.Responses, Amount: phrase.Mebibytes(responses)}
	}
	perNode := (s.nodeMemory - s.dataBytes) / int64(s.nodes.Len()) // on average, because subtrees have no count of their memory
	u, bytes := s.largestIn(op.Root, auth, func(nodes, bytes int64) int64 { return perNode*nodes + bytes })
	u.Amount = phrase.Mebibytes(bytes)
	return u
}

// LargestIn is like Largest for the subtree or prefix of a quota, by the number of nodes or by the
// size of their data.
func (v *View) LargestIn(path string, byNodes bool, auth []op.Identity) limits.Use {
	unit, measure := "byte", func(_, bytes int64) int64 { return bytes }
	if byNodes {
		unit, measure = "node", func(nodes, _ int64) int64 { return nodes }
	}
	s := v.State.(*state)
	largest := s.largestIn
	if _, isPrefix := rulekey.Split(path); isPrefix {
		largest = s.largestRecipe
	}

	u, amount := largest(path, auth, measure)
	u.MayNotKill = u.Kind == limits.Ephemerals && !s.May(op.Root, auth, op.Admin)
	u.Amount = phrase.Plural(int(amount), unit)
	if u.Kind == limits.Nodes {
		u.Kind = s.kindOfNodes(u.Path, auth)
	}
	return u
}

// kindOfNodes refines limits.Nodes for the subtree at path, so that the advice suits the caller.
func (s *state) kindOfNodes(path string, auth []op.Identity) limits.Kind {
	switch n, err := s.node(path, auth, op.Read); {
	case err != nil, path == op.Root: // the root stands for a subtree that can't be named
		return limits.Hidden
	case n.sequence() != nil: // it may be the queue of a ZooKeeper client
		return limits.Nodes
	}
	return limits.Keys
}

// SessionsOf names the client whose share of the sessions a caller uses. name is that of most of its sessions, as far as a sample
// shows and the caller may see them, or "".
func (v *View) SessionsOf(auth []op.Identity) (client, name string) {
	s := v.State.(*state)
	if s.fair() {
		client = clientOf(auth)
	}
	seesAll := !s.access.HasRules() || s.access.Administers(auth)
	names, sampled := map[string]int{}, 0
	for i := 0; i < s.byID.Len(); i += 1 + s.byID.Len()/maxCompared {
		x, _ := s.sessions.Get(s.byID.At(i))
		if x.client != client || x.request.exists() {
			continue
		}
		sampled++
		if seesAll || x.public().OpenedBy(auth) {
			names[x.name]++
		}
	}
	for name, n := range names {
		if n > sampled/2 {
			return client, name
		}
	}
	return client, ""
}

// maxCompared is the number of sessions, or of the children of a node, that are looked at. A client can repeat a refused request very often.
const maxCompared = 200

// plainPath matches the paths that a person can paste into a shell.
var plainPath = lazy.Regexp(`^[\w/.:@=+-]{1,200}$`)

// largestIn descends from path while one child has a large part of the subtree. It ends at a queue or a configuration, which
// have their own ways to make room. The result is the last node on the way whose name the caller may learn.
func (s *state) largestIn(path string, auth []op.Identity, measure func(nodes, bytes int64) int64) (limits.Use, int64) {
	sizeOf := func(path string) int64 {
		u, _ := s.Usage(path)
		return measure(u.Nodes, u.Bytes)
	}
	if !plainPath().MatchString(path) {
		return limits.Use{Path: op.Root}, 0
	}
	var known limits.Use
	var knownSize int64
	for visible := true; ; {
		size := sizeOf(path)
		if u, ok := s.recipeUse(path, size, sizeOf); ok && visible {
			return u, size
		}
		if visible {
			known, knownSize = limits.Use{Path: path}, size
		}
		next, most := "", int64(0)
		ephemeral := false
		compared := 0
		for name := range s.ChildNames(path) {
			child := op.Join(path, name)
			if n := sizeOf(child); n > most {
				next, most = child, n
			}
			ephemeral = ephemeral || s.Owner(child) != 0
			compared++
			if compared == maxCompared {
				break
			}
		}
		// Nobody can delete the root, so a smaller part of it is worth naming.
		large := most > size/2 || (path == op.Root && most > size/8)
		switch {
		case ephemeral && path != op.Root && visible:
			return limits.Use{Kind: limits.Ephemerals, Path: path}, size
		case !large || !plainPath().MatchString(next) || undeletable(next):
			return known, knownSize
		}
		// The caller finds the name in a listing, or in the rule that gives it access.
		listed := visible && s.May(path, auth, op.Read)
		visible = s.May(next, auth, op.Read) && (listed || !s.access.Allows(path, auth, op.Read))
		path = next
	}
}

// maxRecipes is maxCompared for the recipes with a prefix, of which a team can have many.
const maxRecipes = 2000

// largestRecipe is largestIn for the key of a prefix. It names a recipe only if that is the largest
// for certain.
func (s *state) largestRecipe(key string, auth []op.Identity, measure func(nodes, bytes int64) int64) (limits.Use, int64) {
	sizeOf := func(path string) int64 {
		u, _ := s.Usage(path)
		return measure(u.Nodes, u.Bytes)
	}
	prefix, _ := rulekey.Split(key)

	largest, most := "", int64(0)
	unseen, compared := sizeOf(key), 0
	for path := range s.recipesWith(prefix) {
		size := sizeOf(path)
		if size > most {
			largest, most = path, size
		}
		unseen -= size
		compared++
		if most >= unseen || compared == maxRecipes {
			break
		}
	}

	items, _ := s.Usage(largest + queuenode.Items)
	switch u, ok := s.recipeUse(largest, most, sizeOf); {
	case most == 0:
		return limits.Use{Kind: limits.Nothing}, 0
	case most < unseen, !plainPath().MatchString(largest), !s.May(largest, auth, op.Read):
		return limits.Use{Kind: limits.Recipes, Path: op.Parent(prefix)}, 0
	case ok && (u.Kind != limits.Items || items.Nodes > 1): // an empty queue has no backlog
		return u, most
	}
	return limits.Use{Kind: limits.Recipe, Path: largest}, most
}

// recipeUse describes the node at path if that is a queue or a configuration, or a part of a queue.
func (s *state) recipeUse(path string, size int64, sizeOf func(string) int64) (u limits.Use, ok bool) {
	queue, rest := splitQueue(path)
	switch {
	case strings.HasPrefix(rest, queuenode.Failed), queue == path && sizeOf(queue+queuenode.Failed) > size/2:
		return limits.Use{Kind: limits.FailedItems, Path: queue}, true
	case queue != "" && s.mostlyDelayed(queue):
		return limits.Use{Kind: limits.DelayedItems, Path: queue}, true
	case queue != "":
		return limits.Use{Kind: limits.Items, Path: queue}, true
	case op.Parent(path) == "/config":
		return limits.Use{Kind: limits.Versions, Path: path}, sizeOf(path+"/.history") > size/2
	}
	return u, false
}

// mostlyDelayed estimates whether more than half of a queue's items are delayed. A delay is a node among the claims that no session owns.
func (s *state) mostlyDelayed(queue string) bool {
	dir := queue + queuenode.Claims
	claims, _ := s.Usage(dir)
	if claims.Nodes <= 1 {
		return false
	}
	var delays, compared int64
	for name := range s.ChildNames(dir) {
		if s.Owner(op.Join(dir, name)) == 0 {
			delays++
		}
		compared++
		if compared == maxCompared {
			break
		}
	}
	items, _ := s.Usage(queue + queuenode.Items)
	return 2*(claims.Nodes-1)*delays > (items.Nodes-1)*compared
}
