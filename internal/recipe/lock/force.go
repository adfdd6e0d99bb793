package lock

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/op"
)

// breakAttempts is the maximum number of attempts if the holder changes in the meantime.
const breakAttempts = 10

// Break takes a lock away from the holder with this token, or from the first holder if token is 0. It deletes the
// holder's node, and records that the lock was broken and by whom. The next waiter gets the lock with a higher token. A
// lock delay and the rest of a minimum hold don't apply: whoever uses force is expected to know that the holder is
// gone. Break also opens a lock that only a delay or a minimum hold keeps closed. The caller needs permission to delete
// children of the lock's directory. The error is not_holder if there is no such holder.
func Break(ctx context.Context, c recipe.Conn, name string, token op.Zxid, by string) (h *Participant, err error) {
	dir, err := recipe.Dir(recipe.LocksDir, name)
	if err != nil {
		return nil, err
	}
	look := inspectFirst // lists only the first participant of a long wait queue, which is usually the right one
	for range breakAttempts {
		i, lookErr := look(ctx, c, nameOf(recipe.LocksDir, dir), dir)
		if lookErr != nil {
			return nil, lookErr
		}
		i.split()
		h, err = breakHolder(ctx, c, i, token, by)
		switch {
		case i.Others > 0 && errors.Is(err, &op.Error{Code: op.NotHolder}):
			look = inspect
		case !errors.Is(err, errChanged):
			return h, err
		}
	}
	return h, err
}

// errChanged means that the lock has changed since it was read.
var errChanged = &op.Error{Code: op.BadVersion}

func breakHolder(ctx context.Context, c recipe.Conn, i *Info, token op.Zxid, by string) (*Participant, error) {
	all := i.Holders
	if i.Delayed != nil {
		all = []Participant{i.Delayed.node}
	}
	if len(all) == 0 && i.MinHoldOf != 0 {
		all = []Participant{i.minHold}
	}
	at := slices.IndexFunc(all, func(h Participant) bool { return token == 0 || h.Token == token })
	if at < 0 {
		return nil, &op.Error{Code: op.NotHolder, Outcome: op.Decided, Path: i.Dir, Detail: notHeldBy(i, token)}
	}
	h := all[at]
	record, err := recordOf(ctx, c, i.Dir, h.Token)
	if err != nil {
		return nil, err
	}
	end := ending(i.Dir, h.Path, h.mzxid, record, historyRecord{Token: h.Token, Owner: h.Owner, Session: h.Session, Ended: Broken, By: by})
	if i.MinHoldOf != 0 && h.Path != i.minHold.Path {
		end = append(end, deleteExact(i.minHold.Path, i.minHold.mzxid))
	}
	_, err = c.Do(ctx, &op.Txn{Then: end})
	e, ok := errors.AsType[*op.Error](err)
	switch {
	case !ok || e.Code != op.NoNode:
		return &h, err
	case e.Path == h.Path:
		return &h, (&waitQueue{conn: c, dir: i.Dir}).notHeld(ctx, h.Token, record)
	}
	return &h, errChanged
}

// notHeldBy describes that nobody holds a lock, or nobody with this token.
func notHeldBy(i *Info, token op.Zxid) string {
	if token == 0 || len(i.Holders) == 0 {
		if i.MinHoldOf != 0 {
			return fmt.Sprintf("nobody holds %s with token %d; a minimum hold keeps it closed after its last holder, token %d", i.Dir, token, i.MinHoldOf)
		}
		return "nobody holds " + i.Dir
	}
	return fmt.Sprintf("nobody holds %s with token %d, but %s does with token %d", i.Dir, token, i.Holders[0].Owner, i.Holders[0].Token)
}
