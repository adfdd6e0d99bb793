package recipecmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/queue"
	"github.com/coord-kv/coord/internal/cli/child"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/cli/wrapper"
	"github.com/coord-kv/coord/internal/recipe"
	algorithm "github.com/coord-kv/coord/internal/recipe/queue"
)

// popFlags are the flags of coord queues pop.
type popFlags struct {
	wrapper.Flags
	try, keep  bool
	parallel   int
	jobTimeout time.Duration
	drain      time.Duration
}

func popItem(g *command.Globals) *cobra.Command {
	o := &popFlags{}
	c := &cobra.Command{
		Use:   "pop NAME [--try|--wait 30s|--keep] [-- CMD [ARG...]]",
		Short: "Receive an item from a queue: print it, or run a program with it",
		Long: `Receive the first item of a queue, and wait if there is none. Without a program, the command prints the
item and acknowledges it.

With a program, the item is its standard input. If the program ends with 0, the item is acknowledged. Otherwise it can
be received again after a delay of 1s, which doubles with each attempt. After 5 attempts, it becomes a failed item.
coord queues limits changes both numbers. If this command is interrupted and the program then fails, the item is
available again at once, and the attempt doesn't count.

With --keep, the command is a worker: it receives one item after the other, also after failed jobs, lost sessions and
outages. After SIGINT or SIGTERM, it takes no new item, forwards the signal to the running programs, waits for them and
exits with 0, or with 130 after SIGINT at a terminal. With --drain, the programs first get that time to finish; a
second signal ends it. Then they get SIGTERM, and SIGKILL after --grace. The worker fails only if it gets no session at
its start, may not use the queue, or can't start the program.
` + fmt.Sprintf(wrapper.EnvHelp, "the item") + `
  COORD_QUEUE           the name of the queue
  COORD_ITEM            the id of the item; ids come again after coord queues rm
  COORD_ITEM_TOKEN      a number that increases each time the item is received
  COORD_ITEM_ATTEMPTS   number of times that the item was received, including this one
` + fmt.Sprintf(wrapper.CodesHelp, "an item") + `

Without a program, the exit code is 3 if there was no item with --try, or none before the end of --wait.`,
		Example: `  coord queues pop jobs --try
  coord queues pop jobs --keep --parallel 4 --job-timeout 10m --drain 1m -- ./work.sh`,
		RunE: g.AsksForever(o.run),
	}
	o.AddTo(c, "consumer", "name of the consumer, for people")
	c.Flags().BoolVar(&o.try, "try", false, "don't wait")
	c.Flags().BoolVar(&o.keep, "keep", false, "keep receiving items until interrupted")
	c.Flags().IntVar(&o.parallel, "parallel", 1, "with --keep: maximum number of programs that run at once")
	c.Flags().DurationVar(&o.jobTimeout, "job-timeout", 0, "with --keep: time after which a program is stopped, as a failed attempt (default: no limit)")
	c.Flags().DurationVar(&o.drain, "drain", 0, "time that a running program has to finish after SIGINT or SIGTERM, before it is stopped")
	command.Exclusive(c, "try", "wait", "keep")
	return wrapper.WithOptionalProgram(g, c, aName("queue", 0))
}

func (o *popFlags) run(ctx context.Context, a *command.Invocation, args []string) error {
	if err := o.CheckFlags(a.Cmd); err != nil {
		return err
	}
	switch {
	case o.parallel < 1:
		return command.UsageError(a.Cmd, fmt.Errorf("--parallel %d: use 1 or more", o.parallel))
	case o.jobTimeout < 0:
		return command.UsageError(a.Cmd, fmt.Errorf("--job-timeout %s: use 0 or more", o.jobTimeout))
	case o.drain < 0:
		return command.UsageError(a.Cmd, fmt.Errorf("--drain %s: use 0 or more", o.drain))
	case o.drain > 0 && len(args) == 1:
		return command.UsageError(a.Cmd, errors.New("--drain needs a program"))
	case (o.parallel > 1 || o.jobTimeout > 0) && (!o.keep || len(args) == 1):
		return command.UsageError(a.Cmd, errors.New("--parallel and --job-timeout need --keep and a program"))
	case o.keep:
		return o.work(ctx, a, args)
	case !o.try:
		o.MaxWait = a.WaitLimit(o.MaxWait)
	}

	var x *queue.Item
	return o.Obtain(ctx, a, wrapper.Acquisition{
		Get: func(ctx context.Context, s *coord.Session) (err error) {
			x, err = o.take(ctx, a, s, args[0])
			return err
		},
		Failed: func(err error) error { return o.notTaken(ctx, a, args, err) },
		Use:    func(s *coord.Session) error { return o.use(ctx, a, s, x, args) },
	})
}

func (o *popFlags) use(ctx context.Context, a *command.Invocation, s *coord.Session, x *queue.Item, args []string) error {
	if len(args) == 1 {
		if err := printItem(ctx, a, s, args[0], x); err != nil {
			return command.ClientFailed(err, "acknowledge item %s of queue %q, which was printed", x.ID, args[0])
		}
		return nil
	}
	j := &job{a: a, s: s, x: x, queue: args[0], program: args[1:]}
	return j.run(ctx, o)
}

// work is the worker of --keep.
func (o *popFlags) work(ctx context.Context, a *command.Invocation, args []string) error {
	// A worker is restarted when it fails, and would use up the attempts of all items.
	if err := o.CheckProgram(args[1:]); err != nil {
		return err
	}
	if o.drain > 0 {
		defer context.AfterFunc(ctx, func() {
			a.Note("stopping: running programs have %s to finish (--drain); a second signal stops them at once", o.drain)
		})()
	}
	command.LeaveAtHangup(true)
	slots := algorithm.NewSlots(o.parallel)
	var failure error
	last := "" // the reason in the last note
	err := a.InSessions(ctx, o.Holder, o.TTL(), func(s *coord.Session) (again bool) {
		if last == "" && (a.Verbose || command.IsTerminal(a.IO.Err)) {
			a.Note("receiving the items of queue %q until interrupted", args[0])
		}
		var received atomic.Bool
		err := algorithm.Consume(ctx, slots, queue.New(s, args[0]), func(x *queue.Item, _ *algorithm.Slot) error {
			received.Store(true)
			return o.process(ctx, a, s, x, args)
		})
		_, fatal := errors.AsType[*command.Error](err)
		switch {
		case ctx.Err() != nil:
			return false
		case fatal || algorithm.Permanent(err):
			failure = command.ClientFailed(err, "work on queue %q", args[0])
			return false
		}
		if why := command.Reason(err); why != last || received.Load() {
			a.Note("continuing in a new session: %s", why)
			last = why
		}
		return true
	})
	if err != nil && ctx.Err() == nil {
		return command.NotReached(err, "open a session")
	}
	return failure
}

// process handles one item of a worker. The error is a *command.Error if the worker can't continue, or says why the receipt
// couldn't be ended.
func (o *popFlags) process(ctx context.Context, a *command.Invocation, s *coord.Session, x *queue.Item, args []string) error {
	if len(args) == 1 {
		return printItem(ctx, a, s, args[0], x)
	}
	j := &job{a: a, s: s, x: x, queue: args[0], program: args[1:]}
	err := j.run(ctx, o)
	if _, unstartable := errors.AsType[*command.Error](err); unstartable && !j.ran {
		return err
	}
	if e, ok := errors.AsType[*command.Error](err); ok && j.lost {
		a.Warn("%v: %s", e.Err, a.AdviseIn(e.Why))
	} else if j.failure != "" {
		a.Note("attempt %d of item %s has failed: %s", x.Attempts, x.ID, j.failure)
	}
	return j.unsettled
}

// job is one run of the program with an item.
type job struct {
	a       *command.Invocation
	s       *coord.Session
	x       *queue.Item
	queue   string
	program []string

	ran       bool
	lost      bool   // the program was stopped, and not for its time limit
	counts    bool   // the attempt has failed even if this command is draining, for example by the time limit
	failure   string // the reason of a failed attempt
	unsettled error  // why the receipt couldn't be ended
}

func (j *job) run(ctx context.Context, o *popFlags) error {
	x := j.x
	overdue := fmt.Errorf("not finished within %s", o.jobTimeout)
	var limit context.Context
	if o.jobTimeout > 0 {
		limited, cancel := context.WithTimeoutCause(context.Background(), o.jobTimeout, overdue)
		defer cancel()
		limit = limited
	}
	return o.RunProgram(ctx, j.a, j.s, wrapper.Hold{
		What: fmt.Sprintf("item %s of queue %q", x.ID, j.queue), See: command.Proposal("queues show", j.queue),
		Ctx: x.Context(), Limit: limit, Stdin: bytes.NewReader(x.Data), Drain: o.drain,
		Env:     []string{"COORD_QUEUE=" + j.queue, "COORD_ITEM=" + x.ID, fmt.Sprintf("COORD_ITEM_TOKEN=%d", x.Token), fmt.Sprintf("COORD_ITEM_ATTEMPTS=%d", x.Attempts)},
		Release: func(context.Context) error { return j.settle(ctx, "could not be run") },
		Ended: func(ctx context.Context, r child.Result) error {
			j.ran = true
			switch {
			case r.Reason != nil:
				j.counts, j.lost = o.drain > 0, r.Reason != overdue
				return j.settle(ctx, fmt.Sprintf("was stopped: %v", r.Reason))
			case r.Code != 0:
				return j.settle(ctx, fmt.Sprintf("exited with %d", r.Code))
			}
			return j.settle(ctx, "")
		},
	}, j.program)
}

// settle ends the receipt. fate says what has happened to the program, and is "" after success.
func (j *job) settle(ctx context.Context, fate string) error {
	limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), j.a.Timeout)
	defer cancel()
	switch {
	case fate == "":
		j.unsettled = j.x.Ack(limited)
	case ctx.Err() != nil && !j.counts: // this command was interrupted, which says nothing about the item
		j.unsettled = release(limited, j.s, j.queue, j.x)
	default:
		j.failure = j.program[0] + " " + fate
		j.unsettled = j.x.Fail(limited, j.failure)
	}
	return j.unsettled
}

// release returns an item without counting the attempt.
func release(ctx context.Context, s *coord.Session, name string, x *queue.Item) error {
	q, err := algorithm.New(s.Conn(), name)
	if err != nil {
		return err
	}
	return q.Undo(ctx, &algorithm.Delivery{ID: x.ID, Claim: x.Token, Attempts: int64(x.Attempts)})
}

func (o *popFlags) take(ctx context.Context, a *command.Invocation, s *coord.Session, name string) (*queue.Item, error) {
	q := queue.New(s, name)
	if o.try || a.Verbose || command.IsTerminal(a.IO.Err) {
		limited, cancel := context.WithTimeout(ctx, a.Timeout)
		defer cancel()
		if x, err := q.TryReceive(limited); o.try || !errors.Is(err, queue.ErrEmpty) {
			return x, err
		}
		a.Note("waiting for an item of queue %q", name) // otherwise the command seems to hang
	}
	limited, cancel := o.Limited(ctx, a)
	defer cancel()
	return q.Receive(limited)
}

// printItem prints the item and acknowledges it. If it can't be printed, it is returned to the queue, and the error is a
// *command.Error.
func printItem(ctx context.Context, a *command.Invocation, s *coord.Session, name string, x *queue.Item) error {
	limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), a.Timeout)
	defer cancel()
	switch a.Output {
	case "raw":
		a.Out.Write(x.Data)
	case "json":
		a.Out.Encode(withData(map[string]any{"queue": name, "id": x.ID, "priority": x.Priority}, x.Data))
	default:
		a.Out.Data(x.Data)
	}
	if err := a.Out.Flush(); err != nil {
		recipe.CleanupFailed(s.Conn(), release(limited, s, name, x))
		return err
	}
	return x.Ack(limited)
}

func (o *popFlags) notTaken(ctx context.Context, a *command.Invocation, args []string, err error) error {
	name := args[0]
	switch {
	case ctx.Err() != nil:
		return command.Interrupted(ctx, fmt.Sprintf("took nothing from queue %q", name))
	case !errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, queue.ErrEmpty):
		return command.ClientFailed(err, "take an item from queue %q", name)
	}
	e := &command.Error{
		Child: true, Code: o.NotGot, Err: fmt.Errorf("queue %q has no available item", name), Why: "it is empty, or its items are delayed or with other consumers",
		Next: command.Proposal("queues show", name),
	}
	if o.MaxWait > 0 {
		e.Why += fmt.Sprintf("; gave up after %s (%s)", o.MaxWait, a.WaitFlag())
	}
	if len(args) == 1 {
		e.Child, e.Code = false, command.ExitNotFound
	}
	return e
}
