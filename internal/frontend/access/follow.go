package access

import (
	"sync"
	"time"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/op"
)

// followInterval is the longest time that a connection outlasts its token.
const followInterval = 250 * time.Millisecond

// followers are the callers with a connection or a waiting request. One timer checks them all, and only after something
// has changed, so an idle connection costs no time.
type followers struct {
	mu      sync.Mutex
	all     map[*Caller]func(*op.Error)
	timer   *time.Timer // nil if there are no followers
	checked *fsm.Access // all followers are admitted by this
	expiry  op.Token    // the token that expires first
}

// Follow calls end when the caller's token stops being valid, or when the rules no longer admit the caller. end must not
// block. Call Unfollow when the connection or request ends.
func (g *Guard) Follow(c *Caller, end func(*op.Error)) {
	f := &g.followers
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.timer == nil {
		f.all, f.timer = map[*Caller]func(*op.Error){}, time.AfterFunc(followInterval, g.checkFollowers)
	}
	f.all[c] = end
	if g.recheck(g.Current(), c) != nil { // revoked since it was admitted
		f.checked = nil
	}
}

// Unfollow is the opposite of Follow. It does nothing for other callers.
func (g *Guard) Unfollow(c *Caller) {
	g.followers.mu.Lock()
	defer g.followers.mu.Unlock()
	delete(g.followers.all, c)
}

func (g *Guard) checkFollowers() {
	for _, end := range g.revoked() {
		end()
	}
}

// revoked removes the followers that must end, and returns the calls that end them.
func (g *Guard) revoked() (ends []func()) {
	f := &g.followers
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.all) == 0 {
		f.timer = nil
		return nil
	}
	f.timer.Reset(followInterval)
	a := g.Current()
	if a == unloaded || (a == f.checked && (f.expiry.Expires == 0 || f.expiry.ValidAt(op.Time(g.cfg.Now().UnixMilli())))) {
		return nil
	}
	f.checked, f.expiry = a, op.Token{}
	for c, end := range f.all {
		if err := g.recheck(a, c); err != nil {
			delete(f.all, c)
			ends = append(ends, func() { end(err) })
		}
	}
	return ends
}

// recheck returns why a follower must end, or notes when its token expires. The caller holds the followers' lock.
func (g *Guard) recheck(a *fsm.Access, c *Caller) *op.Error {
	if c.token == nil {
		return refusal(a, c, spec.ByRules)
	}
	account, t, err := g.findToken(a, c.token.Hash)
	switch {
	case err != nil:
		return err
	case account != c.account():
		return errUnknownToken
	case t.Expires != 0 && g.followers.expiry.ValidAt(t.Expires):
		g.followers.expiry = t
	}
	return nil
}
