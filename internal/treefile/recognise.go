package treefile

import (
	"bytes"
	"encoding/json"
	"slices"
	"strconv"

	"github.com/coord-kv/coord/internal/base/lazy"
	"github.com/coord-kv/coord/internal/schema/locknode"
	"github.com/coord-kv/coord/internal/schema/queuenode"
	"github.com/coord-kv/coord/internal/schema/recipenode"
	"github.com/coord-kv/coord/op"
)

// Lookup returns the versions of the node at path that count: the current one, and for an undo also
// the old one. A missing node has none.
type Lookup func(path string) ([]op.Node, error)

// IsRecipe reports whether a node such as /queues/jobs is that of a recipe whose nodes an import or
// undo can't treat as plain data. The path doesn't tell, because other programs keep their own nodes
// in the same directories, like Kafka below /config. The timer of a lock or election counts in any
// directory. The error is that of lookup.
func IsRecipe(node string, lookup Lookup) (_ bool, err error) {
	has := func(path string, matches func(op.Node) bool) bool {
		var versions []op.Node
		if err == nil {
			versions, err = lookup(path)
		}
		return slices.ContainsFunc(versions, matches)
	}
	child := func(name string) string { return op.Join(node, name) }

	is := false
	switch op.Parent(node) {
	case "/config": // a user may have erased the versions, or overwritten the node
		is = has(node, isVersion) || has(node+"/.history", anyNode)
	case queuenode.Dir: // a user may have created the queue's node, or deleted its claims
		is = has(node+queuenode.Items, anyNode) &&
			(has(node+queuenode.Claims, anyNode) || has(node, withFields("max_items")))
	case "/locks", "/elections":
		is = has(locknode.HistoryDir+node, anyNode)
	case "/counters", "/latches", "/fences":
		is = has(node, isNumber)
	case recipenode.DoublesDir:
		is = has(child(recipenode.Members), isEmpty) || has(child(recipenode.Present), ofKind(op.Container)) ||
			has(child(recipenode.Ready), isNumber) || has(child(recipenode.Ready), isEmpty) // as kazoo and Curator write it
	case recipenode.ShardsDir:
		is = has(node, func(n op.Node) bool { return bytes.HasPrefix(n.Data, []byte(recipenode.ShardsMark)) })
	case recipenode.OnceDir:
		is = has(child(recipenode.Last), withFields("token", "owner", "began")) || has(child(recipenode.Period), ofKind(op.TTL)) ||
			has(child(recipenode.Run), ofKind(op.Ephemeral))
	}
	is = is || (locknode.Blocks(op.Base(node)) && has(node, isTimer))
	return is, err
}

// otherWord matches a name such as block-0000000007, which ends like that of a lock node.
var otherWord = lazy.Regexp(`[a-z]lock-\d+$`)

// isTimer matches a minimum hold, the timer of a transfer, and a holder's node during a delay,
// which the end of its session has written. The lock's history can't tell, because it may be gone.
func isTimer(n op.Node) bool {
	name := op.Base(n.Path)
	if name == locknode.MinHold {
		return n.Stat.Kind == op.TTL && (withFields("token")(n) || withFields("next")(n))
	}
	return n.Stat.Kind == op.TTL && n.Stat.Mzxid != n.Stat.Czxid && locknode.Blocks(name) && !otherWord().MatchString(name)
}

func anyNode(op.Node) bool   { return true }
func isEmpty(n op.Node) bool { return len(n.Data) == 0 }

func isNumber(n op.Node) bool {
	_, err := strconv.ParseInt(string(n.Data), 10, 64)
	return err == nil
}

func ofKind(kind op.NodeKind) func(op.Node) bool {
	return func(n op.Node) bool { return n.Stat.Kind == kind }
}

// withFields matches a JSON object that has at least these fields.
func withFields(names ...string) func(op.Node) bool {
	return func(n op.Node) bool {
		var object map[string]json.RawMessage
		missing := func(name string) bool { return object[name] == nil }
		return json.Unmarshal(n.Data, &object) == nil && !slices.ContainsFunc(names, missing)
	}
}

// isVersion matches only the record of a commit, because an undo overwrites that node.
func isVersion(n op.Node) bool {
	var record struct {
		Version, Bytes  *int64
		Author, Comment string
		Set, Deleted    int
		RolledBack      int64 `json:"rolled_back_to"`
	}
	d := json.NewDecoder(bytes.NewReader(n.Data))
	d.DisallowUnknownFields()
	return d.Decode(&record) == nil && record.Version != nil && record.Bytes != nil
}
