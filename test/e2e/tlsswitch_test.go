package e2e

import (
	"context"
	"crypto/tls"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/test/testenv"
)

// TestSwitchToTLS follows docs/operate/tls.md under load: a plain cluster switches to TLS, and then
// to another CA.
func TestSwitchToTLS(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	dir := newCA(t)
	next := newCA(t)
	trust := t.TempDir()
	read := func(path ...string) []byte { return orPanic(os.ReadFile(filepath.Join(path...))) }
	both := slices.Concat(read(dir, "ca.crt"), read(next, "ca.crt"))
	orPanic(0, os.WriteFile(trust+"/ca.crt", both, 0o600))
	c := startCluster(t, 3)
	w := startWriter(c, "/plain", nil)
	restart := func(p *process) {
		if code := p.terminate(); code != 0 {
			t.Errorf("%s ended with %d", p.name, code)
		}
		c.start(p)
		c.waitReady(p)
		w.advance()
	}

	for _, p := range c.members {
		p.flags = []string{"--tls-dir", filepath.Join(dir, p.name), "--tls-peers", "optional", "--plain-listen", p.http}
		p.http, p.https = testenv.FreeAddr(t), httpsClient(clientConfig(trust))
		restart(p)
	}
	pollUntil(t, "the plain client in the metrics", func() bool {
		return slices.ContainsFunc(c.members, func(p *process) bool {
			text, _ := p.must(t, "GET", "/metrics", "", nil)
			return !strings.Contains(text, `{tls="no"} 0`) && !strings.Contains(text, `{tls="yes"} 0`)
		})
	})
	plain := w
	w = startWriter(c, "/tls", clientConfig(trust))
	plain.stop()
	for _, p := range c.members {
		p.flags = p.flags[:2]
		restart(p)
	}

	// replace gives each member new files, and waits for their effect.
	replace := func(what string, text func(p *process, file string) []byte, loaded func(*process) bool, files ...string) {
		for _, p := range c.members {
			for _, file := range files {
				orPanic(0, os.WriteFile(filepath.Join(dir, p.name, file), text(p, file), 0o600))
				p.cmd.Process.Signal(syscall.SIGHUP) // also while certificate and key don't match
			}
			pollUntil(t, what, func() bool { return loaded(p) })
			w.advance()
		}
	}
	accepts := func(p *process, ca string) bool {
		client := clientConfig(trust)
		client.GetClientCertificate = clientConfig(ca + "/ops").GetClientCertificate
		code, _, _ := (&process{http: p.http, https: httpsClient(client)}).do(t.Context(), "GET", "/livez", "", nil)
		return code == 200
	}
	fromNext := func(p *process, file string) []byte { return read(next, p.name, file) }
	replace("two CAs", func(*process, string) []byte { return both },
		func(p *process) bool { return accepts(p, dir) && accepts(p, next) }, "ca.crt")
	replace("the new certificate", fromNext, func(p *process) bool { return p.presents(filepath.Join(next, p.name)) }, "tls.crt", "tls.key")
	replace("the removal of the old CA", fromNext, func(p *process) bool { return !accepts(p, dir) }, "ca.crt")
	restart(c.leader()) // the other members must use the reloaded files to reconnect
	w.stop()
}

// writer writes through one Go client, in a session and over HTTP. It never repeats a call: each error fails the test.
type writer struct {
	t      *testing.T
	rounds atomic.Int64
	stop   func()
}

func startWriter(c *cluster, path string, config *tls.Config) *writer {
	t, ctx := c.t, context.Background()
	var endpoints []string
	for _, p := range c.members {
		endpoints = append(endpoints, p.http)
	}
	client := orPanic(coord.New(coord.WithEndpoints(endpoints...), coord.WithTLS(config)))
	var session *coord.Session
	round := func(n int64) error {
		ctx, cancel := context.WithTimeout(ctx, slowest)
		defer cancel()
		_, err := client.Do(ctx, &coord.Request{
			Method: "PUT", Path: "/v1/nodes" + path, Header: http.Header{"Idempotency-Key": {fmt.Sprintf("%s-%016d", path[1:], n)}},
		})
		if err == nil && session == nil {
			session, err = client.Session(ctx, coord.TTL(time.Minute))
		}
		if err != nil {
			return err
		}
		node, err := session.Set(ctx, path, nil)
		if err == nil && int64(node.Stat.Version) != 2*n+1 {
			err = fmt.Errorf("version %d after %d writes", node.Stat.Version, 2*n+2)
		}
		return err
	}
	var stopped atomic.Bool
	var running sync.WaitGroup
	w := &writer{t: t, stop: sync.OnceFunc(func() { stopped.Store(true); running.Wait(); client.Close() })}
	t.Cleanup(w.stop)
	running.Go(func() {
		for n := int64(0); !stopped.Load(); n = w.rounds.Add(1) {
			if err := round(n); err != nil {
				t.Errorf("%s, round %d: %v", path, n, err)
				return
			}
		}
	})
	w.advance()
	return w
}

// advance waits for further successful requests.
func (w *writer) advance() {
	target := w.rounds.Load() + 10
	pollUntil(w.t, "writes", func() bool { return w.rounds.Load() >= target })
}
