package memory

import (
	"math/bits"
	"sync"
)

// A Buffer has bytes that are needed only for a short time, such as those of a request.
type Buffer struct {
	Bytes []byte // must not be replaced
}

// Buffers of up to MaxReused bytes are used again. Larger ones are rare, so they would mostly lie
// idle.
const MaxReused = 64 << 10

// Each doubling of the size has eight pools, so a buffer is at most an eighth larger than the bytes
// that its user has counted. The collector empties the pools.
var buffers [8*11 + 1]sync.Pool

// poolFor returns the pool for n bytes, and the capacity of its buffers.
func poolFor(n int) (pool *sync.Pool, capacity int) {
	last := max(n, 32) - 1
	shift := bits.Len(uint(last)) - 4
	eighths := last>>shift + 1
	return &buffers[8*shift+eighths-24], eighths << shift
}

// Borrow returns a buffer of n bytes, which may still have the content of an earlier use.
func Borrow(n int) *Buffer {
	if n > MaxReused {
		return &Buffer{make([]byte, n)}
	}
	pool, capacity := poolFor(n)
	b, ok := pool.Get().(*Buffer)
	if !ok {
		b = &Buffer{make([]byte, capacity)}
	}
	b.Bytes = b.Bytes[:n]
	return b
}

// BorrowCopy returns a buffer with a copy of p.
func BorrowCopy(p []byte) *Buffer {
	b := Borrow(len(p))
	copy(b.Bytes, p)
	return b
}

// Release lets Borrow return the buffer again, so nothing may refer to its bytes any more. If that
// is uncertain, leave the buffer to the collector. b may be nil.
func (b *Buffer) Release() {
	if b != nil && cap(b.Bytes) <= MaxReused {
		pool, _ := poolFor(cap(b.Bytes))
		pool.Put(b)
	}
}
