package nodecmd

import (
	"context"
	"encoding/json"
	"errors"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/lock"
	"github.com/coord-kv/coord/op"
)

// chooseSession sets the session of a transaction. named is the value of --session.
//
// An idempotency key ends with its session. So the user's key must not go into a session that
// another command has opened for one run of a script; see leaveSession.
func chooseSession(ctx context.Context, a *command.Invocation, w *command.WriteOptions, named string, body []byte) error {
	w.Session = command.SessionID(named)
	if w.Session == "" {
		return nil
	}
	secret, err := a.SecretToSend(ctx, w.Session)
	if err != nil {
		return err
	}
	w.Secret = secret
	if named != "" || !isOfOneRun(w.Session) {
		return nil
	}

	if !a.Cmd.Flags().Changed("idempotency-key") {
		// After an unknown outcome, the error proposes this command with the generated key, which
		// only this session has.
		line := slices.Concat(command.Typed(a.Cmd), []string{"--session", w.Session})
		a.Cmd.SetContext(command.WithTyped(a.Cmd.Context(), line))
		return nil
	}

	switch ephemeral, lasting := kindsOfWrites(body); {
	case ephemeral && lasting && w.Secret == os.Getenv("COORD_SESSION_SECRET") && w.Session != os.Getenv("COORD_LOCK_SESSION"):
		// A script that exports the secret uses the session on purpose, as with --session.
		a.Note("the idempotency key is valid only in this run, because ephemeral nodes need its session")
		return nil
	case ephemeral && lasting:
		return &command.Error{
			Code: command.ExitUsage, Err: errors.New("--idempotency-key can't keep the next run from repeating this transaction"),
			Why:  "its ephemeral nodes need the session of this run, and a key ends with its session",
			Next: `create the ephemeral nodes in a transaction of their own; for a key that is valid only in this run, add --session "$COORD_SESSION"`,
		}
	case ephemeral:
		return nil
	}

	return leaveSession(ctx, a, w)
}

// asGuard follows the id in Coord-Session if the key is to stay outside of the session.
const asGuard = ";guard"

// maxFenceBytes keeps the header of the tokens within the usual limits of members and proxies.
const maxFenceBytes = 4096

// leaveSession replaces the session of w by the fencing tokens of this process, which guard each
// attempt but don't count for the key. If none belongs to the session, that stays as a guard.
func leaveSession(ctx context.Context, a *command.Invocation, w *command.WriteOptions) error {
	_, _, err := coord.Ask(ctx, a.Client, spec.OfSessions.Read, &spec.SessionName{ID: w.Session}, command.WriteOptions{Secret: w.Secret}.Header())
	if errors.Is(err, &op.Error{Code: op.NoSession}) {
		return op.Errorf(op.SessionExpired, "session %s has ended", w.Session)
	} else if err != nil {
		return err
	}

	all, own := command.InheritedGrants(w.Session)
	here := command.Grants{Endpoints: strings.Join(a.Endpoints, ",")}
	if own != nil {
		here = *own
	} else if w.Session == os.Getenv("COORD_LOCK_SESSION") {
		all = append(all, command.Grants{Session: w.Session, Endpoints: here.Endpoints, Locks: command.ScriptLocks()})
	}

	fenced := false
	seen := map[string]bool{} // a lock that was acquired again counts with its last token
grants:
	for _, g := range slices.Backward(all) {
		for _, l := range slices.Backward(g.Locks) {
			if l.Name == "" || seen[l.Name] || command.HasReleaseMark(command.SessionSecret(g.Session), l.Token) {
				continue
			}
			if !g.SameCluster(here) {
				a.Note("%q doesn't fence the transaction, because its command has other endpoints", l.Name)
				continue
			}
			if len(w.Fence) > maxFenceBytes {
				a.Note("this process has so many locks that only some of them fence the transaction; name those that must with --fence")
				break grants
			}

			fence, err := fenceOf(ctx, a, g.Session, l)
			if err != nil {
				return err
			} else if fence != "" {
				w.Fence = strings.TrimPrefix(w.Fence+","+fence, ",")
				seen[l.Name], fenced = true, fenced || g.Session == w.Session
			}
		}
	}

	w.Session += asGuard
	if fenced {
		w.Session, w.Secret = "", ""
	}
	return nil
}

// fenceOf returns the fencing token of l, or "" if it was released or the caller can't use it.
func fenceOf(ctx context.Context, a *command.Invocation, session string, l command.ScriptLock) (string, error) {
	state, _, err := coord.Ask(ctx, a.Client, spec.ReadLock, &spec.LockName{Name: l.Name})
	switch {
	case errors.Is(err, &op.Error{Code: op.Denied}):
		a.Note("%q doesn't fence the transaction, because you may not read it", l.Name)
		return "", nil
	case errors.Is(err, &op.Error{Code: op.NoLock}):
		state = new(spec.Lock)
	case err != nil:
		return "", err
	}

	for _, past := range state.History {
		if command.Decimal(past.Token) == l.Token && past.Released == lock.Released {
			return "", nil
		}
	}

	name := url.PathEscape(spec.Dir(l.Name).In(recipe.LocksDir)) + "="
	if !l.Term {
		return name + l.Token, nil
	}

	// A leader that is stopping for a transfer has no term, but its node still keeps others out.
	if line := slices.Concat(state.Holders, state.Waiters); len(line) > 0 && line[0].Session.String() == session {
		return name + command.Decimal(line[0].Token), nil
	}
	return "term:" + name + l.Token, nil
}

// isOfOneRun reports whether the session in the environment was opened by coord locks acquire, or
// by a command that runs a program.
func isOfOneRun(session string) bool {
	if _, own := command.InheritedGrants(session); own != nil {
		return true
	}

	_, wrapped := os.LookupEnv("COORD_OUTER_SESSIONS")
	secret, _ := os.ReadFile(os.Getenv("COORD_SESSION_SECRET_FILE")) // only such a command has the file
	return session == os.Getenv("COORD_LOCK_SESSION") || (wrapped && command.SessionSecret(session) == strings.TrimSpace(string(secret)))
}

// kindsOfWrites reports whether a transaction has writes whose effect ends with their session, and
// whether it has others.
func kindsOfWrites(body []byte) (ephemeral, lasting bool) {
	var txn struct{ Ops, Else []struct{ Op, Kind string } }
	if json.Unmarshal(body, &txn) != nil {
		return false, false // the member names the mistake
	}

	for _, o := range slices.Concat(txn.Ops, txn.Else) {
		switch {
		case o.Op == "lead", o.Kind == op.Ephemeral.String():
			ephemeral = true
		case slices.Contains([]string{"create", "set", "delete", "set_acl", "set_quota"}, o.Op):
			lasting = true
		}
	}
	return ephemeral, lasting
}
