package server

import (
	"testing"

	"github.com/coord-kv/coord/internal/limits/budget"
)

// TestMaxConns: the members of a process reserve file descriptors, and share the rest for client connections and spare places.
func TestMaxConns(t *testing.T) {
	for _, test := range []struct{ may, members, files, want int }{
		{16384, 1, 1 << 20, 16384},
		{16384, 1, 16384 + ownFiles + 256, 16384},
		{16384, 1, 16384, 16384 - ownFiles - 256},
		{16384, 3, 20_000, (20_000-ownFiles)/3 - 256},
		{100, 1, 1024, 100},
		{16384, 1, 1024, 1024 - ownFiles - 48},
		{16384, 1, 256, 120},
		{16384, 3, 64, 5},
	} {
		got, why := maxConns(test.may, test.members, test.files, budget.Of(8<<30))
		if got != test.want || (why != "") != (got < test.may) {
			t.Errorf("%d of %d members with %d files: %d, %q", test.may, test.members, test.files, got, why)
		}
	}
}

func TestFilesAreNotBlamedForMemory(t *testing.T) {
	if _, why := maxConns(32768, 1, 20_000, budget.Of(192<<20)); why != "" {
		t.Errorf("the memory allows fewer connections than the files, but the message is %q", why)
	}
}
