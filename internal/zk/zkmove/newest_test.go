package zkmove

import (
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coord-kv/coord/internal/protocol/jute"
)

// configured returns empty directories that a zoo.cfg with these further lines names.
func configured(t *testing.T, lines ...string) Dirs {
	dir := t.TempDir()
	config := filepath.Join(dir, "zoo.cfg")
	text := fmt.Sprintf("dataDir=%s/data\ndataLogDir=%[1]s/logs\n%s\n", filepath.ToSlash(dir), strings.Join(lines, "\n"))
	must(0, os.WriteFile(config, []byte(text), 0o600))
	return must(Locate(config, ""))
}

// configuredSample is like configured, with the files of the sample.
func configuredSample(t *testing.T, lines ...string) sample {
	d := configured(t, lines...)
	must(0, os.CopyFS(d.Snapshots, os.DirFS("testdata/"+versionDir)))
	must(0, os.CopyFS(d.Logs, os.DirFS("testdata/"+versionDir)))
	return sample{d}
}

func expectError(t *testing.T, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || (err != nil && !strings.Contains(err.Error(), want)) {
		t.Errorf("got %v, want %q", err, want)
	}
}

func TestNewest(t *testing.T) {
	at := func(id, term, index uint64) Extent {
		return Extent{Name: fmt.Sprint(id), ID: id, Voters: []uint64{1, 2, 3}, Needed: 2, Last: [2]uint64{term, index}}
	}
	empty := func(name string) Extent { return Extent{Name: name, Partial: true} }
	truncated, foreign := at(2, 1, 5), at(2, 1, 5)
	truncated.Partial, foreign.Cluster = true, 7
	for name, c := range map[string]struct {
		all         []Extent
		minority    bool
		want, fails string
	}{
		"the leader's disk was slow": {all: []Extent{at(1, 1, 23), at(2, 1, 43), at(3, 1, 42)}, want: "2"},
		"a former leader's long log": {all: []Extent{at(1, 1, 90), at(3, 2, 50)}, want: "3"},
		"a minority":                 {all: []Extent{at(1, 1, 9)}, fails: "1 of 3 voters"},
		"an accepted minority":       {all: []Extent{at(1, 1, 9)}, minority: true, want: "1"},
		"one server twice":           {all: []Extent{at(1, 1, 9), at(1, 1, 9)}, fails: "1 of 3"},
		"a learner":                  {all: []Extent{at(1, 1, 9), at(4, 1, 9)}, fails: "1 of 3"},
		"a truncated log":            {all: []Extent{at(1, 1, 9), truncated}, fails: "1 of 3"},
		"an empty directory":         {all: []Extent{at(1, 1, 9), empty("2")}, fails: "1 of 3"},
		"two empty directories":      {all: []Extent{empty("1"), at(2, 1, 9), empty("3")}, fails: "empty or damaged: 1, 3"},
		"members that never met":     {all: []Extent{empty("1"), at(2, 1, 9), empty("3")}, minority: true, want: "2"},
		"a majority, and one empty":  {all: []Extent{empty("1"), at(2, 1, 9), at(3, 1, 8)}, want: "2"},
		"no data":                    {all: []Extent{empty("1")}, minority: true, fails: "none"},
		"two clusters":               {all: []Extent{at(1, 1, 9), foreign}, fails: "another cluster"},
		"a server that didn't stop":  {all: []Extent{at(1, 1, 9), at(2, 1, 9), {Running: "yes"}}, minority: true, fails: "is running"},
	} {
		t.Run(name, func(t *testing.T) {
			i, err := Newest(c.all, c.minority)
			expectError(t, err, c.fails)
			if err == nil && c.all[i].Name != c.want {
				t.Errorf("Newest chose %s, want %s", c.all[i].Name, c.want)
			}
		})
	}
}

func TestImportUsesTheNewestServer(t *testing.T) {
	behind := newSample(t)
	ahead := newSample(t)
	synced := newSample(t)
	ahead.write("log.31", logOf(record(0x31, jute.OpCreateSession, jute.AppendInt(nil, 5000))))
	ahead.write("log.32", nil)
	synced.write("snapshot.31", synced.file(newestSnapshot)) // from the leader, so its logs end earlier
	for _, all := range []Servers{{behind.Dirs, synced.Dirs, ahead.Dirs}, {ahead.Dirs, synced.Dirs, behind.Dirs}} {
		if _, r, err := Import(t.Context(), all, Options{}); err != nil || r.Zxid != 0x31 || r.Newest != ahead.Snapshots {
			t.Errorf("Import = %v, %+v, want the zxid 0x31 of the server that is ahead", err, r)
		}
	}
	behind.write(epochFile, []byte("0"))
	if _, r, err := Import(t.Context(), Servers{behind.Dirs}, Options{}); err != nil || !strings.Contains(findings(r, Warning), "one server of an ensemble") {
		t.Errorf("Import = %v, %+v, want a warning about the ensemble", err, r)
	}
}

// answering returns the lines of a zoo.cfg whose port has this response to srvr.
func answering(t *testing.T, response string) string {
	ln := must(net.Listen("tcp", "127.0.0.1:0"))
	t.Cleanup(func() { ln.Close() })
	go func() {
		for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
			io.ReadFull(conn, make([]byte, 4))
			io.WriteString(conn, response)
			conn.Close()
		}
	}()
	return fmt.Sprint("clientPortAddress=127.0.0.1\nclientPort=", ln.Addr().(*net.TCPAddr).Port)
}

func TestRunningServerIsRefused(t *testing.T) {
	s := configuredSample(t, answering(t, "Zookeeper version: 3.4.14-4c25d48\nMode: follower\n"), "tickTime=3000")
	for _, source := range []Source{s.Dirs, Servers{newSample(t).Dirs, s.Dirs}} {
		_, _, err := Import(t.Context(), source, Options{})
		expectError(t, err, "is running")
		_, r, err := Import(t.Context(), source, Options{Running: true, NoSessions: true})
		if err != nil || !strings.Contains(findings(r, Differs), "set zk-session-max to 1m0s") {
			t.Errorf("the check: %v, %+v", err, r)
		}
	}
	m, _ := importSample(t, Options{})
	_, _, err := Export(t.Context(), m, s.Dirs, ExportOptions{Force: true, Replace: true})
	expectError(t, err, "is running")
	_, _, err = Import(t.Context(), configuredSample(t, answering(t, "Zookeeper version: 3.9.5-coord-0.11\nMode: leader\n")).Dirs, Options{})
	expectError(t, err, "")
}
