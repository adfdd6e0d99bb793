package servers

import (
	"encoding/json"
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

// Binary returns the path of coord: $COORD, or else bin/coord of the checkout, which it builds.
func Binary(t testing.TB) string {
	t.Helper()
	path, err := build()
	must(t, err)
	return path
}

var build = sync.OnceValues(func() (string, error) {
	if path := os.Getenv("COORD"); path != "" {
		return path, nil
	}
	out, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "github.com/coord-kv/coord").Output()
	if err != nil {
		return "", fmt.Errorf("couldn't find the checkout: %w", err)
	}
	root, err := os.Open(strings.TrimSpace(string(out)))
	if err != nil {
		return "", err
	}
	defer root.Close()
	// The tests of several packages run at once. The first one builds, and the others find the file up to date.
	if err := syscall.Flock(int(root.Fd()), syscall.LOCK_EX); err != nil {
		return "", err
	}
	path := filepath.Join(root.Name(), "bin", "coord")
	if out, err := exec.Command("go", "build", "-C", root.Name(), "-o", path, "./cmd/coord").CombinedOutput(); err != nil {
		return "", fmt.Errorf("couldn't build coord: %w\n%s", err, out)
	}
	return path, nil
})

// Coord starts a coord cluster with the ZooKeeper port, and waits until it serves. Its election timeout is long, so that a busy
// machine causes no election. A leader that is killed is replaced at once anyway; for a paused one, set --election-timeout.
func Coord(t testing.TB, o Options) *Cluster {
	t.Helper()
	c := newCluster(t, o, "coord")
	var list []string
	for _, m := range c.Members {
		list = append(list, m.Name+"="+m.reachedAt)
	}
	for _, m := range c.Members {
		m.HTTP = testenv.FreeAddr(t)
		m.Args = append([]string{
			Binary(t), "serve", "--name", m.Name, "--data-dir", m.Dir, "--cluster", strings.Join(list, ","),
			"--listen", m.HTTP, "--peer-listen", m.Peer, "--zk-listen", m.Addr,
			"--election-timeout", "5s", "--segment-size", "4MiB", "--space-mark", "8MiB",
		}, o.Flags...)
		m.ready = func() bool { return m.answers("/readyz") && !m.hasOldState() }
		m.leads = func() bool { return m.answers("/readyz?leader") }
	}
	if !o.Stopped {
		c.Start()
	}
	return c
}

// hasOldState reports whether a new cluster has yet to raise its state version. Until then, the port closes connections.
func (m *Member) hasOldState() bool {
	client := http.Client{Timeout: askTime}
	resp, err := client.Get("http://" + m.HTTP + "/v1/cluster")
	if err != nil {
		return true
	}
	defer resp.Body.Close()
	var status struct {
		Level int `json:"state_level"`
	}
	json.NewDecoder(resp.Body).Decode(&status)
	return resp.StatusCode == http.StatusOK && status.Level < 3 // with rules, the cluster isn't new
}

func (m *Member) answers(path string) bool {
	client := http.Client{Timeout: askTime}
	resp, err := client.Get("http://" + m.HTTP + path)
	if err != nil {
		return false
	}
	resp.Body.Close()
	return resp.StatusCode == http.StatusOK
}
