package memory

import "testing"

// A buffer has its size, and little more, whatever its pool has got back.
func TestBorrow(t *testing.T) {
	for n := 0; n <= 2*MaxReused; n += 1 + n/200 {
		for _, size := range []int{n, MaxReused} {
			b := Borrow(size)
			if len(b.Bytes) != size || cap(b.Bytes) > max(32, size+size/8) {
				t.Fatalf("Borrow(%d) has length %d and capacity %d", size, len(b.Bytes), cap(b.Bytes))
			}
			b.Release()
		}
	}
}
