package recipecmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/shard"
	"github.com/coord-kv/coord/internal/cli/child"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/cli/wrapper"
	algorithm "github.com/coord-kv/coord/internal/recipe/shard"
)

// shardFlags are the flags of coord shards run.
type shardFlags struct {
	wrapper.Flags
	count int
	value string
}

func runShards(g *command.Globals) *cobra.Command {
	o := &shardFlags{}
	c := &cobra.Command{
		Use:   "run NAME --count N [--worker ID] [--value TEXT] -- CMD [ARG...]",
		Short: "Run a process for each shard that this machine owns",
		Long: `Become a worker, and run the program once for each shard that this worker owns. The first worker creates the
set of shards, and all others must give the same --count. The command goes on after lost sessions and outages.

When a shard moves, its process and all that it has started get SIGTERM and, after --grace, SIGKILL. The next owner
begins when they have ended. If no member can be reached, or if this command is killed or suspended, they are stopped
before another worker can begin. The time between the two signals is then at most a third of --ttl. Only writes with
the fencing token are always safe. A process that exits by itself, even with 0, is started again after 1s to 30s.

After SIGINT, SIGTERM, SIGHUP or SIGQUIT, the command hands all its shards over in the same way. It forwards only
SIGUSR1 and SIGUSR2. The processes share its output, and have no input and no terminal.

A process gets the cluster and the caller of this command, but not its session, which outlives the process. For a
session of its own, run it under coord lock. Its environment has COORD_ENDPOINTS, and:

  COORD_SHARDS          the name of the set
  COORD_SHARD           the number of its shard, from 0
  COORD_SHARD_COUNT     the number of shards
  COORD_FENCING_TOKEN   a number that increases with each start of the shard. After the shard has moved, writes
                        with --fence "term:/shards/$COORD_SHARDS/owners/$COORD_SHARD=$COORD_FENCING_TOKEN" are refused

Exit codes: 0 after SIGTERM, or 130 after SIGINT at a terminal; 126 or 127 if the program can't be run; 125 if the
command gets no session at its start, has another --count, or may not use the set, also after a token was revoked.`,
		Example: `  coord shards run orders --count 64 -- ./consume
  coord shards run orders --count 64 --worker "$(hostname)" --value 10.0.0.1:80 -- ./consume`,
		RunE:              g.AsksForever(o.run),
		ValidArgsFunction: g.CompleteName(namesOfShards),
	}
	o.AddWithoutWait(c, "worker", "id of the worker; the command waits while another worker has it")
	c.Flags().Lookup("ttl").Usage = "how long the shards are kept if this command is killed or cut off"
	c.Flags().IntVar(&o.count, "count", 0, fmt.Sprintf("number of shards, from 1 to %d (required)", algorithm.MaxCount))
	c.Flags().StringVar(&o.value, "value", "", "text that routers read for each shard of this worker, such as its address")
	return wrapper.WithProgram(g, c)
}

func (o *shardFlags) check(a *command.Invocation, name string, program []string) error {
	if err := o.CheckFlags(a.Cmd); err != nil {
		return err
	}
	if !a.Cmd.Flags().Changed("count") {
		return command.UsageError(a.Cmd, errors.New("--count is missing: give the number of shards, such as --count 64"))
	}
	if err := algorithm.CheckWorker(o.count, o.Holder, o.value); err != nil {
		return command.UsageError(a.Cmd, errors.New(detail(err)))
	}
	if _, err := algorithm.New(nil, name); err != nil {
		return command.UsageError(a.Cmd, errors.New(detail(err)))
	}

	if os.Getenv("COORD_SHARDS") == name && len(a.OuterSessions()) > 0 {
		return &command.Error{
			Err: fmt.Errorf("this command already runs under a shard of %q", name), Why: "each process would add a worker, and so move the shards again",
			Next: "run the program directly, or use another name",
		}
	}
	return o.CheckProgram(program)
}

func (o *shardFlags) run(ctx context.Context, a *command.Invocation, args []string) error {
	name, program := args[0], args[1:]
	if err := o.check(a, name, program); err != nil {
		return err
	}

	command.LeaveAtHangup(true)
	// The processes are stopped a moment after a signal, because systemd may send them its own.
	working, stop := context.WithCancelCause(context.WithoutCancel(ctx))
	defer stop(nil)
	defer context.AfterFunc(ctx, func() { time.AfterFunc(child.ServiceStopTime, func() { stop(nil) }) })()

	w := &shardWorker{
		shardFlags: o, a: a, name: name, program: program, interrupted: ctx, fail: stop,
		report:   &shardReport{a: a, name: name, count: o.count, grace: o.Grace()},
		starting: make(chan struct{}, runtime.GOMAXPROCS(0)),
	}
	defer w.report.close()
	defer context.AfterFunc(ctx, w.report.stopping)()

	err := a.WithSessionClient(working, w.keep)
	if ctx.Err() != nil {
		return nil
	}
	out := command.NotReached(err, fmt.Sprintf("work on the shards %q", name))
	if errors.Is(err, shard.ErrMismatch) {
		out.(*command.Error).Next = command.Proposal("shards show", name)
	}
	return out
}

// shardWorker runs the processes of one command.
type shardWorker struct {
	*shardFlags
	a           *command.Invocation
	name        string
	program     []string
	interrupted context.Context // ends with a signal
	fail        func(error)     // ends the command
	report      *shardReport

	// starting has a token for each process that is being started. Hundreds at once would take the
	// cores from the session's keep-alives.
	starting chan struct{}
	hasRun   atomic.Bool // any process has started

	mu        sync.Mutex
	session   *coord.Session // of the latest shard
	inSession *command.Invocation
}

// invocationIn returns a copy of the invocation that uses s. Shards of an earlier session may still
// read theirs.
func (w *shardWorker) invocationIn(s *coord.Session) *command.Invocation {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.session == nil {
		w.a.NoteTTL(w.TTL(), s.TTL())
	}
	if w.session != s {
		w.session, w.inSession = s, new(*w.a)
		w.inSession.UseSession(s)
	}
	return w.inSession
}

func (w *shardWorker) keep(ctx context.Context, client *coord.Client, opened func() bool) error {
	k := client.Keeper(func(gap error) {
		if !errors.Is(gap, context.DeadlineExceeded) {
			opened()
		}
		if ctx.Err() == nil {
			w.report.gap(w.Holder, gap)
		}
	}, coord.TTL(w.TTL()), coord.Name(w.Holder))

	// This command may be paused for up to a TTL, and a process then still gets --grace.
	limit := shard.StopTimeout(w.TTL() + w.Grace() + resignMargin)
	return shard.Keep(ctx, k, w.name, w.count, w.serve, shard.Worker(w.Holder), shard.Value(w.value), limit)
}

// serve runs the process of a shard, and returns when that has ended.
func (w *shardWorker) serve(ctx context.Context, t *shard.Term) error {
	w.report.add(1)
	defer w.report.add(-1)

	w.starting <- struct{}{}
	started := sync.OnceFunc(func() { <-w.starting })
	defer started()
	if w.interrupted.Err() != nil {
		return nil
	}

	var result *child.Result
	token := fmt.Sprint(t.Token().Zxid)
	err := w.RunProgram(ctx, w.invocationIn(t.Session()), t.Session(), wrapper.Hold{
		What: fmt.Sprintf("shard %d of %q", t.Shard(), w.name), Ctx: t.Context(), Limit: ctx, Background: true,
		Env: []string{
			"COORD_SHARDS=" + w.name, fmt.Sprint("COORD_SHARD=", t.Shard()), fmt.Sprint("COORD_SHARD_COUNT=", w.count), "COORD_FENCING_TOKEN=" + token,
		},
		Started: func() { w.hasRun.Store(true); started() },
		Release: func(context.Context) error { return nil }, // Keep gives the shard up
		Ended:   func(_ context.Context, r child.Result) error { result = &r; return nil },
	}, w.program)

	planned := w.interrupted.Err() != nil || (ctx.Err() != nil && t.Context().Err() == nil)
	e, failed := errors.AsType[*command.Error](err)
	switch {
	case planned && result != nil && result.Code == child.Signalled+int(syscall.SIGKILL):
		w.a.Warn("the process of shard %d was killed, because it hadn't ended %s after SIGTERM (--grace)", t.Shard(), w.Grace())
	case planned:
	case result != nil && result.Reason != nil:
		w.report.lost(result.Reason)
	case ctx.Err() != nil:
	case result != nil:
		w.a.Warn("the process of shard %d has exited with %d; it starts again after 1s to 30s", t.Shard(), result.Code)
	case failed && !w.hasRun.Load():
		w.fail(e)
	case failed: // at a limit of the machine, leaving would only pass the load on to the other workers
		w.a.Warn("%v for shard %d; trying again after a pause: %s", e.Err, t.Shard(), e.Why)
	}
	return err
}
