package handler

import (
	"cmp"
	"context"
	"errors"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/once"
	"github.com/coord-kv/coord/op"
)

// The functions that answer requests about jobs that run once in a period.
var (
	ReadOnce = on(once.New, readOnce)
	EndOnce  = finishOnce(false)
	FailOnce = finishOnce(true)
)

func newOnceRecord(r *once.Record) *spec.OnceRecord {
	if r == nil {
		return nil
	}
	return &spec.OnceRecord{Owner: r.Owner, Token: r.Token, Status: r.Status, Failed: r.Failed, Began: r.Began, Ended: r.Ended}
}

// ListOnce answers spec.ListOnce.
func ListOnce(ctx context.Context, x Request, in *spec.Page) (*spec.OnceNames, error) {
	page, err := readableNames(x, once.Dir, *in)
	if err != nil {
		return nil, err
	}

	out := &spec.OnceNames{Names: page.Names, Next: page.Next, Omitted: page.Omitted}
	for _, name := range page.Names {
		switch job, err := ReadOnce(ctx, x, &spec.Named{Name: name}); {
		case err == nil:
			out.Details = append(out.Details, *job)
		case !is(err, op.BadRequest) && !is(err, op.BadPath) && !is(err, op.Denied): // one job must not hide the others
			return nil, err
		}
	}
	return out, nil
}

func readOnce(ctx context.Context, _ Request, o *once.Once, in *spec.Named) (*spec.Once, error) {
	s, err := o.State(ctx, op.ReadOptions{})
	if err != nil {
		return nil, err
	}
	out := &spec.Once{Once: in.Name, State: "due", Last: newOnceRecord(s.Last)}
	t := s.Taken(true)
	if t != nil {
		out.State = stateOf(t)
	}
	if r := s.Run; r != nil {
		out.Run = &spec.OnceRun{Owner: r.Owner, Token: r.Token, Session: r.Session, Since: r.Since, Overdue: t.Overdue}
	}
	return out, nil
}

func stateOf(t *once.Taken) string {
	switch {
	case t.Running:
		return "running"
	case t.Unfinished():
		return "unfinished"
	}
	return "done"
}

// BeginOnce answers spec.BeginOnce.
func BeginOnce(ctx context.Context, x Acquirer, in *spec.Begin) (*spec.Begun, error) {
	owner := cmp.Or(in.Owner, x.Session().String())
	o, err := once.New(x, in.Name)
	var r *once.Run
	if err == nil {
		r, err = o.Begin(ctx, owner, in.Every, in.AtMostOnce)
	}
	if t, ok := errors.AsType[*once.Taken](err); ok {
		return nil, skipError(in.Name, t)
	}
	if err != nil {
		return nil, err
	}

	x.UndoWith(r.Undo)
	lease, err := x.Grant(URLs{Token: r.Token, Node: runPath(in.Name), Release: spec.EndOnce.URL(in.Name)})
	return &spec.Begun{Once: in.Name, Begun: true, Token: r.Token, Owner: owner, Lease: lease}, err
}

// skipError says why a job isn't begun. The stat of an overdue run lets a client delete that run,
// and no later one.
func skipError(name string, t *once.Taken) error {
	e := &op.Error{Code: op.NotDue, Outcome: op.Decided, Path: op.Join(once.Dir, name), Detail: t.Error()}
	switch {
	case t.Overdue:
		e.Code, e.Path = op.Overdue, runPath(name)
		e.Stat = &op.Stat{Czxid: t.Token, Mzxid: t.Token, Ctime: t.Since, Mtime: t.Since, Kind: op.Ephemeral}
	case t.Running:
		e.Code = op.AlreadyRunning
	}
	return e
}

func runPath(name string) string { return op.Join(op.Join(once.Dir, name), once.RunNode) }

var errKeyOfEarlierRun error = &op.Error{
	Code: op.NotHolder, Outcome: op.Decided,
	Detail: "this Idempotency-Key has ended an earlier run; to end the session's present run, send a new key or the run's token",
}

// finishOnce ends the run of a session, and the session if it was made for the run.
func finishOnce(failed bool) func(context.Context, Request, *spec.OnceResult) (*spec.OnceFinished, error) {
	return func(ctx context.Context, x Request, in *spec.OnceResult) (*spec.OnceFinished, error) {
		o, err := once.New(x, in.Name)
		if err != nil {
			return nil, err
		}

		out := &spec.OnceFinished{Once: in.Name, Status: in.Status, Failed: failed}
		r, err := release(ctx, x, &grantKind{
			dir: op.Join(once.Dir, in.Name), nodes: []string{runPath(in.Name)},
			end: func(token op.Zxid) (released, error) {
				run, err := o.Mine(ctx, token)
				if err != nil {
					return released{}, err
				}
				return released{token: run.Token}, run.End(ctx, in.Status, failed)
			},
			endedBefore: func(token op.Zxid) (bool, error) {
				// Success would tell a program that reuses its key that its present run has ended.
				if _, err := o.Mine(ctx, 0); !is(err, op.NotHolder) {
					return false, cmp.Or(err, errKeyOfEarlierRun)
				}

				last, err := o.Last(ctx)
				if err != nil || last.Token != token {
					return false, recipe.Unless(err, op.NoNode)
				}
				out.Status, out.Failed = last.Status, last.Failed
				return true, nil
			},
		}, in.Token)
		if err != nil {
			return nil, err
		}

		if r.givenUp {
			return nil, &op.Error{
				Code: op.Denied, Outcome: op.Decided, Path: runPath(in.Name),
				Detail: "no permission to record the result; the run has ended as unfinished",
			}
		}
		out.Token = r.token
		return out, nil
	}
}
