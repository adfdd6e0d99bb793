package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/queue"
	"github.com/coord-kv/coord/internal/cli/child"
	"github.com/coord-kv/coord/op"
)

func newQueue(g *globals) *cobra.Command {
	c := parent(&cobra.Command{
		Use:     "queue",
		Aliases: []string{"queues"},
		Short:   "Queues: distribute work among consumers",
		Long: `A queue gives each item to one consumer at a time, until it is acknowledged. If a consumer fails or
dies, its item goes to another one. Items come out by priority, highest first, and within a priority in the
order in which they were pushed. An item that fails repeatedly is moved to the failed items, so that it
doesn't delay the others: see coord queue failed.`,
	})
	c.AddCommand(pushItem(g), popItem(g), listQueues(g), failedItems(g), retryItems(g), dropItems(g), queueLimits(g),
		removeNamed(g, "queue", spec.DeleteQueue, "with all that is in it", "coord queue rm jobs"))
	return c
}

func pushItem(g *globals) *cobra.Command {
	in, key := spec.Push{}, ""
	c := &cobra.Command{
		Use:   "push NAME [ITEM|-]",
		Short: "Add an item to a queue, and print its id",
		Long: `Add an item to a queue, and print its id. The queue is created if it doesn't exist. "-" reads the item
from standard input.`,
		Example: "  coord queue push jobs 'resize cat.png'\n  coord queue push jobs - --priority 9 < job.json",
		Args:    aName("queue", 1),
		RunE: g.asks(func(ctx context.Context, a *invocation, args []string) error {
			data, err := a.data(args)
			if err != nil {
				return err
			}
			in.Name, in.Bytes = args[0], data
			p, answer, err := coord.Ask(ctx, a.Client, spec.PushItem, &in, writeOptions{Key: key}.header())
			if err != nil {
				return failed(err, "push to queue %q", args[0])
			}
			if a.output == "json" {
				a.out.json(answer.Body)
			} else {
				a.out.line("%s", p.ID)
			}
			return nil
		}),
	}
	paramFlags(c, &in)
	c.Flags().StringVar(&key, "idempotency-key", "", "key that makes a retry safe: the item is added only once")
	c.SetFlagErrorFunc(valueFlagError)
	return g.command(c)
}

// popFlags are the flags of coord queue pop.
type popFlags struct {
	wrapFlags
	try bool
}

func popItem(g *globals) *cobra.Command {
	o := &popFlags{}
	c := &cobra.Command{
		Use:   "pop NAME [--try|--wait 30s] [-- CMD [ARG...]]",
		Short: "Receive an item from a queue: print it, or run a program with it",
		Long: `Receive the first item of a queue, and wait if there is none. Without a program, the command prints the
item and acknowledges it.

With a program, the item is its standard input. If the program ends with 0, the item is acknowledged. Otherwise it is
returned to its old position, and another consumer can receive it. After 5 attempts (see coord queue limits), it
becomes a failed item.
` + fmt.Sprintf(wrapperEnv, "the item") + `
  COORD_QUEUE           the name of the queue
  COORD_ITEM            the id of the item
  COORD_ITEM_TOKEN      a number that increases each time the item is received
  COORD_ITEM_ATTEMPTS   number of times that the item was received, including this one
` + fmt.Sprintf(wrapperCodes, "an item") + `

Without a program, the exit code is 3 if there was no item with --try, or none before the end of --wait.`,
		Example: `  coord queue pop jobs --try
  while coord queue pop jobs -- ./work.sh; do :; done`,
		RunE: g.asksForever(o.run),
	}
	o.add(c, "consumer", "name of the consumer, for people")
	c.Flags().BoolVar(&o.try, "try", false, "don't wait")
	exclusive(c, "try", "wait")
	return g.maybeWrapper(c, aName("queue", 0))
}

func (o *popFlags) run(ctx context.Context, a *invocation, args []string) error {
	if err := o.check(a.c); err != nil {
		return err
	}
	var x *queue.Item
	s, done, err := o.acquire(ctx, a, func(ctx context.Context, s *coord.Session) (err error) {
		x, err = o.take(ctx, a, s, args[0])
		return err
	})
	if s == nil {
		return err
	}
	defer done()
	if err != nil {
		return o.notTaken(ctx, args, err)
	}
	if len(args) == 1 {
		return a.printItem(ctx, args[0], x)
	}
	return o.wrapFlags.run(ctx, a, s, hold{
		what: fmt.Sprintf("item %s of queue %q", x.ID, args[0]), see: proposal("queue ls", args[0]),
		ctx: x.Context(), release: x.Return, stdin: bytes.NewReader(x.Data),
		env: []string{"COORD_QUEUE=" + args[0], "COORD_ITEM=" + x.ID, fmt.Sprintf("COORD_ITEM_TOKEN=%d", x.Token), fmt.Sprintf("COORD_ITEM_ATTEMPTS=%d", x.Attempts)},
		ended: func(ctx context.Context, r child.Result) error {
			limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), a.timeout)
			defer cancel()
			if r.Code == 0 && r.Reason == nil {
				return x.Ack(limited)
			}
			return x.Return(limited)
		},
	}, args[1:])
}

func (o *popFlags) take(ctx context.Context, a *invocation, s *coord.Session, name string) (*queue.Item, error) {
	q := queue.New(s, name)
	if o.try || a.verbose || isTerminal(a.io.err) {
		limited, cancel := context.WithTimeout(ctx, a.timeout)
		defer cancel()
		if x, err := q.TryReceive(limited); o.try || !errors.Is(err, queue.ErrEmpty) {
			return x, err
		}
		a.note("waiting for an item of queue %q", name) // otherwise the command seems to hang
	}
	limited, cancel := o.limited(ctx, a)
	defer cancel()
	return q.Receive(limited)
}

// printItem prints the item and acknowledges it. If it can't be printed, it is returned to the queue.
func (a *invocation) printItem(ctx context.Context, name string, x *queue.Item) error {
	limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), a.timeout)
	defer cancel()
	switch a.output {
	case "raw":
		a.out.Write(x.Data)
	case "json":
		a.out.encode(withData(map[string]any{"queue": name, "id": x.ID, "priority": x.Priority}, x.Data))
	default:
		a.out.value(x.Data)
	}
	if err := a.out.flush(); err != nil {
		x.Return(limited)
		return err
	}
	if err := x.Ack(limited); err != nil {
		return clientFailed(err, "acknowledge item %s of queue %q, which was printed", x.ID, name)
	}
	return nil
}

func (o *popFlags) notTaken(ctx context.Context, args []string, err error) error {
	name := args[0]
	switch {
	case ctx.Err() != nil:
		return interrupted(ctx, fmt.Sprintf("took nothing from queue %q", name))
	case !errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, queue.ErrEmpty):
		return clientFailed(err, "take an item from queue %q", name)
	}
	e := &exitError{
		child: true, code: o.notGot, err: fmt.Errorf("queue %q has no available item", name), why: "it is empty, or other consumers have its items",
		next: proposal("queue ls", name),
	}
	if o.wait > 0 {
		e.why += fmt.Sprintf("; gave up after %s (--wait)", o.wait)
	}
	if len(args) == 1 {
		e.child, e.code = false, exitNotFound
	}
	return e
}

func listQueues(g *globals) *cobra.Command {
	p := spec.Page{}
	c := &cobra.Command{
		Use:   "ls [NAME]",
		Short: "List the queues, or the items of one in the order in which they are received",
		Long: `List the queues, with the number of items, of items that consumers have, and of failed items. With
NAME, list the items of this queue in the order in which they are received. -o raw prints names or ids.`,
		Example: "  coord queue ls\n  coord queue ls jobs",
		Args:    maybeName("queue"),
		RunE: g.asks(func(ctx context.Context, a *invocation, args []string) error {
			if len(args) == 0 {
				return a.listQueues(ctx, p)
			}
			return a.listItems(ctx, args[0], p)
		}),
	}
	addPage(c, &p)
	return g.command(c)
}

func (a *invocation) listQueues(ctx context.Context, p spec.Page) error {
	rows := [][]string{{"QUEUE", "ITEMS", "TAKEN", "FAILED"}}
	return a.listing("queues", p, rows, func(p spec.Page) ([]byte, string, [][]string, error) {
		l, answer, err := coord.Ask(ctx, a.Client, spec.ListQueues, &p, a.read())
		if err != nil {
			return nil, "", nil, failed(err, "list the queues")
		}
		var rows [][]string
		for _, name := range l.Names {
			row := []string{plain(name), "", "", ""}
			if a.output == "table" {
				q, _, err := coord.Ask(ctx, a.Client, spec.ReadQueue, &spec.PollNamed{Named: spec.Named{Name: name}}, a.read())
				if errors.Is(err, &op.Error{Code: op.NoNode}) {
					continue // it was deleted in the meantime
				}
				if err != nil {
					return nil, "", nil, failed(err, "look at queue %q", name)
				}
				row[1], row[2], row[3] = fmt.Sprint(q.Length), fmt.Sprint(q.Received), fmt.Sprint(q.Failed)
			}
			rows = append(rows, row)
		}
		return answer.Body, l.Next, rows, nil
	})
}

func (a *invocation) listItems(ctx context.Context, name string, p spec.Page) error {
	rows := [][]string{{"ID", "PRIORITY", "PUSHED", "ATTEMPTS", "TAKEN BY", "ITEM"}}
	return a.listing("items", p, rows, func(p spec.Page) ([]byte, string, [][]string, error) {
		l, answer, err := coord.Ask(ctx, a.Client, spec.ListItems, &spec.PageNamed{Named: spec.Named{Name: name}, Page: p}, a.read())
		if err != nil {
			return nil, "", nil, withNextStep(failed(err, "list queue %q", name), "coord queue ls", op.NoNode)
		}
		var rows [][]string
		for _, x := range l.Items {
			rows = append(rows, []string{x.ID, fmt.Sprint(x.Priority), stamp(x.Pushed.Std()), fmt.Sprint(x.Attempts), plain(sessionText(x.Session)), cell(x.Bytes())})
		}
		return answer.Body, l.Next, rows, nil
	})
}

// listing prints a list, starting with page p: its array called name, or a table. one reads a page.
func (a *invocation) listing(
	name string, p spec.Page, rows [][]string, one func(spec.Page) (body []byte, next string, rows [][]string, err error),
) error {
	var bodies [][]byte
	for {
		body, next, more, err := one(p)
		if err != nil {
			return err
		}
		bodies, rows = append(bodies, body), append(rows, more...)
		if p.After = next; next == "" || p.Limit > 0 {
			break
		}
	}
	a.noteHidden(bodies...)
	switch a.output {
	case "json":
		form, err := merge(bodies, name)
		if err != nil {
			return err
		}
		if p.After != "" {
			form["next"], _ = quoteJSON(p.After)
		}
		return a.out.encode(form)
	case "raw":
		for _, row := range rows[1:] {
			a.out.line("%s", row[0])
		}
	default:
		a.out.table(withoutIdle(rows))
	}
	if p.After != "" {
		a.more(p.After)
	}
	return nil
}

// withoutIdle removes the columns about failures if there were none.
func withoutIdle(rows [][]string) [][]string {
	for _, head := range []string{"ATTEMPTS", "FAILED"} {
		at := slices.Index(rows[0], head)
		if at < 0 || slices.ContainsFunc(rows[1:], func(row []string) bool { return row[at] != "0" }) {
			continue
		}
		for i := range rows {
			rows[i] = slices.Delete(rows[i], at, at+1)
		}
	}
	return rows
}
