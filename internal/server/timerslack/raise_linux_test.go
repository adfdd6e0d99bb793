package timerslack

import (
	"runtime"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func setAll(t *testing.T, d time.Duration) {
	var limit unix.Rlimit // not freeSignals, whose mistakes must fail the test
	if unix.Getrlimit(unix.RLIMIT_SIGPENDING, &limit) != nil || limit.Cur < 2*minFreeSignals {
		t.Skip("too few signals can be queued")
	}
	if _, _, errno := syscall.AllThreadsSyscall(syscall.SYS_PRCTL, unix.PR_SET_TIMERSLACK, uintptr(d), 0); errno != 0 {
		t.Skip("this test is linked with cgo:", errno)
	}
}

// slacks returns the slack of many threads, both old and new ones.
func slacks() []time.Duration {
	all := make([]time.Duration, 32)
	var locked, done sync.WaitGroup
	locked.Add(len(all))
	for i := range all {
		done.Go(func() {
			runtime.LockOSThread()
			all[i] = current()
			locked.Done()
			locked.Wait()
		})
	}
	done.Wait()
	return all
}

func TestRaise(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	for _, c := range []struct {
		name         string
		procs        int
		before, want time.Duration
	}{
		{"default", 2, kernelDefault, slack},
		{"chosen by the user", 2, time.Microsecond, time.Microsecond},
		{"one processor", 1, kernelDefault, kernelDefault},
		{"many processors", 8, kernelDefault, kernelDefault},
	} {
		runtime.GOMAXPROCS(c.procs)
		setAll(t, c.before)
		if raised := Raise(); raised != (c.want != c.before) {
			t.Errorf("%s: Raise returned %t", c.name, raised)
		}
		for _, got := range slacks() {
			if got != c.want {
				t.Fatalf("%s: a thread has a slack of %v, want %v", c.name, got, c.want)
			}
		}
	}
}

// Without the check, Raise wouldn't return.
func TestNoSignals(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))
	setAll(t, kernelDefault)
	var old unix.Rlimit
	err := unix.Getrlimit(unix.RLIMIT_SIGPENDING, &old)
	if err == nil {
		err = unix.Setrlimit(unix.RLIMIT_SIGPENDING, &unix.Rlimit{Max: old.Max})
	}
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Setrlimit(unix.RLIMIT_SIGPENDING, &old)
	if Raise() {
		t.Error("Raise returned true")
	}
}
