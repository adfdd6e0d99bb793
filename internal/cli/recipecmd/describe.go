package recipecmd

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/op"
)

// What the lists of queues and of jobs have in common.

// lookups is the number of names that are read at once.
const lookups = 16

// describeEach completes a page of names with what read says about each. It returns the page with
// the field "details", and the rows of a table. A name whose nodes are damaged or unreadable gets a
// warning instead of a row, so that it doesn't hide the others.
func describeEach[T any](
	ctx context.Context, a *command.Invocation, what string, page []byte, names []string,
	read func(context.Context, string) (*T, []string, error),
) (_ []byte, rows [][]string, _ error) {
	if a.Output == "raw" {
		for _, name := range names {
			rows = append(rows, []string{command.Plain(name)})
		}
		return page, rows, nil
	}

	results := make([]struct {
		details *T
		row     []string
		err     error
	}, len(names))
	all, ctx := errgroup.WithContext(ctx)
	all.SetLimit(lookups)
	for i, name := range names {
		a.Progress("%d of %d %ss read", i, len(names), what)
		all.Go(func() error {
			r := &results[i]
			r.details, r.row, r.err = read(ctx, name)
			if r.err == nil || isAny(r.err, op.NoNode, op.Denied, op.BadRequest, op.BadPath) {
				return nil
			}
			return command.Failed(r.err, "look at %s %q", what, name)
		})
	}
	if err := all.Wait(); err != nil {
		return nil, nil, err
	}

	details := []*T{}
	for i, r := range results {
		if r.err == nil {
			details, rows = append(details, r.details), append(rows, r.row)
		} else if !isAny(r.err, op.NoNode) {
			a.Warn("%s %q is left out: %s", what, names[i], command.Reason(r.err))
		}
	}
	if a.Output != "json" {
		return page, rows, nil
	}

	fields := map[string]any{}
	if err := json.Unmarshal(page, &fields); err != nil {
		return nil, nil, err
	}
	fields[command.Details] = details
	page, err := json.Marshal(fields)
	return page, rows, err
}

func isAny(err error, codes ...op.Code) bool {
	e, ok := errors.AsType[*op.Error](err)
	return ok && slices.Contains(codes, e.Code)
}

// noteBelow prints a note after the table, which is still in a buffer. The command reports an
// error of that buffer when it ends.
func noteBelow(a *command.Invocation, format string, args ...any) {
	a.Out.Flush()
	a.Note(format, args...)
}

func timeCell(t op.Time) string {
	if t == 0 {
		return "-"
	}
	return t.Std().UTC().Format(time.RFC3339)
}

// ageCell returns how long ago t was, by this machine's clock.
func ageCell(t op.Time) string {
	if t == 0 {
		return "-"
	}
	return age(time.Since(t.Std())).String()
}

func tookText(d time.Duration) string {
	if d < time.Second {
		return max(0, d).String()
	}
	return age(d).String()
}
