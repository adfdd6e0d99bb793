package testenv

import "testing"

// "go test -short ./..." is the run for each change. It starts no process, and leaves out the few tests that take longest.

// NeedProcesses skips a test that starts a process, with -short.
func NeedProcesses(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("the test starts a process, which -short rules out")
	}
}

// Long skips a test that takes seconds, with -short.
func Long(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("the test takes too long for -short")
	}
}

// Sample reports whether a test with many seeds or cases should run only a few: with -short, and with the race detector,
// which makes them ten times slower.
func Sample() bool { return testing.Short() || raceDetector }
