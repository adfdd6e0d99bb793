package zkmove

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"hash/adler32"
	"io"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/base/atomicfile"
	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/protocol/certid"
	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/internal/schema/rulekey"
	"github.com/coord-kv/coord/op"
)

// ExportOptions are the options of an export.
type ExportOptions struct {
	Check     bool // write nothing
	Force     bool // accept what ZooKeeper can't hold
	Replace   bool // rename directories that aren't empty
	Fence     bool // keep ZooKeeper from starting on the new files too
	Current   bool // the state is known to be the cluster's last one, or the operator accepts that it may not be
	MaxBuffer int  // ZooKeeper's jute.maxbuffer; 0 for its default
	Minor     int  // of ZooKeeper's release, such as 4 for 3.4; 0 if it is unknown

	Progress Progress
}

// Export writes a snapshot into the directories of a stopped server, and returns its path. It ends the sessions in m that aren't
// ZooKeeper's. If ZooKeeper can't hold the state, it returns the report with the error.
//
// A standby that hasn't opened has nothing that ZooKeeper lacks. Export then only lets ZooKeeper start again, and returns no report.
// That needs Current, because a backup or a minority may be from before the opening.
func Export(ctx context.Context, m *fsm.Machine, to Dirs, o ExportOptions) (string, *Report, error) {
	if m.IsStandby() {
		switch {
		case o.Check:
			return "", nil, nil
		case o.Fence:
			return "", nil, &Error{"", -1, "the data is that of a standby that hasn't opened", "leave out --fence, and ZooKeeper keeps its own files"}
		case !o.Current:
			return "", nil, &Error{"", -1, "the backup is of a standby, and can't show that the cluster hasn't opened since",
				"name the data directories of a majority; or, if you are sure that it hasn't, give --minority"}
		case !o.Replace:
			return "", nil, nil
		}
		_, err := liftFences(to.Logs, &op.Standby{Floor: m.Floor(), AsOf: lastingFence})
		return "", nil, err
	}
	e := &export{ExportOptions: o, ctx: ctx, m: m, to: to, acls: map[uint64][]op.ACL{}}
	e.ttls = to.enabled("extendedTypesEnabled") && o.Minor != 4
	if err := e.checkTarget(); err != nil {
		return "", nil, err
	}
	e.inspectSessions()
	e.inspectSettings()
	if err := e.inspectNodes(); err != nil {
		return "", nil, err
	}
	e.Zxid = ExportedZxid(m.Zxid())
	if holdsAll := e.finish(); !holdsAll && !o.Force {
		return "", &e.Report, &Error{"", -1, "ZooKeeper can't hold all of the data", "change what the report lists, or accept it with --force"}
	}
	// The old files and their fence stay until the snapshot is complete. A check writes it too, which proves permissions and space.
	staged := filepath.Join(stagingDir(to.Snapshots), trialName)
	defer os.Remove(staged)
	if err := atomicfile.Write(staged, 0o600, e.write); err != nil {
		return "", nil, unwritable(filepath.Dir(staged), err)
	}
	if o.Check {
		return "", &e.Report, nil
	}
	if err := e.clearTarget(); err != nil {
		return "", nil, err
	}
	name := filepath.Join(to.Snapshots, fmt.Sprintf("snapshot.%x", uint64(e.Zxid)))
	if err := cmp.Or(os.Rename(staged, name), atomicfile.SyncDir(to.Snapshots)); err != nil {
		return "", nil, unwritable(to.Snapshots, err)
	}
	e.finish()
	return name, &e.Report, nil
}

// ExportedZxid returns the zxid of the snapshot of a state. No client has seen a zxid of the next epoch. ZooKeeper takes servers with the
// same zxid for equal, so that of a later export is higher.
func ExportedZxid(state op.Zxid) op.Zxid { return state + 1<<32 }

// export is one export.
type export struct {
	Report
	ExportOptions
	ctx  context.Context
	m    *fsm.Machine
	to   Dirs
	ttls bool                // ZooKeeper is known to support TTL nodes
	acls map[uint64][]op.ACL // by number, without the open ACL
}

func (e *export) inspectSessions() {
	var refused int
	for s := range e.m.View().Sessions(0) {
		if !s.ZooKeeper {
			for path := range s.Ephemerals() {
				e.add(CannotHold, "ephemeral nodes of coord's own clients; they end with their sessions", fmt.Sprintf("%.200q", path))
			}
			e.m.Apply(&op.Batch{Wall: op.Time(time.Now().UnixMilli()), Requests: []*op.Request{{Op: &op.CloseSession{Session: s.ID, Killed: true}, Auth: super}}})
			continue
		}
		e.Sessions++
		if !jute.IsPortable(s.ID, s.Secret) {
			refused++
		} else if e.ShortestTimeout == 0 || s.Timeout < e.ShortestTimeout {
			e.ShortestTimeout = s.Timeout
		}
	}
	if refused > 0 {
		e.addf(Differs, "%s opened on coord without zk-portable-sessions will expire, because ZooKeeper accepts only its own passwords; "+
			"ephemeral nodes stay for one timeout", phrase.Plural(refused, "session"))
	}
}

func (e *export) inspectSettings() {
	for rule := range e.m.Access().Rules() {
		e.add(CannotHold, "rules; only ACLs protect their nodes afterwards", fmt.Sprintf("%.200q", rulekey.Text(rule.Path)))
	}
	for u := range e.m.Quotas() {
		if own := e.m.Read(&op.Get{Path: jute.QuotaNode(u.Path)}, super).Data; u.Quota != parseQuota(own, true) && u.Quota != parseQuota(own, false) {
			e.add(CannotHold, "quotas that were set on coord", fmt.Sprintf("%.200q", rulekey.Text(u.Path)))
		}
	}
}

func (e *export) inspectNodes() error {
	const replyBytes = 88 // of getData, besides the data
	maxBuffer := cmp.Or(e.MaxBuffer, jute.DefaultMaxFrame)
	var containers int
	var ttls []string
	for n := range e.m.Nodes() {
		list := func(kind Kind, text string) { e.add(kind, text, fmt.Sprintf("%.200q", n.Path)) }
		if n.ACL.ID != 0 {
			e.acls[n.ACL.ID] = n.ACL.List
		}
		if slices.ContainsFunc(n.ACL.List, matchesNobody) {
			list(CannotHold, "ACLs that name accounts, or certificates by URI or DNS name; these entries match nobody afterwards")
		}
		if n.Creates > math.MaxInt32 {
			list(CannotHold, "sequence counters from 2^31 on; their numbers repeat afterwards")
		}
		if len(n.Data) > maxBuffer {
			list(CannotHold, "nodes with more data than jute.maxbuffer; ZooKeeper may not start until you raise that, and then give --jute-maxbuffer")
		} else if len(n.Data)+replyBytes > maxBuffer {
			list(Warning, "nodes that clients can read only with a higher jute.maxbuffer")
		}
		switch n.Stat.Kind {
		case op.Container:
			containers++
		case op.TTL:
			ttls = append(ttls, fmt.Sprintf("%.200q", n.Path))
		}
		e.Nodes++
		if err := e.Progress.every(e.ctx, e.Nodes, "checking: %d nodes"); err != nil {
			return err
		}
	}
	e.inspectKinds(containers, ttls)
	return nil
}

// inspectKinds reports the nodes that ZooKeeper would take for ephemeral nodes of ended sessions, and delete at its start.
func (e *export) inspectKinds(containers int, ttls []string) {
	switch {
	case len(ttls) == 0 || e.ttls:
	case e.writes(op.TTL) == op.TTL:
		e.add(CannotHold, "TTL nodes, which ZooKeeper deletes without extendedTypesEnabled=true; name a zoo.cfg that has it", ttls...)
	default:
		e.add(CannotHold, "TTL nodes, without ZooKeeper 3.5 or later and extendedTypesEnabled=true in zoo.cfg; --force makes them persistent", ttls...)
	}
	switch what := phrase.Plural(containers, "container"); {
	case containers == 0 || e.Minor > 4:
	case e.Minor == 4:
		e.addf(CannotHold, "%s, which ZooKeeper 3.4 doesn't have; --force makes them persistent", what)
	case e.oldRelease():
		e.addf(CannotHold, "%s, if the old files are of ZooKeeper 3.4, which deletes containers; give --zk-version", what)
	}
}

// writes returns the kind that a node has in the snapshot.
func (e *export) writes(kind op.NodeKind) op.NodeKind {
	if (e.Minor == 4 && kind != op.Ephemeral) || (kind == op.TTL && !e.ttls && e.to.config != "") {
		return op.Persistent
	}
	return kind
}

// matchesNobody reports whether no client of ZooKeeper can have the identity of an entry.
func matchesNobody(a op.ACL) bool {
	return a.Scheme == "user" || (a.Scheme == certid.Scheme && (strings.HasPrefix(a.ID, "URI:") || strings.HasPrefix(a.ID, "DNS:")))
}

// write writes the snapshot; see snapshot.go. It has no digest, which would depend on the charset of the server that reads it.
func (e *export) write(w io.Writer) error {
	sum := adler32.New()
	out := bufio.NewWriterSize(io.MultiWriter(w, sum), 1<<20)
	b := jute.AppendInt(jute.AppendLong([]byte(snapshotMagic), int64(-1)), e.Sessions)
	for s := range e.m.Sessions(0) {
		b = jute.AppendInt(jute.AppendLong(b, s.ID), int32(min(s.Timeout.Milliseconds(), math.MaxInt32)))
	}
	b = jute.AppendInt(b, len(e.acls))
	for _, number := range slices.Sorted(maps.Keys(e.acls)) {
		b = jute.AppendACL(jute.AppendLong(b, number), certid.ForJava(e.acls[number]))
	}
	out.Write(b)
	done := 0
	for n := range e.m.Nodes() {
		b = appendNode(b[:0], n, e.writes(n.Stat.Kind))
		_, err := out.Write(b)
		done++
		if err == nil {
			err = e.Progress.every(e.ctx, done, "writing the snapshot: %d nodes")
		}
		if err != nil {
			return err
		}
	}
	out.Write(jute.AppendString(b[:0], "/"))
	out.Flush()
	out.Write(jute.AppendString(jute.AppendLong(b[:0], int64(sum.Sum32())), "/"))
	return out.Flush() // which returns any earlier error too
}

func appendNode(b []byte, n *fsm.StoredNode, kind op.NodeKind) []byte {
	s := &n.Stat
	path := n.Path
	acl := int64(n.ACL.ID)
	owner := int64(s.EphemeralOwner)
	if path == op.Root {
		path = ""
	}
	if acl == 0 {
		acl = -1
	}
	switch kind {
	case op.Container:
		owner = containerOwner
	case op.TTL:
		owner = ttlOwner | s.TTL.Milliseconds()
	}
	b = jute.AppendLong(jute.AppendBuffer(jute.AppendString(b, path), n.Data), acl)
	b = jute.AppendLong(jute.AppendLong(jute.AppendLong(jute.AppendLong(b, s.Czxid), s.Mzxid), s.Ctime), s.Mtime)
	b = jute.AppendInt(jute.AppendInt(jute.AppendInt(b, s.Version), int32(min(n.Creates, math.MaxInt32))), s.Aversion)
	return jute.AppendLong(jute.AppendLong(b, owner), s.Pzxid)
}
