package member

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/base/wakeup"
	"github.com/coord-kv/coord/internal/cluster/peer"
	"github.com/coord-kv/coord/internal/cluster/replica"
	"github.com/coord-kv/coord/internal/cluster/replica/core"
	"github.com/coord-kv/coord/internal/cluster/turn"
	"github.com/coord-kv/coord/internal/protocol/condition"
	"github.com/coord-kv/coord/internal/protocol/stateversion"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/op/wire"
)

// turnAsker is a member that waits for this one's report.
type turnAsker struct {
	member, question uint64
	legacy           bool // it runs release 0.5
}

// turnReply is the response of another member.
type turnReply struct {
	member uint64
	report *turn.Report // nil from release 0.5, which sends the next two instead

	wants     bool
	objection string
}

// noticesCurrent is the number of intervals for which a notice is current.
const noticesCurrent = 4

func (m *Member) noticeInterval() time.Duration {
	return max(500*time.Millisecond, m.electionTimeout())
}

// exchangesNotices reports whether both this member and one that supports this state version have notices and reports.
func (m *Member) exchangesNotices(version uint32) bool {
	return min(version, cmp.Or(m.cfg.Replica.MaxLevel, fsm.MaxLevel)) >= stateversion.StopNotices
}

// sendNotices repeats this member's notice until ctx ends, for members that have lost it or have just started.
func (m *Member) sendNotices(ctx context.Context, r *replica.Replica) error {
	for wakeup.Sleep(ctx, m.noticeInterval()) == nil {
		s := r.Status()
		m.announceTo(&s, 0)
	}
	return nil
}

// announceTo is announce for the members in a new status. It returns the receivers.
func (m *Member) announceTo(s *op.Status, question uint64) []uint64 {
	var listeners []uint64
	for _, x := range s.Members {
		if !x.Self && m.exchangesNotices(x.Speaks) {
			listeners = append(listeners, x.ID)
		}
	}
	m.turns.mu.Lock()
	defer m.turns.mu.Unlock()
	m.turns.listeners = listeners
	m.announce(question)
	return listeners
}

// announce sends this member's notice. With a question other than 0, it asks for reports. The caller must hold turns.mu, so that no
// notice overtakes a newer one.
func (m *Member) announce(question uint64) {
	payload := m.ownNotice().Append(wire.Uint(nil, question))
	for _, id := range m.turns.listeners {
		m.network.Send(id, peer.Urgent, core.FrameStopNotice, payload)
	}
}

// askOthers returns the reports that arrive in time, by member. Reports of learners decide nothing, so it doesn't wait for them.
func (m *Member) askOthers(s *op.Status, self *turn.Report) map[uint64]*turn.Report {
	question, replies := m.turns.questions.begin(m.boot)
	defer m.turns.questions.end(question)
	asked := m.announceTo(s, question)
	awaited := map[uint64]bool{}
	for _, x := range self.Voters {
		switch {
		case x.ID == m.id, x.Presence == turn.Down:
		case slices.Contains(asked, x.ID):
			awaited[x.ID] = true
		case m.network.Send(x.ID, peer.Urgent, core.FrameTurnRequest, wire.Uint(nil, question)):
			awaited[x.ID] = true
		}
	}
	reports := map[uint64]*turn.Report{}
	for timeout := time.After(turn.Reach); len(awaited) > 0; {
		select {
		case r := <-replies:
			if r.report == nil {
				r.report = turn.LegacyReport(m.nameOf(r.member), r.objection, r.wants, self.Voters)
			}
			reports[r.member] = r.report
			delete(awaited, r.member)
		case <-timeout:
			return reports
		}
	}
	return reports
}

// receiveTurn handles a frame about the turn to stop. It leaves responses to watchStatus, because a report may block.
func (m *Member) receiveTurn(from uint64, f peer.Frame) {
	r := wire.NewReader(f.Payload)
	question := r.Uint()
	reply, notice := turnReply{member: from}, turn.Notice{}
	switch f.Kind {
	case core.FrameStopNotice:
		notice = turn.DecodeNotice(r)
	case core.FrameStopReport:
		reply.report = turn.DecodeReport(r)
	case core.FrameTurn:
		reply.wants, reply.objection = r.Bool(), r.String()
	}
	if err := r.Done(); err != nil {
		m.conditions.Raise(condition.InvalidMessage, "", "couldn't decode its message about a stop: "+err.Error(), "peer", from)
		return
	}
	switch f.Kind {
	case core.FrameStopNotice:
		m.recordNotice(from, notice)
		if question != 0 {
			m.queueAsker(turnAsker{member: from, question: question})
		}
	case core.FrameTurnRequest:
		m.queueAsker(turnAsker{member: from, question: question, legacy: true})
	default:
		m.turns.questions.deliver(question, reply)
	}
}

func (m *Member) recordNotice(from uint64, n turn.Notice) {
	m.turns.mu.Lock()
	defer m.turns.mu.Unlock()
	m.turns.ledger.Record(from, n, m.now())
}

func (m *Member) queueAsker(asker turnAsker) {
	select {
	case m.turns.askers <- asker:
	default: // the asker waits, and asks again
	}
}

func (m *Member) sendReport(to turnAsker) {
	r, _ := m.report()
	payload := wire.Uint(nil, to.question)
	if !to.legacy {
		m.network.Send(to.member, peer.Urgent, core.FrameStopReport, r.Append(payload))
		return
	}
	// The asker won't say whether it has got its yes, so consent counts as one. The report must be newer than that record.
	if r.Objection(m.cfg.Name).Cause == "" {
		m.recordNotice(to.member, turn.Notice{Claim: turn.Granted, Wish: turn.Leave})
		r, _ = m.report()
	}
	payload = wire.Bool(payload, r.Wish != turn.Stay)
	m.network.Send(to.member, peer.Urgent, core.FrameTurn, wire.String(payload, r.Objection(m.cfg.Name).String()))
}
