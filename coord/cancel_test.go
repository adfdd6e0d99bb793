package coord_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/barrier"
	"github.com/coord-kv/coord/coord/config"
	"github.com/coord-kv/coord/coord/counter"
	"github.com/coord-kv/coord/coord/discovery"
	"github.com/coord-kv/coord/coord/election"
	"github.com/coord-kv/coord/coord/group"
	"github.com/coord-kv/coord/coord/internal/clustertest"
	"github.com/coord-kv/coord/coord/lock"
	"github.com/coord-kv/coord/coord/once"
	"github.com/coord-kv/coord/coord/queue"
)

func errorOf[T any](_ T, err error) error { return err }

// TestCancelledCallSendsNothing: a call that is cancelled in an outage returns within a second of
// virtual time, and writes nothing when the cluster is back.
func TestCancelledCallSendsNothing(t *testing.T) {
	type ctx = context.Context
	for name, call := range map[string]func(ctx, *coord.Session) error{
		"create":   func(c ctx, s *coord.Session) error { return errorOf(s.Create(c, "/x", nil)) },
		"lock":     func(c ctx, s *coord.Session) error { return errorOf(lock.New(s, "x").Lock(c)) },
		"try":      func(c ctx, s *coord.Session) error { return errorOf(lock.New(s, "x").TryLock(c)) },
		"campaign": func(c ctx, s *coord.Session) error { return errorOf(election.New(s, "x").Campaign(c)) },
		"once":     func(c ctx, s *coord.Session) error { return errorOf(once.New(s, "x", time.Hour).Begin(c)) },
		"push":     func(c ctx, s *coord.Session) error { return errorOf(queue.New(s, "q").Push(c, nil)) },
		"receive":  func(c ctx, s *coord.Session) error { return errorOf(queue.New(s, "q").Receive(c)) },
		"add":      func(c ctx, s *coord.Session) error { return errorOf(counter.New(s, "x").Add(c, 1)) },
		"join":     func(c ctx, s *coord.Session) error { return errorOf(group.Join(c, s, "x", "a")) },
		"enter":    func(c ctx, s *coord.Session) error { return barrier.NewDouble(s, "x", 2).Enter(c) },
		"all": func(c ctx, s *coord.Session) error {
			return errorOf(lock.LockAll(c, lock.New(s, "x"), lock.New(s, "y")))
		},
		"register": func(c ctx, s *coord.Session) error {
			return errorOf(discovery.Register(c, s, discovery.Instance{Service: "x", ID: "a", Address: "a", Port: 1}))
		},
		"config": func(c ctx, s *coord.Session) error {
			return errorOf(config.Set(c, s, "x", map[string]string{"a": "b"}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			clustertest.Run(t, 1, func(w *clustertest.World) {
				s := clustertest.Must(w.Client.Session(w.Context(), coord.TTL(time.Minute)))
				clustertest.Must(queue.New(s, "q").Push(w.Context(), nil))
				mark := func(path string) coord.Zxid {
					clustertest.Must(s.Create(w.Context(), path, nil))
					return s.Zxid()
				}
				before := mark("/before")

				w.Cluster.Kill(0)
				limited, cancel := context.WithTimeout(w.Context(), time.Second)
				defer cancel()
				err := call(limited, s)
				end, _ := limited.Deadline()
				if !errors.Is(err, context.DeadlineExceeded) || time.Since(end) > time.Second {
					w.Errorf("it returned %v, %v after the end of its context", err, time.Since(end))
				}

				w.Cluster.Restart(0)
				time.Sleep(10 * time.Second)
				if writes := mark("/after") - before - 2; writes != 0 { // the other one resumes the session
					w.Errorf("%d writes have followed the cancellation", writes)
				}
			})
		})
	}
}
