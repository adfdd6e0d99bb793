package vitals

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/coord-kv/coord/internal/limits"
	"github.com/coord-kv/coord/op"
)

// MaxFullest is the number of accounts for each limit, so that one limit hides no other.
const MaxFullest = 10

// fullest is the last result of FullestAccounts.
type fullest struct {
	sync.Mutex
	accounts map[string]limits.AccountUse
	until    time.Time
}

// FullestAccounts returns the accounts that are closest to each limit, or nil if the member serves
// no state. The caller must not change the map. Any account may scrape, so a result is reused for a
// second for each 10,000 accounts that were searched.
func (r *Recorder) FullestAccounts() map[string]limits.AccountUse {
	r.fullest.Lock()
	defer r.fullest.Unlock()
	view, _, err, ok := r.Member.ViewNow(op.ReadOptions{Level: op.Eventual})
	if !ok || err != nil {
		return nil
	}
	if time.Now().Before(r.fullest.until) {
		return r.fullest.accounts
	}

	type rank struct {
		account string
		ratio   float64
	}
	ranks, searched := map[string][]rank{}, 0
	for a := range view.Access().Accounts() {
		searched++
		for _, g := range r.Use(view, a.Name).Gauges() {
			if g.Ratio() > 0 {
				ranks[g.Name] = append(ranks[g.Name], rank{a.Name, g.Ratio()})
			}
		}
	}

	r.fullest.accounts = map[string]limits.AccountUse{}
	r.fullest.until = time.Now().Add(time.Duration(searched/10_000) * time.Second)
	for _, all := range ranks {
		slices.SortFunc(all, func(a, b rank) int { return cmp.Compare(b.ratio, a.ratio) })
		for _, x := range all[:min(len(all), MaxFullest)] {
			r.fullest.accounts[x.account] = r.Use(view, x.account)
		}
	}
	return r.fullest.accounts
}
