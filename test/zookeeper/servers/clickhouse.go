package servers

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coord-kv/coord/test/testenv"
)

const clickHouseConfig = `<yandex>
  <logger><level>warning</level><console>1</console></logger>
  <listen_host>127.0.0.1</listen_host>
  <tcp_port>%d</tcp_port>
  <http_port>%s</http_port>
  <interserver_http_host>127.0.0.1</interserver_http_host>
  <interserver_http_port>%s</interserver_http_port>
  <path>%s/</path>
  <mark_cache_size>16000000</mark_cache_size>
  <profiles><default/></profiles>
  <quotas><default/></quotas>
  <users><default><password/><networks><ip>127.0.0.1</ip></networks><profile>default</profile><quota>default</quota></default></users>
  <zookeeper>%s</zookeeper>
</yandex>`

// ClickHouse starts two of Debian's ClickHouse servers, which use the ZooKeeper servers of the connect string, and waits until
// they serve.
func ClickHouse(t testing.TB, connect string) *Cluster {
	t.Helper()
	port := func(addr string) string { return addr[strings.IndexByte(addr, ':')+1:] }
	nodes := ""
	for addr := range strings.SplitSeq(connect, ",") {
		nodes += "<node><host>127.0.0.1</host><port>" + port(addr) + "</port></node>"
	}
	c := newCluster(t, Options{Members: 2}, "clickhouse")
	for _, m := range c.Members {
		m.HTTP = m.Addr
		file := filepath.Join(m.Dir, "config.xml")
		must(t, os.Mkdir(m.Dir, 0o700))
		must(t, os.WriteFile(file, fmt.Appendf(nil, clickHouseConfig, testenv.FreePort(t), port(m.HTTP), port(m.Peer), m.Dir, nodes), 0o600))
		m.Args = []string{"/usr/sbin/clickhouse-server", "--config-file", file}
		m.ready = func() bool { return m.answers("/ping") }
	}
	c.Start()
	return c
}

// Query sends a statement to a ClickHouse server, and returns the rows.
func (m *Member) Query(statement string) (string, error) {
	client := http.Client{Timeout: Slowest}
	resp, err := client.Post("http://"+m.HTTP, "text/plain", strings.NewReader(statement))
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	out, err := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusOK {
		return "", fmt.Errorf("%s: %s", statement, out)
	}
	return strings.TrimSpace(string(out)), err
}
