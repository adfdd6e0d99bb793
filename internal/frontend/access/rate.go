package access

import (
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/coord-kv/coord/op"
)

// rates has a token bucket for each account with a rate. It holds the writes of one second.
type rates struct {
	mu      sync.Mutex
	buckets map[string]*bucket
}

type bucket struct {
	*rate.Limiter
	failures *rate.Limiter // of releases; apart, so that they cost the account no writes
	logins   *rate.Limiter // of ZooKeeper clients; apart, because they pass anyway

	mu     sync.Mutex
	since  time.Time
	passes map[subject]int // writes above the rate, in the second from since
}

// subject is the grant that a write above the rate is about. Waits, and nodes that are gone, have
// no grant, so they share the passes of their session.
type subject struct {
	path    string
	token   op.Zxid
	session op.SessionID
}

// maxPasses is enough for a release with all its fallbacks. It is for each subject, so that a loop
// of failing releases doesn't hinder the account's other programs.
const maxPasses = 8

// pass counts a write above the rate, and reports whether its subject may have another one.
func (g *Guard) pass(c *Caller, s subject) bool {
	b, now := g.bucket(c), g.cfg.Now()
	if b == nil {
		return true
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	if now.Sub(b.since) >= time.Second {
		b.since, b.passes = now, map[subject]int{}
	}
	b.passes[s]++
	return b.passes[s] <= maxPasses
}

// Throttle counts one write of the caller, or returns rate_limited. A request of a recipe counts once, before it begins:
// refusing one of its later writes could leave a node in a wait queue.
func (g *Guard) Throttle(c *Caller) error {
	b := g.bucket(c)
	if b == nil || b.AllowN(g.cfg.Now(), 1) {
		return nil
	}
	return op.Errorf(op.RateLimited, "the account %s is limited to %d writes a second", c.account(), b.Burst())
}

// FailsTooOften counts a failed release, and reports whether these alone exceed the caller's rate.
func (g *Guard) FailsTooOften(c *Caller) bool {
	b := g.bucket(c)
	return b != nil && !b.failures.AllowN(g.cfg.Now(), 1)
}

// LogsInTooOften counts a new ZooKeeper session, and reports whether these alone exceed the rate.
func (g *Guard) LogsInTooOften(c *Caller) bool {
	b := g.bucket(c)
	return b != nil && !b.logins.AllowN(g.cfg.Now(), 1)
}

// Charge counts the rest of a request with this many writes, after Throttle has counted the first. The caller's next writes are
// refused until the rate has made up for them. If the request itself were refused, one with more writes than the rate could never
// succeed.
func (g *Guard) Charge(c *Caller, writes int) {
	if writes <= 1 {
		return
	}
	b, now := g.bucket(c), g.cfg.Now()
	for left := writes - 1; b != nil && left > 0; left -= b.Burst() {
		b.ReserveN(now, min(left, b.Burst()))
	}
}

// Writes returns the number of writes in an operation. Of a transaction, the branch with more writes counts.
func Writes(o op.Op) int {
	switch x := o.(type) {
	case *op.Txn:
		return max(allWrites(x.Then), allWrites(x.Else))
	case *op.Create, *op.Set, *op.Delete, *op.SetACL, *op.SetQuota, *op.RaiseSequence, *op.Lead:
		return 1
	case *op.Receive: // the claim, and the number of attempts
		return 2
	}
	return 0
}

func allWrites(ops []op.Op) (n int) {
	for _, o := range ops {
		n += Writes(o)
	}
	return n
}

// bucket returns the bucket of the caller's account, or nil if it has no rate.
func (g *Guard) bucket(c *Caller) *bucket {
	if c.token == nil {
		return nil
	}
	account, _ := g.Current().Account(c.account())
	if account.Rate == 0 {
		return nil
	}
	return g.rates.bucket(account.Name, int(account.Rate))
}

func (r *rates) bucket(account string, limit int) *bucket {
	r.mu.Lock()
	defer r.mu.Unlock()
	b := r.buckets[account]
	if b == nil || b.Burst() != limit {
		if r.buckets == nil || len(r.buckets) > op.MaxAccounts { // then some belong to removed accounts
			r.buckets = map[string]*bucket{}
		}
		limiter := func() *rate.Limiter { return rate.NewLimiter(rate.Limit(limit), limit) }
		b = &bucket{Limiter: limiter(), failures: limiter(), logins: limiter()}
		r.buckets[account] = b
	}
	return b
}
