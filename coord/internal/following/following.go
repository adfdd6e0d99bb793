// Package following has functions that the packages of several recipes share.
package following

import (
	"context"
	"fmt"
	"iter"

	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/op"
)

// Via is a *coord.Client or a *coord.Session.
type Via interface{ Conn() recipe.Conn }

// Follower is a Follower or a Mirror of package follow.
type Follower[T any] interface {
	Next(context.Context) (T, op.Zxid, error)
	Close()
}

// Seq yields the current value of a Follower, and then the new one after each change. If it yields an error, that is
// the last element: ctx's error, or the reason why the Client or Session has ended.
func Seq[T, U any](ctx context.Context, c recipe.Conn, f Follower[T], as func(T) U) iter.Seq2[U, error] {
	return func(yield func(U, error) bool) {
		defer f.Close()
		for {
			v, _, err := f.Next(ctx)
			if err != nil {
				var none U
				yield(none, Why(c, err))
				return
			}
			if !yield(as(v), nil) {
				return
			}
		}
	}
}

// None yields only an error.
func None[U any](err error) iter.Seq2[U, error] {
	return func(yield func(U, error) bool) {
		var none U
		yield(none, err)
	}
}

// Why returns the reason why the Client or Session has ended, or err if it hasn't. If err is nil, it returns nil.
func Why(c recipe.Conn, err error) error {
	if err != nil && c.Context().Err() != nil {
		return context.Cause(c.Context())
	}
	return err
}

// Explain returns a suffix for an error's text that says why no member serves c: an outage, or a
// limit. It is "" if one does. Another wrapper would change what errors.Unwrap returns.
func Explain(c recipe.Conn) string {
	if c, ok := c.(interface{ Behind() error }); ok {
		if why := c.Behind(); why != nil {
			return fmt.Sprintf(" (%v)", why)
		}
	}
	return ""
}
