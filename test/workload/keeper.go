package workload

import (
	"context"
	"fmt"
	"time"

	"github.com/coord-kv/coord/coord/lock"
	"github.com/coord-kv/coord/op"
)

// keeper is a Go client with all endpoints and the default timeout. It holds a lock, and must keep that while a majority is healthy.
type keeper struct {
	client *goClient
	held   *lock.Held
}

const (
	keeperTTL = op.DefaultSessionTimeout
	// healthyGap is the longest time without an acknowledged write in a healthy cluster. On a machine that stands still for longer,
	// a client may lose its session, and is right to.
	healthyGap = keeperTTL / 6
)

// PrepareKeeper makes sure that a Go client with all endpoints has a lock, and a recent keep-alive.
func (r *Round) PrepareKeeper() {
	k := &r.keeper
	r.Await("a client holds a lock", func() bool {
		if k.held != nil && k.held.Context().Err() == nil {
			return time.Until(k.client.session.ValidUntil()) > keeperTTL*3/4
		}
		k.close()
		k.client = newGoClient(r)
		if k.client.open(keeperTTL) != 0 {
			ctx, cancel := context.WithTimeout(r.ctx, CallTime)
			defer cancel()
			k.held, _ = lock.New(k.client.session, fmt.Sprint("kept-", k.client.session.ID())).Lock(ctx)
		}
		return false
	})
}

// CheckKeeper waits until a keep-alive that is sent during a fault is confirmed. From then on, the fault could last for ever.
// It returns an error if the client has lost its lock, but a long pause of the whole cluster explains that.
func (r *Round) CheckKeeper(began time.Time) (doubt error) {
	k := &r.keeper
	r.Await("a holder has renewed its session or lost it", func() bool {
		return k.held.Context().Err() != nil || k.client.session.ValidUntil().After(began.Add(keeperTTL))
	})
	gap := r.Pause()
	if lost := context.Cause(k.held.Context()); lost == nil {
		r.Kept++
	} else if gap < healthyGap {
		r.Violate("a client with all endpoints has lost its lock, although the cluster never paused for more than %v: %v", gap, lost)
	} else {
		return fmt.Errorf("a client with all endpoints has lost its lock, and the cluster paused for %v: %w", gap, lost)
	}
	return nil
}

func (k *keeper) close() {
	if k.client != nil {
		k.client.close(false)
	}
	*k = keeper{}
}
