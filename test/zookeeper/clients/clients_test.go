// Package clients runs ZooKeeper's client libraries and tools against coord, or with -on zookeeper against ZooKeeper.
// .ci/zookeeper installs them.
package clients

import (
	"context"
	"flag"
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/coord-kv/coord/test/zookeeper/servers"
)

var on = flag.String("on", "coord", "the server for the clients: coord or zookeeper")

func TestClients(t *testing.T) {
	if *on != "coord" && *on != "zookeeper" {
		t.Fatalf("-on %s: use coord or zookeeper", *on)
	}
	classes := compileJava(t)
	together(t, map[string]func(*testing.T){
		"kazoo":   testKazoo,
		"curator": func(t *testing.T) { testCurator(t, classes) },
		"secure":  func(t *testing.T) { testSecure(t, classes) },
		"locks":   func(t *testing.T) { testSharedLocks(t, classes) },
		"zkCli":   testShell,
		"c":       testC,
		"go":      testGo,
		"node":    func(t *testing.T) { runChecks(t, "node", "testdata/client.js", start(t, nil, nil).Connect()) },
	})
}

// together runs subtests at the same time. They mostly wait, so the limit of t.Parallel, the number of cores, would be too low.
func together(t *testing.T, tests map[string]func(*testing.T)) {
	var all sync.WaitGroup
	for name, test := range tests {
		all.Go(func() { t.Run(name, test) })
	}
	all.Wait()
}

// start starts the server that -on selects, with its options. They may be nil.
func start(t *testing.T, coord, zooKeeper *servers.Options) *servers.Cluster {
	run, o := servers.Coord, coord
	if *on == "zookeeper" {
		run, o = servers.ZooKeeper, zooKeeper
	}
	if o == nil {
		o = &servers.Options{}
	}
	return run(t, *o)
}

// command returns a command that ends with ctx, and with a test that has timed out.
func command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd
}

// run returns the output of a command that must succeed.
func run(t *testing.T, args ...string) string {
	t.Helper()
	out, err := command(t.Context(), args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return string(out)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

var resultLine = regexp.MustCompile(`(?m)^(ok|FAIL) .*$`)

// runChecks runs a program that prints "ok NAME" or "FAIL NAME: WHY" for each of its checks, and then "done". Its last argument
// is a new path to work below. The libraries have races of their own, so a failed program runs once more.
func runChecks(t *testing.T, args ...string) {
	for try := 1; ; try++ {
		ctx, cancel := context.WithTimeout(t.Context(), servers.Slowest)
		out, err := command(ctx, append(args, fmt.Sprint("/try", try))...).CombinedOutput()
		cancel()
		results, passed := resultLine.FindAllSubmatch(out, -1), 0
		for _, r := range results {
			if string(r[1]) == "ok" {
				passed++
			}
		}
		t.Logf("%d of %d passed on %s", passed, len(results), *on)
		switch {
		case err == nil && passed > 0 && passed == len(results) && strings.Contains(string(out), "\ndone\n"):
			return
		case try == 2:
			t.Fatalf("%v\n%s", err, out)
		}
		t.Logf("it runs again: %v\n%s", err, out)
	}
}

func testC(t *testing.T) {
	program := t.TempDir() + "/client"
	run(t, "gcc", "-Wall", "-DTHREADED", "-o", program, "testdata/client.c", "-lzookeeper_mt", "-pthread")
	runChecks(t, program, start(t, nil, nil).Connect())
}
