package nodecmd

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"slices"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/op"
)

// chooseSession sets the session of a transaction. named is the value of --session.
//
// An idempotency key ends with its session. So the user's key must not go into a session that
// another command has opened for one run of a script.
func chooseSession(ctx context.Context, a *command.Invocation, w *command.WriteOptions, named string, body []byte) error {
	w.Session = command.SessionID(named)
	if w.Session == "" {
		return nil
	}
	w.Secret = command.SessionSecret()
	if w.Secret == "" {
		return command.NoSecret(w.Session)
	}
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
	case ephemeral && lasting:
		return &command.Error{
			Code: command.ExitUsage, Err: errors.New("--idempotency-key can't keep the next run from repeating this transaction"),
			Why:  "its ephemeral nodes need the session of this run, and a key ends with its session",
			Next: `create the ephemeral nodes in a transaction of their own; for a key that is valid only in this run, add --session "$COORD_SESSION"`,
		}
	case ephemeral:
		return nil
	}

	// In the session, the transaction would fail once that has ended, and scripts may rely on it.
	_, _, err := coord.Ask(ctx, a.Client, spec.OfSessions.Read, &spec.SessionName{ID: w.Session}, command.WriteOptions{Secret: w.Secret}.Header())
	if errors.Is(err, &op.Error{Code: op.NoSession}) {
		return op.Errorf(op.SessionExpired, "session %s has ended", w.Session)
	}

	w.Session, w.Secret = "", ""
	return err
}

// isOfOneRun reports whether the session in the environment was opened by coord locks acquire, or
// by a command that runs a program.
func isOfOneRun(session string) bool {
	_, wrapped := os.LookupEnv("COORD_OUTER_SESSIONS")
	return session == os.Getenv("COORD_LOCK_SESSION") || (wrapped && os.Getenv("COORD_SESSION_SECRET") == "")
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
