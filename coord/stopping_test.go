package coord_test

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/barrier"
	"github.com/coord-kv/coord/coord/coordtest"
	"github.com/coord-kv/coord/coord/election"
	"github.com/coord-kv/coord/coord/lock"
	"github.com/coord-kv/coord/coord/once"
	"github.com/coord-kv/coord/coord/queue"
)

// How the work under a grant ends, beyond the table of test/holders. All times are virtual.

// A job that Shutdown cuts short isn't acknowledged, and its item is free when Keep returns.
func TestShutdownStopsJobFirst(t *testing.T) {
	bubble(t, 1, func(t *testing.T, cluster *coordtest.Cluster) {
		ctx, worker := t.Context(), cluster.Client(t)
		q := queue.New(ok(cluster.Client(t).Session(ctx))(t), "x")
		ok(q.Push(ctx, nil))(t)

		err := queue.Keep(ctx, worker.Keeper(nil), "x", func(held context.Context, _ *queue.Item) error {
			go worker.Shutdown(ctx)
			<-held.Done()
			time.Sleep(2 * time.Second)
			if _, err := q.TryReceive(ctx); !errors.Is(err, queue.ErrEmpty) {
				t.Errorf("TryReceive while the job stops = %v, want ErrEmpty", err)
			}
			return nil
		})
		worker.Close() // as if the process ended

		if !errors.Is(err, coord.ErrClosed) {
			t.Errorf("Keep = %v, want ErrClosed", err)
		}
		ok(q.TryReceive(ctx))(t)
	})
}

// A function may close its own session. Earlier writes are answered, and the lock is then free.
func TestCloseInsideDo(t *testing.T) {
	slowBubble(t, 1, 1, func(t *testing.T, cluster *coordtest.Cluster) {
		ctx := t.Context()
		s := ok(linkTo(t, cluster, 0, fourMbit).Session(ctx))(t)
		written := make(chan error, 1)

		lock.New(s, "x").Do(ctx, func(held context.Context, _ coord.Token) error {
			go func() { written <- errOf(s.Set(ctx, "/bulk/0", make([]byte, 1e5))) }()
			synctest.Wait()
			if err := errors.Join(s.Close(held), <-written); err != nil {
				t.Errorf("Close and the write before it: %v", err)
			}
			return nil
		})
		ok(lock.New(ok(cluster.Client(t).Session(ctx))(t), "x").TryLock(ctx))(t)
	})
}

var closes = map[string]func(context.Context, *coord.Client, *coord.Session) error{
	"Session.Close": func(ctx context.Context, _ *coord.Client, s *coord.Session) error { return s.Close(ctx) },
	"Shutdown":      func(ctx context.Context, c *coord.Client, _ *coord.Session) error { return c.Shutdown(ctx) },
	"Client.Close":  func(_ context.Context, c *coord.Client, _ *coord.Session) error { return c.Close() },
}

// A function that outlasts the close keeps its grant, also through a restart of its member.
func TestCloseKeepsGrantOfFunction(t *testing.T) {
	recipes := map[string]func(context.Context, *coord.Session, func()) error{
		"lock": func(ctx context.Context, s *coord.Session, f func()) error {
			return lock.New(s, "x").Do(ctx, func(context.Context, coord.Token) error { f(); return nil })
		},
		"term": func(ctx context.Context, s *coord.Session, f func()) error {
			return election.New(s, "x").Run(ctx, func(context.Context, *election.Term) error { f(); return nil })
		},
		"run": func(ctx context.Context, s *coord.Session, f func()) error {
			return once.New(s, "x", time.Hour).Do(ctx, func(context.Context) error { f(); return nil })
		},
	}

	for grant, do := range recipes {
		for how, end := range closes {
			t.Run(grant+"/"+how, func(t *testing.T) {
				bubble(t, 1, func(t *testing.T, cluster *coordtest.Cluster) {
					ctx, c := t.Context(), cluster.Client(t)
					s := ok(c.Session(ctx))(t)
					ok(s.Create(ctx, "/alive", nil, coord.Ephemeral()))(t)
					alive := func() error { return errOf(cluster.Client(t).Get(ctx, "/alive")) }

					do(ctx, s, func() {
						if err := errors.Join(end(ctx, c, s), end(ctx, c, s)); err != nil {
							t.Errorf("%s = %v", how, err)
						}
						cluster.Kill(0)
						cluster.Restart(0)
						time.Sleep(3 * s.TTL())
						if err := alive(); err != nil || s.Context().Err() == nil {
							t.Errorf("the session's node has the error %v, and its context %v; want only the latter",
								err, s.Context().Err())
						}
					})

					if how == "Client.Close" {
						time.Sleep(2 * s.TTL())
					}
					if err := alive(); !errors.Is(err, coord.ErrNoNode) {
						t.Errorf("after the function, Get of the session's node = %v, want ErrNoNode", err)
					}
				})
			})
		}
	}
}

// A function whose session stays for it isn't left waiting in that session's calls and watches.
func TestCloseEndsWaitsOfFunction(t *testing.T) {
	bubble(t, 1, func(t *testing.T, cluster *coordtest.Cluster) {
		ctx, c := t.Context(), cluster.Client(t)
		s := ok(c.Session(ctx))(t)
		ok(lock.New(ok(cluster.Client(t).Session(ctx))(t), "busy").Lock(ctx))(t)

		lock.New(s, "x").Do(ctx, func(context.Context, coord.Token) error {
			time.AfterFunc(time.Second, func() { c.Close() })
			_, waited := lock.New(s, "busy").Lock(ctx)
			_, watched := s.Cache(ctx, "/", nil)
			_, read := s.Get(ctx, "/")
			if waited == nil || !errors.Is(watched, coord.ErrClosed) || !errors.Is(read, coord.ErrClosed) {
				t.Errorf("Lock = %v, Cache = %v, Get = %v; want all to fail", waited, watched, read)
			}
			return nil
		})
	})
}

// A session that stays for a function must not get a turn in the lines where it was waiting.
func TestKeptSessionLeavesItsLines(t *testing.T) {
	for how, end := range closes {
		t.Run(how, func(t *testing.T) {
			bubble(t, 1, func(t *testing.T, cluster *coordtest.Cluster) {
				ctx, c := t.Context(), cluster.Client(t)
				s, other := ok(c.Session(ctx))(t), ok(cluster.Client(t).Session(ctx))(t)
				held := ok(lock.New(other, "busy").Lock(ctx))(t)
				term := ok(election.New(other, "led").Campaign(ctx))(t)

				waits := []func() error{
					func() error { return errOf(lock.New(s, "busy").Lock(ctx)) },
					func() error { return errOf(election.New(s, "led").Campaign(ctx)) },
					func() error { return errOf(queue.New(s, "empty").Receive(ctx)) },
					func() error { return barrier.NewDouble(s, "pair", 2).Enter(ctx) },
				}
				errs := make(chan error, len(waits))
				for _, wait := range waits {
					go func() { errs <- wait() }()
				}
				time.Sleep(time.Second)

				lock.New(s, "x").Do(ctx, func(context.Context, coord.Token) error {
					if err := end(ctx, c, s); err != nil {
						t.Errorf("%s = %v", how, err)
					}
					for range waits {
						if err := <-errs; !errors.Is(err, coord.ErrClosed) {
							t.Errorf("a wait has ended with %v, want ErrClosed", err)
						}
					}
					if err := errors.Join(held.Unlock(ctx), term.Resign(ctx)); err != nil {
						t.Fatal(err)
					}

					soon, cancel := context.WithTimeout(ctx, time.Second)
					defer cancel()
					ok(lock.New(other, "busy").Lock(soon))(t)
					ok(election.New(other, "led").Campaign(soon))(t)
					if err := barrier.NewDouble(other, "pair", 2).Enter(soon); !errors.Is(err, context.DeadlineExceeded) {
						t.Errorf("Enter = %v, want to wait in vain for a second participant", err)
					}
					if _, err := lock.New(other, "x").TryLock(ctx); !errors.Is(err, lock.ErrHeld) {
						t.Errorf("TryLock of the function's lock = %v, want ErrHeld", err)
					}
					return nil
				})
			})
		})
	}
}

// The item of a job that outlasts Shutdown is free, so that an exit costs it no attempt.
func TestShutdownFreesItemOfSlowJob(t *testing.T) {
	bubble(t, 1, func(t *testing.T, cluster *coordtest.Cluster) {
		ctx, worker := t.Context(), cluster.Client(t)
		q := queue.New(ok(cluster.Client(t).Session(ctx))(t), "x")
		ok(q.Push(ctx, nil))(t)

		queue.New(ok(worker.Session(ctx))(t), "x").Do(ctx, func(context.Context, *queue.Item) error {
			worker.Shutdown(ctx)
			ok(q.TryReceive(ctx))(t)
			return nil
		})
	})
}

// A Keeper's next session would end the previous one, so it waits for that session's function.
func TestKeeperWaitsForFunction(t *testing.T) {
	bubble(t, 1, func(t *testing.T, cluster *coordtest.Cluster) {
		ctx := t.Context()
		var begun, returned atomic.Bool
		err := cluster.Client(t).Keeper(nil).Run(ctx, func(_ context.Context, s *coord.Session, _ func()) error {
			if begun.Swap(true) {
				return nil
			}
			go lock.New(s, "x").Do(ctx, func(context.Context, coord.Token) error {
				time.Sleep(time.Minute)
				returned.Store(true)
				return nil
			})
			time.Sleep(time.Second)
			return s.Close(ctx)
		})
		if err != nil || !returned.Load() {
			t.Errorf("Run = %v, and the function has returned: %t; want nil and true", err, returned.Load())
		}
		time.Sleep(time.Minute)
	})
}

// Only a session with a grant ends before its deadline.
func TestOnlyHoldersGiveUpEarly(t *testing.T) {
	bubble(t, 1, func(t *testing.T, cluster *coordtest.Cluster) {
		ctx, c := t.Context(), cluster.Client(t)
		holder, former := ok(c.Session(ctx))(t), ok(c.Session(ctx))(t)
		if err := ok(lock.New(former, "x").Lock(ctx))(t).Unlock(ctx); err != nil {
			t.Fatal(err)
		}
		ok(lock.New(holder, "x").Lock(ctx))(t)

		cluster.Kill(0)
		<-holder.Context().Done()
		time.Sleep(2 * time.Second)
		if former.Context().Err() != nil || time.Now().After(holder.ValidUntil()) {
			t.Errorf("2 s after the holder's end, its deadline is in %v, and the other session has %v; want both to last",
				time.Until(holder.ValidUntil()), context.Cause(former.Context()))
		}
	})
}

// The cause of a loss has its reason, although the context doesn't wait for that.
func TestLossKeepsReason(t *testing.T) {
	bubble(t, 1, func(t *testing.T, cluster *coordtest.Cluster) {
		ctx, c := t.Context(), cluster.Client(t)
		held := ok(lock.New(ok(c.Session(ctx))(t), "x").Lock(ctx))(t).Context()
		if err := lock.Break(ctx, c, "x", 0, "ann"); err != nil {
			t.Fatal(err)
		}

		<-held.Done()
		cause := context.Cause(held)
		e, found := errors.AsType[*coord.Error](cause)
		if !found || !strings.Contains(e.Detail, "ann") || e.Error() != cause.Error() {
			t.Errorf("the cause is %v, and its *Error %v; want both to name ann", cause, e)
		}
	})
}

// Neither TryLock nor a later release waits for a download, only to describe the holder.
func TestRefusalDoesntWaitForDownload(t *testing.T) {
	slowBubble(t, 1, 1e5, func(t *testing.T, cluster *coordtest.Cluster) {
		ctx := t.Context()
		other := ok(cluster.Client(t).Session(ctx))(t)
		ok(lock.New(other, "x", lock.Metadata(strings.Repeat("x", 1500))).Lock(ctx))(t)
		for range 30 {
			ok(other.Create(ctx, "/history/locks/x/r-", make([]byte, 100), coord.Sequence()))(t)
		}

		s := ok(linkTo(t, cluster, 0, fourMbit).Session(ctx))(t)
		for range 150 {
			go s.Get(ctx, "/bulk/0")
		}
		time.Sleep(2 * time.Second)

		limited, cancel := context.WithTimeout(ctx, 10*time.Second)
		defer cancel()
		if _, err := lock.New(s, "x").TryLock(limited); !errors.Is(err, lock.ErrHeld) {
			t.Errorf("TryLock = %v, want ErrHeld", err)
		}
	})
}

// A release succeeds although other writes have taken the room for its response.
func TestReleaseBehindFullWindow(t *testing.T) {
	slowBubble(t, 1, 1, func(t *testing.T, cluster *coordtest.Cluster) {
		ctx := t.Context()
		lower := &coord.Request{Method: "PUT", Path: "/v1/cluster/limits", Body: []byte(`{"session_results":4096}`)}
		ok(cluster.Client(t).Do(ctx, lower))(t)
		s := ok(linkTo(t, cluster, 0, fourMbit).Session(ctx))(t)
		held := ok(lock.New(s, "x").Lock(ctx))(t)

		for range 200 {
			go s.Set(ctx, "/bulk/0", nil)
		}
		synctest.Wait()
		if err := held.Unlock(ctx); err != nil {
			t.Errorf("Unlock = %v", err)
		}
	})
}

// Among small responses, a confirmation doesn't arrive long before the event of an earlier loss.
func TestLossComesBeforeConfirmation(t *testing.T) {
	const ttl = 6 * time.Second
	for after := 100 * time.Millisecond; after < 3*time.Second; after += 700 * time.Millisecond {
		slowBubble(t, 1, 1900, func(t *testing.T, cluster *coordtest.Cluster) {
			ctx := t.Context()
			s := ok(linkTo(t, cluster, 0, fourMbit).Session(ctx, coord.TTL(ttl)))(t)
			held := ok(lock.New(s, "x").Lock(ctx))(t).Context()
			time.Sleep(time.Second)
			for range 1000 {
				go func() {
					for held.Err() == nil {
						s.Get(held, "/bulk/0")
					}
				}()
			}

			time.Sleep(after)
			if err := lock.Break(ctx, cluster.Client(t), "x", 0, "ann"); err != nil {
				t.Fatal(err)
			}
			for broken := time.Now(); held.Err() == nil; time.Sleep(100 * time.Millisecond) {
				if s.ValidUntil().After(broken.Add(ttl)) && held.Err() == nil {
					t.Fatalf("a keep-alive after the break at %v is confirmed, and the holder still works", after)
				}
			}
		})
	}
}

// A grant that arrives during Close starts no function, because nothing would wait for that.
func TestGrantDuringClose(t *testing.T) {
	slowBubble(t, 0, 0, func(t *testing.T, cluster *coordtest.Cluster) {
		ctx := t.Context()
		s := ok(linkTo(t, cluster, 0, fourMbit).Session(ctx))(t)
		time.AfterFunc(time.Microsecond, func() { s.Close(ctx) })

		err := lock.New(s, "x").Do(ctx, func(context.Context, coord.Token) error {
			t.Error("the function has begun")
			return nil
		})
		if !errors.Is(err, coord.ErrClosed) {
			t.Errorf("Do = %v, want ErrClosed", err)
		}
	})
}

// Shutdown frees a lock on its old connection, also if the program closes the client meanwhile.
func TestCloseDuringShutdown(t *testing.T) {
	bubble(t, 1, func(t *testing.T, cluster *coordtest.Cluster) {
		ctx := t.Context()
		var refuse atomic.Bool
		c := cluster.Client(t, coord.WithDialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
			if refuse.Load() {
				return nil, net.ErrClosed
			}
			return cluster.Dialer()(ctx, network, addr)
		}))
		s := ok(c.Session(ctx))(t)
		refuse.Store(true)

		go lock.New(s, "x").Do(ctx, func(held context.Context, _ coord.Token) error {
			go c.Shutdown(held)
			<-held.Done()
			time.Sleep(2 * time.Second)
			return nil
		})
		<-s.Context().Done()
		c.Close()
		ok(lock.New(ok(cluster.Client(t).Session(ctx))(t), "x").TryLock(ctx))(t)
	})
}

// Shutdown acknowledges no job that the end of another session's context has cut short.
func TestShutdownOfNestedSessions(t *testing.T) {
	bubble(t, 1, func(t *testing.T, cluster *coordtest.Cluster) {
		ctx := t.Context()
		q := queue.New(cluster.Client(t), "x")
		if err := q.Configure(ctx, queue.Limits{Attempts: 1000}); err != nil {
			t.Fatal(err)
		}
		ok(q.Push(ctx, nil))(t)

		for range 100 {
			c := cluster.Client(t)
			lock.New(ok(c.Session(ctx))(t), "x").Do(ctx, func(held context.Context, _ coord.Token) error {
				return queue.Keep(held, c.Keeper(nil), "x", func(job context.Context, x *queue.Item) error {
					go c.Shutdown(ctx)
					<-job.Done()
					return x.Ack(ctx)
				})
			})
			c.Close()

			if info := ok(q.Info(ctx))(t); info.Len != 1 || info.Received != 0 {
				t.Fatalf("after Shutdown, the queue is %+v; want its item to be free", info)
			}
		}
	})
}

// Shutdown keeps the locks of all sessions until the functions of each have returned.
func TestShutdownKeepsOtherSessions(t *testing.T) {
	bubble(t, 1, func(t *testing.T, cluster *coordtest.Cluster) {
		ctx, c := t.Context(), cluster.Client(t)
		next := lock.New(ok(cluster.Client(t).Session(ctx))(t), "inner")

		lock.New(ok(c.Session(ctx))(t), "outer").Do(ctx, func(held context.Context, _ coord.Token) error {
			ok(lock.New(ok(c.Session(ctx))(t), "inner").Lock(ctx))(t)
			go c.Shutdown(ctx)
			<-held.Done()
			time.Sleep(2 * time.Second)
			if _, err := next.TryLock(ctx); !errors.Is(err, lock.ErrHeld) {
				t.Errorf("TryLock while the function stops = %v, want ErrHeld", err)
			}
			return nil
		})
		ok(next.TryLock(ctx))(t)
	})
}

// Close doesn't wait for a Shutdown that has no function to stop, and only waits for the cluster.
func TestCloseAbortsShutdown(t *testing.T) {
	bubble(t, 1, func(t *testing.T, cluster *coordtest.Cluster) {
		c := cluster.Client(t)
		s := ok(c.Session(t.Context()))(t)
		cluster.Kill(0)
		go c.Shutdown(t.Context())
		synctest.Wait()

		go c.Close()
		synctest.Wait()
		if s.Context().Err() == nil {
			t.Error("Close waits, and the session goes on")
		}
	})
}

// On a JSON connection, no response comes between a pong and the news of an earlier loss.
func TestLossFollowsPongInJSON(t *testing.T) {
	slowBubble(t, 1, 5e3, func(t *testing.T, cluster *coordtest.Cluster) { // 30 kB in JSON
		const ping = 100
		type message = map[string]any
		ws := dialSlowly(t, cluster, "coord.v1.json")
		download := func(first int) {
			for id := first; id < first+50; id++ {
				ws.WriteJSON(message{"id": id, "op": "get", "path": "/bulk/0"})
			}
		}

		operator := cluster.Client(t)
		go func() {
			ws.WriteJSON(message{"id": 1, "op": "hello", "session": message{}})
			ws.WriteJSON(message{"id": 2, "op": "lock", "name": "x"})
			time.Sleep(time.Second)
			download(3)
			time.Sleep(time.Second)
			if err := lock.Break(t.Context(), operator, "x", 0, "ann"); err != nil {
				t.Error(err)
			}
			ws.WriteJSON(message{"id": ping, "op": "ping"})
			time.Sleep(200 * time.Millisecond)
			download(ping + 1)
		}()

		for confirmed := false; ; {
			var got struct {
				ID   int
				Lock any
			}
			if err := ws.ReadJSON(&got); err != nil || (confirmed && got.Lock == nil) {
				t.Fatalf("got response %d and the error %v, want the loss right after the pong", got.ID, err)
			}
			if got.Lock != nil {
				return
			}
			confirmed = got.ID == ping
		}
	})
}

// Close acknowledges no job that the end of another session has cut short.
func TestCloseOfNestedSessions(t *testing.T) {
	bubble(t, 1, func(t *testing.T, cluster *coordtest.Cluster) {
		ctx, c := t.Context(), cluster.Client(t)
		q := queue.New(cluster.Client(t), "x")
		ok(q.Push(ctx, nil))(t)
		first, slow := ok(c.Session(ctx))(t), ok(c.Session(ctx))(t)
		x := ok(queue.New(ok(c.Session(ctx))(t), "x").Receive(ctx))(t)
		context.AfterFunc(first.Context(), func() { x.Ack(ctx) })

		lock.New(slow, "x").Do(ctx, func(held context.Context, _ coord.Token) error {
			go slow.Close(ctx)
			<-held.Done()
			go c.Close()
			time.Sleep(2 * time.Second)
			return nil
		})
		if info := ok(q.Info(ctx))(t); info.Len != 1 {
			t.Errorf("after Close, the queue is %+v; want its item to stay", info)
		}
	})
}
