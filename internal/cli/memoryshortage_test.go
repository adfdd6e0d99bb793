package cli

import (
	"bytes"
	"fmt"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/zk/zkmove"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
)

// writeSnapshot gives ZooKeeper's directory zk a tree that takes a little over 12 MiB in coord.
func writeSnapshot(t *testing.T) {
	t.Helper()
	nodes := []*fsm.StoredNode{{Path: op.Root, Creates: 24, ACL: &op.ACLRef{}}}
	for i := range 24 {
		nodes = append(nodes, &fsm.StoredNode{Path: fmt.Sprintf("/%02d", i), Data: make([]byte, 1<<19), ACL: &op.ACLRef{}})
	}
	m, err := fsm.Import(1, nil, slices.Values(nodes), new(sync.WaitGroup))
	if err != nil {
		t.Fatal(err)
	}

	dirs, err := zkmove.Locate("zk", "")
	if err == nil {
		_, _, err = zkmove.Export(t.Context(), m, dirs, zkmove.ExportOptions{})
	}
	if err != nil {
		t.Fatal(err)
	}
}

// TestDataIsComparedWithMemory has a systemctl that prints the file with the unit's name.
func TestDataIsComparedWithMemory(t *testing.T) {
	testenv.NeedLinux(t, "a shell script in the place of systemctl")
	testenv.NeedProcesses(t)
	dir := t.TempDir()
	t.Chdir(dir)
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	write := func(name, text string) {
		t.Helper()
		if err := os.WriteFile(name, []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	write("systemctl", "#!/bin/sh\nshift $(($# - 1))\ncat $1.unit\n")
	write("small.slice.unit", "MemoryMax=67108864\nSlice=-.slice\n")
	write("variables", "# GOMEMLIMIT=1MiB\r\nGOMEMLIMIT=\"64MiB\"\r\n")
	writeSnapshot(t)

	const (
		plain   = "zookeeper import --snapshot-only zk b"
		check   = plain + " --check --member-config coord.yaml"
		restore = "restore b --config coord.yaml"
		small   = "MemoryMax=67108864\nMemoryHigh=infinity\n"
		refused = "the data takes 12 MiB, and a member here holds 8.0 MiB "
	)
	for _, c := range []struct {
		line, option, unit string
		code               int
		want               string
	}{
		{plain, "", small, 0, "size in coord: 12 MiB; give each member 512 MiB of memory\n"},
		{check + " -o json", "", "", 0, `"memory_bytes":536870912`},
		{check, "max-data: 1GiB", "MemoryMax=infinity", 0, "coord can hold this data"},
		{check, "max-data: 13MiB", "", 0, "holds 13 MiB by its option max-data, which leaves little room"},
		{check, "max-data: 8MiB", "", 1, refused + "by its option max-data, so it would refuse writes\nnext: raise"},
		{check, "", small, 1, refused + "with its memory of 64 MiB (MemoryMax of coord.service)"},
		{check, "max-data: 1GiB", "MemoryHigh=16777216", 1, "16 MiB (MemoryHigh of coord.service)"},
		{check, "", "Environment=A=1 GOMEMLIMIT=64MiB", 1, "(GOMEMLIMIT of coord.service)"},
		{check, "", "Environment=GOMEMLIMIT=1GiB\nEnvironmentFiles=varia* (ignore_errors=no)", 1, "64 MiB (GOMEMLIMIT of"},
		{check, "max-data: 1GiB", small, 0, "coord can hold this data; "},
		{check, "", small + "Environment=COORD_MAX_DATA=40MiB", 0, "coord can hold this data; "},
		{check, "max-data: 1GiB", "ExecStart={ argv[]=coord serve --max-data 8MiB ; }\nEnvironment=COORD_MAX_DATA=40MiB", 1, refused},
		{check, "", "Slice=small.slice", 1, "(MemoryMax of small.slice)"},
		{check, "", small + "ExecStart={ argv[]=coord serve --config " + dir + "/coord.yaml ; }", 1, refused},
		{check, "", small + "ExecStart={ argv[]=coord serve --config /etc/coord.yaml ; }", 0, "coord can hold this data"},
		{restore, "", small, 0, "WARNING: " + refused},
		{"restore missing --config coord.yaml", "", "", 1, "the directory isn't empty"},
	} {
		write("coord.yaml", "data-dir: data\nzk-listen: 127.0.0.1:2181\n"+c.option)
		write("coord.unit", c.unit)

		var out bytes.Buffer
		code := Run(t.Context(), strings.Fields(c.line), command.Stdio{In: strings.NewReader(""), Out: &out, Err: &out})
		if code != c.code || !strings.Contains(out.String(), c.want) || (code != 0 && strings.Contains(out.String(), "can hold")) {
			t.Errorf("%s, with %q and the unit %q: exit code %d, want %d and %q:\n%s", c.line, c.option, c.unit, code, c.code, c.want, &out)
		}
	}

	// A limit of the command alone needn't be the member's.
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(90 << 20))
	var out bytes.Buffer
	code := Run(t.Context(), strings.Fields(check), command.Stdio{In: strings.NewReader(""), Out: &out, Err: &out})
	if code != 0 || !strings.Contains(out.String(), "if the member has the limit of this command") || !strings.Contains(out.String(), "but only with more memory") {
		t.Errorf("%s, with GOMEMLIMIT: exit code %d, want 0 and a warning:\n%s", check, code, &out)
	}
}
