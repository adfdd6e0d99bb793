package command

import (
	"context"
	"errors"
	"iter"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/op"
)

// DialRunning is like Dial, but fails at once if no member runs. Dial would try for the whole timeout.
func (a *Invocation) DialRunning(ctx context.Context) (*coord.Client, error) {
	limited, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	if _, _, err := coord.Ask(limited, a.Client, spec.WhoAmI, &spec.None{}); errors.Is(err, coord.ErrUnreachable) {
		return nil, err
	}
	return a.Dial(ctx)
}

// Follow yields a Bookmark with the position at which the watch starts, and then the events. Without since, it starts
// now. It ends without an error when ctx ends.
func (a *Invocation) Follow(ctx context.Context, path string, since *op.Zxid, opts ...coord.WatchOption) iter.Seq2[coord.Event, error] {
	return func(yield func(coord.Event, error) bool) {
		limited, cancel := context.WithTimeout(ctx, a.Timeout)
		defer cancel()
		client, err := a.DialRunning(ctx)
		if err != nil {
			yield(coord.Event{}, err)
			return
		}
		defer client.Close()
		from := op.Zxid(0)
		if since != nil {
			from = *since
		}
		_, err = client.Exists(limited, path, coord.AtLeast(from))
		if err != nil && !errors.Is(err, coord.ErrDenied) { // the nodes below it may be readable
			yield(coord.Event{}, err)
			return
		}
		if since == nil {
			from = client.Zxid()
		}
		if !yield(coord.Event{Type: coord.Bookmark, Zxid: from}, nil) {
			return
		}
		for ev, err := range client.Watch(ctx, path, append(opts, coord.Since(from), coord.WithBookmarks())...) {
			if ctx.Err() != nil || !yield(ev, err) {
				return
			}
		}
	}
}
