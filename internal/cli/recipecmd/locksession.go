package recipecmd

import (
	"context"
	"fmt"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/recipe/lock"
)

// The session that coord locks acquire makes for a script ends with its last release, but stays in
// the script's environment. The next lock may get a new session only if the script relies on no
// lock of the old one: otherwise its keep-alives would succeed again, and it would go on without
// that lock. The cluster keeps nothing of an ended session, and coord locks release can't change
// the environment. So the environment lists the locks, and release marks or their histories say
// how they ended.

// listedToken returns the token of the script's lock that a release means, or "" if that isn't
// exactly one.
func listedToken(in spec.LockToken) string {
	locks := command.ScriptLocks()
	if _, own := command.InheritedGrants(command.SessionID("")); own != nil {
		locks = own.Locks
	}

	meant := slices.DeleteFunc(locks, func(l command.ScriptLock) bool {
		other := l.Name != in.Name || (in.Token != 0 && l.Token != command.Decimal(in.Token))
		return other || command.HasReleaseMark(command.SessionSecret(""), l.Token)
	})
	if len(meant) != 1 {
		return ""
	}
	return meant[0].Token
}

func markReleased(w command.WriteOptions, token string) {
	_, wrapped := command.InheritedGrants(w.Session)
	if token != "" && (wrapped != nil || w.Session == os.Getenv("COORD_LOCK_SESSION")) {
		// A message would make cron send mail for each run on a read-only file system. If the mark
		// is ever missed, the next acquire says so.
		_ = command.AddReleaseMark(w.Secret, token)
	}
}

// unreleasedLocks returns the script's locks, except those that this session is known to have
// released, or tried to.
func unreleasedLocks(ctx context.Context, a *command.Invocation, session string) []command.ScriptLock {
	locks := command.ScriptLocks()
	for i, l := range locks {
		if l.Name == "" {
			continue
		}
		if command.HasReleaseMark(command.SessionSecret(""), l.Token) {
			locks[i].Ended = lock.Released
			continue
		}

		state, _, err := coord.Ask(ctx, a.Client, spec.ReadLock, &spec.LockName{Name: l.Name})
		if err != nil {
			continue
		}

		for _, past := range state.History {
			if command.Decimal(past.Token) == l.Token && sessionText(past.Session) == session {
				locks[i].Ended = past.Released
			}
		}
	}
	return slices.DeleteFunc(locks, func(l command.ScriptLock) bool { return l.Ended == lock.Released })
}

// maxSessionLocks limits COORD_SESSION_LOCKS in bytes, because a large variable keeps a shell from
// starting programs.
const maxSessionLocks = 4096

// printSessionLocks prints the assignment of COORD_SESSION_LOCKS.
func printSessionLocks(a *command.Invocation, locks []command.ScriptLock) {
	var entries []string
	for _, l := range locks {
		entry := url.QueryEscape(l.Name) + "=" + l.Token
		if l.Shared {
			entry += "=shared"
		}
		entries = append(entries, entry)
	}

	list := strings.Join(entries, ",")
	if len(list) > maxSessionLocks { // without the list, the session must never be replaced
		a.Out.Line("export COORD_LOCK_SESSION=")
		list = ""
	}
	a.Out.Line("export COORD_SESSION_LOCKS=%s", command.ShellQuote(list))
}

// printGrants adds a lock to COORD_GRANTS, if its session is that of a command such as coord lock.
func printGrants(a *command.Invocation, w command.WriteOptions, got command.ScriptLock) {
	all, own := command.InheritedGrants(w.Session)
	if own == nil {
		return
	}

	own.Locks = append(slices.DeleteFunc(own.Locks, func(l command.ScriptLock) bool {
		return command.HasReleaseMark(w.Secret, l.Token)
	}), got)
	if list := command.FormatGrants(all); len(list) <= 4*maxSessionLocks {
		a.Out.Line("export COORD_GRANTS=%s", command.ShellQuote(list))
	} else {
		a.Note("COORD_GRANTS has no room for lock %q; to fence coord txn with this lock, add --fence", got.Name)
	}
}

// endedWith explains the error of a session that has ended, and whose lock l may have ended with
// it.
func endedWith(err error, session string, l command.ScriptLock) error {
	e := err.(*command.Error)
	e.Why = fmt.Sprintf("session_expired: session %s has ended, and ", session)
	switch {
	case l.Name == "":
		e.Why += "without COORD_SESSION_LOCKS, it isn't known whether its lock was released"
	case l.Ended == "":
		e.Why += fmt.Sprintf("its lock %q may have been lost: neither the lock's history nor %s shows a release",
			l.Name, command.MarkDirectory())
	default:
		e.Why += fmt.Sprintf("its lock %q was lost (%s)", l.Name, l.Ended)
	}
	e.Next = "stop the work that needs that lock; to begin again in a new session, unset COORD_SESSION"
	return e
}
