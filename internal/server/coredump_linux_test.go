package server

import (
	"testing"

	"golang.org/x/sys/unix"
)

// With a core file size limit of 0, and only then, the kernel dumps nothing, not even to a pipe.
func TestCoreLimit(t *testing.T) {
	var was unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_CORE, &was); err != nil {
		t.Fatal(err)
	}
	defer unix.Setrlimit(unix.RLIMIT_CORE, &was)
	defer unix.Prctl(unix.PR_SET_DUMPABLE, 1, 0, 0, 0)
	for _, limit := range []uint64{0, was.Max} {
		unix.Prctl(unix.PR_SET_DUMPABLE, 1, 0, 0, 0)
		unix.Setrlimit(unix.RLIMIT_CORE, &unix.Rlimit{Cur: limit, Max: was.Max})
		err := enforceCoreLimit()
		if dumpable, _ := unix.PrctlRetInt(unix.PR_GET_DUMPABLE, 0, 0, 0, 0); err != nil || (dumpable == 0) != (limit == 0) {
			t.Errorf("with the limit %d: dumpable %d, %v", limit, dumpable, err)
		}
	}
}
