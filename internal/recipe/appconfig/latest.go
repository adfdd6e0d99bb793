package appconfig

import "maps"

// Latest stores the latest configuration that it was given. A program that reads from several members, or in two ways
// at once, therefore never returns to an older one. Only one goroutine at a time may use it. The zero value is empty.
type Latest struct {
	Config
	seen bool
}

// Forget makes Take accept the next configuration, whatever its position is. Call it if a linearizable read returns an
// older position than before, because another cluster has replaced the first one.
func (l *Latest) Forget() { l.Zxid = 0 }

// Take stores c if it is newer, and reports whether it differs from the previous one.
func (l *Latest) Take(c Config) bool {
	if l.Zxid > 0 && c.Zxid <= l.Zxid {
		return false
	}
	same := l.seen && l.Version == c.Version && l.Node == c.Node && maps.Equal(l.Values, c.Values)
	l.Config, l.seen = c, true
	return !same
}
