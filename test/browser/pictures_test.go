package browser

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
)

var updatePictures = flag.Bool("update-pictures", false, "write the pictures of the console in docs/images")

// TestPictures takes the pictures of the README and the manual. Install the fonts Inter and
// JetBrains Mono first (Debian: fonts-inter and fonts-jetbrains-mono).
func TestPictures(t *testing.T) {
	if !*updatePictures {
		t.Skip("needs -update-pictures")
	}

	t.Run("lab", func(t *testing.T) {
		p, _ := labOpen(t)
		labEnd(p, "were stale")
		p.picture("lab", 1440, 783)
	})
	t.Run("editor", pictureEditor)
	t.Run("cluster", pictureCluster)
}

func (p *page) picture(name string, width, height int64) {
	p.t.Helper()
	p.theme("light")
	p.resize(width, height)
	eval[float64](p, "new Promise(done => requestAnimationFrame(() => requestAnimationFrame(done)))")

	if err := os.WriteFile("../../docs/images/"+name+".png", run(p, chromedp.CaptureScreenshot()), 0o644); err != nil {
		p.t.Fatal(err)
	}
}

// startProcesses runs three members with disks, and returns the first one and the last process.
func startProcesses(t *testing.T) (first *member, last *os.Process) {
	bin, dir := buildCoord(t), t.TempDir()
	var peers, clients []string
	for i := range 3 {
		peers = append(peers, fmt.Sprintf("n%d=%s", i+1, freeAddress(t)))
		clients = append(clients, freeAddress(t))
	}

	for i, peer := range peers {
		name, address, _ := strings.Cut(peer, "=")
		cmd := exec.CommandContext(t.Context(), filepath.Join(bin, "coord"), "serve", "--name", name, "--data-dir", name,
			"--listen", clients[i], "--peer-listen", address, "--cluster", strings.Join(peers, ","))
		cmd.Dir, cmd.Stderr = dir, t.Output()
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { cmd.Wait() })
		last = cmd.Process
	}
	return awaitHealthy(t, bin, clients[0]), last
}

func pictureCluster(t *testing.T) {
	m, n3 := startProcesses(t)
	register := func(service string, id int, ttl string) {
		m.do("PUT", fmt.Sprintf("/services/%s/instances/%d", service, id),
			fmt.Sprintf(`{"address":"10.0.4.%d","port":8080,"ttl":%q}`, id+1, ttl))
	}
	m.queueUp("elections", "scheduler", "scheduler-1", "scheduler-2", "scheduler-3")
	p := m.open("cluster")

	// The graphs need a past: for 45 seconds, a service grows and orders arrive.
	tick := time.Tick(100 * time.Millisecond)
	for i := range 450 {
		<-tick
		if i < 240 && i%10 == 0 {
			register("web", i/10, "1h")
		}
		for j := range 4 + i/40%4 {
			m.set(fmt.Sprintf("/shop/orders/%d-%d", i%300, j), `{"state":"paid"}`)
		}
	}
	p.see(".verdict", "Healthy")
	p.picture("overview", 1440, 620)

	register("checkout", 100, "5s")
	m.failItem("thumbnails", "resize broken.png")
	m.failItem("thumbnails", "resize huge.png")
	p.see(".finding", "lost its last instance")
	if err := n3.Kill(); err != nil {
		t.Fatal(err)
	}
	p.see(".verdict", "Degraded")
	p.until("/Down for [4-9]/.test(document.body.innerText)")
	p.gone(".old", "")
	p.advice("n3 is unreachable", "coord members replace")

	// A reader's data directory is that of the package, and not a temporary one.
	eval[string](p, element(".brief.open code span", "admin.sock")+".textContent = 'unix:/var/lib/coord/admin.sock'")
	p.picture("console", 1440, 800)
}

func pictureEditor(t *testing.T) {
	m, _ := startProcesses(t)
	m.do("PUT", "/config/shop", `{"author":"deploy","values":{
		"checkout.currency": "EUR",
		"checkout.payments.provider.retries.backoff.maximum": "30s",
		"db.pool.size": "20",
		"db.url": "postgres://10.0.3.5:5432/orders?sslmode=require",
		"routes": "/cart      checkout\n/pay       checkout\n/search    search\n/images    thumbnails\n/          web"
	}}`)

	p := m.open("config/shop")
	p.edit("db.pool.size", "40")
	p.edit("db.url", "postgres://10.0.3.5:5432/orders?sslmode=verify-full")
	p.click(row("routes")+" button", "Edit")
	m.do("PUT", "/config/shop?merge", `{"author":"deploy","comment":"More connections for the sale","values":{"db.pool.size":"32"}}`)
	p.see(".theirs", "deploy has changed")
	p.picture("editor", 1280, 820)

	p.resize(400, 1300)
	p.inspect("editor-400")
}
