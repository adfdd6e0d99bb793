package member

import (
	"context"
	"time"

	"github.com/coord-kv/coord/internal/base/wakeup"
	"github.com/coord-kv/coord/internal/cluster/maystop"
	"github.com/coord-kv/coord/internal/cluster/peer"
	"github.com/coord-kv/coord/internal/cluster/replica"
	"github.com/coord-kv/coord/internal/cluster/replica/core"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/op/wire"
)

// turnAsker is a member that waits for this one's report.
type turnAsker struct {
	member, question uint64
}

// turnReply is the response of another member.
type turnReply struct {
	member uint64
	report *maystop.Report
}

// noticesCurrent is the number of intervals for which a notice is current.
const noticesCurrent = 4

func (m *Member) noticeInterval() time.Duration {
	return max(500*time.Millisecond, m.electionTimeout())
}

// sendNotices repeats this member's notice until ctx ends, for members that have lost it or have just started.
func (m *Member) sendNotices(ctx context.Context, r *replica.Replica) error {
	for wakeup.Sleep(ctx, m.noticeInterval()) == nil {
		s := r.Status()
		m.announceTo(&s, 0)
	}
	return nil
}

// announceTo is announce for the members in a new status.
func (m *Member) announceTo(s *op.Status, question uint64) {
	var listeners []uint64
	for _, x := range s.Members {
		if !x.Self && (x.Speaks != 0 || m.reachesDespiteSuspension(x.ID)) {
			listeners = append(listeners, x.ID)
		}
	}
	m.turns.mu.Lock()
	defer m.turns.mu.Unlock()
	m.turns.listeners = listeners
	m.announce(question)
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
func (m *Member) askOthers(s *op.Status, self *maystop.Report) map[uint64]*maystop.Report {
	question, replies := m.turns.questions.begin(m.boot)
	defer m.turns.questions.end(question)
	m.announceTo(s, question)
	awaited := map[uint64]bool{}
	for _, x := range self.Voters {
		if x.ID != m.id && (x.Presence != maystop.Down || m.reachesDespiteSuspension(x.ID)) {
			awaited[x.ID] = true
		}
	}
	reports := map[uint64]*maystop.Report{}
	for timeout := time.After(maystop.Reach); len(awaited) > 0; {
		select {
		case r := <-replies:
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
	reply, notice := turnReply{member: from}, maystop.Notice{}
	switch f.Kind {
	case core.FrameStopNotice:
		notice = maystop.DecodeNotice(r)
	case core.FrameStopReport:
		reply.report = maystop.DecodeReport(r)
	}
	if err := r.Done(); err != nil {
		m.conditions.Raise(condition.InvalidMessage, "", "couldn't decode its message about a stop: "+err.Error(), "peer", from)
		return
	}
	if f.Kind == core.FrameStopReport {
		m.turns.questions.deliver(question, reply)
		return
	}
	m.recordNotice(from, notice)
	if question != 0 {
		m.queueAsker(turnAsker{member: from, question: question})
	}
}

func (m *Member) recordNotice(from uint64, n maystop.Notice) {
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
	m.network.Send(to.member, peer.Urgent, core.FrameStopReport, r.Append(wire.Uint(nil, to.question)))
}
