package storage

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/coord-kv/coord/internal/base/vfs"
)

// boltManifest is a Manifest in a bbolt file.
//
// bbolt has checksums only on its two meta pages. If other pages are damaged, it panics, faults or returns wrong
// values. Every call of bbolt therefore goes through guard, and values adds checksums of its own.
type boltManifest struct {
	name string

	// mu lets one call use bbolt at a time. A panic can leave a lock of bbolt held, and a call that waited for it would never return.
	mu sync.Mutex
	boltHandle
}

// boltHandle is an open bbolt file.
type boltHandle struct {
	db     *bbolt.DB
	file   *os.File // of db
	pin    vfs.Pin  // with the largest size that the file has had; bbolt never shrinks it
	commit boltCommit

	panicked bool  // db must not be closed
	unusable error // why db must not be used at all; may be nil
}

var boltBucket = []byte("manifest")

const (
	// boltStep is the number of bytes by which the file grows. With manifestSpace free, a commit can't fail because the
	// disk is full.
	boltStep      = 1 << 20
	manifestSpace = 2 * boltStep
	// boltMap is the size of the mapped address space. If the file outgrew it, bbolt's writer would have to wait for
	// readers before it could map the file again. Manifests are far smaller.
	boltMap = 1 << 30
)

// OpenBolt opens the manifest of a directory on the real file system. It is a ManifestOpener.
func OpenBolt(dir string, create bool) (Manifest, error) {
	name := filepath.Join(dir, manifestName)
	_, err := readCommit(name) // also because bbolt would initialize an empty file
	if errors.Is(err, fs.ErrNotExist) && create {
		m := &boltManifest{name: name}
		if err := m.Replace(func(Manifest) error { return nil }); err != nil {
			return nil, err
		}
		return m, nil
	}
	if err != nil {
		return nil, err
	}
	return openBolt(name, 0)
}

// Replace renames the new file only when it is complete and durable, because bbolt can't open a file that a power failure left
// incomplete.
func (m *boltManifest) Replace(fill func(Manifest) error) error {
	temp := m.name + tempSuffix
	_ = os.Remove(temp) // if one is left and stays, creating it fails
	defer os.Remove(temp)
	fresh, err := openBolt(temp, os.O_CREATE|os.O_EXCL)
	if err != nil {
		return err
	}
	err = fresh.update(func(tx *bbolt.Tx) error {
		_, err := tx.CreateBucket(boltBucket)
		return err
	})
	if err == nil {
		err = fill(fresh)
	}
	if err := errors.Join(err, fresh.Close()); err != nil {
		return fmt.Errorf("couldn't create %s: %w", temp, err)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	_ = m.close() // nobody reads the old file again, and Windows can't replace an open one
	if err := os.Rename(temp, m.name); err != nil {
		return err
	}
	if err := vfs.OS().SyncDir(filepath.Dir(m.name)); err != nil {
		return err
	}
	if fresh, err = openBolt(m.name, 0); err != nil {
		return err
	}
	m.boltHandle = fresh.boltHandle
	return nil
}

func openBolt(name string, flag int) (*boltManifest, error) {
	m := &boltManifest{name: name}
	var file *os.File
	err := m.guard(func() (err error) {
		m.db, err = bbolt.Open(name, 0o600, &bbolt.Options{
			Timeout:         time.Second,
			FreelistType:    bbolt.FreelistMapType,
			InitialMmapSize: min(boltMap, vfs.MaxSpareMapping),
			NoStatistics:    true,
			OpenFile: func(name string, given int, mode os.FileMode) (f *os.File, err error) {
				// bbolt always asks to create the file. A missing manifest must stay missing.
				file, err = os.OpenFile(name, given&^os.O_CREATE|flag|vfs.NoFollow, mode)
				return file, err
			},
		})
		return err
	})
	if err == nil {
		m.db.AllocSize = boltStep
		m.file = file
		m.remember()
		return m, nil
	}
	if file != nil {
		// After a panic, bbolt doesn't close the file, and the memory mapping would keep the lock even of a closed
		// file.
		vfs.Unlock(file)
		file.Close()
	}
	return nil, m.classify(err)
}

// classify distinguishes a damaged file from an error of the operating system.
func (m *boltManifest) classify(err error) error {
	var sys syscall.Errno
	if _, ok := errors.AsType[*CorruptError](err); ok {
		return err
	}
	if errors.Is(err, bolterrors.ErrTimeout) {
		return obstacle(m.name, "another process has the file open", "stop it; it may be a tool that reads the file")
	}
	if errors.As(err, &sys) || errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("couldn't open %s: %w", m.name, err)
	}
	return &CorruptError{m.name, -1, err.Error()}
}

// guard converts a panic or a memory fault into a CorruptError.
func (m *boltManifest) guard(f func() error) (err error) {
	defer vfs.Finished.Add(1)
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil {
			m.panicked = true
			if _, ok := p.(runtime.Error); ok { // its text would suggest a bug
				p = "it is too short, or a page has invalid content"
			}
			err = &CorruptError{m.name, -1, fmt.Sprintf("reading it failed: %v", p)}
		}
	}()
	return f()
}

// remember notes how the file looks after a commit. If another program changes it at this very moment, the next Check fails, or the
// checksums of the values do.
func (m *boltManifest) remember() {
	m.commit, _ = readCommitOf(m.file)
	if !m.pin.Changed() {
		m.pin = vfs.NewPin(vfs.OS(), m.name)
	}
}

func (m *boltManifest) Check() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.unusable != nil {
		return m.unusable
	}
	if m.pin.Changed() {
		return fmt.Errorf("%s was deleted, shortened or replaced", m.name)
	}
	now, err := readCommitOf(m.file)
	if err == nil && now != m.commit {
		err = &CorruptError{m.name, -1, "it isn't as the last commit has left it"}
	}
	return err
}

// transact runs f in a transaction that begin starts.
func (m *boltManifest) transact(begin func(*bbolt.DB, func(*bbolt.Tx) error) error, f func(*bbolt.Tx) error) error {
	if m.unusable != nil {
		return m.unusable
	}
	begun := false
	err := m.guard(func() error {
		return begin(m.db, func(tx *bbolt.Tx) error {
			begun = true
			// Otherwise the event history would gather in the process's memory: a start checks all of it, and a commit reads the
			// neighbours of its chunks.
			defer vfs.ReleaseMapping(m.db.Info().Data, min(m.commit.size, boltMap))
			return f(tx)
		})
	})
	if !begun && m.panicked {
		m.unusable = err // bbolt releases its locks only after a panic within the transaction
	}
	return err
}

func (m *boltManifest) update(f func(*bbolt.Tx) error) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	defer m.remember()
	return m.transact((*bbolt.DB).Update, f)
}

func (m *boltManifest) view(f func(b *bbolt.Bucket) error) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.transact((*bbolt.DB).View, func(tx *bbolt.Tx) error {
		b := tx.Bucket(boltBucket)
		if b == nil {
			return &CorruptError{m.name, -1, "its bucket is missing"}
		}
		return f(b)
	})
}

// uncache makes the next reads come from the disk.
func (m *boltManifest) uncache() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.unusable != nil {
		return
	}
	_ = m.guard(func() error { // Info touches the mapping, which faults if the file is empty; the next read reports that
		vfs.UncacheMapping(m.file.Fd(), m.db.Info().Data, min(m.commit.size, boltMap))
		return nil
	})
}

func (m *boltManifest) Scan(prefix string, f func(string, []byte) error) error {
	return m.view(func(b *bbolt.Bucket) error {
		c := b.Cursor()
		for k, v := c.Seek([]byte(prefix)); k != nil && strings.HasPrefix(string(k), prefix); k, v = c.Next() {
			vfs.Prefetch(v)
			if err := f(string(k), v); err != nil {
				return err
			}
		}
		return nil
	})
}

func (m *boltManifest) Get(key string) (value []byte, err error) {
	err = m.view(func(b *bbolt.Bucket) error {
		// bbolt's value is in its memory mapping, and valid only during the transaction.
		mapped := b.Get([]byte(key))
		vfs.Prefetch(mapped)
		value = bytes.Clone(mapped)
		return nil
	})
	return value, err
}

func (m *boltManifest) Commit(set map[string][]byte, drop []string) error {
	return m.update(func(tx *bbolt.Tx) error {
		b := tx.Bucket(boltBucket)
		for _, key := range drop {
			if err := b.Delete([]byte(key)); err != nil {
				return err
			}
		}
		for _, key := range slices.Sorted(maps.Keys(set)) {
			if err := b.Put([]byte(key), set[key]); err != nil {
				return err
			}
		}
		return nil
	})
}

func (m *boltManifest) Size() int64 {
	info, err := os.Stat(m.name)
	if err != nil {
		return 0
	}
	return info.Size()
}

func (m *boltManifest) Close() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.close()
}

func (m *boltManifest) close() error {
	db := m.db
	m.db, m.unusable = nil, fmt.Errorf("%s is closed", m.name)
	switch {
	case db == nil:
		return nil
	case m.panicked: // db.Close could wait for ever; the mapping stays until the process ends
		vfs.Unlock(m.file)
		return m.file.Close()
	}
	return m.guard(db.Close)
}
