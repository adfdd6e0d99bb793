package zk

import (
	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/op"
)

// Rules grant nothing above their path, but ZooKeeper's libraries check or create each ancestor of a node, one by one. So to a
// client, the ancestors of its rules seem to exist, and they are created with the rule's own node. These responses follow from the
// rules alone, and reveal nothing about the tree.

// keeperDir is where ClickHouse looks for the features of its own server, outside its chroot. It accepts no error but NoNode.
const keeperDir = "/keeper"

// asLibrariesExpect returns the result of a read that was denied. exists says whether it only asks for the stat.
func asLibrariesExpect(a *fsm.Access, auth []op.Identity, path string, exists bool, denied op.Result) op.Result {
	switch {
	case a.Allows(path, auth, op.Read): // the ACL has denied it
	case exists && a.GrantsBelow(path, auth):
		return op.Result{Stat: new(op.Stat)}
	case op.Within(path, keeperDir):
		return op.Result{Err: &op.Error{Code: op.NoNode}}
	}
	return denied
}

// createOnTheWay lets the node of a rule create its missing ancestors. For such an ancestor itself, it returns the response.
func createOnTheWay(a *fsm.Access, auth []op.Identity, x *op.Create) *op.Error {
	if !a.HasRules() || x.Sequence || x.Path == op.Root || op.CheckPath(x.Path) != nil {
		return nil
	}
	if a.Allows(x.Path, auth, op.Make) {
		x.Parents = !a.Allows(op.Parent(x.Path), auth, op.Make)
	} else if a.GrantsBelow(x.Path, auth) {
		return &op.Error{Code: op.NodeExists}
	}
	return nil
}
