package e2e

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/internal/zk/zkclient"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
)

func startZooKeeperPorts(t *testing.T) *cluster {
	env := append(slices.Clone(steady), "COORD_REQUEST_TIMEOUT="+slowest.String())
	return (&cluster{t: t, env: env, prepare: withZooKeeperPort(t)}).startMembers(t, 3)
}

// others returns all members but p.
func (c *cluster) others(p *process) []*process {
	return slices.DeleteFunc(slices.Clone(c.members), func(q *process) bool { return q == p })
}

// TestZooKeeperLeaderKilled kills the leader under pipelined writes and reads. No client of the other members loses its connection, a
// write or a notification, and all of them keep their order.
func TestZooKeeperLeaderKilled(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := startZooKeeperPorts(t)
	for round := 0; round < 3 && !t.Failed(); round++ {
		leader := c.leader()
		var writers []*pipeliner
		var watchers []*zkclient.Conn
		for i, p := range slices.Repeat(c.others(leader), 2) {
			w := &pipeliner{conn: p.connectZK(t, withoutPings), path: fmt.Sprintf("/w%d-%d", round, i), watches: i < 2}
			callZK(t, w.conn, jute.OpCreate, zkCreate(w.path, jute.Ephemeral))
			writers = append(writers, w)
			if w.watches {
				callZK(t, w.conn, jute.OpAddWatch, jute.AppendInt(zkPath(w.path), 0))
			}
		}
		for _, p := range c.others(leader) {
			watchers = append(watchers, p.connectZK(t, withoutPings))
			callZK(t, watchers[len(watchers)-1], jute.OpAddWatch, jute.AppendInt(zkPath("/"), 1))
		}
		writeDuring(t, writers, leader.kill)
		for _, watcher := range watchers {
			checkNotifications(t, watcher, writers)
			watcher.Close()
		}
		c.start(leader)
		c.waitReady(leader)
	}
}

// pipeliner changes one node again and again. Each write names the version that the one before leaves, and a read follows it.
type pipeliner struct {
	conn    *zkclient.Conn
	path    string
	watches bool // its own node
	done    atomic.Int64
	zxids   []op.Zxid // of its writes
}

// writeDuring lets the writers work before, during and after a fault.
func writeDuring(t *testing.T, writers []*pipeliner, fault func()) {
	var stop atomic.Bool
	var running sync.WaitGroup
	defer running.Wait()
	defer stop.Store(true)
	for _, w := range writers {
		running.Go(func() {
			if err := w.run(&stop); err != nil {
				t.Errorf("write %d of %s: %v", len(w.zxids), w.path, err)
			}
		})
	}
	progress := func() {
		for _, w := range writers {
			enough := w.done.Load() + 2*inFlight
			pollUntil(t, "more writes", func() bool { return w.done.Load() >= enough })
		}
	}
	progress()
	fault()
	progress()
}

const inFlight = 200

// run doesn't wait for responses, so that new writes can overtake those that are lost with a leader.
func (w *pipeliner) run(stop *atomic.Bool) error {
	xids := make(chan int32, inFlight)
	go func() {
		defer close(xids)
		for version, turn := 0, time.Tick(time.Millisecond); !stop.Load(); version++ {
			<-turn
			xid := w.conn.Send(jute.OpSetData, zkSet(w.path, version))
			w.conn.Send(jute.OpExists, zkRead(w.path, w.watches))
			w.conn.Flush() // an error shows when receiving
			xids <- xid
		}
	}()
	for xid := range xids {
		reply, err := w.conn.Receive()
		notified := reply
		if w.watches && err == nil {
			reply, err = w.conn.Receive()
		}
		switch {
		case err != nil:
			return err
		case reply.Xid != xid || reply.Code != jute.OK:
			return fmt.Errorf("xid %d with code %d, want xid %d", reply.Xid, reply.Code, xid)
		case notified.Zxid != reply.Zxid:
			return fmt.Errorf("the notification before the response with zxid %d has zxid %d", reply.Zxid, notified.Zxid)
		}
		w.zxids = append(w.zxids, reply.Zxid)
		read, err := w.conn.Receive()
		if err != nil {
			return err
		}
		if stat := read.Body.Stat(); read.Xid != xid+1 || stat.Mzxid != reply.Zxid {
			return fmt.Errorf("xid %d behind the write with zxid %d shows zxid %d", read.Xid, reply.Zxid, stat.Mzxid)
		}
		w.done.Add(1)
	}
	return nil
}

// checkNotifications checks that a watcher has got one notification for each write, in the order of their zxids.
func checkNotifications(t *testing.T, watcher *zkclient.Conn, writers []*pipeliner) {
	_, notifications, err := watcher.Call(jute.OpSync, zkPath("/"))
	var got, want []op.Zxid
	for _, n := range notifications {
		got = append(got, n.Zxid)
	}
	for _, w := range writers {
		want = append(want, w.zxids...)
	}
	slices.Sort(want)
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("%d notifications don't match %d writes; error: %v", len(got), len(want), err)
	}
}

// TestZooKeeperSessionMoves: when its member dies, a session resumes on another one with its nodes. setWatches reports what has
// changed meanwhile, and sets the other watches again.
func TestZooKeeperSessionMoves(t *testing.T) {
	t.Parallel()
	c := startZooKeeperPorts(t)
	first := c.leader()
	rest := c.others(first)
	client, other := first.connectZK(t, withoutPings), rest[0].connectZK(t, withoutPings)
	session := client.Session
	for _, path := range []string{"/changed", "/deleted", "/same", "/parent"} {
		callZK(t, client, jute.OpCreate, zkCreate(path, jute.Persistent))
	}
	reply, _ := callZK(t, client, jute.OpCreate, zkCreate("/mine", jute.Ephemeral))
	session.LastZxid = reply.Zxid

	first.kill()
	callZK(t, other, jute.OpSetData, zkSet("/changed", -1))
	callZK(t, other, jute.OpDelete, jute.AppendInt(zkPath("/deleted"), -1))
	callZK(t, other, jute.OpCreate, zkCreate("/parent/child", jute.Persistent))
	callZK(t, other, jute.OpCreate, zkCreate("/new", jute.Persistent))

	client = rest[1].connectZK(t, session)
	body := jute.AppendLong(nil, session.LastZxid)
	for _, paths := range [][]string{{"/changed", "/deleted", "/same"}, {"/new", "/later"}, {"/parent"}, nil, {"/parent"}} {
		body = jute.AppendStrings(body, paths)
	}
	expect := func(o jute.Opcode, body []byte, want ...string) {
		t.Helper()
		if _, events := callZK(t, client, o, body); !slices.Equal(events, want) {
			t.Errorf("before the response to %s: %q, want %q", o, events, want)
		}
	}
	expect(jute.OpSetWatches2, body, zkEvent(jute.NodeDataChanged, "/changed"), zkEvent(jute.NodeDeleted, "/deleted"),
		zkEvent(jute.NodeCreated, "/new"), zkEvent(jute.NodeChildrenChanged, "/parent"))
	for _, path := range []string{"/changed", "/same", "/parent/child"} {
		callZK(t, other, jute.OpSetData, zkSet(path, -1))
	}
	callZK(t, other, jute.OpCreate, zkCreate("/later", jute.Persistent))
	expect(jute.OpSync, zkPath("/"),
		zkEvent(jute.NodeDataChanged, "/same"), zkEvent(jute.NodeDataChanged, "/parent/child"), zkEvent(jute.NodeCreated, "/later"))
	if reply, _ := callZK(t, client, jute.OpExists, zkRead("/mine", false)); reply.Body.Stat().EphemeralOwner != session.ID {
		t.Error("the ephemeral node has another owner")
	}

	rest[0].connectZK(t, session)
	if reply, _, err := client.Call(jute.OpSetData, zkSet("/mine", -1)); err == nil {
		t.Errorf("the connection that the session has left answers a write with code %d", reply.Code)
	}
}

// TestZooKeeperPortOnOldData: the port serves data from before it existed.
func TestZooKeeperPortOnOldData(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := &cluster{t: t, env: steady, prepare: withZooKeeperPort(t)}
	p := c.add(t)
	p.dir = unpack(t, releases[1].directory())
	t.Cleanup(c.stop)
	c.start(p)
	c.waitReady(p)
	client := p.connectZK(t, withoutPings)
	if reply, _ := callZK(t, client, jute.OpGetData, zkRead("/before/a/b", false)); reply.Body.String() != "changed" {
		t.Error("a node of the old release has other data")
	}
	callZK(t, client, jute.OpCreate, zkCreate("/before/a/c", jute.Ephemeral))
}

// TestZooKeeperIdleSessions: idle connections have no goroutine, but get their notifications, and end with the member.
func TestZooKeeperIdleSessions(t *testing.T) {
	t.Parallel()
	testenv.NeedLinux(t, "epoll")
	p := (&cluster{t: t, env: steady, prepare: withZooKeeperPort(t)}).startMembers(t, 1).members[0]
	admin := http.Client{Transport: &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) {
		return net.Dial("unix", filepath.Join(p.dir, "admin.sock"))
	}}}
	readers := func() bool {
		resp := orPanic(admin.Get("http://localhost/debug/pprof/goroutine?debug=1"))
		defer resp.Body.Close()
		return bytes.Contains(orPanic(io.ReadAll(resp.Body)), []byte("zk.(*conn).readAll"))
	}
	idle, writer := p.connectZK(t, withoutPings), p.connectZK(t, withoutPings)
	callZK(t, idle, jute.OpGetChildren, zkRead("/", true))
	if !readers() {
		t.Error("a busy connection has no reader")
	}
	callZK(t, idle, jute.OpPing, nil)
	pollUntil(t, "the end of the readers", func() bool { return !readers() })
	callZK(t, writer, jute.OpCreate, zkCreate("/a", jute.Persistent))
	if n, err := idle.Receive(); err != nil || n.Xid != jute.XidNotification {
		t.Errorf("xid %d and error %v instead of a notification", n.Xid, err)
	}
	if code := p.terminate(); code != 0 {
		t.Errorf("exit code %d", code)
	}
}
