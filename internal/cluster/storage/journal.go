package storage

import (
	"errors"
	"io/fs"

	"github.com/coord-kv/coord/internal/base/vfs"
)

// DefaultJournalBytes is the size limit of the journal in a new directory.
const DefaultJournalBytes = 256 << 20

// JournalDir returns the place for the journal, which may not exist yet.
func (s *Store) JournalDir() (vfs.FS, string) { return s.fs, s.path(journalName) }

// JournalBytes returns the size limit of the directory's journal, or 0 if it has none.
//
// An older directory has no limit on record. It gets one that loses none of its files.
func (s *Store) JournalBytes() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.journal != nil {
		return *s.journal
	}

	files, err := s.fs.List(s.path(journalName)) // the journal reports an error of its directory
	if errors.Is(err, fs.ErrNotExist) || (err == nil && len(files) == 0) {
		return 0
	}
	var bytes int64
	for _, f := range files {
		bytes += f.Size
	}
	return max(DefaultJournalBytes, bytes+bytes/8) // the journal counts more than its files' sizes
}

// SetJournalBytes changes the result of JournalBytes, also for later starts.
func (s *Store) SetJournalBytes(bytes int64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.setJournalBytes(bytes)
}

func (s *Store) setJournalBytes(bytes int64) error {
	if s.journal != nil && *s.journal == bytes {
		return nil
	}
	if err := s.put(journalKey, encodeNumber(uint64(bytes))); err != nil {
		return err
	}
	s.journal = &bytes
	return nil
}
