package replica

import (
	"context"
	"time"
)

// upgradePoll is the time between two attempts of Upgrade.
const upgradePoll = 50 * time.Millisecond

// Upgrade raises the state to the highest version that this member supports, and waits until that is done. If connected
// members don't support that version, it returns them and changes nothing.
func (r *Replica) Upgrade(ctx context.Context) (older []uint64, err error) {
	poll := time.NewTicker(upgradePoll)
	defer poll.Stop()
	// A member that has just started reports its version with its next tick. Until then, it looks as if it were down.
	patience := time.Now().Add(min(10*r.opt.Config.Tick, 3*time.Second))
	for {
		asked := make(chan []uint64, 1)
		r.enqueue(func(c *Core) {
			if !c.HeardAll() && time.Now().Before(patience) {
				asked <- nil
				return
			}
			asked <- c.Upgrade()
		})
		select {
		case older = <-asked:
		case <-r.done:
			return nil, errStopped
		}
		if len(older) > 0 || r.pub.Load().View.Level() >= r.opt.Config.MaxLevel {
			return older, nil
		}
		select {
		case <-poll.C:
		case <-ctx.Done():
			return nil, r.notInTime()
		}
	}
}
