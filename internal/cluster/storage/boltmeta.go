package storage

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"hash/fnv"
	"io"
	"os"

	"github.com/coord-kv/coord/internal/base/vfs"
)

// bbolt has two meta pages, which it writes in turn, and opens the newer one that is intact. If that one is damaged,
// bbolt silently returns the state before the last commit: a checkpoint would be missing, or a boot number would be
// used twice. An interrupted commit can't damage a page, because the meta data lies within one disk sector. Both pages
// must therefore be intact, and belong to consecutive commits.
const (
	boltPageHeader = 16
	boltMetaSize   = 64
	boltPageSizeAt = 8  // offset in the meta data
	boltFreeAt     = 32 // offset in the meta data; the page with the list of free pages
	boltPagesAt    = 40 // offset in the meta data; the number of pages
	boltTxidAt     = 48 // offset in the meta data
	boltSumAt      = 56 // offset in the meta data; FNV-1a of everything before it
)

// boltCommit identifies the last commit in a bbolt file.
type boltCommit struct {
	txid     uint64
	size     int64  // bytes of the pages in use
	freelist uint32 // checksum of the list of free pages; a running bbolt never reads it, but the next start does
}

// readCommit checks both meta pages of a bbolt file, and returns its last commit.
func readCommit(name string) (boltCommit, error) {
	f, err := os.OpenFile(name, os.O_RDONLY|vfs.NoFollow, 0)
	if err != nil {
		return boltCommit{}, err
	}
	defer f.Close()
	return readCommitOf(f)
}

func readCommitOf(f *os.File) (boltCommit, error) {
	last, err := readMeta(f, 0)
	if err != nil {
		return boltCommit{}, err
	}
	pageSize := int64(binary.NativeEndian.Uint32(last[boltPageSizeAt:]))
	other, err := readMeta(f, pageSize)
	if err != nil {
		return boltCommit{}, err
	}
	field := func(meta []byte, at int) uint64 { return binary.NativeEndian.Uint64(meta[at:]) }
	a, b := field(last, boltTxidAt), field(other, boltTxidAt)
	if a+1 != b && b+1 != a {
		return boltCommit{}, &CorruptError{f.Name(), boltPageHeader, fmt.Sprintf("its meta pages are from commits %d and %d, so a write was lost", a, b)}
	}
	if b > a {
		last = other
	}
	c := boltCommit{txid: max(a, b), size: int64(field(last, boltPagesAt)) * pageSize}
	at := int64(field(last, boltFreeAt)) * pageSize
	var header [boltPageHeader]byte // it ends with the number of further pages
	sum := crc32.NewIEEE()
	if _, err = f.ReadAt(header[:], at); err == nil {
		pages := 1 + int64(binary.NativeEndian.Uint32(header[boltPageHeader-4:]))
		_, err = io.Copy(sum, io.NewSectionReader(f, at, pages*pageSize))
	}
	if err != nil {
		return c, &CorruptError{f.Name(), at, "the list of free pages can't be read: " + err.Error()}
	}
	c.freelist = sum.Sum32()
	return c, nil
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
