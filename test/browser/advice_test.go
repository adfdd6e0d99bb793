package browser

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/security"
	"github.com/chromedp/chromedp"
)

// machines is a cluster as an operator runs it: with TLS and data directories, and without
// accounts. Member nI listens on 127.0.0.I, and all have the same ports.
type machines struct {
	t              *testing.T
	bin, dir       string
	port, peerPort string
	running        map[int]*exec.Cmd
}

func startMachines(t *testing.T, bin string) *machines {
	c := &machines{t: t, bin: bin, dir: t.TempDir(), running: map[int]*exec.Cmd{}}
	for c.port == c.peerPort {
		c.port = strings.TrimPrefix(freeAddress(t), "127.0.0.1:")
		c.peerPort = strings.TrimPrefix(freeAddress(t), "127.0.0.1:")
	}
	c.shell("coord tls init certs --member n1=127.0.0.1 --member n2=127.0.0.2 --member n3=127.0.0.3", 0)
	for i := 1; i <= 3; i++ {
		c.start(i, fmt.Sprint("n", i))
	}
	c.awaitHealthy()
	return c
}

func (c *machines) url(i int) string { return fmt.Sprintf("https://127.0.0.%d:%s", i, c.port) }

func (c *machines) awaitHealthy() {
	c.t.Helper()
	c.shell("coord status --wait healthy --timeout 1m --endpoints "+c.url(1), 0)
}

func (c *machines) start(i int, dataDir string) {
	cmd := exec.CommandContext(c.t.Context(), filepath.Join(c.bin, "coord"), "serve",
		"--name", fmt.Sprint("n", i), "--data-dir", dataDir, "--tls-dir", fmt.Sprint("certs/n", i), "--listen", host(c.url(i)),
		"--peer-listen", fmt.Sprintf("127.0.0.%d:%s", i, c.peerPort),
		"--cluster", fmt.Sprintf("n1=127.0.0.1:%s,n2=127.0.0.2:%[1]s,n3=127.0.0.3:%[1]s", c.peerPort))
	cmd.Dir, cmd.Stderr = c.dir, c.t.Output()
	cmd.Env = []string{"HOME=" + c.dir}
	if err := cmd.Start(); err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { cmd.Wait() })
	c.running[i] = cmd
}

func (c *machines) kill(i int) {
	if err := c.running[i].Process.Kill(); err != nil {
		c.t.Fatal(err)
	}
	c.running[i].Wait()
}

// shell runs a line for a user who trusts the cluster's CA, and returns its output.
func (c *machines) shell(line string, wantCode int) string {
	c.t.Helper()
	cmd := exec.CommandContext(c.t.Context(), "sh", "-c", line)
	cmd.Dir = c.dir
	cmd.Env = []string{"HOME=" + c.dir, "PATH=" + c.bin + ":" + os.Getenv("PATH"), "COORD_CACERT=" + c.dir + "/certs/ca.crt"}
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != wantCode {
		c.t.Fatalf("%s: %v, want exit code %d: %s", line, err, wantCode, out)
	}
	return string(out)
}

func (c *machines) open(fragment string) *page { return c.openAt(1, fragment) }

// openAt shows the console of a member. Chromium can't be given a CA for one window.
func (c *machines) openAt(member int, fragment string) *page {
	p := open(c.t, "about:blank")
	if _, err := chromedp.Call(p.ctx, security.SetIgnoreCertificateErrors, security.SetIgnoreCertificateErrorsParams{Ignore: true}); err != nil {
		c.t.Fatal(err)
	}
	p.do(chromedp.Navigate(c.url(member) + "/#" + fragment))
	return p
}

func (p *page) textOf(selector, text string) string {
	p.t.Helper()
	p.see(selector, text)
	return eval[string](p, element(selector, text)+".textContent")
}

// testOverTLS: the page reads and writes, and its commands reach the member.
func testOverTLS(c *machines) {
	c.shell("coord create /motd old --endpoints "+c.url(2), 0)
	p := c.open("tree//motd")
	p.click("button", "Edit")
	p.fill(".editor", "new")
	p.click("button", "Save if still version 0")
	p.gone(".editor", "")

	p.click("button", "As command")
	p.see("dialog .note", "add --cacert")
	curl := p.textOf("dialog code", "curl") + " -sS --cacert certs/ca.crt"
	if got := c.shell(curl, 0); !strings.Contains(got, `"data":"new"`) {
		c.t.Errorf("%s prints %q, want the data new", curl, got)
	}
	p.inspectBoth("commands-over-tls")
	p.click("dialog button", "coord")
	line := p.textOf("dialog code", "coord get /motd --endpoints "+c.url(1))
	if got := c.shell(line, 0); strings.TrimSpace(got) != "new" {
		c.t.Errorf("%s prints %q, want new", line, got)
	}
}

// testAdvisedCommands runs what the console and coord status offer after the loss of a member.
func testAdvisedCommands(c *machines) {
	p := c.open("")
	c.kill(3)
	p.advice("n3 is unreachable", "coord members replace")
	p.see(".steps", "replace it (on the machine of n1")
	p.inspectBoth("replace")
	line := p.textOf(".steps code", "coord members replace")

	c.start(3, "empty")
	p.see(".finding", "n3 runs on an empty data directory")
	empty := c.openAt(3, "")
	empty.see("td", "Unknown: this data may be old")
	empty.gone("td", "Nothing stops")
	empty.see(".finding", "Not all applications were checked")
	empty.inspectBoth("empty-member")
	if out := c.shell("coord status --endpoints "+c.url(1), 2); !strings.Contains(out, line) {
		c.t.Errorf("coord status doesn't advise %s:\n%s", line, out)
	}
	c.shell("cd / && "+line, 0)
	c.awaitHealthy()

	p = c.open("locks") // it has never shown the members
	p.see(".empty", "Nobody holds")
	p.see(".verdict", "Healthy")
	c.kill(1)
	line = p.textOf(".old code", c.url(3))
	p.see(".old a", "Try n2")
	p.inspectBoth("own-member-lost")
	if out := c.shell(line+" | cat", 0); !strings.Contains(out, c.url(2)+"  ") {
		c.t.Errorf("%s has no row for n2:\n%s", line, out)
	}
}
