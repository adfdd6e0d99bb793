package core

import "github.com/coord-kv/coord/op"

// The lines are limited, because some programs exit without closing their session on each run.
const (
	maxExpiryLines = 300
	expiryWindow   = 60_000 // milliseconds
)

// expiryLog names the ZooKeeper clients that have lost their session, because they can't be told why.
type expiryLog struct {
	until   uint64 // Clock.Mono at the end of the window
	lines   int    // in the window
	omitted int    // since the last line
}

// write logs an expiry that was applied. The published view is still the one before it.
func (l *expiryLog) write(c *Core, x *op.Expire) {
	if c.now.Mono >= l.until {
		l.until, l.lines = c.now.Mono+expiryWindow, 0
	}

	for _, e := range x.Sessions {
		s, ok := c.pub.View.Session(e.Session)
		if !ok || !s.ZooKeeper || c.machine.Alive(s.ID) {
			continue
		}
		if l.lines == maxExpiryLines {
			l.omitted++
			continue
		}

		attrs := []any{"session", s.ID.String(), "name", s.Name, "timeout", s.Timeout, "ephemeral_nodes", s.EphemeralCount()}
		if l.omitted > 0 {
			attrs = append(attrs, "omitted_lines", l.omitted)
		}
		c.cfg.Log(Info, "the session of a ZooKeeper client has expired", attrs...)
		l.lines++
		l.omitted = 0
	}
}
