package whole

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/pflag"

	"github.com/coord-kv/coord/internal/base/memnet"
	"github.com/coord-kv/coord/internal/base/vfs"
	"github.com/coord-kv/coord/internal/cluster/member"
	"github.com/coord-kv/coord/internal/cluster/replica"
	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/internal/server"
	"github.com/coord-kv/coord/internal/server/config"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/workload"
)

// machine has a disk and an address, and runs one member at most. Only the goroutine of the scenario starts processes.
type machine struct {
	*workload.Machine
	w        *world
	host     *host
	fs       *vfs.Mem
	manifest *storage.MemManifest

	process   atomic.Pointer[process] // the latest one
	lostPower atomic.Bool             // since the latest start
	wall      atomic.Int64            // how far its wall clock is ahead

	// Numbers of faults that hit only the appends to the log. The lock of the network guards them.
	logStalled, logFull int
}

// process is a member from its start to its end.
type process struct {
	*program
	m        *machine
	admin    *memnet.Listener
	stop     context.CancelFunc // like SIGTERM
	stopping atomic.Bool        // it may end
	doom     atomic.Pointer[doom]

	diskFails atomic.Bool // all changes fail
}

func (w *world) newMachine(n int) *machine {
	m := &machine{w: w, host: &host{ip: net.IPv4(10, 0, 0, byte(n)), member: true}, fs: vfs.NewMem(), manifest: storage.NewMemManifest()}
	m.Machine = &workload.Machine{Name: fmt.Sprint("n", n), IP: m.host.ip.String()}
	m.Admin = &http.Client{Timeout: 30 * time.Second, Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext:       func(context.Context, string, string) (net.Conn, error) { return m.process.Load().admin.Dial() },
	}}
	return m
}

func (m *machine) String() string { return m.Name }

// options returns the options of a member as "coord serve" reads them.
func (m *machine) options() *config.Config {
	var list []string
	for _, each := range m.w.members {
		list = append(list, each.Name+"="+each.IP+workload.PeerPort)
	}
	args := []string{
		"--name", m.Name, "--data-dir", dataDir, "--cluster", strings.Join(list, ","), "--insecure",
		"--listen", m.IP + workload.HTTPPort, "--peer-listen", m.IP + workload.PeerPort, "--dns-listen", m.IP + dnsPort,
		"--segment-size=1MiB", "--space-mark=4MiB",
	}
	c, flags := config.New(), pflag.NewFlagSet("serve", pflag.ContinueOnError)
	c.Register(flags)
	workload.Must(flags.Parse(append(args, m.w.options...)))
	workload.Must(c.Load(flags, func(string) (string, bool) { return "", false }))
	return c
}

// start starts a member. The previous process must have ended at an earlier instant, so that none of its operations is in progress.
func (m *machine) start() {
	w := m.w
	if m.lostPower.Swap(false) {
		m.fs.Crash(w.rng)
		w.net.change(func() { m.host.unplugged-- })
	} else {
		m.fs.Kill()
	}
	ctx, stop := context.WithCancel(context.Background())
	p := &process{program: &program{host: m.host, n: w.net}, m: m, stop: stop, admin: memnet.Listen(&net.UnixAddr{Net: "unix", Name: "admin.sock"})}
	m.process.Store(p)
	options := m.options()
	own := server.Member{
		Name: m.Name, Dir: dataDir, Memory: true, Listen: options.Listen, Cluster: options.Members(), Admin: p.admin, Adjust: p.adjust,
		DNS: options.DNSListen, DNSSockets: p.dnsSockets,
		Clients: p.listen(workload.HTTPPort), Peers: p.listen(workload.PeerPort), ZooKeeper: p.listen(workload.ZooKeeperPort),
	}
	log := slog.New(slog.NewTextHandler(&memberLog{p}, nil)).With("member", m.Name)
	w.note("%v starts", m)
	w.processes.Go(func() {
		err := server.Run(ctx, server.Config{Options: options, Members: []server.Member{own}, Version: "whole", Log: log, Guest: true})
		p.closeListeners()
		p.exited(err)
	})
}

// exited judges the end of a process.
func (p *process) exited(err error) {
	w := p.m.w
	if p.hasEnded() {
		return
	}
	w.note("%v has ended: %v", p.m, err)
	switch {
	case p.stopping.Load() && err == nil:
	case p.stopping.Load() && w.crowded && errors.Is(err, context.DeadlineExceeded): // a request has outlasted drain-timeout
	case p.doom.Load() != nil:
	case p.diskFails.Load() && errors.Is(err, storage.ErrDisk):
	case w.Filled.Load() && errors.Is(err, storage.ErrNoSpace): // at its start
	default:
		w.Violate("%v has ended with %v", p.m, err)
	}
	p.end(false)
}

// adjust gives the member the disk, the network and the clocks of its machine.
func (p *process) adjust(c *member.Config) {
	w := p.m.w
	c.Memory = false // only to the server, which then leaves the real disk alone
	c.Disk = p.storage(c.Disk.SegmentBytes)
	c.Replica.MinFreeSpace = p.m.options().SpaceMark
	c.Replica.CheckpointBytes = w.checkpointBytes
	if w.smallHistory {
		c.History.ChunkBytes, c.History.MemoryBytes = 1<<10, 32<<10
	}
	c.Dial = func(ctx context.Context, addr string) (net.Conn, error) { return p.dial(ctx, "tcp", addr) }
	c.Intercept = func(o *replica.Options) {
		tap := &logTap{Disk: o.Disk, p: p, m: p.m}
		tap.started(o.Start)
		o.Disk = tap
		now := o.Now
		// Goroutines can't be stopped. A paused process stands still at its next use of the core's clock, the disk or the network.
		o.Now = func() replica.Clock {
			p.n.until(context.Background(), func() bool { return p.paused == 0 || p.ended })
			clock := now()
			clock.Wall += op.Time(time.Duration(p.m.wall.Load()).Milliseconds())
			return clock
		}
	}
}

func (p *process) hasEnded() bool {
	p.n.mu.Lock()
	defer p.n.mu.Unlock()
	return p.ended
}

// end takes the disk and the network from a process, like kill -9. Its goroutines then finish without any effect. After a power
// failure, the other ends of its connections learn nothing until the machine is back.
func (p *process) end(power bool) {
	p.n.change(func() {
		if p.ended {
			return
		}
		p.ended = true
		p.m.w.Ended.Add(1)
		if power {
			p.m.lostPower.Store(true)
			p.unplugged++
		}
		p.n.closeAll(func(c *conn) bool { return c.program == p.program })
	})
	p.admin.Close()
	p.stop()
}

// memberLog is the standard error of a process.
type memberLog struct{ p *process }

func (l *memberLog) Write(line []byte) (int, error) {
	m := l.p.m
	if l.p.hasEnded() {
		return len(line), nil
	}
	m.w.trace.add(string(line))
	for text, meaning := range workload.Alarms {
		if bytes.Contains(line, []byte(text)) {
			m.w.Violate("%v %s: %s", m, meaning, line)
		}
	}
	return len(line), nil
}
