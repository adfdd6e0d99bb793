package lock

import (
	"cmp"
	"context"
	crand "crypto/rand"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/schema/locknode"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// Mode is the way to hold a lock.
type Mode uint8

const (
	Exclusive Mode = iota // held by one client: a mutex
	Write                 // held by one client, in a lock that also has readers
	Read                  // held together with other readers
	Slot                  // one of Spec.Slots holders: a semaphore
)

// Spec describes a lock to acquire.
type Spec struct {
	Name  string // one path segment below /locks, or the path of a directory, which begins with a slash
	Mode  Mode
	Slots int // of a semaphore, at least 1; all participants must give the same number
	Options
	Waiting func(ahead int) // called with the number of participants ahead, whenever it changes; 0: only a minimum hold is left; may be nil
	Rand    io.Reader       // default: crypto/rand.Reader

	// Scoped means that the lock is held only while a function runs, and that the caller isn't inside such a function. Scoped
	// participants wait for each other even if they have the same session and owner.
	Scoped bool
}

// Options are what clients can choose for a lock. The HTTP API and the command line take their parameters from the tags,
// which package api/spec describes.
type Options struct {
	Owner string `json:"owner" max:"512" doc:"name of the holder, shown to others; a client with the same owner passes the lock's delay (default: the session's ID)"`
	Label
	AtLeast time.Duration `json:"at_least" doc:"minimum time that an exclusive lock stays taken, even if it is released or its holder dies; up to 24h"`
	Delay   time.Duration `json:"delay" doc:"if the session of an exclusive lock is lost, the time for which only a client with the same owner can acquire it; up to 24h"`

	MaxAhead int `json:"max_ahead" min:"1" max:"1000000" doc:"don't wait if more clients than this are ahead, including holders (default: no limit)"`

	Scheme string `json:"scheme" max:"32" enum:"curator-mutex,curator-rw,kazoo" doc:"share the lock with a ZooKeeper library: curator-mutex (InterProcessMutex), curator-rw (InterProcessReadWriteLock) or kazoo"`
}

// Label has the texts that a participant stores for people who look at the lock. The responses about participants have the
// same fields.
type Label struct {
	Metadata string `json:"metadata,omitempty" max:"4096" doc:"text for people who look at the lock"`
}

// Lock is a lock that a session can acquire. Several calls may wait in it at the same time if their owners differ.
type Lock struct {
	waitQueue
	spec Spec
	rule op.Rule
	rand io.Reader
}

// NewLock returns a lock without acquiring it. The error is bad_path, bad_request or too_large.
func NewLock(c recipe.Conn, s Spec) (*Lock, error) {
	dir, err := recipe.Dir(recipe.LocksDir, s.Name)
	if err != nil {
		return nil, err
	}
	if err := s.check(); err != nil {
		return nil, err
	}
	s.Owner = cmp.Or(s.Owner, c.Session().String())
	l := &Lock{spec: s, rule: op.Rule{Shared: s.Mode == Read, Slots: int32(s.Slots)}, rand: s.Rand}
	if l.rand == nil {
		l.rand = crand.Reader
	}
	data := encode(participantData{Owner: s.Owner, Label: s.Label, Scoped: s.Scoped, Scheme: s.Scheme})
	l.waitQueue = waitQueue{conn: c, dir: dir, data: data, delay: s.Delay, stays: needsDirectory(s.Scheme)}
	return l, nil
}

// maxSlots is the maximum size of a semaphore, which is part of the names of its lock nodes.
const maxSlots = 1_000_000

// maxDelay is the maximum of Delay and AtLeast. During that time, only Break can open the lock.
const maxDelay = 24 * time.Hour

func (s *Spec) check() error {
	switch {
	case s.Mode > Slot:
		return op.Errorf(op.BadRequest, "unknown mode %d", s.Mode)
	case s.Mode == Slot && (s.Slots < 1 || s.Slots > maxSlots):
		return op.Errorf(op.BadRequest, "a semaphore must have 1 to %[2]d slots, not %[1]d", s.Slots, maxSlots)
	case s.Mode != Slot && s.Slots != 0:
		return op.Errorf(op.BadRequest, "slots can be set only for a semaphore")
	case s.AtLeast != 0 && (s.Mode == Read || s.Mode == Slot):
		return op.Errorf(op.BadRequest, "a minimum hold can be set only for an exclusive lock")
	case s.Delay != 0 && (s.Mode == Read || s.Mode == Slot):
		return op.Errorf(op.BadRequest, "a lock delay can be set only for an exclusive lock")
	case s.MaxAhead < 0:
		return op.Errorf(op.BadRequest, "the maximum number of clients ahead must be 1 or more, not %d", s.MaxAhead)
	case s.Delay < 0 || s.Delay%time.Millisecond != 0 || s.Delay > maxDelay:
		return op.Errorf(op.BadRequest, "the lock delay must be in whole milliseconds and up to %[2]s, not %[1]s", s.Delay, maxDelay)
	case s.AtLeast < 0 || s.AtLeast%time.Millisecond != 0 || s.AtLeast > maxDelay:
		return op.Errorf(op.BadRequest, "the minimum hold must be in whole milliseconds and up to %[2]s, not %[1]s", s.AtLeast, maxDelay)
	}
	return cmp.Or(s.checkScheme(), checkTexts(s.Options))
}

// Grant is a lock that is held until it is released or lost.
type Grant struct {
	Name  string
	Token op.Zxid // the fencing token: the czxid of Path
	Path  string  // of the holder's node
	Owner string

	queue  waitQueue
	record string
	since  op.Time // 0 if no other holder can push the record out
}

// HeldError is the error if a lock is held by another client. Its code is lock_held. If a context ended the waiting,
// errors.Is also matches the context's error.
type HeldError struct {
	Err   *op.Error
	Cause error // why the waiting ended; may be nil
	Info  *Info // state of the lock at that time; nil if unknown
}

// Error describes the holder and the number of waiters.
func (e *HeldError) Error() string { return e.Err.Error() }

// Unwrap returns the *op.Error and the context's error.
func (e *HeldError) Unwrap() []error {
	if e.Cause == nil {
		return []error{e.Err}
	}
	return []error{e.Err, e.Cause}
}

// Try acquires the lock if it is free, with one round trip. Otherwise the error is a *HeldError. See Acquire.
func (l *Lock) Try(ctx context.Context) (*Grant, error) {
	return l.checkSession(l.acquire(ctx, false))
}

// Acquire acquires the lock. If it is free, this takes one transaction and one round trip. Otherwise the client waits
// in the order of arrival. When ctx ends, Acquire leaves the wait queue before it returns, and the error is a
// *HeldError. ctx doesn't cancel a request in progress, because its outcome must be known; such a request ends with the
// session at the latest. A free lock is acquired even if a deadline of ctx has already passed.
//
// Other errors are *op.Error: lock_held if this session already holds the lock with this owner, because waiting would
// never end; mixed_dialect if the wait queue has incompatible clients; session_expired if the session ended; not_holder
// if another client removed this one from the wait queue.
func (l *Lock) Acquire(ctx context.Context) (*Grant, error) {
	return l.checkSession(l.acquire(ctx, true))
}

// checkSession replaces the result by an error if the session has ended in the meantime.
func (l *Lock) checkSession(g *Grant, err error) (*Grant, error) {
	if l.conn.Context().Err() != nil {
		return nil, l.lost(cmp.Or(err, context.Canceled))
	}
	return g, err
}

func (l *Lock) acquire(ctx context.Context, wait bool) (*Grant, error) {
	l = &Lock{l.forCall(ctx), l.spec, l.rule, l.rand}
	if err := ctx.Err(); errors.Is(err, context.Canceled) {
		return nil, l.heldError(err)
	}
	p, err := l.join(ctx, wait && l.seemsTaken())
	if err != nil {
		return nil, err
	}
	if l.first(p) && !p.minHold && l.spec.AtLeast == 0 && p.record != "" {
		return l.granted(p), nil
	}
	if l.spec.MaxAhead > 0 && int(p.rank.Position) > l.spec.MaxAhead {
		wait = false
	}
	if err = l.waitForGrant(ctx, p, wait); err == nil {
		return l.granted(p), nil
	}
	stuck := l.leave(p)
	if ctx.Err() != nil || err == errBusy {
		err = l.heldError(ctx.Err())
	}
	if stuck != nil {
		err = fmt.Errorf("%w; the wait queue couldn't be left: %w", err, stuck)
	}
	return nil, err
}

// errBusy means that the lock isn't free and the caller doesn't want to wait.
var errBusy = errors.New("busy")

func (l *Lock) granted(p *queuePosition) *Grant {
	l.tidy(p.record)
	g := &Grant{Name: l.spec.Name, Token: p.token, Path: p.path, Owner: l.spec.Owner, queue: l.waitQueue, record: p.record}
	if !l.isExclusive() {
		g.since = p.since
	}
	return g
}

// seemsTaken guesses whether an exclusive lock has participants, if that costs no round trip. A wrong guess costs a write.
func (l *Lock) seemsTaken() bool {
	if _, ok := l.conn.(Expecter); !ok || !l.isExclusive() {
		return false
	}
	res, err := l.conn.Read(l.conn.Context(), &op.Exists{Path: l.dir}, op.ReadOptions{Level: op.Eventual})
	return err == nil && res.Stat != nil && res.Stat.NumChildren > 0
}

func (l *Lock) expectWait() {
	if e, ok := l.conn.(Expecter); ok {
		e.ExpectWait()
	}
}

// join enters the wait queue with a name that the other participants recognise. Unless the spec has a naming scheme, the
// first participant determines it. That one may have changed in the meantime, so join makes several attempts.
func (l *Lock) join(ctx context.Context, willWait bool) (*queuePosition, error) {
	id, err := newID(l.rand)
	if err != nil {
		return nil, err
	}
	scheme := cmp.Or(l.spec.Scheme, l.spec.Mode.defaultScheme(l.spec.Slots))
	prefix, _ := l.spec.Mode.prefix(scheme, id, l.spec.Slots)
	record := l.record(0)
	if l.followsDowngrades() {
		record = nil // Held takes a first participant with a record for the holder
	}
	if willWait {
		record = nil
		l.expectWait()
	}
	var leave []op.Op
	var old *queuePosition
	for range 3 {
		p, err := l.enter(ctx, prefix, record, leave...)
		if err != nil {
			if old != nil {
				recipe.CleanupFailed(l.conn, l.leave(old))
			}
			return nil, err
		}
		other := incompatibleNode(p, scheme)
		if other == "" {
			return p, nil
		}
		next, ok := l.spec.Mode.prefix(namingScheme(p.rank.First), id, l.spec.Slots)
		if !ok || l.spec.Scheme != "" || namingScheme(p.rank.First) == scheme {
			return nil, errors.Join(mixedError(l.dir, other), l.leave(p))
		}
		prefix = next
		scheme = namingScheme(p.rank.First)
		old, leave = p, l.leaving(p)
	}
	return nil, op.Errorf(op.MixedDialect, "the naming scheme of the clients in %s keeps changing; try again", l.dir)
}

// incompatibleNode returns the name of a node before p with another naming scheme, or "". It checks only the nodes that
// p knows. Each new participant checks the first node and the one before its own, so an incompatible one is always
// detected by the next.
func incompatibleNode(p *queuePosition, scheme string) string {
	for _, name := range [...]string{p.rank.First, p.rank.Predecessor, p.rank.Writer} {
		if name != "" && name != p.name() && namingScheme(name) != scheme {
			return name
		}
	}
	return ""
}

func mixedError(dir, other string) error {
	return &op.Error{
		Code: op.MixedDialect, Outcome: op.Decided, Path: dir,
		Detail: fmt.Sprintf("%s is already used as %s, by %q", dir, useOf(other), other),
	}
}

func (l *Lock) record(token op.Zxid) []byte {
	return encode(historyRecord{Token: token, Owner: l.spec.Owner, Session: l.conn.Session()})
}

// first reports whether p can hold the lock together with all participants before it.
func (l *Lock) first(p *queuePosition) bool {
	switch l.spec.Mode {
	case Read:
		return p.rank.Exclusive == 0
	case Slot:
		return int(p.rank.Position) < l.spec.Slots
	}
	return p.rank.Position == 0
}

// waitForGrant acquires the lock if that didn't happen by entering the wait queue: it waits and then confirms the
// grant.
func (l *Lock) waitForGrant(ctx context.Context, p *queuePosition, wait bool) error {
	if wait && p.record != "" && !l.first(p) {
		l.expectWait()
	}
	if err := l.undoRecord(p); err != nil {
		return err
	}
	if !l.first(p) {
		if err := l.refuseReentrance(ctx, p); err != nil {
			return err
		}
	}
	ctx, end := l.during(ctx)
	defer end()
	for {
		if err := l.look(ctx, p); err != nil {
			return err
		}
		if (l.first(p) || l.canReclaim(p)) && !p.minHold {
			if err := l.awaitDowngraded(ctx, p, wait); err != nil {
				return err
			}
			if ok, err := l.confirm(ctx, p); ok || err != nil {
				return err
			}
			continue
		}
		if !wait {
			return errBusy
		}
		if err := l.waitForChange(ctx, p); err != nil {
			return err
		}
	}
}

// undoRecord deletes the history record of a grant that didn't happen.
func (l *Lock) undoRecord(p *queuePosition) error {
	if p.record == "" {
		return nil
	}
	var back op.Op = &op.Delete{Path: p.record, If: op.Always}
	p.record = ""
	if l.spec.Mode == Slot && !l.first(p) {
		p.marker = markerOf(p.path)
		back = &op.Txn{Then: []op.Op{back, p.createMarker()}}
	}
	_, err := l.do(back)
	return err
}

// refuseReentrance returns an error if this session already holds the lock with this owner.
func (l *Lock) refuseReentrance(ctx context.Context, p *queuePosition) error {
	names := []string{p.rank.First, p.rank.Predecessor, p.rank.Writer}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if name == "" || l.spec.Mode == Slot {
			continue
		}
		n, err := l.participant(ctx, name, 0)
		switch {
		case err != nil:
			return err
		case name != p.rank.First || n == nil:
		case !l.owns(n), l.spec.Scoped && isScoped(n.Data):
			p.orphan = orphanOf(name, n)
		default:
			return l.refuseHolder(ctx, name, func() (bool, error) {
				if !l.followsDowngrades() && !p.minHold { // nothing else can delay the first participant
					return true, nil
				}
				record, err := recordOf(ctx, l.conn, l.dir, n.Stat.Czxid)
				return record != "" || locknode.Shared(name), err // the record of a reader may have been tidied
			})
		}
	}
	return l.refuseReader(ctx, p)
}

// refuseReader is refuseReentrance for the readers behind the first one. It needs an Owner, because otherwise each waiter would
// have to list all others. The Go client counts its own readers instead.
func (l *Lock) refuseReader(ctx context.Context, p *queuePosition) error {
	if _, ok := l.conn.(Owner); !ok || l.spec.Scoped || !locknode.Shared(p.rank.First) {
		return nil
	}
	holders, _, err := Own(ctx, l.conn, l.dir)
	for _, h := range holders {
		if h.Shared && h.Owner == l.spec.Owner && h.Path != p.path {
			return l.refuseHolder(ctx, op.Base(h.Path), func() (bool, error) { return true, nil })
		}
	}
	return err
}

// refuseHolder returns an error unless the holder with this name, which has the same session and owner, was just deleted.
func (l *Lock) refuseHolder(ctx context.Context, name string, granted func() (bool, error)) error {
	if holds, err := l.stillHolds(ctx, name, granted); !holds {
		return err
	}
	return &op.Error{
		Code: op.LockHeld, Outcome: op.Decided, Path: l.dir, Detail: fmt.Sprintf(
			"this session already holds the lock as %q, and locks aren't reentrant; use another owner to wait for it", l.spec.Owner),
	}
}

func isScoped(data []byte) bool {
	c, _ := participantOf(data)
	return c.Scoped
}

// confirm checks that p holds the lock and records the grant, in one transaction of p's session. If it returns false, p
// says what to wait for.
//
// The holder check is a condition of the transaction, so that a lost race isn't counted as a stale token. If p reclaims
// the lock, the check has to follow the deletion of the lost holder's node: p isn't first before that.
func (l *Lock) confirm(ctx context.Context, p *queuePosition) (bool, error) {
	when := []op.Op{&op.Check{Path: l.minHoldPath(), If: op.Cond{Absent: true}}}
	holder := &op.Holder{Dir: l.dir, Token: p.token, Rule: l.rule}
	var then []op.Op
	inherits := l.canReclaim(p)
	if inherits {
		then = append(then, deleteExact(op.Join(l.dir, p.orphan.name), p.orphan.mzxid), holder)
	} else {
		when = append(when, holder)
	}
	record := len(then)
	then = append(then, l.recordOp(l.record(p.token)))
	if l.spec.AtLeast > 0 {
		// Recognised by fsm/implicit.go, fsm/accepted.go, access/finish.go and treefile/recognise.go.
		then = append(then, &op.Create{
			Path: l.minHoldPath(), Data: l.record(p.token), Kind: op.TTL, TTL: l.spec.AtLeast,
		})
	}
	then = append(then, p.deleteMarker()...)
	res, err := l.do(&op.Txn{If: when, Then: then, Else: []op.Op{&op.Exists{Path: l.minHoldPath()}}})
	switch {
	case inherits && (errors.Is(err, &op.Error{Code: op.StaleToken}) || changed(err)):
		return false, l.refresh(ctx, p)
	case err != nil:
		return false, err
	case res.Else && res.Results[0].Stat != nil:
		p.minHold, p.zxid = true, res.Zxid
		return false, nil
	case res.Else:
		return false, l.refresh(ctx, p)
	}
	p.setRecord(&res.Results[record])
	p.zxid = res.Zxid
	p.marker = ""
	return true, nil
}

// waitForChange waits until p may hold the lock. Each participant watches only one node, so that a release wakes only
// one: an exclusive one watches its predecessor, and a reader the nearest writer before it. For semaphores see
// slotFree. A change of that node can mean that its session has ended and it stays for a lock delay.
func (l *Lock) waitForChange(ctx context.Context, p *queuePosition) error {
	l.report(p, l.ahead(p))
	kept := l.first(p) || l.canReclaim(p) // then only the end of the minimum hold is missing
	p.minHold = false                     // unknown again when p.zxid advances
	switch {
	case kept:
		return l.awaitDeleted(ctx, p, watch.Filter{Path: l.minHoldPath()}, anyEvent)
	case l.spec.Mode == Slot:
		return l.slotFree(ctx, p)
	case l.waitsForOrphan(p):
		return l.awaitOrphan(ctx, p)
	}
	return l.await(ctx, p, watch.Filter{Path: op.Join(l.dir, l.predecessor(p)), Types: watch.TypesOf(op.Deleted, op.Changed)})
}

// report calls Waiting if the number of participants ahead has changed.
func (l *Lock) report(p *queuePosition, ahead int) {
	if l.spec.Waiting != nil && ahead != p.reported {
		p.reported = ahead
		l.spec.Waiting(ahead)
	}
}

// predecessor returns the name of the node that p waits for. It is "" for a semaphore.
func (l *Lock) predecessor(p *queuePosition) string {
	switch l.spec.Mode {
	case Slot:
		return ""
	case Read:
		return p.rank.Writer
	}
	return p.rank.Predecessor
}

func anyEvent(op.Event) bool { return true }

func deleted(ev op.Event) bool { return ev.Type == op.Deleted }

// ahead returns the number of participants that must leave before p holds the lock.
func (l *Lock) ahead(p *queuePosition) int {
	switch l.spec.Mode {
	case Read:
		return int(p.rank.Exclusive)
	case Slot:
		return max(0, int(p.rank.Position)-l.spec.Slots+1)
	}
	return int(p.rank.Position)
}

// heldError returns an error that describes the holder.
func (l *Lock) heldError(cause error) error {
	ctx, cancel := l.aside()
	defer cancel()

	e := &HeldError{Err: &op.Error{Code: op.LockHeld, Outcome: op.Decided, Path: l.dir}, Cause: cause}
	if i, err := inspectFirst(ctx, l.conn, nameOf(recipe.LocksDir, l.dir), l.dir); err == nil {
		i.split()
		e.Info = i
	}
	e.Err.Detail = e.Info.heldBy(l.dir)
	if cause != nil {
		e.Err.Detail += "; gave up waiting: " + waitEnded(cause)
	}
	return e
}

// Release releases the lock. It deletes exactly the node that was granted, so a repeated or late release doesn't affect
// a later holder. If the lock was already lost, the error is not_holder or session_expired.
func (g *Grant) Release(ctx context.Context) error {
	queue := g.queue.forCall(ctx)
	return g.ended(queue.release(&op.Txn{Then: g.releasing()}, g.Path))
}

// Undo releases a lock that was never used, and ends its minimum hold. The errors are those of Release.
func (g *Grant) Undo(ctx context.Context) error {
	queue, minHold := g.queue.forCall(ctx), g.queue.minHoldPath()
	return g.ended(queue.release(&op.Txn{
		If:   []op.Op{&op.Check{Path: minHold, If: op.Always}}, // while g holds the lock, it can't belong to another grant
		Then: append(g.releasing(), &op.Delete{Path: minHold, If: op.Always}),
		Else: g.releasing(),
	}, g.Path))
}

func (g *Grant) releasing() []op.Op {
	// Recognised by fsm/accepted.go and access/finish.go.
	return ending(deleteParticipant(g.Path), g.record, historyRecord{
		Token: g.Token, Owner: g.Owner, Session: g.queue.conn.Session(), Ended: Released, Since: g.since,
	})
}

// ended converts the error of an operation on the holder's node.
func (g *Grant) ended(err error) error {
	if errors.Is(err, &op.Error{Code: op.NoNode}) {
		err = Explained(g.queue.notHeld(g.Token, g.record, linearizable))
	}
	return g.queue.lost(err)
}

// check returns not_holder if the lock was lost.
func (g *Grant) check() error {
	_, err := g.queue.conn.Read(g.queue.conn.Context(), &op.Rank{Path: g.Path}, linearizable)
	return g.ended(err)
}

// Lost waits until the lock is no longer held, and returns the reason: not_holder if Release or Break deleted its node;
// session_expired if the session is lost or can't be confirmed. If ctx ends first, Lost returns its error.
func (g *Grant) Lost(ctx context.Context) error {
	return g.queue.waitUntilLost(ctx, &queuePosition{path: g.Path, zxid: g.Token}, g.Token, g.record)
}
