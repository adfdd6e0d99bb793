package servers

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/coord-kv/coord/test/testenv"
)

// Java returns the beginning of a command that starts a JVM with little work, and logs only warnings. The class path has
// Debian's ZooKeeper, or $ZOOKEEPER_CLASSPATH for another release, and then the given entries.
func Java(classPath ...string) []string {
	own := cmp.Or(os.Getenv("ZOOKEEPER_CLASSPATH"), "/usr/share/java/zookeeper.jar:/usr/share/java/slf4j-simple.jar")
	return []string{
		"java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xshare:auto", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
		"-cp", strings.Join(append([]string{own}, classPath...), ":"),
	}
}

// With the usual tick, sessions have the same limits as coord's. The limits between servers are for a busy machine.
const zooConfig = `tickTime=2000
initLimit=60
syncLimit=30
clientPortAddress=127.0.0.1
admin.enableServer=false
maxClientCnxns=0
maxCnxns=100000
4lw.commands.whitelist=*
extendedTypesEnabled=true
forceSync=no
preAllocSize=1024
`

// ZooKeeper starts a standalone ZooKeeper or an ensemble, and waits until it serves. It allows TTL nodes and all four-letter
// words, and doesn't sync its log.
func ZooKeeper(t testing.TB, o Options) *Cluster {
	t.Helper()
	c := newCluster(t, o, "zookeeper")
	program, ensemble := "org.apache.zookeeper.server.ZooKeeperServerMain", ""
	if len(c.Members) > 1 {
		program = "org.apache.zookeeper.server.quorum.QuorumPeerMain"
		for i, m := range c.Members {
			ensemble += fmt.Sprintf("server.%d=%s:%d\n", i+1, m.reachedAt, testenv.FreePort(t))
		}
	}
	for i, m := range c.Members {
		_, port, _ := strings.Cut(m.Addr, ":")
		file := filepath.Join(filepath.Dir(m.log), m.Name+".cfg")
		own := strings.Replace(ensemble, m.reachedAt+":", m.Peer+":", 1) // it listens on its own entry
		config := fmt.Sprintf("%s%sdataDir=%s\nclientPort=%s\n%s\n", zooConfig, own, m.Dir, port, strings.Join(o.Config, "\n"))
		must(t, os.WriteFile(file, []byte(config), 0o600))
		must(t, os.MkdirAll(m.Dir, 0o700))
		if ensemble != "" {
			must(t, os.WriteFile(filepath.Join(m.Dir, "myid"), fmt.Append(nil, i+1), 0o600))
		}
		m.Args = slices.Concat(Java(), o.Flags, []string{program, file})
		m.ready = func() bool { return strings.Contains(m.Word("srvr"), "Mode: ") }
		m.leads = func() bool { return ensemble == "" || strings.Contains(m.Word("srvr"), "Mode: leader") }
	}
	if !o.Stopped {
		c.Start()
	}
	return c
}
