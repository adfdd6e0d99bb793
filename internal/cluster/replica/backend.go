package replica

import (
	"context"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/base/memory"
	"github.com/coord-kv/coord/internal/cluster/replica/core"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// errStopped is the response to requests after the loop has ended.
var errStopped = op.Errorf(op.Draining, "this member is stopping; ask another one")

func (r *Replica) refusal() *op.Error {
	select {
	case <-r.done:
		return errStopped
	default:
	}
	if r.blocked.get().refusesWrites {
		return errBlocked
	}
	return op.Errorf(op.Overloaded, "too many requests are waiting on this member; try again, or another member")
}

// notInTime returns the error for a caller that has stopped waiting.
func (r *Replica) notInTime() *op.Error {
	switch {
	case r.blocked.get().sendsAway:
		return errBlocked
	case r.leader.Load() == 0:
		return op.Errorf(op.NoLeader, "no leader was elected in time; a majority of the members must be up and connected")
	case !r.pub.Load().Serving:
		return op.Errorf(op.Starting, "this member has not caught up with the leader yet")
	}
	return op.Errorf(op.NoQuorum, "the leader couldn't reach a majority of the members in time")
}

// Do proposes a request and waits until this member has applied it. If ctx ends first, the outcome of the error is
// refused if the request was certainly not executed, otherwise unknown.
func (r *Replica) Do(ctx context.Context, req *op.Request) *op.Result {
	// With a buffer, because the core must not block on a caller that has left.
	ch := make(chan *op.Result, 1)
	until := uint64(0)
	if end, known := ctx.Deadline(); known {
		until = r.after(time.Until(end))
	}
	body, buffer := encode(req)
	k := &Call{Request: req, Body: body, Done: func(res *op.Result) { ch <- res }, Until: until}
	if !r.start(k) {
		return &op.Result{Err: r.refusal()}
	}
	r.drive(false)
	select {
	case res := <-ch:
		releaseBody(k, buffer)
		return res
	case <-ctx.Done():
	case <-r.blocked.sentAway():
	case <-r.done:
	}
	return r.abandon(k, ch)
}

func (r *Replica) abandon(k *Call, ch chan *op.Result) *op.Result {
	if k.Abandon() {
		return &op.Result{Err: r.notInTime()}
	}
	// The result may have arrived together with the deadline.
	select {
	case res := <-ch:
		return res
	default:
	}
	return &op.Result{Err: core.Unknown("no response in time")}
}

// encode returns the encoded body of a request, and its buffer, which may be nil. The size isn't
// known in advance, so the body is copied: a small request must not hold a large buffer.
func encode(req *op.Request) ([]byte, *memory.Buffer) {
	scratch := memory.Borrow(memory.MaxReused)
	defer scratch.Release()
	body := req.AppendBody(scratch.Bytes[:0])
	if len(body) > len(scratch.Bytes) {
		return body, nil // append has given it an array of its own
	}
	buffer := memory.BorrowCopy(body)
	return buffer.Bytes, buffer
}

// releaseBody releases the buffer of a call that is answered, unless the core may still read it.
func releaseBody(k *Call, buffer *memory.Buffer) {
	if k.Reusable() {
		k.Body = nil
		buffer.Release()
	}
}

// after returns the value of the member's clock after d.
func (r *Replica) after(d time.Duration) uint64 {
	return r.opt.Now().Mono + uint64(max(0, d.Milliseconds()))
}

// start adds a call to the inbox without driving the core. It returns false if the call must be refused.
func (r *Replica) start(k *Call) bool {
	if r.watch.observe != nil {
		k.Watch, k.Start = &r.watch, time.Now()
	}
	return !r.blocked.get().refusesWrites && r.inbox.put(k, r.urgencyOfWrite(k.Request))
}

// Submit is like Do, but doesn't wait. The goroutine that drives the core calls done, which must not block. Submit
// returns Call.Abandon of the call. The caller must give up after Config.RequestTimeout at the latest.
func (r *Replica) Submit(req *op.Request, done func(*op.Result)) (abandon func() bool) {
	body, buffer := encode(req)
	k := &Call{Request: req, Body: body}
	k.Done = func(res *op.Result) {
		releaseBody(k, buffer)
		done(res)
	}
	r.submit(k)
	return k.Abandon
}

func (r *Replica) submit(k *Call) {
	if limit := r.opt.Config.RequestTimeout; limit > 0 {
		k.Until = r.after(limit)
	}
	if !r.start(k) {
		k.Done(&op.Result{Err: r.refusal()})
	}
}

// ViewNow is like View, but returns ok = false instead of waiting.
func (r *Replica) ViewNow(o op.ReadOptions) (v *fsm.View, info op.ReadInfo, err error, ok bool) {
	if r.blocked.get().alone {
		// The core runs no ReadIndex round now. None is needed, because the published state has every committed entry.
		p, level := *r.pub.Load(), o.Level
		p.FreshAt, o.Level = r.opt.Now().Mono, op.Sequential
		v, info, err, ok = p.Serve(o, p.FreshAt)
		info.Level = level
		return v, info, err, ok
	}
	return r.pub.Load().Serve(o, r.opt.Now().Mono)
}

// ViewLater is like View, but doesn't wait. It calls done once: immediately if the state is fresh enough, otherwise
// later, unless the caller abandons the read. abandon is nil if done was called already.
func (r *Replica) ViewLater(o op.ReadOptions, done func(*fsm.View, op.ReadInfo, error)) (abandon func() bool) {
	if v, info, err, ok := r.ViewNow(o); ok {
		done(v, info, err)
		return nil
	}
	read := &core.Read{Options: o, Done: done}
	if !r.putRead(read, urgencyOfRead(read)) {
		done(nil, op.ReadInfo{}, r.refusal())
		return nil
	}
	return read.Abandon
}

// Access returns the newest accounts and rules that this member has, even if it doesn't serve.
func (r *Replica) Access() *fsm.Access { return r.pub.Load().View.Access() }

// Watch subscribes to the events after from.
func (r *Replica) Watch(f watch.Filter, from op.Zxid) (*watch.Stream, error) {
	if !r.pub.Load().Serving {
		return nil, op.Errorf(op.Starting, "this member has not caught up with the leader yet")
	}
	return r.history.Subscribe(f, from)
}

// KeepAlive keeps a session alive, and waits until a leader has confirmed it. The session then lives at least for the
// returned timeout, counted from the call of KeepAlive. The timeout comes from a linearizable read, because this member
// may not know yet that the timeout was shortened. All sessions that are confirmed together share that read.
// Keep-alives are reported once in a tick, so KeepAlive doesn't wake the loop.
func (r *Replica) KeepAlive(ctx context.Context, id op.SessionID) (time.Duration, error) {
	return r.keepAlive(ctx, &core.KeepAlive{Session: id})
}

// KeepAliveNow is like KeepAlive, but doesn't wait for a tick. That costs a report and a ReadIndex round of its own.
func (r *Replica) KeepAliveNow(ctx context.Context, id op.SessionID) (time.Duration, error) {
	return r.keepAlive(ctx, &core.KeepAlive{Session: id, Urgent: true})
}

func (r *Replica) keepAlive(ctx context.Context, k *core.KeepAlive) (time.Duration, error) {
	type answer struct {
		timeout time.Duration
		err     error
	}
	ch := make(chan answer, 1)
	k.Done = func(err error) {
		// After a confirmation, Timeout sends the result.
		if err != nil {
			ch <- answer{0, err}
		}
	}
	k.Timeout = func(timeout time.Duration, err error) { ch <- answer{timeout, err} }
	now := k.Urgent // k belongs to the core from here on
	if !r.inbox.put(k, urgent) {
		return 0, r.refusal()
	}
	if now {
		r.drive(false)
	}
	select {
	case a := <-ch:
		return a.timeout, a.err
	case <-ctx.Done():
		return 0, r.notInTime()
	case <-r.blocked.sentAway():
		return 0, errBlocked
	case <-r.done:
		return 0, errStopped
	}
}

// KeepAliveLater is like KeepAlive, but doesn't wait. The goroutine that drives the core calls done and timeout as in
// the core's KeepAlive. timeout may be nil.
func (r *Replica) KeepAliveLater(id op.SessionID, done func(error), timeout func(time.Duration, error)) {
	r.KeepAliveHeard(id, 0, done, timeout)
}

// KeepAliveHeard is KeepAliveLater for a keep-alive that this member received some time ago. The session's timeout
// counts from then.
func (r *Replica) KeepAliveHeard(id op.SessionID, ago time.Duration, done func(error), timeout func(time.Duration, error)) {
	if !r.putRead(&core.KeepAlive{Session: id, Age: ago, Done: done, Timeout: timeout}, urgent) {
		done(r.refusal())
	}
}

// Follow calls told with the current state of a session and then with every change, until stop is called. The goroutine
// that drives the core calls told, which must not block.
func (r *Replica) Follow(id op.SessionID, told func(fsm.SessionChange)) (stop func()) {
	f := &core.Follow{Session: id, OnChange: told}
	r.enqueue(func(c *Core) { c.Follow(f) })
	return func() { r.enqueue(func(c *Core) { c.Unfollow(f) }) }
}

// TimeLeft returns the time until the session expires without another keep-alive, as the leader counts it.
func (r *Replica) TimeLeft(ctx context.Context, id op.SessionID) (time.Duration, error) {
	type answer struct {
		left time.Duration
		err  error
	}
	ch := make(chan answer, 1)
	if !r.putRead(&core.TimeLeft{Session: id, Done: func(d time.Duration, err error) { ch <- answer{d, err} }}, urgent) {
		return 0, r.refusal()
	}
	r.drive(false)
	select {
	case a := <-ch:
		return a.left, a.err
	case <-ctx.Done():
		return 0, r.notInTime()
	case <-r.blocked.sentAway():
		return 0, errBlocked
	case <-r.done:
		return 0, errStopped
	}
}

// stopwatch measures the duration of requests for an Observer. It belongs to the goroutine that drives the core, and
// reads the clock only once for all requests that are answered together.
type stopwatch struct {
	observe Observer
	now     time.Time
}

// Stop implements core.Stopwatch.
func (w *stopwatch) Stop(start time.Time, outcome op.Outcome) {
	if w.now.IsZero() {
		w.now = time.Now()
	}
	w.observe.ProposalDone(max(0, w.now.Sub(start)), outcome)
}
