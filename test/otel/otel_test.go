// Package otel_test runs the manual's adapter for OpenTelemetry against the real SDK. It is a
// module of its own, so that coord doesn't require OpenTelemetry.
package otel_test

import (
	"context"
	"slices"
	"testing"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/coordtest"
	"github.com/coord-kv/coord/coord/lock"
)

// TestTour in package coord checks that docs/clients/go.md shows these lines.

func spans(tracer trace.Tracer) coord.Trace {
	return func(ctx context.Context, call coord.Call) (context.Context, func(error)) {
		ctx, span := tracer.Start(ctx, "coord "+call.Operation)
		span.SetAttributes(attribute.String("coord.name", call.Name))
		return ctx, func(err error) {
			if err != nil {
				span.SetStatus(codes.Error, err.Error())
			}
			span.End()
		}
	}
}

func TestSpans(t *testing.T) {
	recorder := tracetest.NewSpanRecorder()
	tracer := sdk.NewTracerProvider(sdk.WithSpanProcessor(recorder)).Tracer("shop")
	client := coordtest.Start(t, 1, coordtest.InMemory()).Client(t, coord.WithTrace(spans(tracer)))
	session, err := client.Session(t.Context())
	if err != nil {
		t.Fatal(err)
	}

	ctx, root := tracer.Start(t.Context(), "checkout")
	lock.New(session, "orders").Do(ctx, func(ctx context.Context, _ coord.Token) error {
		_, err := session.Get(ctx, "/missing")
		return err
	})
	root.End()

	var got []string
	var describe func(parent trace.SpanID, indent string)
	describe = func(parent trace.SpanID, indent string) {
		for _, s := range recorder.Ended() {
			if s.Parent().SpanID() == parent {
				got = append(got, indent+s.Name()+" ("+s.Attributes()[0].Value.AsString()+") "+s.Status().Code.String())
				describe(s.SpanContext().SpanID(), indent+"  ")
			}
		}
	}
	describe(root.SpanContext().SpanID(), "")

	want := []string{"coord lock (orders) Unset", "  coord txn () Unset", "coord get (/missing) Error", "coord txn () Unset"}
	if !slices.Equal(got, want) {
		t.Errorf("the spans are %q; want %q", got, want)
	}
}
