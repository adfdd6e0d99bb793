package discovery_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/discovery"
	"github.com/coord-kv/coord/coord/internal/clustertest"
	"github.com/coord-kv/coord/op"
)

// TestRightMissing: a Balancer fails while it may not read the service, and then has the current instances.
func TestRightMissing(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		ann := w.Cluster.Client(w, coord.WithBasicAuth("ann", "pw"))
		register := func(port int) *discovery.Registration {
			web := discovery.Instance{Service: "web", Address: "10.0.0.1", Port: port}
			return clustertest.Must(discovery.Register(w.Context(), session(w.T, ann), web))
		}
		allow := func(acl []op.ACL) {
			clustertest.Must(ann.Conn().Do(w.Context(), &op.SetACL{Path: "/services/web", ACL: acl, Version: op.AnyVersion}))
			time.Sleep(2 * time.Second) // virtual time
		}
		first := register(1)
		b := discovery.NewBalancer(w.Client, "web")
		defer b.Close()
		clustertest.Must(b.Pick(w.Context()))
		allow([]op.ACL{{Perms: op.AllPerm, Scheme: "auth"}})
		if x, err := b.Pick(w.Context()); !errors.Is(err, coord.ErrDenied) {
			w.Error(x, err)
		}
		register(2)
		first.Close(w.Context())
		allow(op.OpenACL)
		if x, err := b.Pick(w.Context()); err != nil || x.Port != 2 {
			w.Error(x, err)
		}
	})
}

// TestRemovedWithoutRightToRead: a registration that may not read its instance stays, and learns of its removal.
func TestRemovedWithoutRightToRead(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		ctx := w.Context()
		r := clustertest.Must(discovery.Register(ctx, w.Session(), discovery.Instance{Service: "web", ID: "a", Address: "10.0.0.1", Port: 80}))
		writeOnly := []op.ACL{{Perms: op.AllPerm &^ op.Read, Scheme: "world", ID: "anyone"}}
		clustertest.Must(w.Client.Conn().Do(ctx, &op.SetACL{Path: "/services/web/a", ACL: writeOnly, Version: op.AnyVersion}))
		w.Cluster.Kill(0)
		w.Cluster.Restart(0)
		time.Sleep(time.Minute) // virtual time
		if err := context.Cause(r.Context()); err != nil {
			w.Errorf("the registration ended with %v; want it to stay", err)
		}
		clustertest.Must(w.Client.Conn().Do(ctx, &op.Delete{Path: "/services/web/a", If: op.Always}))
		time.Sleep(clustertest.TTL)
		if err := context.Cause(r.Context()); !errors.Is(err, discovery.ErrGone) {
			w.Errorf("after the removal, the cause is %v; want ErrGone", err)
		}
	})
}

// TestCloseWithoutRights: a program can deregister its instance after it has lost all rights.
func TestCloseWithoutRights(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		ctx := w.Context()
		r := register(w.T, w.Session(), "a")
		if err := r.SetStatus(ctx, discovery.Warning); err != nil {
			w.Fatal(err)
		}
		adminOnly := []op.ACL{{Perms: op.Admin, Scheme: "world", ID: "anyone"}}
		clustertest.Must(w.Client.Conn().Do(ctx, &op.SetACL{Path: "/services/web/a", ACL: adminOnly, Version: op.AnyVersion}))
		if err := r.Close(ctx); err != nil {
			w.Error(err)
		}
		register(w.T, w.Session(), "a") // the id is free
	})
}
