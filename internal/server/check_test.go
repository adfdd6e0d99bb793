package server

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/spf13/pflag"

	"github.com/coord-kv/coord/internal/base/certs"
	"github.com/coord-kv/coord/internal/base/vfs"
	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/internal/server/config"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
)

// edit is a change of a working configuration.
type edit struct {
	option, value string
	with          map[string]string // further options
	starts        bool
	needsMember   bool // check-config can tell only while the member runs
}

// badEdits returns edits for every option. An option that names a path or an address needs an entry here.
func badEdits(t *testing.T, listen string) []edit {
	tcp, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { tcp.Close() })
	udp, err := net.ListenPacket("udp", testenv.FreeAddr(t))
	must(t, err)
	t.Cleanup(func() { udp.Close() })
	withPort := map[string]string{"zk-listen": testenv.FreeAddr(t)}
	withTLS := map[string]string{"tls-dir": "certs/n1"}
	all := []edit{
		{option: "log-level", value: "warn", starts: true},
		{option: "name", value: "n2", needsMember: true},
		{option: "data-dir", value: "text"},
		{option: "data-dir", value: "text/below"},
		{option: "data-dir", value: "certs"},
		{option: "space-mark", value: "1TiB", with: map[string]string{"data-dir": "new"}, starts: !smallerThan(t, 1<<40+1<<20)},
		{option: "tls-dir", value: "certs/n1", starts: true},
		{option: "tls-dir", value: "certs/n2"},
		{option: "plain-listen", value: testenv.FreeAddr(t), needsMember: true}, // a flag may have tls-dir
		{option: "audit-log", value: "audit.log", starts: true},
		{option: "audit-log", value: "missing/audit.log"},
		{option: "audit-log", value: "text/audit.log"},
		{option: "audit-log", value: "certs"},
		{option: "audit-log", value: "data/audit.log"},
		{option: "backup-dir", value: "text", starts: true}, // the condition backup reports it
		{option: "backup-dir", value: "data/backups"},
		{option: "admin-token-file", value: "missing", starts: true}, // only an empty cluster reads it
		{option: "dns-listen", value: listen},
		{option: "dns-listen", value: udp.LocalAddr().String(), needsMember: true},
	}
	for option, with := range map[string]map[string]string{"tls-dir": nil, "zk-client-ca": withPort, "zk-sasl-users": withPort, "zk-keytab": withPort} {
		for _, path := range []string{"missing", "text", "certs"} {
			all = append(all, edit{option: option, value: path, with: with})
		}
	}
	for option, with := range map[string]map[string]string{
		"listen": nil, "dns-listen": nil, "zk-listen": nil, "plain-listen": withTLS, "zk-tls-listen": withTLS,
		"peer-listen": {"name": "n1", "cluster": "n1=127.0.0.1:1,n2=127.0.0.1:2"},
	} {
		all = append(all,
			edit{option: option, value: "192.0.2.1:7000", with: with}, // no machine has it
			edit{option: option, value: tcp.Addr().String(), with: with, needsMember: true})
	}
	if os.Geteuid() != 0 { // root may write everywhere
		must(t, os.Mkdir("closed", 0o500))
		all = append(all, edit{option: "audit-log", value: "closed/audit.log"}, edit{option: "data-dir", value: "closed"}, edit{option: "data-dir", value: "closed/data"})
	}
	for _, o := range config.New().Options() {
		switch kind := o.Value.Type(); {
		case o.FlagOnly:
		case kind != "path" && kind != "host:port":
			all = append(all, edit{option: o.Name, value: "no, not this: ("})
		case !slices.ContainsFunc(all, func(e edit) bool { return e.option == o.Name }):
			t.Errorf("no edit tries the option %s", o.Name)
		}
	}
	return all
}

func smallerThan(t *testing.T, bytes int64) bool {
	_, total, err := vfs.OS().Free(".")
	must(t, err)
	return total < bytes
}

// TestVerdictsAgree: check-config, with and without a running member, and the condition next-start predict what a real start does.
func TestVerdictsAgree(t *testing.T) {
	testenv.Long(t)
	testenv.NeedLinux(t, "it relies on the errors of bind")
	t.Chdir(t.TempDir())
	plan, err := certs.Prepare("certs", []certs.Subject{{Name: "n1", Member: true}, {Name: "n2", Member: true}}, time.Now())
	must(t, err)
	plan.Files["text"] = []byte("{ neither a key nor a list of users")
	writeFiles(t, plan.Files)
	base := map[string]string{"data-dir": "data", "listen": testenv.FreeAddr(t), "segment-size": "1MiB", "space-mark": "1MiB"}
	running, err := writeAndLoad(t, base)
	must(t, err)
	must(t, startOnce(t, running, true))

	for _, e := range badEdits(t, base["listen"]) {
		options := maps.Clone(base)
		maps.Copy(options, e.with)
		options[e.option] = e.value
		next, errStart := writeAndLoad(t, options)
		verdicts := map[string]any{"next-start": (&nextStart{running: running, member: &fakeMember{}}).faults(&op.Status{})}
		if file, err := config.CheckFile("coord.yaml"); err != nil {
			verdicts["check-config"] = err
		} else {
			verdicts["check-config beside the member"] = faults(CheckRestart(running, file, 1))
			if !e.needsMember {
				verdicts["check-config"] = faults(Check(file))
			}
		}
		if e.starts && e.with["data-dir"] != "" {
			continue // the volume is large enough, and a new directory is a finding of its own
		}
		if errStart == nil {
			errStart = startOnce(t, next, e.starts)
		}
		if (errStart == nil) != e.starts {
			t.Errorf("%s: %s: the start returns %v; want that it succeeds: %v", e.option, e.value, errStart, e.starts)
		}
		for who, verdict := range verdicts {
			if found, ok := verdict.(faults); (ok && len(found) == 0) != (errStart == nil) {
				t.Errorf("%s: %s: %s finds %v, but the start returns %v", e.option, e.value, who, verdict, errStart)
			}
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func writeFiles(t *testing.T, files map[string][]byte) {
	for name, text := range files {
		must(t, os.MkdirAll(filepath.Dir(name), 0o700))
		must(t, os.WriteFile(name, text, 0o600))
	}
}

// writeAndLoad writes coord.yaml, and reads it as coord serve does.
func writeAndLoad(t *testing.T, options map[string]string) (*config.Config, error) {
	var text []byte
	for name, value := range options {
		text = fmt.Appendf(text, "%s: %q\n", name, value)
	}
	must(t, os.WriteFile("coord.yaml", text, 0o600))
	c, flags := config.New(), pflag.NewFlagSet("", pflag.ContinueOnError)
	c.Register(flags)
	must(t, flags.Parse([]string{"--config", "coord.yaml"}))
	return c, c.Load(flags, func(string) (string, bool) { return "", false })
}

// startOnce runs a member. One that should start is stopped when it has its log. Others get time to fail, which can be after the ports are open.
func startOnce(t *testing.T, o *config.Config, shouldStart bool) error {
	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	defer stop()
	return Run(ctx, Config{Options: o, Log: slog.New(slog.DiscardHandler), Guest: true, Ready: func() {
		if shouldStart {
			poll(ctx, func() bool { return storage.HasLog(o.DataDir) })
			stop()
		}
	}})
}
