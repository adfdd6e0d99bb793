package frontend

import "net"

// line has the connections of one client that wait for their turn. A turn must go to a connection whose client still waits.
// Otherwise clients that give up and connect again would keep the line longer than their patience for good.
type line struct {
	waiting []net.Conn // oldest first

	// hungUp has connections whose client has sent its last byte. Most of these clients are gone, but some wait for a response, as
	// "echo ruok | nc" does. They get the turns that no other connection needs.
	hungUp []net.Conn
}

func (q *line) empty() bool { return len(q.waiting)+len(q.hungUp) == 0 }

// next removes the connection whose turn it is. The line must not be empty. It closes all but keep of those that have hung up.
func (q *line) next(hasHungUp func(net.Conn) bool, keep int) (c net.Conn) {
	impatient := false
	for len(q.waiting) > 0 && hasHungUp(q.waiting[0]) {
		q.hungUp, q.waiting = append(q.hungUp, q.waiting[0]), q.waiting[1:]
		impatient = true
	}
	for len(q.hungUp) > keep {
		q.hungUp[0].Close()
		q.hungUp = q.hungUp[1:]
	}
	switch last := len(q.waiting) - 1; {
	case last < 0:
		c, q.hungUp = q.hungUp[0], q.hungUp[1:]
	case impatient: // the oldest one is about to give up too, and would do so before its response
		c, q.waiting = q.waiting[last], q.waiting[:last]
	default:
		c, q.waiting = q.waiting[0], q.waiting[1:]
	}
	return c
}
