package command

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"syscall"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/base/wakeup"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/op"
)

// InSessions calls work with one new session after the other, until it returns false, and closes each of them. The first
// session must open within --timeout, and later ones before ctx ends. The error says why no session was opened.
func (a *Invocation) InSessions(ctx context.Context, name string, ttl time.Duration, work func(*coord.Session) (again bool)) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	first, done := true, false
	err := a.WithSessionClient(ctx, func(ctx context.Context, client *coord.Client, opened func() bool) error {
		return client.Keeper(nil, coord.TTL(ttl), coord.Name(name)).Run(ctx, func(_ context.Context, s *coord.Session, _ func()) error {
			if !opened() {
				return context.DeadlineExceeded
			}
			if first {
				first = false
				a.NoteTTL(ttl, s.TTL())
			}
			a.UseSession(s)
			if work(s) {
				return coord.ErrSessionExpired
			}
			limited, cancel := a.Parting(ctx)
			defer cancel()
			if err := s.Close(limited); err != nil {
				a.Note("couldn't close the session, which expires within %s: %s", s.TTL(), PartingReason(err))
			}
			done = true
			stop() // or Run would begin again if the session was lost
			return nil
		})
	})
	if done {
		return nil
	}
	return err
}

// WithSessionClient calls f with a client that opens the command's sessions. f's context ends after
// --timeout, unless f has called opened by then, which reports whether that was in time.
func (a *Invocation) WithSessionClient(ctx context.Context, f func(_ context.Context, _ *coord.Client, opened func() bool) error) error {
	LeaveAtHangup(false)
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	// Not after a second, which the client may wait for a silent endpoint.
	late := time.AfterFunc(1500*time.Millisecond, func() {
		a.Note("%s; trying for %s (%s)", a.refusalOr("no member has opened a session yet"), a.Timeout, a.timeoutSetting())
	})
	defer late.Stop()
	limit := time.AfterFunc(a.Timeout, func() { stop(context.DeadlineExceeded) })
	defer limit.Stop()
	// Not Dial, because a session has its own connection.
	client, err := coord.New(append(a.ClientOptions(), coord.WithEndpoints(a.ClusterEndpoints()...))...)
	if err != nil {
		return err
	}
	defer client.Close()
	return f(ctx, client, sync.OnceValue(func() bool {
		late.Stop()
		return limit.Stop()
	}))
}

// UseSession makes s the session of the command's notes and programs.
func (a *Invocation) UseSession(s *coord.Session) {
	go a.Staleness().Follow(s.States())
	a.cluster = s.Conn().(recipe.Identifier).ClusterID()
}

// Parting returns the context for giving up what the command has in the cluster. ctx may have
// ended.
//
// A process can't finish that in the background, so it waits up to --timeout. But a person who has
// pressed Ctrl-C shouldn't wait for the end of an outage, nor should a command that holds nothing.
// Each step then gets the half second that the Go client allows after the end of a context.
func (a *Invocation) Parting(ctx context.Context) (context.Context, context.CancelFunc) {
	limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), a.Timeout)
	waits := a.OnlyWaits
	process := a.Cmd.Context() // ctx lacks the signal if something else has ended it first
	stop := context.AfterFunc(process, func() {
		if sig := interruptOf(process); sig == syscall.SIGINT || (sig != 0 && waits) {
			cancel()
		}
	})
	return limited, func() { stop(); cancel() }
}

// PartingReason is Reason for a call with the context of Parting.
func PartingReason(err error) string {
	if errors.Is(err, context.Canceled) {
		return "interrupted before a member answered"
	}
	return Reason(err)
}

// CheckTTL refuses a timeout that no session can have. The cluster itself may have stricter limits.
func CheckTTL(flag string, ttl time.Duration) error {
	if ttl < time.Millisecond || ttl%time.Millisecond != 0 {
		return fmt.Errorf("--%s %s: use at least 1ms, in whole milliseconds", flag, ttl)
	}
	return nil
}

// NoteTTL prints a note if the session has another timeout than requested.
func (a *Invocation) NoteTTL(asked, granted time.Duration) {
	switch {
	case granted > asked:
		a.Note("--ttl %s is less than this cluster grants: it is %s", asked, granted)
	case granted < asked:
		a.Note("--ttl %s is more than this cluster grants: it is %s", asked, granted)
	}
}

// WhileTaken calls f again while it reports that another session has what the command needs, for at most the time in
// which that session can expire. The session may belong to an earlier run that was killed.
func (a *Invocation) WhileTaken(ctx context.Context, what string, ttl time.Duration, f func() bool) {
	if !f() {
		return
	}
	patience := ttl + ttl/5
	a.Note("%s is there already; waiting up to %s for that to end", what, patience)
	for end := time.Now().Add(patience); time.Now().Before(end); {
		if wakeup.Sleep(ctx, min(patience/50, time.Second)) != nil {
			return
		}
		if !f() {
			return
		}
	}
}

// OfSession reports whether the error is about an existing ephemeral node.
func OfSession(err error) bool {
	e, ok := errors.AsType[*op.Error](err)
	return ok && e.Code == op.NodeExists && e.Stat != nil && e.Stat.EphemeralOwner != 0
}
