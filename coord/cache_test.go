package coord_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/internal/clustertest"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
)

// contents has a digest of the data of each node, by path.
type contents map[string]uint32

func digest(data []byte) uint32 { return crc32.ChecksumIEEE(data) }

func cached(c *coord.Cache, path string) (contents, coord.Zxid) {
	nodes, at := c.Subtree(path)
	all := contents{}
	for _, n := range nodes {
		all[n.Path] = digest(n.Data)
	}
	return all, at
}

// moment is what a reader may see of a subtree at a zxid.
type moment struct {
	zxid  coord.Zxid
	time  time.Time
	nodes contents
}

// treeModel makes random writes below /t, and records the state after each one.
type treeModel struct {
	*clustertest.World
	rng     *rand.Rand
	writer  *coord.Session
	nodes   contents
	hidden  map[string]bool
	history []moment
}

var ownACL = []op.ACL{{Perms: op.AllPerm, Scheme: "auth"}}

func (m *treeModel) commit(ops ...op.Op) {
	res := clustertest.Must(m.writer.Conn().Do(m.Context(), &op.Txn{Then: ops}))
	visible := maps.Clone(m.nodes)
	for path := range m.hidden {
		maps.DeleteFunc(visible, func(p string, _ uint32) bool { return op.Within(p, path) })
	}
	m.history = append(m.history, moment{res.Zxid, time.Now(), visible})
}

// put returns an operation that sets a node, or creates the first missing one on its path.
func (m *treeModel) put(path string, size int, hide bool) op.Op {
	data := fmt.Append(bytes.Repeat([]byte{'.'}, size), m.rng.Uint64())
	if _, exists := m.nodes[path]; exists {
		m.nodes[path] = digest(data)
		return &op.Set{Path: path, Data: data, If: op.Always}
	}
	if _, exists := m.nodes[op.Parent(path)]; !exists && path != "/t" {
		return m.put(op.Parent(path), size, hide)
	}
	create := &op.Create{Path: path, Data: data, ACL: op.OpenACL}
	m.nodes[path] = digest(data)
	if hide && path != "/t" {
		create.ACL, m.hidden[path] = ownACL, true
	}
	return create
}

func (m *treeModel) randomOp() op.Op {
	path := "/t"
	for range 1 + m.rng.IntN(3) {
		path += "/" + string(rune('a'+m.rng.IntN(3)))
	}
	_, exists := m.nodes[path]
	switch n := m.rng.IntN(40); {
	case exists && n < 4:
		maps.DeleteFunc(m.nodes, func(p string, _ uint32) bool { return op.Within(p, path) })
		maps.DeleteFunc(m.hidden, func(p string, _ bool) bool { return op.Within(p, path) })
		return &op.Delete{Path: path, If: op.Always, Recursive: true}
	case exists && n < 6 && m.hidden[path]:
		delete(m.hidden, path)
		return &op.SetACL{Path: path, ACL: op.OpenACL, Version: op.AnyVersion}
	case exists && n == 4:
		m.hidden[path] = true
		return &op.SetACL{Path: path, ACL: ownACL, Version: op.AnyVersion}
	}
	return m.put(path, 0, m.rng.IntN(8) == 0)
}

func (m *treeModel) write(transactions int) {
	for range transactions {
		var ops []op.Op
		for range 1 + m.rng.IntN(4) {
			ops = append(ops, m.randomOp())
		}
		m.commit(ops...)
	}
}

// burst changes one node more often than one message has events, so that the data of some comes with a later message.
func (m *treeModel) burst() {
	for range 12 {
		ops := []op.Op{m.put(fmt.Sprint("/t/once-", m.rng.IntN(100)), 0, false)}
		for range 100 {
			ops = append(ops, m.put("/t/hot", 0, false))
		}
		m.commit(ops...)
	}
}

// at returns the state at a zxid.
func (m *treeModel) at(z coord.Zxid) contents {
	nodes := contents{}
	for _, x := range m.history {
		if x.zxid <= z {
			nodes = x.nodes
		}
	}
	return nodes
}

// TestCacheAgainstModel: under random writes and faults, each state of a Cache is that of the model at its zxid, the callback
// gets exactly the differences, AsOf promises nothing wrong, and the Cache ends up with the last state.
func TestCacheAgainstModel(t *testing.T) {
	testenv.Long(t)
	for seed := range clustertest.Seeds(t, 2) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			clustertest.Run(t, 3, func(w *clustertest.World) { cacheAgainstModel(w, seed) })
		})
	}
}

func cacheAgainstModel(w *clustertest.World, seed uint64) {
	ctx := w.Context()
	ann := w.Cluster.Client(w, coord.WithBasicAuth("ann", "pw"))
	m := &treeModel{
		World: w, rng: rand.New(rand.NewPCG(seed, 1)), writer: clustertest.Must(ann.Session(ctx, coord.TTL(time.Hour))),
		nodes: contents{}, hidden: map[string]bool{},
	}
	reader := clustertest.Must(w.Client.Session(ctx, coord.TTL(time.Hour)))
	var seen []moment
	replayed, slow := contents{}, rand.New(rand.NewPCG(seed, 2))
	c := clustertest.Must(reader.Cache(ctx, "/t", func(c *coord.Cache, changes []coord.CacheChange) {
		for _, x := range changes {
			if old, had := replayed[x.Path]; had != (x.Old != nil) || (had && old != digest(x.Old.Data)) {
				w.Errorf("the old node of %s isn't the one that was reported before", x.Path)
			}
			delete(replayed, x.Path)
			if x.New != nil {
				replayed[x.Path] = digest(x.New.Data)
			}
		}
		nodes, at := cached(c, "/t")
		seen = append(seen, moment{at, c.AsOf(), nodes})
		if !maps.Equal(nodes, replayed) {
			w.Errorf("at %d, the changes don't lead to the state", at)
		}
		if slow.IntN(20) == 0 {
			time.Sleep(3 * time.Second) // virtual
		}
	}))
	defer c.Close()
	m.commit(m.put("/t", 0, false))
	for i := 0; i < 1100; i += 100 { // more than one page; they sort between the nodes that change
		var ops []op.Op
		for j := range 100 {
			ops = append(ops, m.put(fmt.Sprint("/t/b", i+j), 0, false))
		}
		m.commit(ops...)
	}
	var polled []moment
	for step := range 24 {
		member, undo := m.rng.IntN(3), func() {}
		switch m.rng.IntN(6) {
		case 0:
			w.Cluster.Kill(member)
			undo = func() { w.Cluster.Restart(member) }
		case 1:
			w.Cluster.Partition(member)
			undo = w.Cluster.Heal
		case 2, 3:
			w.Cluster.PauseSession(reader.ID())
			undo = func() { w.Cluster.ResumeSession(reader.ID()) }
		}
		m.write(8)
		if step%6 == 0 {
			m.burst()
		}
		time.Sleep(time.Duration(m.rng.IntN(3)) * 6 * time.Second) // virtual
		asOf := c.AsOf()
		nodes, at := cached(c, "/t")
		polled = append(polled, moment{at, asOf, nodes})
		undo()
		m.write(4)
	}
	clustertest.Must(w.Client.Create(ctx, "/elsewhere", nil))
	time.Sleep(time.Minute) // virtual
	c.Close()
	for _, list := range [][]moment{seen, polled} {
		for i, x := range list {
			if !maps.Equal(x.nodes, m.at(x.zxid)) || (i > 0 && x.zxid < list[i-1].zxid) {
				w.Fatalf("the state at %d never existed, or is older than the one before", x.zxid)
			}
			if slices.ContainsFunc(m.history, func(h moment) bool { return h.time.Before(x.time) && h.zxid > x.zxid }) {
				w.Fatalf("the state at %d lacks a write from before its AsOf", x.zxid)
			}
		}
	}
	if nodes, _ := cached(c, "/t"); !maps.Equal(nodes, m.history[len(m.history)-1].nodes) || time.Since(c.AsOf()) > 11*time.Second {
		w.Errorf("in the end, the copy isn't current; its age is %s", time.Since(c.AsOf()))
	}
}

// TestCacheWithBacklog: events that have waited at the member come without data if their node has changed again, and in several
// messages if their data is large.
func TestCacheWithBacklog(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		ctx, reader := w.Context(), w.Session()
		m := &treeModel{World: w, rng: rand.New(rand.NewPCG(1, 1)), writer: w.Session(), nodes: contents{}}
		var seen []moment
		c := clustertest.Must(reader.Cache(ctx, "/t", func(c *coord.Cache, _ []coord.CacheChange) {
			nodes, at := cached(c, "/t")
			seen = append(seen, moment{zxid: at, nodes: nodes})
		}))
		defer c.Close()
		large := func() {
			for i := range 6 {
				m.commit(m.put(fmt.Sprint("/t/large-", i), 900<<10, false))
			}
		}
		for _, write := range []func(){m.burst, large} {
			synctest.Wait()
			w.Cluster.PauseSession(reader.ID())
			for range 3 { // these fill the connection
				m.commit(m.put("/t", 0, false))
				synctest.Wait()
			}
			write()
			w.Cluster.ResumeSession(reader.ID())
			time.Sleep(2 * time.Second) // virtual
			if nodes, _ := cached(c, "/t"); !maps.Equal(nodes, m.nodes) {
				w.Error("the copy isn't current")
			}
		}
		c.Close()
		for _, x := range seen {
			if !maps.Equal(x.nodes, m.at(x.zxid)) {
				w.Errorf("the state at %d never existed", x.zxid)
			}
		}
	})
}

// TestCacheOfRestlessNode: a node changes faster than the link carries its events, so no event has its data. The copy moves on anyway.
func TestCacheOfRestlessNode(t *testing.T) {
	testenv.Long(t)
	clustertest.Run(t, 1, func(w *clustertest.World) {
		dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
			c, err := w.Cluster.Dialer()(ctx, network, addr)
			if err != nil {
				return nil, err
			}
			return narrow(0)(c), nil
		}
		m := &treeModel{World: w, rng: rand.New(rand.NewPCG(1, 1)), writer: w.Session(), nodes: contents{}}
		c := clustertest.Must(w.Cluster.Client(w.T, coord.WithDialer(dial)).Cache(w.Context(), "/t", nil))
		defer c.Close()
		for range 60 {
			m.burst()
			time.Sleep(100 * time.Millisecond) // virtual
		}
		nodes, at := cached(c, "/t")
		if half := m.history[len(m.history)/2].zxid; at < half || !maps.Equal(nodes, m.at(at)) {
			w.Errorf("the copy is at %d, want a state that existed at %d or later", at, half)
		}
	})
}

func wantCached(t *testing.T, c *coord.Cache, want string) {
	t.Helper()
	time.Sleep(15 * time.Second) // virtual
	var got []string
	nodes, _ := c.Subtree("/t")
	for _, n := range nodes {
		got = append(got, n.Path+"="+string(n.Data))
	}
	if strings.Join(got, " ") != want {
		t.Errorf("the copy has %q, want %q", got, want)
	}
}

// TestCacheInOutage: the copy stays and ages while the cluster is down, and then follows again.
func TestCacheInOutage(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		ctx := w.Context()
		clustertest.Must(w.Client.Create(ctx, "/t/a", []byte("1"), coord.Parents()))
		c := clustertest.Must(w.Client.Cache(ctx, "/t", nil))
		c.Get("/t/a").Data[0] = 'x'
		c.Children("/t")[0].Data[0] = 'x'
		w.Cluster.Kill(0)
		down := time.Now()
		wantCached(w.T, c, "/t= /t/a=1")
		if c.AsOf().After(down) || c.Err() != nil {
			w.Errorf("in the outage: %v, %v", c.AsOf(), c.Err())
		}
		w.Cluster.Restart(0)
		clustertest.Must(w.Client.Set(ctx, "/t/a", []byte("2")))
		wantCached(w.T, c, "/t= /t/a=2")
		w.Client.Close()
		if !c.AsOf().After(down) || !errors.Is(c.Err(), coord.ErrClosed) {
			w.Errorf("in the end: %v, %v", c.AsOf(), c.Err())
		}
	})
}

// TestCacheInRecipe: the ACL of a recipe hides and reveals the nodes below it without an event for them.
func TestCacheInRecipe(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		const path = "/config/shop/limit"
		ctx, ann := w.Context(), w.Cluster.Client(w, coord.WithBasicAuth("ann", "pw"))
		clustertest.Must(ann.Create(ctx, path, nil, coord.Parents()))
		c := clustertest.Must(w.Client.Cache(ctx, path, nil))
		defer c.Close()
		for _, acl := range [][]op.ACL{ownACL, op.OpenACL} {
			clustertest.Must(ann.Conn().Do(ctx, &op.SetACL{Path: op.Parent(path), ACL: acl, Version: op.AnyVersion}))
			time.Sleep(15 * time.Second) // virtual
			open, age := slices.Equal(acl, op.OpenACL), time.Since(c.AsOf())
			if errors.Is(c.Err(), coord.ErrDenied) == open || (age < 11*time.Second) != open {
				w.Errorf("with %v, the error is %v, and the age %s", acl, c.Err(), age)
			}
		}
	})
}

func TestCacheOfReplacedCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, replace := clustertest.Replaceable(t)
		for _, path := range []string{"/t", "/t/a", "/t/old"} {
			clustertest.Must(client.Create(t.Context(), path, []byte("1")))
		}
		c := clustertest.Must(client.Cache(t.Context(), "/t", nil))
		defer c.Close()
		replace()
		wantCached(t, c, "")
		clustertest.Must(client.Create(t.Context(), "/t/a", []byte("2"), coord.Parents()))
		wantCached(t, c, "/t= /t/a=2")
	})
}

// TestPausedWatchEnds: a watch whose buffer is full also ends when its cluster is replaced.
func TestPausedWatchEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, replace := clustertest.Replaceable(t)
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		var last error
		for event, err := range client.Watch(ctx, "/a", coord.WithInitial()) {
			last = err
			if event.Type != coord.Bookmark {
				continue
			}
			for range 2 {
				clustertest.Must(client.Create(ctx, "/a", make([]byte, 600<<10), coord.OrSet()))
				synctest.Wait()
			}
			replace()
			client.Sync(ctx) // it may fail, because it is the first to find the new cluster
			for range 5 {
				clustertest.Must(client.Create(ctx, "/a", nil, coord.OrSet()))
			}
		}
		if !errors.Is(last, coord.ErrClusterChanged) {
			t.Errorf("the watch has ended with %v", last)
		}
	})
}
