package access

import (
	"sync"
	"time"

	"github.com/coord-kv/coord/internal/frontend"
)

// maxStrangers is the number of clients that the log names in a day.
const maxStrangers = 1000

// strangers are the clients without an account that the log has named today.
type strangers struct {
	mu    sync.Mutex
	named map[frontend.Client]bool
	since time.Time
}

// Count counts a request if its caller has no account or certificate. Between the first account and
// the first rule, the log also names these clients, so that the operator can give them tokens.
func (g *Guard) Count(c *Caller) {
	if c.signedIn() {
		return
	}
	g.cfg.Anonymous()
	if a := g.Current(); a.HasAccounts() && !a.HasRules() && g.strangers.isNew(c.Client, g.cfg.Now()) {
		g.cfg.Log.Info("a client has no token or certificate", "client", c.Client.Value())
	}
}

func (s *strangers) isNew(c frontend.Client, now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.named == nil || now.Sub(s.since) >= 24*time.Hour {
		s.named, s.since = map[frontend.Client]bool{}, now
	}
	if s.named[c] || len(s.named) >= maxStrangers {
		return false
	}
	s.named[c] = true
	return true
}
