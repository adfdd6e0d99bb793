package deadline

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

type key struct{}

// request returns a context with a value.
func request(t *testing.T) (context.Context, context.CancelFunc) {
	return context.WithCancel(context.WithValue(t.Context(), key{}, "of the request"))
}

// A Context ends at its deadline, with its parent or when End is called, whichever is first. Contexts derived from it
// end too.
func TestContext(t *testing.T) {
	for name, c := range map[string]struct {
		end  func(c *Context, gone context.CancelFunc)
		want error
		took time.Duration
	}{
		"over":            {func(c *Context, _ context.CancelFunc) { c.End() }, context.Canceled, 0},
		"too late":        {func(*Context, context.CancelFunc) {}, context.DeadlineExceeded, time.Second},
		"the parent ends": {func(_ *Context, gone context.CancelFunc) { gone() }, context.Canceled, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				parent, gone := request(t)
				defer gone()
				p := New(parent, time.Second)
				defer p.End()
				derived, stop := context.WithCancel(p)
				defer stop()
				if p.Err() != nil || p.Value(key{}) != "of the request" {
					t.Fatalf("%v, and it has %v", p.Err(), p.Value(key{}))
				}
				start := time.Now()
				c.end(p, gone)
				<-derived.Done()
				<-p.Done()
				if took := time.Since(start); p.Err() != c.want || took != c.took {
					t.Errorf("%v after %s, want %v after %s", p.Err(), took, c.want, c.took)
				}
			})
		})
	}
}

// A Context that isn't used for waiting has no timer, and can end.
func TestUnused(t *testing.T) {
	parent, gone := request(t)
	defer gone()
	p := New(parent, time.Second)
	p.End()
	<-p.Done()
	if _, timed := p.Deadline(); timed || p.Err() != context.Canceled {
		t.Errorf("%v, with a deadline: %v", p.Err(), timed)
	}
}

// Several waits of one request together take no longer than its limit.
func TestEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		parent, gone := request(t)
		defer gone()
		p := New(parent, time.Second)
		defer p.End()
		start := time.Now()
		Ends(p)
		time.Sleep(time.Second / 2)
		done, late := Ends(p)
		select {
		case <-done:
			t.Error("the parent has ended")
		case <-late:
		}
		<-p.Done()
		if took := time.Since(start); took != time.Second {
			t.Errorf("two waits took %s", took)
		}
		gone()
		<-done
	})
}

// For other contexts, Ends returns only Done.
func TestEndsOfOthers(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	done, late := Ends(ctx)
	cancel()
	<-done
	if late != nil {
		t.Error("there is a second end")
	}
}

// Deadline returns the earlier of the limit and the parent's deadline, without a timer.
func TestDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hurried, stop := context.WithTimeout(t.Context(), time.Second)
		defer stop()
		for name, c := range map[string]struct {
			ctx  context.Context
			want time.Duration
		}{
			"limit":            {New(t.Context(), 2*time.Second), 2 * time.Second},
			"parent":           {New(hurried, 2*time.Second), time.Second},
			"standard context": {hurried, time.Second},
			"none":             {t.Context(), 0},
		} {
			end, known := Deadline(c.ctx)
			if known != (c.want > 0) || (known && time.Until(end) != c.want) {
				t.Errorf("%s: ends in %v (%t), want %v", name, time.Until(end), known, c.want)
			}
		}
	})
}
