package coord

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coord-kv/coord/coord/internal/background"
	"github.com/coord-kv/coord/internal/base/wakeup"
	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/op"
)

// engine keeps one connection to the service, for a Client or a Session. When the connection breaks, it connects again and
// continues the unanswered requests and the watches there. One goroutine connects and reads; while there is a connection, a
// second one writes.
type engine struct {
	cfg  *config
	life context.Context // ends with the engine; its cause is the reason
	end  context.CancelCauseFunc
	done chan struct{} // closed when the engine's goroutines have ended

	// work is the context that the program and its recipes see. It ends with life, or earlier if
	// Session.Close lets functions stop before it ends the session.
	work     context.Context
	stopWork context.CancelCauseFunc

	wake  chan struct{} // signals that there may be something to send; has a buffer of one
	heard atomic.Int64  // when the member last sent anything, in nanoseconds since born
	born  time.Time

	arriving atomic.Int64 // bytes received since the last complete message

	open   *frame.Open // request that opens the session; nil for a Client
	states chan State  // has the latest change until it is received; closed with the engine

	mu       sync.Mutex
	p        *pipeline
	ended    error         // set once
	link     transport     // nil without a connection
	joined   chan struct{} // closed at the first connection
	demand   int           // number of callers that wait for joined
	joinBy   time.Time     // deadline of the last such caller; may be zero
	pinged   time.Time     // when the session's last keep-alive was sent
	leaving  time.Time     // deadline for leaving a member that has sent Goaway; otherwise zero
	failures int           // number of failures since the last response
	lastErr  error         // the last connection error; nil once it delays no call
	failed   string        // address of the last connection; the next attempt to connect tries it last
	cluster  uint64        // ID of the cluster at the last connection; 0 before the first one
	seen     op.Zxid       // the newest zxid in a response or event of this cluster

	phase     Phase     // last one sent to states
	behind    error     // why no member serves the calls and watches; nil if one does
	refusedAt time.Time // when members began to refuse the token; zero while they accept it

	whyLeaving error // valid while leaving is set
	detector
	redials redialBudget
	search  search

	// Only for a session.
	session op.SessionID
	nonce   uint64    // of the current attachment; kept until the response arrives, so that all attempts mean the same attachment
	nonced  time.Time // when nonce was first sent
	lease   sessionDeadline
	slept   time.Duration // value of cfg.asleep that the times here already include
	expiry  *time.Timer   // ends the engine when the session's deadline has passed
	polled  bool          // the log says that a watch was refused

	holdings map[*holding]bool // nil once the engine has ended
	lost     bool              // it has ended without being closed
	lostWith []string          // describes what it held then

	enduring chan struct{} // wakes Endure at and after the session's deadline; nil unless that runs
	onGap    func(error)   // of the session's Keeper; may be nil. Only the goroutine of Keeper.Run uses it
}

const (
	clientWrite = 15 * time.Second
	// batchBytes is the size at which a message is full. Its last frame may exceed the limit.
	batchBytes = 64 << 10
	leaveTime  = 2 * time.Second
)

// newEngine starts an engine. The session's context has the values of the context values, but not its deadline.
func newEngine(values context.Context, cfg *config, open *frame.Open) *engine {
	life, end := context.WithCancelCause(background.Track(context.WithoutCancel(values)))
	e := &engine{
		cfg: cfg, life: life, end: end, open: open, born: time.Now(), done: make(chan struct{}), joined: make(chan struct{}),
		wake: make(chan struct{}, 1), states: make(chan State, 1), p: newPipeline(open != nil), phase: Suspended,
		behind: errNotConnected, holdings: map[*holding]bool{},
	}
	e.work, e.stopWork = context.WithCancelCause(life)
	if cfg.asleep != nil {
		e.slept = cfg.asleep()
	}
	go e.run()
	return e
}

func (e *engine) signal() { wakeup.Signal(e.wake) }

// run keeps a connection as long as one is wanted.
func (e *engine) run() {
	defer close(e.done)
	defer e.logLoss()
	defer close(e.states)
	for e.life.Err() == nil {
		if !e.wanted() {
			select {
			case <-e.wake:
			case <-e.life.Done():
			}
			continue
		}
		if l := e.connect(); l != nil {
			e.serve(l)
		}
	}
}

func (e *engine) wanted() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.session != 0 || e.demand > 0 || e.p.busy()
}

// attach starts to use a connection.
func (e *engine) attach(l transport, t target, w *frame.Welcome, sent time.Time) {
	e.cfg.finder.learn(w.Endpoints)
	e.alive(0)
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.ended != nil {
		return
	}
	// The machine may have slept since Hello was sent.
	sent = sent.Add(-e.wakeUp())
	e.link = l
	e.leaving = time.Time{}
	e.search = search{next: e.search.next, pause: e.search.pause}
	e.cfg.counters.connections.Add(1)
	e.failed = t.addr // tried last after this connection breaks
	proven := sent
	if e.nonce != 0 {
		proven = e.nonced // an earlier attempt may have attached the session, long before this response
	}
	e.nonce, e.pinged = 0, proven // if proven is long ago, a keep-alive is due at once
	// Before seen and the pipeline take anything from w, because it resets both.
	e.knowCluster(w)
	e.seen = max(e.seen, w.Zxid)
	e.p.lacking = l.lacking()
	e.p.attached(w)
	e.refusedAt = time.Time{}
	if e.open != nil {
		e.session = w.Session
		e.lease.begun(proven, w.TTL)
		if e.expiry == nil {
			e.expiry = time.AfterFunc(time.Until(e.lease.stopBy()), e.expire)
		}
		e.tellPhase()
	}
	// A member without a leader greets too. So for calls that the error has delayed, it stays the
	// reason until one of them gets a response.
	if e.behind == nil || !e.p.waiting() {
		e.lastErr = nil
	}
	if !e.p.busy() {
		e.served()
	}
	if isOpen(e.joined) {
		close(e.joined)
	}
	e.cfg.log.Debug("connected", "endpoint", t.Endpoint.String(), "member", w.Member, "session", w.Session)
}

// knowCluster checks whether the endpoints now belong to another cluster than before. If so, it ends all requests and watches:
// zxids of the old cluster mean nothing in the new one, and waiting for one could last forever.
func (e *engine) knowCluster(w *frame.Welcome) {
	before := e.cluster
	e.cluster = w.Cluster
	if before == 0 || before == w.Cluster {
		return
	}
	e.cfg.log.Warn("the endpoints now belong to another cluster", "cluster", w.Cluster, "before", before)
	e.seen = 0
	e.p.end(otherCluster())
}

func otherCluster() *Error {
	return &Error{Code: op.ClusterChanged, Detail: "the endpoints now belong to another cluster"}
}

// serve uses a connection until it breaks.
func (e *engine) serve(l transport) {
	stop := context.AfterFunc(e.life, l.close)
	defer stop()
	ctx, quit := context.WithCancel(e.life)
	var helpers sync.WaitGroup
	tryOthers := func() { helpers.Go(func() { e.tryOthers(ctx, l) }) }
	search := func() { helpers.Go(func() { e.searchRoom(ctx) }) }
	helpers.Go(func() { e.write(ctx, l, tryOthers, search) })
	err := e.read(l)
	l.close()
	quit()
	// Before detach: the writer must not take requests for this connection after they were put back.
	helpers.Wait()
	e.detach(err)
}

func (e *engine) detach(err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.link = nil
	if e.ended != nil {
		return
	}
	e.failures++
	// If this side has closed the connection, the read error says only that, so the reason replaces it.
	switch _, told := errors.AsType[*op.Error](err); {
	case told:
	case !e.leaving.IsZero():
		err = e.whyLeaving
	case e.quit != nil:
		err = e.quit
	}
	e.lastErr = fmt.Errorf("the connection broke: %w", err)
	e.p.detached(e.lastErr)
	needed := e.open != nil || e.p.busy()
	if needed {
		e.fallBehind(e.lastErr)
	}
	switch {
	case e.p.bye != nil: // the member closes the connection of a closed session
	case needed:
		e.cfg.outage.failed(e.cfg.log, slog.LevelInfo, "connection lost", "error", err, "session", e.session)
	default:
		e.cfg.log.Debug("connection lost", "error", err)
	}
}

// errLeft is the reason if the engine closes a connection to try another member.
var errLeft = errors.New("the member can't serve now")

// tellPhase sends the state to e.states if the phase has changed. The caller holds e.mu.
func (e *engine) tellPhase() {
	state := e.stateLocked()
	if state.Phase == e.phase {
		return
	}
	e.phase = state.Phase
	// This drops a state that nobody has received. Senders hold e.mu, so the send below never blocks.
	select {
	case <-e.states:
	default:
	}
	e.states <- state
}

func (e *engine) state() State {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.stateLocked()
}

func (e *engine) stateLocked() State {
	s := State{Phase: Connected, Until: e.lease.until}
	switch {
	case e.ended != nil:
		s.Phase, s.Err = Lost, e.ended
	case e.work.Err() != nil:
		s.Phase, s.Err = Lost, context.Cause(e.work)
	case e.open == nil && e.behind != nil:
		s.Phase, s.Err = Suspended, e.behind
	case e.open == nil:
	case e.link == nil:
		s.Phase, s.Err = Suspended, e.lastErr
	case e.lease.unconfirmed(time.Now()):
		s.Phase, s.Err = Suspended, errUnconfirmed
	}
	return s
}

// minSleep is the shortest sleep that counts. A pause between the readings of two clocks looks like a shorter one, and the reserve for
// clock drift covers it.
const minSleep = 10 * time.Millisecond

// wakeUp returns how long the machine has slept since the last call, and moves the recorded times back by that much. The
// session's timeout continued during the sleep, but the local monotonic clock stood still. The caller holds e.mu.
func (e *engine) wakeUp() time.Duration {
	if e.cfg.asleep == nil {
		return 0
	}
	all := e.cfg.asleep()
	d := all - e.slept
	if d < minSleep {
		return 0
	}
	e.slept = all
	e.nonced = e.nonced.Add(-d)
	e.lease.slept(d)
	if e.expiry != nil && e.ended == nil {
		e.expiry.Reset(time.Until(e.lease.stopBy()))
	}
	return d
}

func (e *engine) expire() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.wakeUp()
	if e.ended != nil {
		return
	}
	endures := e.endures()
	switch why := e.overdue(); {
	case why == nil: // confirmations move the deadline without touching the timer
		// After stopBy, the session may still get a grant.
		e.expiry.Reset(max(time.Until(e.lease.stopBy()), min(time.Until(e.lease.until), overdueCheck)))
	case endures:
		e.expiry.Reset(overdueCheck)
	default:
		e.failLocked(why)
	}
}

// deadline returns when the client gives the session up. The caller holds e.mu.
func (e *engine) deadline() time.Time {
	if background.WorkOf(e.life).HasGrants() {
		return e.lease.stopBy()
	}
	return e.lease.until
}

// overdue returns an error if the session's deadline has passed. The caller holds e.mu.
func (e *engine) overdue() error {
	if time.Until(e.deadline()) > 0 {
		return nil
	}
	why := "nothing has confirmed the session in time"
	if e.lastErr != nil {
		why += fmt.Sprintf(" (%v)", e.lastErr)
	}
	// Unknown, because the cluster may still have the session. Close then tries to end it; see gaveUp.
	return &Error{Code: op.SessionExpired, Outcome: Unknown, Detail: why}
}

// fail ends the engine with all its requests and watches. why is the reason.
func (e *engine) fail(why error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.failLocked(why)
}

func (e *engine) failLocked(why error) {
	if e.ended != nil {
		return
	}
	e.ended = why
	e.countLoss()
	if e.expiry != nil {
		e.expiry.Stop()
	}
	e.tellPhase()
	e.p.end(why)
	e.end(why) // comes last: run then closes states, and tellPhase sends to it
}

// close ends the engine and waits for its goroutines.
func (e *engine) close() {
	e.fail(ErrClosed)
	<-e.done
}
