package lock

import (
	"context"
	"errors"

	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/schema/locknode"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// Lock delays.
//
// The node of a holder with a delay outlives its session, unless the owner closes the session. It stays the first node
// of the wait queue for the time of the delay, so no client can acquire the lock, whatever client library it uses. Such
// a node is called an orphan here.
//
// The delay doesn't apply to a participant with the same owner: it reclaims the lock, and deletes the orphan in the
// transaction of its own grant. For that it must be right behind the orphan. When such a participant arrives, the
// others therefore move to the end of the wait queue, one after the other, which preserves their order. Fencing tokens
// still grow, because those that have moved have new nodes.

// orphan describes the first node of the wait queue. If its session has ended, the node is an orphan, otherwise mzxid
// is 0. name is "" if the node wasn't read yet.
type orphan struct {
	name  string
	owner string
	mzxid op.Zxid
}

// orphanOf returns the description of the first node, which has this name.
func orphanOf(name string, n *op.Result) orphan {
	if n.Stat.Kind != op.TTL {
		return orphan{name: name}
	}
	return orphan{name: name, owner: ownerOf(n.Data), mzxid: n.Stat.Mzxid}
}

// look reads the first node if p waits for it, to find out whether it is an orphan.
func (l *Lock) look(ctx context.Context, p *queuePosition) error {
	first := p.rank.First
	if l.first(p) || l.predecessor(p) != first || p.orphan.name == first {
		return nil
	}
	n, err := l.participant(ctx, first, p.zxid)
	switch {
	case err != nil:
		return err
	case n == nil:
		if err := l.refresh(ctx, p); err != nil {
			return err
		}
		return l.look(ctx, p)
	}
	p.orphan = orphanOf(first, n)
	return nil
}

// waitsForOrphan reports whether p waits only for an orphan.
func (l *Lock) waitsForOrphan(p *queuePosition) bool {
	return p.orphan.mzxid != 0 && p.orphan.name == p.rank.First && l.predecessor(p) == p.rank.First
}

// canReclaim reports whether p may acquire the lock in place of the orphan: p is right behind it, wants to hold the
// lock alone, and has the same owner.
func (l *Lock) canReclaim(p *queuePosition) bool {
	return l.waitsForOrphan(p) && p.rank.Position == 1 && l.isExclusive() && p.orphan.owner == l.spec.Owner
}

// isExclusive reports whether the lock has one holder at a time.
func (l *Lock) isExclusive() bool { return l.spec.Mode == Exclusive || l.spec.Mode == Write }

// changed reports whether an error means that a node to be deleted has changed or is already deleted.
func changed(err error) bool {
	return errors.Is(err, &op.Error{Code: op.NoNode}) || errors.Is(err, &op.Error{Code: op.BadVersion})
}

// awaitOrphan waits until the orphan is deleted, or until a participant with its owner is behind p. Then p moves to the
// end.
func (l *Lock) awaitOrphan(ctx context.Context, p *queuePosition) error {
	for heir, err := l.reclaimerBehind(ctx, p); ; {
		switch {
		case err != nil:
			return err
		case heir:
			return l.requeue(ctx, p)
		}
		var came []string
		var gone bool
		if came, gone, err = l.watchOrphan(ctx, p); err == nil && (gone || len(came) == 0) {
			if gone {
				return l.refresh(ctx, p)
			}
			p.orphan = orphan{}
			return nil
		}
		for _, name := range came {
			if err == nil && !heir {
				heir, err = l.checkReclaimer(ctx, p, name)
			}
		}
	}
}

// watchOrphan waits until participants arrive, and returns their names, or until the orphan is deleted. If it returns
// neither, the orphan has changed, or changes may have been missed.
func (l *Lock) watchOrphan(ctx context.Context, p *queuePosition) (came []string, gone bool, err error) {
	f := watch.Filter{
		Path: l.dir, Scope: watch.Children, Types: watch.TypesOf(op.Created, op.Changed, op.Deleted),
	}
	first := op.Join(l.dir, p.rank.First)
	err = l.awaitEvents(ctx, p, f, func(list []op.Event) bool {
		again := false
		for _, ev := range list {
			switch {
			case ev.Path == first:
				gone, again = gone || deleted(ev), true
			case ev.Type == op.Created:
				came = append(came, op.Base(ev.Path))
			}
		}
		if again {
			came = nil
		}
		return again || len(came) > 0
	})
	return came, gone, err
}

// reclaimerBehind reports whether a participant behind p can reclaim the lock.
func (l *Lock) reclaimerBehind(ctx context.Context, p *queuePosition) (bool, error) {
	for n, err := range recipe.Children(ctx, l.conn, l.dir) {
		if err != nil || l.isReclaimer(p, op.Base(n.Path), n.Data, &n.Stat) {
			return err == nil, err
		}
	}
	return false, nil
}

// checkReclaimer reports whether the participant with this name can reclaim the lock.
func (l *Lock) checkReclaimer(ctx context.Context, p *queuePosition, name string) (bool, error) {
	n, err := l.participant(ctx, name, p.zxid)
	return err == nil && n != nil && l.isReclaimer(p, name, n.Data, n.Stat), err
}

func (l *Lock) isReclaimer(p *queuePosition, name string, data []byte, stat *op.Stat) bool {
	_, numbered := locknode.Number(name)
	c, ours := participantOf(data)
	return numbered && ours && c.Owner == p.orphan.owner && !locknode.Shared(name) && stat.EphemeralOwner != 0 && stat.Czxid > p.token
}

// requeue moves p to the end of the wait queue.
func (l *Lock) requeue(ctx context.Context, p *queuePosition) error {
	id, err := newID(l.rand)
	if err != nil {
		return err
	}
	prefix, _ := l.spec.Mode.prefix(namingScheme(p.name()), id, l.spec.Slots)
	q, err := l.enter(ctx, prefix, nil, l.leaving(p)...)
	if err == nil {
		*p = *q
	}
	return err
}
