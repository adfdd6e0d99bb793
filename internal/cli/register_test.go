package cli

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/test/testenv"
)

// A default address on loopback is right only in a cluster that serves no other machine.
func TestRegisterLoopback(t *testing.T) {
	testenv.NeedProcesses(t)
	member, err := url.Parse(startMember(t))
	if err != nil {
		t.Fatal(err)
	}

	for _, test := range []struct {
		status, flags string
		refused       bool
	}{
		{`{"members":[{"self":true,"peer_addr":"n1:7071"}]}`, "", false},
		{`{"members":[{"peer_addr":"127.0.0.1:7071"},{"peer_addr":"localhost:7072"}]}`, "", false},
		{`{"members":[{"peer_addr":"n2:7071"}]}`, "", true},
		{`{"networked":true}`, "", true},
		{`{"networked":true}`, "--address 127.0.0.1", false},
	} {
		mux := http.NewServeMux()
		mux.Handle("/", httputil.NewSingleHostReverseProxy(member))
		mux.HandleFunc("/v1/cluster", func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			io.WriteString(w, test.status)
		})
		proxy := httptest.NewServer(mux)
		t.Cleanup(proxy.Close)

		r := execute(t.Context(), "", strings.Fields("services register web --port 80 -e "+proxy.URL+" "+test.flags+" -- echo ran")...)
		ran := r.code == 0 && r.out == "ran\n"
		refused := r.code == command.ExitWrapper && r.out == "" && strings.Contains(r.err, "add --address")
		if ran == test.refused || refused != test.refused {
			t.Errorf("%+v: %s", test, r.show())
		}
	}
}

// The error shows whether the command has tried to start the program, which doesn't exist.
func TestRegisterRefusalStartsNothing(t *testing.T) {
	testenv.NeedProcesses(t)
	t.Setenv("COORD_ENDPOINTS", startMember(t))
	run := func(line string) result { return execute(t.Context(), "", strings.Fields(line)...) }
	for _, line := range []string{
		"set -p /services/closed/a {}", "acls set /services/closed world:anyone:r -y",
		"set -p /services/full/a {}", "quotas set /services/full --hard-count 2",
		"set -p /services/taken/b {}",
	} {
		if r := run(line); r.code != 0 {
			t.Fatalf("%s: %s", line, r.show())
		}
	}

	const cannotRun = 127
	for args, want := range map[string]int{
		"closed": command.ExitWrapper, "full": command.ExitWrapper, "taken": command.ExitWrapper,
		"taken --replace": cannotRun, "new": cannotRun,
	} {
		if r := run("services register " + args + " --id b --address 10.0.0.1:80 -- /does/not/exist"); r.code != want {
			t.Errorf("%s: want the exit code %d, got %s", args, want, r.show())
		}
	}
	if r := run("get /services/taken/b"); strings.TrimSpace(r.out) != "{}" {
		t.Errorf("the check has replaced the node: %s", r.show())
	}
}

// A template gets the instances with a warning if none with its tags is passing.
func TestTemplateUsesWarningAsLastResort(t *testing.T) {
	testenv.NeedProcesses(t)
	t.Setenv("COORD_ENDPOINTS", startMember(t))
	dir := t.TempDir()
	tmpl, out := filepath.Join(dir, "tmpl"), filepath.Join(dir, "out")
	if err := os.WriteFile(tmpl, []byte(`{{range service "web"}}{{.ID}}{{end}};{{range service "web" "v2"}}{{.ID}}{{end}}`), 0o600); err != nil {
		t.Fatal(err)
	}
	run := func(line string) result { return execute(t.Context(), "", strings.Fields(line)...) }
	run("config set shop a=1")
	run(`set -p /services/web/a {"address":"10.0.0.1","port":80,"status":"passing"}`)
	run(`set -p /services/web/b {"address":"10.0.0.2","port":80,"status":"warning","tags":["v2"]}`)
	run(`set -p /services/web/c {"address":"10.0.0.3","port":80,"status":"critical","tags":["v2"]}`)

	r := execute(t.Context(), "", "config", "run", "shop", "--template", tmpl+":"+out, "--", "true")
	if got, _ := os.ReadFile(out); r.code != 0 || string(got) != "a;b" {
		t.Errorf("the file has %q, want a;b: %s", got, r.show())
	}
}
