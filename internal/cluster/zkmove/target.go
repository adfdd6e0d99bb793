package zkmove

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/coord-kv/coord/internal/base/atomicfile"
	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/op"
)

// checkTarget returns an error unless the snapshot may be written into the directories.
func (e *export) checkTarget() error {
	if why := e.to.running(); why != "" {
		return &Error{e.to.Snapshots, -1, "ZooKeeper is running: " + why, "check which service your clients use; an export needs ZooKeeper stopped"}
	}
	for _, dir := range []string{e.to.Snapshots, e.to.Logs} {
		switch entries, err := os.ReadDir(dir); {
		case err != nil && !errors.Is(err, fs.ErrNotExist):
			return unreadable(dir, err)
		case len(entries) == 0:
		case !e.Replace:
			return &Error{dir, -1, "it isn't empty, and ZooKeeper would mix its old files with the snapshot", "give --replace, or name another directory"}
		case filepath.Base(dir) != versionDir:
			return &Error{dir, -1, "--replace renames only a directory that is called " + versionDir, nameSource}
		}
	}
	// The names suffice, and so damaged old files don't block the way back: ZooKeeper begins a log at its first write after a start.
	logs, _, err := list(e.to.Logs, "log")
	if len(logs) > 0 && op.Zxid(logs[len(logs)-1].zxid) > cmp.Or(e.m.ImportedAt(), e.m.Zxid()) {
		return &Error{logs[len(logs)-1].path, -1, "ZooKeeper has begun it after the import or an earlier export, so coord lacks its writes",
			"start ZooKeeper, not coord; if you mean to drop its writes, move " + versionDir + " away"}
	}
	return err
}

// clearTarget leaves both directories empty. With datadir.autocreate=false, ZooKeeper doesn't start unless they exist.
func (e *export) clearTarget() error {
	suffix := time.Now().UTC().Format(".20060102-150405.000")
	for _, dir := range []string{e.to.Snapshots, e.to.Logs} {
		if entries, _ := os.ReadDir(dir); len(entries) > 0 {
			if err := os.Rename(dir, dir+suffix); err != nil {
				return unreadable(dir, err)
			}
			e.add(Differs, "ZooKeeper's old files are kept in", dir+suffix)
		}
		err := os.MkdirAll(dir, 0o700)
		if err == nil {
			err = atomicfile.SyncDir(filepath.Dir(dir))
		}
		if err != nil {
			return unreadable(dir, err)
		}
	}
	return nil
}

// oldRelease reports whether most records in ZooKeeper's newest log lack the digest that 3.6 and later append. Snapshots don't tell:
// the only one may be an earlier export.
func (e *export) oldRelease() bool {
	logs, _, _ := list(e.to.Logs, "log")
	if len(logs) == 0 {
		return false
	}
	name, lacking := logs[len(logs)-1].path, 0
	withFile(name, func(r io.Reader) error { // damaged old files mustn't block the way back
		s := newStream(name, r)
		s.upTo(headerBytes)
		for body, _ := s.record(); body != nil && s.offset < 4<<20; body, _ = s.record() {
			head := jute.NewReader(body)
			_ = head.Long()
			_ = head.Int()
			_ = head.Long()
			_ = head.Long()
			kind := jute.Opcode(head.Int())
			switch {
			case kind == jute.OpError: // which never has one
			case head.Len() >= digestBytes && jute.NewReader(body[len(body)-digestBytes:]).Int() == digestVersion:
				lacking--
			default:
				lacking++
			}
		}
		return nil
	})
	return lacking > 0
}

// enabled reports whether zoo.cfg sets an option to true.
func (d Dirs) enabled(option string) bool { return strings.EqualFold(d.options()[option], "true") }

// options returns those of zoo.cfg, or nothing if the directories weren't named by one.
func (d Dirs) options() map[string]string {
	if d.config == "" {
		return nil
	}
	values, _ := readProperties(d.config) // Locate has read it
	return values
}

// sessionMax returns the longest session timeout that zoo.cfg allows, or 0.
func (d Dirs) sessionMax() time.Duration {
	values := d.options()
	ms, _ := strconv.Atoi(values["maxSessionTimeout"])
	if ms <= 0 {
		tick, _ := strconv.Atoi(values["tickTime"])
		ms = 20 * tick
	}
	return time.Duration(ms) * time.Millisecond
}
