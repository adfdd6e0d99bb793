package backup

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/base/vfs"
	"github.com/coord-kv/coord/internal/base/wakeup"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/op"
)

// Source is a running member.
type Source interface {
	View(ctx context.Context, o op.ReadOptions) (*fsm.View, op.ReadInfo, error)
	Status() op.Status
}

// Schedule writes a member's backups into a directory. It reads and deletes only files with the name of this member and
// the id of its cluster. So members can share the directory, and a cluster that starts empty by mistake doesn't replace
// the backups of its predecessor.
type Schedule struct {
	Source  Source
	Dir     string
	Every   time.Duration
	Keep    int
	DataDir string
	MinFree int64 // bytes that must stay free for DataDir
	Log     *slog.Logger

	Conditions *condition.List // may be nil

	fs     vfs.FS // tells the free space; nil for the real file system
	newest atomic.Int64

	mu      sync.Mutex                  // held while the directory is in use
	checked map[fileVersion]checkResult // files that needn't be read again
	valid   Info                        // of the newest valid backup
	last    string                      // name of the backup that was written last, or found at the start
	readAt  time.Time                   // when these were last forgotten
	readFor time.Duration               // how long Verify has taken

	// Bytes since the last backup: the most that one has lacked, and those of the files that were deleted for it.
	lacked, deleted int64
}

// verifyInterval is the time after which the newest backup is read again. A disk damages a file without changing its size
// or time.
const verifyInterval = time.Hour

type checkResult struct {
	info Info
	err  error
}

type fileVersion struct {
	name           string
	size, modified int64
}

// Newest returns the time of the newest verified backup in seconds since 1970, or 0. Any goroutine may call it.
func (s *Schedule) Newest() int64 { return s.newest.Load() }

// Run writes backups until ctx ends. It looks at the directory, and repeats a failed backup, at least once a minute.
func (s *Schedule) Run(ctx context.Context) {
	for ctx.Err() == nil {
		wait := min(s.Every, time.Minute)
		status := s.Source.Status()
		err := s.step(ctx, status, time.Now())
		if ctx.Err() == nil {
			s.Conditions.Set(condition.BackupFailed, "", err)
		}
		if err == nil && !status.Ready {
			wait = time.Second
		}
		wakeup.Sleep(ctx, wait)
	}
}

// Verify reads the newest backup again, unless one is being written. However often it is called, it reads for at most a
// tenth of the time. If ctx ends first, it continues in the background.
func (s *Schedule) Verify(ctx context.Context) {
	if !s.mu.TryLock() {
		return
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer s.mu.Unlock()
		now := time.Now()
		if now.Sub(s.readAt) < 10*s.readFor {
			return
		}
		files, _ := s.list(s.Source.Status(), now) // the next step reports an error
		s.checked, s.readAt = nil, now
		s.newest.Store(s.newestValid(files))
		s.readFor = time.Since(now)
		s.checkEmpty(ctx)
	}()
	select {
	case <-done:
	case <-ctx.Done():
	}
}

// step writes a backup if one is due.
func (s *Schedule) step(ctx context.Context, status op.Status, now time.Time) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer s.checkEmpty(ctx)
	if now.Sub(s.readAt) >= verifyInterval {
		s.checked, s.readAt = nil, now
	}
	files, err := s.list(status, now)
	s.newest.Store(s.newestValid(files))
	if err != nil || !status.Ready || !s.due(ctx, status.Name, now) {
		return err
	}
	name := filepath.Join(s.Dir, fileName(status, now))
	files = slices.DeleteFunc(files, func(f file) bool { return f.name == name })
	if i := slices.IndexFunc(files, func(f file) bool { return f.time.Unix() == s.Newest() }); i > 0 {
		files = slices.Concat(files[i:], files[:i]) // the newer ones are damaged, so they are deleted first
	}
	had := len(files)
	info, err := s.write(ctx, name, status, now)
	for err != nil && s.deletingHelps(err, files) {
		if err := os.Remove(files[len(files)-1].name); err != nil {
			return fmt.Errorf("couldn't delete an old backup to make room: %w", err)
		}
		s.deleted += files[len(files)-1].size
		files = files[:len(files)-1]
		info, err = s.write(ctx, name, status, now)
	}
	if len(files) < min(had, s.Keep-1) {
		s.Conditions.Raise(condition.FewerBackups, "", fmt.Sprintf("%d backups fit", len(files)+1))
	} else if err == nil {
		s.Conditions.Clear(condition.FewerBackups, "")
	}
	if err != nil {
		return err
	}
	s.newest.Store(info.Time.Unix())
	s.valid, s.last = info, name
	s.lacked, s.deleted = 0, 0
	s.Conditions.Clear(condition.BackupUnusable, "")
	s.Log.Info("wrote a backup", "file", name, "zxid", info.Zxid, "bytes", info.Bytes)
	for _, f := range files[min(s.Keep-1, len(files)):] {
		if err := os.Remove(f.name); err != nil {
			s.Log.Warn("couldn't delete an old backup", "error", err)
		}
	}
	return nil
}

// due reports whether the current period has no backup that is fit for a restore. One from before the first rule would open the
// cluster to every caller, and one from before the cut-over can't be restored.
func (s *Schedule) due(ctx context.Context, member string, now time.Time) bool {
	if s.Newest() < s.periodStart(member, now).Unix() || s.lostLast() {
		return true
	}
	v, _, err := s.Source.View(ctx, op.ReadOptions{Level: op.Eventual})
	if err != nil { // the next step asks again
		return false
	}
	return (s.valid.Open && v.Access().HasRules()) || (s.valid.Standby && !v.IsStandby())
}

// lostLast reports whether another program has deleted the last backup.
func (s *Schedule) lostLast() bool {
	_, err := os.Stat(s.last)
	return s.last != "" && errors.Is(err, os.ErrNotExist)
}

// deletingHelps reports whether a backup has failed for lack of space that the old files can provide. The first of them, the newest
// valid one, always stays. If something else has filled the volume, all stay: they would be lost for nothing. Snapshots or a
// quota can make deleting useless too, so it stops at one backup more than should have been enough.
func (s *Schedule) deletingHelps(err error, files []file) bool {
	if len(files) < 2 {
		return false
	}
	var missing, old int64
	if short, ok := errors.AsType[*spaceError](err); ok {
		missing = short.need - short.free
	} else if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		free, _ := s.free(s.Dir)
		missing = files[0].size - free // the new file is probably as large
	} else {
		return false
	}
	for _, f := range files[1:] {
		old += f.size
	}
	s.lacked = max(s.lacked, missing)
	return old >= missing && s.deleted < s.lacked+files[0].size
}

// periodStart returns when the last backup was due. The offset depends on the name, so that members don't all write at
// once, and a restart doesn't move it.
func (s *Schedule) periodStart(member string, now time.Time) time.Time {
	sum := sha256.Sum256([]byte(member))
	offset := time.Duration(binary.BigEndian.Uint64(sum[:]) % uint64(s.Every))
	return now.Add(-offset).Truncate(s.Every).Add(offset)
}

func (s *Schedule) write(ctx context.Context, name string, status op.Status, now time.Time) (Info, error) {
	reading, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	v, _, err := s.Source.View(reading, op.ReadOptions{Level: op.Linearizable})
	if err != nil {
		return Info{}, err
	}
	if err := s.checkSpace(v.Size() + status.CheckpointBytes*5/4); err != nil { // the member counts its next checkpoint as used
		return Info{}, err
	}
	return Save(name, func(w io.Writer) error {
		_, err := Write(Interruptible{ctx, w}, v, status.Cluster, now)
		return err
	})
}

// checkSpace returns an error if these bytes would take space that the data directory needs. Two directories share their
// space if about the same amount is free in both. Device numbers wouldn't tell: they differ within a pool of ZFS or btrfs.
func (s *Schedule) checkSpace(bytes int64) error {
	const meanwhile = 16 << 20 // written between the two measurements
	free, err := s.free(s.Dir)
	if err != nil || free-bytes >= s.MinFree {
		return nil
	}
	if forData, err := s.free(s.DataDir); err == nil && max(free-forData, forData-free) > meanwhile {
		return nil
	}
	return &spaceError{free, bytes + s.MinFree}
}

func (s *Schedule) free(dir string) (int64, error) {
	free, _, err := cmp.Or(s.fs, vfs.OS()).Free(dir)
	return free, err
}

type spaceError struct{ free, need int64 }

func (e *spaceError) Error() string {
	return fmt.Sprintf("%d MiB are free on the volume of the data, but a backup, a checkpoint and space-mark need %d MiB", e.free>>20, e.need>>20)
}

// Interruptible is a writer that fails once its context has ended.
type Interruptible struct {
	Context context.Context
	To      io.Writer
}

func (i Interruptible) Write(p []byte) (int, error) {
	if err := i.Context.Err(); err != nil {
		return 0, err
	}
	return i.To.Write(p)
}

const stampLayout = "20060102T150405Z"

func fileName(status op.Status, at time.Time) string {
	return fmt.Sprintf("%s-%s-%016x.backup", status.Name, at.UTC().Format(stampLayout), status.Cluster)
}

type file struct {
	name string
	time time.Time
	size int64
}

// list returns the member's backups, newest first, and deletes those that a crash has left incomplete. It leaves out
// files from the future: after a wrong clock, they would prevent new backups.
func (s *Schedule) list(status op.Status, now time.Time) (files []file, err error) {
	if err := vfs.OS().MkdirAll(s.Dir); err != nil {
		return nil, err
	}
	entries, err := os.ReadDir(s.Dir)
	for _, e := range slices.Backward(entries) {
		stamp, _, _ := strings.Cut(strings.TrimPrefix(e.Name(), status.Name+"-"), "-")
		at, _ := time.Parse(stampLayout, stamp)
		switch own, name := fileName(status, at), filepath.Join(s.Dir, e.Name()); {
		case e.Name() == own && !at.After(now):
			if info, err := e.Info(); err == nil { // otherwise it has just been deleted
				files = append(files, file{name, at, info.Size()})
			}
		case strings.HasPrefix(e.Name(), own+partial):
			err = errors.Join(err, os.Remove(name))
		}
	}
	return files, err
}

// newestValid returns the time of the first file with valid checksums, or 0. It doesn't load the state, because the
// member may not have memory for a second one.
func (s *Schedule) newestValid(files []file) int64 {
	known, damage := s.checked, error(nil)
	s.checked = map[fileVersion]checkResult{}
	if s.lostLast() {
		damage = fmt.Errorf("%s was deleted or moved; the member writes a new backup within a minute", s.last)
	}
	defer func() { s.Conditions.Set(condition.BackupUnusable, "", damage) }()
	for _, f := range files {
		stat, err := os.Stat(f.name)
		if err != nil {
			continue
		}
		version := fileVersion{f.name, stat.Size(), stat.ModTime().UnixNano()}
		result, checked := known[version]
		if !checked {
			info, err := checkFile(f.name)
			result = checkResult{info, err}
		}
		if !errors.As(result.err, new(*os.PathError)) { // otherwise it may be readable next time
			s.checked[version] = result
		}
		if result.err == nil {
			s.valid = result.info
			s.last = cmp.Or(s.last, f.name)
			return f.time.Unix()
		}
		damage = cmp.Or(damage, result.err)
	}
	return 0
}
