package lock

import (
	"context"
	"slices"

	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/schema/locknode"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// Sharing a lock with Curator or kazoo.
//
// Each of their recipes recognizes only nodes with its own mark right before the number, so no name suits all of them. Without a
// scheme, a participant of a lock follows the first node of the directory. If it is the first one
// itself, the state machine refuses the recipes that would ignore it (fsm/zookeeper.go). With a
// scheme, it always uses that library's names, and refuses to wait behind others.

// The naming schemes.
const (
	curatorMutex = "curator-mutex" // InterProcessMutex and LeaderSelector
	curatorRW    = "curator-rw"    // InterProcessReadWriteLock
	curatorLatch = "curator-latch" // LeaderLatch
	kazoo        = "kazoo"         // Lock, WriteLock, ReadLock and Election
)

// checkScheme refuses what the other library wouldn't respect.
func (s *Spec) checkScheme() error {
	switch {
	case s.Scheme == "":
	case !slices.Contains([]string{curatorMutex, curatorRW, kazoo}, s.Scheme):
		return op.Errorf(op.BadRequest, "the scheme of a lock is curator-mutex, curator-rw or kazoo, not %.32q", s.Scheme)
	case s.Mode == Slot:
		return op.Errorf(op.BadRequest, "a semaphore can't have a scheme: those of Curator and kazoo don't count coord's holders")
	case s.Mode == Read && s.Scheme == curatorMutex:
		return op.Errorf(op.BadRequest, "the scheme curator-mutex has no shared locks; curator-rw is that of InterProcessReadWriteLock")
	case s.AtLeast != 0:
		return op.Errorf(op.BadRequest, "a lock with a scheme can't have a minimum hold: Curator and kazoo would ignore it")
	}
	return nil
}

func (c *CandidateOptions) checkScheme() error {
	switch {
	case c.Scheme == "":
	case !slices.Contains([]string{curatorLatch, curatorMutex, kazoo}, c.Scheme):
		return op.Errorf(op.BadRequest, "the scheme of an election is curator-latch (LeaderLatch), curator-mutex (LeaderSelector) "+
			"or kazoo, not %.32q", c.Scheme)
	case c.Priority != 0:
		return op.Errorf(op.BadRequest, "a candidate with a scheme can't have a priority: Curator and kazoo would ignore it")
	}
	return nil
}

// needsDirectory reports whether clients of the scheme fail if the directory is deleted while it is empty. kazoo creates it only
// before the first attempt, and LeaderLatch stops campaigning if it finds none after it has lost its session.
func needsDirectory(scheme string) bool { return scheme == kazoo || scheme == curatorLatch }

// followsDowngrades reports whether the first participant has to look for a reader that the state machine doesn't count.
func (l *Lock) followsDowngrades() bool { return l.spec.Scheme == curatorRW && l.spec.Mode != Read }

// downgraded returns the path of a reader with a lower number than the first participant of a wait queue, or "". A writer of
// Curator that also takes the read lock gives that node the number of its write lock, so it isn't a sequence node. Such a node
// is created only while its writer is first. No further one can therefore appear.
func (l *waitQueue) downgraded(ctx context.Context, first string) (string, error) {
	own, _ := locknode.Number(first)
	for n, err := range recipe.Children(ctx, l.conn, l.dir) {
		if seq, ok := locknode.Number(n.Path); err != nil || (ok && seq < own && locknode.Shared(n.Path)) {
			return n.Path, err
		}
	}
	return "", nil
}

// awaitDowngraded waits until no downgraded writer is before p, which is the first participant.
func (l *Lock) awaitDowngraded(ctx context.Context, p *queuePosition, wait bool) error {
	for l.followsDowngrades() {
		reader, err := l.downgraded(ctx, p.path)
		switch {
		case reader == "" || err != nil:
			return err
		case !wait:
			return errBusy
		}
		l.report(p, 1)
		if err := l.awaitDeleted(ctx, &queuePosition{zxid: p.zxid}, watch.Filter{Path: reader}, anyEvent); err != nil {
			return err
		}
		if err := l.refresh(ctx, p); err != nil { // after a gap in the history, the next watch must begin later
			return err
		}
	}
	return nil
}

// addStrangers moves the waiters to the holders that another library regards as holders, because it ignores the nodes before them.
func (i *Info) addStrangers(first Participant) {
	own := namingScheme(op.Base(first.Path))
	used, closed := map[string]bool{}, map[string]bool{} // schemes with a participant, and with an exclusive one
	passes := func(p Participant) bool {
		s := locknode.Family(p.Path)
		holds := p.foreign && s != "" && s != own && (!used[s] || (p.Shared && !closed[s]))
		used[s], closed[s] = true, closed[s] || !p.Shared
		return holds
	}
	for _, h := range i.Holders {
		passes(h)
	}
	i.Waiters = slices.DeleteFunc(i.Waiters, func(w Participant) bool {
		holds := passes(w)
		if holds {
			i.Holders = append(i.Holders, w)
		}
		return holds
	})
}
