package coord

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/internal/limits"
	"github.com/coord-kv/coord/op"
)

// refusable has a call of each kind. Each returns once a member has served it.
var refusable = map[string]func(ctx context.Context, at tree, path string) error{
	"read": func(ctx context.Context, at tree, path string) error {
		_, err := at.Get(ctx, path)
		return err
	},
	"write": func(ctx context.Context, at tree, path string) error {
		_, err := at.Create(ctx, path, nil)
		return err
	},
	"write with a key": func(ctx context.Context, at tree, path string) error {
		_, err := at.Create(ctx, path, nil, IdempotencyKey(path))
		return err
	},
	"watch": func(ctx context.Context, at tree, path string) error {
		for _, err := range at.Watch(ctx, path, Since(100)) {
			return err
		}
		return ctx.Err()
	},
}

// refusedCall is a call that the member has been refusing for a while.
type refusedCall struct {
	*crowded
	at      tree
	ordered bool
	cancel  func()
	result  chan error
}

func forEachRefusal(t *testing.T, test func(x refusedCall)) {
	for kind, call := range refusable {
		for _, session := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, session=%t", kind, session), func(t *testing.T) {
				runCrowded(t, 10, nil, func(c *crowded) {
					ctx, cancel := context.WithCancel(c.t.Context())
					defer cancel()
					x := refusedCall{c, c.c.tree, session && kind == "write", cancel, make(chan error, 1)}
					if session {
						x.at = must(x.c.Session(x.t.Context()))(x.t).tree
					}
					must(x.at.Create(ctx, "/first", nil))(x.t)
					x.watch(x.at, 1) // with it, no search tries the same address

					x.set(func() { x.busyFor = "/busy" })
					go func() { x.result <- call(ctx, x.at, "/busy") }()
					time.Sleep(10 * time.Second)
					test(x)
				})
			})
		}
	}
}

func TestRefusalDelaysNothingElse(t *testing.T) {
	forEachRefusal(t, func(x refusedCall) {
		ctx, cancel := context.WithTimeout(x.t.Context(), time.Minute)
		defer cancel()
		for kind, call := range refusable {
			if x.ordered && kind == "write" {
				continue
			}
			began := time.Now()
			if err := call(ctx, x.at, "/other"); err != nil || time.Since(began) > 0 {
				x.t.Errorf("another %s got %v after %v, want success at once", kind, err, time.Since(began))
			}
		}

		x.set(func() { x.busyFor = "" })
		if err := <-x.result; err != nil {
			x.t.Errorf("once there is room, the call got %v, want success", err)
		}
		x.set(func() {
			if x.hellos != 1 || x.refusals > 30 {
				x.t.Errorf("%d connections and %d tries, want 1 and at most 30", x.hellos, x.refusals)
			}
		})
	})
}

func TestRefusedCallOutlastsConnection(t *testing.T) {
	forEachRefusal(t, func(x refusedCall) {
		x.cut()
		time.Sleep(time.Second)
		time.AfterFunc(time.Second, func() { x.set(func() { x.busyFor = "" }) })
		must(x.at.Create(x.t.Context(), "/later", nil))(x.t)

		if err := <-x.result; err != nil {
			x.t.Errorf("the call got %v, want success", err)
		}
		if want := []string{"/first", "/busy", "/later"}; x.ordered && !slices.Equal(x.paths(), want) {
			x.t.Errorf("the writes were applied as %q, want %q", x.paths(), want)
		}
	})
}

func TestRefusedCallIsCancelled(t *testing.T) {
	forEachRefusal(t, func(x refusedCall) {
		x.cancel()
		<-x.result
		x.set(func() { x.refusals = 0 })

		began := time.Now()
		must(x.at.Create(x.t.Context(), "/next", nil))(x.t)
		if took := time.Since(began); took > 0 {
			x.t.Errorf("the next write took %v, want no pause", took)
		}

		time.Sleep(2 * backoffCap)
		x.set(func() {
			if x.refusals > 0 {
				x.t.Errorf("the cancelled call was sent %d more times, want never", x.refusals)
			}
		})
	})
}

func TestRefusedCallEndsWithEngine(t *testing.T) {
	forEachRefusal(t, func(x refusedCall) {
		x.at.e.close()
		if err := <-x.result; !errors.Is(err, ErrClosed) {
			x.t.Errorf("the call got %v, want ErrClosed", err)
		}
	})
}

// TestByteRateKeepsTurns: a new large write doesn't take the turn of a refused one.
func TestByteRateKeepsTurns(t *testing.T) {
	runCrowded(t, 10, nil, func(x *crowded) {
		ctx, large := x.t.Context(), make([]byte, limits.LargeWrite+1)
		x.set(func() { x.busyFor, x.busyWith = "/busy", &op.Error{Code: op.RateLimited, Limit: 1} })
		go x.c.Create(ctx, "/busy", large)
		for range 100 {
			time.Sleep(100 * time.Millisecond)
			must(x.c.Create(ctx, "/small", nil))(x.t)
		}
		x.set(func() { x.busyFor = "" })

		must(x.c.Create(ctx, "/later", large))(x.t)
		if got, want := x.paths()[100:], []string{"/busy", "/later"}; !slices.Equal(got, want) {
			x.t.Errorf("the large writes were applied as %q, want %q", got, want)
		}
	})
}

// TestByteRateIsShared: it goes to those who try most often, so clients and sessions must try
// alike.
func TestByteRateIsShared(t *testing.T) {
	for _, session := range []bool{false, true} {
		runCrowded(t, 10, nil, func(x *crowded) {
			ctx, at := x.t.Context(), x.c.tree
			if session {
				at = must(x.c.Session(ctx))(x.t).tree
			}

			x.set(func() { x.busyFor, x.busyWith = "/busy", &op.Error{Code: op.RateLimited, Limit: 1} })
			go at.Create(ctx, "/busy", make([]byte, limits.LargeWrite+1))
			for range 500 {
				time.Sleep(20 * time.Millisecond)
				must(at.Exists(ctx, "/"))(x.t)
			}

			x.set(func() {
				if x.refusals < 60 || x.refusals > 150 {
					x.t.Errorf("session=%t: %d attempts in 10 s, want about 100", session, x.refusals)
				}
				x.busyFor = ""
			})
		})
	}
}

// TestTimeoutNamesItsOwnReason: a connection error is no reason once a member serves again.
func TestTimeoutNamesItsOwnReason(t *testing.T) {
	outage := func(x *crowded) {
		x.set(func() { x.down = true })
		x.cut()
		time.AfterFunc(time.Second, func() { x.set(func() { x.down = false }) })
	}
	for name, before := range map[string]func(*crowded, tree){
		"idle": func(x *crowded, _ tree) { outage(x) },
		"watching": func(x *crowded, at tree) {
			x.watch(at, 1)
			outage(x)
		},
		"writing": func(x *crowded, at tree) {
			outage(x)
			must(at.Create(x.t.Context(), "/during", nil, IdempotencyKey("a")))(x.t)
		},
	} {
		for _, session := range []bool{false, true} {
			runCrowded(t, 10, nil, func(x *crowded) {
				at := x.c.tree
				if session {
					at = must(x.c.Session(x.t.Context()))(x.t).tree
				}
				must(at.Create(x.t.Context(), "/first", nil))(x.t)
				before(x, at)
				time.Sleep(5 * time.Second)

				create := func(path string) string {
					ctx, cancel := context.WithTimeout(x.t.Context(), time.Second)
					defer cancel()
					_, err := at.Create(ctx, path, nil)
					return fmt.Sprint(err)
				}
				expect := func(got, want string) {
					if !strings.Contains(got, want) {
						x.t.Errorf("%s, session=%t: got %q, want %q in it", name, session, got, want)
					}
				}

				x.set(func() { x.writeTime = 2 * time.Second })
				expect(create("/slow")+".", "context deadline exceeded.")
				time.Sleep(2 * time.Second)

				x.set(func() { x.busyFor = "/busy" })
				expect(create("/busy"), "(overloaded: busy)")

				x.set(func() { x.down = true })
				x.cut()
				time.Sleep(time.Millisecond)
				expect(create("/down"), errDown.Error())
			})
		}
	}
}
