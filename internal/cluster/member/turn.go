package member

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/coord-kv/coord/internal/cluster/peer"
	"github.com/coord-kv/coord/internal/cluster/replica/core"
	"github.com/coord-kv/coord/internal/protocol/condition"
	"github.com/coord-kv/coord/internal/protocol/health"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/op/wire"
)

// turn lets the voters stop one at a time. A voter first claims the turn, and then asks all other voters. It keeps the turn only if each
// of them is ready and has no claim. Of two voters that do this, the later one sees the claim of the earlier one. At worst, both give up,
// and try again.
//
// A claim ends with its process. The member then counts as down, and after its start as not ready, so the others go on waiting.
//
// The leader could hand out the turn instead. But it would have to pass that knowledge on in an election.
type turn struct {
	questions questions[turnReply]
	askers    chan turnAsker

	// The times are those of Member.uptime.
	mu         sync.Mutex
	claims     int           // calls of MayStop that are asking the others
	heldUntil  time.Duration // after a yes
	stopping   bool
	wantsUntil time.Duration // after any call
	readyAt    time.Duration // when Status last saw this member ready
	logged     string        // the reason of the last verdict in the log
}

type turnAsker struct{ member, question uint64 }

// turnReply is the response of another voter.
type turnReply struct {
	member   uint64
	wants    bool   // it wants to stop too
	obstacle string // why the asker must wait; "" if it needn't
}

const (
	turnHold  = 5 * time.Minute // long enough to install a package; a caller that stops nothing blocks the others for this long
	turnWish  = 5 * time.Second // how long a call shows that the member wants to stop
	turnReach = 3 * time.Second // for the responses

	// brokenAfter is how long a member must have been unready until it may stop regardless of the others. It outlasts an election,
	// in which no member is ready, by more than statusInterval.
	brokenAfter = 15 * time.Second
)

// MayStop says whether this member can stop now without harm to the majority. After a yes for a healthy voter, no other healthy
// voter gets one until this member is back, or has gone on running for turnHold.
func (m *Member) MayStop(ctx context.Context) health.StopVerdict {
	v := m.decideStop(ctx)
	v.Member = m.cfg.Name
	t := &m.turn
	t.mu.Lock()
	defer t.mu.Unlock()
	if v.Reason != t.logged { // nobody sees the output of a preStop hook
		t.logged = v.Reason
		if v.MayStop {
			m.log.Info("this member may stop", "reason", v.Reason)
		} else {
			m.log.Info("waiting for the turn to stop", "reason", v.Reason)
		}
	}
	return v
}

func (m *Member) decideStop(ctx context.Context) health.StopVerdict {
	t := &m.turn
	t.mu.Lock()
	t.claims++
	t.wantsUntil = m.uptime.At(time.Now()) + turnWish
	t.mu.Unlock()
	granted := false
	defer func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.claims--
		if granted {
			t.heldUntil = m.uptime.At(time.Now()) + turnHold
		}
	}()

	s := m.Status()
	switch {
	case m.replica.Load() == nil, m.removed.Load(), !s.Ready && m.unreadyFor() > max(brokenAfter, 20*m.electionTimeout()):
		return health.StopVerdict{MayStop: true, Reason: "it doesn't serve: " + s.Reason}
	case s.Ready && s.Role == "learner":
		return health.StopVerdict{MayStop: true, Reason: "it has no vote"}
	}
	obstacle, allWant := m.askVoters(ctx, &s)
	if obstacle == "" && !s.Ready {
		obstacle = notReady(&s)
	}
	if obstacle != "" {
		return health.StopVerdict{Reason: obstacle, AllStopping: allWant}
	}
	granted = true
	if len(otherVoters(&s)) == 0 {
		return health.StopVerdict{MayStop: true, Reason: "it is the only voter"}
	}
	return health.StopVerdict{MayStop: true, Reason: "all other voters are ready"}
}

// askVoters returns the first reason why this member must wait for another voter, and whether all those that are up want to stop.
func (m *Member) askVoters(ctx context.Context, s *op.Status) (obstacle string, allWant bool) {
	ctx, cancel := context.WithTimeout(ctx, turnReach)
	defer cancel()
	question, replies := m.turn.questions.begin(m.boot)
	defer m.turn.questions.end(question)
	asked := map[uint64]bool{}
	for _, x := range otherVoters(s) {
		if x.Up && m.network.Send(x.ID, peer.Urgent, core.FrameTurnRequest, wire.Uint(nil, question)) {
			asked[x.ID] = true
		}
	}
	got := map[uint64]turnReply{}
	for len(got) < len(asked) && ctx.Err() == nil {
		select {
		case r := <-replies:
			got[r.member] = r
		case <-ctx.Done():
		}
	}
	obstacle, allWant = unavailableVoter(s), true
	for _, x := range otherVoters(s) {
		r, responded := got[x.ID]
		if !responded {
			r.obstacle = x.Name + " doesn't respond"
		}
		obstacle = cmp.Or(obstacle, r.obstacle)
		allWant = allWant && (r.wants || !x.Up)
	}
	return obstacle, allWant
}

func otherVoters(s *op.Status) (voters []op.MemberProgress) {
	for _, x := range s.Plan.Members {
		if x.Role == op.Voter && x.ID != s.Member {
			voters = append(voters, x)
		}
	}
	return voters
}

// unavailableVoter describes the first other voter that is down or behind, or returns "".
func unavailableVoter(s *op.Status) (why string) {
	for _, x := range otherVoters(s) {
		why = cmp.Or(why, health.Unavailable(x.Name, x.Up, x.Behind))
	}
	return why
}

func notReady(s *op.Status) string { return s.Name + " isn't ready: " + s.Reason }

// BeginStop tells the other voters, if they ask, that this member is stopping. It still looks healthy while it finishes its requests.
func (m *Member) BeginStop() {
	m.turn.mu.Lock()
	defer m.turn.mu.Unlock()
	m.turn.stopping = true
}

func (m *Member) noteReady() {
	m.turn.mu.Lock()
	defer m.turn.mu.Unlock()
	m.turn.readyAt = m.uptime.At(time.Now())
}

func (m *Member) unreadyFor() time.Duration {
	m.turn.mu.Lock()
	defer m.turn.mu.Unlock()
	return m.uptime.At(time.Now()) - m.turn.readyAt
}

// receiveTurnRequest leaves the response to watchStatus, because Status may block.
func (m *Member) receiveTurnRequest(from uint64, payload []byte) {
	r := wire.NewReader(payload)
	asker := turnAsker{from, r.Uint()}
	if err := r.Done(); err != nil {
		m.conditions.Raise(condition.InvalidMessage, "", "couldn't decode its request to stop: "+err.Error(), "peer", from)
		return
	}
	select {
	case m.turn.askers <- asker:
	default: // the asker waits, and asks again
	}
}

func (m *Member) sendTurnReply(to turnAsker) {
	s := m.Status()
	t, now := &m.turn, m.uptime.At(time.Now())
	t.mu.Lock()
	claimed := t.claims > 0
	held := now < t.heldUntil
	stopping := t.stopping
	wants := claimed || held || stopping || now < t.wantsUntil
	t.mu.Unlock()
	obstacle := ""
	switch {
	case stopping:
		obstacle = s.Name + " is stopping"
	case held:
		obstacle = s.Name + " has the turn to stop"
	case claimed:
		obstacle = s.Name + " wants to stop too"
	case !s.Ready:
		obstacle = notReady(&s)
	case unavailableVoter(&s) != "": // the asker may be the only link between the others
		obstacle = "as seen from " + s.Name + ", " + unavailableVoter(&s)
	}
	m.network.Send(to.member, peer.Urgent, core.FrameTurn, wire.String(wire.Bool(wire.Uint(nil, to.question), wants), obstacle))
}

func (m *Member) receiveTurnReply(from uint64, payload []byte) {
	r := wire.NewReader(payload)
	question := r.Uint()
	reply := turnReply{from, r.Bool(), r.String()}
	if err := r.Done(); err != nil {
		m.conditions.Raise(condition.InvalidMessage, "", "couldn't decode its response to a request to stop: "+err.Error(), "peer", from)
		return
	}
	m.turn.questions.deliver(question, reply)
}
