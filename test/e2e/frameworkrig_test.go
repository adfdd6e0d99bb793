package e2e

import (
	"encoding/json"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/coord-kv/coord/test/testenv"
)

// frameworkRig is a member behind a proxy. The proxy stops a program in the middle of its work, so
// the guides' programs need no hooks for the test.
type frameworkRig struct {
	t         *testing.T
	cluster   *cluster
	member    *process
	env       []string
	hooks     sync.Map    // see onResponse
	idleEnded atomic.Bool // a worker has closed its lease
}

func newFrameworkRig(t *testing.T) *frameworkRig {
	c := (&cluster{t: t, env: []string{"COORD_SEGMENT_SIZE=8MiB", "GOMAXPROCS=1"}}).startMembers(t, 1)
	r := &frameworkRig{t: t, cluster: c, member: c.members[0]}
	r.call("PUT", "/v1/cluster/limits", `{"session_min":"1h"}`) // no expiry hides a missing release

	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: r.member.http})
	proxy.ModifyResponse = func(response *http.Response) error {
		hook, found := r.hooks.Load(response.Request.Method + " " + response.Request.URL.Path)
		if found && !hook.(func() bool)() {
			return http.ErrAbortHandler
		}
		return nil
	}
	proxy.ErrorHandler = func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) }

	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		if strings.HasSuffix(request.URL.Path, "/receive") {
			r.onResponse("DELETE /v1/leases/"+request.Header.Get("Coord-Session"), func() bool {
				r.idleEnded.Store(true)
				return true
			})
		}
		proxy.ServeHTTP(w, request)
	}))
	t.Cleanup(func() { server.Config.Close() })
	r.env = []string{"COORD_ENDPOINTS=" + server.URL, "PATH=" + filepath.Dir(binary) + ":" + os.Getenv("PATH")}
	return r
}

// onResponse calls pass before each response to a method and path. If it returns false, the
// response is lost.
func (r *frameworkRig) onResponse(request string, pass func() bool) { r.hooks.Store(request, pass) }

// stall calls cause, waits for the request, and holds back its response until resume is called.
func (r *frameworkRig) stall(request string, cause func()) (resume func()) {
	var arrived atomic.Bool
	open := make(chan struct{})
	resume = sync.OnceFunc(func() { close(open) })
	r.t.Cleanup(resume)
	r.onResponse(request, func() bool {
		arrived.Store(true)
		<-open
		return true
	})

	cause()
	r.await("the program sends "+request, arrived.Load)
	return resume
}

func (r *frameworkRig) call(method, path, body string) (response dict) {
	r.t.Helper()
	text, _ := r.member.must(r.t, method, path, body, nil)
	json.Unmarshal([]byte(text), &response)
	return response
}

// expectReleased checks that nothing is held or waited for.
func (r *frameworkRig) expectReleased() {
	r.t.Helper()
	for _, lease := range r.call("GET", "/v1/leases", "")["leases"].([]any) {
		if held, _ := lease.(map[string]any)["ephemerals"].(float64); held > 0 {
			r.t.Errorf("the program has left the lease %v; want everything released", lease)
		}
	}
}

func (r *frameworkRig) await(what string, done func() bool) {
	r.t.Helper()
	for end := time.Now().Add(slowest); !done(); time.Sleep(50 * time.Millisecond) { // polls other processes
		if r.t.Failed() || time.Now().After(end) {
			r.t.Fatalf("gave up waiting until %s", what)
		}
	}
}

func acceptsConnections(address string) bool {
	conn, err := net.Dial("tcp", address)
	if err == nil {
		conn.Close()
	}
	return err == nil
}

type guideProgram struct {
	rig    *frameworkRig
	cmd    *exec.Cmd
	output liveLog
}

// start runs a line of the shell in the project.
func (r *frameworkRig) start(command string) *guideProgram {
	p := &guideProgram{rig: r, cmd: exec.Command("sh", "-c", "exec "+command)}
	p.cmd.Dir, p.cmd.Env = *frameworks, append(os.Environ(), r.env...)
	p.cmd.Stdout, p.cmd.Stderr = &p.output, &p.output
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	p.cmd.WaitDelay = slowest
	if err := p.cmd.Start(); err != nil {
		r.t.Fatal(err)
	}

	r.t.Cleanup(func() {
		if p.cmd.ProcessState == nil {
			syscall.Kill(-p.cmd.Process.Pid, syscall.SIGKILL)
			p.cmd.Wait()
		}
		if r.t.Failed() {
			r.t.Logf("output of %s:\n%s", command, tail(p.output.String(), 5000))
		}
	})
	return p
}

func (p *guideProgram) terminate() { p.cmd.Process.Signal(syscall.SIGTERM) }

func (p *guideProgram) awaitOutput(text string) *guideProgram {
	p.rig.t.Helper()
	p.rig.await("the program prints "+text, func() bool {
		return strings.Contains(p.output.String(), text) || !testenv.Alive(p.cmd.Process.Pid)
	})

	if !testenv.Alive(p.cmd.Process.Pid) {
		p.cmd.Wait() // for the rest of the output
	}
	if !strings.Contains(p.output.String(), text) {
		p.rig.t.Fatalf("the program has ended without printing %s", text)
	}
	return p
}

func (p *guideProgram) awaitEnd() error {
	p.rig.t.Helper()
	p.rig.await("the program ends", func() bool { return !testenv.Alive(p.cmd.Process.Pid) })
	return p.cmd.Wait()
}

func (p *guideProgram) awaitSuccess() *guideProgram {
	p.rig.t.Helper()
	err := p.awaitEnd()

	// After an orderly stop, uvicorn raises the signal again.
	if err != nil && !strings.Contains(p.output.String(), "Application shutdown complete") {
		p.rig.t.Fatalf("the program has ended with %v; want success", err)
	}
	return p
}
