package testenv

import (
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
)

// Most tests leave much garbage and keep little, so Go's default would spend a fifth of their CPU
// time on collections. Benchmarks keep that default, and so do the programs that tests start.
func init() {
	isBench := func(arg string) bool { return strings.HasPrefix(arg, "-test.bench") }
	if testing.Testing() && os.Getenv("GOGC") == "" && !slices.ContainsFunc(os.Args, isBench) {
		debug.SetGCPercent(400)
	}
}
