package coord_test

import (
	"errors"
	"fmt"
	"sync"
	"testing"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/internal/clustertest"
)

// fill creates nodes below dir, enough for several pages.
func fill(w *clustertest.World, dir string) int {
	const transactions, each = 25, 100
	for i := range transactions {
		txn := w.Client.Txn()
		for j := range each {
			txn.Create(fmt.Sprintf("%s/%04d", dir, i*each+j), nil, coord.Parents())
		}
		clustertest.Must(txn.Commit(w.Context()))
	}
	return transactions * each
}

// TestSnapshot: the first and the last page are from one state, although transactions change both all the time.
func TestSnapshot(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		ctx := w.Context()
		if _, _, err := w.Client.Snapshot(ctx, "/big"); !errors.Is(err, coord.ErrNoNode) {
			w.Errorf("without the node: %v", err)
		}
		count := fill(w, "/big")
		var writer sync.WaitGroup
		defer writer.Wait()
		writer.Go(func() {
			for range 200 {
				clustertest.Must(w.Client.Txn().Set("/big", nil).Set(fmt.Sprintf("/big/%04d", count-1), nil).Commit(ctx))
			}
		})
		for range 5 {
			nodes, at, err := w.Client.Snapshot(ctx, "/big")
			if err != nil || len(nodes) != 1+count {
				w.Fatal(len(nodes), err)
			}
			if first, last := nodes[0].Stat, nodes[count].Stat; first.Version != last.Version || last.Mzxid > at {
				w.Errorf("at %d: the first node has %+v, the last one %+v", at, first, last)
			}
		}
	})
}
