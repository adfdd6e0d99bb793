package member

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/coord-kv/coord/internal/base/vfs"
	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
)

// newClusterOnDisk creates members with real directories, which write no checkpoint by themselves.
func newClusterOnDisk(t *testing.T, n int) *cluster {
	testenv.NeedLinux(t, "it deletes open files")
	dir := t.TempDir() // first, so that it is removed after the members have stopped
	c := newCluster(t, n)
	for _, x := range c.nodes {
		x.cfg.Dir = filepath.Join(dir, x.cfg.Name)
		x.cfg.Disk = storage.Options{SegmentBytes: 16 << 10}
		x.cfg.Replica.CheckpointBytes = 0
	}
	return c.start()
}

// put writes a value of this size, with as many attempts as necessary.
func (x *node) put(path string, bytes int) (z op.Zxid) {
	x.c.t.Helper()
	x.c.until(path+" is written", func() bool {
		r := x.Do(x.c.t.Context(), &op.Request{Op: &op.Create{Path: path, Replace: true, Data: make([]byte, bytes)}})
		z = r.Zxid
		return r.Err == nil
	})
	return z
}

// fillLog adds some files to the log, and waits until the running members have them.
func (x *node) fillLog(name string) {
	var z op.Zxid
	for i := range 6 {
		z = x.put(fmt.Sprint("/", name, i), 4<<10)
	}
	for _, y := range x.c.nodes {
		x.c.until("all have the log", func() bool { return y.Member == nil || y.Status().Zxid >= z })
	}
}

func (x *node) files(pattern string) []string {
	x.c.t.Helper()
	names, _ := filepath.Glob(filepath.Join(x.cfg.Dir, pattern))
	if len(names) == 0 {
		x.c.t.Fatalf("%s has no file %s", x.cfg.Name, pattern)
	}
	return names
}

func (x *node) repair() {
	x.c.t.Helper()
	x.c.until(x.cfg.Name+" has repaired its files", func() bool { return x.RepairFiles() == nil })
}

// Whatever file a member loses, it starts again after RepairFiles has returned nil. The cluster is idle meanwhile.
func TestRepairFiles(t *testing.T) {
	shorten := func(name string) error { return os.Truncate(name, 0) }
	first := func(names []string) []string { return names[:1] }
	last := func(names []string) []string { return names[len(names)-1:] }
	all := func(names []string) []string { return names }
	losses := []struct {
		pattern string
		which   func([]string) []string
		harm    func(string) error
	}{
		{"wal-*", first, os.Remove},
		{"checkpoint-*", all, os.Remove},
		{"wal-*", func(names []string) []string { return names[len(names)-2:][:1] }, shorten},
		{"wal-*", last, shorten},
		{"wal-*", all, os.Remove},
		{"checkpoint-*", all, shorten},
		{"watermark", all, os.Remove},
		{"watermark", all, shorten},
		{"manifest.db", all, os.Remove},
		{"manifest.db", all, os.Remove}, // after another number of commits
	}
	for _, role := range []string{"single", "follower"} {
		t.Run(role, func(t *testing.T) {
			if role == "follower" {
				testenv.Long(t)
			}
			t.Parallel()
			c := newClusterOnDisk(t, map[string]int{"single": 1, "follower": 3}[role])
			x := c.nodes[0]
			for _, y := range c.nodes {
				if y != c.leader() {
					x = y
				}
			}
			for i, loss := range losses {
				x.fillLog(fmt.Sprint(i, "-"))
				names := loss.which(x.files(loss.pattern))
				for _, name := range names {
					must(t, loss.harm(name))
				}
				x.repair()
				want := x.create(fmt.Sprint("/after-", i))
				x.halt()
				if err := errors.Join(storage.CheckDir(x.cfg.Dir), storage.CheckFiles(x.cfg.Dir)); err != nil {
					t.Fatalf("after the repair of %v, the checks of a stopped member find: %v", names, err)
				}
				x.start()
				c.until(fmt.Sprint("the member has its data after the loss of ", names), func() bool { s := x.Status(); return s.Ready && s.Zxid >= want })
			}
		})
	}
}

// A leader that can't read entries for another member goes on, and sends a snapshot after the repair.
func TestLostLogOfLeader(t *testing.T) {
	testenv.Long(t)
	c := newClusterOnDisk(t, 3)
	leader := c.leader()
	behind := c.nodes[0]
	if behind == leader {
		behind = c.nodes[1]
	}
	behind.halt()
	for i := range 3 { // more than the leader keeps in memory
		leader.put(fmt.Sprint("/", i), 600<<10)
	}
	want := leader.create("/last")
	names := leader.files("wal-*")
	for _, name := range names[:len(names)-1] {
		must(t, os.Remove(name))
	}
	leader.Member.files.mu.Lock() // the member would repair the files before they are checked
	if _, err := leader.store.Entries(2, 3); !errors.Is(err, storage.ErrLost) {
		t.Errorf("Entries of a deleted file returns %v, want ErrLost", err)
	}
	if err := storage.CheckFiles(leader.cfg.Dir); err == nil || !strings.Contains(err.Error(), "earlier log files are missing") {
		t.Errorf("CheckFiles returns %v, want that earlier log files are missing", err)
	}
	leader.Member.files.mu.Unlock()
	behind.start()
	c.until("the member has tried to catch up", func() bool { return leader.log.has("couldn't read entries") || behind.Status().Zxid >= want })
	leader.repair()
	c.until("the member has caught up", func() bool { return behind.Status().Zxid >= want })
}

// A directory without any of the member's open files isn't its own any more.
func TestEmptiedDirectoryIsLeftAlone(t *testing.T) {
	x := newClusterOnDisk(t, 1).nodes[0]
	x.create("/a")
	must(t, os.Rename(x.cfg.Dir, x.cfg.Dir+"-old"))
	must(t, os.Mkdir(x.cfg.Dir, 0o700))
	err := x.RepairFiles()
	if entries, _ := os.ReadDir(x.cfg.Dir); err == nil || len(entries) > 0 {
		t.Errorf("RepairFiles returns %v and creates %v, want an error and no file", err, entries)
	}
	must(t, os.Remove(x.cfg.Dir))
	must(t, os.Rename(x.cfg.Dir+"-old", x.cfg.Dir))
}

// A file system that has free bytes and no inodes is reported with its error.
func TestNoInodes(t *testing.T) {
	c := newCluster(t, 1)
	x := c.nodes[0]
	var full atomic.Bool
	x.cfg.Disk.FS = vfs.Hooked(x.cfg.Disk.FS, func(o vfs.Op) vfs.Fault {
		if o.Kind == vfs.OpCreate && full.Load() {
			return vfs.Fault{Err: syscall.ENOSPC}
		}
		return vfs.Fault{}
	})
	c.start()
	full.Store(true)
	go x.Do(t.Context(), &op.Request{Op: &op.Create{Path: "/a", Data: make([]byte, 32<<10)}})
	c.until("the member reports it", func() bool { return x.condition(condition.LowSpace) != "" })
	if cause := x.condition(condition.LowSpace); !strings.Contains(cause, "no space left on device") || !strings.Contains(cause, "inodes") {
		t.Errorf("the cause is %q, want the system's error and the inodes", cause)
	}
	full.Store(false)
	c.until("the condition ends", func() bool { return x.condition(condition.LowSpace) == "" })
}
