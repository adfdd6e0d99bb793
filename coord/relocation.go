package coord

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/coord-kv/coord/internal/base/wakeup"
	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/op"
)

// While a member keeps refusing a watch, the engine searches for a member with room. It moves only
// after a trial, in which that member has admitted all its watches on a second connection. Without
// the trial, clients would circle among full members, and lose the watches that they had.
// docs/internals/decisions/0022-a-client-tries-a-member-before-it-moves.md has the alternatives.

const (
	// searchAfter is how long a watch is refused before a search. A shorter shortage is no reason.
	searchAfter = time.Second
	// maxSearchPause limits the time between two searches, which doubles from searchAfter.
	maxSearchPause = time.Minute
)

var errNoRoom = errors.New("the member has no room for a watch, and another one has")

// search is the state of the search for room. It is guarded by engine.mu.
type search struct {
	due     bool // the writer is to start one
	running bool
	next    time.Time     // none starts earlier, also on a later connection
	pause   time.Duration // the upper limit of the last pause

	found  string    // address of the member that has passed the trial
	moveBy time.Time // the move to found is given up at this time
	trial  transport // keeps the room at found from other clients; may be nil or closed
}

// wantRoom is called for each refusal of a watch that waits for room. The caller holds e.mu.
func (e *engine) wantRoom(s *subscription) {
	now := time.Now()
	admitted := s.state == watchRunning // the member lacks memory for a response, which no trial shows
	if admitted || e.search.running || now.Sub(s.refused) < searchAfter || now.Before(e.search.next) {
		return
	}
	e.search.due = true
}

// searchRoom prepares a move if another member has room for all watches.
func (e *engine) searchRoom(ctx context.Context) {
	e.mu.Lock()
	at, cluster := e.failed, e.cluster
	watches := e.trialWatches()
	// Behind a load balancer, the same address may lead to another member. The connection after the
	// trial may then get any member, so only a client with nothing to lose tries that.
	sameToo := e.open == nil && !slices.ContainsFunc(e.p.watches.all(), (*subscription).hasRoom)
	e.mu.Unlock()

	all := slices.DeleteFunc(e.cfg.finder.round(ctx, at), func(t target) bool { return t.addr == at && !sameToo })
	try := func(ctx context.Context, i int) (transport, error) { return e.tryRoom(ctx, all[i], cluster, watches) }
	var passed attempt[transport]
	for a := range race(ctx, len(all), hedgeDelay, try, transport.close) {
		if a.err == nil {
			passed = a
			break
		}
		e.cfg.log.Debug("another member can't take the watches", "addr", all[a.i].addr, "error", a.err)
	}

	e.mu.Lock()
	defer e.mu.Unlock()
	x, now := &e.search, time.Now()
	if now.Sub(x.next) > maxSearchPause { // this is a new shortage
		x.pause = searchAfter
	}
	x.pause = min(2*x.pause, maxSearchPause)
	x.next = now.Add(x.pause/2 + time.Duration(e.cfg.float()*float64(x.pause/2)))
	x.running = false

	if passed.got == nil {
		return
	}
	if !slices.ContainsFunc(e.p.watches.all(), (*subscription).lacksRoom) {
		go passed.got.close() // it may block, and e.mu is held
		return
	}

	x.found, x.trial = all[passed.i].addr, passed.got
	x.moveBy = now.Add(leaveTime)
	x.next = later(x.next, x.moveBy.Add(leaveTime+dialTime)) // requests go on between two attempts
	e.signal()
	go e.limitTrial(passed.got)
}

// limitTrial closes the connection of a trial, in case the engine doesn't move.
func (e *engine) limitTrial(l transport) {
	defer l.close()
	_ = wakeup.Sleep(e.life, leaveTime+dialTime) // the engine's end is as good
}

// endTrial frees the room that a trial has kept, for the connection that has just been dialled.
func (e *engine) endTrial() {
	e.mu.Lock()
	l := e.search.trial
	e.mu.Unlock()

	if l != nil {
		l.close()
	}
}

// checkMove reports whether requests must wait for a move. It sets e.quit once the connection can
// be closed without harm: no outcome becomes unknown, and the session has its time. Unlike after
// Goaway, the engine stays if that takes too long. The caller holds e.mu.
func (e *engine) checkMove(now time.Time) (moving bool) {
	if !now.Before(e.search.moveBy) {
		return false
	}
	if e.p.idle() && len(e.lease.pings) == 0 {
		e.quit, e.better = errNoRoom, e.search.found
		e.failures = 0 // the trial keeps the room only for a short time
	}
	return true
}

// trialWatches returns requests that take as much room as the watches, but get no state or data.
// The caller holds e.mu.
func (e *engine) trialWatches() (all []frame.Watch) {
	for _, s := range e.p.watches.all() {
		w := frame.Watch{ID: e.p.id(), Path: s.want.Path, Scope: s.want.Scope, Types: s.want.Types}
		// Another member may lack the history that a watch needs, and would end it for good.
		if s.placed && !s.policy.polls() && !s.restarts() {
			w.Start, w.Since = frame.FromSince, s.pos
		} else {
			w.Start, w.Options = frame.FromNow, op.ReadOptions{Level: op.Eventual}
		}
		all = append(all, w)
	}
	return all
}

// tryRoom returns a connection on which t, a member of the cluster, has admitted all the watches.
func (e *engine) tryRoom(ctx context.Context, t target, cluster uint64, watches []frame.Watch) (transport, error) {
	ctx, cancel := context.WithTimeout(ctx, helloTime)
	defer cancel()
	l, err := e.dial(ctx, t, func(int) {})
	if err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, l.close)()

	w, err := sayHello(l, &frame.Hello{ID: 1, Client: clientName, Credentials: e.cfg.credentials}, helloTime)
	switch {
	case err != nil:
	case w.Cluster != cluster:
		err = errors.New("it belongs to another cluster")
	case uint64(len(watches)) > w.Watches:
		err = fmt.Errorf("it allows only %d watches on a connection", w.Watches)
	default:
		go requestWatches(l, watches) // the member may read no more until its responses have been read
		err = awaitWatches(l, len(watches))
	}
	if err != nil {
		l.close()
		return nil, err
	}
	return l, nil
}

// requestWatches sends the requests. After an error it closes l, so that the reader fails.
func requestWatches(l transport, watches []frame.Watch) {
	var b []byte
	for i := range watches {
		b = frame.Append(b, &watches[i])
		if len(b) < batchBytes && i+1 < len(watches) {
			continue
		}
		if l.write(b, helloTime) != nil {
			l.close()
			return
		}
		b = b[:0]
	}
}

// awaitWatches reads until n watches are admitted, or one is refused.
func awaitWatches(l transport, n int) error {
	for n > 0 {
		message, err := l.read()
		if err != nil {
			return err
		}

		d := frame.FromServer(message)
		for f, err := d.Next(); err != io.EOF; f, err = d.Next() {
			if err != nil {
				return err
			}
			switch f := f.(type) {
			case *frame.Watching:
				n--
			case *frame.Failed:
				if f.Err.Code != op.Denied { // all members deny alike, and such a watch needs no room
					return f.Err
				}
				n--
			case *frame.Goaway:
				return errLeft
			}
		}
	}
	return nil
}

func (s *subscription) hasRoom() bool   { return s.refused.IsZero() }
func (s *subscription) lacksRoom() bool { return !s.hasRoom() }
