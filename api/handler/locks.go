package handler

import (
	"cmp"
	"context"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/lock"
	"github.com/coord-kv/coord/op"
)

// AcquireLock answers spec.AcquireLock.
func AcquireLock(ctx context.Context, x Acquirer, in *spec.Acquire) (*spec.Grant, *Held, error) {
	s := lock.Spec{Name: in.Name, Mode: lock.Write, Slots: in.Limit, Options: in.Options, Waiting: x.Waiting}
	switch {
	case in.Limit > 0:
		s.Mode = lock.Slot
	case in.Shared:
		s.Mode = lock.Read
	}
	l, err := lock.NewLock(x, s)
	if err != nil {
		return nil, nil, err
	}
	var g *lock.Grant
	fits := func(p *lock.Participant) bool {
		return p.Shared == in.Shared && p.Slots == in.Limit && (in.Token == 0 || in.Token == p.Token)
	}
	resumed, err := x.Resume(fits, func(token op.Zxid) (err error) {
		g, err = lock.Held(x.Context(), x, in.Name, token)
		return err
	})
	switch {
	case resumed || err != nil:
	case in.Token != 0:
		_, err = lock.Held(x.Context(), x, in.Name, in.Token)
		err = cmp.Or(err, errNotResumable)
	case *in.Wait == 0:
		g, err = l.Try(x.Connected())
	default:
		g, err = l.Acquire(ctx)
	}
	if err != nil {
		return nil, nil, err
	}

	if in.AtLeast > 0 && !resumed {
		x.UndoWith(g.Undo)
	}
	lease, err := x.Grant(URLs{Token: g.Token, Renew: spec.RenewLock.URL(in.Name), Release: spec.ReleaseLock.URL(in.Name)})
	return &spec.Grant{
		Lock: in.Name, Token: g.Token, Session: lease.Session, Secret: lease.Secret, Owner: g.Owner, ExpiresIn: lease.ExpiresIn,
		Renew: lease.Renew, Release: lease.Release,
	}, &Held{Token: g.Token, Path: g.Path, Lost: g.Lost, Release: g.Release, Delay: in.Delay}, err
}

// errNotResumable is for a request that continues a grant which the session still has, but which doesn't belong to that request.
var errNotResumable error = &op.Error{
	Code: op.LockHeld, Outcome: op.Decided,
	Detail: "the session has this grant, but with another owner or mode, or for another request of this connection",
}

// ReleaseLock answers spec.ReleaseLock.
func ReleaseLock(ctx context.Context, x Acquirer, in *spec.LockToken) (*spec.Released, error) {
	_, dir, err := in.Dir()
	if err != nil {
		return nil, err
	}

	r, err := release(ctx, x, &grantKind{
		dir: dir,
		find: func() (string, error) {
			g, err := lock.Held(ctx, x, in.Name, 0)
			if err != nil {
				return "", err
			}
			return g.Path, nil
		},
		end: func(token op.Zxid) (released, error) {
			token, err := lock.Release(ctx, x, in.Name, token)
			return released{token: token}, err
		},
	}, in.Token)
	return &spec.Released{Lock: in.Name, Token: r.token, Released: !r.withdrawn, Withdrawn: r.withdrawn}, err
}

// BreakLock answers spec.BreakLock.
func BreakLock(ctx context.Context, x Request, in *spec.Break) (*spec.Broken, error) {
	h, err := lock.Break(ctx, x, in.Name, in.Token, in.By)
	if err != nil {
		return nil, err
	}
	return &spec.Broken{Lock: in.Name, Broken: participant(ctx, x, h, false)}, nil
}

// RenewLock answers spec.RenewLock. Without a token, it renews all grants that the session has of
// the lock, and names the first.
func RenewLock(ctx context.Context, x Request, in *spec.LockToken) (*spec.Renewed, error) {
	ttl, err := x.Confirm(ctx)
	if err != nil {
		return nil, err
	}

	grants, err := findOwn(x, func(c recipe.Conn) ([]*lock.Grant, error) { return lock.AllHeld(ctx, c, in.Name, in.Token) })
	var renewed op.Zxid
	for _, g := range grants {
		err = x.Adopt(ctx, g.Path, true)
		if err == nil {
			renewed = cmp.Or(renewed, g.Token)
		} else if !is(err, op.NotHolder) { // another thread may just have released its grant
			return nil, err
		}
	}
	if renewed == 0 {
		return nil, err
	}
	return &spec.Renewed{Lock: in.Name, Token: renewed, ExpiresIn: spec.Duration(ttl)}, nil
}

// ReadLock answers spec.ReadLock.
func ReadLock(ctx context.Context, x Request, in *spec.LockName) (*spec.Lock, error) {
	i, err := lock.Inspect(ctx, x, in.Name)
	if err != nil {
		return nil, err
	}
	l := lockOf(ctx, x, i)
	return &l, nil
}

// ListLocks lists the locks that are held or waited for.
func ListLocks(ctx context.Context, x Request, in *spec.Page) (*spec.Locks, error) {
	out := &spec.Locks{Locks: []spec.Lock{}, Deadlocks: [][]spec.Wait{}}
	var infos []*lock.Info
	page, err := eachName(x, recipe.LocksDir, *in, func(name string) error {
		i, err := lock.Inspect(ctx, x, name)
		if err == nil && (len(i.Holders)+len(i.Waiters) > 0 || i.MinHoldOf != 0 || i.Delayed != nil) {
			i.History = nil
			infos, out.Locks = append(infos, i), append(out.Locks, lockOf(ctx, x, i))
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	out.Next, out.Omitted = page.Next, page.Omitted
	for _, circle := range lock.Deadlocks(infos) {
		var waits []spec.Wait
		for _, w := range circle {
			waits = append(waits, spec.Wait(w))
		}
		out.Deadlocks = append(out.Deadlocks, waits)
	}
	return out, nil
}
