package frontend

import (
	"context"

	"github.com/coord-kv/coord/op"
)

// Stale returns why the member can't serve current data, or nil if it can. Clients can retry after that error at another
// member. changed is closed when the response may be another one. Stale never waits.
//
// An election doesn't make a member stale. Neither do the first seconds after its start, in which reads wait.
func (f *Frontend) Stale() (why *op.Error, changed <-chan struct{}) {
	return f.member.Stale()
}

// AwaitOutage returns when the member drains, when it becomes stale, or when ctx ends. The caller
// passes what Stale said when it began to serve, so that no outage is missed before this call.
func (f *Frontend) AwaitOutage(ctx context.Context, staleBefore *op.Error) {
	for wasCurrent := staleBefore == nil; ; {
		why, changed := f.Stale()
		if why != nil && wasCurrent {
			return
		}
		wasCurrent = why == nil
		select {
		case <-changed:
		case <-f.draining:
			return
		case <-ctx.Done():
			return
		}
	}
}
