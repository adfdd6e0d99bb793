package host

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/cluster/backup"
	"github.com/coord-kv/coord/test/testenv"
)

// exporter returns a host with a backup as its input, and with these files of ZooKeeper. Its coord zookeeper export succeeds, and does nothing.
func exporter(t *testing.T, files ...string) *Host {
	testenv.NeedProcesses(t)
	testenv.NeedLinux(t, "it runs a program of /bin")
	dir := t.TempDir()
	if err := os.Symlink("/bin/true", filepath.Join(dir, "runuser")); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir)
	var in bytes.Buffer
	if _, err := backup.Write(&in, fsm.New().View(), 1, time.Time{}); err != nil {
		t.Fatal(err)
	}
	h := &Host{ZooCfg: filepath.Join(dir, "zoo.cfg"), Work: filepath.Join(dir, "work"), In: &in}
	write(t, h.ZooCfg, "dataDir="+dir)
	for _, name := range files {
		write(t, filepath.Join(dir, "version-2", name), "data")
	}
	return h
}

func TestExportLooksForItsFiles(t *testing.T) {
	const fence, snapshot = "log.+7fffffffffffffff", "snapshot.100000000"
	for name, c := range map[string]struct {
		files []string
		ok    bool
	}{
		"the snapshot and the fence": {[]string{fence, snapshot}, true},
		"no snapshot":                {[]string{fence}, false},
		"no fence":                   {[]string{snapshot}, false},
		"an older snapshot":          {[]string{fence, "snapshot.10"}, false},
		"a log":                      {[]string{fence, snapshot, "log.100000001"}, false},
	} {
		h := exporter(t, c.files...)
		_, err := h.Export()
		if saved, _ := exists(h.saved()); (err == nil) != c.ok || saved != c.ok {
			t.Errorf("with %s: %v, and the backup is saved: %t; want success: %t", name, err, saved, c.ok)
		}
	}
}

func TestCheckOfExportUsesWork(t *testing.T) {
	h := exporter(t)
	err := h.checkExport()
	if left, _ := os.ReadDir(h.Work); err != nil || len(left) > 0 {
		t.Errorf("checkExport: %v, and leaves %v; want success, and no file", err, left)
	}
	h = exporter(t)
	h.Work = "/proc" // where not even root can write
	if err := h.checkExport(); err == nil || !strings.Contains(err.Error(), "couldn't store coord's data in /proc") {
		t.Errorf("checkExport with a WORK that takes no file: %v, want an error that says so", err)
	}
}

func TestCheckReadsZooCfgLikeTheReport(t *testing.T) {
	h := exporter(t)
	write(t, h.ZooCfg, "dataDir="+filepath.Dir(h.ZooCfg)+"\nserver.1=a:1:2\nserver.2=b:1:2")
	if err := h.checkImport(); err == nil || !strings.Contains(err.Error(), "myid") {
		t.Errorf("checkImport without myid: %v, want an error that names it", err)
	}
}
