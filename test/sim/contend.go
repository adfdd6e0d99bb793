package sim

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/lock"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/check"
)

// The locks and elections for which clients compete. In some runs, all of them compete for the same one.
const (
	mutex     = "a"
	shared    = "b"
	semaphore = "c"
	election  = "e"
)

var prizes = []string{mutex, shared, semaphore, election}

// contend acquires locks and leads elections, in one session after the other.
func (c *client) contend() {
	c.inSessions(func(s *conn) { s.rounds(6, 200*time.Millisecond, s.takePart) })
}

func (s *conn) takePart() {
	prize := s.w.profile.Prize
	if prize == "" {
		prize = pick(s.w, prizes)
	}
	switch meddle := s.w.chance(10); {
	case meddle && prize == election:
		to := fmt.Sprint(500 + s.w.rng.IntN(s.w.profile.Contenders))
		_, err := lock.Transfer(s.ctx, s, election, to, "ops")
		s.meddled(err)
	case meddle:
		_, err := lock.Break(s.ctx, s, prize, 0, "ops")
		s.meddled(err)
	case prize == election:
		s.campaign()
	default:
		s.lock(prize)
	}
}

func (s *conn) meddled(err error) {
	if err == nil {
		s.w.count.Broken++
	}
	s.expects(err, op.NoLock, op.NotHolder, op.NotLeaderCandidate, op.SessionExpired)
}

func (s *conn) spec(name string) (spec lock.Spec, rule op.Rule) {
	spec = lock.Spec{Name: name, Owner: fmt.Sprint(s.client.id), Rand: names{s.w}}
	switch {
	case name == semaphore:
		spec.Mode = lock.Slot
		spec.Slots = 2
		rule.Slots = 2
	case name == shared && s.w.chance(50):
		spec.Mode, rule.Shared = lock.Read, true
	case name == shared:
		spec.Mode = lock.Write
	case s.w.chance(20):
		spec.AtLeast = time.Duration(1+s.w.rng.IntN(1000)) * time.Millisecond
	}
	if (spec.Mode == lock.Exclusive || spec.Mode == lock.Write) && s.w.chance(60) {
		spec.Delay = time.Duration(1+s.w.rng.IntN(5000)) * time.Millisecond
	}
	return spec, rule
}

func (s *conn) lock(name string) {
	spec, rule := s.spec(name)
	l, err := lock.NewLock(s, spec)
	if err != nil {
		panic(err)
	}
	turn := s.newTurn(&check.Turn{Dir: recipe.LocksDir + "/" + name, Rule: rule, AtLeast: spec.AtLeast, Owner: spec.Owner, Delay: spec.Delay})
	take := l.Acquire
	if s.w.chance(15) {
		take = l.Try
	}
	ctx, cancel := s.waitContext()
	defer cancel()
	g, err := take(ctx)
	if !s.answered(turn, err) {
		return
	}
	s.w.count.Grants++
	turn.Path, turn.Token = g.Path, g.Token
	if rule == (op.Rule{}) {
		s.use(&op.Holder{Dir: turn.Dir, Token: turn.Token}, name, turn.Token)
	}
	s.sleep(s.w.between(0, time.Second))
	if spec.Delay > 0 && s.w.chance(30) {
		s.crash()
		return
	}
	s.expects(g.Release(s.ctx), op.NotHolder, op.SessionExpired)
}

func (s *conn) campaign() {
	e, err := lock.NewElection(s, lock.Candidacy{
		Name: election, Rand: names{s.w},
		ID: fmt.Sprint(s.client.id), Priority: s.w.rng.IntN(3) / 2,
	})
	if err != nil {
		panic(err)
	}
	turn := s.newTurn(&check.Turn{Dir: recipe.ElectionsDir + "/" + election, Leads: true})
	ctx, cancel := s.waitContext()
	defer cancel()
	term, err := e.Campaign(ctx)
	if !s.answered(turn, err) {
		return
	}
	s.w.count.Terms++
	turn.Path, turn.Token = term.Path, term.Token
	s.use(&op.Term{Dir: turn.Dir, Token: turn.Token}, election, turn.Token)
	s.sleep(s.w.between(0, time.Second))
	s.expects(term.Resign(s.ctx), op.NotHolder, op.SessionExpired)
}

// names has the random names for recipes.
type names struct{ w *world }

func (n names) Read(p []byte) (int, error) {
	for i := 0; i < len(p); i += 8 {
		var b [8]byte
		binary.BigEndian.PutUint64(b[:], n.w.rng.Uint64())
		copy(p[i:], b[:])
	}
	return len(p), nil
}

// newTurn starts to record an attempt to acquire a lock or to lead.
func (s *conn) newTurn(t *check.Turn) *check.Turn {
	t.Client = s.client.id
	t.Session = s.id
	t.Asked = s.w.moment()
	s.turns = append(s.turns, t)
	s.w.history.Turns = append(s.w.history.Turns, t)
	return t
}

// waitContext returns a context for waiting. It may end before the client gets the lock. Sometimes the client's process
// is paused instead, and doesn't notice that its session ends while it waits.
func (s *conn) waitContext() (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(context.Background())
	switch s.w.rng.IntN(10) {
	case 0, 1, 2, 3:
		s.w.after(s.w.between(0, 8*time.Second), cancel)
	case 4:
		s.w.after(s.w.between(0, 2*time.Second), func() {
			if ctx.Err() == nil && !s.w.ending && s.ctx.Err() == nil {
				s.pauseProcess()
			}
		})
	}
	return ctx, cancel
}

// answered records the end of an attempt, and reports whether it was successful.
func (s *conn) answered(t *check.Turn, err error) bool {
	t.Ended = s.w.moment()
	s.w.note("client %d in %v was answered about %s: %v", t.Client, t.Session, t.Dir, err)
	switch {
	case err == nil:
		t.Told, t.Granted = t.Ended, s.decided
	case errors.Is(err, &op.Error{Code: op.SessionExpired}):
		s.w.count.Orphaned++
	case errors.Is(err, context.Canceled):
		s.w.count.GaveUp++
	}
	s.expects(err, op.LockHeld, op.NotHolder, op.SessionExpired)
	return err == nil
}

// expects fails the run if there is an error that has none of the codes.
func (s *conn) expects(err error, codes ...op.Code) {
	for _, c := range codes {
		if errors.Is(err, &op.Error{Code: c}) {
			return
		}
	}
	if err != nil && s.ctx.Err() == nil {
		s.w.fail("client %d in %v met an error that it should not: %v", s.client.id, s.id, err)
	}
}

// use writes with the token of a lock, sometimes long after the session has ended, and presents the token to a fence
// register.
func (s *conn) use(fence op.Op, resource string, token op.Zxid) {
	s.sleep(s.w.between(0, time.Second))
	if !s.w.ending && s.w.chance(15) {
		s.pauseProcess()
		s.waitWhilePaused()
	}
	s.fenced(fence, resource)
	if s.w.chance(50) {
		return
	}
	by := s
	if s.w.now > s.until {
		by = s.client.connect()
		if by == nil {
			return
		}
		defer by.leave()
	}
	_, err := lock.Pass(by.ctx, by, resource, token)
	by.expects(err, op.StaleToken, op.SessionExpired)
}

// fenced writes without a session, like another program to which the holder has passed its token.
func (s *conn) fenced(fence op.Op, resource string) {
	s.n++
	path := "/guarded-" + resource
	res := s.write(&op.Request{
		Key: &op.Key{Principal: "world", Key: fmt.Sprintf("f%d-%d", s.client.id, s.n)},
		Op:  &op.Txn{If: []op.Op{fence}, Then: []op.Op{&op.Create{Path: path, Data: fmt.Append(nil, s.n), Replace: true}}},
	})
	switch {
	case res == nil:
	case res.Err == nil:
		s.w.count.Fenced++
	case res.Err.Code == op.StaleToken:
		s.w.count.Stale++
	case isDecided(res):
		s.w.fail("a fenced write got %v", res.Err)
	}
}

// observe follows the election, in one session after the other.
func (c *client) observe() {
	c.inSessions((*conn).watchLeaders)
}

func (s *conn) watchLeaders() {
	o, err := lock.Observe(s, election)
	if err != nil {
		panic(err)
	}
	for !s.w.ending {
		l, err := o.Next(s.ctx)
		if err != nil {
			s.expects(err, op.SessionExpired)
			return
		}
		s.w.count.Sightings++
		s.w.history.Sightings = append(s.w.history.Sightings,
			check.Sighting{Observer: s.client.id, Dir: recipe.ElectionsDir + "/" + election, Token: l.Token})
	}
}
