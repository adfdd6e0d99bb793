package clients

import (
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/coord-kv/coord/test/zookeeper/servers"
)

var open = zk.WorldACL(zk.PermAll)

type silent struct{}

func (silent) Printf(string, ...any) {}

// connect returns a client of go-zookeeper that has a session. dial may be nil.
func connect(t *testing.T, addr string, dial zk.Dialer) *zk.Conn {
	if dial == nil {
		dial = net.DialTimeout
	}
	c, _, err := zk.Connect([]string{addr}, 40*time.Second, zk.WithLogger(silent{}), zk.WithDialer(dial))
	must(t, err)
	t.Cleanup(c.Close)
	servers.Until(t, "the client has a session", func() bool { return c.State() == zk.StateHasSession })
	return c
}

func receive[T any](t *testing.T, from <-chan T) (v T) {
	t.Helper()
	select {
	case v = <-from:
	case <-time.After(servers.Slowest):
		t.Fatal("waited in vain")
	}
	return v
}

func equal[T comparable](t *testing.T, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("got %v, want %v", got, want)
	}
}

func create(t *testing.T, c *zk.Conn, path string, flags int32) string {
	t.Helper()
	path, err := c.Create(path, []byte("0"), flags, open)
	must(t, err)
	return path
}

// goChecks get a client, the address of its server, and a node to work below.
var goChecks = map[string]func(t *testing.T, c *zk.Conn, addr, dir string){
	"nodes": func(t *testing.T, c *zk.Conn, _, dir string) {
		equal(t, create(t, c, dir+"/n-", zk.FlagSequence), dir+"/n-0000000000")
		_, err := c.Set(dir, []byte("1"), 0)
		must(t, err)
		_, err = c.Set(dir, nil, 0)
		equal(t, err, zk.ErrBadVersion)
		equal(t, c.Delete(dir, -1), zk.ErrNotEmpty)
		_, err = c.Sync(dir)
		must(t, err)
		data, stat, err := c.Get(dir)
		if err != nil || string(data) != "1" || stat.Version != 1 || stat.NumChildren != 1 {
			t.Fatalf("%q, %+v, %v", data, stat, err)
		}
	},
	"container and TTL": func(t *testing.T, c *zk.Conn, _, dir string) {
		_, err := c.CreateContainer(dir+"/container", nil, zk.FlagContainer, open)
		must(t, err)
		_, err = c.CreateTTL(dir+"/container/ttl", nil, zk.FlagTTL, open, time.Hour)
		must(t, err)
		names, _, err := c.Children(dir + "/container")
		if !slices.Equal(names, []string{"ttl"}) {
			t.Fatal(names, err)
		}
	},
	"multi": func(t *testing.T, c *zk.Conn, _, dir string) {
		add := &zk.CreateRequest{Path: dir + "/a", Acl: open}
		results, err := c.Multi(add, &zk.CheckVersionRequest{Path: dir, Version: 7})
		if err != zk.ErrBadVersion || len(results) != 2 || results[0].Error != nil {
			t.Fatal(results, err)
		}
		results, err = c.Multi(add, &zk.SetDataRequest{Path: dir, Version: 0})
		if err != nil || results[0].String != add.Path || results[1].Stat.Version != 1 {
			t.Fatal(results, err)
		}
	},
	"ephemeral": func(t *testing.T, c *zk.Conn, addr, dir string) {
		owner := connect(t, addr, nil)
		path, err := owner.CreateProtectedEphemeralSequential(dir+"/e-", nil, open)
		must(t, err)
		_, stat, gone, err := c.ExistsW(path)
		must(t, err)
		equal(t, stat.EphemeralOwner, owner.SessionID())
		owner.Close()
		equal(t, receive(t, gone).Type, zk.EventNodeDeleted)
	},
	"digest": func(t *testing.T, c *zk.Conn, _, dir string) {
		_, err := c.SetACL(dir, zk.DigestACL(zk.PermAll, "ann", "secret"), 0)
		must(t, err)
		_, _, err = c.Get(dir)
		equal(t, err, zk.ErrNoAuth)
		must(t, c.AddAuth("digest", []byte("ann:secret")))
		_, _, err = c.Get(dir)
		must(t, err)
	},
	"watches after a lost connection": func(t *testing.T, c *zk.Conn, addr, dir string) {
		var socket atomic.Value
		var outage sync.Mutex
		watcher := connect(t, addr, func(network, addr string, limit time.Duration) (net.Conn, error) {
			outage.Lock()
			defer outage.Unlock()
			conn, err := net.DialTimeout(network, addr, limit)
			if err == nil {
				socket.Store(conn)
			}
			return conn, err
		})
		_, _, data, err1 := watcher.GetW(dir)
		_, _, children, err2 := watcher.ChildrenW(dir)
		_, _, later, err3 := watcher.ExistsW(dir + "/later")
		must(t, errors.Join(err1, err2, err3))
		outage.Lock()
		socket.Load().(net.Conn).Close()
		_, err1 = c.Set(dir, nil, -1)
		_, err2 = c.Create(dir+"/a", nil, 0, open)
		outage.Unlock()
		must(t, errors.Join(err1, err2))
		equal(t, receive(t, data).Type, zk.EventNodeDataChanged)
		equal(t, receive(t, children).Type, zk.EventNodeChildrenChanged)
		create(t, c, dir+"/later", 0)
		equal(t, receive(t, later).Type, zk.EventNodeCreated)
	},
	"lock": func(t *testing.T, c *zk.Conn, addr, dir string) {
		first := zk.NewLock(c, dir, open)
		second := zk.NewLock(connect(t, addr, nil), dir, open)
		acquired := make(chan error, 1)
		must(t, first.Lock())
		go func() { acquired <- second.Lock() }()
		servers.Until(t, "the second client waits", func() bool {
			names, _, _ := c.Children(dir)
			return len(names) == 2
		})
		equal(t, len(acquired), 0)
		must(t, first.Unlock())
		must(t, receive(t, acquired))
	},
	"words": func(t *testing.T, _ *zk.Conn, addr, _ string) {
		equal(t, zk.FLWRuok([]string{addr}, servers.Slowest)[0], true)
	},
}

func testGo(t *testing.T) {
	addr, passed := start(t, nil, nil).Connect(), 0
	for name, check := range goChecks {
		if t.Run(name, func(t *testing.T) {
			c := connect(t, addr, nil)
			check(t, c, addr, create(t, c, "/"+name, 0))
		}) {
			passed++
		}
	}
	t.Logf("%d of %d passed on %s", passed, len(goChecks), *on)
}
