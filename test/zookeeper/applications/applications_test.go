// Package applications runs programs that were written for ZooKeeper, while the leader of their three servers is killed.
package applications

import (
	"flag"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/test/zookeeper/servers"
)

var on = flag.String("on", "", "the service of the applications: coord or zookeeper (default: skip them)")

func service(t *testing.T) *servers.Cluster {
	switch *on {
	case "coord":
		return servers.Coord(t, servers.Options{Members: 3})
	case "zookeeper":
		return servers.ZooKeeper(t, servers.Options{Members: 3})
	case "":
		t.Skip("run with -on coord; needs patroni, postgresql, python3-kazoo and clickhouse-server")
	}
	t.Fatalf("-on %s: use coord or zookeeper", *on)
	return nil
}

// eventually repeats a statement until its result is the wanted one.
func eventually(t testing.TB, send func(string) (string, error), statement, want string) {
	t.Helper()
	last := ""
	servers.Until(t, fmt.Sprintf("%s gives %q", statement, want), func() bool {
		got, err := send(statement)
		if err != nil && err.Error() != last {
			last = err.Error()
			t.Log(last)
		}
		return err == nil && got == want
	})
}

func TestPatroni(t *testing.T) {
	zk := service(t)
	db := servers.Patroni(t, zk.Connect())
	primary, replica := db.Leader(), db.Members[0]
	if replica == primary {
		replica = db.Members[1]
	}
	eventually(t, primary.SQL, "create table t as select 1 as n", "")

	// The primary keeps its session when the service loses its leader. Only Patroni's loop applies a new setting, and it reads that
	// from the service.
	zk.Leader().Kill()
	zk.Leader()
	started, err := primary.SQL("select pg_postmaster_start_time()")
	if err != nil {
		t.Fatal(err)
	}
	eventually(t, configure(primary), `{"postgresql":{"parameters":{"work_mem":"5MB"}}}`, "200 OK")
	eventually(t, replica.SQL, "show work_mem", "5MB")
	eventually(t, primary.SQL, "insert into t values (2) returning pg_postmaster_start_time()", started)
	eventually(t, replica.SQL, "select sum(n) from t", "3")
	zk.Start()

	// The primary and the service's leader fail together.
	primary.KillDatabase()
	zk.Leader().Kill()
	if db.Leader() != replica {
		t.Fatal("the replica wasn't promoted")
	}
	eventually(t, replica.SQL, "insert into t values (4)", "")
	primary.Start()
	eventually(t, primary.SQL, "select sum(n), pg_is_in_recovery() from t", "7|t")
}

// configure returns a function that changes the configuration of a Patroni cluster.
func configure(m *servers.Member) func(string) (string, error) {
	return func(change string) (string, error) {
		r, _ := http.NewRequest("PATCH", "http://"+m.HTTP+"/config", strings.NewReader(change))
		resp, err := http.DefaultClient.Do(r)
		if err != nil {
			return "", err
		}
		return resp.Status, resp.Body.Close()
	}
}

func TestClickHouse(t *testing.T) {
	zk := service(t)
	replicas := servers.ClickHouse(t, zk.Connect()).Members
	for _, r := range replicas {
		eventually(t, r.Query, "create table t (n UInt64) engine ReplicatedMergeTree('/tables/t', '"+r.Name+"') order by n "+
			"settings zookeeper_session_expiration_check_period = 1", "") // or it reconnects only once a minute
	}
	// An insert is repeated after an error. ClickHouse recognizes a block that it already has by a node in the service.
	const blocks, rows = 60, 100
	inserted := make(chan struct{})
	go func() {
		defer close(inserted)
		for i := 0; i < blocks && t.Context().Err() == nil; {
			if _, err := replicas[i%2].Query(fmt.Sprintf("insert into t select number + %d from numbers(%d)", i*rows, rows)); err != nil {
				t.Log(strings.TrimSpace(err.Error()))
				time.Sleep(time.Second)
				continue
			}
			i++
			if i%20 == 10 {
				inserted <- struct{}{}
			}
		}
	}()
	t.Cleanup(func() {
		for range inserted {
		}
	})
	for range blocks / 20 {
		select {
		case <-inserted:
		case <-time.After(servers.Slowest):
			t.Fatal("the inserts don't get on")
		}
		zk.Leader().Kill()
		zk.Start()
	}
	const all = blocks * rows
	check := func() {
		for _, r := range replicas {
			eventually(t, r.Query, "select count(), uniqExact(n), max(n) from t", fmt.Sprintf("%d\t%[1]d\t%d", all, all-1))
		}
	}
	check()
	for _, r := range replicas { // the replicas also agree on merges
		servers.Until(t, "all parts are merged", func() bool {
			for _, r := range replicas {
				r.Query("optimize table t")
			}
			parts, _ := r.Query("select count() from system.parts where table = 't' and active")
			return parts == "1"
		})
	}
	check()
}
