package vfs

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

func preallocated(t testing.TB, size int64) (File, string) {
	name := filepath.Join(t.TempDir(), "log")
	f, err := OS().Create(name)
	if err == nil {
		err = f.Preallocate(size)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	return f, name
}

func newAppender(t *testing.T, f File, end int) *appender {
	if !overwritesInPlace(f.(osFile)) {
		t.Skip("temporary files aren't on ext4 or XFS")
	}
	a, ok := Appending(f, int64(end)).(*appender)
	if !ok {
		t.Fatal("the file isn't written with direct I/O")
	}
	t.Cleanup(func() { a.Close() })
	return a
}

// After each write, another descriptor reads exactly the data so far, and then zeros. The file is filled to its last byte.
func TestAppending(t *testing.T) {
	for seed := range uint64(4) {
		source := rand.NewChaCha8([32]byte{byte(seed)})
		r := rand.New(source)
		want := make([]byte, 3*zerosAhead+r.IntN(9)*block)
		f, name := preallocated(t, int64(len(want)))
		for end := 0; end < len(want); {
			if end == 0 || r.IntN(20) == 0 { // as after a restart
				again, err := OS().Open(name)
				must(t, err)
				f = newAppender(t, again, end)
			}
			sizes := []int{0, 1, r.IntN(300), r.IntN(300), block - end%block, block, r.IntN(3 * block), shortWrite + r.IntN(2), r.IntN(3 * shortWrite)}
			p := want[end:min(len(want), end+sizes[r.IntN(len(sizes))])]
			source.Read(p)
			_, err := f.WriteAt(p, int64(end))
			must(t, err)
			if got, err := os.ReadFile(name); err != nil || !bytes.Equal(got, want) {
				t.Fatalf("seed %d: the file is wrong after %d bytes at %d: %v", seed, len(p), end, err)
			}
			end += len(p)
		}
	}
}

// Short writes find blocks that were written before. Long ones are written once.
func TestZerosAhead(t *testing.T) {
	for size, want := range map[int]bool{100: true, 10 * shortWrite: false} {
		f, _ := preallocated(t, 4*zerosAhead)
		_, err := newAppender(t, f, 0).WriteAt(make([]byte, size), 0)
		must(t, errors.Join(err, f.Sync()))
		hole, err := f.(osFile).Seek(0, unix.SEEK_HOLE)
		if err != nil || hole > zerosAhead != want {
			t.Errorf("after %d bytes, the file is written up to %d: %v", size, hole, err)
		}
	}
}

// Any other write would replace data by zeros, or make the file longer.
func TestOnlyAppends(t *testing.T) {
	f, name := preallocated(t, block)
	a := newAppender(t, f, 0)
	_, err := a.WriteAt([]byte("data"), 0)
	must(t, err)
	for off, size := range map[int64]int{0: 1, 5: 1, 4: block} {
		if _, err := a.WriteAt(make([]byte, size), off); err == nil {
			t.Errorf("%d bytes were written at %d", size, off)
		}
	}
	if got, err := os.ReadFile(name); err != nil || len(got) != block || !bytes.HasPrefix(got, []byte("data\x00")) {
		t.Errorf("the file has %d bytes, and begins with %.8q: %v", len(got), got, err)
	}
}

// A file that ends within a block, or that is full, is written in the ordinary way.
func TestNotDirect(t *testing.T) {
	for size, end := range map[int64]int64{block + 1: 0, block: block} {
		if f, _ := preallocated(t, size); Appending(f, end) != f {
			t.Errorf("a file of %d bytes with %d bytes of data is written directly", size, end)
		}
	}
}

func BenchmarkAppend(b *testing.B) {
	for _, size := range []int{200, 6000, 60_000} {
		for _, appending := range []bool{false, true} {
			b.Run(fmt.Sprintf("bytes=%d/appending=%t", size, appending), func(b *testing.B) {
				f, _ := preallocated(b, int64(b.N*size/block*block+zerosAhead))
				if appending {
					f = Appending(f, 0)
					defer f.Close()
				}
				p := make([]byte, size)
				b.ResetTimer()
				for i := range b.N {
					_, err := f.WriteAt(p, int64(i*size))
					if err := errors.Join(err, f.Sync()); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
	}
}
