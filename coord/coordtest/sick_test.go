package coordtest

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/lock"
	"github.com/coord-kv/coord/internal/cluster/vfs"
)

// A client with all endpoints and the default timeout keeps its lock at a sick member, and its write completes at another one.
// A member that is cut off or has a stalled disk still answers pings.
func TestLockOutlastsSickMember(t *testing.T) {
	phases := []time.Duration{2900 * time.Millisecond, 100 * time.Millisecond} // from a keep-alive to the fault
	if testing.Short() {
		phases = phases[:1]
	}
	for _, fault := range []string{"stalled disk", "cut off", "frozen"} {
		for role, name := range []string{"leader", "follower"} {
			for _, write := range []int{0, 100, 256 << 10} {
				for _, after := range phases {
					t.Run(fmt.Sprint(fault, "/", name, "/", write, "/", after), func(t *testing.T) {
						synctest.Test(t, func(t *testing.T) { holdAtSickMember(t, fault, role, write, after) })
					})
				}
			}
		}
	}
}

func holdAtSickMember(t *testing.T, fault string, role, write int, after time.Duration) {
	var slow, stalled [3]atomic.Bool
	cluster := Start(t, 3, InMemory(), func(c *config) {
		c.disk = func(member int, under vfs.FS) vfs.FS {
			return vfs.Hooked(under, func(o vfs.Op) vfs.Fault {
				switch {
				case !o.Changes():
				case stalled[member].Load():
					<-t.Context().Done()
				case slow[member].Load():
					time.Sleep(50 * time.Millisecond)
				}
				return vfs.Fault{}
			})
		}
	})
	sick := (cluster.Leader() + role) % 3
	var anywhere atomic.Bool
	client := cluster.Client(t, coord.WithDialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
		if !anywhere.Load() && !strings.HasSuffix(cluster.Endpoints()[sick], addr) {
			return nil, net.ErrClosed
		}
		return cluster.Dialer()(ctx, network, addr)
	}))
	s, err := client.Session(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	held, err := lock.New(s, "x").Lock(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	anywhere.Store(true)
	// The reader of a stream writes to a quick disk itself. If that write stalls, the next stream waits for a mutex, which stops
	// virtual time. So the disk becomes slow first.
	slow[sick].Store(fault == "stalled disk")
	for next := time.Now().Add(3*time.Second + after); time.Now().Before(next); time.Sleep(100 * time.Millisecond) {
		go client.Set(t.Context(), "/", nil)
	}
	switch fault {
	case "stalled disk":
		stalled[sick].Store(true)
	case "cut off":
		cluster.Partition(sick)
	case "frozen":
		cluster.Pause(sick)
	}
	end := time.After(20 * time.Second)
	if write > 0 {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		if _, err := s.Create(ctx, "/n", make([]byte, write)); err != nil {
			t.Errorf("the write: %v", err)
		}
	}
	<-end
	if err := held.Unlock(t.Context()); err != nil {
		t.Errorf("the lock: %v", err)
	}
}
