package e2e

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/coord-kv/coord/test/testenv"
)

// serves waits until the status and the body of a GET contain all parts.
func serves(t *testing.T, addr, path string, parts ...string) {
	t.Helper()
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: slowest}
	got := ""
	for end := time.Now().Add(slowest); time.Now().Before(end); time.Sleep(20 * time.Millisecond) { // polls another process
		if resp, err := client.Get("http://" + addr + path); err == nil {
			body, _ := io.ReadAll(resp.Body)
			resp.Body.Close()
			got = fmt.Sprintf("%d %s", resp.StatusCode, body)
		}
		found := true
		for _, part := range parts {
			found = found && strings.Contains(got, part)
		}
		if found {
			return
		}
	}
	t.Fatalf("%s has answered %q, want %q", path, got, parts)
}

// backend starts a server that answers with a text, and registers it with further fields.
func (c *cluster) backend(service, id, text, fields string) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/plain; version=0.0.4")
		io.WriteString(w, text)
	}))
	c.t.Cleanup(server.Close)
	body := fmt.Sprintf(`{"address":"127.0.0.1","port":%d,"ttl":"1h"%s}`, server.Listener.Addr().(*net.TCPAddr).Port, fields)
	c.members[0].must(c.t, "PUT", "/v1/services/"+service+"/instances/"+id+"?replace", body, nil)
}

// fromDocs returns the first block of a language in a page of docs, with replacements that must all apply.
func fromDocs(t *testing.T, name, language string, oldNew ...string) []byte {
	page, err := os.ReadFile("../../docs/" + name)
	if err != nil {
		t.Fatal(err)
	}
	_, block, _ := strings.Cut(string(page), "```"+language+"\n")
	block, _, _ = strings.Cut(block, "```")
	for i := 0; i < len(oldNew); i += 2 {
		if !strings.Contains(block, oldNew[i]) {
			t.Fatalf("the block has no %q", oldNew[i])
		}
		block = strings.Replace(block, oldNew[i], oldNew[i+1], 1)
	}
	return []byte(block)
}

// localNginx begins the block http of an nginx that writes only to dir.
func localNginx(dir string) string {
	text := "http {\naccess_log off;\n"
	for _, kind := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
		text += kind + "_temp_path " + filepath.Join(dir, kind) + ";\n"
	}
	return text
}

// needNginx skips the test unless nginx has -e. Without that flag, it opens a log that only root may write.
func needNginx(t *testing.T) {
	testenv.NeedVersion(t, "1.19.5 or later", "nginx version", "nginx", "-e", "stderr", "-v")
}

// TestNginxFollows runs the template of the docs. nginx follows the instances, also while the newest version can't be used.
// In an outage it starts from the fallback, and afterwards it follows again.
func TestNginxFollows(t *testing.T) {
	testenv.Long(t)
	needNginx(t)
	t.Parallel()
	c := startCluster(t, 1)
	dir := t.TempDir()
	proxy := testenv.FreeAddr(t)
	at := func(name string) string { return filepath.Join(dir, name) }
	os.WriteFile(at("tmpl"), fromDocs(t, "reference/discovery.md", "nginx", "http {\n", localNginx(dir), `service "web"`, `service (value "backend") "v1"`), 0o600)
	start := func() (p *program, stop func()) {
		p = run(t, []string{"COORD_ENDPOINTS=http://" + c.members[0].http, "COORD_TIMEOUT=" + slowest.String(), "XDG_CONFIG_HOME=" + dir},
			binary, "config", "run", "shop", "--template", at("tmpl")+":"+at("conf"), "--reload", "SIGHUP", "--settle", "0",
			"--fallback", at("fallback"), "--", "nginx", "-e", "stderr", "-c", at("conf"), "-g", "daemon off; pid "+at("pid")+";")
		return p, func() {
			p.cmd.Process.Signal(syscall.SIGTERM)
			for range p.lines {
			}
		}
	}
	const v1 = `,"tags":["v1"]`
	c.configured(`{"listen":"` + proxy + `","backend":"web"}`)
	p, stop := start()
	defer stop()
	serves(t, proxy, "/", "502")
	c.backend("web", "other", "no tag", "")
	c.members[0].must(t, "PUT", "/v1/nodes/services/web/raw", `{"address":"a; }","port":1,"status":"passing","tags":["v1"]}`, nil)
	c.backend("web", "a", "from a", v1)
	p.says("the instances of web have changed: nginx gets SIGHUP")
	serves(t, proxy, "/", "from a")

	c.configured(`{"listen":"` + proxy + `","bakend":"api"}`)
	p.says("version 2 of shop can't be used, so version 1 stays in use")
	c.members[0].must(t, "PATCH", "/v1/services/web/instances/a", `{"status":"critical"}`, nil)
	serves(t, proxy, "/", "502")

	c.backend("api", "b", "from b", v1)
	c.configured(`{"listen":"` + proxy + `","backend":"api"}`)
	serves(t, proxy, "/", "from b")

	stop()
	c.members[0].kill()
	os.Remove(at("conf"))
	p, stop = start()
	defer stop()
	p.says("starting from " + at("fallback") + " with version 3")
	serves(t, proxy, "/", "from b")
	c.start(c.members[0])
	c.backend("api", "b", "from the new b", v1)
	serves(t, proxy, "/", "from the new b")
}

// TestPrometheusDiscovers runs the configuration of the docs. Prometheus finds an instance with its labels, and scrapes it.
func TestPrometheusDiscovers(t *testing.T) {
	testenv.Long(t)
	testenv.NeedPrograms(t, "prometheus")
	t.Parallel()
	c := startCluster(t, 1)
	dir := t.TempDir()
	web := testenv.FreeAddr(t)
	c.backend("web", "a", "visits 42\n", `,"tags":["metrics"],"status":"critical","meta":{"k8s.io/zone":"ä \"1\""}`)
	file := filepath.Join(dir, "prometheus.yml")
	os.WriteFile(file, fromDocs(t, "reference/discovery.md", "yaml", "localhost:7070", c.members[0].http, "15s", "200ms",
		"scrape_configs:", "global: {scrape_interval: 1s}\nscrape_configs:"), 0o600)
	prometheus := exec.Command("prometheus", "--config.file", file, "--storage.tsdb.path", dir, "--web.listen-address", web)
	if err := prometheus.Start(); err != nil {
		t.Fatal(err)
	}
	defer prometheus.Wait()
	defer prometheus.Process.Kill()
	serves(t, web, "/api/v1/targets", `"__meta_coord_meta_k8s_io_zone":"ä \"1\""`, `"__meta_coord_status":"critical"`)
	serves(t, web, "/api/v1/query?query=visits", `"job":"web"`, `"42"`)
}
