package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/lock"
	algorithm "github.com/coord-kv/coord/internal/recipe/lock"
)

// lockFlags are the flags of coord lock.
type lockFlags struct {
	wrapFlags
	spec.Acquire
	try bool
}

func newLock(g *globals) *cobra.Command {
	o := &lockFlags{}
	c := &cobra.Command{
		Use:   "lock NAME... [--try|--wait 30s] [--shared|--limit N] -- CMD [ARG...]",
		Short: "Run a program while holding a lock",
		Long: `Acquire a lock, run a program, and release the lock when the program ends. Waiting commands get the
lock in the order of arrival. The name is one path segment below /locks.

With several names, the command acquires all locks or none. It acquires them in the order of their names, so that two
such commands can't deadlock. One coord lock inside another can.
` + fmt.Sprintf(wrapperEnv, "the lock") + `
  COORD_LOCK            the name of the lock
  COORD_FENCING_TOKEN   a number that increases with each holder. After the lock has a new holder, writes with
                        --fence "$COORD_LOCK=$COORD_FENCING_TOKEN" are refused. With --shared or --limit, it protects nothing

With several locks, both variables have one word for each lock, in the order of the arguments.

--at-least sets the minimum time for which the lock stays taken, also if the program ends sooner. If cron starts a
short job on several machines whose clocks differ a little, only one of them runs it. Add --try, or the other machines
wait and then run the job as well.

If this command is killed or cut off, its session expires after --ttl. --delay keeps others from acquiring the lock
for that much longer, so that work already started can finish. The delay doesn't apply to a command with the same
--owner, which gets the lock at once, ahead of all waiters. Give each machine its own --owner, which must be the same
after a restart.
` + fmt.Sprintf(wrapperCodes, "the lock"),
		Example: `  coord lock nightly -- ./backup.sh --all
  coord lock nightly --try --at-least 55s -E 0 -- ./backup.sh
  coord lock db --owner db-1 --delay 30s -- ./primary
  coord lock report --wait 30s --shell -- 'make report | mail -s report boss'
  coord lock builders --limit 3 -- make
  coord lock db cache --wait 1m -- ./migrate.sh`,
		RunE: g.asksForever(o.run),
	}
	o.add(c, "owner", "name of the holder, for people")
	c.Flags().BoolVar(&o.try, "try", false, "don't wait")
	paramFlags(c, &o.Acquire)
	exclusive(c, "try", "wait")
	c = g.wrapper(c)
	c.Args = g.wrapped(severalArgs)
	return c
}

// severalArgs checks the arguments: one or more names, --, and a program with its arguments.
func severalArgs(c *cobra.Command, args []string) error {
	switch before := c.ArgsLenAtDash(); {
	case before < 2:
		return programArgs(c, args)
	case before == len(args):
		return usageError(c, errors.New("a program is missing after --"))
	}
	return nil
}

func (o *lockFlags) run(ctx context.Context, a *invocation, args []string) error {
	if err := o.check(a.c); err != nil {
		return err
	}
	if err := checkParams(a.c, &o.Acquire); err != nil {
		return err
	}
	if a.c.Flags().Changed("limit") && o.Limit < 1 {
		return usageError(a.c, fmt.Errorf("--limit %d: use 1 or more", o.Limit))
	}
	names, program := args[:a.c.ArgsLenAtDash()], args[a.c.ArgsLenAtDash():]
	if len(names) > 1 && o.AtLeast > 0 {
		return usageError(a.c, errors.New("--at-least works only with one lock, because released locks would stay taken if another one isn't free"))
	}
	var held []*lock.Held
	s, done, err := o.acquire(ctx, a, func(ctx context.Context, s *coord.Session) (err error) {
		if err = o.refuseReentrance(ctx, a, s, names); err == nil {
			held, err = o.take(ctx, a, o.mutexes(s, a, names))
		}
		return err
	})
	if s == nil {
		return err
	}
	defer done()
	if err != nil {
		return o.notHeld(ctx, names, err)
	}
	t, forget := o.combine(names, held)
	defer forget()
	return o.wrapFlags.run(ctx, a, s, t, program)
}

// combine treats several locks as one: if one of them is lost, so are all.
func (o *lockFlags) combine(names []string, held []*lock.Held) (t hold, forget func()) {
	ctx, lose := context.WithCancelCause(context.Background())
	var tokens []string
	for _, h := range held {
		tokens = append(tokens, fmt.Sprint(h.Token().Zxid))
		context.AfterFunc(h.Context(), func() { lose(context.Cause(h.Context())) })
	}
	return hold{
		what: locksNamed(names), see: proposal("locks show", names[0]), ctx: ctx,
		release: func(ctx context.Context) error { return lock.UnlockAll(ctx, held...) },
		env:     []string{"COORD_LOCK=" + strings.Join(names, " "), "COORD_FENCING_TOKEN=" + strings.Join(tokens, " ")},
	}, func() { lose(nil) }
}

func locksNamed(names []string) string {
	if len(names) == 1 {
		return fmt.Sprintf("lock %q", names[0])
	}
	var quoted []string
	for _, n := range names {
		quoted = append(quoted, strconv.Quote(n))
	}
	return "one of the locks " + strings.Join(quoted, ", ")
}

// refuseReentrance returns an error if this command runs as the program of a coord lock that holds the same lock,
// because it would wait for ever.
func (o *lockFlags) refuseReentrance(ctx context.Context, a *invocation, s *coord.Session, names []string) error {
	if o.Shared || o.Limit > 0 || os.Getenv("COORD_ENDPOINTS") != strings.Join(a.endpoints, ",") {
		return nil
	}
	outer := strings.Fields(os.Getenv("COORD_LOCK"))
	for _, name := range names {
		if !slices.Contains(outer, name) {
			continue
		}
		limited, cancel := context.WithTimeout(ctx, a.timeout)
		i, err := lock.Inspect(limited, s, name)
		cancel()
		if err == nil && len(i.Holders) > 0 && i.Holders[0].Session == os.Getenv("COORD_SESSION") {
			return &exitError{
				code: exitWrapper, err: fmt.Errorf("this command already runs under lock %q", name), why: "locks aren't reentrant, so it would wait for itself",
				next: "run the program without another coord lock, or under a lock of another name",
			}
		}
	}
	return nil
}

func (o *lockFlags) mutexes(s *coord.Session, a *invocation, names []string) (all []*lock.Mutex) {
	for _, name := range names {
		all = append(all, o.mutex(s, a, name))
	}
	return all
}

func (o *lockFlags) mutex(s *coord.Session, a *invocation, name string) *lock.Mutex {
	o.Owner = o.name
	opts := []lock.Option{func(s *algorithm.Spec) { s.Options = o.Options }, lock.OnWait(a.waiting("lock", name))}
	switch {
	case o.Shared:
		return lock.NewRW(s, name, opts...).Reader()
	case o.Limit > 0:
		return lock.NewSemaphore(s, name, o.Limit, opts...)
	}
	return lock.New(s, name, opts...)
}

// waiting prints a note, once and only at a terminal, that the command is waiting.
func (a *invocation) waiting(what, name string) func(int) {
	told := false
	return func(ahead int) {
		if !told && (a.verbose || isTerminal(a.io.err)) {
			a.note("waiting for %s %q, behind %d", what, name, ahead)
		}
		told = true
	}
}

func (o *lockFlags) take(ctx context.Context, a *invocation, locks []*lock.Mutex) ([]*lock.Held, error) {
	all, tryAll := lock.LockAll, lock.TryLockAll
	if len(locks) == 1 { // whose errors needn't say which
		all, tryAll = alone((*lock.Mutex).Lock), alone((*lock.Mutex).TryLock)
	}
	switch {
	case o.try, a.c.Flags().Changed("wait") && o.wait == 0:
		limited, cancel := context.WithTimeout(ctx, a.timeout)
		defer cancel()
		return tryAll(limited, locks...)
	case o.wait > 0:
		limited, cancel := context.WithTimeout(ctx, o.wait)
		defer cancel()
		return all(limited, locks...)
	}
	return all(ctx, locks...)
}

func alone(take func(*lock.Mutex, context.Context) (*lock.Held, error)) func(context.Context, ...*lock.Mutex) ([]*lock.Held, error) {
	return func(ctx context.Context, locks ...*lock.Mutex) ([]*lock.Held, error) {
		h, err := take(locks[0], ctx)
		return []*lock.Held{h}, err
	}
}

// notHeld returns the error if the locks weren't acquired. With several locks, it names the one that wasn't free.
func (o *lockFlags) notHeld(ctx context.Context, names []string, err error) error {
	h, held := errors.AsType[*lock.HeldError](err)
	name, what := names[0], locksNamed(names)
	if e, ok := errors.AsType[*exitError](err); ok {
		return e
	}
	if held && h.Info != nil {
		name = h.Info.Name
	}
	e := &exitError{child: true, code: o.notGot, next: proposal("locks show", name)}
	switch {
	case ctx.Err() != nil:
		return interrupted(ctx, "gave up waiting for "+what)
	case !held && !errors.Is(err, context.DeadlineExceeded):
		return clientFailed(err, "take %s", what)
	case !held && o.try:
		return clientFailed(err, "ask for %s", what)
	}
	e.err, e.why = fmt.Errorf("couldn't acquire %s", what), "gave up"
	if held {
		e.err = fmt.Errorf("lock %q %s", name, heldBy(h))
		if n := h.Info; n != nil && len(n.Waiters)+n.Others > 0 {
			e.why = fmt.Sprintf("%d waiting; gave up", len(n.Waiters)+n.Others)
		}
	}
	e.why += " at once"
	if o.wait > 0 && errors.Is(err, context.DeadlineExceeded) {
		e.why = e.why[:len(e.why)-len(" at once")] + fmt.Sprintf(" after %s (--wait)", o.wait)
	}
	return e
}

func heldBy(h *lock.HeldError) string {
	c, ok := h.Holder()
	switch {
	case ok:
		more := ""
		if n := len(h.Info.Holders); n > 1 {
			more = fmt.Sprintf(", and by %d more", n-1)
		}
		return fmt.Sprintf("is held by %s for %s, token %d%s", c.Owner, age(time.Since(c.Since)), c.Token, more)
	case h.Info != nil && h.Info.Delayed != nil:
		d := h.Info.Delayed
		return fmt.Sprintf("was lost by %s, token %d, and is closed to others until %s (--delay)", d.Owner, d.Token, stamp(d.Until))
	case h.Info != nil && h.Info.KeptAfter != 0:
		return fmt.Sprintf("is kept for a while after its last holder, token %d (--at-least)", h.Info.KeptAfter)
	}
	return "is held, or other clients are ahead in the wait queue"
}

// age rounds a duration for people.
func age(d time.Duration) time.Duration {
	if d < 10*time.Second {
		return max(0, d.Round(100*time.Millisecond))
	}
	return d.Round(time.Second)
}
