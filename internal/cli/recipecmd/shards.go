package recipecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/op"
)

const setOfShards = "set of shards"

func newShards(g *command.Globals) *cobra.Command {
	c := command.Parent(&cobra.Command{
		Use:   "shards",
		Short: "Spread work over the workers that are alive",
		Long: `A set has a fixed number of shards, such as partitions or tenants. Each shard has at most one owner, and the
workers get even shares.`,
	})
	c.AddCommand(runShards(g), listShards(g), showShards(g), removeShards(g))
	return c
}

func namesOfShards(ctx context.Context, c *coord.Client) (names []string) {
	if l, _, err := coord.Ask(ctx, c, spec.ListShards, &spec.Page{}); err == nil {
		for _, set := range l.Sets {
			names = append(names, set.Name)
		}
	}
	return names
}

// explainOldMember replaces the "no such resource" of a member that lacks the routes of shards.
func explainOldMember(err error) error {
	if e, ok := errors.AsType[*command.Error](err); ok && strings.HasPrefix(e.Why, op.Unsupported.String()) {
		e.Why = "unsupported: the member's release is too old to show or remove shards; workers can use it all the same"
		e.Next = "name only upgraded members in --endpoints; for their versions: coord status"
	}
	return err
}

func listShards(g *command.Globals) *cobra.Command {
	p := spec.Page{}
	c := &cobra.Command{
		Use:     "ls",
		Short:   "List the sets of shards",
		Long:    "List the sets, with the number of their shards, of their workers, and of the shards without an owner. -o raw prints names.",
		Example: "  coord shards ls",
		Args:    maybeName(setOfShards),
		RunE: g.AsksForever(func(ctx context.Context, a *command.Invocation, args []string) error {
			if len(args) > 0 {
				return printShards(ctx, a, args)
			}
			return a.Listing("sets", p, [][]string{{"NAME", "SHARDS", "WORKERS", "NO OWNER"}}, func(p spec.Page) (_ []byte, _ string, rows [][]string, _ error) {
				l, answer, err := command.Ask(ctx, a, spec.ListShards, &p, a.ReadHeader())
				if err != nil {
					return nil, "", nil, explainOldMember(command.Failed(err, "list the sets of shards"))
				}
				for _, set := range l.Sets {
					rows = append(rows, []string{command.Plain(set.Name), strconv.Itoa(set.Count), strconv.Itoa(set.Workers), strconv.Itoa(set.Unowned)})
				}
				return answer.Body, l.Next, rows, nil
			})
		}),
	}
	addPage(c, &p)
	return g.WithFlags(c)
}

// maxShardRows is the size of the largest set whose table has a row for each shard. More rows would
// push the workers off the screen.
const maxShardRows = 64

func showShards(g *command.Globals) *cobra.Command {
	return g.WithFlags(&cobra.Command{
		Use:   "show NAME",
		Short: "Show the workers, and the owner of each shard",
		Long: fmt.Sprintf(`Show the shards without an owner, and the workers with their shares and values. For a set of up to %d shards,
also show each shard's owner and token. -o raw prints a line for each shard of any set, with tabs between its number,
worker, token and value.`, maxShardRows),
		Example:           "  coord shards show orders",
		Args:              aName(setOfShards, 0),
		ValidArgsFunction: g.CompleteName(namesOfShards),
		RunE:              g.Asks(printShards),
	})
}

func printShards(ctx context.Context, a *command.Invocation, args []string) error {
	set, answer, err := command.Ask(ctx, a, spec.GetShards, &spec.PollNamed{Name: args[0]}, a.ReadHeader())
	switch {
	case err != nil:
		return explainOldMember(command.Failed(err, "show the shards %q", args[0]))
	case set.Count == 0:
		return &command.Error{
			Code: command.ExitNotFound, Err: fmt.Errorf("there is no set of shards %q", args[0]), Why: "its first worker creates it",
			Next: "coord shards ls",
		}
	case a.Output == "json":
		a.Out.JSON(answer.Body)
		return nil
	case a.Output == "raw":
		for i, o := range set.Owners {
			o = cmp.Or(o, &spec.ShardOwner{Worker: "-"})
			a.Out.Line("%d\t%s\t%d\t%s", i, command.Plain(o.Worker), o.Token, command.Escaped(o.Value))
		}
		return nil
	}

	a.Out.Table([][]string{{"name", command.Plain(set.Name)}, {"shards", strconv.Itoa(set.Count)}, {"no owner", unownedText(set.Owners)}})
	printSection(a, workerRows(set))
	if set.Count > maxShardRows {
		noteBelow(a, "for the owner and token of each shard: %s -o raw", a.Advise("shards show", args[0]))
		return nil
	}

	rows := [][]string{{"SHARD", "WORKER", "TOKEN", "OWNED FOR"}}
	for i, o := range set.Owners {
		if o != nil {
			rows = append(rows, []string{strconv.Itoa(i), command.Plain(o.Worker), command.Decimal(o.Token), ageCell(o.Since)})
		}
	}
	printSection(a, rows)
	return nil
}

// workerRows returns the table of the workers, and of the owners that have left but still stop.
func workerRows(set *spec.Shards) [][]string {
	workers := slices.Clone(set.Workers)
	for _, o := range set.Owners {
		if o == nil {
			continue
		}
		at := slices.IndexFunc(workers, func(w spec.ShardWorker) bool { return w.ID == o.Worker })
		if at < 0 {
			workers = append(workers, spec.ShardWorker{ID: o.Worker, Value: o.Value, Shards: 1})
		} else if at >= len(set.Workers) {
			workers[at].Shards++
		}
	}

	rows := [][]string{{"WORKER", "SHARDS", "VALUE"}}
	for i, w := range workers {
		id := command.Plain(w.ID)
		if i >= len(set.Workers) {
			id += " (leaving)"
		}
		rows = append(rows, []string{id, strconv.Itoa(w.Shards), command.Plain(w.Value)})
	}
	return rows
}

// unownedText counts and names the shards without an owner, such as "4 (shards 0-2, 7)".
func unownedText(owners []*spec.ShardOwner) string {
	const maxRanges = 12
	var ranges []string
	count, first := 0, 0
	for i, o := range owners {
		if o != nil {
			first = i + 1
			continue
		}
		count++
		if i == first {
			ranges = append(ranges, strconv.Itoa(i))
		} else {
			ranges[len(ranges)-1] = fmt.Sprintf("%d-%d", first, i)
		}
	}

	switch {
	case count == 0:
		return "0"
	case count == 1:
		return "1 (shard " + ranges[0] + ")"
	case len(ranges) > maxRanges:
		ranges = append(ranges[:maxRanges], "...")
	}
	return fmt.Sprintf("%d (shards %s)", count, strings.Join(ranges, ", "))
}

func removeShards(g *command.Globals) *cobra.Command {
	return g.WithFlags(&cobra.Command{
		Use:   "rm NAME",
		Short: "Remove a set of shards, so that it can get another count",
		Long: `Remove a set that has no workers. Its next worker creates it again, with any count. Tokens go on rising.
With another count, most keys belong to other shards.`,
		Example:           "  coord shards rm orders",
		Args:              aName(setOfShards, 0),
		ValidArgsFunction: g.CompleteName(namesOfShards),
		RunE: g.AsksForever(func(ctx context.Context, a *command.Invocation, args []string) error {
			err := explainOldMember(remove(ctx, a, setOfShards, spec.DeleteShards, args[0], nil))
			return withNextStep(err, "stop all its workers first, or wait for the --ttl of one that was killed: "+command.Proposal("shards show", args[0]), op.NotEmpty)
		}),
	})
}
