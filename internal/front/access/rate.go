package access

import (
	"sync"

	"golang.org/x/time/rate"

	"github.com/coord-kv/coord/op"
)

// rates has a token bucket for each account with a rate. It holds the writes of one second.
type rates struct {
	mu      sync.Mutex
	buckets map[string]*rate.Limiter
}

// Throttle counts one write of the caller, or returns rate_limited. A request of a recipe counts once, before it begins:
// refusing one of its later writes could leave a node in a wait queue.
func (g *Guard) Throttle(c *Caller) error {
	if c.token == nil {
		return nil
	}
	account, _ := g.Current().Account(c.account())
	if account.Rate == 0 || g.rates.bucket(account.Name, int(account.Rate)).AllowN(g.cfg.Now(), 1) {
		return nil
	}
	return op.Errorf(op.RateLimited, "the account %s is limited to %d writes a second", account.Name, account.Rate)
}

func (r *rates) bucket(account string, limit int) *rate.Limiter {
	r.mu.Lock()
	defer r.mu.Unlock()
	b := r.buckets[account]
	if b == nil || b.Burst() != limit {
		if r.buckets == nil || len(r.buckets) > op.MaxAccounts { // then some belong to removed accounts
			r.buckets = map[string]*rate.Limiter{}
		}
		b = rate.NewLimiter(rate.Limit(limit), limit)
		r.buckets[account] = b
	}
	return b
}
