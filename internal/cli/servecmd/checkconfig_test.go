package servecmd

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/test/testenv"
)

// TestCheckConfigWarns: the check shows the warnings that the member would give, and still passes.
func TestCheckConfigWarns(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile("coord.yaml", []byte("listen: 127.0.0.1:27470\npeer-listen: 127.0.0.1:27471\nzk-kerberos-remove-host: true\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	var out, warnings strings.Builder
	c := newCheckConfig(command.Stdio{Out: &out, Err: &warnings})
	err := c.RunE(c, []string{"coord.yaml"})
	if err != nil || !strings.HasPrefix(out.String(), "coord.yaml: ok\n") || !strings.Contains(warnings.String(), "no effect without zk-keytab") {
		t.Errorf("got %v, %q, %q", err, out.String(), warnings.String())
	}
}

// TestCheckConfigWithoutMember: the check says what it has left out because the member is stopped or frozen.
func TestCheckConfigWithoutMember(t *testing.T) {
	t.Chdir(t.TempDir())
	store, _, err := storage.Open(storage.Options{Dir: "d", SegmentBytes: 1 << 10})
	if err != nil {
		t.Fatal(err)
	}
	err = errors.Join(store.Identify(1, "n1"), store.SetCluster(1, &raftpb.ConfState{}), store.Close())
	if err := errors.Join(err, os.WriteFile("coord.yaml", []byte("data-dir: d\n"), 0o600)); err != nil {
		t.Fatal(err)
	}
	var out, notes strings.Builder
	c := newCheckConfig(command.Stdio{Out: &out, Err: &notes})
	if err := c.RunE(c, []string{"coord.yaml"}); err != nil || !strings.Contains(notes.String(), "no member responds at") {
		t.Errorf("check-config returns %v and prints %q, %q; want a note that no member responds", err, out.String(), notes.String())
	}
	if err := os.Remove("d/watermark"); err != nil {
		t.Fatal(err)
	}
	if err := c.RunE(c, []string{"coord.yaml"}); err == nil || !strings.Contains(err.Error(), "watermark") {
		t.Errorf("without the watermark, check-config returns %v; want an error that names it", err)
	}
}

// TestCheckConfigOfNewMember: an existing data-dir shows that the file is meant for this machine, also before the first start.
func TestCheckConfigOfNewMember(t *testing.T) {
	t.Chdir(t.TempDir())
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err := errors.Join(err, os.Mkdir("empty", 0o700)); err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	zooKeeper := fmt.Sprintf("listen: %s\nzk-listen: %s\n", testenv.FreeAddr(t), taken.Addr())
	for options, fails := range map[string]bool{
		"data-dir: empty\n" + zooKeeper:                            false, // it may become a standby
		"data-dir: empty\nzk-keytab: missing\n" + zooKeeper:        true,
		"data-dir: elsewhere\nzk-keytab: missing\n" + zooKeeper:    false,
		"data-dir: empty\nlisten: " + taken.Addr().String() + "\n": true,
	} {
		if err := os.WriteFile("coord.yaml", []byte(options), 0o600); err != nil {
			t.Fatal(err)
		}
		c := newCheckConfig(command.Stdio{Out: io.Discard, Err: io.Discard})
		if err := c.RunE(c, []string{"coord.yaml"}); (err != nil) != fails {
			t.Errorf("check-config of %q returns %v; want an error: %v", options, err, fails)
		}
	}
}
