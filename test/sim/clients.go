package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/cluster/replica"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/check"
	"github.com/coord-kv/coord/test/sick"
	"github.com/coord-kv/coord/watch"
)

// client uses one member at a time, and changes to another when a request fails.
type client struct {
	*task
	id   int
	at   *member
	n    int
	seen op.Zxid // the highest zxid that it has seen

	watcher int // its id in the history of watches
}

func (w *world) newClient(t *task, id int) *client {
	return &client{task: t, id: id, at: pick(w, w.members)}
}

func (c *client) move() { c.at = pick(c.w, c.w.members) }

// requestTimeout is how long a client waits for a result.
const requestTimeout = 3 * time.Second

// attempt sends a request once. It returns nil if the outcome is unknown.
func (c *client) attempt(call *check.Call) *op.Result { return c.attempts([]*check.Call{call})[0] }

// attempts sends several requests once each, in order and without waiting in between. A result is nil if its outcome is
// unknown.
func (c *client) attempts(calls []*check.Call) []*op.Result {
	results := make([]*op.Result, len(calls))
	l := c.at.serving()
	if l == nil {
		c.sleep(c.w.between(time.Millisecond, 100*time.Millisecond))
		for i := range results {
			results[i] = &op.Result{Err: op.Errorf(op.NoLeader, "no connection")}
		}
		return results
	}
	sent, gaveUp := make([]*replica.Call, len(calls)), make([]check.Moment, len(calls))
	open, full := len(calls), false
	limit := c.w.between(requestTimeout/10, requestTimeout)
	until := l.clock().Mono + uint64(limit.Milliseconds())
	c.await(limit, func(done func()) {
		for i, call := range calls {
			r := *call.Request
			sent[i] = &replica.Call{Request: &r, Body: r.AppendBody(nil), Until: until, Done: func(got *op.Result) {
				if results[i] != nil {
					return
				}
				kept := *got
				results[i] = &kept
				if got.Err == nil {
					l.served("write")
				}
				if !isKnown(got) {
					gaveUp[i] = c.w.moment()
				}
				open--
				if open == 0 {
					done()
				}
			}}
			l.input(func() { l.core.Submit(sent[i]) })
		}
	})
	for i, call := range calls {
		switch {
		case results[i] == nil && sent[i].Abandon():
			results[i] = &op.Result{Err: op.Errorf(op.NoLeader, "not in time")}
		case results[i] == nil:
			gaveUp[i] = c.w.moment()
		case l.m.corrupted || c.w.chance(2): // the result is lost, or comes from a member with a wrong state
			results[i] = nil
		}
		call.Attempts = append(call.Attempts, check.Attempt{Tag: sent[i].Request.Tag, Result: results[i], GaveUp: gaveUp[i]})
		if res := results[i]; res != nil && res.Err != nil {
			switch {
			case res.Err.Outcome == op.Unknown:
				c.w.count.Unknown++
			case res.Err.Code == op.NoSpace:
				full = true
			}
		}
	}
	if full {
		c.sleep(c.w.between(10*time.Millisecond, 500*time.Millisecond))
	}
	return slices.Clone(results)
}

// write sends a request. If the outcome is unknown and a retry is safe, it sends the request again.
func (c *client) write(r *op.Request) *op.Result {
	call := &check.Call{Client: c.id, Start: c.w.moment(), Request: r}
	c.w.history.Calls = append(c.w.history.Calls, call)
	for tries := 0; ; tries++ {
		res := c.attempt(call)
		known, decided := isKnown(res), isDecided(res)
		again := r.Seq != 0 || r.Key != nil
		switch {
		case decided || (known && !again):
			call.Result, call.End = res, c.w.moment()
			c.seen = max(c.seen, res.Zxid)
			return res
		case !again || tries == 30 || (c.w.ending && tries > 5):
			return nil
		}
		c.w.count.Retries++
		c.move()
	}
}

func isKnown(r *op.Result) bool { return r != nil && (r.Err == nil || r.Err.Outcome != op.Unknown) }

func isDecided(r *op.Result) bool { return r != nil && (r.Err == nil || r.Err.Outcome == op.Decided) }

// endsUnknown reports whether a call ends with an unknown outcome because its session has ended. An earlier attempt may
// have taken effect before that, and the results of a session end with it.
func endsUnknown(call *check.Call, res *op.Result) bool {
	return len(call.Attempts) > 1 && res.Err != nil && res.Err.Code == op.SessionExpired
}

// pipeline sends n numbered requests of a session without waiting in between. It repeats those without a result at
// other members, until all have one. It returns false if the session has ended or the client gives up. After that, the
// session can't have any more numbered requests.
func (c *client) pipeline(s *op.SessionInfo, seq uint64, n int) bool {
	var open []*check.Call
	for i := range uint64(n) {
		r := &op.Request{Session: s.ID, Epoch: s.Epoch, Seq: seq + i, Ack: seq, Op: c.sessionOp(s.ID)}
		open = append(open, &check.Call{Client: c.id, Start: c.w.moment(), Request: r})
	}
	c.w.history.Calls = append(c.w.history.Calls, open...)
	for tries := 0; len(open) > 0; tries++ {
		if tries == 30 || (c.w.ending && tries > 5) {
			return false
		}
		if tries > 0 {
			c.w.count.Retries++
			c.move()
		}
		var rest []*check.Call
		for i, res := range c.attempts(open) {
			if !isDecided(res) {
				rest = append(rest, open[i])
				continue
			}
			if endsUnknown(open[i], res) {
				return false
			}
			open[i].Result, open[i].End = res, c.w.moment()
			c.seen = max(c.seen, res.Zxid)
			if res.Err != nil && res.Err.Code == op.SessionExpired {
				return false
			}
		}
		open = rest
	}
	return true
}

// attach gives the session a new epoch, and checks that its sequence number continues.
func (c *client) attach(s *op.SessionInfo, seq uint64) (*op.SessionInfo, bool) {
	o := &op.Attach{Session: s.ID, Secret: op.Hash{1}, Nonce: c.w.rng.Uint64() | 1}
	for range 10 {
		res := c.write(&op.Request{Op: o}) // the nonce makes a retry safe
		switch {
		case res == nil || !isDecided(res):
			c.move()
		case res.Err != nil:
			return nil, false
		case res.Session.NextSeq != seq || res.Session.Epoch <= s.Epoch:
			c.w.fail("%v was attached as %+v, and its next number was %d in epoch %d", s.ID, *res.Session, seq, s.Epoch)
			return nil, false
		default:
			c.w.count.Attaches++
			return res.Session, true
		}
	}
	return nil, false
}

// writeNodes sends writes without a session, with and without idempotency keys.
func (c *client) writeNodes() {
	for !c.w.ending {
		r := &op.Request{Op: c.someOp()}
		if c.w.chance(40) {
			c.n++
			r.Key = &op.Key{Principal: "world", Key: fmt.Sprintf("c%d-%d", c.id, c.n)}
		}
		if c.w.chance(35) {
			c.read()
		} else if c.write(r) == nil {
			c.move()
		}
		c.sleep(c.w.between(0, 100*time.Millisecond))
	}
}

// ttlPrefix begins the paths of TTL nodes, which must all be gone at the end of a run.
const ttlPrefix = "/ttl"

func (c *client) somePath() string { return fmt.Sprintf("/p%d", c.w.rng.IntN(4)) }

func (c *client) someOp() op.Op {
	c.n++
	data := fmt.Appendf(nil, "c%d.%d", c.id, c.n)
	if c.w.chance(3) {
		data = append(data, make([]byte, sick.PacketBytes<<c.w.rng.IntN(4))...)
	}
	path := c.somePath()
	switch c.w.rng.IntN(9) {
	case 0, 1:
		return &op.Create{Path: path, Data: data}
	case 2, 3:
		return &op.Set{Path: path, Data: data, If: op.Always}
	case 4:
		return &op.Set{Path: path, Data: data, If: op.Cond{Version: int32(c.w.rng.IntN(3))}}
	case 5:
		return &op.Delete{Path: path, If: op.Always}
	case 6:
		return &op.Txn{If: []op.Op{&op.Check{Path: path, If: op.Always}}, Then: []op.Op{
			&op.Set{Path: path, Data: data, If: op.Always}, &op.Create{Path: c.somePath(), Data: data},
		}}
	case 7:
		ttl := time.Duration(1+c.w.rng.IntN(3000)) * time.Millisecond
		return &op.Create{Path: fmt.Sprint(ttlPrefix, c.w.rng.IntN(20)), Data: data, Kind: op.TTL, TTL: ttl, Replace: c.w.chance(50)}
	}
	return &op.Create{Path: "/queue/q-", Data: data, Sequence: true}
}

// read reads with a random consistency level.
func (c *client) read() {
	o := op.ReadOptions{Level: op.Level(c.w.rng.IntN(4)), Max: 300 * time.Millisecond}
	if o.Level == op.Sequential {
		o.MinZxid = c.seen
	}
	if c.ask(&op.Get{Path: c.somePath()}, o) == nil {
		c.move()
	}
}

// ask reads at the client's current member. It returns nil if there was no response.
func (c *client) ask(what op.Op, o op.ReadOptions) *op.Result {
	l := c.at.serving()
	if l == nil {
		return nil
	}
	call := &check.Call{Client: c.id, Start: c.w.moment(), Request: &op.Request{Op: what}, Read: &o}
	v, info, err := c.view(l, o)
	if v == nil || err != nil || l.m.corrupted {
		return nil
	}
	res := v.Read(what, nil)
	call.Result = &res
	call.Info = info
	call.End = c.w.moment()
	c.seen = max(c.seen, info.Zxid)
	c.w.history.Calls = append(c.w.history.Calls, call)
	c.w.count.Reads++
	l.served("read")
	return &res
}

func (c *client) view(l *process, o op.ReadOptions) (v *fsm.View, info op.ReadInfo, err error) {
	var abandon func() bool
	if !c.await(requestTimeout, func(done func()) {
		abandon = l.replica.ViewLater(o, func(got *fsm.View, i op.ReadInfo, e error) {
			v = got
			info = i
			err = e
			done()
		})
		l.wake()
	}) {
		abandon()
		return nil, info, nil
	}
	return v, info, err
}

// useSessions opens sessions one after the other. Each one creates nodes and sends numbered requests for a while, then
// the client closes it or lets it expire.
func (c *client) useSessions() {
	for !c.w.ending {
		o := &op.OpenSession{Secret: op.Hash{1}, Timeout: time.Duration(4+c.w.rng.IntN(3)) * time.Second}
		if c.w.chance(30) {
			o.Identity, o.Proof = fmt.Sprintf("service-%d", c.w.rng.IntN(2)), o.Secret
		}
		res := c.write(&op.Request{Op: o})
		if res == nil || res.Err != nil {
			c.move()
			continue
		}
		c.w.count.TakeOvers += int(res.Count)
		s := res.Session
		timeout := time.Duration(s.Timeout) * time.Millisecond
		last, seq := c.w.moment(), s.NextSeq
		for end := c.w.now + c.w.between(time.Second, 12*time.Second); c.w.now < end && !c.w.ending; {
			sent := c.w.moment()
			if c.sendKeepAlive(s.ID) {
				last = sent
				c.w.history.Promises = append(c.w.history.Promises, check.Promise{Session: s.ID, Sent: sent, Told: c.w.moment(), Timeout: timeout})
				c.w.count.Promises++
			}
			last = sent
			if c.w.chance(60) {
				n := 1 + c.w.rng.IntN(4)
				if !c.pipeline(s, seq, n) {
					break
				}
				seq += uint64(n)
			}
			if c.w.chance(10) {
				next, ok := c.attach(s, seq)
				if !ok {
					break
				}
				c.useOldEpoch(s, seq)
				s = next
			}
			c.sleep(c.w.between(50*time.Millisecond, timeout/2))
		}
		if c.w.chance(30) {
			c.write(&op.Request{Session: s.ID, Op: &op.CloseSession{Session: s.ID}})
		} else {
			c.w.history.Lives = append(c.w.history.Lives, check.Life{Session: s.ID, Last: last, Timeout: timeout})
		}
	}
}

func (c *client) sessionOp(id op.SessionID) op.Op {
	c.n++
	if c.w.chance(50) {
		return &op.Create{Path: fmt.Sprintf("/e%d-%d", id, c.n), Kind: op.Ephemeral}
	}
	return c.someOp()
}

// sendKeepAlive reports whether the keep-alive was confirmed.
func (c *client) sendKeepAlive(id op.SessionID) bool {
	l := c.at.serving()
	if l == nil {
		c.move()
		c.sleep(20 * time.Millisecond)
		return false
	}
	ok := false
	c.await(time.Second, func(done func()) {
		l.replica.KeepAliveLater(id, func(err error) { ok = err == nil; done() }, nil)
	})
	if !ok || l.m.corrupted {
		c.move()
		return false
	}
	l.served("keep-alive")
	return true
}

// watchAll watches all nodes. It resumes at another member when its member fails, and sometimes without a reason.
func (c *client) watchAll() {
	scope := watch.Scope(c.w.rng.IntN(3))
	path := pick(c.w, []string{"/", "/queue", "/p1"})
	pos := op.Zxid(0)
	c.watcher = c.id
	for !c.over {
		l := c.at.serving()
		if l == nil || !l.replica.Published().Serving {
			c.move()
			c.sleep(20 * time.Millisecond)
			continue
		}
		s, err := l.core.History().Subscribe(watch.Filter{Path: path, Scope: scope}, pos)
		if err != nil {
			pos = c.afterWatchError(err, pos)
			c.sleep(50 * time.Millisecond)
			continue
		}
		seen := &check.Watch{Watcher: c.watcher, Path: path, Scope: check.Scope(scope), From: pos, Open: true}
		c.w.history.Watches = append(c.w.history.Watches, seen)
		pos = c.take(l, s, seen)
		s.Close()
		c.w.count.Resumes++
		c.move()
		if c.w.chance(20) && !c.w.ending {
			pos, c.watcher = 0, c.watcher+1000 // continue as a new watcher, from the oldest available event
		}
	}
}

// afterWatchError returns the position from which to resume. If the history is gone, the watcher records that.
func (c *client) afterWatchError(err error, pos op.Zxid) op.Zxid {
	e, ok := err.(*op.Error)
	if !ok || e.Code != op.HistoryGone {
		return pos // this member is behind: wait, or change to another one
	}
	c.w.count.HistoryGone++
	c.w.history.Watches = append(c.w.history.Watches, &check.Watch{Watcher: c.watcher, Path: "/", From: pos, Gone: true})
	return e.Oldest
}

func (c *client) take(l *process, s *watch.Stream, seen *check.Watch) op.Zxid {
	pos := seen.From
	leave := c.w.now + c.w.between(time.Second, 20*time.Second)
	for !l.dead && !l.m.corrupted && (c.w.now < leave || c.w.ending) {
		events, at, err := s.Take(1 + c.w.rng.IntN(50))
		if err != nil {
			seen.Open, seen.Gone = false, true
			c.w.count.HistoryGone++
			return max(pos, err.(*op.Error).Oldest)
		}
		if len(events) > 0 || at > pos {
			seen.Batches = append(seen.Batches, check.WatchBatch{Events: events, At: at})
			c.w.count.WatchBatches++
			l.served("watch")
			pos = at
		}
		c.sleep(c.w.between(time.Millisecond, 50*time.Millisecond))
	}
	seen.Open = false
	return pos
}
