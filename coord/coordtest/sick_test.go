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
	"github.com/coord-kv/coord/internal/base/vfs"
	"github.com/coord-kv/coord/test/testenv"
)

// A client with all endpoints and the default timeout keeps its lock at a sick member, and its write completes at another one.
// A member that is cut off or has a stalled disk still answers pings.
func TestLockOutlastsSickMember(t *testing.T) {
	testenv.Long(t)
	phases := []time.Duration{2900 * time.Millisecond, 100 * time.Millisecond} // from a keep-alive to the fault
	if testenv.Sample(t) {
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
	var stalled [3]atomic.Bool
	cluster := Start(t, 3, InMemory(), func(c *config) {
		c.disk = func(member int, under vfs.FS) vfs.FS {
			return vfs.Hooked(under, func(o vfs.Op) vfs.Fault {
				if o.Changes() && stalled[member].Load() {
					<-t.Context().Done()
				}
				return vfs.Fault{}
			})
		}
	})
	sick := (cluster.Leader() + role) % 3
	var anywhere atomic.Bool
	client := clientAt(t, cluster, sick, &anywhere)
	s, err := client.Session(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	held, err := lock.New(s, "x").Lock(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	anywhere.Store(true)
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

// clientAt returns a client with all endpoints that reaches only one member until anywhere is set.
func clientAt(t *testing.T, cluster *Cluster, member int, anywhere *atomic.Bool) *coord.Client {
	return cluster.Client(t, coord.WithDialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
		if !anywhere.Load() && !strings.HasSuffix(cluster.Endpoints()[member], addr) {
			return nil, net.ErrClosed
		}
		return cluster.Dialer()(ctx, network, addr)
	}))
}

// A quick disk pauses. The healthy majority goes on committing, for the clients of all members.
func TestDiskPause(t *testing.T) {
	testenv.Long(t)
	roles := []string{"leader", "follower"}
	for sick, sickRole := range roles {
		for at, clientRole := range roles {
			t.Run("disk of the "+sickRole+"/client at the "+clientRole, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { writeDuringDiskPause(t, sick, at) })
			})
		}
	}
}

// writeDuringDiskPause takes the two members by their distance from the leader.
func writeDuringDiskPause(t *testing.T, sick, at int) {
	const pause, limit = 2 * time.Second, 200 * time.Millisecond
	var until [3]atomic.Int64
	cluster := Start(t, 3, InMemory(), func(c *config) {
		c.disk = func(member int, under vfs.FS) vfs.FS {
			return vfs.Hooked(under, func(o vfs.Op) vfs.Fault {
				if o.Kind == vfs.OpSync {
					time.Sleep(time.Until(time.Unix(0, until[member].Load())))
				}
				return vfs.Fault{}
			})
		}
	})
	leader := cluster.Leader()
	client := clientAt(t, cluster, (leader+at)%3, new(atomic.Bool))
	// Which goroutine begins the write depends on the scheduler, so there are several pauses. They are too rare for a handover.
	for range 5 {
		time.Sleep(12*time.Second + 7*time.Millisecond)
		until[(leader+sick)%3].Store(time.Now().Add(pause).UnixNano())
		for range 5 {
			began := time.Now()
			_, err := client.Set(t.Context(), "/", nil)
			if took := time.Since(began); err != nil || took > limit {
				t.Errorf("Set during a pause of %v took %v and returned %v, want success within %v", pause, took, err, limit)
			}
		}
	}
	time.Sleep(pause)
	if now := cluster.Leader(); now != leader {
		t.Errorf("member %d leads after single pauses, want still member %d", now, leader)
	}
}

// A member that has just restarted can't open a session until it has found the leader, and a client greets one member at a time. So the
// member must not accept the WebSocket before. The client then reaches another one well within the 10 s of a command.
func TestSessionOpensDuringRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 4 * time.Second
		cluster := Start(t, 3, InMemory())
		restarted := (cluster.Leader() + 1) % 3
		client := cluster.Client(t, coord.WithDialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
			if !strings.HasSuffix(cluster.Endpoints()[restarted], addr) {
				time.Sleep(2 * time.Second) // so that the restarted member is the first to accept
			}
			return cluster.Dialer()(ctx, network, addr)
		}))
		cluster.Kill(restarted)
		cluster.Partition(restarted)
		cluster.members[restarted].start() // Restart would wait until it serves
		time.Sleep(100 * time.Millisecond)
		began := time.Now()
		_, err := client.Session(t.Context())
		if took := time.Since(began); err != nil || took > limit {
			t.Errorf("Session took %v and returned %v, want a session within %v", took, err, limit)
		}
	})
}
