package storage

import (
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"os"

	"github.com/coord-kv/coord/internal/cluster/vfs"
)

// bbolt has two meta pages, which it writes in turn, and opens the newer one that is intact. If that one is damaged,
// bbolt silently returns the state before the last commit: a checkpoint would be missing, or a boot number would be
// used twice. An interrupted commit can't damage a page, because the meta data lies within one disk sector. Both pages
// must therefore be intact, and belong to consecutive commits.
const (
	boltPageHeader = 16
	boltMetaSize   = 64
	boltPageSizeAt = 8  // offset in the meta data
	boltTxidAt     = 48 // offset in the meta data
	boltSumAt      = 56 // offset in the meta data; FNV-1a of everything before it
)

// checkMetas checks both meta pages of a bbolt file.
func checkMetas(name string) error {
	f, err := os.OpenFile(name, os.O_RDONLY|vfs.NoFollow, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	first, err := readMeta(f, 0)
	if err != nil {
		return err
	}
	second, err := readMeta(f, int64(binary.NativeEndian.Uint32(first[boltPageSizeAt:])))
	if err != nil {
		return err
	}
	a, b := binary.NativeEndian.Uint64(first[boltTxidAt:]), binary.NativeEndian.Uint64(second[boltTxidAt:])
	if a+1 != b && b+1 != a {
		return &CorruptError{name, boltPageHeader, fmt.Sprintf("its meta pages are from commits %d and %d, so a write was lost", a, b)}
	}
	return nil
}

func readMeta(f *os.File, page int64) ([]byte, error) {
	meta := make([]byte, boltMetaSize)
	if _, err := f.ReadAt(meta, page+boltPageHeader); err != nil {
		return nil, &CorruptError{f.Name(), page, "a meta page can't be read: " + err.Error()}
	}
	h := fnv.New64a()
	h.Write(meta[:boltSumAt])
	if h.Sum64() != binary.NativeEndian.Uint64(meta[boltSumAt:]) {
		return nil, &CorruptError{f.Name(), page + boltPageHeader, "a meta page's checksum doesn't match"}
	}
	return meta, nil
}
