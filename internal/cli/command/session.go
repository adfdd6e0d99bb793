package command

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/protocol/endpoint"
	"github.com/coord-kv/coord/internal/recipe"
)

// InSessions calls work with one new session after the other, until it returns false, and closes each of them. The first
// session must open within --timeout, and later ones before ctx ends. The error says why no session was opened.
func (a *Invocation) InSessions(ctx context.Context, name string, ttl time.Duration, work func(*coord.Session) (again bool)) error {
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
	client, err := a.Dial(ctx)
	if err != nil {
		return err
	}
	defer client.Close()
	first, done := true, false
	err = client.Keeper(nil, coord.TTL(ttl), coord.Name(name)).Run(ctx, func(_ context.Context, s *coord.Session, _ func()) error {
		if first {
			late.Stop()
			if !limit.Stop() {
				return context.DeadlineExceeded
			}
			first = false
			a.NoteTTL(ttl, s.TTL())
		}
		go a.Staleness().Follow(s.States())
		a.cluster = s.Conn().(recipe.Identifier).ClusterID()
		if work(s) {
			return coord.ErrSessionExpired
		}
		limited, cancel := a.parting(ctx)
		defer cancel()
		if err := s.Close(limited); err != nil {
			a.Note("couldn't close the session, which expires within %s: %s", s.TTL(), partingReason(err))
		}
		done = true
		stop(nil) // or Run would begin again if the session was lost
		return nil
	})
	if done {
		return nil
	}
	return err
}

// parting returns the context for giving up what the command has in the cluster. ctx may have
// ended.
//
// A process can't finish that in the background, so it waits up to --timeout. But a person who has
// pressed Ctrl-C shouldn't wait for the end of an outage, nor should a command that holds nothing.
// Each step then gets the half second that the Go client allows after the end of a context.
func (a *Invocation) parting(ctx context.Context) (context.Context, context.CancelFunc) {
	limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), a.Timeout)
	waits := a.onlyWaits
	stop := context.AfterFunc(ctx, func() {
		if sig := interruptOf(ctx); sig == syscall.SIGINT || (sig != 0 && waits) {
			cancel()
		}
	})
	return limited, func() { stop(); cancel() }
}

// partingReason is Reason for a call with the context of parting.
func partingReason(err error) string {
	if errors.Is(err, context.Canceled) {
		return "no member has answered, and an interrupted command doesn't wait"
	}
	return Reason(err)
}

// SessionID returns the session from the flag or the environment. Its secret comes only from the environment, because
// other users of the machine can see command lines.
func SessionID(flag string) string {
	if flag != "" {
		return flag
	}
	return os.Getenv("COORD_SESSION")
}

// SessionSecret returns the secret of SessionID(flag). Commands such as coord lock give it to their
// program in a file. They leave COORD_SESSION_SECRET, which the program may need for another session.
func SessionSecret(flag string) string {
	if _, own := InheritedGrants(SessionID(flag)); own != nil && own.Secret() != "" {
		return own.Secret()
	}
	if s := os.Getenv("COORD_SESSION_SECRET"); s != "" {
		return s
	}
	b, _ := os.ReadFile(os.Getenv("COORD_SESSION_SECRET_FILE")) // without the file, the secret is empty
	return strings.TrimSpace(string(b))
}

// SecretToSend returns SessionSecret(id), or an error if there is none, or if it belongs to the
// session of an outer command in another cluster.
//
// Other endpoints may still be that cluster, such as a member's socket, so its ID decides. Going on
// without the session instead would drop the guard of a transaction.
func (a *Invocation) SecretToSend(ctx context.Context, id string) (string, error) {
	secret := SessionSecret(id)
	if secret == "" {
		return "", NoSecret(id)
	}

	all, _ := InheritedGrants(id)
	i := slices.IndexFunc(all, func(g Grants) bool { return g.Secret() == secret })
	if i < 0 || all[i].Cluster == 0 || endpoint.Covers(strings.Split(all[i].Endpoints, ","), a.Endpoints, false) {
		return secret, nil
	}

	client, err := a.Dial(ctx)
	if err != nil {
		return "", NotReached(err, "find out whether session "+all[i].Session+" belongs to this cluster")
	}
	defer client.Close()
	if client.Conn().(recipe.Identifier).ClusterID() != all[i].Cluster {
		return "", &Error{
			Code: ExitDenied, Err: fmt.Errorf("session %s belongs to another cluster than %s", all[i].Session, a.clusterName()),
			Why:  "the command that runs this one has opened it at " + all[i].Endpoints + ", so its secret isn't sent",
			Next: "to work without that session and its locks, put COORD_SESSION= before this command",
		}
	}
	return secret, nil
}

// NoSecret returns the error for a request in a session whose secret isn't set.
func NoSecret(id string) error {
	e := &Error{
		Code: ExitDenied, Err: fmt.Errorf("the secret of session %s is missing", id),
		Why:  "requests in a session need its secret",
		Next: "set COORD_SESSION_SECRET to the secret that was printed when the session was opened",
	}
	if _, own := InheritedGrants(id); own != nil {
		e.Why += "; the outer command has ended, or runs as another user"
		e.Next = withoutSession
	}
	return e
}

const withoutSession = "to work without that session, put COORD_SESSION= before this command; its locks then guard only writes with --fence"
