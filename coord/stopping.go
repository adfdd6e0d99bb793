package coord

import (
	"context"
	"time"

	"github.com/coord-kv/coord/coord/internal/background"
)

// stopFunctions precedes the end of sessions. It stops the functions that run under their grants,
// and waits up to stopTime for them. The caller must close the sessions, and then call closed.
//
// All sessions take each step together, because a function may use several.
func stopFunctions(ctx context.Context, sessions ...*Session) (closed func()) {
	closing, closed := context.WithCancel(context.Background())
	var busy []<-chan struct{}
	for _, s := range sessions {
		if idle := background.WorkOf(s.e.life).Closing(closing.Done()); idle != nil {
			busy = append(busy, idle)
		}
	}
	if len(busy) == 0 {
		return closed
	}

	ctx, cancel := background.Graced(ctx)
	defer cancel()
	withdrawWaiters(ctx, sessions)

	// Before the functions are stopped, so that a job which is cut short can't be acknowledged.
	var drains []<-chan struct{}
	for _, s := range sessions {
		_ = background.Wait(ctx, s.Conn()) // if ctx has ended, closeSession reports it
		drains = append(drains, s.e.refuseRequests())
	}

	for i, s := range sessions {
		select {
		case <-drains[i]:
		case <-ctx.Done():
		}
		s.e.stopWork(ErrClosed)
	}

	limit := time.Now().Add(stopTime)
	for _, idle := range busy {
		select {
		case <-idle:
		case <-time.After(time.Until(limit)):
		}
	}
	return closed
}

// withdrawWaiters lets the sessions that may be kept for a function leave the lines in which they
// wait. If ctx ends first, a waiter's node can stay until its session ends.
func withdrawWaiters(ctx context.Context, sessions []*Session) {
	var leaving []*Session
	for _, s := range sessions {
		if background.Withdraw(s.Conn()) {
			leaving = append(leaving, s)
		}
	}
	for _, s := range leaving {
		_ = background.Wait(ctx, s.Conn())
	}
}

// keepForFunctions reports whether a function still runs under one of the session's locks, terms,
// runs or barriers. If so, the session looks closed to the program, but its keep-alives go on, and
// end is called when the last such function has returned. Otherwise the caller ends the session.
func (e *engine) keepForFunctions(end func()) bool {
	e.mu.Lock()
	defer e.mu.Unlock()

	// end needs e.mu, so it can't overtake the rest of this function.
	work := background.WorkOf(e.life)
	first := isOpen(work.Kept())
	if !work.Keep(end) {
		return false
	}
	if first && e.ended == nil {
		// A function may wait in a call or watch whose context never ends.
		room, message := e.p.room, e.p.message
		e.p.end(ErrClosed)
		e.p.room, e.p.message = room, message
		e.p.bye, e.p.drained = &call{done: make(chan answer, 1)}, func() {}
		e.stopWork(ErrClosed)
		e.tellPhase()
	}
	return true
}

// refuseRequests returns a channel that is closed when the earlier requests have been answered, or
// e.work has ended. Keep-alives go on until closeSession.
func (e *engine) refuseRequests() <-chan struct{} {
	e.mu.Lock()
	defer e.mu.Unlock()

	drain := e.work
	if e.p.bye == nil {
		e.p.bye = &call{done: make(chan answer, 1)}
		drain, e.p.drained = context.WithCancel(e.work)
		e.signal()
	}
	return drain.Done()
}

// isStopping reports whether refuseRequests was called, or the engine has ended.
func (e *engine) isStopping() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.p.drained != nil || e.work.Err() != nil
}
