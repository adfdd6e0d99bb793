package zkmove

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/adler32"
	"io"
	"maps"
	"math"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/cluster/vfs"
	"github.com/coord-kv/coord/internal/protocol/certid"
	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/op"
)

// Export writes a snapshot into empty directories, and returns its path. It ends the sessions in m that aren't ZooKeeper's. If
// ZooKeeper can't hold the state and force is false, it returns the report with the error.
func Export(ctx context.Context, m *fsm.Machine, to Dirs, force bool, progress Progress) (string, *Report, error) {
	for _, dir := range []string{to.Snapshots, to.Logs} {
		switch entries, err := os.ReadDir(dir); {
		case err != nil && !errors.Is(err, os.ErrNotExist):
			return "", nil, unreadable(dir, err)
		case len(entries) > 0:
			return "", nil, &Error{dir, -1, "it isn't empty, and ZooKeeper would mix its old files with the snapshot", "move the directory away, or name another one"}
		}
	}
	e := &export{ctx: ctx, m: m, progress: progress, acls: map[uint64][]op.ACL{}}
	e.inspectSessions()
	e.inspectSettings()
	if err := e.inspectNodes(); err != nil {
		return "", nil, err
	}
	e.Zxid = (m.Zxid()>>32 + 1) << 32 // the first one of the next epoch, so that no client has seen a higher one
	if !e.finish() && !force {
		return "", &e.Report, &Error{"", -1, "ZooKeeper can't hold all of the data", "accept what the report lists with --force"}
	}
	name := filepath.Join(to.Snapshots, fmt.Sprintf("snapshot.%x", uint64(e.Zxid)))
	if err := save(name, e.write); err != nil {
		return "", nil, unreadable(to.Snapshots, err)
	}
	return name, &e.Report, nil
}

// export is one export.
type export struct {
	Report
	ctx      context.Context
	m        *fsm.Machine
	progress Progress
	acls     map[uint64][]op.ACL // by number, without the open ACL
}

func (e *export) inspectSessions() {
	var opened int
	for s := range e.m.View().Sessions(0) {
		if !s.ZooKeeper {
			for path := range s.Ephemerals() {
				e.add(CannotHold, "ephemeral nodes of coord's own clients; they end with their sessions", fmt.Sprintf("%.200q", path))
			}
			e.m.Apply(&op.Batch{Wall: op.Time(time.Now().UnixMilli()), Requests: []*op.Request{{Op: &op.CloseSession{Session: s.ID, Killed: true}, Auth: super}}})
			continue
		}
		e.Sessions++
		if _, imported := jute.ImportedAt(s.Metadata); !imported {
			opened++
		} else if e.ShortestTimeout == 0 || s.Timeout < e.ShortestTimeout {
			e.ShortestTimeout = s.Timeout
		}
	}
	if opened > 0 {
		e.addf(Differs, "%s opened on coord will expire, because ZooKeeper accepts only its own passwords; "+
			"ephemeral nodes stay for one timeout", phrase.Plural(opened, "session"))
	}
}

func (e *export) inspectSettings() {
	for rule := range e.m.Access().Rules() {
		e.add(CannotHold, "rules; only ACLs protect their nodes afterwards", fmt.Sprintf("%.200q", rule.Path))
	}
	for u := range e.m.Quotas() {
		if own := e.m.Read(&op.Get{Path: jute.QuotaNode(u.Path)}, super).Data; u.Quota != parseQuota(own, true) && u.Quota != parseQuota(own, false) {
			e.add(CannotHold, "quotas that were set on coord", fmt.Sprintf("%.200q", u.Path))
		}
	}
}

func (e *export) inspectNodes() error {
	const replyBytes = 88 // of getData, besides the data
	var ttls int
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
		if len(n.Data)+replyBytes > jute.DefaultMaxFrame {
			list(Warning, "nodes whose data needs a higher jute.maxbuffer, in ZooKeeper and its clients")
		}
		if n.Stat.Kind == op.TTL {
			ttls++
		}
		e.Nodes++
		if err := e.progress.every(e.ctx, e.Nodes, "checking: %d nodes"); err != nil {
			return err
		}
	}
	if ttls > 0 {
		e.addf(Warning, "set extendedTypesEnabled=true in zoo.cfg, or ZooKeeper deletes %s at its start", phrase.Plural(ttls, "TTL node"))
	}
	return nil
}

// matchesNobody reports whether no client of ZooKeeper can have the identity of an entry.
func matchesNobody(a op.ACL) bool {
	return a.Scheme == "user" || a.Scheme == certid.Scheme && (strings.HasPrefix(a.ID, "URI:") || strings.HasPrefix(a.ID, "DNS:"))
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
		b = appendNode(b[:0], n)
		_, err := out.Write(b)
		done++
		if err == nil {
			err = e.progress.every(e.ctx, done, "writing the snapshot: %d nodes")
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

func appendNode(b []byte, n *fsm.StoredNode) []byte {
	s := &n.Stat
	path, acl, owner := n.Path, int64(n.ACL.ID), int64(s.EphemeralOwner)
	if path == op.Root {
		path = ""
	}
	if acl == 0 {
		acl = -1
	}
	switch s.Kind {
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

// save writes a file, which gets its name only when it is complete and durable.
func save(name string, write func(io.Writer) error) error {
	dir := filepath.Dir(name)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	f, err := os.CreateTemp(dir, "partial-*") // ZooKeeper would read a name that begins with "snapshot."
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	if err = write(f); err == nil {
		err = f.Sync()
	}
	if err = cmp.Or(err, f.Close()); err == nil {
		err = os.Rename(f.Name(), name)
	}
	if err == nil && runtime.GOOS != "windows" { // which can't sync a directory
		err = vfs.OS().SyncDir(dir)
	}
	return err
}
