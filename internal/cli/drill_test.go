package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/api"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/base/certs"
	"github.com/coord-kv/coord/internal/base/memnet"
	"github.com/coord-kv/coord/internal/base/vfs"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/cluster/member"
	"github.com/coord-kv/coord/internal/cluster/peer"
	"github.com/coord-kv/coord/internal/cluster/replica"
	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/frontend/metrics"
	"github.com/coord-kv/coord/internal/frontend/vitals"
	"github.com/coord-kv/coord/internal/health/platform"
	"github.com/coord-kv/coord/op"
)

// drill is a cluster of real members whose disks, clocks and network can fail. All of these are in memory, and time is
// virtual: time.Sleep returns as soon as the members have done the work of that time.
type drill struct {
	*testing.T
	nodes []*drillNode

	mu    sync.Mutex
	ports map[string]*drillPort
}

type drillNode struct {
	*member.Member
	cfg    member.Config
	front  api.Config
	server *api.Server
	stop   func() // nil while it is down

	disk       *vfs.Mem
	syncTime   atomic.Int64 // nanoseconds that a sync of the log takes
	createTime atomic.Int64 // the same for creating a checkpoint
	clockError atomic.Int64
	cutOff     atomic.Bool // from the other members
}

// runDrill starts the members, makes n1 the leader, and calls f. configure may be nil.
func runDrill(t *testing.T, members int, configure func(*drill, *drillNode), f func(*drill)) {
	t.Chdir(t.TempDir())
	t.Setenv("COORD_PASSWORD", "SECRET-password")
	t.Setenv("COORD_USER", "root")
	t.Setenv("COORD_TIMEOUT", "10s")
	var list []peer.Member
	var endpoints []string
	for i := range members {
		name := fmt.Sprint("n", i+1)
		list, endpoints = append(list, peer.Member{Name: name, Addr: name + ":7071"}), append(endpoints, "http://"+name+":7070")
	}
	t.Setenv("COORD_ENDPOINTS", strings.Join(endpoints, ","))
	synctest.Test(t, func(t *testing.T) {
		d := &drill{T: t, ports: map[string]*drillPort{}}
		defer time.Sleep(time.Hour) // after the members have stopped, for the last timers of connections
		for _, p := range list {
			d.nodes = append(d.nodes, d.newNode(p.Name, list))
		}
		for _, n := range d.nodes {
			if configure != nil {
				configure(d, n)
			}
		}
		defer func() {
			for _, n := range d.nodes {
				n.halt()
			}
		}()
		d.startAll()
		d.check(d.leader().TransferTo(t.Context(), "n1"))
		d.startAll()
		f(d)
	})
}

func (d *drill) newNode(name string, list []peer.Member) *drillNode {
	n, log := &drillNode{disk: vfs.NewMem()}, vitals.KeepLog(slog.DiscardHandler)
	slow := vfs.Hooked(n.disk, func(o vfs.Op) vfs.Fault {
		if o.Kind == vfs.OpSync && strings.Contains(o.Name, "wal-") {
			time.Sleep(time.Duration(n.syncTime.Load()))
		} else if o.Kind == vfs.OpCreate && !strings.Contains(o.Name, "wal-") {
			time.Sleep(time.Duration(n.createTime.Load()))
		}
		return vfs.Fault{}
	})
	n.cfg = member.Config{
		Name: name, Memory: true, Members: list, Logger: log,
		Replica: replica.Config{Tick: 500 * time.Millisecond}, // few ticks make virtual hours cheap
		Disk:    storage.Options{FS: slow, Manifest: storage.NewMemManifest().Open, SegmentBytes: 4 << 20},
		Dial:    func(_ context.Context, addr string) (net.Conn, error) { return d.dial(n, addr) },
	}
	n.front = api.Config{
		Name: name, Version: "v1.1.0", Logger: log, AllowedHosts: []string{name}, Super: frontend.Digest("root", "SECRET-password"),
		Platform: platform.Platform{Name: platform.Systemd},
		Now:      func() time.Time { return time.Now().Add(time.Duration(n.clockError.Load())) },
	}
	return n
}

func (d *drill) check(err error) {
	d.Helper()
	if err != nil {
		d.Fatal(err)
	}
}

// startAll starts the members that are down, and waits until all serve.
func (d *drill) startAll() {
	for _, n := range d.nodes {
		if n.stop == nil {
			d.start(n)
		}
	}
	for _, n := range d.nodes {
		d.until(n.cfg.Name+" serves", func() bool { s := n.Status(); return s.Ready && s.Leader != 0 })
	}
	time.Sleep(5 * time.Second) // for the connections between followers
}

func (d *drill) start(n *drillNode) {
	var err error
	n.front.Metrics = metrics.New()
	n.cfg.Observe, n.cfg.Listener = n.front.Metrics, d.listen(n, ":7071")
	n.Member, err = member.Open(n.cfg)
	d.check(err)
	n.front.Backend = n.Member
	n.server, err = api.New(n.front)
	d.check(err)
	ctx, cancel := context.WithCancel(context.Background())
	clients := d.listen(n, ":7070")
	var wg sync.WaitGroup
	wg.Go(func() { n.server.Serve(ctx, clients) })
	wg.Go(func() {
		if err := n.Run(ctx); err != nil {
			d.Errorf("%s has stopped: %v", n.cfg.Name, err)
		}
	})
	if store := n.cfg.TLS.Certs; store != nil {
		wg.Go(func() { store.Run(ctx) })
	}
	n.stop = func() { cancel(); wg.Wait() }
}

func (n *drillNode) halt() {
	if n.stop != nil {
		n.stop()
		n.stop = nil
	}
}

func (d *drill) until(what string, done func() bool) {
	d.Helper()
	for end := time.Now().Add(5 * time.Minute); !done(); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(end) {
			d.Fatalf("gave up waiting until %s", what)
		}
	}
}

func (d *drill) leader() (n *drillNode) {
	d.until("there is a leader", func() bool {
		for _, n = range d.nodes {
			if n.stop != nil && n.Status().Role == "leader" {
				return true
			}
		}
		return false
	})
	return n
}

func (d *drill) dialer() coord.Option {
	return coord.WithDialer(func(_ context.Context, _, addr string) (net.Conn, error) { return d.dial(nil, addr) })
}

// shell runs a command line as an operator would, with "yes" on standard input.
func (d *drill) shell(line string) result {
	d.Helper()
	var words []string
	for _, w := range regexp.MustCompile(`'[^']*'|\S+`).FindAllString(line, -1) {
		words = append(words, strings.Trim(w, "'"))
	}
	switch {
	case words[0] == "coord":
		return execute(command.WithClientOptions(d.Context(), d.dialer()), "yes\n", words[1:]...)
	case line == "systemctl start coord":
		d.startAll()
	case words[0] == "curl": // curl URL [-X METHOD -d BODY] [| grep TEXT]
		with := map[string]string{"-X": "GET"}
		for i, w := range words[1:] {
			with[words[i]] = w
		}
		_, path, _ := strings.Cut(words[1], ":7070")
		answer := d.nodes[0].request(with["-X"], path, with["-d"]).Body.String()
		return result{out: strings.Join(regexp.MustCompile(".*"+with["grep"]+".*").FindAllString(answer, -1), "\n")}
	default:
		d.Fatalf("a drill can't run %q", line)
	}
	return result{}
}

func (d *drill) must(line string) string {
	d.Helper()
	r := d.shell(line)
	if r.code != 0 {
		d.Fatalf("%s: exit code %d\n%s%s", line, r.code, r.out, r.err)
	}
	return r.out
}

// shows checks that the output has these lines in this order. "…" matches any text.
func (d *drill) shows(r result, lines string) {
	d.Helper()
	pattern := regexp.MustCompile(` +`).ReplaceAllString(regexp.QuoteMeta(strings.TrimSpace(lines)), " +")
	if !regexp.MustCompile(strings.NewReplacer("…", ".*", "\n", "(?s:.*)").Replace(pattern)).MatchString(r.out + r.err) {
		d.Errorf("got\n%s%s\nwant\n%s", r.out, r.err, lines)
	}
}

// request sends an anonymous HTTP request. header has names and values.
func (n *drillNode) request(method, path, body string, header ...string) *httptest.ResponseRecorder {
	w, r := httptest.NewRecorder(), httptest.NewRequest(method, "http://localhost"+path, strings.NewReader(body))
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	n.server.Handler().ServeHTTP(w, r)
	return w
}

// send sends a request to n1 that must succeed.
func (d *drill) send(method, path, body string) {
	d.Helper()
	if w := d.nodes[0].request(method, path, body); w.Code >= http.StatusBadRequest {
		d.Fatalf("%s %s: %s", method, path, w.Body)
	}
}

func (d *drill) do(o op.Op) *op.Result {
	d.Helper()
	res := d.nodes[0].Do(d.Context(), &op.Request{Op: o, Auth: []op.Identity{op.Super}})
	if res.Err != nil {
		d.Fatal(res.Err)
	}
	return res
}

// write adds this number of entries to the log.
func (d *drill) write(entries int) {
	for range entries {
		d.do(&op.Create{Path: "/counter", Replace: true})
	}
}

// fill stores this many bytes below /junk, if they are accepted.
func (d *drill) fill(bytes int) {
	d.nodes[0].request("POST", "/v1/nodes/junk?sequence=n-&parents", strings.Repeat("x", bytes))
}

// queue adds clients to the queue of a lock, as ZooKeeper's recipe does.
func (d *drill) queue(lock string, clients int) {
	for range clients {
		d.do(&op.Create{Path: "/locks/" + lock + "/x-__WRIT__", Sequence: true, Parents: true})
	}
}

// backedUp makes n1 report a backup schedule, whose last backup is at the Unix time in the result.
func (d *drill) backedUp(at int64) *atomic.Int64 {
	last := new(atomic.Int64)
	last.Store(at)
	d.nodes[0].front.Metrics.ObserveBackups(last.Load)
	return last
}

func littleMemory(_ *drill, n *drillNode) { n.cfg.Replica.MaxData = 1 << 20 }

// certificateFor gives a member a certificate that is still valid for this time.
func certificateFor(left time.Duration) func(*drill, *drillNode) {
	return func(d *drill, n *drillNode) {
		subject := certs.Subject{Name: n.cfg.Name, Member: true, Hosts: []string{n.cfg.Name}}
		plan, err := certs.Prepare("certs", []certs.Subject{subject}, time.Now().Add(left).AddDate(-2, 0, 0))
		d.check(err)
		d.check(vfs.OS().MkdirAll("certs/" + n.cfg.Name))
		d.check(command.ReplaceFiles(plan.Files))
		n.cfg.TLS.Certs, err = certs.Open("certs/"+n.cfg.Name, n.cfg.Name, n.cfg.Logger)
		d.check(err)
	}
}

type drillPort struct {
	*memnet.Listener
	owner *drillNode
}

func (d *drill) listen(n *drillNode, port string) net.Listener {
	l := &drillPort{memnet.Listen(&net.TCPAddr{}), n}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.ports[n.cfg.Name+port] = l
	return l
}

// dial connects a member, or a client if from is nil.
func (d *drill) dial(from *drillNode, addr string) (net.Conn, error) {
	d.mu.Lock()
	l := d.ports[addr]
	d.mu.Unlock()
	cut := func() bool { return from != nil && (from.cutOff.Load() || l.owner.cutOff.Load()) }
	if l != nil && !cut() {
		mine, theirs := net.Pipe()
		if l.Hand(&drillConn{theirs, cut}) == nil {
			return &drillConn{mine, cut}, nil
		}
	}
	return nil, &net.OpError{Op: "dial", Net: "tcp", Err: errors.New("connection refused")}
}

type drillConn struct {
	net.Conn
	cut func() bool
}

func (drillConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, 7)} }

func (c drillConn) Write(p []byte) (int, error) {
	if c.cut() {
		return 0, io.ErrClosedPipe
	}
	return c.Conn.Write(p)
}
