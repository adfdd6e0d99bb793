package e2e

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/test/testenv"
)

// TestWaitOutlivesOutage: a command that waits for a lock still gets it after an outage that was longer than its
// session timeout.
func TestWaitOutlivesOutage(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := startCluster(t, 1)
	m := c.members[0]
	var first []string // the holders
	for _, path := range []string{"/v1/locks/a", "/v1/elections/a"} {
		text, _ := m.must(t, "POST", path+"?ttl=1h", "", nil)
		_, text, _ = strings.Cut(text, `"session":"`)
		id, _, _ := strings.Cut(text, `"`)
		first = append(first, "/v1/leases/"+id)
	}
	var waiters []*command
	for _, args := range [][]string{{"lock", "a"}, {"elect", "a"}, {"queue", "pop", "q"}, {"barrier", "b", "--count", "2"}} {
		waiters = append(waiters, c.talking(append(args, "--ttl", "4s", "--", "echo", "got it")...))
	}
	// awaitSessions waits until each waiter has a session that is newer than the session after, and returns the last one.
	// A session counts once it has a node. Before that, the response that opens it may still be on its
	// way, and a command that has never had a session doesn't report a lost one.
	awaitSessions := func(after string) (last string) {
		for ; t.Context().Err() == nil; time.Sleep(20 * time.Millisecond) { // polls a service
			text, _ := m.must(t, "GET", "/v1/sessions", "", nil)
			var all struct {
				Sessions []struct {
					ID, TTL    string
					Ephemerals int
				}
			}
			if err := json.Unmarshal([]byte(text), &all); err != nil {
				t.Fatal(err)
			}
			n := 0
			for _, s := range all.Sessions {
				isNewer := len(s.ID) > len(after) || (len(s.ID) == len(after) && s.ID > after)
				if s.TTL == "4s" && isNewer && s.Ephemerals > 0 {
					n, last = n+1, s.ID
				}
			}
			if n == len(waiters) {
				return last
			}
		}
		return ""
	}
	old := awaitSessions("")
	m.kill()
	for _, w := range waiters {
		for !strings.Contains(w.line(), "the session was lost") {
		}
	}
	c.start(m)
	c.waitReady(m)
	awaitSessions(old)
	m.must(t, "POST", "/v1/queues/q/items", "an item", nil)
	c.command("barrier", "b", "--count", "2", "--", "true")
	for _, lease := range first {
		m.must(t, "DELETE", lease, "", nil)
	}
	for _, w := range waiters {
		if said, code := w.ends(); code != 0 || !strings.Contains(said, "got it") {
			t.Errorf("%v ended with %d: %s", w.cmd.Args[1:], code, said)
		}
	}
}

// TestAdviceWithoutMajority: a member has responded, so the advice must not be to start a service.
func TestAdviceWithoutMajority(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := startCluster(t, 3)
	c.members[1].kill()
	c.members[2].kill()
	c.command("once", "report", "--every", "24h", "--timeout", "20s", "--", "true").says(125, "no_leader", "with coord status")
}
