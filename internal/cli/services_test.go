package cli

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/discovery"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/test/testenv"
)

// An instance is registered while its program runs, with the status of its check.
func TestRegister(t *testing.T) {
	testenv.NeedProcesses(t)
	url := startMember(t)
	var down atomic.Bool
	health := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if down.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	defer health.Close()
	program, finish := waitingProgram(t)
	watch := start(t, "services", "watch", "web", "-e", url)
	until(t, "the service is watched", func() bool { return strings.Contains(watch.err.String(), "0 instances") })
	p := start(t, "service", "register", "web", "--port", "80", "--id", "a", "--tag", "v1", "--tag", "eu", "--address", "10.0.0.1",
		"--check", health.URL, "--check-interval", "20ms", "-e", url,
		"--", "sh", "-c", program+"; exit 7")
	shows := func(want string, flags ...string) func() bool {
		return func() bool {
			r := execute(t.Context(), "", append([]string{"services", "show", "web", "-o", "raw", "-e", url}, flags...)...)
			return strings.TrimSpace(r.out) == want && (r.code == 0) == (want != "")
		}
	}
	until(t, "it is passing", shows("10.0.0.1:80", "--passing", "--tag", "v1"))
	if !shows("", "--tag", "v2")() {
		t.Error("it is shown by a tag that it doesn't have")
	}
	down.Store(true)
	until(t, "it is not passing any more", shows("", "--passing"))
	if !shows("10.0.0.1:80")() {
		t.Error("it isn't there at all")
	}
	r := execute(t.Context(), "", "services", "show", "web", "-e", url)
	if want := health.URL + ": 503 Service Unavailable\n"; !strings.HasSuffix(r.out, want) {
		t.Errorf("it doesn't say why:\n%s", r.out)
	}
	finish()
	if code := p.wait(t); code != 7 {
		t.Errorf("exit %d, want the program's 7:\n%s", code, p.err.String())
	}
	if !shows("")() {
		t.Error("it is registered after its end")
	}
	until(t, "the watch has seen it go", func() bool { return strings.Contains(watch.out.String(), "gone     a") })
	watch.interrupt()
	// It need not have seen the instance before that was found well.
	if code := watch.wait(t); code != 0 || !strings.Contains(watch.out.String(), "a  10.0.0.1:80  passing  v1,eu\n") {
		t.Errorf("exit %d:\n%s", code, watch.out.String())
	}
}

// An interrupt deregisters the instance at once. If another client deregisters it, the command reports that and stops the
// program.
func TestRegisterEnds(t *testing.T) {
	testenv.NeedProcesses(t)
	url := startMember(t)
	registered := func(args ...string) *process {
		p := start(t, append([]string{"service", "register", "web", "--port", "80", "--id", "a", "-e", url}, args...)...)
		until(t, "it is registered", func() bool { return strings.Contains(p.err.String(), "web/a is registered") })
		return p
	}
	p := registered()
	p.interrupt()
	if code := p.wait(t); code != 0 {
		t.Errorf("interrupted: exit %d:\n%s", code, p.err.String())
	}
	p = registered("--", "sleep", "600")
	const hint = "next: give another --id, or --replace to take this one\n"
	t.Run("the id of a program is taken", func(t *testing.T) {
		testenv.Long(t) // with a program, the wait for the other session takes real seconds
		r := execute(t.Context(), "", words("service register web --port 80 --id a --ttl 1s -e "+url+" -- sleep 600")...)
		if r.code != 125 || !strings.HasSuffix(r.err, hint) {
			t.Errorf("the id is taken: exit %d:\n%s", r.code, r.err)
		}
	})
	second := registered("--replace")
	if code := p.wait(t); code != command.ExitLost || !strings.Contains(p.err.String(), "so sleep was stopped") {
		t.Errorf("replaced: exit %d:\n%s", code, p.err.String())
	}
	if r := execute(t.Context(), "", "rm", "/services/web/a", "-e", url); r.code != 0 {
		t.Fatal(r.err)
	}
	if code := second.wait(t); code != command.ExitConflict {
		t.Errorf("deregistered: exit %d:\n%s", code, second.err.String())
	}

	// This comes last, because the first signal.Notify of a process must happen outside a bubble.
	withClient(t, "the id is taken", func(d *drill, c *coord.Client) {
		other := discovery.Instance{Service: "web", ID: "a", Address: "127.0.0.1", Port: 80}
		_, err := discovery.Register(d.Context(), d.wrap(c), other)
		d.check(err)
		d.Setenv("COORD_SESSION", "")

		r := d.shell("coord service register web --address 127.0.0.1 --port 80 --id a")
		if r.code != command.ExitConflict || !strings.HasSuffix(r.err, hint) {
			d.Errorf("got %+v, want a conflict and %q", r, hint)
		}
	})
}

// A program that hangs doesn't answer its check in time, and is critical for that.
func TestRegisterHangs(t *testing.T) {
	url := startMember(t)
	hangs := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }))
	defer hangs.Close()
	if r := execute(t.Context(), "", "service", "register", "web", "--port", "80", "--check-timeout", "0s"); r.code != command.ExitUsage ||
		!strings.Contains(r.err, "--check-timeout is at least 10ms") {
		t.Errorf("exit %d:\n%s", r.code, r.err)
	}
	p := start(t, "service", "register", "web", "--port", "80", "--id", "a", "--check", hangs.URL, "--check-interval", "20ms",
		"--check-timeout", "50ms", "-e", url)
	until(t, "it is critical, and says why", func() bool {
		r := execute(t.Context(), "", "services", "show", "web", "-e", url)
		return strings.Contains(r.out, "not finished within 50ms")
	})
	p.interrupt()
	if code := p.wait(t); code != 0 {
		t.Errorf("interrupted: exit %d:\n%s", code, p.err.String())
	}
}

// After losing its session, the command registers the instance again.
func TestRegisterAgain(t *testing.T) {
	testenv.NeedProcesses(t)
	url := startMember(t)
	program, finish := waitingProgram(t)
	p := start(t, "service", "register", "web", "--port", "80", "--id", "a", "-e", url, "--", "sh", "-c", program)
	times := func() int { return strings.Count(p.err.String(), "web/a is registered at") }
	until(t, "it is registered", func() bool { return times() == 1 })
	r := execute(t.Context(), "", "session", "ls", "-o", "raw", "-e", url)
	id, _, _ := strings.Cut(r.out, " ")
	if r := execute(t.Context(), "", "session", "close", id, "--kill", "-e", url); r.code != 0 {
		t.Fatal(r.err)
	}
	until(t, "it is registered again", func() bool { return times() == 2 })
	finish()
	if code := p.wait(t); code != 0 {
		t.Errorf("exit %d:\n%s", code, p.err.String())
	}
}
