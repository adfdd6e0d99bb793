package e2e

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/lock"
	"github.com/coord-kv/coord/internal/limits/budget"
	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/internal/zk/zkclient"
)

// crowdedBudget is the memory of the short form, in MiB. With less, clients could borrow too little
// to matter.
const crowdedBudget = 256

// runClientsFirst is the order in which a member needs the most memory: clients keep what they have
// borrowed from the data's part, and the data then takes all that it may.
//
// With -memory, the members and the holders have their default timeouts. The short form has long
// ones for a busy machine, so it shows only that each holder can still renew its lock.
func (b *budgeted) runClientsFirst() {
	t := b.t
	c := &cluster{t: t, env: []string{"GOGC=", "GOMEMLIMIT="}, prepare: withZooKeeperPort(t)}
	memory := cmp.Or(*memoryLimit, crowdedBudget*10/8) << 20
	ttl, rewrites := 15*time.Second, int64(5*keptValues)
	if *memoryLimit == 0 {
		c.env = slices.Concat(c.env, steady, []string{fmt.Sprintf("GOMEMLIMIT=%dMiB", crowdedBudget)})
		ttl, rewrites = slowest, keptValues
	}
	b.startVoters(c)

	var holders []*renewer
	for _, p := range c.members {
		holders = append(holders, b.holdByGo(p, ttl), b.holdByHTTP(p, ttl), b.holdByZooKeeper(p, ttl))
	}

	greed := newGreed(t, b.rand.IntN(1<<b.rand.IntN(8)), 1)
	defer greed.end()
	writer := c.leader().throughSocket()
	b.limit = b.metric(writer, "coord_state_limit_bytes")
	used := b.crowd(greed)

	// Otherwise the data could exceed the lower limit by more than fill frees for the rewrites.
	lowered := b.limit - float64(budget.Of(cmp.Or(*memoryLimit, crowdedBudget)<<20).Borrowed(used))
	b.until("max-data is lower", func() bool { return b.metric(writer, "coord_state_limit_bytes") < lowered+largeValue })
	b.addLargeValues(writer, b.limit/8) // clients never borrow that part
	b.fill(writer)

	stop := b.rewrite(writer, greed)
	defer stop()
	b.awaitWrites(rewrites)
	stop()

	for _, h := range holders {
		goal := h.renewals.Load() + 2 // the first may have begun earlier
		b.until(h.name+" has renewed its lock", func() bool { return h.renewals.Load() >= goal || h.lost.Load() })
		if h.lost.Load() {
			t.Errorf("%s has lost its lock", h.name)
		}
		t.Logf("%s: at most %v between renewals", h.name, time.Duration(h.longest.Load()).Round(100*time.Millisecond))
	}
	b.checkAlive()
	b.checkPeaks(memory)
}

func (b *budgeted) startVoters(c *cluster) {
	b.cluster = c
	var list []string
	for range 3 {
		list = append(list, c.add(b.t).list)
	}

	for _, p := range c.members {
		p.list = strings.Join(list, ",")
		b.launch(p)
	}
	b.t.Cleanup(c.stop)
	for _, p := range c.members {
		b.awaitReady(p)
	}
}

// throughSocket returns a view of the member whose requests use the administration socket, because
// a member that is full of clients refuses new connections.
func (p *process) throughSocket() *process {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", filepath.Join(p.dir, "admin.sock"))
	}
	return &process{
		name: p.name, dir: p.dir, http: p.http,
		https: &http.Client{Transport: &http.Transport{DialTLSContext: dial}}, // which then adds no TLS
	}
}

// crowd fills all members with clients, and returns the bytes that they have at the fullest one.
// Each client gets half of what the earlier ones have left.
func (b *budgeted) crowd(g *greed) (most int64) {
	// The first two clients get most. As event streams, that would take more files than the test has.
	kinds := []func(*process, int) int{g.watchByZooKeeper, g.watchByWebSocket, g.openStreams}
	order := []func(*process, int) int{kinds[b.rand.IntN(2)], kinds[b.rand.IntN(2)]}
	for range 6 {
		order = append(order, kinds[b.rand.IntN(len(kinds))])
	}
	order = append(order, g.watchByZooKeeper, g.watchByZooKeeper) // only memory limits these

	var members sync.WaitGroup
	for _, p := range b.cluster.members {
		members.Go(func() {
			for client, take := range order {
				take(p, 1+client)
			}
		})
	}
	members.Wait()

	for _, p := range b.cluster.members {
		const pool = `{resource="memory_bytes"}`
		used, total := b.metric(p, "coord_capacity_used"+pool), b.metric(p, "coord_capacity"+pool)
		b.t.Logf("%s: clients have %.0f of %.0f MiB", p.name, used/(1<<20), total/(1<<20))
		if used < total*0.8 {
			b.t.Errorf("%s isn't full, so the test shows too little", p.name)
		}
		most = max(most, int64(used))
	}
	return most
}

// renewer is the holder of a lock.
type renewer struct {
	name     string
	renewals atomic.Int64
	lost     atomic.Bool
	longest  atomic.Int64 // time between two renewals
}

// keepRenewing calls renew until the test ends or the lock is lost. A renewal that is neither
// confirmed nor lost is repeated, as a client would.
func (b *budgeted) keepRenewing(name string, renew func(context.Context) (confirmed, lost bool)) *renewer {
	h := &renewer{name: name}
	go func() {
		for last := time.Now(); b.t.Context().Err() == nil && !h.lost.Load(); {
			ctx, cancel := context.WithTimeout(b.t.Context(), 5*time.Second)
			confirmed, lost := renew(ctx)
			cancel()
			if confirmed {
				h.longest.Store(max(h.longest.Load(), int64(time.Since(last))))
				h.renewals.Add(1)
				last = time.Now()
			}
			h.lost.Store(lost)
			time.Sleep(500 * time.Millisecond) // polls another process
		}
	}()
	return h
}

func (b *budgeted) holdByGo(p *process, ttl time.Duration) *renewer {
	client := orPanic(coord.New(coord.WithEndpoints(p.http)))
	b.t.Cleanup(func() { client.Close() })
	session := orPanic(client.Session(b.t.Context(), coord.TTL(ttl)))
	held := orPanic(lock.New(session, "go-"+p.name).Lock(b.t.Context()))

	return b.keepRenewing("the Go client of "+p.name, func(ctx context.Context) (confirmed, lost bool) {
		_, err := lock.Inspect(ctx, session, held.Name()) // the session sends its own keep-alives
		return err == nil, held.Context().Err() != nil
	})
}

// holdByHTTP opens a connection for each renewal, as a script does.
func (b *budgeted) holdByHTTP(p *process, ttl time.Duration) *renewer {
	var grant struct{ Session, Secret, Renew string }
	text, _ := p.must(b.t, "POST", fmt.Sprintf("/v1/locks/http-%s?ttl=%v", p.name, ttl), "", nil)
	if err := json.Unmarshal([]byte(text), &grant); err != nil {
		b.t.Fatal(err)
	}

	header := map[string]string{"Coord-Session": grant.Session, "Coord-Session-Secret": grant.Secret}
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	return b.keepRenewing("the HTTP client of "+p.name, func(ctx context.Context) (confirmed, lost bool) {
		code, _, _ := sendWith(ctx, client, "POST", "http://"+p.http+grant.Renew, "", header)
		return code/100 == 2, code/100 == 4 && code != http.StatusTooManyRequests
	})
}

// holdByZooKeeper takes a broken connection for a loss, because all members are too full for
// another one.
func (b *budgeted) holdByZooKeeper(p *process, ttl time.Duration) *renewer {
	conn := p.connectZK(b.t, zkclient.Session{Timeout: ttl})
	path := "/zk-" + p.name
	callZK(b.t, conn, jute.OpCreate, zkCreate(path, jute.Ephemeral))

	return b.keepRenewing("the ZooKeeper client of "+p.name, func(context.Context) (confirmed, lost bool) {
		conn.SetDeadline(time.Now().Add(ttl * 2 / 3))
		reply, _, err := conn.Call(jute.OpExists, zkRead(path, false))
		confirmed = err == nil && reply.Code == jute.OK
		return confirmed, !confirmed
	})
}
