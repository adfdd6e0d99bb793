package member

import (
	"sync/atomic"
	"time"

	"github.com/coord-kv/coord/internal/cluster/storage"
)

// usagePatience is how long a status waits for the figures of the disk.
const usagePatience = 500 * time.Millisecond

// diskUsage reads the sizes of the data directory for the status. That can hang with the disk, or wait for a commit of the manifest
// that does. The status then has the previous figures, and only one goroutine stays behind.
type diskUsage struct {
	reading atomic.Bool
	last    atomic.Pointer[diskFigures]
}

type diskFigures struct {
	storage.Stats
	free int64 // bytes; 0 if unknown
}

func (u *diskUsage) get(s *storage.Store) diskFigures {
	if u.reading.CompareAndSwap(false, true) {
		done := make(chan struct{})
		go func() {
			defer close(done)
			defer u.reading.Store(false)
			u.read(s)
		}()
		select {
		case <-done:
		case <-time.After(usagePatience):
		}
	}
	return *u.last.Load()
}

// read must have been called once before get.
func (u *diskUsage) read(s *storage.Store) {
	free, _ := s.Free() // the log reports a disk that fails
	u.last.Store(&diskFigures{s.Stats(), free})
}
