package e2e

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// closedCluster is three members with TLS, which serve only accounts.
type closedCluster struct {
	*cluster
	certs string
	ops   string // token of the administrator
}

func startClosedCluster(t *testing.T, changes ...func(*process)) *closedCluster {
	c := &closedCluster{certs: newCA(t)}
	https := &http.Client{Transport: &http.Transport{TLSClientConfig: clientConfig(c.certs)}}

	// Slow ticks and one thread each save CPU time.
	env := []string{"COORD_TICK=200ms", "COORD_ELECTION_TIMEOUT=1s", "COORD_SEGMENT_SIZE=8MiB", "COORD_AUDIT=off", "GOMAXPROCS=1"}
	c.cluster = &cluster{t: t, env: env, prepare: func(p *process) {
		p.flags = []string{"--tls-dir", filepath.Join(c.certs, p.name)}
		p.https = https
		for _, change := range changes {
			change(p)
		}
	}}
	c.startMembers(t, 3)

	c.ops = c.members[0].admin(t, "accounts", "add", "ops")
	c.members[0].admin(t, "rules", "set", "/", "ops=admin")
	return c
}

func urlsOf(members ...*process) (urls []string) {
	for _, p := range members {
		urls = append(urls, "https://"+p.http)
	}
	return urls
}

// stage is what one scenario has of a cluster: an account that may write only one directory, and
// one lock, election, queue, job, counter, service and configuration. All have the same name.
type stage struct {
	*closedCluster
	t         *testing.T
	language  language
	name, dir string
	token     string
	desk      *process // the member that the operator uses
}

func (c *closedCluster) newStage(t *testing.T, l language, name string) *stage {
	s := &stage{closedCluster: c, t: t, language: l, name: name, dir: "/" + name, desk: c.members[2]}
	s.token = s.desk.admin(t, "accounts", "add", name)
	for _, parent := range []string{"", "/locks", "/elections", "/queues", "/counters", "/services", "/config", "/once"} {
		s.allow(parent + s.dir)
	}
	s.operate("PUT", "/v1/nodes"+s.dir, "")
	s.settle()
	return s
}

func (s *stage) allow(path string) {
	s.operate("PUT", "/v1/rules"+path, `{"acl":[{"scheme":"user","id":"`+s.name+`","perms":"cdrw"}]}`)
}

// settle waits until all members have applied the changes of accounts and rules.
func (s *stage) settle() {
	for _, p := range s.members {
		p.must(s.t, "GET", "/v1/nodes/?consistency=linearizable", "", bearer(s.ops))
	}
}

// operate sends a request as the administrator. The request must be safe to repeat.
func (s *stage) operate(method, path, body string) (response dict) {
	s.t.Helper()
	text, _ := s.desk.must(s.t, method, path, body, bearer(s.ops))
	json.Unmarshal([]byte(text), &response)
	return response
}

// write is like operate, for a request that needs an idempotency key.
func (s *stage) write(method, path, body string) {
	s.t.Helper()
	header := bearer(s.ops)
	header["Idempotency-Key"] = rand.Text()
	s.desk.must(s.t, method, path, body, header)
}

// force is like operate, for a request that ends something. A repetition finds that gone.
func (s *stage) force(method, path string) {
	s.t.Helper()
	if _, _, err := s.desk.insist(s.t.Context(), method, path, "", bearer(s.ops)); err != nil {
		s.t.Log(err)
	}
}

func (s *stage) breakLock(grant reply) {
	s.force("DELETE", fmt.Sprint("/v1/locks/", s.name, "?force&token=", grant.number("token")))
}

// awaitList waits until a list in a response has n entries. A missing recipe has none.
func (s *stage) awaitList(path, field string, n int) {
	s.t.Helper()
	s.await(fmt.Sprintf("%s has %d %s", path, n, field), func() bool {
		status, text, _ := s.desk.do(s.t.Context(), "GET", path, "", bearer(s.ops))
		var response dict
		json.Unmarshal([]byte(text), &response)
		list, _ := response[field].([]any)
		return (status == http.StatusOK || status == http.StatusNotFound) && len(list) == n
	})
}

func (s *stage) awaitLeaseEnd(id any) {
	s.t.Helper()
	s.await(fmt.Sprint("the lease ", id, " has ended"), func() bool {
		status, _, _ := s.desk.do(s.t.Context(), "GET", fmt.Sprint("/v1/leases/", id), "", bearer(s.ops))
		return status == http.StatusNotFound || status == http.StatusGone
	})
}

func (s *stage) await(what string, done func() bool) {
	s.t.Helper()
	for end := time.Now().Add(2 * slowest); !done(); time.Sleep(50 * time.Millisecond) { // polls other processes
		if s.t.Failed() || time.Now().After(end) {
			s.t.Fatalf("gave up waiting until %s", what)
		}
	}
}

// repeat plays a scenario that a slow machine can spoil until it succeeds. Each round has its own
// stage, because an earlier one may have left grants behind.
func (s *stage) repeat(what string, play func(*stage) bool) {
	s.t.Helper()
	round := 0
	s.await(what, func() bool {
		round++
		return play(s.newStage(s.t, s.language, fmt.Sprint(s.name, "-", round)))
	})
}

func (s *stage) awaitWarning(d *driver, part string) {
	s.t.Helper()
	s.await("a warning has "+part, func() bool { return strings.Contains(d.log.String(), part) })
}

func (s *stage) caFile() string { return filepath.Join(s.certs, "ca.crt") }

// variables returns the environment of a program. Later entries override earlier ones.
func (s *stage) variables(more ...string) []string {
	return append([]string{
		"COORD_ENDPOINTS=" + strings.Join(urlsOf(s.members...), ","),
		"COORD_CACERT=" + s.caFile(),
		"COORD_TOKEN=" + s.token,
		"PYTHONDONTWRITEBYTECODE=1",
	}, more...)
}

// client starts a driver, and returns a client in it.
func (s *stage) client(options named, env ...string) reply {
	s.t.Helper()
	return startDriver(s.t, s.language, s.variables(env...)).client(options)
}

// client returns a new client. By default its leases outlast the test, so a slow machine costs no
// grant, and no expiry hides a missing release.
func (d *driver) client(options named) reply {
	d.t.Helper()
	all := named{"timeout": slowest.Seconds(), "session_ttl": forever}
	maps.Copy(all, options)
	return reply{driver: d}.do("Client", all)
}

// shortestTTL is for leases that must expire. Their holders may lose a grant at any time.
const shortestTTL = 4

func (s *stage) save(file, text string) {
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		s.t.Fatal(err)
	}
}
