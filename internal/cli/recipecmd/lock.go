package recipecmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/lock"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/cli/wrapper"
	algorithm "github.com/coord-kv/coord/internal/recipe/lock"
)

// lockFlags are the flags of coord lock.
type lockFlags struct {
	wrapper.Flags
	spec.Acquire
	try bool
}

func newLock(g *command.Globals) *cobra.Command {
	o := &lockFlags{}
	c := &cobra.Command{
		Use:   "lock NAME... [--try|--wait 30s] [--shared|--limit N] -- CMD [ARG...]",
		Short: "Run a program while holding a lock",
		Long: `Acquire a lock, run a program, and release the lock when the program ends. Waiting commands get the
lock in the order of arrival. The name is one path segment, such as nightly for /locks/nightly, or a path that
begins with a slash, such as /app/locks/db.

With several names, the command acquires all locks or none. It acquires them in the order of their names, so that two
such commands can't deadlock. One coord lock inside another can.
` + fmt.Sprintf(wrapper.EnvHelp, "the lock") + `
  COORD_LOCK            the name of the lock
  COORD_FENCING_TOKEN   a number that increases with each holder. After the lock has a new holder, writes with
                        --fence "$COORD_LOCK=$COORD_FENCING_TOKEN" are refused. With --shared or --limit, they are
                        refused once this holder has lost the lock, but the number can't protect other systems

With several locks, both variables have one word for each lock, in the order of the arguments. Give --fence for each.

--at-least sets the minimum time for which the lock stays taken, also if the program ends sooner. If cron starts a
short job on several machines whose clocks differ a little, only one of them runs it. Add --try, or the other machines
wait and then run the job as well.

If this command is killed or cut off, it loses the lock within --ttl. --delay keeps others from acquiring the lock
for that much longer, so that work already started can finish. The delay doesn't apply to a command with the same
--owner, which gets the lock at once, ahead of all waiters. Give each machine its own --owner, which must be the same
after a restart.

A lock that programs with Curator or kazoo use too needs their --scheme.
` + fmt.Sprintf(wrapper.CodesHelp, "the lock"),
		Example: `  coord lock nightly --ttl 1m -- ./backup.sh --all
  coord lock nightly --ttl 1m --try --at-least 55s -E 0 -- ./backup.sh
  coord lock db --owner db-1 --delay 30s -- ./primary
  coord lock report --wait 30s --shell -- 'make report | mail -s report boss'
  coord lock /app/locks/db --scheme curator-mutex -- ./migrate.sh
  coord lock builders --limit 3 -- make
  coord lock db cache --wait 1m -- ./migrate.sh`,
		RunE: g.AsksForever(o.run),
	}
	o.AddTo(c, "owner", "name of the holder, which others see; a command with the same name passes the lock's --delay")
	c.Flags().BoolVar(&o.try, "try", false, "don't wait")
	command.ParamFlags(c, &o.Acquire)
	command.Exclusive(c, "try", "wait")
	c = wrapper.WithProgram(g, c)
	c.Args = wrapper.WithOwnExitCode(g, severalArgs)
	return c
}

// severalArgs checks the arguments: one or more names, --, and a program with its arguments.
func severalArgs(c *cobra.Command, args []string) error {
	switch before := c.ArgsLenAtDash(); {
	case before < 2:
		return wrapper.ProgramArgs(c, args)
	case before == len(args):
		return command.UsageError(c, errors.New("a program is missing after --"))
	}
	return nil
}

func (o *lockFlags) run(ctx context.Context, a *command.Invocation, args []string) error {
	if err := o.CheckFlags(a.Cmd); err != nil {
		return err
	}
	if err := command.CheckParams(a.Cmd, &o.Acquire); err != nil {
		return err
	}
	if a.Cmd.Flags().Changed("limit") && o.Limit < 1 {
		return command.UsageError(a.Cmd, fmt.Errorf("--limit %d: use 1 or more", o.Limit))
	}
	names, program := args[:a.Cmd.ArgsLenAtDash()], args[a.Cmd.ArgsLenAtDash():]
	if len(names) > 1 && o.AtLeast > 0 {
		return command.UsageError(a.Cmd, errors.New("--at-least works only with one lock, because released locks would stay taken if another one isn't free"))
	}
	if !o.try {
		o.MaxWait = a.WaitLimit(o.MaxWait)
	}

	var held []*lock.Held
	return o.Obtain(ctx, a, wrapper.Acquisition{
		Get: func(ctx context.Context, s *coord.Session) (err error) {
			if err = o.refuseReentrance(ctx, a, s, names); err == nil {
				held, err = o.take(ctx, a, o.mutexes(s, a, names))
			}
			return err
		},
		Failed: func(err error) error { return o.notHeld(ctx, a, names, err) },
		Use: func(s *coord.Session) error {
			t, forget := o.combine(names, held)
			defer forget()
			t.Final = o.AtLeast > 0 && (o.try || o.MaxWait > 0 || a.Cmd.Flags().Changed("wait")) // its own minimum hold would look like another's run
			return o.RunProgram(ctx, a, s, t, program)
		},
	})
}

// combine treats several locks as one: if one of them is lost, so are all.
func (o *lockFlags) combine(names []string, held []*lock.Held) (t wrapper.Hold, forget func()) {
	ctx, lose := context.WithCancelCause(context.Background())
	var tokens []string
	var locks []command.ScriptLock
	for _, h := range held {
		locks = append(locks, command.ScriptLock{Name: h.Token().Dir, Token: fmt.Sprint(h.Token().Zxid)})
		tokens = append(tokens, fmt.Sprint(h.Token().Zxid))
		context.AfterFunc(h.Context(), func() { lose(context.Cause(h.Context())) })
	}
	return wrapper.Hold{
		What: locksNamed(names), See: command.Proposal("locks show", names[0]), Ctx: ctx, Locks: locks,
		Release: func(ctx context.Context) error { return lock.UnlockAll(ctx, held...) },
		Env:     []string{"COORD_LOCK=" + strings.Join(names, " "), "COORD_FENCING_TOKEN=" + strings.Join(tokens, " ")},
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

// refuseReentrance returns an error if a command under which this one runs keeps it from getting one of the locks.
func (o *lockFlags) refuseReentrance(ctx context.Context, a *command.Invocation, s *coord.Session, names []string) error {
	outer := a.OuterSessions()
	if len(outer) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	for _, name := range names {
		if i, err := lock.Inspect(ctx, s, name); err == nil && o.blockedBy(outer, i) {
			return wrapper.WaitsForItself(fmt.Sprintf("lock %q", name))
		}
	}
	return nil
}

// blockedBy reports whether this command can't get a lock as long as these sessions hold it.
func (o *lockFlags) blockedBy(sessions []string, i *lock.Info) bool {
	theirs := slices.DeleteFunc(slices.Clone(i.Holders), func(c coord.Contender) bool { return !slices.Contains(sessions, c.Session) })
	if len(theirs) > 0 && o.Shared { // a reader also waits for the writers that have come before it
		return slices.ContainsFunc(append(theirs, i.Waiters...), func(c coord.Contender) bool { return !c.Shared })
	}
	return len(theirs) >= max(1, o.Limit)
}

func (o *lockFlags) mutexes(s *coord.Session, a *command.Invocation, names []string) (all []*lock.Mutex) {
	for _, name := range names {
		all = append(all, o.mutex(s, a, name))
	}
	return all
}

func (o *lockFlags) mutex(s *coord.Session, a *command.Invocation, name string) *lock.Mutex {
	o.Owner = o.Holder
	opts := []lock.Option{func(s *algorithm.Spec) { s.Options = o.Options }, lock.OnWait(noteWaiting(a, "lock", name))}
	switch {
	case o.Shared:
		return lock.NewRW(s, name, opts...).Reader()
	case o.Limit > 0:
		return lock.NewSemaphore(s, name, o.Limit, opts...)
	}
	return lock.New(s, name, opts...)
}

// noteWaiting prints a note, once and only at a terminal, that the command is waiting.
func noteWaiting(a *command.Invocation, what, name string) func(int) {
	told := false
	return func(ahead int) {
		if !told && (a.Verbose || command.IsTerminal(a.IO.Err)) {
			a.Note("waiting for %s %q, behind %d", what, name, ahead)
		}
		told = true
	}
}

func (o *lockFlags) take(ctx context.Context, a *command.Invocation, locks []*lock.Mutex) ([]*lock.Held, error) {
	all, tryAll := lock.LockAll, lock.TryLockAll
	if len(locks) == 1 { // whose errors needn't say which
		all, tryAll = alone((*lock.Mutex).Lock), alone((*lock.Mutex).TryLock)
	}
	switch {
	case o.try, a.Cmd.Flags().Changed("wait") && o.MaxWait == 0:
		limited, cancel := context.WithTimeout(ctx, a.Timeout)
		defer cancel()
		return tryAll(limited, locks...)
	case o.MaxWait > 0:
		limited, cancel := context.WithTimeout(ctx, o.MaxWait)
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
func (o *lockFlags) notHeld(ctx context.Context, a *command.Invocation, names []string, err error) error {
	h, held := errors.AsType[*lock.HeldError](err)
	name, what := names[0], locksNamed(names)
	if e, ok := errors.AsType[*command.Error](err); ok {
		return e
	}
	if held && h.Info != nil {
		name = h.Info.Name
	}
	e := &command.Error{Child: true, Code: o.NotGot, Next: command.Proposal("locks show", name)}
	switch {
	case ctx.Err() != nil:
		return command.Interrupted(ctx, "gave up waiting for "+what)
	case !held && !errors.Is(err, context.DeadlineExceeded):
		return command.ClientFailed(err, "take %s", what)
	case !held && o.try:
		return command.ClientFailed(err, "ask for %s", what)
	}
	e.Err, e.Why = fmt.Errorf("couldn't acquire %s", what), "gave up"
	if held {
		e.Err = fmt.Errorf("lock %q %s", name, heldBy(h))
		if n := h.Info; n != nil && len(n.Waiters)+n.Others > 0 {
			e.Why = fmt.Sprintf("%d waiting; gave up", len(n.Waiters)+n.Others)
		}
	}
	e.Why += " at once"
	if o.MaxWait > 0 && errors.Is(err, context.DeadlineExceeded) {
		e.Why = e.Why[:len(e.Why)-len(" at once")] + fmt.Sprintf(" after %s (%s)", o.MaxWait, a.WaitFlag())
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
		return fmt.Sprintf("was lost by %s, token %d, and is closed to others until %s (--delay)", d.Owner, d.Token, command.Stamp(d.Until))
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
