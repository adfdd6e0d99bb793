package coord

import "errors"

// State says whether the watches of the Client, and the recipes that follow something through it, are up to date. The
// phase is Suspended from the moment when a watch or call loses its member until members serve all of them again. It is
// Lost once the Client has ended. An idle Client keeps its phase until its next call. Until is zero.
func (c *Client) State() State { return c.e.state() }

// States returns a channel that receives the new state when the phase changes. It works like [Session.States].
func (c *Client) States() <-chan State { return c.e.states }

var errNotConnected = errors.New("not connected yet")

// fallBehind records why no member serves the calls and watches. The caller holds e.mu.
func (e *engine) fallBehind(why error) {
	e.behind = why
	e.tellPhase()
}

// served records that a member has served a request. That ends the suspension of a Client only if all its watches run,
// because a member without a leader still answers eventual reads. The caller holds e.mu.
func (e *engine) served() {
	if e.behind == nil || !e.p.watches.served() {
		return
	}
	e.behind = nil
	e.cfg.outage.served(e.cfg.log)
	e.tellPhase()
}
