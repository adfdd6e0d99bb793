package access

import (
	"crypto/tls"
	"slices"

	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/protocol/certid"
	"github.com/coord-kv/coord/op"
)

// Certify adds the identities that a verified client certificate proves. state may be nil.
func (g *Guard) Certify(c *Caller, state *tls.ConnectionState) {
	if state == nil || len(state.VerifiedChains) == 0 {
		return
	}
	own, aliases := certid.Of(state.PeerCertificates[0]).Identities()
	if len(aliases) > 0 {
		// A session belongs to the first identity that is short enough to be stored. That must not be a shared name.
		if id := certid.Scheme + ":" + own[0].ID; len(id) > op.MaxLabel {
			aliases = slices.Insert(aliases, 0, op.Identity{Scheme: certid.Scheme, ID: frontend.Label(id)})
		}
	}
	c.Auth, c.aliases = slices.Concat(c.Auth, own, aliases), aliases
}

// Own returns the caller's identities without the aliases of its certificate.
func (c *Caller) Own() []op.Identity {
	return slices.DeleteFunc(slices.Clone(c.Auth), func(id op.Identity) bool { return slices.Contains(c.aliases, id) })
}

// translateACLs prepares the ACLs of an operation for the state machine, which compares texts, and has no concept of aliases.
func (c *Caller) translateACLs(o op.Op) {
	switch x := o.(type) {
	case *op.Create:
		if x.ACL != nil {
			x.ACL = c.translate(x.ACL)
		}
	case *op.SetACL:
		x.ACL = c.translate(x.ACL)
	case *op.Txn:
		for _, branch := range [...][]op.Op{x.Then, x.Else} {
			for _, o := range branch {
				c.translateACLs(o)
			}
		}
	}
}

func (c *Caller) translate(list []op.ACL) []op.ACL {
	list = certid.Translate(list)
	if len(c.aliases) == 0 || len(list) > op.MaxACLEntries { // a longer list is refused anyway, and would take quadratic time
		return list
	}
	own := slices.DeleteFunc(c.Own(), func(id op.Identity) bool { return id.ID == "" })
	if resolved, ok := op.ResolveACL(list, own); ok {
		return resolved
	}
	return list // the state machine refuses it
}
