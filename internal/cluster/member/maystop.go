package member

import (
	"context"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/coord-kv/coord/internal/cluster/maystop"
	"github.com/coord-kv/coord/internal/health"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/op"
)

// turns collects the facts by which package maystop decides whether this member may stop.
// maystopframes.go talks to the other members.
type turns struct {
	rounds    singleflight.Group // calls that overlap share one question
	questions questions[turnReply]
	askers    chan turnAsker

	// The core takes mu, so its holder must not wait for the core. The times are those of Member.uptime.
	mu        sync.Mutex
	ledger    maystop.Ledger
	listeners []uint64      // members that this one has contact with
	readyAt   time.Duration // when Status last saw this member ready
	logged    string        // the reason of the last verdict in the log
}

const (
	// brokenAfter is how long a member must have been unready to count as broken. It outlasts an election, in which no member is
	// ready, by more than statusInterval.
	brokenAfter = 15 * time.Second

	corePatience = 500 * time.Millisecond // after which a report counts the core as stuck
)

func (m *Member) now() time.Duration { return m.uptime.At(time.Now()) }

// MayStop says whether this member can stop now without harm; see package maystop. It takes at most a little more than maystop.Reach.
func (m *Member) MayStop(ask health.StopRequest) health.StopVerdict {
	t, call := &m.turns, maystop.Call{Force: ask.Force, Hook: ask.PreStop}
	t.mu.Lock()
	t.ledger.Begin(call, m.now())
	t.mu.Unlock()

	// A call may join a question that is already on its way, because the claim has been held ever since.
	shared, _, _ := t.rounds.Do("", func() (any, error) { return m.collectFacts(), nil })
	facts := shared.(maystop.Facts)
	facts.Others, facts.Faults = slices.Clone(facts.Others), m.faults()

	t.mu.Lock()
	now := m.now()
	facts.Self.Notice = m.ownNotice()
	facts.Broken = !facts.Self.Ready && (m.disk.Suspended() || now-t.readyAt > max(brokenAfter, 20*m.electionTimeout()))
	for i := range facts.Others {
		facts.Others[i].Note = t.ledger.Note(facts.Others[i].ID, now)
	}
	verdict := t.ledger.End(call, facts, now)
	m.announce(0)
	v := verdict.Export(m.cfg.Name)
	news := v.Reason != t.logged
	t.logged = v.Reason
	t.mu.Unlock()

	switch { // nobody sees the output of a preStop hook
	case !news:
	case verdict.Cause == maystop.Forced:
		m.log.Warn("this member may stop", "reason", v.Reason)
	case v.MayStop:
		m.log.Info("this member may stop", "reason", v.Reason)
	default:
		m.log.Info("waiting for the turn to stop", "reason", v.Reason, "override", "coord members may-stop --force")
	}
	return v
}

// collectFacts asks the other members. This member must have claimed the turn.
func (m *Member) collectFacts() maystop.Facts {
	self, s := m.report()
	reports := m.askOthers(&s, self)
	f := maystop.Facts{ID: m.id, Name: m.cfg.Name, Self: *self, Removed: m.removed.Load(), Outside: m.intro.Load().Fresh}
	for _, id := range m.peerIDs() {
		f.Others = append(f.Others, maystop.Peer{ID: id, Name: m.nameOf(id), Report: reports[id]})
	}
	return f
}

// peerIDs returns the ids of all other members, sorted.
func (m *Member) peerIDs() (ids []uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for id := range m.peers {
		if id != m.id {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// faults returns why this member couldn't start again, the gravest reason first.
func (m *Member) faults() []maystop.Obstacle {
	var files, others []maystop.Obstacle
	for _, c := range m.conditions.Current() {
		switch {
		case c.Kind == condition.DirectoryMoved, c.Kind == condition.NextStart && c.Subject == condition.LostFiles:
			files = []maystop.Obstacle{{Cause: maystop.LostFiles, Detail: c.Cause}} // both usually have the same cause
		case c.Kind == condition.NextStart:
			others = append(others, maystop.Obstacle{Cause: maystop.NextStart, Detail: c.Subject + ": " + c.Cause})
		}
	}
	return append(files, others...)
}

// report describes this member, and also returns the status that it is made from.
func (m *Member) report() (*maystop.Report, op.Status) {
	// Changing comes first: a change that is applied between the two looks then shows in the voters.
	changing, err := m.changingMembers()
	s := m.Status()
	r := &maystop.Report{Ready: s.Ready, Reason: s.Reason, Changing: changing}
	if err != nil && s.Ready {
		r.Ready, r.Reason = false, "this member is too busy to respond"
	}
	r.Intact = !slices.ContainsFunc(m.faults(), func(x maystop.Obstacle) bool { return x.Cause == maystop.LostFiles })
	for _, x := range s.Plan.Members {
		if x.Role != op.Voter {
			continue
		}
		v := maystop.Voter{ID: x.ID, Name: x.Name, Presence: m.presence(x.ID)}
		switch {
		case x.ID == m.id:
		case !x.Up:
			v.Presence = maystop.Down
		case x.Behind > maystop.MaxLag:
			v.Presence = maystop.Behind
		}
		r.Voters = append(r.Voters, v)
	}
	m.turns.mu.Lock()
	defer m.turns.mu.Unlock()
	r.Notice = m.ownNotice()
	return r, s
}

func (m *Member) changingMembers() (bool, error) {
	r := m.replica.Load()
	if r == nil {
		return false, nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), corePatience)
	defer cancel()
	return r.ChangingMembers(ctx)
}

// ownNotice returns this member's notice. The caller must hold turns.mu.
func (m *Member) ownNotice() maystop.Notice {
	self := m.membership().ByID(m.id)
	return m.turns.ledger.Notice(self != nil && self.Role == op.Learner && self.Target != op.Voter, m.now())
}

// presence says whether a member that is up can be counted on.
func (m *Member) presence(id uint64) maystop.Presence {
	t := &m.turns
	t.mu.Lock()
	defer t.mu.Unlock()
	if id == m.id {
		return maystop.Note{Notice: m.ownNotice(), Current: true}.Presence()
	}
	return t.ledger.Note(id, m.now()).Presence()
}

// awaited is core.Config.Awaited.
func (m *Member) awaited(id uint64) string {
	switch m.presence(id) {
	case maystop.Leaving:
		return "restart, or its turn to stop to end"
	case maystop.Unconfirmed:
		return "confirm that it stays"
	}
	return ""
}

// BeginStop tells the other members that this one is stopping. It still looks healthy while it finishes its requests.
func (m *Member) BeginStop() {
	m.turns.mu.Lock()
	defer m.turns.mu.Unlock()
	m.turns.ledger.Stop()
	m.announce(0)
}

func (m *Member) noteReady() {
	m.turns.mu.Lock()
	defer m.turns.mu.Unlock()
	m.turns.readyAt = m.now()
}

// forgetClaim ends the claim of a member that has started again.
func (m *Member) forgetClaim(id uint64) {
	m.turns.mu.Lock()
	defer m.turns.mu.Unlock()
	m.turns.ledger.Forget(id)
}
