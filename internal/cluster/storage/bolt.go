package storage

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/coord-kv/coord/internal/cluster/vfs"
)

// boltManifest is a Manifest in a bbolt file.
//
// bbolt has checksums only on its two meta pages. If other pages are damaged, it panics, faults or returns wrong
// values. Every call of bbolt therefore goes through guard, and values adds checksums of its own.
type boltManifest struct {
	name string

	size int64 // the largest size that the file has had; bbolt never shrinks it

	// Only rewrite changes these fields, while no Commit runs.
	mu   sync.RWMutex // keeps db open for readers
	db   *bbolt.DB
	file *os.File // of db
	pin  vfs.Pin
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
	err := checkMetas(name) // also because bbolt would initialize an empty file
	if errors.Is(err, fs.ErrNotExist) && create {
		return createBolt(dir, name)
	}
	if err != nil {
		return nil, err
	}
	return openBolt(name, 0)
}

// createBolt renames the file to its final name only when it is complete and durable, because bbolt can't open a file
// that a power failure left incomplete.
func createBolt(dir, name string) (Manifest, error) {
	temp := name + tempSuffix
	m, err := openBolt(temp, os.O_CREATE)
	if err != nil {
		return nil, err
	}
	err = m.db.Update(func(tx *bbolt.Tx) error {
		_, err := tx.CreateBucket(boltBucket)
		return err
	})
	if err := errors.Join(err, m.Close()); err != nil {
		return nil, fmt.Errorf("couldn't create %s: %w", temp, err)
	}
	if err := os.Rename(temp, name); err != nil {
		return nil, err
	}
	if err := vfs.OS().SyncDir(dir); err != nil {
		return nil, err
	}
	return openBolt(name, 0)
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
		m.size = m.Size()
		m.file, m.pin = file, vfs.NewPin(vfs.OS(), name)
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
	var damage *CorruptError
	var sys syscall.Errno
	if errors.As(err, &damage) {
		return err
	}
	if errors.Is(err, bolterrors.ErrTimeout) {
		return &RefusedError{m.name, "another process has the file open", "stop it; it may be a tool that reads the file"}
	}
	if errors.As(err, &sys) || errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("couldn't open %s: %w", m.name, err)
	}
	return &CorruptError{m.name, -1, err.Error()}
}

// guard converts a panic or a memory fault into a CorruptError.
func (m *boltManifest) guard(f func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil {
			err = &CorruptError{m.name, -1, fmt.Sprintf("reading it failed: %v", p)}
		}
	}()
	return f()
}

func (m *boltManifest) moved() bool { return m.pin.Moved() }

// rewrite copies the open file, which has lost its name, and continues with the copy.
func (m *boltManifest) rewrite() error {
	err := createFile(vfs.OS(), m.name, func(f vfs.File) error {
		w := &pacedFile{f: f}
		// Not Tx.WriteTo: it can put the newer meta page where the next commit goes, which checkMetas takes for a lost write.
		if _, err := io.Copy(w, io.NewSectionReader(m.file, 0, math.MaxInt64)); err != nil {
			return err
		}
		return w.sync()
	})
	if err != nil {
		return err
	}
	if err := vfs.OS().SyncDir(filepath.Dir(m.name)); err != nil {
		return err
	}
	copied, err := openBolt(m.name, 0)
	if err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	_ = m.Close() // nobody reads the old file again
	m.db = copied.db
	m.file, m.pin = copied.file, copied.pin
	return nil
}

func (m *boltManifest) view(f func(b *bbolt.Bucket) error) error {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.guard(func() error {
		return m.db.View(func(tx *bbolt.Tx) error {
			b := tx.Bucket(boltBucket)
			if b == nil {
				return &CorruptError{m.name, -1, "its bucket is missing"}
			}
			return f(b)
		})
	})
}

func (m *boltManifest) Scan(prefix string, f func(string, []byte) error) error {
	return m.view(func(b *bbolt.Bucket) error {
		c := b.Cursor()
		for k, v := c.Seek([]byte(prefix)); k != nil && strings.HasPrefix(string(k), prefix); k, v = c.Next() {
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
		value = bytes.Clone(b.Get([]byte(key)))
		return nil
	})
	return value, err
}

func (m *boltManifest) Commit(set map[string][]byte, drop []string) error {
	defer func() { m.size = max(m.size, m.Size()) }()
	return m.guard(func() error {
		return m.db.Update(func(tx *bbolt.Tx) error {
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
	return m.guard(m.db.Close)
}
