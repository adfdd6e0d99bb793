package coord_test

import (
	"fmt"
	"iter"
	"testing"

	"github.com/coord-kv/coord/coord/election"
	"github.com/coord-kv/coord/coord/internal/clustertest"
	"github.com/coord-kv/coord/coord/lock"
)

// TestListingsAsTeam: an account lists its own locks and elections without reading their directory.
func TestListingsAsTeam(t *testing.T) {
	clustertest.AsTeam(t, "/locks/a /locks/b /elections/c", func(t *testing.T) {
		clustertest.Run(t, 1, func(w *clustertest.World) {
			ctx, s := w.Context(), w.Session()
			clustertest.Must(lock.New(s, "b").Lock(ctx))
			clustertest.Must(lock.New(s, "a").Lock(ctx))
			clustertest.Must(election.New(s, "c").Campaign(ctx))

			var got []string
			for _, names := range []iter.Seq2[string, error]{lock.Names(ctx, s), election.Names(ctx, w.Client)} {
				for name, err := range names {
					got = append(got, clustertest.Must(name, err))
				}
			}
			if fmt.Sprint(got) != "[a b c]" {
				w.Errorf("the locks and elections are %q, want a, b and c", got)
			}
		})
	})
}
