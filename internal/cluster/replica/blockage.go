package replica

import (
	"sync/atomic"

	"github.com/coord-kv/coord/op"
)

// blockage is what the goroutines of clients and streams know about a core that the disk holds up. They must not queue inputs for it
// without end: the member has to stay useful, because its memory may have the only copy of the data.
type blockage struct {
	refusesWrites bool // a refused write has paused the core, or it is suspended
	refusesReads  bool // and keep-alives
	paused        bool // with refusesWrites: the core takes no input
	alone         bool // with paused: see Core.Alone
	cutOff        bool // see Core.CutOff
	sendsAway     bool // it is suspended, and other members may serve
}

// blockages publishes the current blockage.
type blockages struct {
	current atomic.Pointer[blockage]
	away    atomic.Pointer[chan struct{}] // closed while the blockage has sendsAway
}

func (b *blockages) init() {
	b.current.Store(new(blockage))
	b.away.Store(new(make(chan struct{})))
}

func (b *blockages) get() *blockage { return b.current.Load() }

// sentAway returns a channel that is closed when callers should stop waiting for the core, and ask another member.
func (b *blockages) sentAway() <-chan struct{} { return *b.away.Load() }

// set is only for the driving goroutine.
func (b *blockages) set(next blockage) {
	old := *b.get()
	if next == old {
		return
	}
	if old.sendsAway && !next.sendsAway {
		b.away.Store(new(make(chan struct{})))
	}
	b.current.Store(new(next))
	if next.sendsAway && !old.sendsAway {
		close(*b.away.Load())
	}
}

var errBlocked = op.Errorf(op.Starting, "this member can't write to its data directory; coord doctor has the cause and the repair")

// noteBlockage updates r.blocked. The caller must be driving.
func (r *Replica) noteBlockage() {
	c := r.core
	b := blockage{cutOff: c.CutOff(), sendsAway: c.Suspended() && !c.OnlyVoter()}
	b.refusesWrites = c.Suspended() || (r.refused != nil && c.Paused())
	b.paused = b.refusesWrites && c.Paused()
	b.alone = b.paused && c.Alone()
	b.refusesReads = b.sendsAway || (c.Suspended() && b.paused)
	r.blocked.set(b)
}

// putRead adds a read, a keep-alive or a question about a session to the inbox. It returns false if that must be refused.
func (r *Replica) putRead(in any, u urgency) bool {
	return !r.blocked.get().refusesReads && r.inbox.put(in, u)
}
