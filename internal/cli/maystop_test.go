package cli

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
)

func defaultTick(_ *drill, n *drillNode) { n.cfg.Replica.Tick = 0 }

// mayStop runs the command for a member, and checks its exit code and output. It returns how long the command took.
func (d *drill) mayStop(member, flags string, code int, output string) time.Duration {
	d.Helper()
	began := time.Now()
	line := "coord members may-stop -e http://" + member + ":7070 " + flags
	r := d.shell(line)
	if r.code != code {
		d.Errorf("%s: exit code %d, want %d\n%s%s", line, r.code, code, r.out, r.err)
	}
	d.shows(r, output)
	return time.Since(began)
}

func TestMayStopOneAtATime(t *testing.T) {
	testenv.Long(t)
	runDrill(t, 3, defaultTick, func(d *drill) {
		d.mayStop("n2", "", 0, "n2 may stop: all other voters are ready")
		d.mayStop("n2", "", 0, "n2 may stop")
		d.mayStop("n3", "--timeout 10s", 4, "n3 may not stop yet\nn2 has the turn to stop")
		d.check(d.nodes[0].TransferTo(d.Context(), "n3"))
		d.mayStop("n3", "--timeout 2s", 4, "n2 has the turn to stop")

		d.nodes[1].halt()
		d.mayStop("n3", "--pre-stop --timeout 1m", 4, "n2 is down")
		d.startAll()
		d.mayStop("n3", "--timeout 1s", 0, "n3 may stop")
		if took := d.mayStop("n2", "--timeout 10m", 0, "n2 may stop"); took < 4*time.Minute || took > 6*time.Minute {
			d.Errorf("n2 has waited for %s after n3 got its turn and went on running; want 5 minutes", took)
		}
	})
}

// All machines run the command and then restart their member, at the same moment.
func TestMayStopEverywhereAtOnce(t *testing.T) {
	for _, members := range []int{1, 2, 3, 5} {
		t.Run(fmt.Sprint(members), func(t *testing.T) {
			if members != 3 {
				testenv.Long(t)
			}
			runDrill(t, members, defaultTick, func(d *drill) {
				var wg sync.WaitGroup
				var away atomic.Int32
				for _, n := range d.nodes {
					wg.Go(func() {
						d.mayStop(n.cfg.Name, "--timeout 4m", 0, "may stop")
						if away.Add(1) > 1 {
							d.Errorf("%s may stop, although another member has got a yes and isn't back", n.cfg.Name)
						}
						time.Sleep(2 * time.Second)
						n.halt()
						time.Sleep(3 * time.Second)
						d.start(n)
						away.Add(-1)
					})
				}
				wg.Wait()
			})
		})
	}
}

func TestMayStopWaitsOnlyForTheQuorum(t *testing.T) {
	testenv.Long(t)
	for name, run := range map[string]func(*drill){
		"a warning": func(d *drill) {
			d.fill(900 << 10)
			d.fill(900 << 10)
			d.shows(d.shell("coord status"), "degraded")
			d.mayStop("n2", "--timeout 1s", 0, "all other voters are ready")
		},
		"a member that is stopping": func(d *drill) {
			d.nodes[2].BeginStop()
			d.mayStop("n2", "--timeout 1s", 4, "n3 is stopping")
		},
		"a member that is cut off": func(d *drill) {
			d.nodes[2].cutOff.Store(true)
			d.mayStop("n3", "--timeout 8s", 4, "may not stop yet") // it might be an election
			d.mayStop("n3", "--timeout 10s", 0, "n3 may stop: it doesn't serve")
			d.mayStop("n2", "--timeout 1m", 4, "n3 is down")
		},
		"a member that doesn't run": func(d *drill) {
			d.nodes[2].halt()
			d.mayStop("n3", "", 5, "couldn't ask whether the member may stop\nconnection refused")
		},
		"mistakes": func(d *drill) {
			d.mayStop("n1", "-e http://n2:7070", 2, "name only the one that is to stop")
			d.mayStop("n1", "--user eve", 6, "only administrators")
		},
		"scaled to zero": func(d *drill) {
			var wg sync.WaitGroup
			for _, n := range d.nodes {
				wg.Go(func() {
					if took := d.mayStop(n.cfg.Name, "--pre-stop --timeout 1m", 0, "may stop"); took < 5*time.Second || took > 30*time.Second {
						d.Errorf("the hook of %s took %s; want 5 to 30 seconds", n.cfg.Name, took)
					}
					n.halt()
				})
			}
			wg.Wait()
		},
		"an upgrade that fails, on all machines at once": func(d *drill) {
			d.nodes[2].halt()
			var wg sync.WaitGroup
			for _, name := range []string{"n1", "n2"} {
				wg.Go(func() { d.mayStop(name, "--timeout 1m", 4, "n3 is down") })
			}
			wg.Wait()
		},
	} {
		t.Run(name, func(t *testing.T) {
			runDrill(t, 3, func(d *drill, n *drillNode) { defaultTick(d, n); littleMemory(d, n) }, run)
		})
	}
}

func TestNewClusterStartsClosed(t *testing.T) {
	token := spec.NewToken()
	var missing atomic.Bool
	withToken := func(n *drillNode) {
		n.cfg.AdminToken = func() (op.Hash, error) {
			if missing.Load() {
				return op.Hash{}, errors.New("no such file")
			}
			return sha256.Sum256([]byte(token)), nil
		}
	}
	restartWithToken := func(d *drill) {
		for _, n := range d.nodes {
			n.halt()
			withToken(n)
		}
		for _, n := range d.nodes {
			d.start(n)
		}
	}
	expect := func(d *drill, status int, method, path string, header ...string) {
		d.Helper()
		for _, n := range d.nodes {
			if w := n.request(method, path, "", header...); w.Code != status {
				d.Errorf("%s %s at %s: %d %s; want %d", method, path, n.cfg.Name, w.Code, w.Body, status)
			}
		}
	}
	t.Run("new", func(t *testing.T) {
		runDrill(t, 3, defaultTick, func(d *drill) {
			missing.Store(true)
			restartWithToken(d)
			time.Sleep(10 * time.Second)
			expect(d, http.StatusServiceUnavailable, "PUT", "/v1/nodes/early")
			expect(d, http.StatusServiceUnavailable, "GET", "/v1/nodes/?consistency=eventual")
			d.shows(d.shell("curl n1:7070/readyz"), "couldn't close the cluster, which has no rules: no such file")
			missing.Store(false)
			d.startAll()
			expect(d, http.StatusUnauthorized, "PUT", "/v1/nodes/late")
			expect(d, http.StatusOK, "GET", "/v1/rules", "Authorization", "Bearer "+token)

			d.must("coord accounts token add admin second")
			d.must("coord accounts token rm admin first")
			restartWithToken(d)
			d.startAll()
			expect(d, http.StatusUnauthorized, "GET", "/v1/rules", "Authorization", "Bearer "+token)
		})
	})
	t.Run("open and in use", func(t *testing.T) {
		runDrill(t, 3, defaultTick, func(d *drill) {
			d.must("coord set /once used")
			restartWithToken(d)
			d.startAll()
			expect(d, http.StatusUnauthorized, "GET", "/v1/nodes/once")
			expect(d, http.StatusOK, "GET", "/v1/nodes/once", "Authorization", "Bearer "+token)
		})
	})
}
