package discovery_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/discovery"
	"github.com/coord-kv/coord/coord/internal/clustertest"
	"github.com/coord-kv/coord/op"
)

// All times in this file are virtual.

var instanceA = discovery.Instance{Service: "web", ID: "a", Address: "10.0.0.1", Port: 80}

// allow sets what anyone may do with the service, in addition to reading it.
func allow(w *clustertest.World, perms op.Perm) {
	acl := []op.ACL{{Perms: perms | op.Read | op.Admin, Scheme: "world", ID: "anyone"}}
	clustertest.Must(w.Client.Conn().Do(w.Context(), &op.SetACL{Path: "/services/web", ACL: acl, Version: op.AnyVersion}))
}

// TestCriticalUnwritten: an instance that can't become critical leaves its service, and its session goes on.
func TestCriticalUnwritten(t *testing.T) {
	for _, perms := range []op.Perm{op.AllPerm &^ op.Write, op.Read} {
		clustertest.Run(t, 1, func(w *clustertest.World) {
			var p switched
			p.set(nil)
			s, told := w.Session(), make(chan error, 100)
			r := register(w.T, s, "a", discovery.WithChecks(p.check()), discovery.OnStatus(func(_ discovery.Status, err error) { told <- err }))
			await(w.T, w.Client, "a passing")
			allow(w, perms)
			p.set(errors.New("broken"))
			time.Sleep(time.Minute)
			if got, why := resolve(w.T, w.Client), context.Cause(r.Context()); got != "" || !errors.Is(why, coord.ErrDenied) {
				w.Errorf("the service has %q, and the registration has ended with %v", got, why)
			}
			var last error
			for len(told) > 0 {
				last = <-told
			}
			if closed := s.Context().Err() != nil; closed || !errors.Is(last, coord.ErrDenied) {
				w.Errorf("with the rights %v, the session is closed: %t; the last report is %v", perms, closed, last)
			}
		})
	}
}

// TestPassingUnwritten: an instance that can't stop being critical reports that once, stays, and tries again.
func TestPassingUnwritten(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		x := instanceA
		statuses := make(chan discovery.Status)
		told := make(chan error, 100)
		x.Status = discovery.Critical
		clustertest.Must(discovery.Register(w.Context(), w.Session(), x,
			discovery.StatusFrom(statuses), discovery.OnStatus(func(_ discovery.Status, err error) { told <- err })))
		allow(w, op.Read)
		statuses <- discovery.Passing
		time.Sleep(time.Minute)
		if len(told) != 1 || !errors.Is(<-told, coord.ErrDenied) {
			w.Error("the failed write wasn't reported once")
		}
		allow(w, op.AllPerm)
		await(w.T, w.Client, "a passing")
	})
}

// TestKeepStatus: the status from the channel outlasts a session, also if it was sent in an outage. If it can't be written, Keep
// reports that and registers the instance again.
func TestKeepStatus(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		ctx, stop := context.WithCancel(w.Context())
		statuses := make(chan discovery.Status)
		gaps := make(chan error, 100)
		result := make(chan error)
		keeper := w.Client.Keeper(func(gap error) { gaps <- gap }, coord.TTL(clustertest.TTL))
		go func() { result <- discovery.Keep(ctx, keeper, instanceA, discovery.StatusFrom(statuses)) }()
		await(w.T, w.Client, "a passing")
		w.Cluster.Kill(0)
		time.Sleep(time.Minute)
		statuses <- discovery.Warning
		w.Cluster.Restart(0)
		await(w.T, w.Client, "a warning")
		time.Sleep(time.Minute)
		for len(gaps) > 0 {
			<-gaps
		}
		register(w.T, w.Session(), "b") // keeps the service and its ACL
		allow(w, op.AllPerm&^op.Write)
		statuses <- discovery.Critical
		if gap := <-gaps; !errors.Is(gap, coord.ErrDenied) || <-gaps != nil {
			w.Errorf("the gap is %v", gap)
		}
		if got := resolve(w.T, w.Client); !strings.HasPrefix(got, "a critical") {
			w.Errorf("the service has %q", got)
		}
		stop()
		<-result
	})
}

// TestProbePanics: a panic is a failure of the check.
func TestProbePanics(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		register(w.T, w.Session(), "a", discovery.WithChecks(discovery.Check{Probe: func(context.Context) error { panic("nil map") }}))
		time.Sleep(time.Minute)
		if x := clustertest.Must(discovery.Resolve(w.Context(), w.Client, "web"))[0]; x.Status != discovery.Critical || x.Reason != "panic: nil map" {
			w.Errorf("%+v", x)
		}
	})
}

// TestRegisterAgain: a second registration in the same session ends the first, which then can't affect the instance.
func TestRegisterAgain(t *testing.T) {
	for _, touch := range []func(context.Context, *discovery.Registration){
		func(ctx context.Context, old *discovery.Registration) { old.Close(ctx) },
		func(ctx context.Context, old *discovery.Registration) { old.SetStatus(ctx, discovery.Critical) },
		func(context.Context, *discovery.Registration) {},
	} {
		clustertest.Run(t, 1, func(w *clustertest.World) {
			s := w.Session()
			old := register(w.T, s, "a")
			now := register(w.T, s, "a")
			touch(w.Context(), old)
			time.Sleep(time.Minute)
			if got := resolve(w.T, w.Client); got != "a passing" || now.Context().Err() != nil || old.Context().Err() == nil {
				w.Errorf("the service has %q; the old registration ended with %v, and the new one with %v",
					got, context.Cause(old.Context()), context.Cause(now.Context()))
			}
		})
	}
}

// TestKeepThroughOutage: the end of an outage changes nothing for a healthy instance, and shows one that has failed meanwhile.
func TestKeepThroughOutage(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		ctx, stop := context.WithCancel(w.Context())
		var keeping sync.WaitGroup
		defer keeping.Wait()
		defer stop()
		var probes [2]switched
		for i, id := range []string{"a", "b"} {
			x := instanceA
			x.ID = id
			probes[i].set(nil)
			keeping.Go(func() {
				discovery.Keep(ctx, w.Client.Keeper(nil, coord.TTL(clustertest.TTL)), x, discovery.WithChecks(probes[i].check()))
			})
		}
		await(w.T, w.Client, "a passing, b passing")
		before := clustertest.Must(w.Client.Get(ctx, "/services/web/a")).Stat
		w.Cluster.Kill(0)
		time.Sleep(time.Minute)
		probes[1].set(errors.New("broken"))
		time.Sleep(time.Minute)
		w.Cluster.Restart(0)
		time.Sleep(time.Minute)
		after := clustertest.Must(w.Client.Get(ctx, "/services/web/a")).Stat
		if got := resolve(w.T, w.Client); got != "a passing, b critical" || after.Mzxid != before.Mzxid {
			w.Errorf("the service has %q; a was last written at %d, and before the outage at %d", got, after.Mzxid, before.Mzxid)
		}
	})
}

// TestWarnWithoutError: a probe can pass any result through Warn.
func TestWarnWithoutError(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		register(w.T, w.Session(), "a", discovery.WithChecks(discovery.Check{Probe: func(context.Context) error { return discovery.Warn(nil) }}))
		await(w.T, w.Client, "a passing")
	})
}
