package nodecmd

import (
	"context"
	"encoding/json"
	"errors"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/protocol/locknode"
	"github.com/coord-kv/coord/op"
)

// chooseSession sets the session of a transaction. named is the value of --session.
//
// An idempotency key ends with its session. So the user's key must not go into a session that
// another command has opened for one run of a script; see leaveSession.
func chooseSession(ctx context.Context, a *command.Invocation, w *command.WriteOptions, named string, body []byte) (standIn string, _ error) {
	w.Session = command.SessionID(named)
	if w.Session == "" {
		return "", nil
	}
	w.Secret = command.SessionSecret()
	if w.Secret == "" {
		return "", command.NoSecret(w.Session)
	}
	if named != "" || !isOfOneRun(w.Session) {
		return "", nil
	}

	if !a.Cmd.Flags().Changed("idempotency-key") {
		// After an unknown outcome, the error proposes this command with the generated key, which
		// only this session has.
		line := slices.Concat(command.Typed(a.Cmd), []string{"--session", w.Session})
		a.Cmd.SetContext(command.WithTyped(a.Cmd.Context(), line))
		return "", nil
	}

	switch ephemeral, lasting := kindsOfWrites(body); {
	case ephemeral && lasting:
		return "", &command.Error{
			Code: command.ExitUsage, Err: errors.New("--idempotency-key can't keep the next run from repeating this transaction"),
			Why:  "its ephemeral nodes need the session of this run, and a key ends with its session",
			Next: `create the ephemeral nodes in a transaction of their own; for a key that is valid only in this run, add --session "$COORD_SESSION"`,
		}
	case ephemeral:
		return "", nil
	}

	return leaveSession(ctx, a, w)
}

// unfenced matches the directory of a recipe whose grants can't fence a write.
var unfenced = regexp.MustCompile(`^/(once|queues|groups|double-barriers)/[^/]+`)

// leaveSession replaces the session of w by fencing tokens, which guard each attempt as it would
// have, but don't count for the key. The environment can't supply them: its token may be that of an
// outer command, or of a lock that was released.
//
// For a grant without such a token, a shared lock node of the session stands in, which the caller
// must delete. It is below /history, which the recipe's access rule covers.
func leaveSession(ctx context.Context, a *command.Invocation, w *command.WriteOptions) (standIn string, _ error) {
	s, _, err := coord.Ask(ctx, a.Client, spec.OfSessions.Read, &spec.SessionName{ID: w.Session}, command.WriteOptions{Secret: w.Secret}.Header())
	if errors.Is(err, &op.Error{Code: op.NoSession}) {
		return "", op.Errorf(op.SessionExpired, "session %s has ended", w.Session)
	} else if err != nil {
		return "", err
	}

	given := w.Fence
	fence := func(dir string, token op.Zxid) {
		w.Fence = strings.TrimPrefix(w.Fence+",", ",") + url.PathEscape(dir) + "=" + command.Decimal(token)
	}
	for _, node := range s.Nodes {
		if dir := unfenced.FindString(node); dir != "" && standIn == "" {
			dir = locknode.HistoryDir + dir
			made, _, err := coord.Ask(ctx, a.Client, spec.RunTxn, &spec.Txn{Ops: []spec.Operation{
				&spec.CreateOp{Target: spec.Target{Path: spec.Path(dir)}, Kind: op.Container, Parents: true, Replace: true},
				&spec.CreateOp{Target: spec.Target{Path: spec.Path(dir + "/txn-__READ__")}, Kind: op.Ephemeral, Sequence: true},
			}}, command.WriteOptions{Session: w.Session, Secret: w.Secret}.Header())
			if err != nil {
				return "", err
			}
			standIn = made.Results[1].Path
			fence(dir, made.Zxid)
		}

		// The stand-in of a parallel command may go at any moment.
		if op.Within(node, locknode.HistoryDir) || (locknode.Family(node) == "" && locknode.Slots(node) == 0) {
			continue
		}
		l, _, err := coord.Ask(ctx, a.Client, spec.ReadLock, &spec.LockName{Name: op.Parent(node)})
		if err != nil {
			return standIn, err
		}
		if len(l.Holders) == 0 { // a leader that is stopping for a transfer shows as the first waiter
			l.Holders = l.Waiters[:min(1, len(l.Waiters))]
		}
		for _, h := range l.Holders {
			if h.Session == s.ID {
				fence(op.Parent(node), h.Token)
			}
		}
	}

	if w.Fence == given {
		return "", &command.Error{
			Code: command.ExitConflict, Err: errors.New("the session of this run holds nothing that could guard the transaction"),
			Why:  "its lock or other grant has ended, or you may not read it",
			Next: `stop the work that needs it; to write anyway, with a key that is valid only in this run, add --session "$COORD_SESSION"`,
		}
	}
	w.Session, w.Secret = "", ""
	return standIn, nil
}

// deleteStandIn doesn't leave the node to its session, which in a worker outlasts many jobs.
func deleteStandIn(ctx context.Context, a *command.Invocation, path string) {
	in := &spec.NodeDeletion{NodePath: spec.NodePath{Path: path}}
	w := command.WriteOptions{Session: command.SessionID(""), Secret: command.SessionSecret()}
	_, _, err := command.AskToDelete(context.WithoutCancel(ctx), a, spec.DeleteNode, in, w)
	if err != nil && !errors.Is(err, coord.ErrSessionExpired) {
		a.Note("couldn't delete %s, which ends with its session: %s", path, command.Reason(err))
	}
}

// isOfOneRun reports whether the session in the environment was opened by coord locks acquire, or
// by a command that runs a program.
func isOfOneRun(session string) bool {
	_, wrapped := os.LookupEnv("COORD_OUTER_SESSIONS")
	secret, _ := os.ReadFile(os.Getenv("COORD_SESSION_SECRET_FILE")) // only such a command has the file
	return session == os.Getenv("COORD_LOCK_SESSION") || (wrapped && command.SessionSecret() == strings.TrimSpace(string(secret)))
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
