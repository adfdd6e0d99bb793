package treefile

import (
	"github.com/coord-kv/coord/internal/schema/recipenode"
	"github.com/coord-kv/coord/op"
)

// PageNodes is a good number of nodes for a page of a Source.
const PageNodes = 1000

// FromState returns a Source that reads the subtree at root in a member. read executes a read as the caller, and
// settings adds to a node what no read returns. If both use one state, the subtree is that of one zxid.
func FromState(root string, read func(op.Op) op.Result, settings func(*Node)) Source {
	return func(after string) ([]Node, bool, error) {
		res := read(&op.Subtree{Path: root, After: after, Limit: PageNodes})
		if res.Err != nil {
			return nil, false, res.Err
		}
		page := make([]Node, len(res.Nodes))
		for i, n := range res.Nodes {
			acl := read(&op.GetACL{Path: n.Path}) // fails only for an unreadable node
			page[i] = Node{Node: n, ACL: acl.ACL, Covers: recipenode.ACLCovers(&acl)}
			settings(&page[i])
		}
		return page, res.More, nil
	}
}
