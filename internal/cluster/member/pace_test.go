package member

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/cluster/replica"
)

// The pace of a checkpoint follows the growth of the log, so that it is complete before the next one is due.
func TestPace(t *testing.T) {
	const M = 1 << 20
	for _, c := range []struct {
		p       Progress
		elapsed time.Duration
		want    int64
	}{
		{Progress{Size: 600 * M, Within: 400 * M}, 0, 0},
		{Progress{Size: 600 * M, Within: 400 * M}, 2 * time.Second, 2 * idlePace},
		{Progress{Size: 600 * M, Within: 400 * M, Log: 100 * M}, 2 * time.Second, 200 * M},
		{Progress{Size: 600 * M, Within: 400 * M, Log: 300 * M, Written: 700 * M}, 2 * time.Second, 700 * M}, // larger than estimated
		{Progress{Size: 600 * M, Within: 400 * M, Written: 500 * M, Awaited: true}, time.Second, 500 * M},
	} {
		if got := c.p.allowed(c.elapsed); got != c.want {
			t.Errorf("%+v after %v: %d bytes are allowed, want %d", c.p, c.elapsed, got, c.want)
		}
	}
}

// The core can end the pacing of a checkpoint that has already begun.
func TestPaceEndsWhenAwaited(t *testing.T) {
	cut := &replica.Checkpoint{View: fsm.New().View(), Within: 1 << 40}
	wrote, now := new(Disk).progress(cut)
	wrote(1 << 30)
	before := now().allowed(0)
	cut.Awaited.Store(true)
	if after := now().allowed(0); before != 0 || after != 1<<30 {
		t.Errorf("%d bytes are allowed before it is awaited, and %d after; want 0 and %d", before, after, 1<<30)
	}
}

// A checkpoint doesn't delay a member that stops.
func TestPaceWhenStopping(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	err := pace(ctx)(func() Progress { return Progress{Written: 1 << 40, Size: 1 << 40, Within: 1 << 40, Began: time.Now()} })
	if !errors.Is(err, errStopping) {
		t.Errorf("it goes on with %v", err)
	}
}
