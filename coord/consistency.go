package coord

import (
	"context"
	"fmt"
	"net/http"
	"strconv"

	"github.com/coord-kv/coord/internal/base/units"
	"github.com/coord-kv/coord/op"
)

// Strong is another name for Linearizable.
func Strong() interface {
	ReadOption
	WatchOption
} {
	return Linearizable()
}

// Causal makes a read see everything that this Client or Session has seen, and everything that the sender of the context's
// Position had seen. It is served as Sequential.
func Causal() ReadOption { return Sequential() }

// SessionConsistency combines ReadYourWrites and MonotonicReads. It needs no Session, and is served as Sequential.
func SessionConsistency() ReadOption { return Sequential() }

// ReadYourWrites makes a read see all acknowledged writes of this Client or Session. It is served as Sequential.
func ReadYourWrites() ReadOption { return Sequential() }

// MonotonicReads makes a read return no older state than earlier reads of this Client or Session. It is served as Sequential.
func MonotonicReads() ReadOption { return Sequential() }

// ParseConsistency returns the option for the name of a consistency model: strong, linearizable, sequential, causal, session,
// read-your-writes, monotonic-reads, eventual, or bounded with an age, as in "bounded:500ms".
func ParseConsistency(name string) (ReadOption, error) {
	level, age, ok := op.CutLevel(name)
	if !ok {
		return nil, fmt.Errorf("coord: consistency %q: use strong, linearizable, sequential, causal, session, read-your-writes, "+
			"monotonic-reads, bounded:500ms or eventual", name)
	}
	if level != op.Bounded {
		return readOption(func(r *reading) { r.Level = level }), nil
	}
	d, err := units.Duration(age)
	if err != nil || d < 0 {
		return nil, fmt.Errorf("coord: consistency %q: %q is not a duration such as 500ms", name, age)
	}
	return Bounded(d), nil
}

type positionKey struct{}

const positionHeader = "Coord-Min-Zxid"

// WithPosition returns a context whose Position is at least z. Causal reads with this context return no older state.
func WithPosition(ctx context.Context, z Zxid) context.Context {
	if z <= Position(ctx) {
		return ctx
	}
	return context.WithValue(ctx, positionKey{}, z)
}

// Position returns the highest position that WithPosition or ReceivePosition has put into ctx, or 0.
func Position(ctx context.Context) Zxid {
	z, _ := ctx.Value(positionKey{}).(Zxid)
	return z
}

// SendPosition sets Coord-Min-Zxid in the header of a request or response for another service. The position covers what this
// Client or Session has seen, the Position of ctx, and a position that h already has.
func (t tree) SendPosition(ctx context.Context, h http.Header) {
	if z := max(t.Zxid(), Position(ReceivePosition(ctx, h))); z != 0 {
		h.Set(positionHeader, strconv.FormatUint(uint64(z), 10))
	}
}

// ReceivePosition returns a context with the position that SendPosition has put into h. It ignores values that aren't
// positions. A position that the cluster hasn't reached fails only the reads with this context.
func ReceivePosition(ctx context.Context, h http.Header) context.Context {
	for _, text := range h.Values(positionHeader) {
		var z Zxid
		if z.UnmarshalText([]byte(text)) == nil {
			ctx = WithPosition(ctx, z)
		}
	}
	return ctx
}
