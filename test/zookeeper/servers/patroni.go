package servers

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
)

// The session's timeout is ttl. A primary steps down after retry_timeout without the service.
const patroniConfig = `scope: test
name: %s
zookeeper: {hosts: [%s]}
restapi: {listen: %[3]q, connect_address: %[3]q}
watchdog: {mode: "off"}
bootstrap:
  dcs: {ttl: 20, loop_wait: 2, retry_timeout: 8, postgresql: {use_pg_rewind: true}}
  initdb: [no-sync, data-checksums, {auth: trust}]
postgresql:
  listen: %[4]q
  connect_address: %[4]q
  data_dir: %[5]s/data
  pgpass: %[5]s/pgpass
  bin_dir: %[6]s
  authentication: {superuser: {username: postgres}, replication: {username: replicator, password: test}}
  parameters: {unix_socket_directories: "", fsync: "off", shared_buffers: 16MB}
  basebackup: {checkpoint: fast}
`

// Patroni starts two PostgreSQL servers under Debian's Patroni, which uses the ZooKeeper servers of the connect string. It waits
// until one is the primary and the other one follows it. Leader returns the primary. A member's Addr is that of PostgreSQL, and
// HTTP that of Patroni. Under root, they run as the user postgres.
func Patroni(t testing.TB, connect string) *Cluster {
	t.Helper()
	bin, _ := filepath.Glob("/usr/lib/postgresql/*/bin")
	if len(bin) == 0 {
		t.Fatal("install postgresql, patroni and python3-kazoo")
	}
	c := newCluster(t, Options{Members: 2}, "patroni")
	for _, m := range c.Members {
		m.HTTP = m.Peer
		file := filepath.Join(m.Dir, "patroni.yml")
		must(t, os.Mkdir(m.Dir, 0o700))
		must(t, os.WriteFile(file, fmt.Appendf(nil, patroniConfig, m.Name, connect, m.HTTP, m.Addr, m.Dir, bin[0]), 0o600))
		m.Args = []string{"env", "-C", m.Dir, "patroni", file}
		if os.Geteuid() == 0 {
			must(t, exec.Command("chown", "-R", "postgres:", filepath.Dir(m.Dir)).Run())
			m.Args = append([]string{"setpriv", "--reuid=postgres", "--regid=postgres", "--init-groups", "--pdeathsig=keep"}, m.Args...)
		}
		m.leads = func() bool { return m.answers("/primary") }
		m.ready = func() bool { return m.leads() || m.answers("/replica") }
		t.Cleanup(m.KillDatabase)
	}
	c.Start()
	return c
}

// KillDatabase ends Patroni and its PostgreSQL at once, as a power failure does.
func (m *Member) KillDatabase() {
	m.Kill()
	text, _ := os.ReadFile(filepath.Join(m.Dir, "data", "postmaster.pid"))
	line, _, _ := strings.Cut(string(text), "\n")
	if pid, _ := strconv.Atoi(line); pid > 0 {
		syscall.Kill(pid, syscall.SIGQUIT)
		Until(m.t, "PostgreSQL has ended", func() bool {
			_, err := os.Stat(fmt.Sprintf("/proc/%d/cwd", pid))
			return err != nil
		})
	}
}

// SQL sends a statement to the PostgreSQL of a member of Patroni, and returns the rows.
func (m *Member) SQL(statement string) (string, error) {
	out, err := exec.Command("psql", "-XAtqc", statement, "postgres://postgres@"+m.Addr+"?connect_timeout=10").CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s", statement, err, out)
	}
	return strings.TrimSpace(string(out)), nil
}
