package handler

import (
	"context"
	"hash/crc32"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/recipe/counter"
	"github.com/coord-kv/coord/op"
)

// The functions that answer requests about counters have the names of their routes.
var (
	ListCounters   = listNames(counter.Dir, func(n spec.Names) spec.Counters { return spec.Counters(n) })
	ReadCounter    = on(counter.New, readCounter)
	CounterChanges = changes(counter.New)
	DeleteCounter  = on(counter.New, deleteNamed[*counter.Counter]("counter"))
)

func readCounter(ctx context.Context, x Request, n *counter.Counter, in *spec.PollNamed) (*spec.Counter, error) {
	v, err := n.Get(ctx, op.ReadOptions{})
	next := x.State().Zxid()
	return &spec.Counter{Counter: in.Name, Value: v.N, Next: &next}, err
}

// Counters changes counters.
type Counters struct{ mu stripedMutex }

// NewCounters returns the Counters of a front end.
func NewCounters() Counters { return Counters{newStripedMutex()} }

// Add answers spec.AddToCounter.
func (c Counters) Add(ctx context.Context, x Request, in *spec.Addition) (*spec.Counter, error) {
	bounds := counter.Any
	if in.Min != nil {
		bounds.Min = *in.Min
	}
	if in.Max != nil {
		bounds.Max = *in.Max
	}
	return c.change(ctx, x, in.Name, func(n *counter.Counter) (counter.Value, error) { return n.Add(ctx, in.Add, bounds) })
}

// Set answers spec.SetCounter.
func (c Counters) Set(ctx context.Context, x Request, in *spec.CounterValue) (*spec.Counter, error) {
	return c.change(ctx, x, in.Name, func(n *counter.Counter) (counter.Value, error) { return n.Set(ctx, in.Value) })
}

func (c Counters) change(
	ctx context.Context, x Request, name string, change func(*counter.Counter) (counter.Value, error),
) (*spec.Counter, error) {
	n, err := counter.New(x, name)
	if err != nil {
		return nil, err
	}
	unlock, err := c.mu.lock(ctx, name)
	if err != nil {
		return nil, err
	}
	defer unlock()
	v, err := change(n)
	return &spec.Counter{Counter: name, Value: v.N}, err
}

// stripedMutex lets one request at a time change a counter. If several tried at once, all but one would have to try again. Counters
// with the same hash wait for each other.
type stripedMutex []chan struct{}

func newStripedMutex() stripedMutex {
	t := make(stripedMutex, 256)
	for i := range t {
		t[i] = make(chan struct{}, 1)
	}
	return t
}

// lock waits until a request may change the counter. The request must call unlock afterwards.
func (t stripedMutex) lock(ctx context.Context, name string) (unlock func(), err error) {
	stripe := t[crc32.ChecksumIEEE([]byte(name))%uint32(len(t))]
	select {
	case stripe <- struct{}{}:
		return func() { <-stripe }, nil
	case <-ctx.Done():
		return nil, op.Errorf(op.Timeout, "too many requests change %s at once", name)
	}
}
