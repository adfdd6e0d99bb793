package e2e

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/lock"
	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/internal/zk/zkclient"
	"github.com/coord-kv/coord/op"
)

// The watches of each client. All clients watch the same nodes.
const (
	zkWatches = 200
	goWatches = 40
)

func watchedPaths(n int) (paths []string) {
	for i := range n {
		paths = append(paths, fmt.Sprintf("/apps/com.example.Service%03d/settings", i))
	}
	return paths
}

// writeNodes creates the nodes in the first step, and sets them in the others. So a node that each step sets has the step as its version.
func (f *fleet) writeNodes(step int, paths []string) op.Zxid {
	var ops []map[string]any
	for _, path := range paths {
		o := map[string]any{"op": "set", "path": path, "data": strconv.Itoa(step)}
		if step == connectStep {
			o["op"], o["parents"] = "create", true
		}
		ops = append(ops, o)
	}
	var result struct {
		Zxid uint64 `json:",string"`
	}
	body := orPanic(json.Marshal(map[string]any{"ops": ops}))
	f.write(fleetRequest{method: "POST", target: "/v1/txn", body: string(body), header: keyHeader(fmt.Sprint("step-", step))}, &result)
	return op.Zxid(result.Zxid)
}

// prepareZooKeeperFleet: each step sets the first node, which the clients read and watch again. The last step sets all nodes, and so
// shows that no watch was lost.
func prepareZooKeeperFleet(f *fleet) fleetLoad {
	paths := watchedPaths(zkWatches)
	created := f.writeNodes(connectStep, paths)
	config := fleetTLS(f.members.certs + "/ops")
	return fleetLoad{
		client: func(c *fleetClient) {
			w := &zkWatcher{fleetClient: c, paths: paths, session: zkclient.Session{Timeout: f.timeout, LastZxid: created}}
			w.run(config)
		},
		change: func(step int) {
			if step == lastStep {
				f.writeNodes(step, paths)
			} else {
				f.writeNodes(step, paths[:1])
			}
		},
	}
}

// zkWatcher does what ZooKeeper's Java client does: it pings, resumes its session, and sets its watches again.
type zkWatcher struct {
	*fleetClient
	paths   []string
	session zkclient.Session
	fired   [zkWatches]bool // and not set again
	others  int             // watches that have fired, besides the first
	version int             // of the first node
}

var errClientFailed = errors.New("the client has counted a fault")

func (w *zkWatcher) run(config *tls.Config) {
	for w.ctx.Err() == nil {
		switch w.serve(config) {
		case zkclient.ErrExpired:
			w.faults.add(lostSession, "a ZooKeeper session has expired", 1)
			return
		case errClientFailed:
			return
		}
		w.moveOn()
	}
}

var zkPing = jute.EndFrame(jute.AppendInt(jute.AppendInt(jute.BeginFrame(nil), jute.XidPing), jute.OpPing), 0)

// serve uses one connection until it fails.
func (w *zkWatcher) serve(config *tls.Config) error {
	raw, err := w.dialTLS(w.members.cluster.members[w.member].zkTLS(), config)
	if err != nil {
		return err
	}
	raw.SetDeadline(time.Now().Add(w.timeout / 3))
	conn, err := zkclient.Connect(raw, w.session)
	if err != nil {
		return err
	}
	defer conn.Close()
	w.session = conn.Session
	conn.SetDeadline(time.Time{})
	ctx, cancel := context.WithCancel(w.ctx)
	defer cancel()
	go func() {
		for pace := time.Tick(w.timeout / 3); ; {
			select {
			case <-ctx.Done():
				return
			case <-pace:
				conn.Write(zkPing) // if that fails, Receive does too
			}
		}
	}()

	var set []string
	for i, path := range w.paths {
		if !w.fired[i] {
			set = append(set, path)
		}
	}
	body := jute.AppendStrings(jute.AppendLong(nil, w.session.LastZxid), set)
	conn.Send(jute.OpSetWatches, jute.AppendStrings(jute.AppendStrings(body, nil), nil))
	if w.fired[0] {
		conn.Send(jute.OpGetData, zkRead(w.paths[0], true))
	}
	for err = conn.Flush(); err == nil; {
		err = w.receive(conn)
	}
	return err
}

func (w *zkWatcher) receive(conn *zkclient.Conn) error {
	conn.SetReadDeadline(time.Now().Add(w.timeout * 2 / 3))
	reply, err := conn.Receive()
	switch {
	case err != nil:
		return err
	case reply.Code == jute.SessionExpired:
		return zkclient.ErrExpired
	case reply.Code != jute.OK:
		return fmt.Errorf("code %d", reply.Code)
	case reply.Xid == jute.XidPing:
		return nil
	case reply.Xid == jute.XidNotification:
		err = w.notified(conn, reply.Body)
	case reply.Xid == jute.XidSetWatches:
		w.session.LastZxid = max(w.session.LastZxid, reply.Zxid)
	default:
		w.session.LastZxid = max(w.session.LastZxid, reply.Zxid)
		reply.Body.Buffer()
		w.version = int(reply.Body.Stat().Version)
		w.fired[0] = false
	}
	if w.version < lastStep || w.others == zkWatches-1 {
		w.reach(w.version)
	}
	return err
}

func (w *zkWatcher) notified(conn *zkclient.Conn, body *jute.Reader) error {
	kind := jute.EventType(body.Int())
	body.Int() // the state of the connection
	path := body.String()
	i, found := slices.BinarySearch(w.paths, path)
	if !found || w.fired[i] || kind != jute.NodeDataChanged {
		w.faults.add(badResponse, "a notification without a watch or a change: "+zkEvent(kind, path), 1)
		return errClientFailed
	}
	w.fired[i] = true
	if i > 0 {
		w.others++
		return nil
	}
	conn.Send(jute.OpGetData, zkRead(path, true))
	return conn.Flush()
}

// prepareGoFleet: each client has a session with a lock and its watches. Each step sets all nodes.
func prepareGoFleet(f *fleet) fleetLoad {
	client := orPanic(coord.New(f.newWriter().goOptions()...))
	defer client.Close()
	if _, err := client.Get(f.ctx, "/"); err != nil && strings.Contains(err.Error(), "too old for this client") {
		f.t.Skipf("the Go client of this checkout doesn't work with these members: %v", err)
	}
	paths := watchedPaths(goWatches)
	f.writeNodes(connectStep, paths)
	return fleetLoad{
		client: func(c *fleetClient) { c.watchWithGo(paths) },
		change: func(step int) { f.writeNodes(step, paths) },
	}
}

func (c *fleetClient) goOptions() []coord.Option {
	m := c.members
	endpoints := httpAddresses(m.cluster)
	if c.proxy != nil {
		endpoints = []string{"https://" + c.proxy.addr + proxyPrefix}
	}

	return []coord.Option{
		coord.WithEndpoints(endpoints...), coord.WithTLS(m.https), coord.WithToken(m.tokens[c.account]), coord.WithDialer(c.dialTCP),
	}
}

func (c *fleetClient) watchWithGo(paths []string) {
	client := orPanic(coord.New(c.goOptions()...))
	defer client.Close()
	session, held, err := c.lockWithGo(client)
	if err != nil {
		c.faults.add(faultOfError(err), "a Go client got no lock: "+err.Error(), 1)
		return
	}
	ctx, cancel := context.WithCancel(c.ctx)
	var watches sync.WaitGroup
	var seen [lastStep + 1]atomic.Int32
	for _, path := range paths {
		watches.Go(func() {
			defer cancel()
			next := int32(connectStep)
			for event, err := range session.Watch(ctx, path, coord.WithInitial()) {
				switch {
				case ctx.Err() != nil, session.Context().Err() != nil:
					return
				case err != nil:
					c.faults.add(faultOfError(err), "a watch has ended: "+err.Error(), 1)
					return
				case event.Type == coord.Bookmark: // ends the initial state
					continue
				case event.Version != next:
					c.faults.add(lostEvent, fmt.Sprintf("a watch got version %d, want %d", event.Version, next), 1)
					return
				case seen[next].Add(1) == goWatches:
					c.reach(int(next))
				}
				next++
			}
		})
	}
	select {
	case <-ctx.Done():
	case <-held.Context().Done():
	}
	if held.Context().Err() != nil {
		c.faults.add(lostLock, context.Cause(held.Context()).Error(), 1)
	}
	if session.Context().Err() != nil {
		c.faults.add(lostSession, context.Cause(session.Context()).Error(), 1)
	}
	cancel()
	watches.Wait()
}

func (c *fleetClient) lockWithGo(client *coord.Client) (*coord.Session, *lock.Held, error) {
	c.dialing <- struct{}{}
	defer func() { <-c.dialing }()
	session, err := client.Session(c.ctx, coord.TTL(c.ttl))
	if err != nil {
		return nil, nil, err
	}
	held, err := lock.New(session, fmt.Sprint("shard-", c.number)).Lock(c.ctx)
	return session, held, err
}

func faultOfError(err error) faultKind {
	if e, ok := errors.AsType[*coord.Error](err); ok {
		return faultOf(e.Code.String())
	}
	return badResponse
}
