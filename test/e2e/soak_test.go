package e2e

import (
	"context"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"hash/crc32"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/lock"
	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/internal/zk/zkclient"
	"github.com/coord-kv/coord/test/testenv"
)

var soak = flag.Duration("soak", 0, "`duration` of TestSoak, such as 1h")

// TestProcessMetrics: a member exports the series of its process that docs/reference/metrics.md and
// the dashboards name.
func TestProcessMetrics(t *testing.T) {
	testenv.NeedLinux(t, "the series of the process come from /proc")
	t.Parallel()
	p := startCluster(t, 1).members[0]
	p.must(t, "GET", "/debug/pprof/heap?gc=1", "", nil) // the live heap is 0 before the first collection
	scrape, _ := p.must(t, "GET", "/metrics", "", nil)
	for _, page := range []string{"../../docs/reference/metrics.md", "../../docs/grafana/coord-overview.json"} {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		names := regexp.MustCompile(`\b(process|go)_[a-z_]*[a-z]\b`).FindAllString(string(text), -1)
		if len(names) == 0 {
			t.Errorf("%s names no series of the process", page)
		}
		for _, name := range names {
			if value := sample(t, scrape, name); value <= 0 && name != "process_cpu_seconds_total" { // that has steps of 10 ms
				t.Errorf("/metrics has %s %v, want more than 0", name, value)
			}
		}
	}
}

// sample returns the value of a series without labels.
func sample(t *testing.T, scrape, name string) float64 {
	t.Helper()
	_, rest, _ := strings.Cut(scrape, "\n"+name+" ")
	text, _, _ := strings.Cut(rest, "\n")
	value, err := strconv.ParseFloat(text, 64)
	if err != nil {
		t.Fatalf("/metrics has no value for %s: %v", name, err)
	}
	return value
}

const (
	soakSamples = 60
	soakPace    = 1500 * time.Millisecond // between two visits of each kind of client
)

// lockOf returns the lock for a visit. Some visits have to wait for an earlier one.
func lockOf(visit string) string {
	return fmt.Sprint("lock-", visit[:2], crc32.ChecksumIEEE([]byte(visit))%128)
}

// TestSoak: while clients come and go, the heap, the goroutines and the descriptors of each member level off. Every visit has new
// names, so that whatever a member keeps by path, session or key would grow. The bounded buffers are small, and fill in the first minutes.
// The test measures 60 times, and fails if the medians still rise in the last third.
func TestSoak(t *testing.T) {
	if *soak == 0 {
		t.Skip("needs -soak")
	}
	testenv.NeedLinux(t, "the series of the process come from /proc")
	env := []string{"COORD_HISTORY_MEMORY=1MiB", "COORD_EVENT_HISTORY_SIZE=16MiB", "COORD_JOURNAL_SIZE=16MiB", "COORD_SEGMENT_SIZE=1MiB", "GODEBUG=memprofilerate=65536"}
	c := (&cluster{t: t, env: slices.Concat(steady, env), prepare: withZooKeeperPort(t)}).startMembers(t, 3)
	expectOutput(t, 0, "", nil, binary, "--endpoints", c.members[0].http, "limits", "key_window=1m")
	c.members[0].must(t, "PUT", "/v1/nodes/soak", "", nil)

	ctx, stop := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stop()
	var visits, failures atomic.Int64
	for kind, visit := range map[string]func(context.Context, *process, string) error{"go": visitWithGo, "http": visitWithHTTP, "zk": visitWithZooKeeper} {
		clients.Go(func() {
			for n, pace := 0, time.Tick(soakPace); ctx.Err() == nil; n++ {
				limited, cancel := context.WithTimeout(ctx, slowest)
				if err := visit(limited, c.members[n%len(c.members)], fmt.Sprint(kind, "-", n)); err != nil && ctx.Err() == nil {
					failures.Add(1)
					t.Logf("visit %d with %s: %v", n, kind, err)
				}
				cancel()
				visits.Add(1)
				<-pace
			}
		})
	}

	series := []struct {
		name  string
		slack float64 // what the clients in progress and the phase of a buffer account for
	}{{"go_gc_heap_live_bytes", 1 << 20}, {"go_goroutines", 10}, {"process_open_fds", 10}}
	values := map[string][]float64{} // by member and series
	pace := time.Tick(*soak / soakSamples)
	for n := 1; n <= soakSamples; n++ {
		<-pace
		c.members[0].do(t.Context(), "DELETE", "/v1/nodes/history/locks?recursive", "", nil) // the records of grants are data, for a week
		for _, p := range c.members {
			profile, _ := p.must(t, "GET", "/debug/pprof/heap?gc=1", "", nil)
			if err := os.WriteFile(filepath.Join(t.ArtifactDir(), fmt.Sprintf("%s-%02d.pprof", p.name, n)), []byte(profile), 0o644); err != nil {
				t.Fatal(err)
			}
			scrape, _ := p.must(t, "GET", "/metrics", "", nil)
			line := fmt.Sprintf("%2d %s: %.0f entries, %.0f s of CPU", n, p.name, sample(t, scrape, "coord_raft_applied_index"), sample(t, scrape, "process_cpu_seconds_total"))
			for _, s := range series {
				value := sample(t, scrape, s.name)
				values[p.name+" "+s.name] = append(values[p.name+" "+s.name], value)
				line += fmt.Sprintf(", %s %.0f", s.name, value)
			}
			t.Log(line)
		}
	}

	t.Logf("%d visits, of which %d failed", visits.Load(), failures.Load())
	if failures.Load()*100 > visits.Load() {
		t.Error("more than 1% of the visits failed")
	}
	for _, p := range c.members {
		for _, s := range series {
			// Checkpoints and requests in progress move single values by megabytes, so this compares medians.
			all := values[p.name+" "+s.name]
			middle, last := median(all[soakSamples/3:2*soakSamples/3]), median(all[2*soakSamples/3:])
			if last > middle+s.slack {
				t.Errorf("%s: %s rose from %.0f in the second third of the run to %.0f in the last, want at most %.0f more", p.name, s.name, middle, last, s.slack)
			}
		}
	}
}

func median(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }

// visitWithGo opens a session, holds a lock, creates an ephemeral node, and begins a watch.
func visitWithGo(ctx context.Context, p *process, name string) error {
	client, err := coord.Dial(ctx, coord.WithEndpoints(p.http))
	if err != nil {
		return err
	}
	defer client.Close()
	session, err := client.Session(ctx, coord.Name(name))
	if err != nil {
		return err
	}
	err = lock.New(session, lockOf(name)).Do(ctx, func(ctx context.Context, _ coord.Token) error {
		path := "/soak/" + name
		for len(path) < 4<<10 { // fills the event history, which is compressed
			path += rand.Text()
		}
		if _, err := session.Create(ctx, path, []byte(name), coord.Ephemeral()); err != nil {
			return err
		}
		for _, err := range session.Watch(ctx, "/soak", coord.Recursive(), coord.WithInitial()) {
			return err
		}
		return nil
	})
	return errors.Join(err, session.Close(ctx))
}

// visitWithHTTP writes with an idempotency key, polls, and leaves a lock to expire.
func visitWithHTTP(ctx context.Context, p *process, name string) error {
	// The index of the log shrinks only at a checkpoint. This size causes one every six minutes.
	value := strings.Repeat("x", 288<<10)
	for _, r := range []struct {
		method, path, body string
		header             map[string]string
	}{
		{"PUT", "/v1/nodes/soak/" + name, value, map[string]string{"Idempotency-Key": name}},
		{"GET", "/v1/nodes/soak?children", "", nil},
		{"GET", "/v1/watch/soak/" + name + "?wait=10ms", "", nil},
		{"POST", "/v1/locks/" + lockOf(name) + "?wait=1m&ttl=5s&owner=" + name, "", nil},
		{"DELETE", "/v1/nodes/soak/" + name, "", nil},
	} {
		if _, _, err := p.insist(ctx, r.method, r.path, r.body, r.header); err != nil {
			return err
		}
	}
	return nil
}

// visitWithZooKeeper sets watches, of which one never fires, and creates an ephemeral node. One client in ten vanishes without closing
// its session.
func visitWithZooKeeper(ctx context.Context, p *process, name string) error {
	conn, err := net.Dial("tcp", p.flags[slices.Index(p.flags, "--zk-listen")+1])
	if err != nil {
		return err
	}
	defer conn.Close()
	deadline, _ := ctx.Deadline()
	conn.SetDeadline(deadline)
	client, err := zkclient.Connect(conn, zkclient.Session{Timeout: 20 * time.Second})
	if err != nil {
		return err
	}
	path := "/soak/" + name
	call := func(o jute.Opcode, body []byte, want jute.Code) error {
		reply, _, err := client.Call(o, body)
		if err == nil && reply.Code != want {
			err = fmt.Errorf("%s: code %d, want %d", o, reply.Code, want)
		}
		return err
	}
	err = errors.Join(
		call(jute.OpExists, zkRead(path+"-never", true), jute.NoNode),
		call(jute.OpCreate, zkCreate(path, jute.Ephemeral), jute.OK),
		call(jute.OpGetData, zkRead(path, true), jute.OK),
		call(jute.OpSetData, zkSet(path, -1), jute.OK),
	)
	if err != nil || strings.HasSuffix(name, "0") {
		return err
	}
	return call(jute.OpCloseSession, nil, jute.OK)
}
