package server

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"strings"
	"testing"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/cluster/peer"
	"github.com/coord-kv/coord/internal/server/config"
)

func TestNoClusterByAccident(t *testing.T) {
	t.Chdir(t.TempDir())
	const (
		network = "192.0.2.1:7000"
		open    = "open to every caller that reaches " + network
		backup  = "n1-20260102T030405Z-0000000000000abc.backup"
	)
	writeFiles(t, map[string][]byte{"backups/" + backup: nil})
	for what, c := range map[string]struct {
		edit func(*config.Config)
		want string
	}{
		"loopback":         {func(*config.Config) {}, ""},
		"peer-listen":      {func(o *config.Config) { o.PeerListen = network }, ""},
		"listen":           {func(o *config.Config) { o.Listen = network }, open},
		"listen with TLS":  {func(o *config.Config) { o.Listen, o.TLSDir = network, "tls" }, open},
		"plain-listen":     {func(o *config.Config) { o.PlainListen = network }, open},
		"zk-listen":        {func(o *config.Config) { o.ZooKeeper.Listen = network }, open},
		"zk-tls-listen":    {func(o *config.Config) { o.ZooKeeper.TLSListen = network }, open},
		"dns-listen":       {func(o *config.Config) { o.DNSListen = network }, open},
		"a token":          {func(o *config.Config) { o.Listen, o.AdminTokenFile = network, "token" }, ""},
		"insecure":         {func(o *config.Config) { o.Listen, o.Insecure = network, true }, ""},
		"its own backups":  {func(o *config.Config) { o.BackupDir, o.Insecure = "backups", true }, backup},
		"another's backup": {func(o *config.Config) { o.BackupDir, o.Name = "backups", "n2" }, ""},
	} {
		o := config.New()
		o.Name, o.DataDir = "n1", "data"
		c.edit(o)
		expect := func(call string, err error, want string) {
			t.Helper()
			if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("%s: %s returns %v; want %q", what, call, err, want)
			}
		}
		if c.want != "" {
			expect("Run", Run(t.Context(), Config{Options: o, Log: slog.New(slog.DiscardHandler), Guest: true}), c.want)
			if _, err := os.Stat(o.DataDir); !errors.Is(err, fs.ErrNotExist) {
				t.Fatalf("%s: the refused member has created its directory: %v", what, err)
			}
		}

		o.Cluster = []peer.Member{{Name: "n1"}, {Name: "n2"}}
		expect("checkFirstStart with a list", checkFirstStart(o), "")
		s := &server{Config: Config{Options: o}}
		spec := Member{Name: o.Name, Dir: o.DataDir, Listen: o.Listen, DNS: o.DNSListen}
		expect("joinOnly", s.joinOnly(spec), c.want)
		s.Development = true
		expect("joinOnly in coord dev", s.joinOnly(spec), "")
	}
}

func TestNoClusterWithTooManyVoters(t *testing.T) {
	for n, creates := range map[int]bool{7: true, 8: false} {
		o := config.New()
		o.Cluster = make([]peer.Member, n)
		if err := CheckNewCluster(o); (err == nil) != creates {
			t.Errorf("with %d members, CheckNewCluster returns %v; want a cluster: %t", n, err, creates)
		}
	}
}

func TestSingleMemberNeedsItsToken(t *testing.T) {
	t.Chdir(t.TempDir())
	writeFiles(t, map[string][]byte{"token": []byte(spec.NewToken()), "password": []byte("secret")})
	for file, starts := range map[string]bool{"token": true, "password": false, "mistyped": false} {
		o := config.New()
		o.DataDir, o.AdminTokenFile = "data", file
		if err := checkFirstStart(o); (err == nil) != starts {
			t.Errorf("with the file %s, checkFirstStart returns %v; want a start: %t", file, err, starts)
		}
	}
}

func TestExistingDataNeedsNoToken(t *testing.T) {
	t.Chdir(t.TempDir())
	writeFiles(t, map[string][]byte{"data/wal-0000000000000001.log": nil})
	o := config.New()
	o.DataDir, o.Listen = "data", ":7070"
	if err := checkFirstStart(o); err != nil {
		t.Errorf("checkFirstStart returns %v; want nil", err)
	}
}
