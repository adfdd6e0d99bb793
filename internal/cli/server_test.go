package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/internal/protocol/endpoint"
)

// TestExplain: what can be wrong with a machine when a member starts has something to do about it, and an exit code.
func TestExplain(t *testing.T) {
	if explain(nil) != nil {
		t.Error("nothing is an error")
	}
	for err, code := range map[error]int{
		syscall.EADDRINUSE: exitOther, syscall.EADDRNOTAVAIL: exitOther, syscall.EACCES: exitOther, syscall.ENOENT: exitOther,
		syscall.ENOTDIR: exitOther, syscall.EROFS: exitOther, storage.ErrDisk: exitDisk,
	} {
		got, ok := errors.AsType[*exitError](explain(fmt.Errorf("couldn't do it: %w", err)))
		if !ok || got.code != code || got.why == "" || !errors.Is(got, err) {
			t.Errorf("%v becomes %+v", err, got)
		}
	}
}

// TestDevAfterFailure: an attempt that failed before there was a cluster doesn't count as data, of one member or of three.
func TestDevAfterFailure(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	o := &devOptions{members: 3, dataDir: t.TempDir(), port: taken.Addr().(*net.TCPAddr).Port - 1}
	r := execute(t.Context(), "", "dev", "--members", "3", "--data", o.dataDir, "--port", strconv.Itoa(o.port))
	if r.code != exitOther || !strings.Contains(r.err, "another process listens there") {
		t.Fatalf("it ends with %d: %s", r.code, r.err)
	}
	for _, o.members = range []int{1, 3} {
		if other := o.otherSize(); other != "" {
			t.Errorf("for %d members, the directory is taken for that of %s", o.members, other)
		}
	}
}

// TestDevAddress: what coord dev proposes reaches the address at which it listens.
func TestDevAddress(t *testing.T) {
	for host, want := range map[string]string{
		"127.0.0.1": "", "": "", "0.0.0.0": "", "localhost": "", "::1": "http://[::1]:7070", "127.0.0.2": "http://127.0.0.2:7070",
	} {
		var out strings.Builder
		(&devOptions{host: host, port: endpoint.DefaultPort, members: 1}).welcome(stdio{out: &out})
		_, line, _ := strings.Cut(out.String(), "export COORD_ENDPOINTS=")
		if got, _, _ := strings.Cut(line, "\n"); got != want || !strings.Contains(out.String(), cmp.Or(want, "http://localhost:7070")+"/readyz") {
			t.Errorf("at %q: %s", host, out.String())
		}
	}
}

// TestNotifyReady: a unit of systemd with Type=notify has started when the member takes requests.
func TestNotifyReady(t *testing.T) {
	dir := t.TempDir()
	systemd, err := net.ListenPacket("unixgram", filepath.Join(dir, "notify"))
	if err != nil {
		t.Fatal(err)
	}
	defer systemd.Close()
	t.Setenv("NOTIFY_SOCKET", systemd.LocalAddr().String())
	free, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	free.Close()
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan result, 1)
	go func() {
		ended <- execute(ctx, "", "serve", "--listen", free.Addr().String(), "--data-dir", filepath.Join(dir, "data"))
		systemd.Close()
	}()
	b := make([]byte, 100)
	n, _, err := systemd.ReadFrom(b)
	if err != nil || string(b[:n]) != "READY=1" {
		t.Errorf("systemd gets %q, %v", b[:n], err)
	}
	stop()
	if r := <-ended; r.code != 0 {
		t.Errorf("it ended with %d: %s", r.code, r.err)
	}
}

// TestDevNames: coord dev takes the names of coord serve, and its older ones, as flags and as variables.
func TestDevNames(t *testing.T) {
	for _, test := range []struct {
		args, env []string
		want      string
	}{
		{nil, nil, "coord.data 127.0.0.1:7070"},
		{[]string{"--data", "d", "--port", "7080"}, nil, "d 127.0.0.1:7080"},
		{[]string{"--data-dir", "d", "--listen", ":7080"}, nil, "d :7080"},
		{nil, []string{"COORD_DATA=d", "COORD_PORT=7080"}, "d 127.0.0.1:7080"},
		{nil, []string{"COORD_DATA_DIR=d", "COORD_LISTEN=:7080"}, "d :7080"},
		{[]string{"--port", "7080"}, []string{"COORD_PORT=7090", "COORD_LISTEN=:7090"}, "coord.data 127.0.0.1:7080"},
		{nil, []string{"COORD_PORT=tcp://10.0.0.1:7070"}, "coord.data 127.0.0.1:7070"},
	} {
		t.Run(fmt.Sprint(test.args, test.env), func(t *testing.T) {
			for _, v := range test.env {
				name, value, _ := strings.Cut(v, "=")
				t.Setenv(name, value)
			}
			f := newDev(stdio{}).Flags()
			if err := errors.Join(f.Parse(test.args), fromOldNames(f), fromEnvironment(f)); err != nil {
				t.Fatal(err)
			}
			if got := f.Lookup("data-dir").Value.String() + " " + f.Lookup("listen").Value.String(); got != test.want {
				t.Errorf("%s, want %s", got, test.want)
			}
		})
	}
}

// TestVersionFlag: as with most commands, --version does what version does.
func TestVersionFlag(t *testing.T) {
	command, flag := execute(t.Context(), "", "version"), execute(t.Context(), "", "--version")
	if flag != command || flag.code != exitOK || !strings.HasPrefix(flag.out, "coord ") {
		t.Errorf("version: %+v, --version: %+v", command, flag)
	}
}
