package recipe

import "context"

// Tracer is a Conn that reports waits and requests to the program's hook.
type Tracer interface {
	Trace(ctx context.Context, operation, name string) (context.Context, func(error))
	ForCall(ctx context.Context) Conn
}

// Trace reports that a wait begins, if c is a Tracer. The wait must use the returned context, and
// call end once with its result. operation must be a constant, because it labels metrics.
func Trace(ctx context.Context, c Conn, operation, name string) (_ context.Context, end func(error)) {
	if t, ok := c.(Tracer); ok {
		return t.Trace(ctx, operation, name)
	}
	return ctx, func(error) {}
}

// ForCall returns c for the call that has ctx. A request whose outcome must be known uses the
// Context of its Conn. With the result, such a request is still traced as a part of the call.
func ForCall(ctx context.Context, c Conn) Conn {
	if t, ok := c.(Tracer); ok {
		return t.ForCall(ctx)
	}
	return c
}
