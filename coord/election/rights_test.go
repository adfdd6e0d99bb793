package election_test

import (
	"errors"
	"testing"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/election"
	"github.com/coord-kv/coord/coord/internal/clustertest"
	"github.com/coord-kv/coord/op"
)

// TestObserverLosesRight: an observer gets an error if the leader resigns while the election's ACL hides that.
func TestObserverLosesRight(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		ann := clustertest.Must(w.Cluster.Client(w, coord.WithBasicAuth("ann", "pw")).Session(w.Context()))
		term := clustertest.Must(election.New(ann, "boss").Campaign(w.Context()))
		ended := make(chan error)
		go func() {
			for _, err := range election.Observe(w.Context(), w.Client, "boss") {
				if err != nil {
					ended <- err
				}
			}
		}()
		time.Sleep(time.Second) // virtual time
		hide := &op.SetACL{Path: "/elections/boss", ACL: []op.ACL{{Perms: op.AllPerm, Scheme: "auth"}}, Version: op.AnyVersion}
		clustertest.Must(ann.Conn().Do(w.Context(), hide))
		if err := term.Resign(w.Context()); err != nil {
			w.Fatal(err)
		}
		select {
		case err := <-ended:
			if !errors.Is(err, coord.ErrDenied) {
				w.Error(err)
			}
		case <-time.After(time.Minute):
			w.Error("the observer still has the old leader")
		}
	})
}

// TestHiddenTransfer: a leader stops if an ACL would hide a transfer from it.
func TestHiddenTransfer(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		ctx := w.Context()
		term := clustertest.Must(election.New(w.Session(), "boss").Campaign(ctx))
		ann := clustertest.Must(w.Cluster.Client(w, coord.WithBasicAuth("ann", "pw")).Session(ctx))
		time.Sleep(time.Second) // virtual time

		hide := &op.SetACL{Path: "/elections/boss", ACL: []op.ACL{{Perms: op.AllPerm, Scheme: "auth"}}, Version: op.AnyVersion}
		clustertest.Must(ann.Conn().Do(ctx, hide))
		time.AfterFunc(time.Second, func() { election.Transfer(ctx, ann, "boss", "next", "ann") })
		clustertest.Must(election.New(ann, "boss", election.Candidate("next")).Campaign(ctx))
		if term.Context().Err() == nil {
			w.Error("the successor leads, and the context of the old term hasn't ended")
		}
	})
}
