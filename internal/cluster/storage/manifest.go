package storage

import (
	"bytes"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"sync"
)

// Manifest stores a few values, which say which files are current. Its methods are safe for concurrent use. Scan and Get
// see a Commit completely or not at all.
type Manifest interface {
	// Scan calls f with all keys that begin with prefix, in order, and their values. A value is valid only during the
	// call.
	Scan(prefix string, f func(key string, value []byte) error) error
	// Get returns a copy of a value, or nil if there is none.
	Get(key string) ([]byte, error)
	// Commit sets and deletes values. It is atomic, and durable when it returns. After an error, it may or may not have
	// taken effect.
	Commit(set map[string][]byte, drop []string) error
	// Check returns an error if the next start wouldn't find the last commit. It doesn't read the values.
	Check() error
	// Replace calls fill with an empty manifest, which then takes the place of this one, atomically and durably. fill may
	// read this manifest. No Commit may run meanwhile.
	Replace(fill func(Manifest) error) error
	// Size returns the size on disk in bytes.
	Size() int64
	Close() error
}

// ManifestOpener opens the manifest of a data directory. If there is none, it creates one if create is set. Otherwise
// it returns fs.ErrNotExist.
type ManifestOpener func(dir string, create bool) (Manifest, error)

// MemManifest is a Manifest in memory, for tests and for members without a disk. It keeps its values after Close, like
// a disk after a crash. Its Open method is a ManifestOpener.
type MemManifest struct {
	mu     sync.Mutex
	made   bool
	values map[string][]byte
}

// NewMemManifest returns a manifest that has to be created by Open.
func NewMemManifest() *MemManifest { return &MemManifest{values: make(map[string][]byte)} }

// Open opens the manifest, or creates it.
func (m *MemManifest) Open(dir string, create bool) (Manifest, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.made && !create {
		return nil, fmt.Errorf("%s/%s: %w", dir, manifestName, fs.ErrNotExist)
	}
	m.made = true
	return m, nil
}

// Scan implements Manifest.
func (m *MemManifest) Scan(prefix string, f func(string, []byte) error) error {
	m.mu.Lock()
	values := maps.Clone(m.values) // values are replaced, never changed
	m.mu.Unlock()
	for _, key := range slices.Sorted(maps.Keys(values)) {
		if strings.HasPrefix(key, prefix) {
			if err := f(key, values[key]); err != nil {
				return err
			}
		}
	}
	return nil
}

// Get implements Manifest.
func (m *MemManifest) Get(key string) ([]byte, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return bytes.Clone(m.values[key]), nil
}

// Commit implements Manifest.
func (m *MemManifest) Commit(set map[string][]byte, drop []string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, key := range drop {
		delete(m.values, key)
	}
	for key, value := range set {
		m.values[key] = bytes.Clone(value)
	}
	return nil
}

// Check implements Manifest.
func (m *MemManifest) Check() error { return nil }

// Replace implements Manifest.
func (m *MemManifest) Replace(fill func(Manifest) error) error {
	fresh := NewMemManifest()
	if err := fill(fresh); err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.values = fresh.values
	return nil
}

// Size implements Manifest.
func (m *MemManifest) Size() (n int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for key, value := range m.values {
		n += int64(len(key) + len(value))
	}
	return n
}

// Close implements Manifest.
func (m *MemManifest) Close() error { return nil }
