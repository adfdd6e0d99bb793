package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"math"

	"github.com/coord-kv/coord/internal/base/vfs"
)

// Free returns the number of bytes that can still be written to the directory's file system, without the reserved ones.
func (s *Store) Free() (int64, error) {
	free, _, err := s.space()
	return free, err
}

// LacksInodes reports whether the log can't begin another file, however many bytes are free.
func (s *Store) LacksInodes() bool { return s.fs.LacksInodes(s.dir) }

// Total returns the number of bytes that the directory's file system can store when it is empty.
func (s *Store) Total() (int64, error) {
	_, total, err := s.space()
	return total, err
}

func (s *Store) space() (free, total int64, err error) {
	if free, total, err = s.fs.Free(s.dir); err != nil {
		return 0, 0, fmt.Errorf("couldn't ask for the free space: %w", err)
	}
	s.lastFree.Store(free)
	return free, total, nil
}

// muchRoom is the space in the current file above which LogRoom saves a system call: it then takes the free space from the last
// time that somebody asked.
const muchRoom = 18 << 20

// LogRoom returns the size of the entries that the log can still store, even if the file system is full. A sixteenth of
// a log file is reserved for votes, and for the empty entry with which a leader starts.
func (s *Store) LogRoom() int64 {
	s.walMu.Lock()
	defer s.walMu.Unlock()
	if s.wal == nil {
		return 0
	}
	capacity := s.wal.capacity
	room := s.wal.size - s.wal.off - capacity/16
	spare := s.lastFree.Load() - leftByLog
	if room < muchRoom {
		spare = s.spare()
	}
	// No record continues in the next file, so the rest of this one may stay unused, and up to half of the new ones.
	return max(room, (spare-capacity/16)/2, 0)
}

// leftByLog is the space that the log never takes: for the manifest, without which the member couldn't start again, and for a
// small checkpoint, without which a log that has filled the disk could never be deleted.
const leftByLog = manifestSpace + 1<<20

// spare returns how many bytes new files of the log may take, with the reserve.
func (s *Store) spare() int64 {
	free, err := s.Free()
	if err != nil {
		return math.MaxInt64 // the next append will return the error
	}
	return (free + min(s.Reserved(), math.MaxInt64-free) - leftByLog) &^ (pageBytes - 1)
}

// pageBytes is the unit in which file systems allocate space.
const pageBytes = 4 << 10

// Reserve creates a file of this size, whose space the log and the manifest can use when the file system is full. It
// replaces an earlier reserve. After ErrNoSpace, nothing is reserved.
func (s *Store) Reserve(bytes int64) error {
	if err := s.writable(); err != nil {
		return err
	}
	if s.reserved.Load() > 0 {
		if err := s.ReleaseReserve(); err != nil {
			return err
		}
	}
	name := s.path(reserveName)
	err := createFile(s.fs, name, func(f vfs.File) error {
		if err := f.Preallocate(bytes); err != nil {
			return err
		}
		return syncFailed(f.Sync())
	})
	if err != nil {
		return s.tempFailed(fmt.Errorf("couldn't reserve %d bytes: %w", bytes, err))
	}
	s.reserved.Store(bytes)
	return nil
}

// Reserved returns the size of the reserve in bytes.
func (s *Store) Reserved() int64 { return s.reserved.Load() }

// ReleaseReserve deletes the reserve.
func (s *Store) ReleaseReserve() error {
	if err := s.fs.Remove(s.path(reserveName)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("couldn't release the reserved space: %w", err)
	}
	s.reserved.Store(0)
	return nil
}

// releaseReserve reports whether there was a reserve that it has deleted.
func (s *Store) releaseReserve() bool {
	n := s.reserved.Load()
	if n == 0 || s.ReleaseReserve() != nil {
		return false
	}
	s.log.Warn("the file system is full: the reserved space is in use now", "bytes", n)
	return true
}

// room returns an error unless that many bytes are free. Call it before a step that must not fail because the disk is
// full.
func (s *Store) room(bytes int64) error {
	if err := s.writable(); err != nil {
		return err
	}
	free, err := s.Free()
	// The reserve is for this case: the step can go on although the file system is full.
	if err == nil && free < bytes && s.releaseReserve() {
		free, err = s.Free()
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrLost, err) // usually the directory itself
	}
	if free < bytes {
		return fmt.Errorf("%w: %d bytes are free, %d are needed", ErrNoSpace, free, bytes)
	}
	return nil
}

// ShrinkHistory replaces the manifest by a smaller file, which has only the newest chunks, up to this size. Deleting chunks would free
// nothing, because bbolt never shrinks its file.
func (s *Store) ShrinkHistory(keep int64) error {
	if err := s.writable(); err != nil {
		return err
	}
	return s.rebuildManifest(keep)
}
