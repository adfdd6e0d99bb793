package files

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/internal/base/vfs"
	"github.com/coord-kv/coord/internal/cluster/member"
	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/internal/frontend/metrics"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
	"github.com/coord-kv/coord/watch"
)

// prepared calls f with a cluster that is ready for the damage of a cell.
func prepared(t *testing.T, x cell, f func(t *testing.T, r *run)) {
	testenv.NeedLinux(t, "it deletes open files")
	root := scratch(t)
	synctest.Test(t, func(t *testing.T) { f(t, newRun(t, root, x)) })
}

// A leader sends a damaged snapshot once. It needs no quorum for the next one, which the only follower that is up needs in order to vote.
func TestDamagedSnapshotWithoutQuorum(t *testing.T) {
	prepared(t, cell{"checkpoint", "flipped", "idle", "leader"}, func(t *testing.T, r *run) {
		behind := r.follower()
		behind.halt()
		time.Sleep(3 * time.Second)
		r.write(100)
		time.Sleep(100 * time.Millisecond)
		r.strike()
		for _, m := range r.running() {
			if m != r.subject {
				m.halt()
			}
		}
		behind.start()
		began := time.Now()
		r.settle(behind)
		if n := r.logged("sending a snapshot"); n != 2 || time.Since(began) > 5*time.Second {
			t.Errorf("the leader has sent %d snapshots in %v; want 2, before it reads its files in the background", n, time.Since(began))
		}
	})
}

// A member that can't write refuses writes at once, answers reads, and tells the watchdog that it is alive.
func TestUnwritableMemberStaysUseful(t *testing.T) {
	prepared(t, cell{"directory", "read-only", "idle", "single"}, func(t *testing.T, r *run) {
		r.strike()
		r.expectRescue()
		if e, _ := errors.AsType[*op.Error](r.tryWrite()); e == nil || e.Code != op.Starting || e.Outcome != op.Refused {
			t.Errorf("a write returns %v, want a refusal", e)
		}
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		defer cancel()
		if !r.subject.Ping(ctx) {
			t.Error("Ping = false, so systemd would kill the member")
		}
		if cause := r.subject.has(condition.NextStart); cause != "" {
			t.Errorf("the member reports lost files, although they have every acknowledged write: %s", cause)
		}
		if reason := r.subject.Status().Reason; !strings.Contains(reason, "can't write") {
			t.Errorf("the member isn't ready because %q, want that it can't write", reason)
		}
		r.must(r.subject.HandOver(ctx))
		r.makeWritable()
		r.write(1)
		time.Sleep(10 * time.Second)
		for _, wrong := range []*condition.Kind{condition.SlowDisk, condition.NoCommit} {
			if r.logged(wrong.Problem) > 0 {
				t.Errorf("the member has logged %q", wrong.Problem)
			}
		}
	})
}

// A read-only directory is reported although nothing is written, and none of its files counts as lost.
func TestIdleReadOnlyMember(t *testing.T) {
	prepared(t, cell{"directory", "read-only", "idle", "single"}, func(t *testing.T, r *run) {
		r.strike()
		time.Sleep(time.Minute)
		if lost := r.subject.has(condition.NextStart); lost != "" || r.subject.has(condition.DirectoryMoved) == "" {
			t.Errorf("the conditions are %+v, want only that the member can't write", r.subject.Status().Conditions)
		}
		r.makeWritable()
		r.write(1)
	})
}

// A member that is stopped while its directory is elsewhere says where that is.
func TestStopAfterMove(t *testing.T) {
	prepared(t, cell{role: "single"}, func(t *testing.T, r *run) {
		m := r.subject
		r.must(os.Rename(m.dir, m.dir+"-moved"))
		err := m.halt()
		moved, ok := errors.AsType[*storage.MovedError](err)
		if !ok || !strings.HasSuffix(moved.To, "/n1-moved") {
			t.Fatalf("the stop returns %v, want the new place of the directory", err)
		}
		r.must(os.Rename(moved.To, m.dir))
		m.start()
		r.settle(m)
	})
}

// A file that is compressed while the member runs is replaced, and the result doesn't stop a start. If the member is down, the start says
// what to undo.
func TestCompressedFiles(t *testing.T) {
	testenv.Long(t)
	for _, kind := range []string{"old-log", "newest-log", "checkpoint", "manifest", "directory"} {
		t.Run(kind, func(t *testing.T) {
			prepared(t, cell{role: "single"}, func(t *testing.T, r *run) {
				m := r.subject
				compress := func(suffix string) {
					for _, name := range save(m.dir).pick(kind) {
						content, err := os.ReadFile(m.dir + "/" + name)
						if err == nil && !strings.HasSuffix(name, ".gz") { // not a file of the journal
							r.must(errors.Join(os.WriteFile(m.dir+"/"+name+suffix, content, 0o600), os.Remove(m.dir+"/"+name)))
						}
					}
				}
				compress(".gz")
				r.kind, r.damage = kind, "deleted"
				r.expectRecovery()
				r.must(storage.CheckDir(m.dir))
				r.killAll()
				m.start()
				r.settle(m)
				r.write(40)
				r.must(m.halt())
				compress(".1")
				if err := storage.CheckDir(m.dir); err == nil || !strings.Contains(err.Error(), "gunzip") {
					t.Errorf("CheckDir without the original = %v, want advice to decompress it", err)
				}
			})
		})
	}
}

// While files are lost and can't be replaced, the conditions say that data is only in memory.
func TestOnlyCopyIsReported(t *testing.T) {
	prepared(t, cell{"checkpoint", "deleted", "idle", "single"}, func(t *testing.T, r *run) {
		m := r.subject
		m.change(func() { m.readOnly = true })
		r.strike()
		time.Sleep(6 * time.Second)
		if m.has(condition.NextStart) == "" {
			t.Error("the member doesn't report its lost checkpoint")
		}
		r.makeWritable()
		r.expectRecovery()
	})
}

// A write that finds the log emptied isn't acknowledged before it is in another file.
func TestNoWriteIntoAShortLog(t *testing.T) {
	prepared(t, cell{"newest-log", "emptied", "idle", "single"}, func(t *testing.T, r *run) {
		file := r.subject.dir + "/" + save(r.subject.dir).pick(r.kind)[0]
		r.strike()
		r.write(1)
		if info, err := os.Stat(file); err == nil && info.Size() > 0 {
			t.Errorf("the member has written %d bytes to the emptied file", info.Size())
		}
	})
}

// Damaged history is dropped, whether a watch, the background or a start finds it. A watch from before it learns of the gap.
func TestDamagedHistory(t *testing.T) {
	testenv.Long(t)
	for _, finder := range []string{"watch", "background", "start"} {
		t.Run(finder, func(t *testing.T) {
			prepared(t, cell{role: "single"}, func(t *testing.T, r *run) {
				m, needle := r.subject, []byte("needle")
				r.must(r.do(&op.Create{Path: "/" + string(needle)}))
				if finder != "start" { // which reads only the chunks that fit into memory
					for i := range 40 {
						r.must(r.do(&op.Create{Path: "/" + strings.Repeat(fmt.Sprint(i, "-"), 700)}))
						time.Sleep(time.Millisecond)
					}
				}
				r.write(200)
				time.Sleep(time.Second)
				if finder == "start" {
					r.killAll()
				}
				content := save(m.dir)["manifest.db"]
				f, err := os.OpenFile(m.dir+"/manifest.db", os.O_WRONLY, 0)
				r.must(err)
				_, err = f.WriteAt(bytes.ReplaceAll(content, needle, []byte("noodle")), 0)
				r.must(errors.Join(err, f.Close()))
				switch finder {
				case "start":
					m.start()
					r.settle(m)
				case "background":
					time.Sleep(11 * time.Second)
					if m.Status().Oldest == 0 {
						t.Error("the history still claims to be complete")
					}
				}
				s, err := m.Watch(watch.Filter{Path: "/", Scope: watch.Subtree}, 0)
				if err == nil {
					ctx, cancel := context.WithTimeout(context.Background(), time.Second)
					defer cancel()
					for err == nil {
						_, _, err = s.Next(ctx)
					}
				}
				if !isGone(err) {
					t.Errorf("a watch from the beginning ends with %v, want history_gone", err)
				}
				r.expectRecovery()
			})
		})
	}
}

// repairCounter counts the repairs that a member reports for its metrics.
type repairCounter struct {
	member.Observer
	repairs atomic.Int64
}

func (c *repairCounter) FileRepaired() { c.repairs.Add(1) }

// A finished repair stays visible, because it may show a dying disk.
func TestRepairIsReported(t *testing.T) {
	for _, x := range []cell{
		{"checkpoint", "flipped", "idle", "single"}, {"old-log", "deleted", "idle", "single"}, {"newest-log", "deleted", "idle", "single"},
		{"manifest", "emptied", "idle", "single"}, {"directory", "failed-sync", "write", "single"},
	} {
		t.Run(x.String(), func(t *testing.T) {
			prepared(t, x, func(t *testing.T, r *run) {
				m, counter := r.subject, &repairCounter{Observer: metrics.New()}
				r.restart(m, func(c *member.Config) { c.Observe = counter })
				if cause := m.has(condition.FilesRepaired); cause != "" {
					t.Errorf("a healthy member reports a repair: %s", cause)
				}
				r.reachMoment()
				r.expectRecovery()
				if cause := m.has(condition.FilesRepaired); !strings.Contains(cause, m.dir) {
					t.Errorf("the cause of the condition is %q, want the file", cause)
				}
				if n := counter.repairs.Load(); n != 1 {
					t.Errorf("the member has counted %d repairs, want 1", n)
				}
			})
		})
	}
}

// restart stops a member, and starts it with another configuration.
func (c *cluster) restart(m *machine, adjust func(*member.Config)) {
	c.must(m.halt())
	c.adjust = adjust
	m.start()
	c.settle(m)
	synctest.Wait() // the member serves before all jobs of its start have finished
}

// After its first pass, a member reads its files once a day.
func TestIdleMemberReadsOnceADay(t *testing.T) {
	testenv.Long(t)
	prepared(t, cell{role: "single"}, func(t *testing.T, r *run) {
		m := r.subject
		r.restart(m, func(c *member.Config) { c.VerifyInterval, c.Replica.Tick = 0, 10*time.Second })
		var read atomic.Bool
		for _, x := range []struct {
			wait time.Duration
			want bool
		}{{time.Minute, true}, {time.Hour, false}} {
			read.Store(false)
			m.change(func() { m.trap = &trap{vfs.OpRead, "checkpoint-*.ckp", func() { read.Store(true) }} })
			time.Sleep(x.wait)
			if read.Load() != x.want {
				t.Errorf("within a further %v, the member has read its checkpoint: %v, want %v", x.wait, read.Load(), x.want)
			}
		}
	})
}

// After a wrong chown, the open files still work. The others aren't damaged, so nothing replaces them.
func TestDeniedPermissionIsNoDamage(t *testing.T) {
	prepared(t, cell{role: "single"}, func(t *testing.T, r *run) {
		m := r.subject
		m.change(func() { m.denied = []vfs.Kind{vfs.OpOpen, vfs.OpCreate, vfs.OpRename, vfs.OpRemove} })
		time.Sleep(30 * time.Second)
		r.must(r.do(&op.Create{Path: "/fits-into-the-open-file"}))
		if cause := m.has(condition.NextStart) + m.has(condition.DirectoryMoved); cause != "" {
			t.Errorf("the member reports: %s", cause)
		}
		m.change(func() { m.denied = nil })
		r.expectRecovery()
		if cause := m.has(condition.FilesRepaired); cause != "" {
			t.Errorf("the member has repaired an intact file: %s", cause)
		}
	})
}
