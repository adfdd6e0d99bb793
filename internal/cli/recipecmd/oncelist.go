package recipecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/recipe/once"
	"github.com/coord-kv/coord/internal/schema/recipenode"
	"github.com/coord-kv/coord/op"
)

// guessedVerbs are words that people try as subcommands of coord once.
var guessedVerbs = []string{"ls", "list", "show", "status", "get", "stop", "kill", "cancel", "break", "rm"}

// withJobList makes "coord once ls" list the jobs. It isn't a subcommand, because that would take
// the name from a job, whose command line always has "--".
func withJobList(g *command.Globals, c *cobra.Command) *cobra.Command {
	check, run := c.Args, c.RunE
	lists := func(args []string) bool { return c.ArgsLenAtDash() < 0 && slices.Equal(args, []string{"ls"}) }

	c.Args = func(c *cobra.Command, args []string) error {
		if lists(args) {
			return nil
		}
		err := check(c, args)
		if e, ok := errors.AsType[*command.Error](err); ok && c.ArgsLenAtDash() < 0 && len(args) > 0 && slices.Contains(guessedVerbs, args[0]) {
			e.Err = errors.New("coord once has only the command ls, which takes no name")
			e.Why = "the list says how to stop a run that is overdue; to run a program: coord once NAME --every 24h -- CMD"
			e.Next = "coord once ls"
			if g.Prepare(c) == nil {
				e.Next = g.Advise("once ls")
			}
		}
		return err
	}
	c.RunE = func(c *cobra.Command, args []string) error {
		if lists(args) {
			return g.AsksForever(printJobs)(c, args)
		}
		return run(c, args)
	}
	return c
}

func printJobs(ctx context.Context, a *command.Invocation, _ []string) error {
	var jobs []spec.Once
	head := [][]string{{"JOB", "STATE", "RUN BY", "SINCE", "LAST RUN", "TOOK", "RESULT"}}
	err := a.Listing("once", spec.Page{}, head, func(p spec.Page) ([]byte, string, [][]string, error) {
		l, answer, err := command.Ask(ctx, a, spec.ListOnce, &p, a.ReadHeader())
		if err != nil {
			return nil, "", nil, command.Failed(err, "list the jobs")
		}
		known := map[string]*spec.Once{}
		for i, job := range l.Details {
			known[job.Once] = &l.Details[i]
		}
		jobs = append(jobs, l.Details...)

		body, rows, err := describeEach(ctx, a, "job", answer.Body, l.Names, func(ctx context.Context, name string) (_ *spec.Once, _ []string, err error) {
			job := known[name]
			if job == nil { // its error says why
				if job, _, err = command.Ask(ctx, a, spec.ReadOnce, &spec.Named{Name: name}, a.ReadHeader()); err != nil {
					return nil, nil, err
				}
			}
			return job, jobRow(a, job), nil
		})
		return body, l.Next, rows, err
	})
	if err != nil || a.Output != "table" {
		return err
	}

	noteProblems(a, jobs)
	return nil
}

// noteProblems names the jobs that need attention, because in a long list their rows have scrolled
// away. The most urgent come last.
func noteProblems(a *command.Invocation, jobs []spec.Once) {
	failed := slices.DeleteFunc(slices.Clone(jobs), func(job spec.Once) bool { return !hasFailed(&job) })
	slices.SortStableFunc(failed, func(x, y spec.Once) int { return cmp.Compare(x.Last.Ended, y.Last.Ended) })
	for _, job := range failed {
		r := job.Last
		noteBelow(a, "the last run of %q failed on %s at %s: %s", job.Once, command.Plain(r.Owner), timeCell(r.Ended), command.Plain(r.Status))
	}

	for _, job := range jobs {
		if job.State == "unfinished" {
			noteBelow(a, "the run of %q in this period didn't finish: it was stopped, or its session has ended", job.Once)
		}
	}

	for _, job := range jobs {
		if job.Run != nil && job.Run.Overdue {
			noteBelow(a, "the run of %q is overdue; if it hangs, stop it with: %s", job.Once, a.Advise(stopRun(job.Once, job.Run.Token)))
		}
	}
}

func hasFailed(job *spec.Once) bool {
	return job.Last != nil && once.IsFailure(job.Last.Status, job.Last.Failed)
}

func jobRow(a *command.Invocation, job *spec.Once) []string {
	row := []string{command.Plain(job.Once), job.State, "-", "-", "-", "-", "-"}
	if r := job.Run; r != nil {
		copy(row[2:], []string{command.Plain(r.Owner), timeCell(r.Since)})
	}
	if r := job.Last; r != nil {
		copy(row[4:], []string{timeCell(r.Began), tookText(r.Ended.Std().Sub(r.Began.Std())), command.Plain(r.Status)})
	}
	if hasFailed(job) {
		row[6] = a.Out.Color(command.Bad, row[6])
		if job.State == "done" {
			row[1] = "failed"
		}
	}
	return row
}

// stopRun returns the arguments of the command that stops this run of a job, and no later one. The
// token is the zxid that has created the run's node, whose version stays 0.
func stopRun(name string, token op.Zxid) string {
	path := recipenode.OnceDir + "/" + name + "/" + recipenode.Run
	return fmt.Sprintf("rm %s --if-match %d.0", command.Pasteable(path), token)
}
