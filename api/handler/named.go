package handler

import (
	"context"
	"errors"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/protocol/errcode"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// What the small recipes have in common: each thing has a name, and is a node in the directory of its recipe.

// readableNames returns a page of the names in the directory of a recipe; all of them if its limit is 0. Names that the caller
// may not read are only counted, all of them on the first page: a count that depends on After would reveal them by bisection.
func readableNames(x Lister, dir string, p spec.Page) (spec.Names, error) {
	out := spec.Names{Names: []string{}}
	all, err := x.Names(dir, p.After)
	if err != nil {
		return out, err
	}
	for name, readable := range all {
		switch {
		case !readable && p.After == "":
			out.Hidden++
		case !readable:
		case p.Limit == 0 || len(out.Names) < p.Limit:
			if err := x.Weigh(1); err != nil {
				return out, err
			}
			out.Names = append(out.Names, name)
		default:
			out.Next = out.Names[p.Limit-1]
			if p.After != "" {
				return out, nil
			}
		}
	}
	return out, nil
}

// eachName calls show for each name of readableNames. It skips what has disappeared or become unreadable meanwhile.
func eachName(x Lister, dir string, p spec.Page, show func(name string) error) (spec.Names, error) {
	page, err := readableNames(x, dir, p)
	for _, name := range page.Names {
		switch err := show(name); {
		case errors.Is(err, &op.Error{Code: op.Denied}):
			page.Hidden++
		case err != nil && !errors.Is(err, &op.Error{Code: op.NoLock}):
			return page, err
		}
	}
	return page, err
}

// listNames lists the names in the directory of a recipe.
func listNames[Out any](dir string, answer func(spec.Names) Out) func(context.Context, Request, *spec.Page) (*Out, error) {
	return func(_ context.Context, x Request, in *spec.Page) (*Out, error) {
		page, err := readableNames(x, dir, *in)
		return new(answer(page)), err
	}
}

// opener opens the thing of a recipe that has a name.
type opener[T any] = func(c recipe.Conn, name string) (T, error)

// namedIn is a pointer to parameters that name a thing.
type namedIn[In any] interface {
	*In
	Called() string
}

// on opens the thing that a request names, and has f answer the request.
func on[T, In, Out any, P namedIn[In]](
	open opener[T], f func(context.Context, Request, T, P) (*Out, error),
) func(context.Context, Request, *In) (*Out, error) {
	return func(ctx context.Context, x Request, in *In) (*Out, error) {
		thing, err := open(x, P(in).Called())
		if err != nil {
			return nil, err
		}
		return f(ctx, x, thing, in)
	}
}

// changes returns a function for the filter of what changes a thing.
func changes[T interface{ Filter() watch.Filter }](open opener[T]) func(*spec.PollNamed) (watch.Filter, error) {
	return func(in *spec.PollNamed) (watch.Filter, error) {
		thing, err := open(nil, in.Name)
		if err != nil {
			return watch.Filter{}, err
		}
		return thing.Filter(), nil
	}
}

// deleteNamed deletes a thing; what is its kind, for the error.
func deleteNamed[T interface{ Delete(context.Context) error }](
	what string,
) func(context.Context, Request, T, *spec.Named) (*spec.DeletedName, error) {
	return func(ctx context.Context, _ Request, thing T, in *spec.Named) (*spec.DeletedName, error) {
		if err := thing.Delete(ctx); err != nil {
			return nil, errcode.Explain(err, op.NoNode, "there is no %s %s", what, in.Name)
		}
		return &spec.DeletedName{Name: in.Name, Deleted: true}, nil
	}
}
