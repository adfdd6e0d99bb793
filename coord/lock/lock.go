package lock

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/internal/background"
	"github.com/coord-kv/coord/coord/internal/hold"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/lock"
	"github.com/coord-kv/coord/op"
)

// Errors to compare with errors.Is.
var (
	// ErrHeld: another client holds the lock, and the error is a *HeldError. Or this session already holds it with the
	// same owner.
	ErrHeld error = &coord.Error{Code: op.LockHeld}
	// ErrNotHeld: the lock is no longer held. It was unlocked or broken, or it has expired.
	ErrNotHeld error = &coord.Error{Code: op.NotHolder}
	// ErrMixed: the wait queue has incompatible clients, such as those of a semaphore with another size.
	ErrMixed error = &coord.Error{Code: op.MixedDialect}
	// ErrNoLock: the lock has no holder, no waiters and no recent history.
	ErrNoLock error = &coord.Error{Code: op.NoLock}
)

// Option is an option of a lock.
type Option func(*lock.Spec)

// Owner names the holder, for people who look at the lock. Within a session, two goroutines that may wait for each
// other's lock need different owners, unless both use Do. The default is the session's ID. The maximum is 512 bytes.
func Owner(name string) Option { return func(s *lock.Spec) { s.Owner = name } }

// Metadata adds a text for people who look at the lock, of up to 4 KiB.
func Metadata(text string) Option { return func(s *lock.Spec) { s.Metadata = text } }

// AtLeast sets the minimum time that an exclusive lock stays taken after it was granted, even if its holder unlocks it
// or dies. It prevents that a short job runs again on another machine whose clock is a little behind. d is in whole
// milliseconds, up to 24 hours.
func AtLeast(d time.Duration) Option { return func(s *lock.Spec) { s.AtLeast = d } }

// Delay sets a lock delay: if the holder's session expires, is taken over, or is ended by another
// client, an exclusive lock stays closed to others for this time. A program that notices the loss
// late can use it to stop. Unlocking, or closing the session, causes no delay, unless the client
// has already given the session up for lack of contact.
//
// The delay doesn't apply to a client with the same Owner. It gets the lock at once, ahead of all waiters, so that a
// restarted program can continue. Use an Owner that stays the same after a restart, and that only one program uses at a
// time.
//
// d is in whole milliseconds of the cluster clock, up to 24 hours.
func Delay(d time.Duration) Option { return func(s *lock.Spec) { s.Delay = d } }

// MaxAhead makes Lock return ErrHeld instead of waiting if more than n clients are ahead, including holders. It keeps
// waiters from piling up behind a slow holder.
func MaxAhead(n int) Option { return func(s *lock.Spec) { s.MaxAhead = n } }

// Scheme shares the lock with the clients of a ZooKeeper library that use the same directory, whoever comes first:
// "curator-mutex" for Curator's InterProcessMutex, "curator-rw" for its InterProcessReadWriteLock, or "kazoo" for kazoo's Lock,
// WriteLock and ReadLock. kazoo's Lock ignores readers. A semaphore, AtLeast, and a reader with "curator-mutex" are refused.
// If the lock is in use with another scheme, the error is ErrMixed.
func Scheme(name string) Option { return func(s *lock.Spec) { s.Scheme = name } }

// OnWait sets a function to call with the number of clients ahead in the wait queue, whenever it changes. 0 means that
// only the minimum hold of the previous holder is left. The waiting goroutine calls it.
func OnWait(f func(ahead int)) Option { return func(s *lock.Spec) { s.Waiting = f } }

// Mutex is a lock that a session can acquire. It has no resources and needs no closing. It is safe for concurrent use,
// but not reentrant: if the session already holds the lock with the same owner, the error is ErrHeld. Only calls of Do
// wait for each other.
type Mutex struct {
	s    *coord.Session
	spec lock.Spec
}

// New returns an exclusive lock, without acquiring it. The name is one path segment below /locks, or the path of a
// directory, which begins with a slash. An invalid name or option is reported when the lock is acquired. The lock also
// excludes the readers of a NewRW with the same name.
func New(s *coord.Session, name string, opts ...Option) *Mutex {
	m := newMutex(s, lock.Spec{Name: name, Mode: lock.Write}, opts)
	return &m
}

func newMutex(s *coord.Session, spec lock.Spec, opts []Option) Mutex {
	for _, o := range opts {
		o(&spec)
	}
	return Mutex{s, spec}
}

// RWMutex is a lock that either one writer or any number of readers can hold. Clients get it in the order of arrival,
// so readers can't starve a writer. The embedded Mutex is the writer's lock.
type RWMutex struct {
	Mutex
	read Mutex
}

// NewRW returns a read-write lock, without acquiring it. AtLeast and Delay apply only to writers. See New for the name.
func NewRW(s *coord.Session, name string, opts ...Option) *RWMutex {
	m := &RWMutex{
		Mutex: newMutex(s, lock.Spec{Name: name, Mode: lock.Write}, opts),
		read:  newMutex(s, lock.Spec{Name: name, Mode: lock.Read}, opts),
	}
	m.read.spec.AtLeast, m.read.spec.Delay = 0, 0
	return m
}

// Reader returns the reader's lock.
func (m *RWMutex) Reader() *Mutex { return &m.read }

// NewSemaphore returns a lock that up to n clients can hold at once, with n from 1 to 1,000,000. All clients must use
// the same n; with another one, the error is ErrMixed. The tokens of a semaphore don't increase from holder to holder.
func NewSemaphore(s *coord.Session, name string, n int, opts ...Option) *Mutex {
	m := newMutex(s, lock.Spec{Name: name, Mode: lock.Slot, Slots: n}, opts)
	return &m
}

// Lock acquires the lock. If it is free, this takes one round trip. Otherwise the client waits in the order of arrival.
// When ctx ends, Lock leaves the wait queue, and the error is a *HeldError that also matches ctx's error. If no
// member answers within another half second, the error is coord.ErrOutcomeUnknown and ctx's. The client then leaves the
// wait queue or releases the lock in the background.
func (m *Mutex) Lock(ctx context.Context) (*Held, error) {
	return m.take(ctx, m.acquiring(ctx, false), false)
}

// TryLock acquires the lock if it is free. Otherwise the error is a *HeldError. When ctx ends, it returns like Lock.
func (m *Mutex) TryLock(ctx context.Context) (*Held, error) {
	return m.take(ctx, (*lock.Lock).Try, false)
}

type taking = func(*lock.Lock, context.Context) (*lock.Grant, error)

// operations has the names of the waits in traces, by mode.
var operations = [...]string{lock.Write: "lock", lock.Read: "read_lock", lock.Slot: "semaphore"}

func (m *Mutex) take(ctx context.Context, how taking, scoped bool) (_ *Held, err error) {
	ctx, end := recipe.Trace(ctx, m.s.Conn(), operations[m.spec.Mode], m.spec.Name)
	defer func() { end(err) }()

	g, err := background.Obtain(ctx, m.s.Conn(), func(ctx context.Context) (*lock.Grant, error) {
		spec := m.specFor(ctx)
		spec.Scoped = scoped
		l, err := lock.NewLock(m.s.Conn(), spec)
		if err != nil {
			return nil, err
		}
		return how(l, ctx)
	}, func(ctx context.Context, g *lock.Grant) error { return g.Undo(ctx) })
	if err != nil {
		return nil, explain(err)
	}
	return m.held(g, scoped)
}

// specFor returns the spec for one call of background.Obtain.
func (m *Mutex) specFor(ctx context.Context) lock.Spec {
	spec := m.spec
	spec.Waiting = background.InCaller(ctx, spec.Waiting)
	return spec
}

func (m *Mutex) held(g *lock.Grant, scoped bool) (*Held, error) {
	dir, err := recipe.Dir(recipe.LocksDir, m.spec.Name)
	t := coord.Token{Dir: dir, Zxid: g.Token, Shared: m.spec.Mode == lock.Read, Slots: m.spec.Slots}
	h := &Held{name: m.spec.Name, token: t, grant: g, hold: hold.Begin(m.s, recipe.KindLock, m.spec.Name, g.Lost)}
	background.CountGrant(h.Context())
	if m.spec.Delay > 0 {
		background.CountDelay(m.s.Context(), h.Context())
	}
	if t.Shared {
		readers.add(m.reader(scoped), h)
	}
	return h, err
}

// Do acquires the lock, calls f, and unlocks. f's context ends with ctx, and as soon as the client can't prove any more
// that it holds the lock. f should then return soon. Writes with the token, see coord.Fenced, are refused once the lock
// has another holder.
//
// Do returns f's error. If the lock was lost before f returned, the error also matches ErrNotHeld or
// coord.ErrSessionExpired, even if f returned nil, because f may have worked without the lock.
//
// Do waits for the Do of another goroutine, also with the same session and owner. A Do or Lock with f's context, or one
// derived from it, returns ErrHeld if it would have to wait for f. So does a Do while the same session and owner hold the
// lock by Lock.
//
// To let a goroutine that f starts wait for f, give it another Owner, and context.WithoutCancel of
// f's context. A call with another Owner also waits if its context has a deadline of its own.
func (m *Mutex) Do(ctx context.Context, f func(ctx context.Context, token coord.Token) error) (err error) {
	h, err := m.take(ctx, m.acquiring(ctx, true), true)
	if err != nil {
		return err
	}
	within, cancel := m.enclose(ctx, h)
	defer cancel()
	defer func() {
		switch lost := h.Unlock(ctx); {
		case errors.Is(lost, coord.ErrOutcomeUnknown):
			err = errors.Join(err, fmt.Errorf("the lock isn't released yet: %w", lost))
		case lost != nil:
			err = errors.Join(err, fmt.Errorf("the lock was lost: %w", lost))
		}
	}()

	ended, err := background.CountFunction(m.s.Conn())
	if err != nil {
		return err
	}
	defer ended()
	return f(within, h.Token())
}

// Inspect returns the holders, the waiters and the history of the lock. The error is ErrNoLock if there are none.
func (m *Mutex) Inspect(ctx context.Context) (*Info, error) { return Inspect(ctx, m.s, m.spec.Name) }

// Held is a lock that this client holds, until it is unlocked or lost.
type Held struct {
	name  string
	token coord.Token
	grant *lock.Grant
	hold  *hold.Hold
}

// Name returns the name of the lock.
func (h *Held) Name() string { return h.name }

// Token returns the fencing token. For an exclusive lock, it is higher than the tokens of all earlier holders.
func (h *Held) Token() coord.Token { return h.token }

// Context returns a context that ends when the lock is unlocked, when it is lost, and when the client can't prove any
// more that it holds the lock. Its cause is context.Canceled, ErrNotHeld or coord.ErrSessionExpired. A suspended
// process may notice the end late, as with coord.Session.Context. Only writes with coord.Fenced are safe from that.
func (h *Held) Context() context.Context { return h.hold.Context() }

// Unlock ends the context and releases the lock. If the lock was already lost, the error is ErrNotHeld or
// coord.ErrSessionExpired; a later holder isn't affected. If ctx ends before the response arrives, the error is ctx's.
// The client then goes on trying to release the lock, which expires with the session at the latest.
func (h *Held) Unlock(ctx context.Context) error {
	return h.hold.Release(ctx, h.grant.Release)
}

// LockAll acquires several locks of one session, or none. It acquires them in the order of their directories, so that
// clients that do the same can't deadlock. The result is in the order of the arguments. The error names the lock that
// couldn't be acquired. Locks that were already acquired are unlocked, and their minimum holds end. If one is broken
// while LockAll waits for another, it begins again.
func LockAll(ctx context.Context, locks ...*Mutex) ([]*Held, error) {
	return takeAll(ctx, locks, lock.AcquireAll)
}

// TryLockAll acquires several locks of one session if all of them are free. Otherwise it acquires none.
func TryLockAll(ctx context.Context, locks ...*Mutex) ([]*Held, error) {
	return takeAll(ctx, locks, lock.TryAll)
}

type takingAll = func(context.Context, recipe.Conn, ...lock.Spec) ([]*lock.Grant, error)

func takeAll(ctx context.Context, locks []*Mutex, how takingAll) (_ []*Held, err error) {
	for _, m := range locks {
		if m.s != locks[0].s {
			return nil, &coord.Error{Code: op.BadRequest, Detail: "the locks belong to different sessions"}
		}
	}
	if len(locks) == 0 {
		return nil, nil
	}
	c, mutexes := locks[0].s.Conn(), slices.Clone(locks)
	ctx, end := recipe.Trace(ctx, c, "lock_all", locks[0].spec.Name)
	defer func() { end(err) }()

	grants, err := background.Obtain(ctx, c, func(ctx context.Context) ([]*lock.Grant, error) {
		var specs []lock.Spec
		for _, m := range mutexes {
			specs = append(specs, m.specFor(ctx))
		}
		return how(ctx, recipe.ForCall(ctx, c), specs...)
	}, func(ctx context.Context, grants []*lock.Grant) (err error) {
		for _, g := range grants {
			err = errors.Join(err, g.Undo(ctx))
		}
		return err
	})
	if err != nil {
		return nil, explain(err)
	}
	held := make([]*Held, len(grants))
	for i, g := range grants {
		held[i], _ = locks[i].held(g, false)
	}
	return held, nil
}

// UnlockAll unlocks the locks in reverse order, and after the end of ctx all at once. It returns all errors, joined.
func UnlockAll(ctx context.Context, held ...*Held) error {
	errs := make([]error, len(held))
	var all sync.WaitGroup
	for i, h := range slices.Backward(held) {
		done := make(chan struct{})
		all.Go(func() {
			defer close(done)
			errs[len(held)-1-i] = h.Unlock(ctx)
		})
		select {
		case <-done:
		case <-ctx.Done(): // the others share the time that Unlock still waits
		}
	}
	all.Wait()
	return errors.Join(errs...)
}
