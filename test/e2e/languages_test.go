package e2e

import (
	"flag"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/coord-kv/coord/test/testenv"
)

var languages = flag.Bool("languages", false, "run the examples in Python and Node.js")

// TestLanguages runs the programs of docs/other-languages.md. A slow machine only delays the verdicts: with a short ttl, a
// holder may lose its lock at any time, and where it must keep the lock, the ttl is longer than the test.
func TestLanguages(t *testing.T) {
	if !*languages {
		t.Skip("the test needs the flag -languages")
	}
	testenv.NeedPrograms(t, "python3", "node")
	// The examples give up a request after 2 s. With more clusters at once, a busy machine would hardly finish any request.
	running := make(chan struct{}, 4)
	for program, file := range map[string]string{"python3": "holder.py", "node": "holder.mjs"} {
		for name, scenario := range map[string]func(*holders){
			"cut-off": holdersCutOff, "broken": holdersBroken, "restart": holdersRestart, "lost-responses": holdersLoseResponses,
			"item-returned": holdersLoseItem,
		} {
			t.Run(program+"/"+name, func(t *testing.T) {
				t.Parallel()
				running <- struct{}{}
				t.Cleanup(func() { <-running })
				h := &holders{t: t, program: program, file: "../../docs/examples/" + file, out: filepath.Join(t.TempDir(), "out")}
				t.Cleanup(func() {
					if t.Failed() {
						t.Logf("output of the programs:\n%s", tail(h.output(), 6000))
					}
				})
				scenario(h)
				h.checkOneHolder()
			})
		}
	}
}

const (
	shortLease = "4s"
	longLease  = "1h"
	endlessJob = "1000000" // steps
)

// holdersCutOff freezes the only member that a holder and a worker have. Only their deadlines can stop them. Their successors
// have to get past the frozen member.
func holdersCutOff(h *holders) {
	c := h.cluster(3)
	frozen := c.members[0]
	h.allowAttempts(frozen)
	job := h.push(frozen, endlessJob)
	h.start("lock", shortLease, frozen.http)
	h.await("the first holder works", func() bool { return h.token("report") != 0 })
	h.start("work", shortLease, frozen.http)
	h.await("the first worker works", func() bool { return h.token(job) != 0 })

	frozen.cmd.Process.Signal(syscall.SIGSTOP)
	before := map[string]uint64{"report": h.token("report"), job: h.token(job)}
	h.start("lock", shortLease, httpAddresses(c)...)
	h.start("work", shortLease, httpAddresses(c)...)
	for what, token := range before {
		h.await("a successor works on "+what, func() bool { return h.token(what) > token })
	}
	h.awaitSteps("report", 10)
	frozen.cmd.Process.Signal(syscall.SIGCONT)
	h.awaitSteps("report", 20)
}

// holdersBroken breaks a lock and removes an instance while the member of their holders is frozen. The leases outlast the test, so
// only a renewal at another member reveals the loss.
func holdersBroken(h *holders) {
	c := h.cluster(3)
	h.start("lock", longLease, httpAddresses(c)...)
	h.start("register", longLease, httpAddresses(c)...)
	h.await("both programs hold", func() bool { return h.token("report") != 0 && h.count("registered web-1") == 1 })
	h.broken = h.token("report")
	other := c.members[1]
	h.start("lock", longLease, other.http)

	c.members[0].cmd.Process.Signal(syscall.SIGSTOP)
	h.await("the holder notices that its lock is broken", func() bool {
		other.do(h.t.Context(), "DELETE", fmt.Sprint("/v1/locks/report?force&token=", h.broken), "", nil)
		return h.count("lost report") > 0
	})
	h.await("a successor works", func() bool { return h.token("report") > h.broken })
	h.await("the program notices that its instance is removed", func() bool {
		other.do(h.t.Context(), "DELETE", "/v1/services/web/instances/web-1", "", nil)
		return h.count("lost web-1") > 0
	})
	h.await("the instance is back", func() bool {
		status, _, _ := other.do(h.t.Context(), "GET", "/v1/services/web/instances/web-1", "", nil)
		return status == http.StatusOK
	})
}

// holdersLoseItem returns the item of a worker whose lease outlasts the test. It takes the item again only if it notices the loss.
func holdersLoseItem(h *holders) {
	p := h.cluster(1).members[0]
	h.allowAttempts(p)
	job := h.push(p, endlessJob)
	h.start("work", longLease, p.http)
	h.await("the worker works", func() bool { return h.token(job) != 0 })
	token := h.token(job)
	p.must(h.t, "POST", fmt.Sprint("/v1/queues/jobs/items/", job, "/return?token=", token), "", nil)
	h.await("the worker notices the loss, and starts again", func() bool { return h.count("grant has ended") > 0 && h.token(job) > token })

	next := h.push(p, endlessJob)
	p.must(h.t, "DELETE", fmt.Sprint("/v1/nodes/queues/jobs/items/", job), "", nil)
	h.await("the worker notices that its item is deleted, and takes the next one", func() bool { return h.token(next) != 0 })
}

// holdersRestart restarts one member after the other. That must cost no lock, instance or job.
func holdersRestart(h *holders) {
	c := h.cluster(3)
	h.allowAttempts(c.members[0])
	for _, mode := range []string{"lock", "lock", "register", "work"} {
		h.start(mode, longLease, httpAddresses(c)...)
	}
	h.await("the programs hold", func() bool { return h.token("report") != 0 && h.count("registered web-1") == 1 })
	token := h.token("report")
	for i, p := range c.members {
		p.terminate()
		other := c.members[(i+1)%len(c.members)]
		job := h.push(other, "1")
		h.await("the worker does "+job, func() bool { return h.token(job) != 0 })
		h.awaitSteps("report", 15) // longer than the pause between two renewals
		c.start(p)
		c.waitReady(p)
	}
	h.awaitEmptyQueue(c.members[0])
	losses := h.count("lost report") + h.count("lost web-1")
	if now := h.token("report"); now != token || losses != 0 {
		h.t.Errorf("after a rolling restart, the token is %d, with %d losses; want token %d and no loss", now, losses, token)
	}
}

// holdersLoseResponses drops the first response to each kind of request, and breaks the lock just before the first push.
func holdersLoseResponses(h *holders) {
	p := h.cluster(1).members[0]
	h.allowAttempts(p)
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: p.http})
	forward.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) }
	ids := regexp.MustCompile(`/(s|[0-9]+)-[0-9a-f]+`)
	var seen sync.Map
	var breaking sync.Once
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/queues/jobs/items" {
			breaking.Do(func() { p.insist(h.t.Context(), "DELETE", "/v1/locks/report?force", "", nil) })
		}
		response := httptest.NewRecorder()
		forward.ServeHTTP(response, r)
		if response.Code < 300 {
			if _, again := seen.LoadOrStore(r.Method+ids.ReplaceAllString(r.URL.Path, ""), true); !again {
				panic(http.ErrAbortHandler)
			}
		}
		maps.Copy(w.Header(), response.Header())
		w.WriteHeader(response.Code)
		w.Write(response.Body.Bytes())
	}))
	h.t.Cleanup(proxy.Close)
	address := proxy.Listener.Addr().String()

	h.start("lock", longLease, address)
	h.await("the holder works", func() bool { return h.token("report") != 0 })
	items, _ := p.must(h.t, "GET", "/v1/queues/jobs/items", "", nil)
	if strings.Count(items, `"id"`) != 1 || h.count("urn:coord:error:stale_token") != 1 {
		h.t.Fatalf("after a push with a stale token and a repeated push, the queue is %s; want one refusal and one item", items)
	}
	h.start("work", longLease, address)
	h.awaitEmptyQueue(p)

	p.must(h.t, "PUT", "/v1/queues/jobs?max_attempts=1", "", nil)
	job := h.push(p, "not a number")
	h.await("the bad job is set aside", func() bool {
		failed, _ := p.must(h.t, "GET", "/v1/queues/jobs/failed", "", nil)
		return strings.Contains(failed, job)
	})
	if n := h.count("may be delivered again"); n != 0 {
		h.t.Errorf("%d repeated acknowledgements were refused; want none, because they have a key", n)
	}
}

// holders runs the example of one language several times. All processes append to one file, which so has the order of their steps.
type holders struct {
	t             *testing.T
	program, file string
	out           string
	broken        uint64 // token of a lock that the test has broken; its holder may overlap with the next one
	pushes        int
}

// cluster starts members on ports that Node.js can use: its fetch refuses 10080. Slow ticks and one thread each save CPU time.
func (h *holders) cluster(n int) *cluster {
	c := &cluster{t: h.t, env: []string{"COORD_TICK=250ms", "COORD_ELECTION_TIMEOUT=1500ms", "GOMAXPROCS=1"}, prepare: func(p *process) {
		if strings.HasSuffix(p.http, ":10080") {
			p.http = testenv.FreeAddr(h.t)
		}
	}}
	return c.startMembers(h.t, n)
}

func httpAddresses(c *cluster) (all []string) {
	for _, p := range c.members {
		all = append(all, p.http)
	}
	return all
}

func (h *holders) start(mode, ttl string, addresses ...string) {
	out, err := os.OpenFile(h.out, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		h.t.Fatal(err)
	}
	defer out.Close()
	cmd := exec.Command(h.program, h.file, mode)
	cmd.Env = append(os.Environ(), "no_proxy=*", "TTL="+ttl, "COORD_ENDPOINTS=http://"+strings.Join(addresses, ",http://"))
	cmd.Stdout, cmd.Stderr = out, out
	if err := cmd.Start(); err != nil {
		h.t.Fatal(err)
	}
	h.t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
		if cmd.ProcessState.Exited() {
			h.t.Errorf("%s has ended with %v; want it to run until it is killed", cmd, cmd.ProcessState)
		}
	})
}

// allowAttempts keeps the jobs in the queue, however often a slow machine makes a worker lose them.
func (h *holders) allowAttempts(p *process) {
	p.must(h.t, "PUT", "/v1/queues/jobs?max_attempts=1000&retry_delay=0s", "", nil)
}

// push pushes a job, and returns its id.
func (h *holders) push(p *process, data string) string {
	h.pushes++
	text, _ := p.must(h.t, "POST", "/v1/queues/jobs/items", data, map[string]string{"Idempotency-Key": strconv.Itoa(h.pushes)})
	_, id, _ := strings.Cut(text, `"id":"`)
	id, _, _ = strings.Cut(id, `"`)
	return id
}

func (h *holders) output() string {
	text, _ := os.ReadFile(h.out) // it is missing until the first program starts
	return string(text)
}

func (h *holders) count(text string) int { return strings.Count(h.output(), text) }

// holderStep is a step of work on a lock or an item.
type holderStep struct {
	what  string
	token uint64
}

var holderStepLine = regexp.MustCompile(`working on (\S+) with token (\d+)\n`)

func (h *holders) steps() (all []holderStep) {
	for _, m := range holderStepLine.FindAllStringSubmatch(h.output(), -1) {
		token, _ := strconv.ParseUint(m[2], 10, 64)
		all = append(all, holderStep{m[1], token})
	}
	return all
}

// token returns the highest token with which a program has worked on what, or 0.
func (h *holders) token(what string) (highest uint64) {
	for _, s := range h.steps() {
		if s.what == what {
			highest = max(highest, s.token)
		}
	}
	return highest
}

// checkOneHolder fails if a holder has begun a step after its successor's first one. One late step proves nothing, because a
// process can be paused between its check of the deadline and its output. The check for a second step comes after that output.
func (h *holders) checkOneHolder() {
	highest := map[string]uint64{}
	late := map[holderStep]int{}
	for _, s := range h.steps() {
		highest[s.what] = max(highest[s.what], s.token)
		if s.token < highest[s.what] && s.token != h.broken {
			late[s]++
		}
	}
	for s, n := range late {
		if n > 1 {
			h.t.Errorf("two holders of %s: token %d did %d steps after a higher token had begun; want at most 1", s.what, s.token, n)
		}
	}
}

func (h *holders) await(what string, done func() bool) {
	h.t.Helper()
	const patience = 2 * slowest                                                       // a step takes many requests
	for end := time.Now().Add(patience); !done(); time.Sleep(250 * time.Millisecond) { // polls other processes
		if time.Now().After(end) {
			h.t.Fatalf("waited for %v until %s", patience, what)
		}
	}
}

// awaitSteps waits for n more steps of work on what.
func (h *holders) awaitSteps(what string, n int) {
	h.t.Helper()
	step := "working on " + what
	n += h.count(step)
	h.await("the work on "+what+" goes on", func() bool { return h.count(step) >= n })
}

func (h *holders) awaitEmptyQueue(p *process) {
	h.t.Helper()
	h.await("all jobs are acknowledged", func() bool {
		items, _ := p.must(h.t, "GET", "/v1/queues/jobs/items", "", nil)
		return strings.Contains(items, `"items":[]`)
	})
}
