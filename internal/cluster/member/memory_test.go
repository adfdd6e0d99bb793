package member

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"weak"

	"github.com/coord-kv/coord/internal/cluster/replica"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
)

// beforeInstall calls a function before each installation of a snapshot.
type beforeInstall struct {
	replica.Disk
	call func(*replica.ReceivedSnapshot)
}

func (d beforeInstall) Install(in *replica.ReceivedSnapshot) error {
	d.call(in)
	return d.Disk.Install(in)
}

// leaveBehind returns a cluster whose third member is stopped, needs a snapshot to reach last, and has no memory for two states.
func leaveBehind(t *testing.T) (c *cluster, last op.Zxid) {
	c = newCluster(t, 3).start()
	n1, n3 := c.nodes[0], c.nodes[2]
	c.until("the value is stored", func() bool {
		return n1.Do(t.Context(), &op.Request{Op: &op.Create{Path: "/old", Data: make([]byte, 1000), Replace: true}}).Err == nil
	})
	checkpoint := func(dir string, members []*node) {
		goal := n1.Status().Applied + 3*replica.CheckpointEvery
		for i := 0; slices.ContainsFunc(members, func(x *node) bool { return x.Status().CheckpointIndex < goal }); i++ {
			last = n1.create(fmt.Sprint(dir, i))
		}
	}
	checkpoint("/a", c.nodes)
	n3.halt()
	checkpoint("/b", c.nodes[:2])
	n3.cfg.OldStateBytes = 1
	return c, last
}

// A member without memory for two states has freed its own before it loads a snapshot.
func TestCatchUpWithOneState(t *testing.T) {
	testenv.Long(t)
	c, last := leaveBehind(t)
	n3, installs := c.nodes[2], make(chan string, 10)
	n3.cfg.Intercept = func(o *replica.Options) {
		old := weak.Make(&o.Start.Machine.Read(&op.Get{Path: "/old"}, nil).Data[0])
		o.Disk = beforeInstall{o.Disk, func(in *replica.ReceivedSnapshot) {
			runtime.GC()
			installs <- fmt.Sprintf("loaded=%t old=%t", in.Machine != nil, old.Value() != nil)
		}}
	}
	n3.start()
	c.until("n3 has caught up", func() bool { return n3.Status().Ready && n3.Status().Zxid >= last })
	if len(installs) == 0 {
		t.Fatal("n3 came up by its log: the test shows nothing")
	}
	if got, want := <-installs, "loaded=false old=false"; got != want {
		t.Errorf("before the installation: %s, want %s", got, want)
	}
	v, _, err := n3.View(t.Context(), op.ReadOptions{Level: op.Linearizable})
	must(t, err)
	if got := len(v.Read(&op.Get{Path: "/old"}, nil).Data); got != 1000 {
		t.Errorf("the value has %d bytes after the snapshot, want 1000", got)
	}
}

// If that snapshot is damaged at the last moment, the member names the file, and catches up after another start.
func TestDamagedSnapshotWithOneState(t *testing.T) {
	testenv.Long(t)
	c, last := leaveBehind(t)
	n3 := c.nodes[2]
	n3.cfg.Intercept = func(o *replica.Options) {
		o.Disk = beforeInstall{o.Disk, func(in *replica.ReceivedSnapshot) {
			f, err := n3.cfg.Disk.FS.Open("/data/" + in.Content.(*received).info.File)
			if err == nil {
				err = errors.Join(f.Truncate(100), f.Close())
			}
			if err != nil {
				t.Error(err)
			}
		}}
	}
	n3.start()
	if err := <-n3.done; !errors.Is(err, ErrNoState) || !strings.Contains(err.Error(), "checkpoint-") {
		t.Errorf("Run returns %v, want ErrNoState with the file", err)
	}
	n3.cfg.Intercept = nil
	n3.start()
	c.until("n3 has caught up", func() bool { return n3.Status().Ready && n3.Status().Zxid >= last })
}
