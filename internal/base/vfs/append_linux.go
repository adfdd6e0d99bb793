package vfs

import (
	"errors"
	"fmt"
	"os"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Appending returns a file to use instead of f, whose writes and syncs are faster (BenchmarkAppend). f must be preallocated, and
// have only zeros from end on. Each write must begin where the last one has ended, and must not overlap with a read.
//
// Writes bypass the page cache (O_DIRECT). That saves allocating and writing back pages that are rarely read.
// Sync is still needed, for the disk's own cache. If the file system refuses direct I/O, Appending returns f.
func Appending(f File, end int64) File {
	o, ok := f.(osFile)
	if !ok || !overwritesInPlace(o) {
		return f
	}
	size, err := f.Size()
	if err != nil || size%block != 0 { // a write of the last block would make the file longer
		return f
	}
	direct, err := os.OpenFile(o.Name(), os.O_RDWR|unix.O_DIRECT, 0)
	if err != nil {
		return f
	}
	a := &appender{File: f, direct: direct, buf: aligned(block), size: size, end: end, written: end}
	if _, err := direct.ReadAt(a.buf, end-end%block); err != nil { // also fails if the disk has larger blocks
		direct.Close()
		return f
	}
	return a
}

// overwritesInPlace reports whether a block can be written twice without new space. On other file systems, the zeros would use
// up what Preallocate has reserved.
func overwritesInPlace(f osFile) bool {
	var st unix.Statfs_t
	return unix.Fstatfs(int(f.Fd()), &st) == nil && (st.Type == unix.EXT4_SUPER_MAGIC || st.Type == unix.XFS_SUPER_MAGIC)
}

// block is the unit of direct I/O: of offsets, lengths and addresses in memory.
const block = 4 << 10

// The first write to a preallocated block changes metadata, which the next sync has to write too. So a short write is followed by
// zeros for many blocks at once. A long one isn't: it would gain little, and double what the disk has to write.
const (
	shortWrite = 16 << 10
	zerosAhead = 256 << 10
)

type appender struct {
	File
	direct  *os.File
	buf     []byte // begins with the data of the block that contains end
	size    int64
	end     int64 // of the data
	written int64 // end of the data, or of the zeros after it
	mean    int   // size of recent writes
}

func (a *appender) WriteAt(p []byte, off int64) (int, error) {
	end := off + int64(len(p))
	if off != a.end || end > a.size {
		return 0, fmt.Errorf("can't append %d bytes at %d: %s has %d bytes, and its data ends at %d", len(p), off, a.direct.Name(), a.size, a.end)
	}
	from, to := off-off%block, (end+block-1)/block*block
	a.mean += (len(p) - a.mean) / 8
	if end > a.written && a.mean <= shortWrite {
		to = min(to+zerosAhead, a.size)
	}
	if int64(len(a.buf)) < to-from {
		larger := aligned((to - from) * 5 / 4)
		copy(larger, a.buf[:block])
		a.buf = larger
	}
	copy(a.buf[off-from:], p)
	clear(a.buf[end-from : to-from])
	if _, err := a.direct.WriteAt(a.buf[:to-from], from); err != nil {
		return 0, err
	}
	copy(a.buf, a.buf[end-end%block-from:end-from])
	a.end, a.written = end, max(a.written, to)
	return len(p), nil
}

func (a *appender) Close() error { return errors.Join(a.direct.Close(), a.File.Close()) }

// aligned returns n bytes whose address is a multiple of block.
func aligned(n int64) []byte {
	b := make([]byte, n+block)
	skip := -uintptr(unsafe.Pointer(&b[0])) % block
	return b[skip:][:n:n]
}
