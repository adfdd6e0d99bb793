package e2e

import (
	"os"
	"path/filepath"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/check"
)

// judge passes what the clients were told, and the committed log, to the checkers. A turn counts as
// granted at its fenced write, so the checker of grants also finds the write of a former holder.
func (m *mixedRun) judge() {
	h := &m.history
	m.readLog()
	m.findOwners()
	m.t.Logf("%d holds, %d fenced writes, %d items, %d additions, %d log entries",
		len(m.contract.Holds), len(h.Turns), len(h.Small.Pushed), len(h.Small.Additions), len(h.Log))

	if err := m.contract.Check(); err != nil {
		m.t.Errorf("checker contract: %v", err)
	}
	for _, c := range check.Checkers() {
		if !slices.Contains([]string{"grants", "exclusion", "tokens", "fair", "queues", "counters"}, c.Name) {
			continue
		}
		if err := c.Check(h); err != nil {
			m.t.Errorf("checker %s: %v", c.Name, err)
		}
	}

	for _, item := range h.Small.Pushed {
		if !m.finished[item] {
			m.t.Errorf("%s has left the queue, but no job has finished it", item)
		}
	}
}

// readLog stops the members, and reads their files. The run is too short for them to delete any.
func (m *mixedRun) readLog() {
	m.operate("PUT", "/v1/nodes/end", "") // a file shows an entry as committed only with a later one
	entries := map[uint64]*raftpb.Entry{}
	for _, p := range m.members {
		p.kill()
		var scanner storage.LogScanner
		for _, file := range orPanic(filepath.Glob(p.dir + "/wal-*.log")) {
			for _, e := range orPanic(scanner.Scan(file, orPanic(os.ReadFile(file)))) {
				entries[e.GetIndex()] = e
			}
		}
	}

	for i := range uint64(len(entries)) {
		e := entries[i+1]
		if e == nil {
			m.t.Fatalf("no member has entry %d of the log", i+1)
		}
		entry := check.Entry{Index: e.GetIndex(), Term: e.GetTerm(), Change: e.GetType() != raftpb.EntryNormal}
		if !entry.Change && len(e.GetData()) > 0 {
			entry.Data = e.GetData()
		}
		m.history.Log = append(m.history.Log, entry)
	}
}

// findOwners adds the session and the node of each token, which the libraries don't show.
func (m *mixedRun) findOwners() {
	h := &m.history
	type place struct {
		session op.SessionID
		dir     string
	}
	turns := map[op.Zxid]*check.Turn{}
	for _, t := range h.Turns {
		turns[t.Token] = t
	}

	sessions := map[op.Zxid]op.SessionID{}
	newest := map[place]string{}
	for d := range h.Replay(check.NewNamespace()) {
		if !d.Fresh {
			continue
		}
		session := d.Request.Session
		sessions[d.Result.Zxid] = session
		for _, e := range d.Events {
			if e.Type == op.Created && e.Kind == op.Ephemeral {
				newest[place{session, op.Parent(e.Path)}] = e.Path
			}
		}
		if t := turns[d.Result.Zxid]; t != nil {
			t.Session, t.Path = session, newest[place{session, t.Dir}]
		}
	}

	for _, r := range h.Small.Receipts {
		r.Session = sessions[r.Claim]
	}
}
