package files

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coord-kv/coord/internal/base/vfs"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
)

var all = flag.Bool("all", false, "play every cell of the table, instead of a sample")

// The dimensions of the table.
var (
	kinds   = []string{"old-log", "newest-log", "watermark", "checkpoint", "unfinished", "manifest", "journal", "reserve", "lock", "directory"}
	damages = []string{"deleted", "emptied", "short", "flipped", "unreadable", "older", "failed-sync", "read-only"}
	moments = []string{"idle", "write", "checkpoint", "catch-up", "sending", "receiving", "backup", "history", "stop"}
	roles   = []string{"single", "leader", "follower", "all"}
)

type cell struct{ kind, damage, moment, role string }

func (x cell) String() string { return strings.Join([]string{x.kind, x.damage, x.moment, x.role}, "/") }

func (x cell) possible() bool {
	switch {
	case x.damage == "failed-sync", x.damage == "read-only":
		if x.kind != "directory" {
			return false
		}
	case x.kind == "lock" && x.damage != "deleted": // it has no content
		return false
	case x.kind == "reserve" && x.damage != "deleted" && x.damage != "emptied": // nothing reads it
		return false
	case x.kind == "manifest" && x.damage == "unreadable": // in a mapped file, that is a memory fault, as in a short one
		return false
	}
	switch x.moment {
	case "catch-up", "sending":
		return x.kind != "unfinished" && (x.role == "leader" || x.role == "all")
	case "receiving":
		return x.role == "follower" || x.role == "all"
	}
	return x.kind != "unfinished" || x.moment == "checkpoint"
}

// staysBroken reports whether the cell is an exception of the manual: a member leaves alone a directory that isn't its own.
func (x cell) staysBroken() bool { return x.kind == "directory" && x.damage == "older" }

// losesDirectory reports whether a member loses all its files at once. It then needs a restart.
func (x cell) losesDirectory() bool {
	return x.kind == "directory" && (x.damage == "deleted" || x.damage == "emptied")
}

func cells() (table []cell) {
	for _, kind := range kinds {
		for _, damage := range damages {
			for _, moment := range moments {
				for _, role := range roles {
					table = append(table, cell{kind, damage, moment, role})
				}
			}
		}
	}
	return slices.DeleteFunc(table, func(x cell) bool { return !x.possible() })
}

func TestTable(t *testing.T) {
	oneIn := uint32(20)
	if testenv.Sample(t) {
		oneIn = 640
	}
	for _, x := range cells() {
		if *all || crc32.ChecksumIEEE([]byte(x.String()))%oneIn == 0 {
			t.Run(x.String(), func(t *testing.T) { prepared(t, x, func(_ *testing.T, r *run) { r.play() }) })
		}
	}
}

// run is a cell that is being played.
type run struct {
	cell
	*cluster
	subject *machine // whose work the moment is about
	victims []*machine
	copies  map[*machine][]contents // oldest first
	struck  atomic.Bool
}

func newRun(t *testing.T, root string, x cell) *run {
	size := 3
	if x.role == "single" {
		size = 1
	}
	r := &run{cell: x, cluster: newCluster(t, root, size, volume{}), copies: map[*machine][]contents{}}
	r.prepare()
	return r
}

func (r *run) play() {
	r.reachMoment()
	if r.staysBroken() {
		r.expectRescue()
		return
	}
	if r.moment == "stop" {
		r.stopAll()
	} else {
		r.expectRecovery()
		r.killAll()
	}
	r.makeWritable()
	r.startAll()
	r.settle(r.machines...)
	for _, m := range r.machines {
		m.watchAll(func() {})
	}
	r.write(1)
}

// prepare gives the members a second checkpoint, several log files after it, and older copies of all files.
func (r *run) prepare() {
	for _, values := range []int{70, 95, 3} {
		r.write(values)
		time.Sleep(300 * time.Millisecond) // an idle member syncs its watermark
		for _, m := range r.machines {
			if values > 3 {
				r.copies[m] = append(r.copies[m], save(m.dir))
			}
		}
	}
	r.subject = r.leader()
	if r.role == "follower" || r.moment == "receiving" {
		r.subject = r.follower()
	}
	r.victims = []*machine{r.subject}
	if r.role == "all" {
		r.victims = r.machines
	}
}

func (r *run) follower() *machine {
	leader := r.leader()
	return r.machines[slices.IndexFunc(r.machines, func(m *machine) bool { return m != leader })]
}

// reachMoment brings about the moment, and does the damage in it.
func (r *run) reachMoment() {
	setTrap := func(kind vfs.Kind, pattern string) {
		r.subject.change(func() { r.subject.trap = &trap{kind, pattern, r.strike} })
	}
	// The trap is set last, because members also read their files in the background.
	fallBehind := func(m *machine, values int, kind vfs.Kind, pattern string) {
		m.halt()
		time.Sleep(3 * time.Second) // the leader keeps its log for a member that seems to be up
		r.write(values)
		m.start()
		setTrap(kind, pattern)
	}
	switch r.moment {
	case "idle", "stop":
		r.strike()
	case "write":
		setTrap(vfs.OpWrite, "wal-*.log")
		r.tryWrite()
	case "checkpoint":
		setTrap(vfs.OpSync, "checkpoint-*.tmp")
		for i := 0; i < 100 && !r.struck.Load(); i++ {
			r.tryWrite()
			time.Sleep(time.Millisecond)
		}
	case "catch-up":
		fallBehind(r.follower(), 18, vfs.OpOpen, "wal-*.log")
	case "sending":
		fallBehind(r.follower(), 100, vfs.OpRead, "checkpoint-*.ckp")
	case "receiving":
		fallBehind(r.subject, 100, vfs.OpSync, "incoming.*")
	case "backup":
		v, _, err := r.subject.View(context.Background(), op.ReadOptions{Level: op.Linearizable})
		r.must(err)
		r.must(r.subject.WriteBackup(striking{r}, v))
	case "history":
		r.subject.watchAll(r.strike)
	}
	r.until("the moment has come", func() error {
		if !r.struck.Load() {
			return errors.New("no operation has sprung the trap")
		}
		return nil
	})
}

// striking is a writer that does the damage.
type striking struct{ *run }

func (s striking) Write(p []byte) (int, error) {
	s.strike()
	return io.Discard.Write(p)
}

// strike does the damage, once. Any goroutine may call it.
func (r *run) strike() {
	if r.struck.Swap(true) {
		return
	}
	fmt.Fprintln(r.cluster, "THE DAMAGE IS DONE")
	for _, m := range r.victims {
		if err := r.hurt(m); err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrExist) { // the members go on meanwhile
			r.t.Errorf("couldn't damage the files of %s: %v", m.name, err)
		}
	}
}

func (r *run) hurt(m *machine) (err error) {
	switch {
	case r.damage == "read-only":
		m.change(func() { m.readOnly = true })
	case r.damage == "failed-sync":
		m.change(func() { m.failSync = true })
	case r.kind == "directory" && r.damage == "deleted":
		return os.RemoveAll(m.dir)
	case r.kind == "directory" && r.damage == "older":
		return errors.Join(r.copies[m][0].restore(m.dir+"-new"), os.Rename(m.dir, m.dir+"-old"), os.Rename(m.dir+"-new", m.dir))
	default:
		now := save(m.dir)
		for _, name := range now.pick(r.kind) {
			err = errors.Join(err, r.hurtFile(m, name, now[name]))
		}
	}
	return err
}

// pick returns the files of a kind.
func (c contents) pick(kind string) []string {
	pattern := map[string]string{
		"old-log": "wal-*.log", "newest-log": "wal-*.log", "watermark": "watermark", "checkpoint": "*.ckp", "unfinished": "*.ckp.tmp",
		"manifest": "manifest.db", "journal": "[0i]*-*", "reserve": "reserve", "lock": "LOCK", "directory": "*",
	}[kind]
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(c)), func(name string) bool { return !matches(pattern, name) })
	switch kind {
	case "old-log":
		return names[max(0, len(names)-2):][:1]
	case "newest-log":
		return names[len(names)-1:]
	}
	return names
}

func (r *run) hurtFile(m *machine, name string, content []byte) error {
	file := filepath.Join(m.dir, name)
	used := bytes.TrimRight(content, "\x00")
	switch {
	case r.damage == "deleted", r.damage == "emptied" && r.kind == "directory":
		return os.Remove(file)
	case r.damage == "emptied":
		return os.Truncate(file, 0)
	case r.damage == "short":
		return os.Truncate(file, int64(len(used)/2))
	case r.damage == "unreadable":
		m.change(func() { m.unreadable[file] = true })
		return nil
	case r.damage == "older":
		return os.WriteFile(file, r.older(m, name, content), 0o600)
	case len(used) == 0:
		return nil
	}
	at := len(used) / 2
	if name == "watermark" {
		at = len(used) - 1
	}
	f, err := os.OpenFile(file, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = f.WriteAt([]byte{content[at] ^ 4}, int64(at))
	return err
}

// older returns an earlier content of a file, or else that of an earlier file of its kind.
func (r *run) older(m *machine, name string, now []byte) []byte {
	for _, c := range slices.Backward(r.copies[m]) {
		if old := c[name]; old != nil && !bytes.Equal(old, now) {
			return old
		}
	}
	first := r.copies[m][0]
	return first[first.pick(strings.Replace(r.kind, "unfinished", "checkpoint", 1))[0]]
}

func (r *run) makeWritable() {
	for _, m := range r.victims {
		m.change(func() { m.readOnly, m.failSync = false, false })
	}
}

// expectRecovery checks that the members go on, and repair their files by themselves.
func (r *run) expectRecovery() {
	switch {
	case r.losesDirectory():
		r.expectSaved()
		return
	case r.damage == "read-only":
		r.expectRescue()
		r.makeWritable()
	}
	if r.moment != "idle" {
		r.write(2)
	}
	time.Sleep(20 * time.Second) // the members read all their files
	r.write(1)
	r.settle(r.machines...)
	for _, m := range r.machines {
		r.until(m.name+" has repaired its files", func() error {
			if cause := m.has(condition.NextStart) + m.has(condition.DirectoryMoved); cause != "" {
				return errors.New(cause)
			}
			return nil
		})
	}
}

// expectExit waits until the victims have ended by themselves. The others must go on.
func (r *run) expectExit() {
	r.until("the members with a failed disk have ended", func() error {
		if r.moment != "idle" {
			r.tryWrite()
		}
		if slices.ContainsFunc(r.victims, func(m *machine) bool { return m.Member != nil }) {
			return errors.New("one still runs")
		}
		return nil
	})
	if len(r.running()) > 0 {
		r.write(1)
	}
}

// expectSaved checks members that have lost their whole directory. They write their state there again, and acknowledge nothing.
func (r *run) expectSaved() {
	for _, m := range r.victims {
		r.until(m.name+" has saved its state", func() error {
			if r.moment != "idle" && r.tryWrite() == nil && len(r.victims) == len(r.machines) {
				r.t.Fatal("a write has succeeded, although the next start may get a copy of the directory")
			}
			if m.has(condition.DirectoryDeleted) == "" || m.has(condition.NextStart) != "" || m.Status().Ready {
				return fmt.Errorf("its conditions are %+v", m.Status().Conditions)
			}
			return nil
		})
	}
	if len(r.victims) < len(r.machines) {
		r.write(1)
	}
}

// expectRescue checks members that can't write. They stay up and say so, and the memory of some member has all acknowledged writes.
func (r *run) expectRescue() {
	r.tryWrite() // it may have been on its way
	for range 6 {
		if err := r.tryWrite(); err == nil && len(r.victims) == len(r.machines) {
			r.t.Fatal("a write has succeeded, although no member can store it")
		}
		time.Sleep(2 * time.Second)
	}
	r.until("a member reports that it can't write", func() error {
		if !slices.ContainsFunc(r.victims, func(m *machine) bool { return m.has(condition.DirectoryMoved) != "" }) {
			return errors.New("none has the condition")
		}
		return nil
	})
	level := op.Linearizable
	if r.role == "all" {
		level = op.Eventual // no majority confirms a read
	}
	r.until("a member has all writes", func() (err error) {
		for _, m := range r.machines {
			if err = m.hasAll(level); err == nil {
				break
			}
		}
		return err
	})
}
