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

// scriptLock is a lock that the script has acquired.
type scriptLock struct {
	name, token string
	ended       string // as in the history; "" if that is unknown
}

// scriptLocks returns the locks that the environment lists. There is at least one, whose name is
// empty if the script has unset the variables.
func scriptLocks() (locks []scriptLock) {
	list := os.Getenv("COORD_SESSION_LOCKS")
	if list == "" { // an earlier release of the command has acquired the lock
		return []scriptLock{{name: os.Getenv("COORD_LOCK"), token: os.Getenv("COORD_FENCING_TOKEN")}}
	}

	for entry := range strings.SplitSeq(list, ",") {
		escaped, token, _ := strings.Cut(entry, "=")
		name, _ := url.QueryUnescape(escaped)
		locks = append(locks, scriptLock{name: name, token: token})
	}
	return locks
}

// listedToken returns the token of the script's lock that a release means, or "" if that isn't
// exactly one.
func listedToken(in spec.LockToken) string {
	meant := slices.DeleteFunc(scriptLocks(), func(l scriptLock) bool {
		other := l.name != in.Name || (in.Token != 0 && l.token != command.Decimal(in.Token))
		return other || hasReleaseMark(command.SessionSecret(), l.token)
	})
	if len(meant) != 1 {
		return ""
	}
	return meant[0].token
}

func markReleased(w command.WriteOptions, token string) {
	if token != "" && w.Session == os.Getenv("COORD_LOCK_SESSION") {
		// A message would make cron send mail for each run on a read-only file system. If the mark
		// is ever missed, the next acquire says so.
		_ = addReleaseMark(w.Secret, token)
	}
}

// unreleasedLocks returns the script's locks, except those that this session is known to have
// released, or tried to.
func unreleasedLocks(ctx context.Context, a *command.Invocation, session string) []scriptLock {
	locks := scriptLocks()
	for i, l := range locks {
		if l.name == "" {
			continue
		}
		if hasReleaseMark(command.SessionSecret(), l.token) {
			locks[i].ended = lock.Released
			continue
		}

		state, _, err := coord.Ask(ctx, a.Client, spec.ReadLock, &spec.LockName{Name: l.name})
		if err != nil {
			continue
		}

		for _, past := range state.History {
			if command.Decimal(past.Token) == l.token && sessionText(past.Session) == session {
				locks[i].ended = past.Released
			}
		}
	}
	return slices.DeleteFunc(locks, func(l scriptLock) bool { return l.ended == lock.Released })
}

// maxSessionLocks limits COORD_SESSION_LOCKS in bytes, because a large variable keeps a shell from
// starting programs.
const maxSessionLocks = 4096

// printSessionLocks prints the assignment of COORD_SESSION_LOCKS.
func printSessionLocks(a *command.Invocation, locks []scriptLock) {
	var entries []string
	for _, l := range locks {
		entries = append(entries, url.QueryEscape(l.name)+"="+l.token)
	}

	list := strings.Join(entries, ",")
	if len(list) > maxSessionLocks { // without the list, the session must never be replaced
		a.Out.Line("export COORD_LOCK_SESSION=")
		list = ""
	}
	a.Out.Line("export COORD_SESSION_LOCKS=%s", command.ShellQuote(list))
}

// endedWith explains the error of a session that has ended, and whose lock l may have ended with
// it.
func endedWith(err error, session string, l scriptLock) error {
	e := err.(*command.Error)
	e.Why = fmt.Sprintf("session_expired: session %s has ended, and ", session)
	switch {
	case l.name == "":
		e.Why += "without COORD_SESSION_LOCKS, it isn't known whether its lock was released"
	case l.ended == "":
		e.Why += fmt.Sprintf("its lock %q may have been lost: neither the lock's history nor %s shows a release",
			l.name, markDirectory())
	default:
		e.Why += fmt.Sprintf("its lock %q was lost (%s)", l.name, l.ended)
	}
	e.Next = "stop the work that needs that lock; to begin again in a new session, unset COORD_SESSION"
	return e
}
