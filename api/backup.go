package api

import (
	"context"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/base/memory"
	"github.com/coord-kv/coord/internal/base/wakeup"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/frontend/audit"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/op"
)

// oneBackupAtATime returns the function that sends backups. Each keeps an old state in memory.
func oneBackupAtATime() func(*call, *spec.None) error {
	var sending sync.Mutex
	return func(c *call, _ *spec.None) error {
		if !sending.TryLock() {
			return op.Errorf(op.Overloaded, "this member is sending another backup")
		}
		defer sending.Unlock()
		return c.sendBackup()
	}
}

// backupLevel returns the consistency of a backup. A member that can't write confirms no read, and its state may be old. It sends that state
// unless another member serves, because its memory may have the last copy of the data.
func (c *call) backupLevel() (op.Level, error) {
	st := c.s.backend.Status()
	if !slices.ContainsFunc(st.Conditions, isUnwritable) {
		return op.Linearizable, nil
	}
	if !slices.ContainsFunc(st.Members, func(m op.MemberStatus) bool { return !m.Self && !m.Learner }) {
		return op.Eventual, nil
	}
	ctx, cancel := context.WithTimeout(c.r.Context(), electionPatience)
	defer cancel()
	for ctx.Err() == nil {
		reported, _ := c.s.backend.Survey(ctx)
		for _, m := range st.Members {
			if conditions, responded := reported[m.ID]; responded && !slices.ContainsFunc(conditions, keepsFromServing) {
				return 0, op.Errorf(op.Starting, "this member can't write, and may lack the latest writes; %s serves, so take the backup there", m.Name)
			}
		}
		wakeup.Sleep(ctx, electionPatience/6)
	}
	return op.Eventual, nil
}

// electionPatience outlasts an election, in which no member serves.
const electionPatience = 3 * time.Second

func isUnwritable(c op.MemberCondition) bool { return c.Name == condition.DirectoryMoved.Name }

func keepsFromServing(c op.MemberCondition) bool {
	return c.Kind == condition.NotServing.ID || isUnwritable(c)
}

func (c *call) sendBackup() error {
	level, err := c.backupLevel()
	if err != nil {
		return err
	}
	v, err := c.viewFor(level)
	if err != nil {
		return err
	}
	defer c.hold(frontend.WholeState)()
	h := c.w.Header()
	h["Content-Type"], h["Content-Disposition"] = octets, attachment
	h.Set("Cache-Control", "no-store")
	c.replied = true
	if c.r.Method == http.MethodHead {
		return nil
	}
	// The record comes first, because a download that breaks off has revealed data too.
	c.s.guard.Record(&c.who, audit.Action{Op: "backup"}, &op.Result{Zxid: v.Zxid()})
	start := c.s.now()
	err = c.s.backend.WriteBackup(download{c}, v)
	c.waited = c.s.now().Sub(start)
	if err != nil {
		return op.Errorf(op.Timeout, "the client didn't receive the whole backup: %s", err)
	}
	return nil
}

// download writes a response of any length: WriteTimeout applies to each piece.
type download struct{ c *call }

func (d download) Write(p []byte) (int, error) {
	memory.Admit()
	if err := context.Cause(d.c.r.Context()); err != nil {
		return 0, err
	}
	if d.c.shed.Load() {
		return 0, errShed
	}
	d.c.allowWrite()
	return d.c.w.Write(p)
}
