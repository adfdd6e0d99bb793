package servecmd

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/cluster/member"
	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/internal/protocol/endpoint"
	"github.com/coord-kv/coord/internal/server"
)

// TestExplain: what can be wrong with a machine when a member starts has something to do about it, and an exit code.
func TestExplain(t *testing.T) {
	if explain(nil) != nil {
		t.Error("nothing is an error")
	}
	for err, code := range map[error]int{
		syscall.EADDRINUSE: command.ExitOther, syscall.EADDRNOTAVAIL: command.ExitOther, syscall.EACCES: command.ExitOther, syscall.ENOENT: command.ExitOther,
		syscall.ENOTDIR: command.ExitOther, syscall.EROFS: command.ExitOther, syscall.EIO: command.ExitOther, storage.ErrDisk: command.ExitDisk,
		&member.LossError{Err: &storage.CorruptError{}}: command.ExitDisk, server.ErrHung: command.ExitDisk,
		errors.Join(storage.ErrDisk, syscall.EROFS): command.ExitDisk, errors.Join(storage.ErrDisk, syscall.EACCES): command.ExitDisk,
	} {
		got, ok := errors.AsType[*command.Error](explain(fmt.Errorf("couldn't do it: %w", err)))
		if !ok || got.Code != code || got.Why == "" || !errors.Is(got, err) {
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
	c := newDev(command.Stdio{Out: io.Discard, Err: io.Discard})
	c.SetErr(io.Discard)
	c.SetArgs([]string{"--members", "3", "--data-dir", o.dataDir, "--listen", strconv.Itoa(o.port)})
	e, ok := errors.AsType[*command.Error](c.ExecuteContext(t.Context()))
	if !ok || e.Code != command.ExitOther || !strings.Contains(e.Why, "another process listens there") {
		t.Fatalf("it ends with %+v", e)
	}
	for _, o.members = range []int{1, 3} {
		if other := o.otherSize(); other != "" {
			t.Errorf("for %d members, the directory is taken for that of %s", o.members, other)
		}
	}
}

// The directories of coord dev would keep a member of coord serve from starting again.
func TestDevInDirectoryOfMember(t *testing.T) {
	o := &devOptions{members: 1, dataDir: t.TempDir()}
	if err := os.WriteFile(filepath.Join(o.dataDir, "wal-0000000000000001.log"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := o.specs(); err == nil || !strings.Contains(err.Error(), "start it with coord serve") {
		t.Errorf("specs() returns %v, want a refusal that names coord serve", err)
	}
}

// TestDevAddress: what coord dev proposes reaches the address at which it listens.
func TestDevAddress(t *testing.T) {
	for host, want := range map[string]string{
		"127.0.0.1": "", "": "", "0.0.0.0": "", "localhost": "", "::1": "http://[::1]:7070", "127.0.0.2": "http://127.0.0.2:7070",
	} {
		var out strings.Builder
		(&devOptions{host: host, port: endpoint.DefaultPort, members: 1}).welcome(command.Stdio{Out: &out})
		_, line, _ := strings.Cut(out.String(), "COORD_ENDPOINTS=")
		if got, _, _ := strings.Cut(line, "\n"); got != want || !strings.Contains(out.String(), cmp.Or(want, "http://localhost:7070")+"/readyz") {
			t.Errorf("at %q: %s", host, out.String())
		}
	}
}

// TestDevNames: coord dev takes the names of coord serve, as flags and as variables.
func TestDevNames(t *testing.T) {
	for _, test := range []struct {
		args, env []string
		want      string
	}{
		{nil, nil, "coord.data 127.0.0.1:7070"},
		{[]string{"--data-dir", "d", "--listen", ":7080"}, nil, "d :7080"},
		{nil, []string{"COORD_DATA_DIR=d", "COORD_LISTEN=:7080"}, "d :7080"},
	} {
		t.Run(fmt.Sprint(test.args, test.env), func(t *testing.T) {
			for _, v := range test.env {
				name, value, _ := strings.Cut(v, "=")
				t.Setenv(name, value)
			}
			f := newDev(command.Stdio{}).Flags()
			if err := errors.Join(f.Parse(test.args), command.FromEnvironment(f)); err != nil {
				t.Fatal(err)
			}
			if got := f.Lookup("data-dir").Value.String() + " " + f.Lookup("listen").Value.String(); got != test.want {
				t.Errorf("%s, want %s", got, test.want)
			}
		})
	}
}

// TestLogsArePlain: names chosen by clients can't control a terminal that shows the log. The JSON stays valid.
func TestLogsArePlain(t *testing.T) {
	const name = "x\x1b[31m\nlevel=ERROR \u202e\u009b31m\U000e0001 \"q\""
	for _, format := range []string{"text", "json"} {
		var out strings.Builder
		log, err := newLogger(command.Stdio{Err: &out}, "info", format, false)
		if err != nil {
			t.Fatal(err)
		}
		log.Info(name, "name", name)
		if strings.ContainsAny(out.String(), "\x1b\u202e\u009b\U000e0001") || strings.Count(out.String(), "\n") != 1 {
			t.Errorf("%s: %q", format, out.String())
		}
		var line struct{ Msg, Name string }
		if format == "json" && (json.Unmarshal([]byte(out.String()), &line) != nil || line.Msg != name || line.Name != name) {
			t.Errorf("%s has become %+v", out.String(), line)
		}
	}
}
