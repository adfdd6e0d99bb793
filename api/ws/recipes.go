package ws

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/coord-kv/coord/api/handler"
	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/base/wakeup"
	"github.com/coord-kv/coord/internal/frontend/access"
	"github.com/coord-kv/coord/op"
)

// Requests in JSON that the server carries out as recipes: locks, candidacies and service instances. The binary format
// has none, because its clients run recipes themselves.
//
// Each request has a goroutine, because a recipe may wait. If the connection ends, so does the wait, and the client
// leaves the wait queue. What was already granted belongs to the session. After a reconnect, the same request returns
// it again.

// maxRecipeRequests is the maximum number of such requests on one connection that wait or hold something.
const maxRecipeRequests = 128

// recipeRequest is one such request. The fields after run are guarded by conn.mu.
type recipeRequest struct {
	id        uint64
	verb      string
	kind      string // "lock", "election" or another kind of object
	acquires  bool   // the request acquires something, and may wait for it
	registers bool   // the request registers an instance, whose path is dir
	instance  string
	dir       string
	name      string
	owner     string        // as in the request
	wait      time.Duration // maximum time, or handler.AsLongAsConnected
	run       func(ctx context.Context, x *recipeConn, k *recipeRequest) (form any, held *handler.Held, err error)

	req      *request
	cancel   context.CancelFunc
	answered chan struct{} // closed when the wait has ended
	ahead    int           // last known number of participants ahead
	waited   bool
	queued   bool // in queue.moved
	token    op.Zxid
	held     *handler.Held // nil while the request waits
}

// recipes is the part of a connection that has these requests. All fields except going are guarded by conn.mu.
type recipes struct {
	open      map[*recipeRequest]bool
	instances map[op.Zxid]bool // the tokens of the requests in open that watch an instance
	going     sync.WaitGroup
	conn      *recipeConn // created for the first request
}

// recipeConn gives recipes access to the session of the connection.
type recipeConn struct {
	handler.Conn
	c         *conn
	inherited *inheritance // nil unless the session was resumed
	end       context.CancelCauseFunc
	wait      context.Context // ends with the connection
	hangUp    context.CancelFunc
}

// recipeConn returns the recipeConn of this connection. Only the reader calls it.
func (c *conn) recipeConn() *recipeConn {
	c.mu.Lock()
	defer c.mu.Unlock()
	x := c.recipes.conn
	if x == nil {
		x = &recipeConn{c: c}
		if c.session.resumedAt != 0 {
			x.inherited = &inheritance{until: c.session.resumedAt, taken: map[string]bool{}}
		}
		x.Conn = handler.Conn{
			Backend: c.s.backend, Guard: c.s.guard, Timeout: c.s.limits.RequestTimeout, Client: x, ID: c.session.ID(), Epoch: c.session.Epoch(),
		}
		x.Ctx, x.end = context.WithCancelCause(context.Background())
		x.wait, x.hangUp = context.WithCancel(x.Ctx)
		c.recipes.conn, c.recipes.open = x, make(map[*recipeRequest]bool)
		c.recipes.instances = make(map[op.Zxid]bool)
	}
	if c.ending != nil { // sessionChanged may have been called before x existed
		x.hangUp()
	}
	return x
}

// Caller implements handler.Client.
func (x *recipeConn) Caller() *access.Caller { return x.c.who() }

// Wrote implements handler.Client.
func (x *recipeConn) Wrote(z op.Zxid) { x.c.show(z) }

// ReadFrom implements handler.Client.
func (x *recipeConn) ReadFrom(v *fsm.View, o op.Op) (*op.Result, error) {
	res := v.Read(o, x.c.who().Auth)
	if res.Err != nil {
		return nil, res.Err
	}
	return &res, nil
}

// startRecipe starts a goroutine for the request. It releases the memory of the message first, because the request
// may wait for a long time.
func (c *conn) startRecipe(r *request, k *recipeRequest) {
	if c.session.ID() == 0 {
		c.finishWith(r, op.Errorf(op.NoSession, "%s needs a session, and this connection has none; open one with hello", k.verb))
		return
	}
	c.releaseMessage(r)
	x := c.recipeConn()
	ctx, cancel := handler.Within(x.wait, k.wait)
	k.cancel = cancel
	k.req, k.answered = r, make(chan struct{})
	if err := c.admit(k); err != nil {
		k.cancel()
		c.finishWith(r, err)
		return
	}
	c.recipes.going.Go(func() {
		defer c.dismiss(k)
		defer func() {
			if p := recover(); p != nil {
				c.panicked(p)
				k.endWait()
			}
		}()
		c.runRecipe(ctx, x, k)
	})
}

// admit adds a request unless the connection has too many. Requests that release something have a higher limit, so that
// they are possible when no more can be acquired. Registered instances don't count.
func (c *conn) admit(k *recipeRequest) error {
	most := maxRecipeRequests
	if !k.acquires {
		most *= 2
	}
	if k.lasts() {
		if err := c.s.guard.Throttle(c.who()); err != nil && !c.regains(k) {
			return err
		}
		if err := c.s.frontend.Polls.Take(c.who().Client, 1); err != nil {
			return err
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.recipes.open)-len(c.recipes.instances) < most {
		c.recipes.open[k] = true
		return nil
	}
	if k.lasts() {
		c.s.frontend.Polls.Give(c.who().Client, 1)
	}
	return &op.Error{
		Code: op.Overloaded, Limit: maxRecipeRequests,
		Detail: "too many lock requests on this connection; open another one",
	}
}

// regains reports whether k asks again for what the session had on an earlier connection.
func (c *conn) regains(k *recipeRequest) bool {
	return c.session.resumedAt != 0 && c.s.guard.Regains(c.who(), c.session.ID(), k.dir, c.session.resumedAt)
}

// lasts reports whether the request may wait, or watch what it holds.
func (k *recipeRequest) lasts() bool { return k.acquires || k.registers }

// dismiss is called at the end of a request's goroutine.
func (c *conn) dismiss(k *recipeRequest) {
	k.cancel()
	if k.lasts() {
		c.s.frontend.Polls.Give(c.who().Client, 1)
	}
}

// forgetLocked removes a request, and reports whether it was open.
func (c *conn) forgetLocked(k *recipeRequest) bool {
	open := c.recipes.open[k]
	delete(c.recipes.open, k)
	if open && k.registers && k.held != nil {
		delete(c.recipes.instances, k.token)
	}
	return open
}

// runRecipe carries out a request and answers it. If something was granted, it waits for its loss and reports
// that.
func (c *conn) runRecipe(ctx context.Context, x *recipeConn, k *recipeRequest) {
	form, held, err := k.run(ctx, x, k)
	if !c.answerRecipe(k, form, held, err) {
		return
	}
	for {
		err := held.Lost(x.wait)
		e, ok := errors.AsType[*op.Error](err)
		switch {
		case !ok || e.Code == op.SessionExpired || e.Code == op.Draining || x.wait.Err() != nil:
			return // the client is informed by other messages
		case e.Code == op.NotHolder:
			c.lose(k, "broken", e.Detail)
			return
		case e.Code == op.Denied: // no retry would notice a loss
			c.lose(k, e.Code.String(), c.s.guard.Explain(c.who(), e).Detail)
			return
		}
		c.s.log.Debug("couldn't find out whether a lock is held", "connection", c.who().Request.String(), "error", err)
		wakeup.Sleep(x.wait, time.Second) // assume that the lock is still held, and retry
	}
}

// answerRecipe answers a request, unless its session has ended in the meantime. It reports whether the request now
// holds something.
func (c *conn) answerRecipe(k *recipeRequest, form any, held *handler.Held, err error) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	k.endWait()
	// endRecipesLocked has responded already.
	if !c.recipes.open[k] {
		return false
	}
	if err != nil || (k.registers && c.recipes.instances[held.Token]) { // an earlier request watches an instance that has only changed
		held = nil
	}
	if held == nil {
		c.forgetLocked(k)
	} else {
		k.held, k.token = held, held.Token
	}
	if held != nil && k.registers {
		c.recipes.instances[k.token] = true
	}
	if k.waited {
		k.req.start = c.s.uptime() // the metrics don't include the wait
	}
	k.req.form, k.req.err = form, err
	c.finishLocked(k.req)
	return held != nil
}

// endWait marks the wait as ended. Only the request's goroutine calls it, and may do so twice.
func (k *recipeRequest) endWait() {
	select {
	case <-k.answered:
	default:
		close(k.answered)
	}
}

// moved records the number of participants ahead. A client that reads slowly gets only the latest number.
func (c *conn) moved(k *recipeRequest, ahead int) {
	c.mu.Lock()
	k.ahead, k.waited = ahead, true
	if !k.queued && c.recipes.open[k] {
		k.queued = true
		q := c.queueLocked()
		q.moved = append(q.moved, k)
	}
	c.mu.Unlock()
}

// lose reports to the client that it has lost something, unless the client has released it.
func (c *conn) lose(k *recipeRequest, why, detail string) {
	c.mu.Lock()
	c.loseLocked(k, why, detail)
	c.mu.Unlock()
}

func (c *conn) loseLocked(k *recipeRequest, why, detail string) {
	if c.forgetLocked(k) {
		q := c.queueLocked()
		q.losses = append(q.losses, appendLost(nil, k, why, detail))
	}
}

// endRecipesLocked is called when the session has ended. It reports everything that was held as lost, and answers
// waiting requests with an error. Later results of their recipes are ignored.
func (c *conn) endRecipesLocked(leaving bool) {
	if c.recipes.conn == nil {
		return
	}
	all := slices.SortedFunc(maps.Keys(c.recipes.open), func(a, b *recipeRequest) int { return cmp.Compare(a.id, b.id) })
	for _, k := range all {
		switch {
		case k.held == nil:
			k.req.err = &op.Error{Code: op.SessionExpired, Outcome: op.Decided, Detail: "the session has ended"}
			c.finishLocked(k.req)
		case !leaving:
			c.loseLocked(k, op.SessionExpired.String(), "")
		}
		c.forgetLocked(k)
	}
	c.recipes.conn.end(handler.ErrSessionEnded)
}

// stopWaiting ends all waits, because the connection is ending. It is called by the reader, or with mu held.
func (c *conn) stopWaiting() {
	if c.recipes.conn != nil {
		c.recipes.conn.hangUp()
	}
}

// hangUp waits until all recipe requests have ended.
func (c *conn) hangUp() {
	if c.recipes.conn != nil {
		c.recipes.going.Wait()
		c.recipes.conn.end(errHungUp)
	}
}

// errHungUp is the cause if the context of a recipeConn ends with its connection.
var errHungUp = errors.New("the connection has ended")

// recipeRequestOf finds what the connection holds or waits for in a directory, by its token, or without a token if it is
// the only one. It returns nil if there is none; the session may still hold something that it acquired on an earlier
// connection.
func (c *conn) recipeRequestOf(kind, dir string, token op.Zxid) (*recipeRequest, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var found *recipeRequest
	for k := range c.recipes.open {
		holdsOrWaits := k.acquires || k.held != nil
		if !holdsOrWaits || k.kind != kind || k.dir != dir || (token != 0 && k.token != token) {
			continue
		}
		if found != nil {
			return nil, op.Errorf(op.BadRequest, "this connection has several requests for %s; add the token", dir)
		}
		found = k
	}
	return found, nil
}

// appendRecipeNews appends changed positions in wait queues, and losses.
func (c *conn) appendRecipeNews(q *queue) error {
	for len(q.moved) > 0 {
		k := q.moved[0]
		q.moved = q.moved[1:]
		c.mu.Lock()
		waits, ahead := c.recipes.open[k] && k.held == nil, k.ahead
		k.queued = false
		c.mu.Unlock()
		// The request has its response by now, and no progress may follow that.
		if !waits {
			continue
		}
		c.out.buf = appendProgress(c.out.buf, k.id, ahead)
		if err := c.appended(); err != nil {
			return err
		}
	}
	for len(q.losses) > 0 {
		c.out.buf = append(c.out.buf, q.losses[0]...)
		q.losses = q.losses[1:]
		if err := c.appended(); err != nil {
			return err
		}
	}
	return nil
}
