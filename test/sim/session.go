package sim

import (
	"context"
	"errors"
	"time"

	"github.com/coord-kv/coord/internal/recipe"
	queues "github.com/coord-kv/coord/internal/recipe/queue"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/check"
	"github.com/coord-kv/coord/watch"
)

// conn is a session as recipes use it. A call blocks the client's coroutine. Only one coroutine uses a conn at a time,
// besides the one that sends keep-alives.
//
// After the session is lost, all calls fail. This makes runs repeatable: contexts that are derived from ctx end on a
// goroutine of package context at an unpredictable time, but this can only change which error of a lost session a
// recipe returns.
type conn struct {
	*client
	id      op.SessionID
	epoch   uint64
	seq     uint64 // of the next request
	decided op.Zxid

	timeout time.Duration
	until   time.Duration // the session is valid at least until then
	last    check.Moment  // last keep-alive, confirmed or not
	paused  time.Duration // the client's process and its timers are paused until then
	left    bool          // no more keep-alives are sent

	ctx   context.Context
	end   context.CancelCauseFunc
	turns []*check.Turn

	receipts []*check.Receipt
	consumer *queues.Queue // keeps what its receipts have shown; may be nil
	runs     []*check.Run
}

var _ recipe.Conn = (*conn)(nil)

// connect opens a session and keeps it alive. It returns nil if that fails.
func (c *client) connect() *conn {
	sent := c.w.moment()
	res := c.write(&op.Request{Op: &op.OpenSession{Secret: op.Hash{1}, Timeout: time.Duration(4+c.w.rng.IntN(3)) * time.Second}})
	if res == nil || res.Err != nil {
		c.move()
		return nil
	}
	s := &conn{
		client: c, id: res.Session.ID, epoch: res.Session.Epoch, seq: res.Session.NextSeq,
		timeout: time.Duration(res.Session.Timeout) * time.Millisecond, last: sent,
	}
	s.ctx, s.end = context.WithCancelCause(context.Background())
	s.confirmed(sent)
	c.w.spawn(s.keep)
	return s
}

// keep sends keep-alives until the session is left or lost.
func (s *conn) keep(t *task) {
	c := s.w.newClient(t, s.client.id)
	for !s.left && s.ctx.Err() == nil {
		if s.w.now < s.paused {
			c.sleep(s.paused - s.w.now + s.reactionTime())
			continue
		}
		sent := s.w.moment()
		s.last = sent
		if c.sendKeepAlive(s.id) {
			s.w.count.Promises++
			s.w.history.Promises = append(s.w.history.Promises,
				check.Promise{Session: s.id, Sent: sent, Told: s.w.moment(), Timeout: s.timeout})
			s.confirmed(sent)
		}
		c.sleep(s.w.between(50*time.Millisecond, s.timeout/4))
	}
}

// confirmed extends the session by its timeout, from the time when the keep-alive was sent. When that time is over, the
// client considers the session lost. If its process is paused, it notices that later.
func (s *conn) confirmed(sent check.Moment) {
	s.until = max(s.until, sent.At+s.timeout)
	var due func()
	due = func() {
		switch {
		case s.w.now < s.paused:
			s.w.after(s.paused-s.w.now+s.reactionTime(), due)
		case s.w.now >= s.until:
			s.lose(errUnproven)
		}
	}
	s.w.after(s.until-s.w.now, due)
}

// reactionTime returns how long a process runs after a pause before it checks its clock.
func (s *conn) reactionTime() time.Duration { return s.w.between(0, 500*time.Millisecond) }

var (
	errUnproven = errors.New("the session can't be proven alive")
	errExpired  = errors.New("the session has expired")
	errClosed   = errors.New("the session was closed")
)

// lose makes the client consider the session lost.
func (s *conn) lose(why error) {
	if s.ctx.Err() != nil {
		return
	}
	s.w.note("client %d loses %v: %v", s.client.id, s.id, why)
	lost := s.w.moment()
	for _, t := range s.turns {
		t.Lost = lost
	}
	for _, r := range s.receipts {
		r.Lost = lost
	}
	for _, r := range s.runs {
		r.Lost = lost
	}
	s.end(why)
}

// pauseProcess pauses the client's process for so long that its session ends. The client's coroutine notices the pause
// at its next call.
func (s *conn) pauseProcess() {
	s.w.count.Stopped++
	s.paused = s.w.now + s.timeout + s.w.between(time.Second, 4*time.Second)
}

// waitWhilePaused waits until the process continues.
func (s *conn) waitWhilePaused() {
	for s.w.now < s.paused {
		s.sleep(s.paused - s.w.now)
	}
}

// inSessions calls f with one session after the other, during the active phase.
func (c *client) inSessions(f func(s *conn)) {
	for !c.w.ending {
		s := c.connect()
		if s == nil {
			c.sleep(c.w.between(time.Millisecond, 100*time.Millisecond))
			continue
		}
		f(s)
		s.leave()
	}
}

// rounds calls f several times with pauses, as long as the session is valid and the active phase lasts.
func (s *conn) rounds(most int, pause time.Duration, f func()) {
	for range 1 + s.w.rng.IntN(most) {
		if s.w.ending || s.ctx.Err() != nil {
			return
		}
		f()
		s.sleep(s.w.between(0, pause))
	}
}

// leave closes the session or lets it expire.
func (s *conn) leave() {
	s.left = true
	if s.w.chance(50) {
		s.Do(s.ctx, &op.CloseSession{Session: s.id})
	} else if s.ctx.Err() == nil {
		s.w.history.Lives = append(s.w.history.Lives, check.Life{Session: s.id, Last: s.last, Timeout: s.timeout})
	}
	s.lose(errClosed)
}

// crash ends the client like a killed program. Sometimes another client notices that and kills the session.
func (s *conn) crash() {
	if s.ctx.Err() != nil {
		return
	}
	s.left = true
	s.w.history.Lives = append(s.w.history.Lives, check.Life{Session: s.id, Last: s.last, Timeout: s.timeout})
	s.lose(errClosed)
	if s.w.chance(50) {
		s.write(&op.Request{Op: &op.CloseSession{Session: s.id, Killed: true}})
	}
}

func (s *conn) Session() op.SessionID    { return s.id }
func (s *conn) Context() context.Context { return s.ctx }

// Do sends a numbered request until it has a result or the session is lost. It ignores the context, because the next
// number can be used only after this one has a result.
func (s *conn) Do(_ context.Context, o op.Op) (*op.Result, error) {
	s.waitWhilePaused()
	if s.ctx.Err() != nil {
		return nil, s.over(op.Refused)
	}
	r := &op.Request{Session: s.id, Epoch: s.epoch, Seq: s.seq, Ack: s.seq, Op: o}
	call := &check.Call{Client: s.client.id, Start: s.w.moment(), Request: r}
	s.w.history.Calls = append(s.w.history.Calls, call)
	for s.ctx.Err() == nil {
		res := s.attempt(call)
		if !isDecided(res) {
			s.w.count.Retries++
			s.move()
			continue
		}
		if endsUnknown(call, res) {
			s.lose(errExpired)
			break
		}
		call.Result, call.End = res, s.w.moment()
		s.seq++
		s.decided, s.seen = res.Zxid, max(s.seen, res.Zxid)
		if res.Err == nil {
			return res, nil
		}
		if res.Err.Code == op.SessionExpired {
			s.lose(errExpired)
		}
		return nil, res.Err
	}
	return nil, s.over(op.Unknown)
}

func (s *conn) over(o op.Outcome) error { return &op.Error{Code: op.SessionExpired, Outcome: o} }

// Read reads at one member after the other, until one answers or the session is lost.
func (s *conn) Read(_ context.Context, o op.Op, ro op.ReadOptions) (*op.Result, error) {
	s.waitWhilePaused()
	for s.ctx.Err() == nil {
		ro.MinZxid = max(ro.MinZxid, s.seen)
		if res := s.ask(o, ro); res == nil {
			s.move()
			s.sleep(s.w.between(time.Millisecond, 50*time.Millisecond))
		} else if res.Err != nil {
			return nil, res.Err
		} else {
			return res, nil
		}
	}
	return nil, s.over(op.Refused)
}

func (s *conn) Watch(_ context.Context, f watch.Filter, from op.Zxid) (recipe.Events, error) {
	return &events{conn: s, filter: f, pos: from}, nil
}

// events is a watch that resumes at another member when its member fails, and sometimes without a reason.
type events struct {
	*conn
	filter watch.Filter
	pos    op.Zxid
	stream *watch.Stream // nil if there is none
	from   *process
	moves  time.Duration // when it changes to another member
}

func (e *events) Close() {
	if e.stream != nil {
		e.stream.Close()
		e.stream = nil
	}
}

func (e *events) Next(ctx context.Context) ([]op.Event, op.Zxid, error) {
	for {
		e.waitWhilePaused()
		// Check the session first. ctx may be derived from its context, and then ends later.
		if e.ctx.Err() != nil {
			return nil, e.pos, e.over(op.Refused)
		}
		if err := ctx.Err(); err != nil {
			return nil, e.pos, err
		}
		list, err := e.take()
		if len(list) > 0 || err != nil {
			return list, e.pos, err
		}
		e.sleep(e.w.between(time.Millisecond, 50*time.Millisecond))
	}
}

// take returns the available events. The only possible error is that the history is gone.
func (e *events) take() ([]op.Event, error) {
	if e.stream != nil && (e.from.dead || e.from.m.corrupted || e.w.now > e.moves) {
		e.Close()
		e.move()
	}
	if e.stream == nil {
		if err := e.subscribe(); e.stream == nil {
			return nil, err
		}
	}
	list, at, err := e.stream.Take(1 + e.w.rng.IntN(5))
	if err != nil {
		e.w.count.HistoryGone++
		return nil, err
	}
	e.pos = max(e.pos, at)
	return list, nil
}

// subscribe opens a stream if the member has reached the position of the watch.
func (e *events) subscribe() error {
	l := e.at.serving()
	if l == nil || !l.replica.Published().Serving {
		e.move()
		return nil
	}
	stream, err := l.core.History().Subscribe(e.filter, e.pos)
	if errors.Is(err, &op.Error{Code: op.HistoryGone}) {
		e.w.count.HistoryGone++
		return err
	}
	if err == nil {
		e.stream, e.from = stream, l
		e.moves = e.w.now + e.w.between(500*time.Millisecond, 10*time.Second)
		e.w.count.Resumes++
	}
	return nil
}
