package workload

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/check"
)

// All clients use the same nodes, whatever their protocol.
const (
	RegistersDir = "/registers"
	registers    = 128
	leasesDir    = "/leases"
	lockName     = "contended"
	lockDir      = "/locks/" + lockName
	guarded      = "/guarded" // is written only with a token of the lock
	queueName    = "jobs"
	queueDir     = "/queues/" + queueName
	large        = "/large"
	expiringDir  = "/expiring"
	account      = "/v1/accounts/clients"
)

const (
	shortTTL = 4 * time.Second // the least that a cluster grants
	longTTL  = 10 * time.Second
	// maxCalls is the number of calls after which the clients of a round slow down, to limit the memory on a fast machine.
	maxCalls = 1_000_000
)

func register(n int) string { return fmt.Sprintf("%s/%02d", RegistersDir, n%registers) }

// CreateNodes creates the nodes, with a call that the checkers see.
func (r *Round) CreateNodes() {
	a := r.newActor(Go, newGoClient(r))
	defer a.close(false)
	r.Await("the account is created", func() bool {
		r.Members()[0].Request("PUT", account, "")
		r.token = r.Members()[0].addToken(fmt.Sprint("token-", r.Now().Order))
		return r.token != ""
	})
	r.Await("the queue is created", func() bool {
		_, ok := r.Members()[0].Request("POST", "/v1/queues/"+queueName+"/items", "first")
		return ok
	})
	r.Await("the nodes are created", func() bool {
		paths, txn := []string{RegistersDir, leasesDir, "/locks", lockDir, guarded, large, expiringDir}, new(op.Txn)
		for n := range registers {
			paths = append(paths, register(n))
		}
		for _, path := range paths {
			txn.Then = append(txn.Then, &op.Create{Path: path, Data: a.unique()})
		}
		return a.call(txn, nil) != nil
	})
	r.takeLock()
}

// StartClients starts the clients of all protocols.
func (r *Round) StartClients() {
	for _, p := range []Protocol{HTTP, Go, WebSocket, ZooKeeper} {
		r.spawn(p, "takes the lock", shortTTL, (*actor).contend)
		r.spawn(p, "takes the lock", shortTTL, (*actor).contend)
		r.spawn(p, "uses the queue", shortTTL, (*actor).useQueue)
		for range 3 {
			r.spawn(p, "", shortTTL, (*actor).holdLease)
		}
		r.spawn(p, "writes a large value", longTTL, (*actor).writeLarge)
		if p == ZooKeeper {
			continue
		}
		r.spawn(p, "sees a TTL node expire", longTTL, (*actor).letExpire)
		for range 3 {
			r.spawn(p, "", endlessTTL, (*actor).giveUp)
		}
	}
	for range 3 {
		r.spawn(Go, "closes its session", longTTL, (*actor).interrupt)
	}
	r.spawn(HTTP, "uses a token until it is removed", 0, (*actor).useToken)
	r.spawn(WebSocket, "watches", 0, func(a *actor) { a.follow(RegistersDir) })
	r.spawn(HTTP, "watches", 0, func(a *actor) { a.follow(RegistersDir) })
	r.spawn(Go, "watches", 0, func(a *actor) { a.follow(op.Root) })
	r.spawn(ZooKeeper, "watches", longTTL, (*actor).watchOnce)
	r.StartWriters()
}

// StartWriters starts only the clients of the registers.
func (r *Round) StartWriters() {
	for _, c := range []struct {
		protocol Protocol
		ttl      time.Duration
		callers  int
	}{
		{HTTP, 0, 1}, {HTTP, 0, 1}, {HTTP, 0, 1}, {HTTP, 0, 1},
		{Go, 0, 64}, {Go, longTTL, 48}, {Go, longTTL, 48},
		{WebSocket, longTTL, 1}, {WebSocket, longTTL, 1}, {ZooKeeper, longTTL, 16}, {ZooKeeper, longTTL, 16},
	} {
		r.spawn(c.protocol, "writes", c.ttl, func(a *actor) { a.inParallel(c.callers, (*actor).useRegisters) }).writes = true
	}
}

// task is a client through all its sessions.
type task struct {
	protocol Protocol
	does     string       // "" if it needn't make progress
	writes   bool         // it must make progress during faults too
	progress atomic.Int64 // order of the start of its last success
}

// AwaitWriters waits until each client of the registers has made a write that it begins now or later. It leaves out the clients of
// some protocols.
func (r *Round) AwaitWriters(except ...Protocol) {
	r.awaitProgress(func(t *task) bool { return t.writes && !slices.Contains(except, t.protocol) })
}

// IdleWriter returns the protocol of a client of the registers that hasn't written since a moment, or "".
func (r *Round) IdleWriter(since check.Moment) Protocol {
	for _, t := range r.tasks {
		if t.writes && t.progress.Load() < since.Order {
			return t.protocol
		}
	}
	return ""
}

// Repeat adds a client that calls try again and again, with pauses up to a limit. After the last fault, try must succeed.
func (r *Round) Repeat(p Protocol, does string, pause time.Duration, try func() bool) {
	t := &task{protocol: p, does: does}
	r.tasks = append(r.tasks, t)
	r.clients.Go(func() {
		for ; r.ctx.Err() == nil; r.Sleep(pause) {
			if start := r.Now(); try() {
				t.progress.Store(start.Order)
			}
		}
	})
}

// spawn calls work with one new client after the other. With a ttl, each has a session.
func (r *Round) spawn(p Protocol, does string, ttl time.Duration, work func(*actor)) *task {
	t := &task{protocol: p, does: does}
	r.tasks = append(r.tasks, t)
	r.clients.Go(func() {
		for ; r.ctx.Err() == nil; r.Sleep(100*time.Millisecond + r.Pace.Think) {
			a := r.newActor(p, p.newClient(r))
			a.task = t
			if ttl > 0 {
				a.session = a.open(ttl)
			}
			if ttl == 0 || a.session != 0 {
				work(a)
			}
			a.close(a.abandons)
			if a.abandons {
				r.note(func(h *check.History) {
					h.Lives = append(h.Lives, check.Life{Session: a.session, Last: r.Now(), Timeout: ttl})
				})
			}
		}
	})
	return t
}

// awaitProgress waits until each of some tasks has succeeded in something that it begins now or later.
func (r *Round) awaitProgress(among func(*task) bool) {
	now := r.Now().Order
	for _, t := range r.tasks {
		if t.does != "" && among(t) {
			r.Await(fmt.Sprintf("a client of %s %s", t.protocol, t.does), func() bool { return t.progress.Load() > now })
		}
	}
}

// Sleep waits for a random time.
func (r *Round) Sleep(most time.Duration) {
	select {
	case <-time.After(r.UpTo(most)):
	case <-r.ctx.Done():
	}
}

// actor makes one call at a time, and records it. It is a client for the checkers.
type actor struct {
	client
	r        *Round
	task     *task
	protocol Protocol
	id       int
	session  op.SessionID
	seen     op.Zxid
	written  int
	expired  bool // the session has ended
	abandons bool // it leaves its session to expire
}

func (r *Round) newActor(p Protocol, c client) *actor {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.Protocols = append(r.Protocols, p)
	return &actor{client: c, r: r, protocol: p, id: len(r.Protocols) - 1}
}

// inParallel calls work for n actors that share a's connection.
func (a *actor) inParallel(n int, work func(*actor)) {
	var all sync.WaitGroup
	for range min(n, cmp.Or(a.r.Pace.Callers, n)) {
		b := a.r.newActor(a.protocol, a.client)
		b.task = a.task
		all.Go(func() { work(b) })
	}
	all.Wait()
}

func (a *actor) goesOn() bool { return !a.expired && a.r.ctx.Err() == nil }

// rest pauses between two steps, for a random time that the pace of the round can extend.
func (a *actor) rest(most time.Duration) {
	most += a.r.Pace.Think
	if most > 0 {
		a.r.Sleep(most)
	}
}

func (a *actor) succeeded(start check.Moment) { a.task.progress.Store(start.Order) }

// unique returns data that no other write has. It identifies the write in the log.
func (a *actor) unique() []byte {
	a.written++
	return fmt.Appendf(nil, "%d.%d", a.id, a.written)
}

// call makes a read, or a write if ro is nil. It returns nil unless it has got a decision.
func (a *actor) call(o op.Op, ro *op.ReadOptions) *op.Result {
	r := a.r
	if ro == nil {
		size := 0
		if set, ok := o.(*op.Set); ok {
			size = len(set.Data)
		}
		r.beforeWrite(size)
	}
	c := &check.Call{Client: a.id, Request: &op.Request{Op: o}, Read: ro, Start: r.Now()}
	res, info := a.do(o, ro)
	if res != nil && res.Err != nil {
		switch res.Err.Code {
		case op.NoNode, op.NodeExists, op.BadVersion, op.StaleToken:
			info = unknownAge(res.Zxid, ro)
		case op.SessionExpired, op.NoSession: // an earlier attempt may have had an effect
			a.expired, res = true, nil
		default:
			if res.Err.Outcome != op.Refused {
				res = nil
			}
		}
	}
	if res != nil {
		c.Result = res
		c.Info = info
		c.End = r.Now()
	}
	r.mu.Lock()
	if ro == nil || c.Decided() {
		r.History.Calls = append(r.History.Calls, c)
	}
	if c.Decided() {
		a.seen, r.newest = max(a.seen, res.Zxid), max(r.newest, res.Zxid)
		r.decided++
		if ro == nil {
			r.longestGap, r.lastWrite = max(r.longestGap, c.End.At-r.lastWrite), max(r.lastWrite, c.End.At)
		}
	}
	full := r.decided > maxCalls
	r.mu.Unlock()
	if full || !c.Decided() {
		r.Sleep(100 * time.Millisecond)
	}
	if !c.Decided() {
		return nil
	}
	return res
}

func (r *Round) beforeWrite(bytes int) {
	if r.BeforeWrite != nil {
		r.BeforeWrite(bytes)
	}
}

// unknownAge describes a read whose answer doesn't have the age of the state. A bounded one still promises its bound.
func unknownAge(z op.Zxid, ro *op.ReadOptions) op.ReadInfo {
	if ro != nil && ro.Level == op.Bounded {
		return op.ReadInfo{Zxid: z, Staleness: ro.Max}
	}
	return op.ReadInfo{Zxid: z, Staleness: -1}
}

// hot returns one of the registers that all clients use at the moment. They change, because the search for a linearization needs
// memory that grows with the square of the calls on one node.
func (a *actor) hot() string { return register(int(a.r.order.Load()>>13) + a.r.Rand.IntN(32)) }

// read reads a register at a random level that the protocol has.
func (a *actor) read(path string) *op.Result {
	ro := &op.ReadOptions{Level: op.Level(a.r.Rand.IntN(4))}
	if a.protocol == ZooKeeper {
		ro.Level = min(ro.Level, op.Sequential)
	}
	switch ro.Level {
	case op.Sequential:
		ro.MinZxid = a.seen
	case op.Bounded:
		ro.Max = 100 * time.Millisecond
	}
	return a.call(&op.Get{Path: path}, ro)
}

// useRegisters reads registers, and sets some of them, mostly if they still have the version that it has read.
func (a *actor) useRegisters() {
	for a.goesOn() {
		path := a.hot()
		res := a.read(path)
		if res == nil || res.Err != nil || a.r.Rand.IntN(6) > 0 {
			continue
		}
		a.rest(0)
		set, start := &op.Set{Path: path, Data: a.unique(), If: op.Cond{Version: res.Stat.Version}}, a.r.Now()
		if a.r.Rand.IntN(4) == 0 {
			set.If = op.Always
		}
		if a.call(set, nil) != nil {
			a.succeeded(start)
		}
	}
}

// writeLarge writes and reads values of 2 to 512 KiB. All such clients together write about 200 KB a second.
func (a *actor) writeLarge() {
	for ; a.goesOn() && a.renew(); a.r.Sleep(4 * time.Second) {
		data, start := append(a.unique(), bytes.Repeat([]byte{'x'}, 2<<10<<a.r.Rand.IntN(9))...), a.r.Now()
		if a.call(&op.Set{Path: large, Data: data, If: op.Always}, nil) != nil && a.read(large) != nil {
			a.succeeded(start)
		}
	}
}

// letExpire creates a TTL node, and reads it until it is gone.
func (a *actor) letExpire() {
	const ttl = time.Second
	data, start := a.unique(), a.r.Now()
	path := op.Join(expiringDir, string(data))
	res := a.call(&op.Create{Path: path, Data: data, Kind: op.TTL, TTL: ttl}, nil)
	for res != nil && a.goesOn() && a.renew() {
		a.r.Sleep(ttl / 4)
		if got, _ := a.do(&op.Get{Path: path}, new(op.ReadOptions)); got != nil && got.Err != nil && got.Err.Code == op.NoNode {
			if lived := a.r.Now().At - start.At; lived < ttl-drift {
				a.r.Violate("%s was gone after %v, although its time to live is %v", path, lived, ttl)
			}
			a.succeeded(start)
			return
		}
	}
}

// useToken adds a token, which each member must accept at once. Then it removes the token, and waits until a member refuses it.
func (a *actor) useToken() {
	c, start := a.client.(*httpClient), a.r.Now()
	name := fmt.Sprint("token-", start.Order)
	admin := func() *Machine { return a.r.Machines[a.r.Rand.IntN(len(a.r.Machines))] }
	c.token = admin().addToken(name)
	if c.token != "" {
		a.read(a.hot())
	}
	c.revoked = true
	for ; a.goesOn() && c.token != ""; a.r.Sleep(time.Second) {
		admin().Request("DELETE", account+"/tokens/"+name, "")
		if res, _ := c.get(a.hot(), new(op.ReadOptions)); res != nil && res.Err != nil && res.Err.Code == op.Unauthenticated {
			a.succeeded(start)
			break
		}
	}
	a.r.Sleep(time.Second)
}

// renew keeps the session alive, records what that promises, and reports whether it has worked.
func (a *actor) renew() bool {
	until := a.keepAlive()
	if until.IsZero() {
		return false
	}
	a.r.note(func(h *check.History) {
		h.Promises = append(h.Promises, check.Promise{Session: a.session, Told: a.r.Now(), Timeout: until.Sub(a.r.began)})
	})
	return true
}

// holdLease creates an ephemeral node, keeps its session alive at irregular times, and then abandons it.
func (a *actor) holdLease() {
	if a.r.calm.Load() {
		<-a.r.ctx.Done()
		return
	}
	a.call(&op.Create{Path: op.Join(leasesDir, a.session.String()), Data: a.unique(), Kind: op.Ephemeral}, nil)
	for n := a.r.Rand.IntN(4); a.renew() && n > 0 && !a.r.calm.Load(); n-- {
		a.r.Sleep(shortTTL / 2)
	}
	a.abandons = true
}

// contend takes the lock, and lets another client write with its token: while it holds the lock, and afterwards. Sometimes it
// abandons the lock.
func (a *actor) contend() {
	p := a.protocol
	if p != Go { // ZooKeeper has no tokens
		p = HTTP
	}
	helper := a.r.newActor(p, p.newClient(a.r))
	defer helper.close(false)
	fenced := func(token op.Zxid) (stale bool) {
		set := &op.Set{Path: guarded, Data: helper.unique(), If: op.Always}
		res := helper.call(&op.Txn{If: []op.Op{&op.Holder{Dir: lockDir, Token: token}}, Then: []op.Op{set}}, nil)
		return res != nil && res.Err != nil && res.Err.Code == op.StaleToken
	}
	for renewed := (time.Time{}); a.goesOn(); a.rest(100 * time.Millisecond) {
		if time.Since(renewed) > shortTTL/4 {
			renewed = time.Now()
			if !a.renew() {
				return
			}
		}
		t := &check.Turn{Client: a.id, Dir: lockDir, Session: a.session, Asked: a.r.Now()}
		var unlock func() bool
		t.Token, t.Granted, unlock = a.lock()
		if unlock == nil {
			return
		}
		t.Told = a.r.Now()
		a.r.note(func(h *check.History) { h.Turns = append(h.Turns, t) })
		a.succeeded(t.Asked)
		if fenced(t.Token) && a.keepAlive().After(time.Now()) {
			a.r.Violate("a client of %s has lost the lock with token %d, although its session %v is alive", a.protocol, t.Token, a.session)
		}
		a.abandons = a.r.Rand.IntN(300) == 0 && !a.r.calm.Load()
		if a.abandons || !unlock() {
			return
		}
		if a.r.Rand.IntN(4) == 0 {
			a.r.Sleep(20 * time.Millisecond)
			fenced(t.Token)
		}
	}
}

// useQueue pushes items, and receives some if its protocol can. The queue stays short, because the model copies the names of its
// items for each change.
func (a *actor) useQueue() {
	c, receives := a.client.(consumer)
	for ; a.goesOn() && a.renew(); a.rest(50 * time.Millisecond) {
		start := a.r.Now()
		if a.r.backlog.Load() < 20 {
			res := a.call(&op.Create{Path: queueDir + "/items/99-", Data: a.unique(), Sequence: true}, nil)
			if res != nil && res.Err == nil {
				a.r.backlog.Add(1)
				a.r.note(func(h *check.History) { h.Small.Pushed = append(h.Small.Pushed, res.Path) })
				if !receives {
					a.succeeded(start)
				}
			}
		}
		for range 2 { // also the items of the clients that only push
			if receives && !a.consume(c) {
				return
			}
		}
	}
}

// consume receives an item if there is one, and acknowledges it. It returns false if the session may still have an item.
func (a *actor) consume(c consumer) bool {
	start := a.r.Now()
	id, claim, ack, ok := c.receive()
	if id == "" {
		if ok {
			a.r.backlog.Store(0)
		}
		return ok
	}
	x := &check.Receipt{Client: a.id, Session: a.session, Queue: queueDir, Item: queueDir + "/items/" + id, Claim: claim, Told: a.r.Now(), Over: true}
	x.Acked = a.r.Rand.IntN(100) > 0 && ack()
	if x.Acked {
		a.r.backlog.Add(-1)
		a.succeeded(start)
	}
	a.r.note(func(h *check.History) { h.Small.Receipts = append(h.Small.Receipts, x) })
	return x.Acked
}

// follow watches a subtree from the first zxid on, through all faults. It makes progress by reaching what clients have seen.
func (a *actor) follow(path string) {
	w := &check.Watch{Watcher: a.id, Path: path, Scope: check.Subtree}
	a.r.note(func(h *check.History) { h.Watches = append(h.Watches, w) })
	var at, goal op.Zxid
	for since := a.r.Now(); a.goesOn(); {
		b, ok := a.client.(watcher).changes(path, at)
		if !ok {
			a.r.Sleep(100 * time.Millisecond)
			continue
		}
		w.Batches, at = append(w.Batches, b), b.At
		if at >= goal {
			a.succeeded(since)
			since = a.r.Now()
			a.r.note(func(*check.History) { goal = a.r.newest })
		}
	}
}
