package spec

import (
	"github.com/coord-kv/coord/internal/protocol/acltext"
	"github.com/coord-kv/coord/op"
)

// ACL is an access control list.
type ACL []ACLEntry

// ACLEntry grants permissions to an identity.
type ACLEntry struct {
	Scheme string `json:"scheme" doc:"world, auth, user, digest, ip, x509 or sasl"`
	ID     string `json:"id,omitempty"`
	Perms  Perms  `json:"perms" schema:"Perms" doc:"letters of cdrwa: create, delete, read, write, admin; in a node's ACL it may be empty"`
}

// Entries returns the list as the state machine takes it. A nil list, which stands for the default, stays nil.
func (a ACL) Entries() []op.ACL {
	if a == nil {
		return nil
	}
	list := make([]op.ACL, len(a))
	for i, e := range a {
		perms, _ := e.Perms.Parse()
		list[i] = op.ACL{Scheme: e.Scheme, ID: e.ID, Perms: perms}
	}
	return list
}

// Perms are permissions, as the letters of ZooKeeper's shell.
type Perms string

// Parse returns the permissions, and whether all letters are valid.
func (s Perms) Parse() (p op.Perm, ok bool) { return acltext.Perms(string(s)) }
