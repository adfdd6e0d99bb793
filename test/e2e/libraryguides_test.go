package e2e

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/coord-kv/coord/test/testenv"
)

func libraryGuideService(s *stage) {
	for _, path := range []string{"/config/mailer", "/services/mailer", "/elections/mailer", "/queues/mail"} {
		s.allow(path)
	}

	// Otherwise an expiry would hide a missing release.
	s.operate("PUT", "/v1/cluster/limits", `{"session_min":"1h"}`)
	defer s.operate("PUT", "/v1/cluster/limits", `{"session_min":"4s"}`)
	s.settle()

	var leases sync.Map
	relay := s.startRelay(s.members[0], func(r *http.Response) bool {
		if id := r.Request.Header.Get("Coord-Session"); id != "" {
			leases.Store(id, true)
		}
		return true
	})
	service := s.runGuide("service", "sending hello", "COORD_ENDPOINTS="+relay.url)
	s.awaitList("/v1/services/mailer", "instances", 1)

	service.Process.Signal(syscall.SIGTERM)
	s.awaitSuccess(service)
	s.awaitList("/v1/services/mailer", "instances", 0)
	for id := range leases.Range {
		s.awaitLeaseEnd(id)
	}
}

func libraryGuideNodes(s *stage) {
	s.allow("/shop")
	s.allow("/counters/visits")
	s.settle()

	for range 2 {
		s.awaitSuccess(s.runGuide("nodes", "changed /shop/pool"))
	}
}

func libraryGuideSubtree(s *stage) {
	s.allow("/app")
	s.settle()
	s.awaitSuccess(s.runGuide("subtree", "/app/db/port 5432"))
}

func libraryGuideMany(s *stage) {
	s.allow("/queues/photos")
	s.settle()
	s.awaitSuccess(s.runGuide("many", "pushed 1000"))

	if got := s.operate("GET", "/v1/queues/photos", "")["length"]; got != 1000.0 {
		s.t.Errorf("the queue has %v items; want 1000", got)
	}
}

func libraryGuideUnique(s *stage) {
	for _, path := range []string{"/dirty", "/queues/builds", "/locks/build-home"} {
		s.allow(path)
	}
	s.settle()

	worker := s.runGuide("unique", "building home")
	s.awaitList("/v1/queues/builds/items", "items", 0)
	worker.Process.Signal(syscall.SIGINT)
	worker.Wait()

	output := worker.Stdout.(*liveLog).String()
	if n := strings.Count(output, "building home"); n != 1 {
		s.t.Errorf("three requests have caused %d builds; want 1", n)
	}
}

// guideWithLongTimeout returns the source of a guide's program. On a busy machine, a call can take
// longer than the library's default timeout, and these programs end at their first error.
func (l language) guideWithLongTimeout(t *testing.T, name string) string {
	t.Helper()
	file := filepath.Join("../../docs/examples", l.name, name+filepath.Ext(l.example))
	before, after, found := strings.Cut(string(orPanic(os.ReadFile(file))), "Client()")
	if !found {
		t.Fatalf("%s has no Client() that could get a timeout", file)
	}

	client := map[string]string{
		"python": fmt.Sprintf("Client(timeout=%v)", slowest.Seconds()),
		"node":   fmt.Sprintf("Client({ timeoutMs: %d })", slowest.Milliseconds()),
	}
	return before + client[l.name] + after
}

// runGuide starts a program of the language's guide, and waits for its output.
func (s *stage) runGuide(name, want string, env ...string) *exec.Cmd {
	code := s.language.guideWithLongTimeout(s.t, name)
	args := map[string][]string{"python": {"-c", code}, "node": {"--input-type=module", "-e", code}}

	output := new(liveLog)
	cmd := exec.CommandContext(s.t.Context(), s.language.program, args[s.language.name]...)
	cmd.Dir = "../../clients/" + s.language.name // where the import finds the library
	cmd.Env = append(os.Environ(), s.variables(env...)...)
	cmd.Stdout, cmd.Stderr = output, output
	if err := cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() {
		cmd.Wait()
		if s.t.Failed() {
			s.t.Logf("output of the program:\n%s", tail(output.String(), 3000))
		}
	})

	s.await("the program prints "+want, func() bool { return strings.Contains(output.String(), want) })
	return cmd
}

func (s *stage) awaitSuccess(cmd *exec.Cmd) {
	s.t.Helper()
	s.await("the program ends", func() bool { return !testenv.Alive(cmd.Process.Pid) })
	if err := cmd.Wait(); err != nil {
		s.t.Errorf("the program has ended with %v; want success", err)
	}
}
