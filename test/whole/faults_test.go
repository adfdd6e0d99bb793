package whole

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/coord-kv/coord/internal/base/vfs"
	"github.com/coord-kv/coord/test/sick"
	"github.com/coord-kv/coord/test/workload"
)

// fault begins to hurt a member, and returns the function that ends the harm.
type fault func(m *machine) (end func())

// inflict gives members a fault for some time.
func (w *world) inflict(name string, f fault, lasts time.Duration, victims ...*machine) {
	w.count(name)
	w.note("%s at %v for %v", name, victims, lasts)
	for _, m := range victims {
		w.after(lasts, f(m))
	}
}

// inBursts returns a fault that comes and goes.
func inBursts(f fault, on, off time.Duration) fault {
	return func(m *machine) func() {
		over := false
		var burst func()
		burst = func() {
			if !over {
				m.w.after(on, f(m))
				m.w.after(on+off, burst)
			}
		}
		burst()
		return func() { over = true }
	}
}

// counted returns a fault that raises a counter of the network while it lasts, so that such faults can overlap.
func counted(add func(m *machine, n int)) fault {
	return func(m *machine) func() {
		m.w.net.change(func() { add(m, 1) })
		return func() { m.w.net.change(func() { add(m, -1) }) }
	}
}

var (
	pause    = counted(func(m *machine, n int) { m.host.paused += n })
	unplug   = counted(func(m *machine, n int) { m.host.unplugged += n })
	stallLog = counted(func(m *machine, n int) { m.logStalled += n })
	// refuseEntries is another program that takes the space which the disk has just promised to the log.
	refuseEntries = counted(func(m *machine, n int) { m.logFull += n })
	// stallClients hits the clients behind the proxy, whichever member it gets.
	stallClients = counted(func(m *machine, n int) { m.w.proxy.unplugged += n })
)

// cut loses the packets from a member to others, and if both is true, those in the other direction too.
func cut(both bool, others ...*machine) fault {
	return counted(func(m *machine, n int) {
		for _, other := range others {
			m.w.net.cuts[[2]*host{m.host, other.host}] += n
			if both {
				m.w.net.cuts[[2]*host{other.host, m.host}] += n
			}
		}
	})
}

// slowDown gives a member a slowdown, which replaces an earlier one.
func slowDown(s sick.Slowdown) fault {
	return func(m *machine) func() {
		m.w.net.change(func() { m.host.link.Slowdown = s })
		return func() {
			m.w.net.change(func() {
				if m.host.link.Slowdown == s {
					m.host.link.Slowdown = sick.Slowdown{}
				}
			})
		}
	}
}

// breaking returns a fault that closes about half of some connections of a member, as a firewall does that has lost its state.
func breaking(among func(*conn) bool) fault {
	return func(m *machine) func() {
		n := m.w.net
		n.change(func() { n.closeAll(func(c *conn) bool { return c.host == m.host && among(c) && n.rng.IntN(2) == 0 }) })
		return func() {}
	}
}

var (
	breakConnections = breaking(func(*conn) bool { return true })
	breakClients     = breaking(func(c *conn) bool { return !c.peer.member })
)

func crash(power bool) fault {
	return func(m *machine) func() {
		p := m.process.Load()
		p.end(power)
		return p.replace
	}
}

// terminate stops a member as an operator does.
func terminate(m *machine) func() {
	p := m.process.Load()
	p.stopping.Store(true)
	p.stop()
	began := time.Now()
	var await func()
	await = func() {
		if time.Since(began) > patience {
			m.w.Violate("%v hasn't stopped within %v", m, patience)
			p.end(false)
		}
		if p.hasEnded() {
			p.replace()
		} else {
			m.w.after(workload.PollTime, await)
		}
	}
	return await
}

// replace starts the successor of a process that has ended, unless it has one.
func (p *process) replace() {
	p.m.w.after(time.Millisecond, func() {
		if p.m.process.Load() == p {
			p.m.start()
		}
	})
}

// duringWrite returns a fault that strikes at one of the next changes of the disk. At its end, the process is killed if it still runs.
func duringWrite(strike func(*process) vfs.Fault) fault {
	return func(m *machine) func() {
		p := m.process.Load()
		d := &doom{strike: func() vfs.Fault { return strike(p) }}
		d.after.Store(1 + m.w.rng.Int64N(20))
		p.doom.Store(d)
		return func() {
			p.end(false)
			p.replace()
		}
	}
}

func crashInWrite(power bool) fault {
	return duringWrite(func(p *process) vfs.Fault {
		p.end(power)
		return vfs.Fault{Err: errEnded, After: p.m.w.Rand.IntN(2) == 0}
	})
}

var diskError = duringWrite(func(*process) vfs.Fault { return vfs.Fault{Err: syscall.EIO} })

func fillDisk(m *machine) func() {
	m.w.Filled.Store(true)
	m.fs.SetFree(pick(m.w, 0, m.w.rng.Int64N(8<<20)))
	return func() { m.fs.SetFree(-1) }
}

// wrongClock always hits the first member, because TTL nodes may end early if a majority of the wall clocks is wrong.
func wrongClock(m *machine) func() {
	wall := &m.w.members[0].wall
	wall.Store(int64(m.w.between(-time.Hour, time.Hour)))
	return func() { wall.Store(0) }
}

// handOver asks the leader to give its office to a member.
func handOver(m *machine) func() {
	return m.w.background(func(context.Context) { m.Request("PUT", "/v1/cluster/leader", fmt.Sprintf(`{"name":%q}`, m.Name)) })
}

// upload returns a fault in which many clients write large values at a member, one after the other. It calls done for each write.
func upload(clients, size int, done func(ok bool)) fault {
	value := strings.Repeat("x", size)
	return func(m *machine) func() {
		w := m.w
		return w.background(func(ctx context.Context) {
			var all sync.WaitGroup
			for i := range clients {
				all.Go(func() {
					c := w.httpClient(w.newHost())
					defer c.CloseIdleConnections()
					for sleep(ctx, 10*time.Millisecond) {
						status, _ := w.ask(c, m, "PUT", fmt.Sprint("/v1/nodes/upload-", i%4), value)
						done(status/100 == 2)
						if status/100 != 2 {
							sleep(ctx, time.Second)
						}
					}
				})
			}
			all.Wait()
		})
	}
}

func (w *world) httpClient(h *host) *http.Client {
	return &http.Client{Transport: &http.Transport{DialContext: w.dialerAt(h), DisableCompression: true}, Timeout: 30 * time.Second}
}

// ask sends a request to a member. The status is 0 if there was no complete response.
func (w *world) ask(c *http.Client, m *machine, method, path, body string) (status int, answer string) {
	resp, err := workload.Send(context.Background(), c, method, w.URL(m.Machine)+path, body)
	if err != nil {
		return 0, err.Error()
	}
	defer resp.Body.Close()
	content, err := io.ReadAll(resp.Body)
	if err != nil {
		return 0, err.Error()
	}
	return resp.StatusCode, string(content)
}
