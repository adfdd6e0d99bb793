package coord

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/op"
)

// read receives and handles messages until the connection breaks.
func (e *engine) read(l transport) error {
	for {
		message, err := l.read()
		if err != nil {
			return err
		}
		e.alive(0)
		e.arriving.Store(0)
		if err := e.take(message); err != nil {
			return err
		}
	}
}

// take handles the frames of one message. An error ends the connection.
func (e *engine) take(message []byte) error {
	d := frame.FromServer(message)
	e.mu.Lock()
	defer e.mu.Unlock()
	for e.ended == nil {
		f, err := d.Next()
		if err == io.EOF {
			e.signal() // responses make space for more requests
			return nil
		}
		if err == nil {
			err = e.handle(f)
		}
		if err != nil {
			return err
		}
	}
	return e.ended
}

// handle processes one frame. The caller holds e.mu.
func (e *engine) handle(f frame.Frame) error {
	switch f := f.(type) {
	case *frame.Reply:
		e.seen = max(e.seen, f.Info.Zxid)
		if f.Result != nil {
			e.seen = max(e.seen, f.Result.Zxid)
			if err := f.Result.Err; err != nil && err.Code == op.ClusterChanged {
				e.seen = 0 // the cluster was restored from a backup, so the old zxid is no longer valid
			}
		}
		if s := e.p.watches.byID(f.ID); s != nil && f.Result != nil {
			return e.awaited(s, f)
		}

		ofCall := e.p.calls[f.ID] != nil // a member answers a cancellation even if it can't serve
		v := e.p.reply(f)
		if ofCall && v != move {
			e.lastErr = nil
		}
		return e.follow(v, f.Result)
	case *frame.Pong:
		e.wakeUp()
		e.lease.confirmed(f.ID, f.TTL)
		e.failures, e.lastErr = 0, nil
		e.p.rests.served()
		e.tellPhase()
	case *frame.Failed:
		return e.refused(f)
	case *frame.SessionEnded:
		return e.sessionEnded(f)
	case *frame.Goaway:
		e.cfg.finder.learn(f.Endpoints)
		if e.leaving.IsZero() {
			e.leaving, e.whyLeaving = time.Now().Add(leaveTime), fmt.Errorf("%w (%s)", errLeft, f.Reason)
		}
	case *frame.Welcome:
		return errors.New("the member said welcome twice")
	default:
		e.watchFrame(f)
	}
	return nil
}

func (e *engine) follow(v verdict, r *op.Result) error {
	switch v {
	case move:
		e.whyLeaving = errLeft
		if r.Err != nil { // a success can be the last response that an earlier refusal has waited for
			e.whyLeaving = fmt.Errorf("%w: %w", errLeft, r.Err)
		}
		if e.leaving.IsZero() {
			return e.whyLeaving
		}
		return nil // after Goaway, further responses may say that writes had no effect
	case pause:
		return nil
	}
	e.failures = 0
	e.p.rests.served()
	e.served()
	if e.open != nil && r != nil && r.Err != nil && r.Err.Code == op.SessionExpired {
		e.failLocked(sessionOver())
	}
	return nil
}

func sessionOver() *Error {
	return &Error{Code: op.SessionExpired, Outcome: Decided, Detail: "the session has ended"}
}

func (e *engine) refused(f *frame.Failed) error {
	if s := e.p.watches.byID(f.ID); s != nil {
		e.endWatch(s, s.pos, f.Err)
		return nil
	}
	if f.ID == 0 {
		return f.Err
	}
	if ends(f.Err) && e.open != nil {
		e.failLocked(f.Err)
	}
	if transient(f.Err.Code) && again(f.Err) == move { // a keep-alive was refused, and the session's time is running
		return fmt.Errorf("%w: %w", errLeft, f.Err)
	}
	return nil // the next keep-alive may be confirmed
}

// sessionEnded handles the end of the session, or of its attachment to this connection. Only this client has the secret, so a
// newer attachment comes from an attempt to connect that it had given up. In that case the engine attaches the session again.
func (e *engine) sessionEnded(f *frame.SessionEnded) error {
	if (f.Err != nil && f.Err.Code == op.Superseded) || e.open == nil {
		return f.Err
	}
	e.failLocked(sessionOver())
	return f.Err
}

func (e *engine) watchFrame(f frame.Frame) {
	switch f := f.(type) {
	case *frame.Watching:
		if s := e.p.watches.byID(f.Watch); s != nil {
			e.p.watches.confirm(s)
			s.watching(f)
			e.served()
		}
	case *frame.Initial:
		e.seen = max(e.seen, f.Pos)
		if s := e.p.watches.byID(f.Watch); s != nil {
			s.addState(f)
		}
	case *frame.Events:
		e.seen = max(e.seen, f.Pos)
		if s := e.p.watches.byID(f.Watch); s != nil && s.events(f) {
			e.p.watches.pause(s)
		}
	case *frame.Bookmark:
		if s := e.p.watches.byID(f.Watch); s != nil {
			s.bookmark(f.Pos)
		}
	case *frame.Ended:
		if s := e.p.watches.byID(f.Watch); s != nil {
			e.endWatch(s, f.Pos, f.Err)
		}
	}
}

// awaited handles the response to an await, and ends the await. After a temporary error, the await is sent again instead.
func (e *engine) awaited(s *subscription, f *frame.Reply) error {
	if err := f.Result.Err; err != nil && transient(err.Code) {
		e.endWatch(s, s.pos, err)
		return nil
	}
	e.p.watches.remove(s)
	s.put(item{answer: new(answerOf(f))})
	return e.follow(fine, f.Result)
}

// endWatch handles a watch that the server has ended. If err is temporary, the watch continues at its last zxid after a
// pause. Otherwise it fails.
func (e *engine) endWatch(s *subscription, pos op.Zxid, err *op.Error) {
	if !transient(err.Code) {
		e.p.watches.remove(s)
		s.fail(err)
		e.served()
		return
	}
	if why := e.awaitRoom(s, err); why != nil {
		e.p.watches.remove(s)
		s.fail(why)
		return
	}

	e.fallBehind(err)
	// The member's zxid may be ahead of the last event, which spares the next watch that part of the history.
	if s.placed {
		s.pos = max(s.pos, pos)
	}
	e.p.watches.rest(s)
	e.p.rests.watches.refuse(err)
}
