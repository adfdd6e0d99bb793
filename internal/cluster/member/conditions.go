package member

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/protocol/condition"
	"github.com/coord-kv/coord/op"
)

// statusInterval is the longest time between two updates of the conditions that follow from the status.
const statusInterval = 5 * time.Second

// watchStatus reads the status until ctx ends, so that its conditions get their start time and reach the log although
// nobody asks.
func (m *Member) watchStatus(ctx context.Context) error {
	for tick := time.Tick(statusInterval); ; {
		select {
		case <-ctx.Done():
			return nil
		case <-tick:
			m.Status()
		}
	}
}

// addConditions updates the conditions that follow from the status, and then adds the whole list to the status.
func (m *Member) addConditions(s *op.Status) {
	switch {
	case !s.Ready:
		m.serving.Raise(condition.NotServing, "", s.Reason)
	case s.Reason != "":
		m.serving.Raise(condition.ServesPartly, "", s.Reason)
	default:
		m.serving.Clear()
	}
	if kind, x := openChange(s.Plan); kind != nil {
		s.Plan.WaitingFor += m.lacksSpace(s, x)
		m.changing.Raise(kind, x.Name, "waiting for "+s.Plan.WaitingFor)
	} else {
		m.changing.Clear()
	}
	if end := s.CertificateExpires.Std(); s.CertificateExpires != 0 && time.Until(end) < condition.CertificateWarning {
		m.conditions.Raise(condition.CertificateExpiring, "", "valid until "+end.Format(time.RFC3339))
	} else {
		m.conditions.Clear(condition.CertificateExpiring, "")
	}
	for _, c := range m.conditions.Current() {
		s.Conditions = append(s.Conditions, op.MemberCondition{
			Name: c.Name, Severity: c.Severity, Problem: c.Problem, Subject: c.Subject, Cause: c.Cause, Repair: c.Advice(),
			Since: op.Time(c.Since.UnixMilli()),
		})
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
