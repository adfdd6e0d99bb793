// Package sessiontag tells a dialer for which session it opens a connection, so that a test can
// block the connections of one session.
package sessiontag

import "context"

type key struct{}

// For returns a context for dialing on behalf of a session. id returns the session's ID, or ""
// before the session has one.
func For(ctx context.Context, id func() string) context.Context {
	return context.WithValue(ctx, key{}, id)
}

// Session returns the function that was passed to For. For connections without a session, it
// returns "".
func Session(ctx context.Context) func() string {
	if id, ok := ctx.Value(key{}).(func() string); ok {
		return id
	}
	return func() string { return "" }
}
