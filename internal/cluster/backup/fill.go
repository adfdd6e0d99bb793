package backup

import (
	"cmp"
	"io"
	"sync"

	"github.com/coord-kv/coord/internal/base/vfs"
)

// pieceBytes is how much is synced at a time. The log of a member may have to wait for all unwritten data of its file system.
const pieceBytes = 8 << 20

// fill writes a backup into an empty file, syncs it, and verifies what it reads back. These three steps take about equally long, so
// they form a pipeline: while one piece is written, the one before is synced, and the one before that is verified.
func fill(f vfs.File, write func(io.Writer) error) (Info, error) {
	written := make(chan int64) // the size of the file after each piece
	synced := make(chan int64)
	var (
		stages            sync.WaitGroup
		info              Info
		syncErr, checkErr error
	)
	stages.Go(func() {
		defer close(synced)
		for size := range written {
			syncErr = cmp.Or(syncErr, f.Sync())
			synced <- size
		}
	})
	stages.Go(func() {
		info, checkErr = Check(&pieceReader{f: f, sizes: synced}, "the new file")
		for range synced { // after damage, the other stages must still get to their ends
		}
	})
	w := &pieceWriter{f: f, sizes: written}
	err := write(w)
	if err == nil {
		written <- w.size
	}
	close(written)
	stages.Wait()
	// The earliest stage has the cause: after a failed write, the check finds a file that ends too early.
	if err = cmp.Or(err, syncErr, checkErr); err != nil {
		return Info{}, err
	}
	return info, nil
}

// pieceWriter appends to a file, and sends its size after each piece.
type pieceWriter struct {
	f          vfs.File
	sizes      chan<- int64
	size, sent int64
}

func (w *pieceWriter) Write(p []byte) (int, error) {
	n, err := w.f.WriteAt(p, w.size)
	w.size += int64(n)
	if err == nil && w.size-w.sent >= pieceBytes {
		w.sent = w.size
		w.sizes <- w.size
	}
	return n, err
}

// pieceReader reads a file up to the last size that it has received. The file ends when the channel is closed.
type pieceReader struct {
	f            vfs.File
	sizes        <-chan int64
	offset, size int64
}

func (r *pieceReader) Read(p []byte) (int, error) {
	for r.offset == r.size {
		size, more := <-r.sizes
		if !more {
			return 0, io.EOF
		}
		r.size = size
	}
	n, err := r.f.ReadAt(p[:min(int64(len(p)), r.size-r.offset)], r.offset)
	r.offset += int64(n)
	return n, err
}
