package storage

import (
	"crypto/sha256"
	"hash"
	"sync"
)

// hashedTogether is the number of bytes for one job. Fewer would make the jobs' wake-ups count.
const hashedTogether = 1 << 20

// sideHash computes a SHA-256 on a second goroutine. Without the processor's SHA instructions, the
// hash is 40 % of the work of writing a checkpoint.
//
// A job ends by itself, so a writer that fails has nothing to close.
type sideHash struct {
	filling []byte // not yet given to a job

	job     sync.WaitGroup // while it runs, it owns the following fields
	hashing []byte
	hash    hash.Hash
}

func newSideHash() *sideHash { return &sideHash{hash: sha256.New()} }

func (h *sideHash) add(p []byte) {
	h.filling = append(h.filling, p...)
	if len(h.filling) < hashedTogether {
		return
	}

	h.job.Wait()
	h.filling, h.hashing = h.hashing[:0], h.filling
	h.job.Go(func() { h.hash.Write(h.hashing) })
}

// sum returns the hash of all bytes so far.
func (h *sideHash) sum() [sha256.Size]byte {
	h.job.Wait()
	h.hash.Write(h.filling)
	h.filling = h.filling[:0]
	return [sha256.Size]byte(h.hash.Sum(nil))
}
