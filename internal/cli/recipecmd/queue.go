package recipecmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/queue"
	"github.com/coord-kv/coord/internal/cli/child"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/op"
)

func newQueue(g *command.Globals) *cobra.Command {
	c := command.Parent(&cobra.Command{
		Use:   "queues",
		Short: "Distribute work among consumers",
		Long: `A queue gives each item to one consumer at a time, until it is acknowledged. If a consumer fails or
dies, its item goes to another one after a delay. Items come out by priority, highest first, and within a priority in the
order in which they were pushed. An item that fails repeatedly is moved to the failed items, so that it
doesn't delay the others: see coord queues failed.`,
	})
	c.AddCommand(pushItem(g), popItem(g), listQueues(g), showQueue(g), failedItems(g), retryItems(g), dropItems(g), queueLimits(g),
		removeNamed(g, "queue", spec.DeleteQueue, "with all that is in it", "coord queues rm jobs"))
	return c
}

func pushItem(g *command.Globals) *cobra.Command {
	in, key := spec.Push{}, ""
	c := &cobra.Command{
		Use:   "push NAME [ITEM|-]",
		Short: "Add an item to a queue, and print its id",
		Long: `Add an item to a queue, and print its id. The queue is created if it doesn't exist. "-" reads the item
from standard input.`,
		Example: "  coord queues push jobs 'resize cat.png'\n  coord queues push jobs - --priority 9 < job.json\n  coord queues push jobs 'send a reminder' --delay 24h",
		Args:    aName("queue", 1),
		RunE: g.Asks(func(ctx context.Context, a *command.Invocation, args []string) error {
			data, err := a.Data(args)
			if err != nil {
				return err
			}
			in.Name, in.Bytes = args[0], data
			p, answer, err := coord.Ask(ctx, a.Client, spec.PushItem, &in, command.WriteOptions{Key: key}.Header())
			if err != nil {
				return command.Failed(err, "push to queue %q", args[0])
			}
			if a.Output == "json" {
				a.Out.JSON(answer.Body)
			} else {
				a.Out.Line("%s", p.ID)
			}
			return nil
		}),
	}
	command.ParamFlags(c, &in)
	c.Flags().StringVar(&key, "idempotency-key", "", "key that makes a retry safe: the item is added only once")
	c.SetFlagErrorFunc(command.ValueFlagError)
	return g.WithFlags(c)
}

// popFlags are the flags of coord queues pop.
type popFlags struct {
	command.WrapFlags
	try bool
}

func popItem(g *command.Globals) *cobra.Command {
	o := &popFlags{}
	c := &cobra.Command{
		Use:   "pop NAME [--try|--wait 30s] [-- CMD [ARG...]]",
		Short: "Receive an item from a queue: print it, or run a program with it",
		Long: `Receive the first item of a queue, and wait if there is none. Without a program, the command prints the
item and acknowledges it.

With a program, the item is its standard input. If the program ends with 0, the item is acknowledged. Otherwise it can
be received again after a delay of 1s, which doubles with each attempt. After 5 attempts, it becomes a failed item.
coord queues limits changes both numbers.
` + fmt.Sprintf(command.WrapperEnv, "the item") + `
  COORD_QUEUE           the name of the queue
  COORD_ITEM            the id of the item
  COORD_ITEM_TOKEN      a number that increases each time the item is received
  COORD_ITEM_ATTEMPTS   number of times that the item was received, including this one
` + fmt.Sprintf(command.WrapperCodes, "an item") + `

Without a program, the exit code is 3 if there was no item with --try, or none before the end of --wait.`,
		Example: `  coord queues pop jobs --try
  while coord queues pop jobs -- ./work.sh; do :; done`,
		RunE: g.AsksForever(o.run),
	}
	o.AddTo(c, "consumer", "name of the consumer, for people")
	c.Flags().BoolVar(&o.try, "try", false, "don't wait")
	command.Exclusive(c, "try", "wait")
	return g.MaybeWrapper(c, aName("queue", 0))
}

func (o *popFlags) run(ctx context.Context, a *command.Invocation, args []string) error {
	if err := o.CheckFlags(a.Cmd); err != nil {
		return err
	}
	var x *queue.Item
	return o.Obtain(ctx, a, command.Claim{
		Get: func(ctx context.Context, s *coord.Session) (err error) {
			x, err = o.take(ctx, a, s, args[0])
			return err
		},
		Failed: func(err error) error { return o.notTaken(ctx, args, err) },
		Use:    func(s *coord.Session) error { return o.use(ctx, a, s, x, args) },
	})
}

func (o *popFlags) use(ctx context.Context, a *command.Invocation, s *coord.Session, x *queue.Item, args []string) error {
	if len(args) == 1 {
		return printItem(ctx, a, args[0], x)
	}
	return o.WrapFlags.RunProgram(ctx, a, s, command.Hold{
		What: fmt.Sprintf("item %s of queue %q", x.ID, args[0]), See: command.Proposal("queues show", args[0]),
		Ctx: x.Context(), Stdin: bytes.NewReader(x.Data),
		Release: func(limited context.Context) error {
			if ctx.Err() != nil {
				return x.Return(limited)
			}
			return x.Fail(limited, args[1]+" could not be run")
		},
		Env: []string{"COORD_QUEUE=" + args[0], "COORD_ITEM=" + x.ID, fmt.Sprintf("COORD_ITEM_TOKEN=%d", x.Token), fmt.Sprintf("COORD_ITEM_ATTEMPTS=%d", x.Attempts)},
		Ended: func(ctx context.Context, r child.Result) error {
			limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), a.Timeout)
			defer cancel()
			switch {
			case r.Reason != nil:
				return x.Fail(limited, fmt.Sprintf("%s was stopped: %v", args[1], r.Reason))
			case r.Code == 0:
				return x.Ack(limited)
			case ctx.Err() != nil: // this command was interrupted, which says nothing about the item
				return x.Return(limited)
			}
			return x.Fail(limited, fmt.Sprintf("%s exited with %d", args[1], r.Code))
		},
	}, args[1:])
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

// printItem prints the item and acknowledges it. If it can't be printed, it is returned to the queue.
func printItem(ctx context.Context, a *command.Invocation, name string, x *queue.Item) error {
	limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), a.Timeout)
	defer cancel()
	switch a.Output {
	case "raw":
		a.Out.Write(x.Data)
	case "json":
		a.Out.Encode(withData(map[string]any{"queue": name, "id": x.ID, "priority": x.Priority}, x.Data))
	default:
		a.Out.Value(x.Data)
	}
	if err := a.Out.Flush(); err != nil {
		x.Return(limited)
		return err
	}
	if err := x.Ack(limited); err != nil {
		return command.ClientFailed(err, "acknowledge item %s of queue %q, which was printed", x.ID, name)
	}
	return nil
}

func (o *popFlags) notTaken(ctx context.Context, args []string, err error) error {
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
		e.Why += fmt.Sprintf("; gave up after %s (--wait)", o.MaxWait)
	}
	if len(args) == 1 {
		e.Child, e.Code = false, command.ExitNotFound
	}
	return e
}

func listQueues(g *command.Globals) *cobra.Command {
	p := spec.Page{}
	c := &cobra.Command{
		Use:     "ls",
		Short:   "List the queues",
		Long:    "List the queues, with the number of items, of those that consumers have, are delayed or have failed. -o raw prints names.",
		Example: "  coord queues ls",
		Args:    maybeName("queue"),
		RunE: g.Asks(func(ctx context.Context, a *command.Invocation, args []string) error {
			if len(args) == 0 {
				return printQueues(ctx, a, p)
			}
			return printItems(ctx, a, args[0], p)
		}),
	}
	addPage(c, &p)
	return g.WithFlags(c)
}

func showQueue(g *command.Globals) *cobra.Command {
	p := spec.Page{}
	c := &cobra.Command{
		Use:     "show NAME",
		Short:   "Show the items of a queue",
		Long:    "Show the items of a queue, in the order in which they are received. -o raw prints their ids.",
		Example: "  coord queues show jobs",
		Args:    aName("queue", 0),
		RunE: g.Asks(func(ctx context.Context, a *command.Invocation, args []string) error {
			return printItems(ctx, a, args[0], p)
		}),
	}
	addPage(c, &p)
	return g.WithFlags(c)
}

func printQueues(ctx context.Context, a *command.Invocation, p spec.Page) error {
	rows := [][]string{{"QUEUE", "ITEMS", "TAKEN", "DELAYED", "FAILED"}}
	return a.Listing("queues", p, rows, func(p spec.Page) ([]byte, string, [][]string, error) {
		l, answer, err := coord.Ask(ctx, a.Client, spec.ListQueues, &p, a.ReadHeader())
		if err != nil {
			return nil, "", nil, command.Failed(err, "list the queues")
		}
		var rows [][]string
		for _, name := range l.Names {
			row := []string{command.Plain(name), "", "", "", ""}
			if a.Output == "table" {
				q, _, err := coord.Ask(ctx, a.Client, spec.ReadQueue, &spec.PollNamed{Named: spec.Named{Name: name}}, a.ReadHeader())
				if errors.Is(err, &op.Error{Code: op.NoNode}) {
					continue // it was deleted in the meantime
				}
				if err != nil {
					return nil, "", nil, command.Failed(err, "look at queue %q", name)
				}
				row[1], row[2], row[3], row[4] = fmt.Sprint(q.Length), fmt.Sprint(q.Received), fmt.Sprint(q.Delayed), fmt.Sprint(q.Failed)
			}
			rows = append(rows, row)
		}
		return answer.Body, l.Next, rows, nil
	})
}

func printItems(ctx context.Context, a *command.Invocation, name string, p spec.Page) error {
	rows := [][]string{{"ID", "PRIORITY", "PUSHED", "ATTEMPTS", "TAKEN BY", "DUE", "LAST FAILURE", "ITEM"}}
	return a.Listing("items", p, rows, func(p spec.Page) ([]byte, string, [][]string, error) {
		l, answer, err := coord.Ask(ctx, a.Client, spec.ListItems, &spec.PageNamed{Named: spec.Named{Name: name}, Page: p}, a.ReadHeader())
		if err != nil {
			return nil, "", nil, withNextStep(command.Failed(err, "list queue %q", name), "coord queues ls", op.NoNode)
		}
		var rows [][]string
		for _, x := range l.Items {
			due := "-"
			if x.Due != nil {
				due = command.Stamp(x.Due.Std())
			}
			rows = append(rows, []string{
				x.ID, fmt.Sprint(x.Priority), command.Stamp(x.Pushed.Std()), fmt.Sprint(x.Attempts), command.Plain(sessionText(x.Session)),
				due, command.Plain(x.Reason), command.Cell(x.Bytes()),
			})
		}
		return answer.Body, l.Next, rows, nil
	})
}
