package workload

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/coord-kv/coord/internal/base/iolock"
	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/internal/schema/locknode"
	"github.com/coord-kv/coord/internal/zk/zkclient"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/check"
)

// zooKeeperClient behaves like ZooKeeper's clients: its calls share a connection and are never repeated, and it resumes its session
// and its watch at another member. Its calls keep the session alive.
type zooKeeperClient struct {
	r        *Round
	dial     Dialer
	lastZxid atomic.Uint64
	notified atomic.Int64  // number of notifications so far
	wake     chan struct{} // signals one

	mu        iolock.Mutex
	session   zkclient.Session
	expired   bool
	link      *link  // may be nil or broken
	watching  string // path of a watch that is set as long as notified is watchedAt
	watchedAt int64
}

// link is a connection, with the calls that wait for their responses.
type link struct {
	*zkclient.Conn
	waiting chan pending
	broken  chan struct{}
}

type pending struct {
	xid   int32
	reply chan reply // nil if nobody waits for it
}

type reply struct {
	zkclient.Reply
	notified int64 // number of notifications before it
}

func newZooKeeperClient(r *Round) *zooKeeperClient {
	return &zooKeeperClient{r: r, dial: r.NewDialer(), wake: make(chan struct{}, 1)}
}

// connectLocked tries one machine, unless there is a connection.
func (c *zooKeeperClient) connectLocked() bool {
	if c.link != nil {
		select {
		case <-c.link.broken:
		default:
			return true
		}
	}
	if c.expired || c.r.ctx.Err() != nil {
		return false
	}
	ctx, cancel := context.WithTimeout(context.Background(), CallTime/2)
	defer cancel()
	conn, err := c.dial(ctx, "tcp", c.r.Machines[c.r.Rand.IntN(len(c.r.Machines))].IP+ZooKeeperPort)
	if err != nil {
		return false
	}
	conn.SetDeadline(time.Now().Add(CallTime))
	c.session.LastZxid = op.Zxid(c.lastZxid.Load())
	zk, err := zkclient.Connect(conn, c.session)
	c.expired = errors.Is(err, zkclient.ErrExpired)
	if err != nil {
		return false
	}
	conn.SetDeadline(time.Time{})
	c.session, c.link = zk.Session, &link{zk, make(chan pending, 1024), make(chan struct{})}
	if c.watching != "" && c.notified.Load() == c.watchedAt {
		b := jute.AppendStrings(jute.AppendLong(nil, c.session.LastZxid), []string{c.watching})
		c.link.send(jute.OpSetWatches, jute.AppendStrings(jute.AppendStrings(b, nil), nil), nil)
	}
	go c.receive(c.link)
	return true
}

func (l *link) send(o jute.Opcode, body []byte, to chan reply) {
	l.waiting <- pending{l.Send(o, body), to}
}

func (c *zooKeeperClient) receive(l *link) {
	defer close(l.broken)
	defer l.Close()
	for {
		got, err := l.Receive()
		if err != nil {
			return
		}
		if got.Xid == jute.XidNotification {
			c.notified.Add(1)
			select {
			case c.wake <- struct{}{}:
			default:
			}
			continue
		}
		var p pending
		if len(l.waiting) > 0 {
			p = <-l.waiting
		}
		if p.xid != got.Xid {
			c.r.Violate("a ZooKeeper client has got the response to xid %d instead of %d", got.Xid, p.xid)
			return
		}
		if e, known := zooKeeperErrors[got.Code]; known {
			c.r.expect(ZooKeeper, &e)
		} else if got.Code != jute.OK {
			c.r.Violate("a client of ZooKeeper has got the unexpected error %d", got.Code)
		}
		if got.Xid > 0 && int64(got.Zxid) > int64(c.lastZxid.Load()) {
			c.lastZxid.Store(uint64(got.Zxid))
		}
		if p.reply != nil {
			p.reply <- reply{got, c.notified.Load()}
		} else if got.Code != jute.OK { // the following replies would depend on it
			return
		}
	}
}

// Request sends a request, after a sync if that is wanted. A ping may overtake other calls, so it must be the only one.
func (c *zooKeeperClient) request(sync bool, o jute.Opcode, body []byte) (reply, bool) {
	c.mu.Lock()
	if !c.connectLocked() {
		defer c.mu.Unlock()
		return reply{Code: jute.SessionExpired}, c.expired
	}
	l, to := c.link, make(chan reply, 1)
	if sync {
		l.send(jute.OpSync, jute.AppendString(nil, op.Root), nil)
	}
	l.send(o, body, to)
	l.Flush() // after an error, the connection breaks
	c.mu.Unlock()
	defer time.AfterFunc(CallTime, func() { l.Close() }).Stop()
	select {
	case got := <-to:
		return got, true
	case <-l.broken:
		return reply{}, false
	}
}

var zooKeeperErrors = map[jute.Code]op.Error{
	jute.NoNode:         {Code: op.NoNode, Outcome: op.Decided},
	jute.NodeExists:     {Code: op.NodeExists, Outcome: op.Decided},
	jute.BadVersion:     {Code: op.BadVersion, Outcome: op.Decided},
	jute.BadArguments:   {Code: op.NoSpace, Outcome: op.Refused},
	jute.SessionExpired: {Code: op.SessionExpired, Outcome: op.Unknown},
}

func (c *zooKeeperClient) do(o op.Op, ro *op.ReadOptions) (*op.Result, op.ReadInfo) {
	var code jute.Opcode
	var body []byte
	switch x := o.(type) {
	case *op.Get:
		code, body = jute.OpGetData, readOf(x.Path, false)
	case *op.Children:
		code, body = jute.OpGetChildren2, readOf(x.Path, false)
	case *op.Set:
		code, body = jute.OpSetData, jute.AppendInt(jute.AppendBuffer(jute.AppendString(nil, x.Path), x.Data), x.If.Version)
	case *op.Delete:
		code, body = jute.OpDelete, jute.AppendInt(jute.AppendString(nil, x.Path), x.If.Version)
	case *op.Create:
		mode := jute.CreateMode(x.Kind) // persistent or ephemeral
		if x.Sequence {
			mode += jute.PersistentSequential
		}
		x.ACL = op.OpenACL // as it is in the log
		code, body = jute.OpCreate2, jute.AppendInt(jute.AppendACL(jute.AppendBuffer(jute.AppendString(nil, x.Path), x.Data), x.ACL), mode)
	}
	got, ok := c.request(ro != nil && ro.Level == op.Linearizable, code, body)
	if e, known := zooKeeperErrors[got.Code]; known && ok {
		return &op.Result{Zxid: got.Zxid, Err: &e}, op.ReadInfo{}
	} else if !ok || got.Code != jute.OK {
		return nil, op.ReadInfo{}
	}
	res := &op.Result{Zxid: got.Zxid}
	switch code {
	case jute.OpDelete:
		res.Count = 1
		return res, op.ReadInfo{}
	case jute.OpGetData:
		res.Data = slices.Clone(got.Body.Buffer())
	case jute.OpCreate2:
		res.Path = got.Body.String()
	case jute.OpGetChildren2:
		for _, name := range slices.Sorted(slices.Values(got.Body.Strings())) {
			res.Nodes = append(res.Nodes, op.Node{Path: op.Join(o.(*op.Children).Path, name)})
		}
	}
	res.Stat = new(got.Body.Stat())
	if res.Stat.EphemeralOwner != 0 {
		res.Stat.Kind = op.Ephemeral
	}
	return res, unknownAge(got.Zxid, ro)
}

func readOf(path string, watch bool) []byte {
	return jute.AppendBool(jute.AppendString(nil, path), watch)
}

func (c *zooKeeperClient) open(ttl time.Duration) op.SessionID {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.session.Timeout = ttl
	c.connectLocked()
	return c.session.ID
}

// keepAlive relies on two thirds of the timeout: after that time without a response, ZooKeeper's clients give up their connection.
func (c *zooKeeperClient) keepAlive() time.Time {
	for range 2 {
		sent := time.Now()
		if got, ok := c.request(false, jute.OpPing, nil); ok && got.Code == jute.OK {
			return sent.Add(c.session.Timeout*2/3 - drift)
		}
	}
	return time.Time{}
}

// lock is ZooKeeper's recipe, with the names of Curator's read-write lock, which coord's locks have too.
func (c *zooKeeperClient) lock() (token, at op.Zxid, unlock func() bool) {
	call := func(o op.Op, ro *op.ReadOptions) *op.Result {
		if res, _ := c.do(o, ro); res != nil && res.Err == nil {
			return res
		}
		return nil
	}
	prefix := fmt.Sprintf("%s/_c_%016x-__WRIT__", lockDir, c.r.Rand.Uint64())
	own := call(&op.Create{Path: prefix, Data: []byte("zookeeper"), Kind: op.Ephemeral, Sequence: true}, nil)
	for own != nil && c.r.ctx.Err() == nil {
		list := call(&op.Children{Path: lockDir}, &op.ReadOptions{Level: op.Sequential})
		if list == nil {
			break
		}
		number := func(n op.Node) string { return n.Path[len(n.Path)-locknode.Digits:] }
		slices.SortFunc(list.Nodes, func(a, b op.Node) int { return strings.Compare(number(a), number(b)) })
		switch i := slices.IndexFunc(list.Nodes, func(n op.Node) bool { return n.Path == own.Path }); {
		case i < 0:
			return 0, 0, nil
		case i == 0:
			return own.Stat.Czxid, list.Zxid, func() bool { return call(&op.Delete{Path: own.Path, If: op.Always}, nil) != nil }
		default:
			if got, ok := c.request(false, jute.OpGetData, readOf(list.Nodes[i-1].Path, true)); ok && got.Code == jute.OK {
				select {
				case <-c.wake:
				case <-time.After(shortTTL / 4): // the next call keeps the session alive
				}
			}
		}
	}
	return 0, 0, nil
}

// watchOnce sets one watch after the other, and reads until it fires. Each response before the notification says that the register
// hasn't changed up to its zxid. The first response after it must have a newer version. If the other clients have moved on to
// other registers, it changes the register itself.
func (a *actor) watchOnce() {
	c := a.client.(*zooKeeperClient)
	get := func(path string, watch bool) (got reply, version int32, ok bool) {
		got, ok = c.request(false, jute.OpGetData, readOf(path, watch))
		a.expired = ok && got.Code == jute.SessionExpired
		if !ok || got.Code != jute.OK {
			a.r.Sleep(100 * time.Millisecond)
			return got, 0, false
		}
		got.Body.Buffer()
		return got, got.Body.Stat().Version, true
	}
	for a.goesOn() {
		path, start := a.hot(), a.r.Now()
		c.watching = ""
		set, version, ok := get(path, true)
		if !ok {
			continue
		}
		c.watching, c.watchedAt = path, set.notified
		w := &check.Watch{Watcher: -int(start.Order), Path: path, From: set.Zxid, Batches: []check.WatchBatch{{At: set.Zxid}}}
		a.r.note(func(h *check.History) { h.Watches = append(h.Watches, w) })
		for fired := false; !fired && a.goesOn(); a.rest(10 * time.Millisecond) {
			if a.r.Now().At > start.At+time.Second {
				a.call(&op.Set{Path: path, Data: a.unique(), If: op.Always}, nil)
			}
			got, now, ok := get(path, false)
			fired = ok && got.notified > set.notified
			switch {
			case fired && (now == version || got.notified > set.notified+1):
				a.r.Violate("a ZooKeeper client has watched %s at version %d, got %d notifications, and then read version %d",
					path, version, got.notified-set.notified, now)
			case fired:
				a.succeeded(start)
			case ok:
				w.Batches[0].At = got.Zxid
			}
		}
	}
}

func (c *zooKeeperClient) close(abandon bool) {
	if c.session.ID != 0 && !abandon {
		c.request(false, jute.OpCloseSession, nil)
	}
	if c.link != nil {
		c.link.Close()
	}
}
