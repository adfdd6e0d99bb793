package replica

import (
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/watch"
)

// fullDisk takes no events.
type fullDisk struct {
	gatedDisk
	attempts atomic.Int32
}

func (d *fullDisk) StoreHistory(*watch.History) (bool, error) {
	d.attempts.Add(1)
	return false, nil
}

// TestArchiverTriesAgain: after the disk has refused events, the replica tries again, but only once in a tick.
func TestArchiverTriesAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := &fullDisk{}
		history := watch.New(watch.Limits{MemoryBytes: 8 << 10, ChunkBytes: 512}, struct{ watch.Archive }{}, 0, fsm.New().Zxid())
		r, stop, _ := startWithHistory(t, disk, history)
		defer stop()
		for i := 0; !history.Backlog(); i++ {
			if res := r.Do(t.Context(), create(fmt.Sprint("/", i))); res.Err != nil {
				t.Fatal(res.Err)
			}
		}
		synctest.Wait()
		before := disk.attempts.Load()
		time.Sleep(10 * DefaultTick)
		synctest.Wait()
		if n := disk.attempts.Load() - before; n < 5 || n > 11 {
			t.Errorf("StoreHistory was called %d times in 10 ticks, want about 10", n)
		}
	})
}
