package recipecmd

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/protocol/recipenode"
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
			e.Why = "the list says how to stop a run that is overdue; to run a program: coord once NAME -- CMD"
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
	var overdue []spec.Once
	head := [][]string{{"JOB", "STATE", "RUN BY", "SINCE", "LAST RUN", "TOOK", "RESULT"}}
	err := a.Listing("once", spec.Page{}, head, func(p spec.Page) ([]byte, string, [][]string, error) {
		l, answer, err := command.Ask(ctx, a, spec.ListOnce, &p, a.ReadHeader())
		if err != nil {
			return nil, "", nil, command.Failed(err, "list the jobs")
		}
		known := map[string]*spec.Once{}
		for i, job := range l.Details {
			known[job.Once] = &l.Details[i]
			if job.Run != nil && job.Run.Overdue {
				overdue = append(overdue, job)
			}
		}

		body, rows, err := describeEach(ctx, a, "job", answer.Body, l.Names, func(ctx context.Context, name string) (_ *spec.Once, _ []string, err error) {
			job := known[name]
			if job == nil { // its error says why
				if job, _, err = command.Ask(ctx, a, spec.ReadOnce, &spec.Named{Name: name}, a.ReadHeader()); err != nil {
					return nil, nil, err
				}
			}
			return job, jobRow(job), nil
		})
		return body, l.Next, rows, err
	})
	if err != nil || a.Output != "table" {
		return err
	}

	for _, job := range overdue {
		noteBelow(a, "the run of %q has outlasted its period; if it hangs, stop it with: %s", job.Once, stopRun(a, job.Once, job.Run.Token))
	}
	return nil
}

func jobRow(job *spec.Once) []string {
	row := []string{command.Plain(job.Once), job.State, "-", "-", "-", "-", "-"}
	if r := job.Run; r != nil {
		copy(row[2:], []string{command.Plain(r.Owner), timeCell(r.Since)})
	}
	if r := job.Last; r != nil {
		copy(row[4:], []string{timeCell(r.Began), tookText(r.Ended.Std().Sub(r.Began.Std())), command.Plain(r.Status)})
	}
	return row
}

// stopRun returns the command that stops this run of a job, and no later one. The token is the zxid
// that has created the run's node, whose version stays 0.
func stopRun(a *command.Invocation, name string, token op.Zxid) string {
	path := recipenode.OnceDir + "/" + name + "/" + recipenode.Run
	return a.Advise(fmt.Sprintf("rm %s --if-match %d.0", command.Pasteable(path), token))
}
