package sim

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/coord-kv/coord/internal/history"
	"github.com/coord-kv/coord/internal/history/versions"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/check"
)

// journalWork is the job of a member's journal, which runs in some ticks.
func (l *process) journalWork() {
	if !l.w.chance(20) {
		return
	}
	if err := l.disk.Journal.Work(context.Background()); err != nil {
		l.w.note("%v: journal: %v", l.m, err)
	}
}

// readPast reads older states at random members, and sometimes damages a file of the journal before.
func (c *client) readPast() {
	for ; !c.w.ending; c.move() {
		c.sleep(c.w.between(0, time.Second))
		l := c.at.serving()
		if l == nil || l.access.dead {
			continue
		}
		if c.w.chance(5) {
			l.m.damageJournal()
		}
		// Like a front end, it reads only at a member that serves. Another one may have dropped its nodes for a snapshot.
		published := l.replica.Published()
		r := &versions.Reader{Journal: l.disk.Journal, View: published.View}
		c.sleep(c.w.between(0, 20*time.Millisecond)) // the journal is then ahead of the view
		if !published.Serving || l.dead || l.m.corrupted || !r.View.Journaled() {
			continue
		}
		read := check.PastRead{Member: l.m.id, Path: pick(c.w, []string{"/", "/queue", "/locks", "/history", c.somePath()}), Now: r.View.Zxid()}
		if read.Now%2 == 0 {
			read.Path = changedDir(r, read.Path)
		}
		switch err := c.readAt(r, &read); {
		case err == nil:
			c.w.count.PastReads++
			c.w.history.Past = append(c.w.history.Past, read)
		case errors.Is(err, &op.Error{Code: op.HistoryGone}):
			c.w.count.PastGone++
		default:
			c.w.fail("%v can't read the past of %s: %v", l.m, read.Path, err)
		}
	}
}

// changedDir returns the directory of a recent change below root, or else root. Its records can be in several lanes.
func changedDir(r *versions.Reader, root string) string {
	page, err := r.List(context.Background(), versions.Listing{Path: root, Recursive: true, Limit: 10})
	if err != nil || len(page.Changes) == 0 {
		return root
	}
	if oldest := page.Changes[len(page.Changes)-1]; op.Depth(oldest.Path) > 2 {
		return op.Parent(oldest.Path)
	}
	return root
}

// readAt lists the changes of a subtree, and reads it at a moment that is often close to the horizon.
func (c *client) readAt(r *versions.Reader, read *check.PastRead) error {
	ctx, l := context.Background(), versions.Listing{Path: read.Path, Recursive: true, Limit: 50 + c.w.rng.IntN(500)}
	var horizon history.Moment
	for more := true; more; more = l.After != (versions.Cursor{}) {
		page, err := r.List(ctx, l)
		if err != nil {
			return err
		}
		l.After, horizon = page.Next, horizon.Max(page.Horizon.Moment)
		for _, x := range page.Changes {
			if x.Path == secretPath { // older changes may have been erased
				horizon = horizon.Max(x.Moment)
			}
			read.Changes = append(read.Changes, op.Event{Zxid: x.Zxid, Path: x.Path})
		}
	}
	if read.Path == op.Root {
		// The journal may have erased changes by a request that the view lacks, so the listing above doesn't show that request.
		page, err := r.List(ctx, versions.Listing{Path: secretPath, Limit: 1000})
		if err != nil {
			return err
		}
		horizon = horizon.Max(page.Horizon.Moment)
	}
	read.Changes = slices.DeleteFunc(read.Changes, func(e op.Event) bool { return e.Zxid <= horizon.Zxid })
	slices.Reverse(read.Changes)
	read.Horizon = horizon.Zxid
	at := history.Moment{Zxid: op.Zxid(c.around(int64(min(horizon.Zxid, read.Now)), int64(read.Now)))}
	if c.w.chance(30) {
		at = history.Moment{Time: op.Time(c.around(wallBeginsAt, wallBeginsAt+c.w.now.Milliseconds()))}
	}
	tree, err := r.At(ctx, read.Path, true, at)
	if err != nil {
		return err
	}
	read.Time, read.Zxid = at.Time, tree.Zxid
	src := tree.Source(ctx)
	for after, more := "", true; more; {
		page, rest, err := src(after)
		if err != nil && !errors.Is(err, &op.Error{Code: op.NoNode}) {
			return err
		}
		for _, n := range page {
			read.Nodes, after = append(read.Nodes, n.Node), n.Path
		}
		more = rest
	}
	return nil
}

// around returns a number up to high: any, one from low on, or one beside low.
func (c *client) around(low, high int64) int64 {
	return min(high, pick(c.w, []int64{c.w.rng.Int64N(high + 1), low + c.w.rng.Int64N(high-low+1), low, max(0, low-1)}))
}

const journalDir = "/data/journal"

func (m *member) damageJournal() {
	files, _ := m.disk.fs.List(journalDir)
	if len(files) == 0 {
		return
	}
	f := pick(m.w, files)
	if m.disk.fs.Flip(path.Join(journalDir, f.Name), m.w.rng.Int64N(f.Size+1), 1<<m.w.rng.IntN(8)) == nil {
		m.w.count.JournalFlips++
		m.w.note("%v has a bit flipped in the journal's file %s", m, f.Name)
	}
}

const secretPath = "/secret"

// eraseSecrets writes a secret, replaces it a little later, and then erases the history of its node.
func (c *client) eraseSecrets() {
	put := func(data []byte) bool {
		return c.administer(&op.Create{Path: secretPath, Data: data, Replace: true})
	}
	for !c.w.ending {
		secret := fmt.Appendf(nil, "(secret %d)", c.n)
		if put(secret) && put(nil) {
			c.sleep(c.w.between(0, 4*time.Second))
			if c.administer(&op.ClearHistory{Path: secretPath}) {
				c.w.count.Erased++
				c.w.erased = append(c.w.erased, secret)
			}
		}
		c.sleep(c.w.between(100*time.Millisecond, 3*time.Second))
	}
}

// checkErased fails the run if a member that has caught up still has an erased secret, in a file or in memory.
func (l *process) checkErased() {
	r := &versions.Reader{Journal: l.disk.Journal, View: l.replica.Published().View}
	var all []byte
	if page, err := r.List(context.Background(), versions.Listing{Path: secretPath, Limit: 1000}); err == nil {
		for _, x := range page.Changes {
			all = append(all, x.Data...)
		}
	}
	files, _ := l.m.disk.fs.List(journalDir)
	for _, info := range files {
		content := make([]byte, info.Size)
		f, err := l.m.disk.fs.Open(path.Join(journalDir, info.Name))
		if err == nil {
			_, err = f.ReadAt(content, 0)
		}
		if err != nil && info.Size > 0 {
			l.w.fail("%v: %v", l.m, err)
		}
		all = append(all, content...)
	}
	for _, secret := range l.w.erased {
		if bytes.Contains(all, secret) {
			l.w.fail("the journal of %v still has the erased %s", l.m, secret)
		}
	}
}
