package lock_test

import (
	"sync"
	"testing"
	"testing/synctest"

	"github.com/coord-kv/coord/coord/coordtest"
)

// Of 100 workers, some almost surely begin at the same id.
func TestGuideWorkerIDs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := coordtest.Start(t, 1, coordtest.InMemory()).Client(t)

		var taken sync.Map
		var workers sync.WaitGroup
		for range 100 {
			session, err := client.Session(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			workers.Go(func() {
				id, _, err := takeWorkerID(t.Context(), session)
				if _, twice := taken.LoadOrStore(id, true); twice || err != nil {
					t.Errorf("takeWorkerID = %d, %v; want an id that no other worker has", id, err)
				}
			})
		}
		workers.Wait()
	})
}
