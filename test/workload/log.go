package workload

import (
	"bytes"
	"sync"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/coord-kv/coord/internal/cluster/replica/core"
	"github.com/coord-kv/coord/test/check"
)

// Log is the committed log, put together from what the members have stored.
type Log struct {
	r       *Round
	mu      sync.Mutex
	entries []*raftpb.Entry // by index-1; nil where one is missing
}

// Last returns the highest index so far.
func (l *Log) Last() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return uint64(len(l.entries))
}

// Add adds entries that a member has stored as committed.
func (l *Log) Add(m *Machine, entries []*raftpb.Entry) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range entries {
		for uint64(len(l.entries)) < e.GetIndex() {
			l.entries = append(l.entries, nil)
		}
		switch known := l.entries[e.GetIndex()-1]; {
		case known == nil:
			l.entries[e.GetIndex()-1] = e
		case known.GetTerm() != e.GetTerm() || !bytes.Equal(known.GetData(), e.GetData()):
			l.r.Violate("%s has committed entry %d in term %d, but another entry of term %d was committed there before",
				m.Name, e.GetIndex(), e.GetTerm(), known.GetTerm())
			return
		}
	}
}

// TakeLog moves the collected log into the history.
func (r *Round) TakeLog() {
	h := &r.History
	for i, e := range r.Log.entries {
		if e == nil {
			r.Violate("no disk has shown entry %d as committed, but later ones", i+1)
			break
		}
		entry := check.Entry{Index: e.GetIndex(), Term: e.GetTerm(), Data: e.GetData()}
		if e.GetType() != raftpb.EntryNormal {
			entry.Data, entry.Change = nil, true
			change, _ := core.DecodeChange(e) // the checker rejects the zero value
			h.Roles = append(h.Roles, check.RoleChange{Index: entry.Index, Member: change.ID, Role: change.Role})
		}
		h.Log = append(h.Log, entry)
	}
}
