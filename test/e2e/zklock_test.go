package e2e

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/internal/zk/zkclient"
	"github.com/coord-kv/coord/test/testenv"
)

const (
	holderTimeout = 6 * time.Second
	holderCount   = 8
)

// TestZooKeeperHolders: a member fails below the holders of locks. Each holder is disconnected before its lock is free for
// another client. The holders have begun one after the other, so the fault meets each at another moment between two keep-alives.
func TestZooKeeperHolders(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	for _, role := range []string{"leader", "follower"} {
		choose := func(c *cluster) *process {
			if role == "leader" {
				return c.leader()
			}
			return c.others(c.leader())[0]
		}
		t.Run("cut off "+role, func(t *testing.T) {
			t.Parallel()
			c := &cluster{t: t, prepare: withZooKeeperPort(t)}
			cut := c.startLinked()
			p := choose(c)
			holders := startHolders(t, p)
			cut.Store(p)
			checkHolders(t, holders, c.others(p)[0], nil)
		})
		t.Run("paused "+role, func(t *testing.T) {
			t.Parallel()
			c := (&cluster{t: t, prepare: withZooKeeperPort(t)}).startMembers(t, 3)
			p := choose(c)
			holders := startHolders(t, p)
			p.cmd.Process.Signal(syscall.SIGSTOP)
			checkHolders(t, holders, c.others(p)[0], p)
		})
	}
	t.Run("full disk", func(t *testing.T) {
		t.Parallel()
		c, volume := startOnSmallVolumes(t)
		p := c.others(c.leader())[0]
		rest := c.others(p)
		holders := startHolders(t, p)
		ballast := fmt.Sprintf("/proc/%d/root%s/ballast", p.cmd.Process.Pid, volume)
		if err := os.WriteFile(ballast, make([]byte, smallVolume), 0o600); !errors.Is(err, syscall.ENOSPC) {
			t.Fatalf("the disk isn't full: %v", err)
		}
		for range 20 { // more than the member has in reserve
			rest[0].must(t, "PUT", "/v1/nodes/large", strings.Repeat("x", 1<<20), nil)
		}
		checkHolders(t, holders, rest[0], nil)
	})
}

// holder has a lock, and relies on it as ZooKeeper's clients do: until its connection ends, or is silent for two thirds of the
// session's timeout.
type holder struct {
	path     string
	answered atomic.Pointer[time.Time] // when it sent the last request that was answered
	ended    atomic.Bool               // the member has closed the connection
}

// startHolders starts clients that send only pings, and others that read all the time, and so never send one.
func startHolders(t *testing.T, p *process) (holders []*holder) {
	p.must(t, "PUT", "/v1/nodes/held", "", nil)
	turn := time.NewTicker(holderTimeout / 3 / holderCount)
	defer turn.Stop()
	for attempt := 0; len(holders) < holderCount; attempt++ {
		<-turn.C
		h := &holder{path: fmt.Sprintf("/held/%d-lock", attempt)}
		h.answered.Store(new(time.Now()))
		conn := p.connectZK(t, zkclient.Session{Timeout: holderTimeout})
		if reply, _, err := conn.Call(jute.OpCreate, zkCreate(h.path, jute.Ephemeral)); err != nil {
			continue // the machine has stalled
		} else if reply.Code != jute.OK {
			t.Fatalf("create: code %d", reply.Code)
		}
		holders = append(holders, h)
		if len(holders)%4 == 0 {
			go h.repeat(conn, holderTimeout/3, jute.OpPing, nil)
		} else {
			go h.repeat(conn, 50*time.Millisecond, jute.OpExists, zkRead(h.path, false))
		}
	}
	return holders
}

func (h *holder) repeat(conn *zkclient.Conn, every time.Duration, o jute.Opcode, body []byte) {
	for range time.Tick(every) {
		sent := time.Now()
		if _, _, err := conn.Call(o, body); err != nil {
			h.ended.Store(!errors.Is(err, os.ErrDeadlineExceeded))
			return
		}
		h.answered.Store(&sent)
	}
}

// checkHolders waits until a healthy member shows each lock as free. If the test is slow, it sees that later, and the holders send
// less, so it can't fail by that. paused is nil unless the holders' member is.
func checkHolders(t *testing.T, holders []*holder, healthy, paused *process) {
	free := map[*holder]time.Time{}
	pollUntil(t, "the end of the holders' sessions", func() bool {
		_, text, _ := healthy.do(t.Context(), "GET", "/v1/nodes/held?children", "", nil)
		for _, h := range holders {
			if free[h].IsZero() && strings.Contains(text, `"children"`) && !strings.Contains(text, `"`+h.path[len("/held/"):]+`"`) {
				free[h] = time.Now()
			}
		}
		return len(free) == len(holders)
	})
	check := func(h *holder, reliesUntil time.Time) {
		if margin := free[h].Sub(reliesUntil); margin <= 0 {
			t.Errorf("the holder of %s relies on its lock for %s after another client can have it", h.path, -margin)
		} else {
			t.Logf("%s: margin %s", h.path, margin.Round(time.Millisecond))
		}
	}
	if paused != nil { // it closes nothing, so its clients leave by their own timeout
		for _, h := range holders {
			if !h.ended.Load() {
				check(h, h.answered.Load().Add(holderTimeout*2/3))
			}
		}
		paused.cmd.Process.Signal(syscall.SIGCONT)
	}
	for _, h := range holders {
		pollUntil(t, "the end of the connection of "+h.path, func() bool {
			return h.ended.Load() || (paused == nil && h.answered.Load().After(free[h]))
		})
		if paused == nil {
			check(h, *h.answered.Load())
		}
	}
}

// smallVolume leaves the healthy members ample room. Otherwise the leader would drop its log and send a snapshot, which frees the full
// member's disk before its holders' sessions end.
const smallVolume = 96 << 20

// startOnSmallVolumes starts three members, each of which sees a small file system of its own at the same path.
func startOnSmallVolumes(t *testing.T) (c *cluster, volume string) {
	volume = testenv.SocketDir(t)
	mount := []string{"unshare", "--user", "--map-root-user", "--mount", "sh", "-c",
		fmt.Sprintf(`mount -t tmpfs -o size=%d tmpfs "$0" && exec "$@"`, smallVolume), volume}
	if out, err := exec.Command(mount[0], append(mount[1:], "true")...).CombinedOutput(); err != nil {
		t.Skipf("the test needs to mount a file system: %v %s", err, out)
	}
	c = &cluster{t: t, env: steady, under: mount, prepare: func(p *process) {
		withZooKeeperPort(t)(p)
		p.flags = append(p.flags, "--data-dir", volume+"/data", "--segment-size", "1MiB", "--space-mark", "1MiB")
	}}
	return c.startMembers(t, 3), volume
}
