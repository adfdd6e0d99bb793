// Package testenv skips tests that the machine can't run, reserves ports, and hides differences between Linux and macOS. Tests
// may assume only Go and the POSIX shell and utilities.
//
// A test binary that imports it collects garbage less often, unless GOGC is set.
package testenv

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"testing"
)

// NeedPrograms skips the test unless all programs are installed. It implies NeedProcesses.
func NeedPrograms(t testing.TB, names ...string) {
	t.Helper()
	NeedProcesses(t)
	for _, name := range names {
		if _, err := exec.LookPath(name); err != nil {
			t.Skipf("the test needs %s, which isn't installed", name)
		}
	}
}

// NeedVersion is like NeedPrograms, but also skips the test unless a command's output matches the pattern. version names the
// releases that do.
func NeedVersion(t testing.TB, version, pattern string, command ...string) {
	t.Helper()
	NeedPrograms(t, command[0])
	out, _ := exec.Command(command[0], command[1:]...).CombinedOutput() // another release may refuse the arguments
	if !regexp.MustCompile(pattern).Match(out) {
		t.Skipf("the test needs %s %s, but %q prints: %s", command[0], version, command, out)
	}
}

// HideSettings keeps the user's variables and contexts of coord from this process and its children. Call it in TestMain, with
// a temporary directory.
func HideSettings(dir string) {
	for _, v := range os.Environ() {
		if name, _, _ := strings.Cut(v, "="); strings.HasPrefix(name, "COORD_") {
			os.Unsetenv(name)
		}
	}
	if config, err := os.UserConfigDir(); err == nil && os.Getenv("GOENV") == "" {
		os.Setenv("GOENV", filepath.Join(config, "go", "env")) // go commands keep their settings, such as a module proxy
	}
	os.Setenv("XDG_CONFIG_HOME", dir)
}

// NeedLinux skips the test on other systems. feature is what only Linux has.
func NeedLinux(t testing.TB, feature string) {
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Skipf("the test needs %s, which only Linux has", feature)
	}
}

// NeedLoopbackRange skips the test unless it can use other loopback addresses than 127.0.0.1. On macOS it can't.
func NeedLoopbackRange(t testing.TB) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.2:0")
	if err != nil {
		t.Skipf("the test needs several loopback addresses: %v", err)
	}
	ln.Close()
}

// SocketDir is like t.TempDir, but leaves the test's name out of the path. The path of a Unix socket may have 103 bytes, and
// TMPDIR takes about 50 of them on macOS.
func SocketDir(t testing.TB) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	return dir
}

// ProcessState returns the letter that ps shows for the state of a process, or "" if the process doesn't exist.
func ProcessState(pid int) string {
	var state string
	if runtime.GOOS == "linux" { // where ps may be missing
		stat, _ := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
		_, state, _ = strings.Cut(string(stat), ") ")
	} else {
		out, _ := exec.Command("ps", "-o", "stat=", "-p", strconv.Itoa(pid)).Output()
		state = strings.TrimSpace(string(out))
	}
	return state[:min(1, len(state))]
}

// Alive reports whether a process is running or suspended. A zombie isn't.
func Alive(pid int) bool {
	state := ProcessState(pid)
	return state != "" && state != "Z" && state != "X"
}
