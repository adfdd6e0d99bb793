package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/op"
)

// steady is a Go client with all endpoints and a session with the default timeout, together with the member's side of its
// WebSocket. It makes one call after the other. Unlike client, it leaves a member only when the real one would:
//
//   - The member is stale at one of its sweeps, or has confirmed no keep-alive for half of the timeout.
//   - A call fails, or has no result after the request timeout.
//   - The member's process has ended, or its machine has been silent for a while.
//
// The real client may also leave when another member answers faster. The own link of a steady client is always healthy.
type steady struct {
	*task
	id    int
	pause time.Duration // between two calls

	at   *process // nil while there is no connection
	left *member  // tried last
	wake func()   // ends the wait for a response

	session *op.SessionInfo // nil if there is none
	seq     uint64
	until   time.Duration // the session, and so each lock of it, is valid until then

	pinged      time.Duration
	unconfirmed time.Duration // when the oldest unconfirmed keep-alive was sent; 0 if there is none
	heard       time.Duration // when the member was last alive

	calls []*timedCall
	moves []incident
	lost  []incident // sessions
}

// timedCall is a call of a steady client with all its attempts.
type timedCall struct {
	began, ended time.Duration // ended is 0 while the call is in progress
	at           []*member     // where it was sent
}

// incident is something that a promise may forbid.
type incident struct {
	at   time.Duration
	who  *member
	what string
}

func (i incident) String() string { return fmt.Sprintf("at %.3f, %s", i.at.Seconds(), i.what) }

// Times of the Go client and the WebSocket front end.
const (
	sessionTimeout = op.DefaultSessionTimeout
	pingInterval   = sessionTimeout / 5
	helloTimeout   = sessionTimeout / 3
	silentMachine  = 2600 * time.Millisecond
	sweepInterval  = time.Second
)

// largeValue is the size of every fourth value that a steady client writes.
const largeValue = 8 << 10

// newSteady starts a client that first connects to m.
func (w *world) newSteady(id int, m *member, pause time.Duration) *steady {
	s := &steady{id: id, pause: pause, wake: func() {}}
	w.spawn(func(t *task) {
		s.task = t
		for !s.greet(m) {
			s.sleep(pause)
		}
		w.spawn(s.supervise)
		for n := 0; ; n++ {
			s.call(n)
			s.sleep(w.between(pause/2, 2*pause))
		}
	})
	return s
}

// call makes the nth call, at one member after the other until it succeeds. Every fifth one is a linearizable read.
func (s *steady) call(n int) {
	c := &timedCall{began: s.w.now}
	s.calls = append(s.calls, c)
	for c.ended == 0 {
		s.connect()
		c.at = append(c.at, s.at.m)
		var err error
		switch n % 5 {
		case 0:
			err = s.read()
		case 1:
			err = s.write(largeValue)
		default:
			err = s.write(20)
		}
		if err != nil {
			s.leave(err)
			continue
		}
		c.ended = s.w.now
	}
}

func (s *steady) write(size int) error {
	x := &op.Create{Path: fmt.Sprint("/steady", s.id), Data: make([]byte, size), Replace: true}
	_, err := s.submit(s.at, &op.Request{Session: s.session.ID, Epoch: s.session.Epoch, Seq: s.seq, Ack: s.seq, Op: x}, s.w.profile.RequestTimeout)
	if err == nil {
		s.seq++
	}
	return err
}

var errNoAnswer = op.Errorf(op.NoQuorum, "no response in time")

func (s *steady) read() error {
	var abandon func() bool
	var err error = errNoAnswer
	s.await(s.w.profile.RequestTimeout, func(done func()) {
		s.wake = done
		abandon = s.at.replica.ViewLater(op.ReadOptions{Level: op.Linearizable}, func(_ *fsm.View, _ op.ReadInfo, e error) {
			err = e
			done()
		})
		s.at.wake()
	})
	if abandon != nil {
		abandon()
	}
	return err
}

func (s *steady) submit(l *process, r *op.Request, limit time.Duration) (*op.Result, error) {
	var abandon func() bool
	res := op.Result{Err: errNoAnswer}
	s.await(limit, func(done func()) {
		s.wake = done
		abandon = l.replica.Submit(r, func(got *op.Result) {
			res = *got
			done()
		})
		l.wake()
	})
	abandon()
	if res.Err == nil {
		return &res, nil
	}
	if res.Err.Code == op.SessionExpired {
		s.lose("the cluster has ended it")
	}
	return nil, res.Err
}

// connect tries the members in random order until one of them has resumed the session, or opened a new one.
func (s *steady) connect() {
	for s.at == nil {
		others := slices.DeleteFunc(slices.Clone(s.w.members), func(m *member) bool { return m == s.left })
		s.w.rng.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
		if !slices.ContainsFunc(append(others, s.left), s.greet) {
			s.sleep(s.w.between(25*time.Millisecond, time.Second))
		}
	}
}

func (s *steady) greet(m *member) bool {
	l, sent := m.process, s.w.now
	if l == nil || l.stale() != nil {
		return false
	}
	var hello op.Op = &op.OpenSession{Secret: op.Hash{1}, Timeout: sessionTimeout}
	if s.session != nil {
		hello = &op.Attach{Session: s.session.ID, Secret: op.Hash{1}, Nonce: s.w.rng.Uint64() | 1}
	}
	res, err := s.submit(l, &op.Request{Op: hello}, helloTimeout)
	if err != nil {
		s.w.note("client %d can't connect to %v: %v", s.id, m, err)
		return false
	}
	s.w.note("client %d is connected to %v", s.id, m)
	s.at = l
	s.session = res.Session
	s.seq = res.Session.NextSeq
	s.pinged = sent
	s.unconfirmed = 0
	s.heard = s.w.now
	s.confirmed(sent)
	return true
}

func (s *steady) confirmed(sent time.Duration) {
	s.until = max(s.until, sent+sessionTimeout-sessionTimeout/100)
}

// supervise runs the timers of the session and the connection.
func (s *steady) supervise(t *task) {
	const checksPerSweep = 10
	for n := s.w.rng.IntN(checksPerSweep); ; n++ {
		t.sleep(sweepInterval / checksPerSweep)
		l, now := s.at, s.w.now
		if l != nil && !l.dead {
			s.heard = now
		}
		switch {
		case s.session != nil && now > s.until:
			s.lose("nothing has confirmed it in time")
		case l == nil:
		case l.dead:
			if !l.power || now > s.heard+silentMachine {
				s.leave("the connection broke")
			}
		case n%checksPerSweep == 0 && l.stale() != nil:
			s.leave(l.stale())
		case s.unconfirmed != 0 && now > s.unconfirmed+sessionTimeout/2:
			s.leave("it confirms no keep-alive")
		case now >= s.pinged+pingInterval:
			s.ping(l)
		}
	}
}

func (s *steady) ping(l *process) {
	sent, attachment := s.w.now, s.session
	s.pinged = sent
	if s.unconfirmed == 0 {
		s.unconfirmed = sent
	}
	l.replica.KeepAliveLater(s.session.ID, func(error) {}, func(_ time.Duration, err error) {
		if err == nil && s.session == attachment && s.at == l {
			s.unconfirmed = 0
			s.confirmed(sent)
		}
	})
}

// leave closes the connection, if there is one.
func (s *steady) leave(why any) {
	if s.at != nil {
		s.moves = append(s.moves, s.w.incident(s.at.m, "client %d leaves %v: %v", s.id, s.at.m, why))
		s.left, s.at = s.at.m, nil
		s.wake()
	}
}

// lose gives up the session. The next connection opens a new one.
func (s *steady) lose(why string) {
	if s.session != nil {
		s.lost = append(s.lost, s.w.incident(nil, "client %d loses its session: %s", s.id, why))
		s.session = nil
		s.leave("its session is lost")
	}
}

// incident writes a line to the trace, and returns it.
func (w *world) incident(who *member, format string, args ...any) incident {
	w.note(format, args...)
	return incident{w.now, who, fmt.Sprintf(format, args...)}
}

// stale returns why the member sends its clients away, or nil.
func (l *process) stale() *op.Error {
	why, _ := l.replica.Stale()
	return why
}
