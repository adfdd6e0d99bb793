//go:build patroni

package move

import (
	"strings"
	"testing"

	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/internal/zk/zkclient"
	"github.com/coord-kv/coord/test/zookeeper/servers"
)

// TestPatroni: the primary stays through both moves, which must each be shorter than Patroni's retry_timeout. That depends on the
// speed of the machine, so the test has a build tag.
func TestPatroni(t *testing.T) {
	s := newSite(t)
	p := servers.Patroni(t, connectString())
	primary := p.Leader()
	// state changes when PostgreSQL restarts or is promoted, and when Patroni gets the lock again.
	state := func() (string, int32) {
		t.Helper()
		database, err := primary.SQL("select pg_postmaster_start_time(), pg_is_in_recovery(), timeline_id from pg_control_checkpoint()")
		must(t, err)
		c := connect(t, "zk1:2181", zkclient.Session{})
		defer c.Call(jute.OpCloseSession, nil)
		exists := func(path string) *jute.Reader {
			return call(t, c, jute.OpExists, jute.AppendBool(text(path), false)).Body
		}
		lock := exists("/service/test/leader").Stat()
		return strings.Join([]string{database, lock.EphemeralOwner.String(), lock.Ctime.Std().String()}, " "),
			exists("/service/test/members/" + primary.Name).Stat().Version
	}
	want, _ := state()
	s.run("standby")
	for _, step := range [][2]string{{"cut-over", "coord"}, {"back", "zookeeper"}} {
		s.run(step[0])
		_, before := state()
		servers.Until(t, "the primary has published its position twice", func() bool {
			_, err := primary.SQL("create table if not exists t (n int); insert into t values (1)")
			must(t, err)
			got, version := state()
			if got != want {
				t.Fatalf("on %s, the primary has %s instead of %s", step[1], got, want)
			}
			return version >= before+2
		})
	}
}
