package recipenode

import "github.com/coord-kv/coord/op"

// ACLCovers reports whether the ACL in the result of a GetACL also applies to the nodes below. It
// does if the node is that of a recipe, and no ZooKeeper client has set the ACL. That is a second
// meaning of Result.More, on which clients and members of release 0.11 rely too.
func ACLCovers(acl *op.Result) bool { return acl.More }

// SetACLCovers sets what ACLCovers returns.
func SetACLCovers(acl *op.Result, covers bool) { acl.More = covers }
