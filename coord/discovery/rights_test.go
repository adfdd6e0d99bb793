package discovery_test

import (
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
