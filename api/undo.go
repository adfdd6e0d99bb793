package api

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/coord-kv/coord/api/problem"
	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/base/wakeup"
	"github.com/coord-kv/coord/internal/frontend/access"
	"github.com/coord-kv/coord/internal/frontend/audit"
	"github.com/coord-kv/coord/internal/history/undo"
	"github.com/coord-kv/coord/internal/history/versions"
	"github.com/coord-kv/coord/op"
)

// withUndo calls use with the undo that a request describes.
func (c *call) withUndo(in *spec.Undo, use func(*undo.Undo, *spec.UndoStart) error) error {
	ctx := c.r.Context()
	v, err := c.viewFor(op.Linearizable)
	if err != nil {
		return err
	}
	return c.withPast(v, func(r *versions.Reader) error {
		tree, err := c.oldTree(r, in.Path, in.Deleted, in.To)
		if err != nil {
			return err
		}
		if in.Compared != 0 {
			err = tree.EndAt(ctx, in.Compared)
		}
		if err == nil {
			err = tree.WithHighestNumbers(ctx)
		}
		if err == nil {
			err = r.Charge(pageMemory)
		}
		start := &spec.UndoStart{Zxid: tree.Zxid, Compared: tree.UpTo()}
		if err == nil && in.To != "" {
			_, err = tree.Node(ctx)
			_, exists := v.Usage(in.Path)
			start.Missing = exists && errors.Is(err, &op.Error{Code: op.NoNode})
		}
		if err != nil && !start.Missing {
			return err
		}
		x := c.newConn(0)
		defer x.close()
		u := &undo.Undo{
			Tree: tree, Conn: pacedConn{x}, Auth: c.who.Auth, Force: in.Force, Compared: in.Compared, Free: -1,
			View: c.viewForUndo, Now: func() op.Time { return op.Time(c.s.now().UnixMilli()) },
		}
		if status := c.s.backend.Status(); status.MemoryLimit > 0 {
			u.Free = max(0, status.MemoryLimit-status.MemoryUsed)
		}
		return use(u, start)
	})
}

func (c *call) viewForUndo() (*fsm.View, error) {
	if c.s.frontend.IsDraining() {
		return nil, op.Errorf(op.Draining, "this member is stopping; continue on another one")
	}
	return c.viewFor(op.Linearizable)
}

// pacedConn keeps the writes of an undo within the rate of the caller's account. It waits, because no client could retry them.
type pacedConn struct{ *conn }

func (x pacedConn) Do(ctx context.Context, o op.Op) (*op.Result, error) {
	c := x.c
	for x.wrote != 0 && c.s.guard.Throttle(&c.who) != nil { // the request itself has paid for the first
		if err := wakeup.Sleep(ctx, 100*time.Millisecond); err != nil {
			return nil, err
		}
	}
	c.charge(access.Writes(o))
	return x.conn.Do(ctx, o)
}

// continueWithin is how long the journal stays stretched after an undo has stopped half way.
const continueWithin = time.Hour

// applyUndo keeps the undo's own writes from pushing the rest of its nodes out of the journal.
func (c *call) applyUndo(u *undo.Undo, progress func(done, all int)) (report *undo.Report, err error) {
	if j := c.s.backend.Journal(); j != nil {
		end := j.Stretch()
		defer func() {
			if err != nil && report.Steps > 0 {
				time.AfterFunc(continueWithin, end)
			} else {
				end()
			}
		}()
	}
	return u.Apply(c.r.Context(), progress)
}

func (c *call) undo(in *spec.Undo) error {
	c.refuseFence("can't guard an undo")
	c.refuseKey("can't guard an undo, whose repetition also takes back newer changes; to keep those, send compared from the first line of a dry run")
	if err := c.q.Done(); err != nil {
		return err
	}

	statusBy := time.Now().Add(undoStatusWithin)
	return c.withUndo(in, func(u *undo.Undo, start *spec.UndoStart) error {
		began := c.s.now()
		defer func() { c.waited = c.s.now().Sub(began) }()
		out := c.newUndoStream(start, in.DryRun, statusBy)
		var report *undo.Report
		var err error
		if in.DryRun {
			report, err = u.Plan(c.r.Context(), out.changes)
		} else {
			report, err = c.applyUndo(u, out.progress)
			c.recordUndo(in, report, err)
			if err != nil && report.Steps == 0 && out.withdraw() {
				c.replied = false
				return undoProblem(err)
			}
		}
		c.failedInStream(err)
		return out.end(c.undoEnd(report, err))
	})
}

// recordUndo records what an undo has changed, also if it has then failed. Its transactions don't show that they belong together, and
// it deletes a subtree node by node.
func (c *call) recordUndo(in *spec.Undo, r *undo.Report, err error) {
	res := new(op.Result)
	if e, ok := errors.AsType[*op.Error](err); ok && e.Outcome == op.Unknown {
		res.Err = e
	} else if r.Steps == 0 {
		return
	}
	what := "to=" + in.To
	if in.To == "" {
		what = "deleted=" + in.Deleted
	}
	detail := fmt.Sprintf("%s changes=%d deletions=%d finished=%t", what, r.Changes(), r.Counts["delete"], err == nil)
	c.s.guard.Record(&c.who, audit.Action{Op: "undo", Path: in.Path, Detail: detail}, res)
}

func (c *call) undoEnd(r *undo.Report, err error) *spec.UndoEnd {
	end := &spec.UndoEnd{Changes: r.Changes(), Deletions: r.Counts["delete"], Transactions: r.Steps, Lost: r.Lost, Notes: r.Notes, Warnings: r.Warnings}
	switch _, refused := errors.AsType[*undo.Refusal](err); {
	case refused:
		end.Refusal = c.plainProblem(undoProblem(err))
	case err != nil:
		end.Error = c.plainProblem(err)
	case r.Refusal != nil:
		end.Refusal = c.plainProblem(undoProblem(r.Refusal))
	}
	return end
}

// undoProblem gives a refusal its hint.
func undoProblem(err error) error {
	if refusal, ok := errors.AsType[*undo.Refusal](err); ok {
		return &problem.Error{What: refusal.Err, Hint: refusal.Next}
	}
	return err
}

// undoStream writes the lines of an undo. A scan of the journal can take longer than a client waits, so it repeats the progress meanwhile.
type undoStream struct {
	stop func()

	mu     sync.Mutex
	w      *bufio.Writer // keeps its first error
	flush  func() error
	latest spec.UndoProgress
	begun  bool // the status 200 is decided
}

const (
	undoProgressEvery = 250 * time.Millisecond

	// undoStatusWithin is how long the status waits for the first change, so that it can still be
	// that of a refusal. It is well below the time for which clients wait for a response.
	undoStatusWithin = 5 * time.Second
)

func (c *call) newUndoStream(start *spec.UndoStart, dryRun bool, statusBy time.Time) *undoStream {
	c.w.Header()["Content-Type"], c.replied = []string{"application/x-ndjson"}, true
	c.w.Header()["X-Accel-Buffering"] = []string{"no"}
	s := &undoStream{w: bufio.NewWriter(download{c}), flush: http.NewResponseController(c.w).Flush, begun: dryRun}
	s.send(spec.UndoLine{Start: start})
	ended := make(chan struct{})
	var repeating sync.WaitGroup
	repeating.Go(func() {
		tick := time.NewTicker(undoProgressEvery)
		defer tick.Stop()
		for {
			select {
			case now := <-tick.C:
				s.sendProgress(now.After(statusBy))
			case <-ended:
				return
			}
		}
	})
	s.stop = sync.OnceFunc(func() {
		close(ended)
		repeating.Wait()
	})
	return s
}

// withdraw ends the progress, and reports whether the response can still be another one.
func (s *undoStream) withdraw() bool {
	s.stop()
	return !s.begun
}

func (s *undoStream) send(line spec.UndoLine) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return json.NewEncoder(s.w).Encode(line)
}

// sendProgress leaves an error to the next line, or to the context of the request.
func (s *undoStream) sendProgress(overdue bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.begun = s.begun || overdue || s.latest.All > 0
	if s.begun && json.NewEncoder(s.w).Encode(spec.UndoLine{Progress: &s.latest}) == nil && s.w.Flush() == nil {
		s.flush()
	}
}

func (s *undoStream) changes(list []undo.Change) error {
	for _, c := range list {
		if err := s.send(spec.UndoLine{Change: &spec.UndoChange{Path: c.Path, Change: c.Verb, Details: c.Details}}); err != nil {
			return err
		}
	}
	return nil
}

func (s *undoStream) progress(done, all int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.latest = spec.UndoProgress{Done: done, All: all}
}

func (s *undoStream) end(end *spec.UndoEnd) error {
	s.stop()
	s.send(spec.UndoLine{End: end})
	if err := s.w.Flush(); err != nil {
		return op.Errorf(op.Timeout, "the client didn't receive the end of the undo: %s", err)
	}
	return nil
}
