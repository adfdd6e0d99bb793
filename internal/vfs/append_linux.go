package vfs

import "golang.org/x/sys/unix"

// Appending returns a file to use instead of f, whose syncs are faster (BenchmarkAppend). f must be preallocated, and have only
// zeros from end on. One goroutine at a time may write.
//
// The first write to a preallocated block changes metadata, which the next sync has to write too. So a short write is followed by
// zeros for many blocks at once. A long one isn't: it would gain little, and double what the disk has to write. Direct I/O would
// add about 2 % to the rate of requests.
func Appending(f File, end int64) File {
	o, ok := f.(osFile)
	if !ok || !overwritesInPlace(o) {
		return f
	}
	size, err := f.Size()
	if err != nil {
		return f
	}
	return &appender{File: f, size: size, written: end}
}

// overwritesInPlace reports whether a block can be written twice without new space. On other file systems, the zeros would use
// up what Preallocate has reserved.
func overwritesInPlace(f osFile) bool {
	var st unix.Statfs_t
	return unix.Fstatfs(int(f.Fd()), &st) == nil && (st.Type == unix.EXT4_SUPER_MAGIC || st.Type == unix.XFS_SUPER_MAGIC)
}

const (
	shortWrite = 16 << 10
	zerosAhead = 256 << 10
)

// zeros are written in small pieces. For a larger write, the page cache makes larger pages, which each sync has to go through.
var zeros [16 << 10]byte

type appender struct {
	File
	size    int64
	written int64 // end of the data, or of the zeros after it
	mean    int   // size of recent writes
}

func (a *appender) WriteAt(p []byte, off int64) (int, error) {
	n, err := a.File.WriteAt(p, off)
	end := off + int64(len(p))
	if a.mean += (len(p) - a.mean) / 8; end <= a.written {
		return n, err
	}
	for a.written = end; err == nil && a.mean <= shortWrite && a.written < min(end+zerosAhead, a.size); {
		piece := zeros[a.written%int64(len(zeros)):]
		piece = piece[:min(int64(len(piece)), a.size-a.written)]
		_, err = a.File.WriteAt(piece, a.written)
		a.written += int64(len(piece))
	}
	return n, err
}
