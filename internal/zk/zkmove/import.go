package zkmove

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/limits/budget"
	"github.com/coord-kv/coord/internal/protocol/certid"
	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/op"
)

// Source is what an import reads: Dirs, Servers, a Voter or an Ensemble.
type Source interface{ read(*job) error }

// Options are the options of an import.
type Options struct {
	Running      bool // accept that ZooKeeper changes the data meanwhile
	SnapshotOnly bool // leave out the logs
	IgnoreDigest bool // accept a tree that doesn't have ZooKeeper's digest, or that a record contradicts
	IgnoreFence  bool // accept files from which a cluster may have taken over
	NoSessions   bool // leave out sessions and ephemeral nodes
	HardQuotas   bool // keep hard limits; otherwise all are soft, as in a ZooKeeper without enforceQuota

	Successor Successor // must be able to serve the clients; may be nil

	Progress Progress
}

// Progress receives what an import or export is doing. It may be nil.
type Progress func(format string, args ...any)

// every reports every few thousandth step, and returns an error if ctx has ended then.
func (p Progress) every(ctx context.Context, step int, format string) error {
	if step%4096 != 0 {
		return nil
	}
	if p != nil {
		p(format, step)
	}
	return ctx.Err()
}

// job is one import.
type job struct {
	Options
	*tree
	ctx        context.Context
	report     Report
	changed    func() string // returns a file that has changed since the start, or ""
	logged     int64         // the highest zxid in the logs
	lastRecord Error         // where the digest comes from
	sessionMax time.Duration // that zoo.cfg allows; 0 if it is unknown
	origin     fsm.Origin    // of a standby
	minZxid    op.Zxid       // of the state
}

func (j *job) progress(step int, format string) error { return j.Progress.every(j.ctx, step, format) }

// Import returns ZooKeeper's data as a state. If coord can't hold the data, it returns the report with the error.
func Import(ctx context.Context, from Source, o Options) (*fsm.Machine, *Report, error) {
	j := &job{Options: o, ctx: ctx, changed: func() string { return "" }}
	err := from.read(j)
	var m *fsm.Machine
	var report *Report
	if err == nil {
		report = &j.report
		m, err = j.convert()
	}
	if _, live := from.(Ensemble); err == nil && !live { // whose sessions go on to use zxids
		j.origin.Zxid = report.Zxid
		m.SetOrigin(j.origin)
	}
	switch name := j.changed(); {
	case ctx.Err() != nil:
		return nil, nil, ctx.Err()
	case name != "" && !j.Running: // which also explains any other error
		return nil, nil, &Error{name, -1, "it has changed during the import", "stop ZooKeeper, and keep it from restarting; only --check works while it runs"}
	}
	return m, report, err
}

// convert takes the tree apart, and builds the state.
func (j *job) convert() (*fsm.Machine, error) {
	j.addBuiltIn()
	config := j.find([]byte(configPath))
	*config = node{
		data: []byte{}, version: -1, aversion: -1, acl: j.internACL([]op.ACL{{Perms: op.Read, Scheme: "world", ID: "anyone"}}),
		children: config.children, creates: config.creates, pzxid: config.pzxid,
	}
	for _, acl := range j.acls {
		acl.List = certid.Translate(acl.List) // ZooKeeper has subjects as Java prints them
	}
	settings := j.inspect()
	if !j.report.finish() {
		return nil, &Error{"", -1, "coord can't hold all of the data", "change or delete in ZooKeeper what the report lists, and import again"}
	}
	if slices.ContainsFunc(j.report.Findings, func(f Finding) bool { return f.Kind == CannotServe }) {
		return nil, &Error{"", -1, "the member couldn't serve ZooKeeper's clients", "change the member's options as the report says, and import again"}
	}
	zxid := max(op.Zxid(j.zxid)+1, j.minZxid) // at which nodes were left out
	var sessions []fsm.Session
	for id, timeout := range j.sessions {
		zxid = max(zxid, op.Zxid(id)) // the state machine takes a higher id for one that it hasn't opened yet
		sessions = append(sessions, fsm.Session{
			ID: op.SessionID(id), Secret: jute.HashPassword(jute.Password(op.SessionID(id))), Timeout: time.Duration(timeout) * time.Millisecond,
			Name: jute.ImportedName, Metadata: jute.ImportMark(op.Zxid(j.zxid)), Opened: op.Time(time.Now().UnixMilli()),
		})
	}
	j.owned = nil
	m, err := fsm.Import(zxid, sessions, func(yield func(*fsm.StoredNode) bool) {
		x, done := new(fsm.StoredNode), 0
		j.root.drain(op.Root, func(path string, n *node) bool {
			j.describe(x, path, n)
			done++
			return j.progress(done, "building the state: %d nodes") == nil && yield(x)
		})
	}, new(sync.WaitGroup))
	if err != nil {
		return nil, err
	}
	for _, o := range settings {
		if err := m.Apply(&op.Batch{Requests: []*op.Request{{Op: o, Auth: super}}}).Results[0].Err; err != nil {
			return nil, err
		}
	}

	j.report.Size = m.Size()
	j.report.Memory = budget.MemoryFor(j.report.Size)
	return m, nil
}

var super = []op.Identity{op.Super}

func (t *tree) describe(x *fsm.StoredNode, path string, n *node) {
	x.Path = path
	x.Data = n.data
	x.Creates = uint64(n.creates)
	x.ACL = t.acls[n.acl]
	x.Stat = op.Stat{
		Czxid: op.Zxid(n.czxid), Mzxid: op.Zxid(n.mzxid), Pzxid: op.Zxid(n.pzxid), Ctime: op.Time(n.ctime), Mtime: op.Time(n.mtime),
		Version: n.version, Aversion: n.aversion, Kind: t.kind(n),
	}
	switch x.Stat.Kind {
	case op.Ephemeral:
		x.Stat.EphemeralOwner = op.SessionID(n.owner)
	case op.TTL:
		x.Stat.TTL = time.Duration(n.owner&ttlBits) * time.Millisecond
	}
}
