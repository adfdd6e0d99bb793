package treefile

import (
	"iter"
	"slices"
	"strings"

	"github.com/coord-kv/coord/op"
)

// Node is a node with its settings.
type Node struct {
	op.Node
	ACL    []op.ACL // the one that applies
	Covers bool     // the ACL also applies to the nodes below; see op.GetACL
	Quota  op.Quota

	// The container or the ACL is that of a ZooKeeper client; see op.AsZooKeeper.
	ZooKeeperKind, ZooKeeperACL bool

	NextSequence    uint64 // the lowest number that a sequence node below it can get
	UnknownSequence bool   // the node may have given out higher numbers
	Deleted         bool   // the node is from an older state, and has been deleted since

	inherits   string // the node above whose ACL it has; may be ""
	forRestore bool   // a file has its sequence

	prefixQuotas PrefixQuotas // of the top node, with relative prefixes
}

// Source returns the page of a subtree that follows the path after, like op.Subtree, and whether there are more nodes.
// Ephemeral and unreadable nodes need no settings.
type Source func(after string) (page []Node, more bool, err error)

// nodes yields all nodes, parents before children.
func (src Source) nodes() iter.Seq2[*Node, error] {
	return func(yield func(*Node, error) bool) {
		var cover *Node
		for after, more := "", true; more; {
			page, rest, err := src(after)
			if err != nil {
				yield(nil, err)
				return
			}
			for i := range page {
				n := &page[i]
				if n.Covers {
					cover = n
				} else if cover != nil && op.Within(n.Path, cover.Path) && slices.Equal(n.ACL, cover.ACL) {
					n.inherits = cover.Path
				}
				after = n.Path
				if !yield(n, nil) {
					return
				}
			}
			more = rest && len(page) > 0
		}
	}
}

// OwnACL returns the ACL that was set on the node, or nil if that is the default.
func (n *Node) OwnACL() []op.ACL {
	if n.inherits != "" || slices.Equal(n.ACL, op.OpenACL) {
		return nil
	}
	return n.ACL
}

// foreign reports whether the node belongs to a session or to the cluster, like /zookeeper.
func (n *Node) foreign() bool {
	return n.Stat.Kind == op.Ephemeral || (n.Stat.Czxid == 0 && n.Path != op.Root)
}

// top is the name of a subtree's own node in a file.
const top = "."

func relative(root, path string) string {
	if path == root {
		return top
	}
	return strings.TrimPrefix(path[len(root):], "/")
}

func absolute(root, name string) string {
	if name == top {
		return root
	}
	return op.Join(root, name)
}

// quotaNames are the names of the limits of a quota, in the order of limitsOf.
var quotaNames = []string{"soft_count", "hard_count", "soft_bytes", "hard_bytes"}

func limitsOf(q *op.Quota) []*int64 {
	return []*int64{&q.SoftCount, &q.HardCount, &q.SoftBytes, &q.HardBytes}
}
