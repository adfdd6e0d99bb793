package zk

import (
	"context"
	"slices"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/op"
)

// A portable session is one that was imported, or opened with zk-portable-sessions. Anybody can compute its password, so only a login
// can show that a client owns it. But the client logs in only after it has been told that it has the session.
//
// Until then, its connection is detached: a stranger's that the session knows nothing of. It causes no write and no keep-alive, doesn't
// replace the owner's connection, and sets no bar. The price is that the session can expire during the login, while the client counts
// itself as connected. The connection then closes at once. Extending the session instead would let anybody keep a dead client's locks.

// detached reports whether the client has resumed a portable session, and has yet to show that it owns it.
func (c *conn) detached() bool { return c.deferred != nil && c.stranger.Load() }

// owns reports whether the client's identities entitle it to a portable session.
func (c *conn) owns(v *fsm.View, s fsm.Session) bool {
	rules, auth := v.Access(), c.who.Auth
	switch {
	case c.lacksRequiredAuth(), !rules.Admits(auth), !s.UsableBy(auth), awaitsFirstLogin(s):
		return false
	case !rules.HasRules():
		return true
	case s.Principal != "":
		return slices.ContainsFunc(auth, func(id op.Identity) bool { return id.Scheme+":"+id.ID == s.Principal })
	}
	// Its client has no credentials, or hasn't logged in since the import. It could at least create the session's nodes.
	for path := range s.Ephemerals() {
		if !rules.Allows(path, auth, op.Make|op.Remove) {
			return false
		}
	}
	return true
}

// detach answers the handshake of a client that doesn't own a portable session, or not yet.
func (c *conn) detach(v *fsm.View, s fsm.Session, x *op.Attach, timeout time.Duration) (*op.SessionInfo, *refusal) {
	if awaitsFirstLogin(s) {
		return nil, refuse(op.SessionExpired, noLogin)
	}
	c.deferred = x
	c.stranger.Store(true)
	return &op.SessionInfo{ID: s.ID, Timeout: negotiate(v, timeout)}, nil
}

// attachIfOwner attaches a detached connection if its identities now suffice.
func (c *conn) attachIfOwner(ctx context.Context) *refusal {
	v, _, err := c.s.Member.View(ctx, op.ReadOptions{Level: op.Linearizable})
	if err != nil {
		return refusalOf(err)
	}
	if s, alive := v.Session(c.id); !alive || !c.owns(v, s) {
		return nil
	}
	c.stranger.Store(false) // first, as in welcome
	info, no := c.attach(ctx, v, c.deferred, c.timeout)
	if no != nil {
		return no
	}
	c.queue.nextSeq = info.NextSeq
	c.setEpoch(info.Epoch)
	c.s.add(c)
	return c.checkTimeout(info)
}

// recordOwner makes the state remember the first login on a portable session. It does that whenever the timeout is set. The
// connection goes on after a failure, and its next login tries again.
func (c *conn) recordOwner(ctx context.Context, timeout time.Duration) {
	v := c.s.view()
	if v == nil || !slices.ContainsFunc(c.who.Auth, func(id op.Identity) bool { return id.Scheme != "ip" }) {
		return
	}
	if s, alive := v.Session(c.id); !alive || s.Principal != "" || !jute.IsPortable(s.ID, s.Secret) {
		return
	}
	if _, no := c.setTimeout(ctx, timeout); no != nil {
		c.warn("couldn't record the owner of a portable ZooKeeper session, so other clients may be able to resume it", no.attrs...)
	}
}
