package clients

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/coord-kv/coord/test/zookeeper/servers"
)

// sharing is a recipe of a library, and the command of coord that it excludes.
type sharing struct{ recipe, command string }

// testSharedLocks lets coord and a library use one lock. The library's program takes the commands "try RECIPE PATH" and
// "take RECIPE PATH", which answer "held", "busy" or, for BadArguments, "refused", and "release".
func testSharedLocks(t *testing.T, classes string) {
	if *on != "coord" {
		t.Skip("ZooKeeper has no coord lock")
	}
	together(t, map[string]func(*testing.T){
		"curator": func(t *testing.T) {
			l := newLibrary(t, append(java(classes), "Holder")...)
			l.excludes([]sharing{
				{"mutex", "lock --scheme curator-mutex"}, {"writer", "lock --scheme curator-rw"}, {"reader", "lock --scheme curator-rw"},
				{"writer", "lock --scheme curator-rw --shared"}, {"downgraded", "lock --scheme curator-rw"},
				{"latch", "elect --scheme curator-latch"}, {"selector", "elect --scheme curator-mutex"},
			})
			l.readsWith("lock --scheme curator-rw --shared")
			l.excludes([]sharing{{"writer", "lock"}, {"reader", "lock"}, {"latch", "elect"}})
			l.refuses("curator-mutex", []sharing{{"mutex", "lock"}, {"mutex", "lock --shared"}})
		},
		"kazoo": func(t *testing.T) {
			l := newLibrary(t, "/usr/bin/python3", "testdata/holder.py")
			l.excludes([]sharing{
				{"mutex", "lock --scheme kazoo"}, {"writer", "lock --scheme kazoo --shared"}, {"reader", "lock --scheme kazoo"},
				{"election", "elect --scheme kazoo"},
			})
			l.readsWith("lock --scheme kazoo --shared")
			l.refuses("kazoo", []sharing{
				{"mutex", "lock"}, {"writer", "lock --shared"}, {"reader", "lock"}, {"election", "elect"},
			})
			l.waitsForCurator()
			l.withWrongScheme()
		},
		"go": testGoLockWaits,
	})
}

// library is a program with Curator or kazoo, and its server.
type library struct {
	*process
	member *servers.Member
	zk     *zk.Conn
	paths  int
}

func newLibrary(t *testing.T, args ...string) *library {
	m := servers.Coord(t, servers.Options{}).Members[0]
	return &library{spawn(t, append(args, m.Addr)...), m, connect(t, m.Addr, nil), 0}
}

func (l *library) newPath() string {
	l.paths++
	return fmt.Sprint("/app/", l.paths)
}

// coord returns the arguments of a command.
func (l *library) coord(command string, more ...string) []string {
	return slices.Concat([]string{servers.Binary(l.t)}, strings.Fields(command), []string{"-e", l.member.HTTP, "--timeout", "3m"}, more)
}

// hold starts a command that prints "held", and keeps the lock until its input has a line.
func (l *library) hold(command, path string) *process {
	return spawn(l.t, l.coord(command, path, "--ttl", "5m", "--", "sh", "-c", "echo held; read line")...)
}

func (l *library) awaitNodes(path string, n int) {
	servers.Until(l.t, fmt.Sprintf("%s has %d nodes", path, n), func() bool {
		names, _, _ := l.zk.Children(path)
		return len(names) == n
	})
}

// excludes passes each lock from coord, which comes first, to the library and back.
func (l *library) excludes(all []sharing) {
	for _, s := range all {
		path := l.newPath()
		l.t.Log(s)
		first := l.hold(s.command, path)
		first.expect("held")
		l.send("try", s.recipe, path).expect("busy")
		l.awaitNodes(path, 1)
		l.send("take", s.recipe, path).expectNothing(func() { l.awaitNodes(path, 2) })
		first.send()
		l.expect("held")
		second := l.hold(s.command, path)
		second.expectNothing(func() { l.awaitNodes(path, 2) })
		l.send("release").expect("released")
		second.expect("held")
		second.send()
		l.awaitNodes(path, 0)
	}
}

// readsWith checks that readers hold a lock together, whoever comes first.
func (l *library) readsWith(command string) {
	l.hold(command, "/app/readers").expect("held")
	l.send("take", "reader", "/app/readers").expect("held")
	l.hold(command, "/app/readers").expect("held")
}

// refuses checks that a recipe that would ignore coord's holder fails, that the log names its
// scheme, and that the recipe gets the lock once it is free.
func (l *library) refuses(scheme string, all []sharing) {
	for _, s := range all {
		path := l.newPath()
		l.t.Log(s)

		// coord would delete its own directory once that is empty, and kazoo creates one only once.
		for _, dir := range []string{"/app", path} {
			if _, err := l.zk.Create(dir, nil, 0, zk.WorldACL(zk.PermAll)); err != zk.ErrNodeExists {
				must(l.t, err)
			}
		}

		holder := l.hold(s.command, path)
		holder.expect("held")
		l.send("take", s.recipe, path).expect("refused")

		holder.send()
		l.awaitNodes(path, 0)
		l.send("take", s.recipe, path).expect("held")
		l.send("release").expect("released")
	}

	// The log names a session only once in 10 s.
	servers.Until(l.t, "the log names the scheme "+scheme, func() bool {
		return strings.Contains(l.member.Log(), "--scheme "+scheme)
	})
}

// waitsForCurator checks that kazoo may wait for the nodes of another scheme that coord was given.
func (l *library) waitsForCurator() {
	for _, scheme := range []string{"curator-mutex", "curator-rw"} {
		path := l.newPath()
		l.hold("lock --scheme "+scheme, path).expect("held")
		l.send("try", "patterns", path).expect("busy")
	}
}

// testGoLockWaits: go-zookeeper's lock has the mark of Curator's mutex, but doesn't ignore coord.
func testGoLockWaits(t *testing.T) {
	m := servers.Coord(t, servers.Options{}).Members[0]
	l := &library{process: &process{t: t}, member: m, zk: connect(t, m.Addr, nil)}
	holder := l.hold("lock", "/app/go")
	holder.expect("held")

	locked := make(chan error, 1)
	go func() { locked <- zk.NewLock(l.zk, "/app/go", zk.WorldACL(zk.PermAll)).Lock() }()
	l.awaitNodes("/app/go", 2)
	if len(locked) > 0 {
		t.Fatalf("Lock() = %v while coord holds the lock, want it to wait", <-locked)
	}

	holder.send()
	must(t, receive(t, locked))
}

// withWrongScheme checks that the list of locks and coord doctor report a second holder.
func (l *library) withWrongScheme() {
	l.hold("lock --owner shell --scheme curator-mutex", "/locks/mixed").expect("held")
	l.send("take", "mutex", "/locks/mixed").expect("held")
	for line, want := range map[string]string{"locks ls": "shell, python", "doctor": "[lock-schemes] the clients of the lock /locks/mixed"} {
		if out, _ := command(l.t.Context(), l.coord(line)...).CombinedOutput(); !strings.Contains(string(out), want) {
			l.t.Errorf("coord %s doesn't say %q:\n%s", line, want, out)
		}
	}
}

// process is a program that reads and prints lines. It ends with the test.
type process struct {
	t      *testing.T
	in     io.Writer
	lines  chan string
	stderr string // a file
}

func spawn(t *testing.T, args ...string) *process {
	p := &process{t: t, lines: make(chan string, 100), stderr: t.TempDir() + "/stderr"}
	stderr, err := os.Create(p.stderr)
	must(t, err)
	defer stderr.Close()
	out, printing, err := os.Pipe()
	must(t, err)
	defer printing.Close()
	ctx, kill := context.WithCancel(context.Background())
	cmd := command(ctx, args...)
	cmd.Stdout, cmd.Stderr = printing, stderr
	p.in, err = cmd.StdinPipe()
	must(t, err)
	t.Cleanup(func() { kill(); cmd.Wait(); out.Close() })
	must(t, cmd.Start())
	go func() {
		defer close(p.lines)
		for s := bufio.NewScanner(out); s.Scan(); {
			p.lines <- s.Text()
		}
	}()
	return p
}

func (p *process) messages() string {
	text, _ := os.ReadFile(p.stderr)
	return string(text)
}

func (p *process) send(words ...any) *process {
	fmt.Fprintln(p.in, words...)
	return p
}

func (p *process) expect(want string) {
	p.t.Helper()
	if got := receive(p.t, p.lines); got != want {
		p.t.Fatalf("got %q, want %q\n%s", got, want, p.messages())
	}
}

// expectNothing fails if the program prints a line during wait, or soon after it.
func (p *process) expectNothing(wait func()) {
	p.t.Helper()
	wait()
	select {
	case line := <-p.lines:
		p.t.Fatalf("got %q while another client holds the lock\n%s", line, p.messages())
	case <-time.After(500 * time.Millisecond):
	}
}
