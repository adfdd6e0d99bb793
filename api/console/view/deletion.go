package view

import (
	"context"

	"github.com/coord-kv/coord/api/handler"
	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/protocol/errcode"
	"github.com/coord-kv/coord/op"
)

// Deletion names a subtree as a dialog has shown it.
type Deletion struct {
	Path    string   `json:"path"`
	Mzxid   op.Zxid  `json:"mzxid"`           // of the top node
	Counted op.Zxid  `json:"counted"`         // the state in which the dialog has counted the nodes
	Parts   []string `json:"parts" in:"body"` // to delete only these subtrees of it, as one step
}

// Deleted is the response to a Deletion.
type Deleted struct {
	Deleted int64 `json:"deleted"`
}

// Delete deletes a subtree or its parts, unless they have a node that the dialog hasn't counted.
//
// The state machine has no condition on a subtree, so this looks at the newest state just before it
// writes. Deleting each node by its name would need no look, but would count as that many writes of
// the account, and the audit log wouldn't show a recursive deletion.
func Delete(ctx context.Context, x handler.Request, in *Deletion) (*Deleted, error) {
	v := x.State()
	if err := v.Read(&op.Get{Path: in.Path}, x.Auth()).Err; err != nil {
		return nil, err
	}
	if !v.Access().Allows(in.Path, x.Auth(), op.Remove) {
		return nil, &op.Error{Code: op.Denied, Path: in.Path}
	}
	if err := checkParts(v, in); err != nil {
		return nil, err
	}

	parts := in.Parts
	if parts == nil {
		parts = []string{in.Path}
	}
	txn := &op.Txn{If: []op.Op{&op.Check{Path: in.Path, If: op.Cond{Version: op.AnyVersion, Mzxid: in.Mzxid}}}}
	for _, path := range parts {
		if hasNewer(v, path, in.Counted) {
			return nil, op.Errorf(op.NotEmpty, "the subtree has new nodes")
		}
		txn.Then = append(txn.Then, &op.Delete{Path: path, If: op.Always, Recursive: true})
	}

	res, err := x.Do(ctx, txn)
	if err != nil {
		return nil, errcode.Explain(err, op.BadPath, "%s is built in and can't be deleted", in.Path)
	}
	out := &Deleted{}
	for _, r := range res.Results {
		out.Deleted += r.Count
	}
	return out, nil
}

// checkParts refuses a step that is too large before hasNewer reads it. The page tries the rest of
// a directory after each step, so the cost would otherwise grow with the square of its size.
func checkParts(v *fsm.View, in *Deletion) error {
	var nodes int64
	for _, path := range in.Parts {
		if !op.Within(path, in.Path) {
			return op.Errorf(op.BadRequest, "a part is outside the subtree")
		}
		below, _ := v.Usage(path)
		nodes += below.Nodes
	}

	if nodes > v.Limits().ChangedNodes {
		return op.Errorf(op.TooLarge, "the step has too many nodes")
	}
	return nil
}

// hasNewer reports whether a node at or below path was created after a zxid. It also reads the
// nodes that the caller may not read, because a recursive deletion includes them.
func hasNewer(v *fsm.View, path string, zxid op.Zxid) bool {
	for read := (op.Subtree{Path: path, Limit: 1000}); ; {
		res := v.Read(&read, []op.Identity{op.Super})
		for _, n := range res.Nodes {
			if n.Stat.Czxid > zxid {
				return true
			}
			read.After = n.Path
		}
		if !res.More {
			return false
		}
	}
}
