package treefile

import (
	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/op"
)

// FromView reads the subtree at path from v, with the identities of a caller.
func FromView(v *fsm.View, path string, auth []op.Identity) Source {
	return FromState(path, func(o op.Op) op.Result { return v.ReadForCopy(o, auth) }, func(n *Node) {
		u, _ := v.Usage(n.Path)
		n.Quota, n.NextSequence = u.Quota, v.NextSequence(n.Path)
		n.ZooKeeperKind, n.ZooKeeperACL = v.AsZooKeeper(n.Path)
	})
}
