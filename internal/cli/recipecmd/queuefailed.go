package recipecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/recipe/queue"
	"github.com/coord-kv/coord/internal/schema/queuenode"
	"github.com/coord-kv/coord/internal/schema/stateversion"
	"github.com/coord-kv/coord/op"
)

func failedItems(g *command.Globals) *cobra.Command {
	p := spec.Page{}
	c := &cobra.Command{
		Use:   "failed NAME",
		Short: "List the failed items",
		Long: `List the failed items. An item fails if it was received as often as coord queues limits allows without
being acknowledged, or by coord queues fail. coord queues retry puts failed items back, and coord queues drop deletes
them. -o raw prints ids.`,
		Example: "  coord queues failed jobs",
		Args:    aName("queue", 0),
		RunE: g.AsksForever(func(ctx context.Context, a *command.Invocation, args []string) error {
			rows := [][]string{{"ID", "PRIORITY", "PUSHED", "ATTEMPTS", "SET ASIDE", "LAST FAILURE", "ITEM"}}
			return a.Listing("items", p, rows, func(p spec.Page) ([]byte, string, [][]string, error) {
				l, answer, err := command.Ask(ctx, a, spec.ListFailedItems, &spec.PageNamed{Name: args[0], Page: p}, a.ReadHeader())
				if err != nil {
					return nil, "", nil, command.Failed(err, "list what queue %q has set aside", args[0])
				}
				var rows [][]string
				for _, x := range l.Items {
					rows = append(rows, []string{
						x.ID, fmt.Sprint(x.Priority), command.Stamp(x.Pushed.Std()), fmt.Sprint(x.Attempts), command.Stamp(x.Since.Std()),
						command.Plain(x.Reason), command.Cell(x.Bytes()),
					})
				}
				return answer.Body, l.Next, rows, nil
			})
		}),
	}
	addPage(c, &p)
	return g.WithFlags(c)
}

func retryItems(g *command.Globals) *cobra.Command {
	return settleFailed(g, &cobra.Command{
		Use:     "retry NAME ID...|--all",
		Short:   "Put failed items back into their queue",
		Long:    "Put items that were set aside back into their queue, at their old places, as if nobody had taken them yet.",
		Example: "  coord queues retry jobs 99-0000000017\n  coord queues retry jobs --all",
	}, "put back", "put back", spec.ReturnFailedItem)
}

func dropItems(g *command.Globals) *cobra.Command {
	return settleFailed(g, &cobra.Command{
		Use:     "drop NAME ID...|--all",
		Short:   "Delete failed items",
		Long:    "Delete items that were set aside, for good. For other items, use coord queues cancel.",
		Example: "  coord queues drop jobs 99-0000000017\n  coord queues drop jobs --all",
	}, "drop", "dropped", spec.DropFailedItem)
}

func cancelItems(g *command.Globals) *cobra.Command {
	return g.WithFlags(&cobra.Command{
		Use:     "cancel NAME ID...",
		Short:   "Delete items that are waiting or delayed",
		Long:    "Delete items that are waiting or delayed, by the ids that coord queues push has printed.\n\nExit code 3: there is no such item. Exit code 4: a consumer has the item; see coord queues fail.",
		Example: "  coord queues cancel jobs 99-0000000017",
		Args:    aQueueAndItems,
		RunE: g.AsksForever(func(ctx context.Context, a *command.Invocation, args []string) error {
			_, err := settleEach(ctx, a, args[0], args[1:], false, "cancel", spec.CancelItem, "queues show")
			return err
		}),
	})
}

func aQueueAndItems(c *cobra.Command, args []string) error {
	if len(args) == 1 {
		return command.UsageError(c, errors.New("the id of an item is missing"))
	}
	return aName("queue", len(args))(c, args)
}

func failItems(g *command.Globals) *cobra.Command {
	in := &spec.Aside{}
	c := g.WithFlags(&cobra.Command{
		Use:   "fail NAME ID...",
		Short: "Move items to the failed items, and stop their jobs",
		Long: `Move items to the failed items, whether they are taken, waiting or delayed. Use it for a job that hangs. The
data is kept: coord queues retry puts an item back, and coord queues drop deletes it.

This is force, like breaking a lock. The consumer that has the item is told to stop, and can't acknowledge it. coord
queues pop then ends its program, but a function in Go, Python or Node.js runs until it notices. So make sure that
the old job has ended before you retry the item.

Without --token, or with the token 0, the command also takes the item from a later consumer. coord queues show -o json
prints the token of each delivery.

Exit code 3: there is no such item. Exit code 4: the delivery with that token has ended.`,
		Example: "  coord queues fail jobs 99-0000000017\n  coord queues fail jobs 99-0000000017 --token 41",
		Args: func(c *cobra.Command, args []string) error {
			if len(args) > 2 && c.Flags().Changed("token") {
				return command.UsageError(c, errors.New("--token belongs to one delivery, so give only one item"))
			}
			return aQueueAndItems(c, args)
		},
		RunE: g.AsksForever(func(ctx context.Context, a *command.Invocation, args []string) error {
			in.Name, in.By = args[0], author(a)
			for _, id := range args[1:] {
				in.Item = id
				x, answer, err := command.AskToDelete(ctx, a, spec.SetItemAside, in, command.WriteOptions{})
				if err != nil {
					return notFailed(err, in)
				}

				said := x.ID + " is among the failed items"
				if x.Session != 0 {
					said += "; " + consumerText(x.Consumer, x.Session) + " was told to stop"
				}
				a.Shown(answer.Body, said)
			}
			return nil
		}),
	})
	c.Flags().Uint64Var((*uint64)(&in.Token), "token", 0, "only if a consumer still has the item by the delivery with this token")
	return c
}

// failDelivery returns a command that is harmless once this delivery has ended.
func failDelivery(name, id string, token op.Zxid) string {
	return command.Proposal(fmt.Sprintf("queues fail --token %d", token), name, id)
}

// adviseOnTaken returns the next step for an item that a consumer has.
func adviseOnTaken(ctx context.Context, a *command.Invocation, name, id string) string {
	ctx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()

	claim, err := a.Client.Exists(ctx, op.Join(op.Join(queue.Dir, name)+queuenode.Claims, id))
	if err != nil || claim == nil || claim.Kind != op.Ephemeral {
		return command.Proposal("queues show", name)
	}
	return "if its job hangs: " + failDelivery(name, id, claim.Czxid)
}

func notFailed(err error, in *spec.Aside) error {
	failure := command.Failed(err, "fail item %s of queue %q", in.Item, in.Name)
	if isAny(err, op.QuotaExceeded) {
		return withNextStep(failure, command.Proposal("queues failed", in.Name), op.QuotaExceeded)
	}
	return withNextStep(failure, command.Proposal("queues show", in.Name), op.NoNode, op.NotHolder)
}

// settleEach settles items in their order, until one fails, and returns how many it has settled.
// lister is the command that shows them.
//
// With all, ids are all failed items, which can be more than the caller has idempotency keys. They
// need none: an item that is gone is skipped, so a request can be repeated. At worst, an item
// that has failed again in between gets one more retry.
//
// They also share transactions, which double in size while they succeed. After any failure, the
// next item gets a request of its own. So only such a request ends the command, at the same item
// and with the same error as without transactions. Twin: retry.js of the console.
func settleEach(
	ctx context.Context, a *command.Invocation, name string, ids []string, all bool,
	what string, r spec.Route[spec.FailedName, spec.FailedSettled], lister string,
) (settled int, _ error) {
	if all {
		r = repeatable(r)
	}
	together := all && len(ids) > 1 && hasNoRate(ctx, a)

	for i, batch := 0, 1; i < len(ids); {
		a.Progress("%d of %d items done", i, len(ids))
		if batch > 1 {
			done := settleTogether(ctx, a, name, ids[i-1], ids[i:min(i+batch, len(ids))], r.ID == spec.ReturnFailedItem.ID)
			settled += len(done)
			for _, x := range done {
				if a.Output != "json" {
					break
				}
				if err := a.Out.Encode(x); err != nil {
					return settled, err
				}
			}
			i, batch = i+len(done), min(2*len(done), batchItems)
			continue
		}

		id := ids[i]
		i++
		in := &spec.FailedName{Name: name, Item: id}
		_, answer, err := command.AskToDelete(ctx, a, r, in, command.WriteOptions{})
		if all && errors.Is(err, &op.Error{Code: op.NoNode}) {
			continue
		}
		if err != nil {
			failure := withNextStep(command.Failed(err, "%s item %s of queue %q", what, id, name), command.Proposal(lister, name), op.NoNode, op.PreconditionFailed)
			if e, ok := errors.AsType[*op.Error](err); ok && e.Code == op.PreconditionFailed && e.Path != "" { // a consumer has the item
				return settled, withNextStep(failure, adviseOnTaken(ctx, a, name, id), e.Code)
			}
			return settled, failure
		}
		settled++
		if a.Output == "json" {
			a.Out.JSON(answer.Body)
		}
		if together {
			batch = 2
		}
	}
	return settled, nil
}

// hasNoRate reports whether it is certain that no rate limits the caller. A rate counts an item of
// a transaction twice, and makes the account's other writes wait until it has made up for the
// whole.
func hasNoRate(ctx context.Context, a *command.Invocation) bool {
	who, _, err := command.Ask(ctx, a, spec.WhoAmI, &spec.None{})
	return err == nil && (who.Account == nil || (who.Account.Rate == 0 && who.Account.Limits.ByteRate.Limit == 0))
}

// Limits of one transaction of settleTogether, so that other requests needn't wait long.
const (
	batchItems = 500
	batchBytes = 256 << 10
)

// settleTogether retries or drops the first of some failed items in one transaction, as queue.Retry
// or queue.Drop would, and returns those. after is the id before them. It returns none for any
// failure. If the transaction takes effect after all, it changes only the items that it has read.
func settleTogether(ctx context.Context, a *command.Invocation, name, after string, ids []string, retry bool) (done []spec.FailedSettled) {
	dir := op.Join(queue.Dir, name)
	in := &spec.ChildrenPage{Path: dir + queuenode.Failed, Stat: true, Data: retry, After: after, Limit: len(ids)}
	page, _, err := command.Ask(ctx, a, spec.ReadChildren, in)
	if err != nil {
		return nil
	}

	txn, bytes := &spec.Txn{}, 0
	for i, x := range page.Children {
		data := x.Bytes()
		bytes += len(data)
		if x.Name != ids[i] || x.Stat == nil || bytes > batchBytes {
			break
		}
		txn.Ops = append(txn.Ops, &spec.DeleteOp{Path: spec.Path(op.Join(in.Path, x.Name)), IfMatch: x.Stat.ETag, Recursive: true})
		settled := "dropped"
		if retry {
			txn.Ops = append(txn.Ops, &spec.CreateOp{Path: spec.Path(op.Join(dir+queuenode.Items, x.Name)), Data: data})
			settled = "returned"
		}
		done = append(done, spec.FailedSettled{Queue: name, ID: x.Name, Settled: settled})
	}
	if done == nil {
		return nil
	}
	if _, _, err := command.Ask(ctx, a, repeatable(spec.RunTxn), txn); err != nil {
		return nil
	}
	return done
}

// repeatable returns a copy of a route whose requests are repeated without an idempotency key.
func repeatable[In, Out any](r spec.Route[In, Out]) spec.Route[In, Out] {
	r = command.WithoutKey(r)
	r.Headers.Repeatable = true
	return r
}

// settleFailed returns a command that does the same with some or all failed items.
func settleFailed(
	g *command.Globals, c *cobra.Command, what, done string, r spec.Route[spec.FailedName, spec.FailedSettled],
) *cobra.Command {
	all := false
	c.Args = func(c *cobra.Command, args []string) error {
		switch {
		case len(args) == 0:
			return aName("queue", 0)(c, args)
		case all == (len(args) > 1):
			return command.UsageError(c, errors.New("say which items by their ids, or --all"))
		}
		return nil
	}
	c.RunE = g.AsksForever(func(ctx context.Context, a *command.Invocation, args []string) error {
		ids := args[1:]
		for after := ""; all; {
			in := &spec.PageNamed{Name: args[0], After: after}
			l, _, err := command.Ask(ctx, a, spec.ListFailedItems, in, a.ReadHeader())
			if err != nil {
				return command.Failed(err, "list what queue %q has set aside", args[0])
			}
			for _, x := range l.Items {
				ids = append(ids, x.ID)
			}
			after = l.Next
			if after == "" {
				break
			}
		}
		n, err := settleEach(ctx, a, args[0], ids, all, what, r, "queues failed")
		items := phrase.Plural(len(ids), "failed item")
		switch {
		case !all || (err != nil && n == 0):
		case err != nil:
			a.Note("%s %d of the %s of queue %q", done, n, items, args[0])
		case n < len(ids):
			a.Note("%s %d of the %s of queue %q; the others had already been retried or dropped", done, n, items, args[0])
		case n > 0 || command.IsTerminal(a.IO.Err): // an idle cron job sends no mail
			a.Note("%s %s of queue %q", done, items, args[0])
		}
		return err
	})
	c.Flags().BoolVar(&all, "all", false, "all failed items")
	return g.WithFlags(c)
}

// changeQueueLimits sends only the change, so that a concurrent one stays. But
// members of release 0.11 reset the limits that a request leaves out, so they get all.
func changeQueueLimits(ctx context.Context, a *command.Invocation, change, all *spec.QueueLimits) (*coord.Answer, error) {
	status, _, err := coord.Ask(ctx, a.Client, spec.ShowCluster, &spec.None{})
	hidden := errors.Is(err, coord.ErrUnauthenticated) || errors.Is(err, coord.ErrDenied) // a rule may admit anyone to the queue
	if err != nil && !hidden {
		return nil, err
	}
	if hidden || status.StateLevel < stateversion.KeptSettings {
		change = all
	}
	_, answer, err := coord.Ask(ctx, a.Client, spec.ConfigureQueue, change)
	return answer, err
}

func queueLimits(g *command.Globals) *cobra.Command {
	var items, attempts int64
	var maxBytes *int64
	var delay time.Duration
	c := &cobra.Command{
		Use:   "limits NAME [--attempts N] [--retry-delay 1s] [--items N] [--bytes SIZE]",
		Short: "Show or set the limits of a queue",
		Long: `Show the limits of a queue: the number and total size of its items, how often an item can be received
before it becomes a failed item, and how long it waits after a failed attempt. With flags, set these limits. The queue is
created if it doesn't exist.`,
		Example: "  coord queues limits jobs\n  coord queues limits jobs --attempts 20 --retry-delay 5s",
		Args:    aName("queue", 0),
		RunE: g.Asks(func(ctx context.Context, a *command.Invocation, args []string) error {
			bytes := *cmp.Or(maxBytes, new(int64))
			for flag, n := range map[string]int64{"items": items, "bytes": bytes, "attempts": attempts} {
				if n == 0 && a.Cmd.Flags().Changed(flag) {
					return command.UsageError(a.Cmd, fmt.Errorf("--%s must be more than 0, because a queue always has this limit", flag))
				}
			}

			name := spec.Named{Name: args[0]}
			q, answer, err := coord.Ask(ctx, a.Client, spec.ReadQueue, &spec.PollNamed{Named: name}, a.ReadHeader())
			set := items != 0 || bytes != 0 || attempts != 0 || a.Cmd.Flags().Changed("retry-delay")
			if set && errors.Is(err, &op.Error{Code: op.NoNode}) {
				q, err = &spec.Queue{MaxItems: queue.DefaultItems, MaxBytes: queue.DefaultBytes}, nil
			}
			if err != nil {
				return withNextStep(command.Failed(err, "look at the limits of queue %q", args[0]), "coord queues ls", op.NoNode)
			}
			in := spec.QueueLimits{
				Named: name, MaxItems: cmp.Or(items, q.MaxItems), MaxBytes: cmp.Or(bytes, q.MaxBytes),
				MaxAttempts: cmp.Or(attempts, q.MaxAttempts, queue.DefaultAttempts),
			}
			in.RetryDelay = command.Span(q.RetryDelay)
			change := spec.QueueLimits{Named: name, MaxItems: items, MaxBytes: bytes, MaxAttempts: attempts}
			if a.Cmd.Flags().Changed("retry-delay") {
				in.RetryDelay, change.RetryDelay = delay.String(), delay.String()
			}
			if set {
				if answer, err = changeQueueLimits(ctx, a, &change, &in); err != nil {
					return command.Failed(err, "set the limits of queue %q", args[0])
				}
			}
			if a.Output == "json" {
				a.Out.JSON(answer.Body)
				return nil
			}
			a.Out.Table([][]string{
				{"items", fmt.Sprint(in.MaxItems)}, {"bytes", fmt.Sprint(in.MaxBytes)}, {"attempts", fmt.Sprint(in.MaxAttempts)},
				{"retry-delay", cmp.Or(in.RetryDelay, queue.DefaultRetryDelay.String())},
			})
			return nil
		}),
	}
	c.Flags().Int64Var(&items, "items", 0, "maximum number of items (default: 10000)")
	command.OptionalSizeVar(c.Flags(), &maxBytes, "bytes", "maximum total size of the items, such as 16MiB (default: 64MiB)")
	c.Flags().Int64Var(&attempts, "attempts", 0, "number of times that an item is received before it fails (default: 5)")
	c.Flags().DurationVar(&delay, "retry-delay", 0, "delay after the first failed attempt, which then doubles up to 10m; 0s for none (default: 1s)")
	return g.WithFlags(c)
}
