package files

import (
	"context"
	"errors"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/coord-kv/coord/internal/base/vfs"
	"github.com/coord-kv/coord/internal/cluster/maystop"
	"github.com/coord-kv/coord/internal/health"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
)

// A start would refuse a read-only directory, after which a supervisor gives up. So the members
// stay, and go on when they can write again.
func TestUnwritableMemberStays(t *testing.T) {
	testenv.Long(t)
	x := cell{"directory", "read-only", "write", "all"}
	prepared(t, x, func(_ *testing.T, r *run) { r.play() })
}

// The first error doesn't always show that a start would refuse the directory: a file system may
// become read-only because of that error.
func TestProtectedMemberStays(t *testing.T) {
	testenv.Long(t)
	for name, protect := range map[string]func(*machine){
		"read-only": func(m *machine) { m.readOnly = true },
		"denied":    func(m *machine) { m.denied = []vfs.Kind{vfs.OpCreate, vfs.OpOpen} },
	} {
		t.Run(name, func(t *testing.T) {
			prepared(t, cell{role: "follower"}, func(t *testing.T, r *run) {
				m := r.subject
				m.change(func() {
					m.logFails = syscall.EIO
					m.trap = &trap{vfs.OpOpen, "watermark", func() { m.change(func() { protect(m) }) }}
				})
				r.write(1)
				time.Sleep(7 * time.Second)
				r.expectOutOfTheWay(m)
				if v := m.MayStop(health.StopRequest{PreStop: true}); !v.MayStop || v.Outage {
					t.Errorf("the verdict for a hook is %+v, want a yes: the others have all data", v)
				}

				m.change(func() {
					m.logFails, m.readOnly = 0, false
					m.denied = nil
				})
				r.settle(m)
			})
		})
	}
}

// The repair of the open files succeeds again and again, but no write does. The member exits, and
// its files have every acknowledged write.
func TestMemberExitsAfterRelapse(t *testing.T) {
	prepared(t, cell{role: "follower"}, func(_ *testing.T, r *run) {
		m := r.subject
		m.mayExit = true
		m.change(func() { m.logFails = syscall.EIO })
		r.expectExit()

		m.change(func() { m.logFails = 0 })
		m.start()
		r.settle(m)
	})
}

// A file system that copies on write can lack the space to overwrite a block. A restart wouldn't help.
func TestFullMemberStays(t *testing.T) {
	prepared(t, cell{role: "follower"}, func(_ *testing.T, r *run) {
		m := r.subject
		m.change(func() { m.logFails = syscall.ENOSPC })
		r.write(3)
		time.Sleep(5 * time.Second)
		m.change(func() { m.logFails = 0 })
		r.settle(m)
	})
}

// A member that can't write stays up if it lacks a file. It is out of the way meanwhile, and goes on when its disk works again.
func TestSuspendedMember(t *testing.T) {
	testenv.Long(t)
	for _, x := range []cell{
		{"checkpoint", "deleted", "idle", "leader"}, {"checkpoint", "deleted", "write", "follower"},
		{"manifest", "deleted", "idle", "follower"}, {"watermark", "emptied", "write", "leader"},
	} {
		t.Run(x.String(), func(t *testing.T) {
			prepared(t, x, func(t *testing.T, r *run) {
				m := r.subject
				m.change(func() { m.readOnly = true })
				r.strike()
				if x.moment == "write" {
					r.write(1)
				}
				time.Sleep(7 * time.Second)
				r.expectOutOfTheWay(m)

				other := r.follower()
				if other == m {
					other = r.leader()
				}
				if v := other.MayStop(health.StopRequest{}); v.MayStop {
					t.Errorf("%s may stop beside a member that can't write: %s", other.name, v.Reason)
				}
				other.halt()
				other.start()
				r.settle(other)
				time.Sleep(3 * time.Second)
				ctx, cancel := context.WithTimeout(context.Background(), time.Second)
				defer cancel()
				if reported, _ := m.Survey(ctx); len(reported) != 2 {
					t.Errorf("%d members have sent their conditions, want 2", len(reported))
				}
				if v := m.MayStop(health.StopRequest{}); v.Cause != string(maystop.LostFiles) {
					t.Errorf("the verdict for an operator is %+v, want a no because of lost files", v)
				}
				if v := m.MayStop(health.StopRequest{PreStop: true}); !v.MayStop || v.Outage {
					t.Errorf("the verdict for a hook is %+v, want a yes, because the others have all data", v)
				}
				r.makeWritable()
				r.expectRecovery()
			})
		})
	}
}

// expectOutOfTheWay checks that a member refuses its clients without letting them wait, and that the others count it as down.
func (r *run) expectOutOfTheWay(m *machine) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	began := time.Now()
	_, _, read := m.View(ctx, op.ReadOptions{Level: op.Linearizable})
	_, keepAlive := m.KeepAlive(ctx, 1)
	write := m.Do(ctx, &op.Request{Op: &op.Create{Path: "/refused"}}).Err
	stale, _ := m.Stale()
	for _, err := range []error{read, keepAlive, write, stale} {
		if e, _ := errors.AsType[*op.Error](err); e == nil || !strings.Contains(e.Detail, "can't write") || time.Since(began) > 0 {
			r.t.Errorf("after %v, %s answers %v; want that it can't write, at once", time.Since(began), m.name, err)
		}
	}
	self := m.Status()
	for _, x := range r.leader().Status().Members {
		if x.ID == self.Member && (x.Up || self.Ready) {
			r.t.Errorf("the leader counts %s as up, or it is ready", m.name)
		}
	}
}

// mv between two volumes copies the directory, and deletes it. Either directory must have every acknowledged write.
func TestMoveToAnotherVolume(t *testing.T) {
	testenv.Long(t)
	for _, role := range []string{"single", "all"} {
		t.Run(role, func(t *testing.T) {
			prepared(t, cell{"directory", "deleted", "write", role}, func(t *testing.T, r *run) {
				for _, m := range r.machines {
					r.must(save(m.dir).restore(m.dir + "-copy"))
				}
				r.strike()
				r.expectSaved()
				if v := r.subject.MayStop(health.StopRequest{}); !v.MayStop {
					t.Errorf("the member may not stop, although only a restart helps: %s", v.Reason)
				}
				r.stopAll()
				for _, m := range r.machines {
					r.must(errors.Join(os.RemoveAll(m.dir), os.Rename(m.dir+"-copy", m.dir)))
				}
				r.startAll()
				r.settle(r.machines...)
			})
		})
	}
}

// The user of a package can't create its directory. The condition has the command, after which the member saves its state.
func TestDeletedDirectoryCantBeCreated(t *testing.T) {
	prepared(t, cell{"directory", "deleted", "write", "single"}, func(t *testing.T, r *run) {
		m := r.subject
		m.change(func() { m.denied = []vfs.Kind{vfs.OpMkdir} })
		r.strike()
		r.expectRescue()
		if cause := m.has(condition.DirectoryMoved); !strings.Contains(cause, "install -d") {
			t.Errorf("the cause is %q, want the command that creates the directory", cause)
		}
		m.change(func() { m.denied = nil })
		r.expectSaved()
		r.killAll()
		m.start()
		r.settle(m)
	})
}

// The directory is moved away in the middle of a repair, which must not take that for the loss of single files.
func TestMoveDuringRepair(t *testing.T) {
	prepared(t, cell{role: "single"}, func(t *testing.T, r *run) {
		m := r.subject
		move := func() { r.must(errors.Join(os.Rename(m.dir, m.dir+"-moved"), os.Mkdir(m.dir, 0o700))) }
		m.change(func() { m.trap = &trap{vfs.OpOpen, "watermark", move} })
		err := m.RepairFiles()
		if files := save(m.dir); err == nil || len(files) > 0 {
			t.Errorf("RepairFiles returns %v, and creates %d files; want an error and no file", err, len(files))
		}
		r.must(errors.Join(os.Remove(m.dir), os.Rename(m.dir+"-moved", m.dir)))
		r.expectRecovery()
	})
}
