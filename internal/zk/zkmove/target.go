package zkmove

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/coord-kv/coord/internal/base/atomicfile"
	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/op"
)

// checkTarget returns an error unless the snapshot may be written into the directories.
func (e *export) checkTarget() error {
	if why := e.to.running(); why != "" {
		return &Error{e.to.Snapshots, -1, "ZooKeeper is running: " + why, "check which service your clients use; if that is coord, stop ZooKeeper on this server"}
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
		default:
			if err := canReplace(dir); err != nil {
				return err
			}
		}
	}
	if err := e.to.checkStart(); err != nil {
		return err
	}
	// The names suffice, and so damaged old files don't block the way back: ZooKeeper begins a log at its first write after a start.
	logs, _, err := list(e.to.Logs, "log")
	if len(logs) > 0 && op.Zxid(logs[len(logs)-1].zxid) > cmp.Or(e.m.ImportedAt(), e.m.Zxid()) {
		return &Error{logs[len(logs)-1].path, -1, "ZooKeeper has begun it after the import or an earlier export, so coord lacks its writes",
			"start ZooKeeper, not coord; if you mean to drop its writes, move " + versionDir + " away"}
	}
	return err
}

// canReplace returns an error if this user couldn't rename a directory. A file that moves into it shows that it is no mount point.
func canReplace(dir string) error {
	outside, inside := filepath.Join(filepath.Dir(dir), trialName), filepath.Join(dir, trialName)
	if err := os.WriteFile(outside, nil, 0o600); err != nil {
		return unwritable(filepath.Dir(dir), err)
	}
	defer os.Remove(outside)
	if info, err := os.Lstat(dir); err != nil || !info.IsDir() { // a link, which can be renamed wherever it leads
		return nil
	}
	defer os.Remove(inside)
	if err := os.Rename(outside, inside); errors.Is(err, syscall.EXDEV) {
		return &Error{dir, -1, "it is a mount point, which can't be renamed", "move its files away yourself"}
	}
	return nil
}

// checkStart opens the files besides the data that zoo.cfg shows ZooKeeper to need. They may have been given to coord's user since.
func (d Dirs) checkStart() error {
	if len(d.servers()) > 1 {
		if _, err := d.myid(); err != nil {
			return &Error{"", -1, "ZooKeeper wouldn't start: " + err.Error(), "write this server's number into that file, for ZooKeeper's user"}
		}
	}
	values := d.options()
	var stores []string
	if values["secureClientPort"] != "" {
		stores = append(stores, "ssl.keyStore.location", "ssl.trustStore.location")
	}
	if d.enabled("sslQuorum") {
		stores = append(stores, "ssl.quorum.keyStore.location", "ssl.quorum.trustStore.location")
	}
	for _, key := range stores {
		if !filepath.IsAbs(values[key]) { // ZooKeeper's working directory is unknown
			continue
		}
		f, err := os.Open(values[key])
		if err != nil {
			return &Error{d.config, -1, fmt.Sprintf("ZooKeeper couldn't read its %s: %v", key, err), "let ZooKeeper's user read that file"}
		}
		f.Close()
	}
	return nil
}

// stagingDir returns a directory from which a file can be renamed into dir after clearTarget.
func stagingDir(dir string) string {
	if entries, _ := os.ReadDir(dir); len(entries) > 0 {
		return filepath.Dir(dir)
	}
	for {
		_, err := os.Stat(dir)
		if !errors.Is(err, fs.ErrNotExist) || dir == filepath.Dir(dir) {
			return dir
		}
		dir = filepath.Dir(dir)
	}
}

// unwritable converts an error of the operating system. Root is no remedy here: ZooKeeper must be able to write there too.
func unwritable(dir string, err error) *Error {
	e := unreadable(dir, err)
	e.Why = "couldn't write there: " + e.Why
	e.Next = "make room for the snapshot, and check that ZooKeeper's user owns the directory and runs this command"
	return e
}

// clearTarget leaves both directories without data. With datadir.autocreate=false, ZooKeeper doesn't start unless they exist.
func (e *export) clearTarget() error {
	suffix := time.Now().UTC().Format(".20060102-150405.000")
	dirs := []string{e.to.Logs} // first, so that a new fence is there before the snapshots go
	if !sameFile(e.to.Logs, e.to.Snapshots) && e.to.Logs != e.to.Snapshots {
		dirs = append(dirs, e.to.Snapshots)
	}
	for i, dir := range dirs {
		if err := e.clear(dir, suffix, e.Fence && i == 0); err != nil {
			return err
		}
	}
	return nil
}

// clear prepares the new directory first, so that only the moment between two renames is without a fence.
func (e *export) clear(dir, suffix string, fence bool) error {
	entries, _ := os.ReadDir(dir)
	used := slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() != trialName })
	next := dir
	if used {
		next += suffix + ".new"
	}
	if err := os.MkdirAll(next, 0o700); err != nil {
		return unreadable(next, err)
	}
	if fence {
		if err := placeFence(next, lastingFence); err != nil {
			return err
		}
	}
	if used {
		err := os.Rename(dir, dir+suffix)
		if err == nil {
			err = os.Rename(next, dir)
		}
		if err != nil {
			return unreadable(dir, err)
		}
		e.add(Differs, "ZooKeeper's old files are kept in", dir+suffix)
	}
	if err := atomicfile.SyncDir(filepath.Dir(dir)); err != nil {
		return unreadable(dir, err)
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
