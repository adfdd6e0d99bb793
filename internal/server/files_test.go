package server

import "testing"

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
		got, why := maxConns(test.may, test.members, test.files)
		if got != test.want || (why != "") != (got < test.may) {
			t.Errorf("%d of %d members with %d files: %d, %q", test.may, test.members, test.files, got, why)
		}
	}
}
