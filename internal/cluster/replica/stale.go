package replica

import (
	"context"
	"time"

	"github.com/coord-kv/coord/op"
)

// staleness is a result of Stale. It is immutable.
type staleness struct {
	why     *op.Error
	changed chan struct{} // closed when another result replaces this one
}

func (r *Replica) setStale(why *op.Error) {
	if r.stale.Load().why == why {
		return
	}
	old := r.stale.Swap(&staleness{why, make(chan struct{})})
	close(old.changed)
	switch {
	case old.why == nil && why != nil:
		r.opt.Logger.Warn("this member can't serve current data, and sends its clients to the others", "reason", why.Detail)
	case old.why != nil && why == nil:
		r.opt.Logger.Info("this member serves current data again")
	}
}

// Stale returns why this member can't serve current data, or nil if it can. changed is closed when the result may be
// another one. Stale never waits.
func (r *Replica) Stale() (why *op.Error, changed <-chan struct{}) {
	s := r.stale.Load()
	return s.why, s.changed
}

var (
	errStalled  = op.Errorf(op.Starting, "this member has stalled, probably because of its disk; ask another member")
	errApplying = op.Errorf(op.Starting, "this member is still reading and applying its log; ask another member")
)

// stallCheck is the interval of watchForStall, and the time that it leaves the core to give a better reason.
const stallCheck = 500 * time.Millisecond

// watchForStall makes the member stale when the core can't, because its driver is blocked, for example in a read of the log.
func (r *Replica) watchForStall(ctx context.Context) {
	for tick := time.Tick(stallCheck); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick:
		}
		if why := r.overdue(r.pub.Load()); why != nil {
			r.setStale(why)
		}
	}
}

// overdue returns an error if the core should have replaced p by now.
func (r *Replica) overdue(p *Published) *op.Error {
	now := r.opt.Now().Mono
	late := p.Stale == nil && p.CurrentUntil != 0 && now > p.CurrentUntil && now-p.CurrentUntil > uint64(stallCheck.Milliseconds())
	switch {
	case !late:
		return nil
	case p.Serving:
		return errStalled
	}
	return errApplying // after a start, a long log keeps a healthy driver busy
}

// updateStale takes the core's verdict. The core's clock stands still during each long step of a
// replay, so a member that is stale stays so if the verdict is already overdue.
func (r *Replica) updateStale(p *Published) {
	why := p.Stale
	if was, _ := r.Stale(); why == nil && was != nil {
		why = r.overdue(p)
	}
	r.setStale(why)
}
