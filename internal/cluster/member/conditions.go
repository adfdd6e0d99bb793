package member

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/health"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/op"
)

// statusInterval is the longest time between two updates of the conditions that follow from the status.
const statusInterval = 5 * time.Second

// watchStatus reads the status until ctx ends, so that its conditions get their start time and reach the log although
// nobody asks. It also sends them to the members that do ask.
func (m *Member) watchStatus(ctx context.Context) error {
	for tick := time.Tick(statusInterval); ; {
		select {
		case <-ctx.Done():
			return nil
		case <-tick:
			m.Status()
		case id := <-m.survey.askers:
			m.sendConditions(id)
		case asker := <-m.turns.askers:
			m.sendReport(asker)
		}
	}
}

// addConditions updates the conditions that follow from the status, and then adds the whole list to the status.
func (m *Member) addConditions(s *op.Status) {
	m.serving.Raise(condition.OfServing(s.Ready, s.Reason), "", s.Reason)
	if kind, x := openChange(s.Plan); kind != nil {
		s.Plan.WaitingFor += m.lacksSpace(s, x)
		m.changing.Raise(kind, x.Name, "waiting for "+s.Plan.WaitingFor)
	} else {
		m.changing.Clear()
	}
	m.checkStandby(s.Standby)
	if store := m.cfg.TLS.Certs; store != nil {
		var chain []condition.Validity
		for _, c := range store.Chain() {
			chain = append(chain, condition.Validity{From: c.NotBefore, Until: c.NotAfter})
		}
		kind, cause := condition.OfCertificates(time.Now(), chain...)
		m.expiring.Raise(kind, "", cause)
	}
	for _, c := range m.conditions.Current() {
		s.Conditions = append(s.Conditions, health.Export(c))
	}
}

// checkStandby raises the condition of a standby, or clears it if s is nil.
func (m *Member) checkStandby(s *op.Standby) {
	if s == nil {
		m.standby.Clear()
		return
	}
	lacking := slices.IndexFunc(s.Servers, func(x op.StandbyServer) bool { return !x.Counts() })
	switch {
	case s.State == op.StandbyEnded:
		m.standby.Raise(condition.StandbyEnded, "", s.Problem)
	case s.Problem != "":
		m.standby.Raise(condition.StandbyImpaired, "", s.Problem)
	case s.Digest == op.DigestDiffers:
		m.standby.Raise(condition.StandbyImpaired, "", "the tree doesn't have ZooKeeper's digest")
	case lacking >= 0:
		m.standby.Raise(condition.StandbyImpaired, "", fmt.Sprintf("server %d: %s", s.Servers[lacking].ID, s.Servers[lacking].State))
	default:
		m.standby.Raise(condition.Standby, "", "")
	}
}

// openChange returns the change in progress and the member that it is about, or nil.
func openChange(p op.Plan) (*condition.Kind, op.MemberProgress) {
	for _, change := range []struct {
		kind *condition.Kind
		is   func(op.MemberProgress) bool
	}{
		{condition.Replacing, func(x op.MemberProgress) bool { return x.Replaces != 0 }},
		{condition.Adding, func(x op.MemberProgress) bool { return x.Role == op.NoRole && x.Target != op.NoRole }},
		{condition.Promoting, func(x op.MemberProgress) bool { return x.Role < x.Target }},
		{condition.Removing, func(x op.MemberProgress) bool { return x.Role > x.Target }},
	} {
		if i := slices.IndexFunc(p.Members, change.is); i >= 0 && p.WaitingFor != "" {
			return change.kind, p.Members[i]
		}
	}
	return nil, op.MemberProgress{}
}

// lacksSpace continues Plan.WaitingFor if the disk of a new member is too full for the data that it lacks. This member's
// checkpoint stands for the leader's, so that every member can tell.
func (m *Member) lacksSpace(s *op.Status, x op.MemberProgress) string {
	need := s.CheckpointBytes + m.spaceMark()
	if !x.Up || x.Target == op.NoRole || x.ID == m.id || x.Behind+s.CheckpointIndex <= s.Committed || x.Free >= need {
		return ""
	}
	return fmt.Sprintf(", but the disk of %s has too little free space: the data and space-mark take %s", x.Name, phrase.Mebibytes(need))
}
