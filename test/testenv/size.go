package testenv

import (
	"flag"
	"testing"
)

// A run of the tests has one of three sizes:
//
//	go test -short ./...   starts no process, and leaves out the long tests
//	go test ./...          leaves out the long tests
//	go test -run . ./...   runs all of them
//
// -run is the switch, and not a variable or a build tag, so that a command that names a long test never skips it.

// NeedProcesses skips a test that starts a process, with -short.
func NeedProcesses(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("the test starts a process, which -short rules out")
	}
}

// Long skips a test that takes seconds, unless -run selects it.
func Long(t testing.TB) {
	t.Helper()
	if quick() {
		t.Skip("the test takes long, so it needs -run, without -short")
	}
}

// Sample reports whether a test with many seeds or cases should run only a few: where [Long] would skip it, and with the race
// detector, which makes them ten times slower.
func Sample(t testing.TB) bool {
	if !quick() && !raceDetector {
		return false
	}

	t.Attr("size", "sample") // so that CI runs the test again in full; see tools/testaudit
	return true
}

func quick() bool { return testing.Short() || flag.Lookup("test.run").Value.String() == "" }
