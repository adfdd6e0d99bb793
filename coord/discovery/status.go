package discovery

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/base/wakeup"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/discovery"
)

// ownStatus is the status that the program itself reports. The registrations of one Keep share it, one after the other.
type ownStatus struct {
	now   atomic.Pointer[health]
	dirty chan struct{} // signalled when the status of the instance may have changed; has a capacity of 1
}

func newOwnStatus(h health) *ownStatus {
	o := &ownStatus{dirty: make(chan struct{}, 1)}
	o.now.Store(&h)
	return o
}

func (o *ownStatus) wakeWriter() { wakeup.Signal(o.dirty) }

// follow takes each status from a channel, which may be nil, until ctx ends or the channel is closed.
func (o *ownStatus) follow(ctx context.Context, statuses <-chan Status) {
	for statuses != nil {
		select {
		case <-ctx.Done():
			return
		case s, open := <-statuses:
			if !open {
				return
			}
			h := health{status: s}
			if err := s.check(); err != nil {
				h = health{Critical, reasonOf(err)}
			}
			o.now.Store(&h)
			o.wakeWriter()
		}
	}
}

// errUnwritten is in the cause of a registration that has ended because it couldn't become Critical.
var errUnwritten = errors.New("the instance has left its service, because the status critical couldn't be written")

// rewritePause is the time after which a failed write of the status is repeated.
const rewritePause = 5 * time.Second

// writeAll writes the status whenever it has changed. It reports the first of several failures in a row, and tries again.
func (r *Registration) writeAll(s *coord.Session) {
	var retry <-chan time.Time // nil after a successful write
	for {
		select {
		case <-r.ctx.Done():
			return
		case <-r.own.dirty:
		case <-retry:
		}
		misleading, err := r.write(r.ctx)
		switch {
		case err == nil || r.ctx.Err() != nil:
			retry = nil
			continue
		case misleading:
			r.leave(s, fmt.Errorf("%w: %w", errUnwritten, err))
			return
		case retry == nil:
			r.report(fmt.Errorf("couldn't write the status, so clients see an older one: %w", err))
		}
		retry = time.After(rewritePause)
	}
}

// write writes the current status and reason, unless they are already written. misleading says that this has failed, and
// clients may therefore use an instance that is Critical.
func (r *Registration) write(ctx context.Context) (misleading bool, err error) {
	select {
	case r.writing <- struct{}{}:
	case <-ctx.Done():
		return false, ctx.Err()
	}
	defer func() { <-r.writing }()
	now := r.health()
	if now == r.written {
		return false, nil
	}
	made, err := r.r.Report(ctx, r.lastWritten(), discovery.Status(now.status), now.reason)
	switch {
	case err == nil:
		r.mu.Lock()
		r.made = made
		r.mu.Unlock()
		r.written = now
		return false, nil
	case gone(err):
		r.end(ErrGone)
		return false, ErrGone
	case errors.Is(err, coord.ErrOutcomeUnknown):
		r.written = health{}
	}
	return now.status == Critical && r.written.status != Critical, err
}

// leave ends the registration for this reason, and removes the instance.
func (r *Registration) leave(s *coord.Session, why error) {
	r.report(why)
	r.end(why)
	ctx := context.WithoutCancel(r.ctx)
	go func() { // not a task: in an outage, it ends only with the session, and Registration.Close mustn't wait for that
		if r.quit(ctx) != nil {
			_ = s.Close(ctx) // after an error, the Client goes on trying
		}
	}()
}

// report passes an error of the registration itself to the log and to the function of OnStatus.
func (r *Registration) report(err error) {
	recipe.Log(r.conn).Warn("couldn't write the status of an instance", "service", r.at.Service, "id", r.at.ID, "error", err)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.changed != nil {
		r.changed(r.healthLocked().status, err)
	}
}
