package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/recipe/lock"
	"github.com/coord-kv/coord/op"
)

func newLocks(g *globals) *cobra.Command {
	c := parent(&cobra.Command{
		Use:   "locks",
		Short: "Show, break, acquire and release locks",
		Long: `Show holders and waiters of locks, break a lock, and acquire and release locks in a script. To run a
program while holding a lock, coord lock is better: it keeps the lock alive, and stops the program if the lock
is lost.`,
	})
	c.AddCommand(listLocks(g), showLock(g), breakLock(g), acquireLock(g), releaseLock(g))
	return c
}

// recipeName allows one argument, the name of a lock or an election.
func recipeName(what string) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		switch {
		case len(args) == 0:
			return usageError(c, fmt.Errorf("the name of %s is missing", what))
		case len(args) > 1:
			return usageError(c, fmt.Errorf("unexpected argument %q", args[1]))
		}
		return nil
	}
}

// allPages reads all pages of a list, and returns them also as JSON. next returns the start of the page after a given
// one.
func allPages[T any](ctx context.Context, a *invocation, r spec.Route[spec.Page, T], next func(*T) string) (pages []*T, bodies [][]byte, err error) {
	for in := (&spec.Page{}); ; {
		page, answer, err := coord.Ask(ctx, a.Client, r, in, a.read())
		if err != nil {
			return nil, nil, err
		}
		pages, bodies = append(pages, page), append(bodies, answer.Body)
		if in.After = next(page); in.After == "" {
			return pages, bodies, nil
		}
	}
}

func listLocks(g *globals) *cobra.Command {
	sort := ""
	c := g.command(&cobra.Command{
		Use:   "ls",
		Short: "List the locks",
		Long: `List the locks that have holders or waiters: the holder, how long it has held the lock, and the number
of waiters. If clients are deadlocked, they are listed after the table; coord locks break resolves a
deadlock.`,
		Example: "  coord locks ls --sort waiters\n  coord locks ls -o json",
		Args:    noArgs,
		RunE: g.asks(func(ctx context.Context, a *invocation, _ []string) error {
			if !slices.Contains([]string{"name", "waiters", "age"}, sort) {
				return usageError(a.c, fmt.Errorf("--sort %q: use name, waiters or age", sort))
			}
			all, bodies, err := allPages(ctx, a, spec.ListLocks, func(l *spec.Locks) string { return l.Next })
			if err != nil {
				return failed(err, "list the locks")
			}
			return a.locks(all, bodies, sort)
		}),
	})
	c.Flags().StringVar(&sort, "sort", "name", "order of the list: name, waiters (most first) or age (held longest first)")
	return c
}

func (a *invocation) locks(all []*spec.Locks, bodies [][]byte, sort string) error {
	var locks []spec.Lock
	var circles [][]spec.Wait
	for _, page := range all {
		locks, circles = append(locks, page.Locks...), append(circles, page.Deadlocks...)
	}
	a.noteHidden(bodies...)
	if a.output == "json" {
		whole, err := merge(bodies, "locks")
		if err != nil {
			return err
		}
		return a.out.encode(whole)
	}
	order(locks, sort)
	rows := [][]string{{"NAME", "MODE", "HOLDER", "TOKEN", "HELD FOR", "WAITERS"}}
	for _, l := range locks {
		if a.output == "raw" {
			a.out.line("%s", l.Lock)
			continue
		}
		rows = append(rows, lockRow(&l))
	}
	if a.output != "raw" {
		a.out.table(rows)
	}
	for _, circle := range circles {
		var waits []string
		for _, w := range circle {
			waits = append(waits, fmt.Sprintf("%s (%s) waits for %s, who is before it at %s", plain(w.Owner), w.Session, w.For, plain(w.Lock)))
		}
		a.note("deadlock: %s", strings.Join(waits, "; "))
	}
	return nil
}

// order sorts locks, which are already sorted by name.
func order(locks []spec.Lock, by string) {
	since := func(l spec.Lock) op.Time {
		if len(l.Holders) == 0 {
			return math.MaxInt64
		}
		return l.Holders[0].Since
	}
	slices.SortStableFunc(locks, func(x, y spec.Lock) int {
		switch by {
		case "waiters":
			return cmp.Compare(len(y.Waiters), len(x.Waiters))
		case "age":
			return cmp.Compare(since(x), since(y))
		}
		return 0
	})
}

func lockRow(l *spec.Lock) []string {
	row := []string{plain(l.Lock), plain(l.Mode), "-", "-", "-", strconv.Itoa(len(l.Waiters))}
	if n := len(l.Holders); n > 0 {
		h := &l.Holders[0]
		row[2], row[3], row[4] = plain(h.Owner), decimal(h.Token), span(h.HeldFor)
		if n > 1 {
			row[2] += fmt.Sprintf(" and %d more", n-1)
		}
	} else if d := l.Delayed; d != nil {
		row[2], row[3] = fmt.Sprintf("(only %s until %s)", plain(d.Owner), stamp(d.Until.Std())), decimal(d.Token)
	} else if l.KeptAfter != nil {
		row[2], row[3] = "(kept after its holder)", decimal(*l.KeptAfter)
	}
	return row
}

func showLock(g *globals) *cobra.Command {
	return g.command(&cobra.Command{
		Use:   "show NAME",
		Short: "Show the holder, the waiters and past holders of a lock",
		Long: `Show the holder of a lock, with its token, since when it has held the lock, and when its session
expires without further keep-alives. Also show the waiters in order, and the recent holders with the reason
why each one lost the lock.`,
		Example: "  coord locks show nightly\n  coord locks show nightly -o json",
		Args:    recipeName("a lock"),
		RunE: g.asks(func(ctx context.Context, a *invocation, args []string) error {
			l, answer, err := coord.Ask(ctx, a.Client, spec.ReadLock, &spec.LockName{Name: args[0]}, a.read())
			if err != nil {
				return failed(err, "show lock %q", args[0])
			}
			if a.output == "json" {
				a.out.json(answer.Body)
				return nil
			}
			if a.output == "raw" {
				for _, h := range l.Holders {
					a.out.line("%s", plain(h.Owner)) // one line for each holder
				}
				return nil
			}
			a.showLock(l)
			return nil
		}),
	})
}

func (a *invocation) showLock(l *spec.Lock) {
	mode := plain(l.Mode)
	if l.Limit > 0 {
		mode += fmt.Sprintf(" of %d", l.Limit)
	}
	a.out.table([][]string{{"lock", plain(l.Lock)}, {"mode", mode}})
	if l.KeptAfter != nil {
		a.out.line("kept for a while after token %d (at least)", *l.KeptAfter)
	}
	if d := l.Delayed; d != nil {
		a.out.line("closed to all but %s until %s: the session of its holder, token %d, ended at %s (delay)",
			plain(d.Owner), stamp(d.Until.Std()), d.Token, stamp(d.Since.Std()))
	}
	a.holders(l.Holders)
	a.waiters(l.Waiters)
	a.history(l.History)
}

func (a *invocation) holders(all []spec.Participant) {
	labels, _ := columns(lock.Label{})
	rows := [][]string{append([]string{"HOLDER", "TOKEN", "SINCE", "HELD FOR", "EXPIRES IN", "SESSION"}, labels...)}
	for _, h := range all {
		_, cells := columns(h.Label)
		rows = append(rows, append([]string{
			plain(h.Owner), decimal(h.Token), stamp(h.Since.Std()), span(h.HeldFor), cmp.Or(span(h.ExpiresIn), "?"), sessionText(h.Session),
		}, cells...))
	}
	a.section(rows)
}

func (a *invocation) waiters(all []spec.Participant) {
	labels, _ := columns(lock.Label{})
	rows := [][]string{append([]string{"WAITER", "POSITION", "WAITING", "SESSION"}, labels...)}
	for i, w := range all {
		_, cells := columns(w.Label)
		rows = append(rows, append([]string{plain(w.Owner), strconv.Itoa(i + 1), span(w.Waiting), sessionText(w.Session)}, cells...))
	}
	a.section(rows)
}

func (a *invocation) history(all []spec.PastHolder) {
	rows := [][]string{{"PAST", "TOKEN", "SINCE", "UNTIL", "ENDED", "BY"}}
	for _, t := range all {
		until := "-"
		if t.Until != nil {
			until = stamp(t.Until.Std())
		}
		rows = append(rows, []string{plain(t.Owner), decimal(t.Token), stamp(t.Since.Std()), until, t.Released, plain(t.By)})
	}
	a.section(rows)
}

// section prints another table, unless it has only a header.
func (a *invocation) section(rows [][]string) {
	if len(rows) > 1 {
		a.out.line("")
		a.out.table(rows)
	}
}

func breakLock(g *globals) *cobra.Command {
	yes, in := false, spec.Break{}
	c := g.command(&cobra.Command{
		Use:   "break NAME [-y]",
		Short: "Take a lock from its holder",
		Long: `Take a lock from its holder. At a terminal, the command asks for confirmation unless -y is given. The next waiter gets
the lock, with a higher token, and the lock's history says who has broken it. The old holder is told, but may continue for a
moment: only writes with a fencing token are safe from it. This also ends a lock delay (--delay) or a minimum hold
(--at-least).`,
		Example: "  coord locks break nightly\n  coord locks break nightly --token 41 -y",
		Args:    recipeName("a lock"),
		RunE: g.asksForever(func(ctx context.Context, a *invocation, args []string) error {
			if !yes && !ask(a.io, fmt.Sprintf("Take lock %q from its holder, who may still be working?", args[0])) {
				return &exitError{code: exitOther, err: fmt.Errorf("didn't break lock %q", args[0])}
			}
			ctx, cancel := context.WithTimeout(ctx, a.timeout)
			defer cancel()
			in.Name, in.By = args[0], cmp.Or(in.By, a.somebody())
			b, answer, err := coord.Ask(ctx, a.Client, spec.BreakLock, &in)
			if err != nil {
				return withNextStep(failed(err, "break lock %q", args[0]), proposal("locks show", args[0]), op.NotHolder)
			}
			if a.output == "json" {
				a.out.json(answer.Body)
				return nil
			}
			a.note("taken from %s (%s), token %d", plain(b.Broken.Owner), sessionText(b.Broken.Session), b.Broken.Token)
			return nil
		}),
	})
	c.Flags().BoolVarP(&yes, "yes", "y", false, "don't ask for confirmation")
	c.Flags().StringVar(&in.By, "by", "", byUsage)
	paramFlags(c, &in)
	return c
}

// byUsage is the help for --by.
const byUsage = "who does this, for the history (default: --user, or your name on this machine)"

func acquireLock(g *globals) *cobra.Command {
	in := spec.Acquire{}
	c := g.command(&cobra.Command{
		Use:   "acquire NAME",
		Short: "Acquire a lock in a script",
		Long: `Acquire a lock and exit. Nothing keeps the lock alive: it is free after --ttl, unless you run coord session keepalive
before. The lock belongs to the session of COORD_SESSION. If that isn't set, a session is made for the lock, and ends when
the lock is released.

-o raw prints lines for a shell to evaluate. They set COORD_LOCK, COORD_FENCING_TOKEN, COORD_SESSION and
COORD_SESSION_SECRET.

Exit code 4: the lock is held.`,
		Example: `  eval "$(coord locks acquire nightly --ttl 10m -o raw)"
  coord set /report done -p --fence "$COORD_LOCK=$COORD_FENCING_TOKEN"
  coord locks release nightly --token "$COORD_FENCING_TOKEN"`,
		Args: recipeName("a lock"),
		RunE: g.asksForever(func(ctx context.Context, a *invocation, args []string) error {
			if err := checkParams(a.c, &in); err != nil {
				return err
			}
			w := writeOptions{Session: sessionID(""), Secret: sessionSecret()}
			// One attempt at each endpoint may take as long as the wait.
			ctx, cancel := context.WithTimeout(ctx, a.timeout+in.For(0)*time.Duration(len(a.endpoints)))
			defer cancel()
			in.Name = args[0]
			got, answer, err := coord.Ask(ctx, a.Client, spec.AcquireLock, &in, w.header())
			if err != nil {
				return lockHeld(failed(err, "acquire lock %q", args[0]), args[0])
			}
			a.granted(got, answer, cmp.Or(got.Secret, w.Secret))
			return nil
		}),
	})
	paramFlags(c, &in)
	return c
}

// lockHeld adds the command that shows the lock if the error is that it is held.
func lockHeld(err error, name string) error {
	if e, ok := errors.AsType[*exitError](err); ok && e.code == exitConflict {
		e.next = proposal("locks show", name)
	}
	return err
}

func (a *invocation) granted(got *spec.Grant, answer *coord.Answer, secret string) {
	switch a.output {
	case "json":
		a.out.json(answer.Body)
	case "raw":
		a.out.line("export COORD_LOCK=%s", shellQuote(got.Lock))
		a.out.line("export COORD_FENCING_TOKEN=%d", got.Token)
		a.out.line("export COORD_SESSION=%s", got.Session)
		a.out.line("export COORD_SESSION_SECRET=%s", secret)
	default:
		a.out.table([][]string{
			{"lock", plain(got.Lock)}, {"token", decimal(got.Token)}, {"session", got.Session.String()}, {"secret", plain(got.Secret)},
			{"expires in", got.ExpiresIn.String()},
		})
	}
}

func releaseLock(g *globals) *cobra.Command {
	in := spec.LockToken{}
	c := g.command(&cobra.Command{
		Use:     "release NAME [--token N]",
		Short:   "Release a lock that this session holds",
		Long:    "Release a lock that the session of COORD_SESSION holds. Its secret is read from COORD_SESSION_SECRET.",
		Example: `  coord locks release nightly --token "$COORD_FENCING_TOKEN"`,
		Args:    recipeName("a lock"),
		RunE: g.asks(func(ctx context.Context, a *invocation, args []string) error {
			w, err := a.acting()
			if err != nil {
				return err
			}
			in.Name = args[0]
			_, answer, err := coord.Ask(ctx, a.Client, spec.ReleaseLock, &in, w.header())
			if err != nil {
				return lockHeld(failed(err, "release lock %q", args[0]), args[0])
			}
			if a.output == "json" {
				a.out.json(answer.Body)
			}
			return nil
		}),
	})
	paramFlags(c, &in)
	return c
}

// acting returns the session from the environment.
func (a *invocation) acting() (writeOptions, error) {
	w := writeOptions{Session: sessionID(""), Secret: sessionSecret()}
	switch {
	case w.Session == "":
		return w, usageError(a.c, errors.New("COORD_SESSION isn't set; it must be the session that holds the lock"))
	case w.Secret == "":
		return w, noSecret(w.Session)
	}
	return w, nil
}

func decimal(z op.Zxid) string { return strconv.FormatUint(uint64(z), 10) }

// span formats a duration. It returns "" if the duration is unknown.
func span(d *spec.Duration) string {
	if d == nil {
		return ""
	}
	return d.String()
}

// sessionText returns the id of a session, or "" if there is none.
func sessionText(id op.SessionID) string {
	text, _ := id.MarshalText()
	return string(text)
}
