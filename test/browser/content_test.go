package browser

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coord-kv/coord/coord/coordtest"
)

// member changes and reads a cluster over HTTP, beside the page.
type member struct {
	t     *testing.T
	url   string
	token string
}

func startMember(t *testing.T) *member {
	return &member{t: t, url: coordtest.Start(t, 1).Endpoints()[0]}
}

// buildCoord returns a folder with the command.
func buildCoord(t *testing.T) string {
	dir := t.TempDir()
	if out, err := exec.Command("go", "build", "-C", "../..", "-ldflags=-s", "-buildvcs=false", "-o", dir, "./cmd/coord").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return dir
}

func freeAddress(t *testing.T) string {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	return ln.Addr().String()
}

// startDev runs coord dev, where everybody may create the first accounts.
func startDev(t *testing.T, bin string) *member {
	address := freeAddress(t)
	cmd := exec.CommandContext(t.Context(), filepath.Join(bin, "coord"), "dev", "--memory", "--listen", address)
	cmd.Stderr = t.Output()
	out, _ := cmd.StdoutPipe()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cmd.Wait() })
	if _, err := bufio.NewReader(out).ReadString('\n'); err != nil {
		t.Fatal("coord dev hasn't started: ", err)
	}
	return awaitHealthy(t, bin, address)
}

func awaitHealthy(t *testing.T, bin, address string) *member {
	wait := exec.Command(filepath.Join(bin, "coord"), "status", "--wait", "healthy", "--timeout", "1m", "-e", address)
	wait.Env = []string{"HOME=" + bin}
	if out, err := wait.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return &member{t: t, url: "http://" + address}
}

func (m *member) open(fragment string) *page { return open(m.t, m.url+"/ui/#"+fragment) }

func (m *member) request(method, path, body string, headers ...string) io.ReadCloser {
	m.t.Helper()
	r, err := http.NewRequestWithContext(m.t.Context(), method, m.url+"/v1"+path, strings.NewReader(body))
	if err != nil {
		m.t.Fatal(err)
	}
	if m.token != "" {
		r.Header.Set("Authorization", "Bearer "+m.token)
	}
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	res, err := http.DefaultClient.Do(r)
	if err != nil {
		m.t.Fatal(err)
	}
	if res.StatusCode >= 300 {
		text, _ := io.ReadAll(res.Body)
		m.t.Fatalf("%s %s: %s", method, path, text)
	}
	return res.Body
}

func (m *member) do(method, path, body string, headers ...string) string {
	m.t.Helper()
	answer := m.request(method, path, body, headers...)
	defer answer.Close()
	text, _ := io.ReadAll(answer)
	return string(text)
}

func field(answer, name string) string {
	var fields map[string]any
	json.Unmarshal([]byte(answer), &fields)
	return fmt.Sprint(fields[name])
}

func (m *member) set(path, data string) {
	m.t.Helper()
	m.do("PUT", "/nodes"+(&url.URL{Path: path}).EscapedPath()+"?parents", data)
}

func (m *member) wantData(path, want string) {
	m.t.Helper()
	if got := m.do("GET", "/nodes"+path+"?raw", ""); got != want {
		m.t.Fatalf("%s has %.100q (%d bytes), want %.100q (%d bytes)", path, got, len(got), want, len(want))
	}
}

// session opens a session, and returns its headers.
func (m *member) session(name string) []string {
	s := m.do("POST", "/sessions", `{"ttl":"1h","name":`+quote(name)+`}`)
	return []string{"Coord-Session", field(s, "id"), "Coord-Session-Secret", field(s, "secret")}
}

// queueUp lets clients join a lock or an election in order, until the end of the test.
func (m *member) queueUp(kind, name string, owners ...string) {
	parameter := map[string]string{"locks": "owner", "elections": "candidate"}[kind]
	for _, owner := range owners {
		m.hold(fmt.Sprintf("/%s/%s?%s=%s", kind, url.PathEscape(name), parameter, url.QueryEscape(owner)), m.session(owner))
	}
}

func (m *member) hold(path string, session []string) {
	bufio.NewReader(m.request("POST", path+"&hold", "", session...)).ReadString('\n')
}

// failItem pushes an item to an empty queue, and lets it fail.
func (m *member) failItem(name, data string) {
	queue := "/queues/" + url.PathEscape(name)
	m.do("PUT", queue+"?max_attempts=1&max_items=20", "")
	m.do("POST", queue+"/items", data)
	item := m.do("POST", queue+"/receive", "")
	m.do("POST", queue+"/items/"+field(item, "id")+"/fail?token="+field(item, "token")+"&reason="+url.QueryEscape("couldn't "+data), "")
}

// createMany creates nodes in one transaction. Each has the fields, in which %d is its number.
func (m *member) createMany(from, n int, fields string, headers ...string) {
	ops := make([]string, n)
	for i := range ops {
		ops[i] = fmt.Sprintf(`{"op":"create","parents":true,`+fields+`}`, from+i)
	}
	m.do("POST", "/txn", `{"ops":[`+strings.Join(ops, ",")+`]}`, headers...)
}

// fill gives each screen something to show.
func (m *member) fill() *member {
	m.set("/shop/checkout/rollout", `{"percent":20,"regions":["eu-central-1","no"],"merchant":9007199254740993,"steps":[{"at":5,"tags":[]}]}`)
	m.set("/shop/checkout/settlement-eu-central-1-merchant-000000418273-reconciliation", "done")
	m.set("/shop/motd", "open all night")
	m.queueUp("locks", "nightly-backup", "cron-7f", "cron-9a", "admin-laptop-of-somebody-with-a-long-name", "cron-1c")
	m.queueUp("locks", "catalog-import", "import-2", "import-3")
	m.queueUp("locks", "billing-eu-central-1-merchant-000000418273", "settler-04.eu-central-1.internal")
	m.queueUp("elections", "scheduler", "scheduler-1", "scheduler-2", "scheduler-3")
	m.do("PUT", "/services/checkout/instances/checkout-1", `{"address":"10.0.4.17","port":8080,"ttl":"1h","tags":["v2"]}`)
	m.do("PUT", "/services/search/instances/search-1", `{"address":"10.0.5.1","port":9200,"ttl":"1h","tags":["primary"],"meta":{"zone":"a"}}`)
	m.do("PUT", "/services/search/instances/search-2", `{"address":"10.0.5.2","port":9200,"ttl":"1h","status":"critical","reason":"disk full"}`)
	m.failItem("thumbnails", "resize broken.png")
	m.failItem("thumbnails", "resize huge.png")
	m.do("POST", "/queues/thumbnails/items", "resize cat.png")
	m.do("POST", "/queues/thumbnails/items?delay=2h", "clean the cache")
	m.do("POST", "/queues/mail/items", "welcome ann")
	m.do("PUT", "/config/shop", `{"values":{"limit":"10","currency":"EUR"},"author":"ann","comment":"First release"}`)
	m.do("PUT", "/config/shop?merge", `{"values":{"limit":"50","banner":"Sale"},"author":"bob","comment":"More for the holidays"}`)
	return m
}
