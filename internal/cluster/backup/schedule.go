package backup

import (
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
	"sync/atomic"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/cluster/vfs"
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

	newest atomic.Int64
	valid  map[fileVersion]bool // files that needn't be read again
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
		if err := s.step(ctx, status, time.Now()); err != nil && ctx.Err() == nil {
			s.Log.Error("the scheduled backup failed", "dir", s.Dir, "error", err)
		} else if !status.Ready {
			wait = time.Second
		}
		select {
		case <-ctx.Done():
		case <-time.After(wait):
		}
	}
}

// step writes a backup if the current period has none.
func (s *Schedule) step(ctx context.Context, status op.Status, now time.Time) error {
	files, err := s.list(status, now)
	s.newest.Store(s.newestValid(files))
	if err != nil || !status.Ready || s.Newest() >= s.periodStart(status.Name, now).Unix() {
		return err
	}
	name := filepath.Join(s.Dir, fileName(status, now))
	info, err := s.write(ctx, name, status, now)
	if err != nil {
		return err
	}
	previous := s.newest.Swap(info.Time.Unix())
	s.Log.Info("wrote a backup", "file", name, "zxid", info.Zxid, "bytes", info.Bytes)
	files = slices.DeleteFunc(files, func(f file) bool { return f.name == name })
	if i := slices.IndexFunc(files, func(f file) bool { return f.time.Unix() == previous }); i > 0 {
		files = slices.Concat(files[i:], files[:i]) // the newer ones are damaged, so they go first
	}
	for _, f := range files[min(s.Keep-1, len(files)):] {
		if err := os.Remove(f.name); err != nil {
			s.Log.Warn("couldn't delete an old backup", "error", err)
		}
	}
	return nil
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
	if err := s.checkSpace(vfs.OS(), v.Size()+status.CheckpointBytes*5/4); err != nil { // the member counts its next checkpoint as used
		return Info{}, err
	}
	return Save(name, func(w io.Writer) (Info, error) { return Write(interruptible{ctx, w}, v, status.Cluster, now) })
}

// checkSpace returns an error if these bytes would take space that the data directory needs. Two directories share their
// space if about the same amount is free in both. Device numbers wouldn't tell: they differ within a pool of ZFS or btrfs.
func (s *Schedule) checkSpace(fsys vfs.FS, bytes int64) error {
	const meanwhile = 16 << 20 // written between the two measurements
	free, _, err := fsys.Free(s.Dir)
	if err != nil || free-bytes >= s.MinFree {
		return nil
	}
	if forData, _, err := fsys.Free(s.DataDir); err == nil && max(free-forData, forData-free) > meanwhile {
		return nil
	}
	return fmt.Errorf("%d MiB are free on the volume of the data, but a backup, a checkpoint and space-mark need %d MiB", free>>20, (bytes+s.MinFree)>>20)
}

type interruptible struct {
	ctx context.Context
	w   io.Writer
}

func (i interruptible) Write(p []byte) (int, error) {
	if err := i.ctx.Err(); err != nil {
		return 0, err
	}
	return i.w.Write(p)
}

const stampLayout = "20060102T150405Z"

func fileName(status op.Status, at time.Time) string {
	return fmt.Sprintf("%s-%s-%016x.backup", status.Name, at.UTC().Format(stampLayout), status.Cluster)
}

type file struct {
	name string
	time time.Time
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
			files = append(files, file{name, at})
		case strings.HasPrefix(e.Name(), own+partial):
			err = errors.Join(err, os.Remove(name))
		}
	}
	return files, err
}

// newestValid returns the time of the first file with valid checksums, or 0. It doesn't load the state, because the
// member may not have memory for a second one.
func (s *Schedule) newestValid(files []file) int64 {
	known := s.valid
	s.valid = map[fileVersion]bool{}
	for _, f := range files {
		stat, err := os.Stat(f.name)
		if err != nil {
			continue
		}
		version := fileVersion{f.name, stat.Size(), stat.ModTime().UnixNano()}
		valid, checked := known[version]
		if !checked {
			if _, err = checkFile(f.name); err != nil {
				s.Log.Error("a backup is unusable", "error", err)
			}
			if errors.As(err, new(*os.PathError)) {
				continue // it may be readable next time
			}
			valid = err == nil
		}
		if s.valid[version] = valid; valid {
			return f.time.Unix()
		}
	}
	return 0
}
