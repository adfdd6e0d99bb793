package health

import (
	"slices"

	"github.com/coord-kv/coord/internal/base/manual"
	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/health/condition"
)

// dataDirOption is the subject of NextStart if a start would refuse the data directory, or wouldn't find the data in it.
const dataDirOption = "data-dir"

// cause returns the cause of a condition of the member, or "".
func (m *Member) cause(k *condition.Kind, subject string) string {
	for _, c := range m.Conditions {
		if c.Kind == k.ID && c.Subject == subject {
			return c.Cause
		}
	}
	return ""
}

// lacksDirectory reports whether the member's directory is moved or replaced. That is the cause of two conditions.
func (m *Member) lacksDirectory() bool {
	both := m.Has(condition.DirectoryMoved, "") && m.Has(condition.NextStart, condition.LostFiles)
	return both && m.cause(condition.DirectoryMoved, "") == m.cause(condition.NextStart, condition.LostFiles)
}

// adviseOnFiles completes a finding about data directories. It is critical if no majority could start after a power failure.
func (r *Report) adviseOnFiles(f *Finding, subject string) {
	intact := r.names(func(m *Member) bool { return !m.Learner && !slices.Contains(f.Members, m.Name) })
	endangered := len(intact) < r.Needed
	switch {
	case f.Kind == condition.DirectoryMoved.ID:
		f.Steps = r.stepsToWriteAgain(f.Members, endangered)
	case f.Kind == condition.NextStart.ID && subject == condition.LostFiles:
		f.Steps = []Step{
			NewStep("don't stop " + phrase.List(f.Members, "or") + ": with disk space, a member replaces lost files within seconds"),
			NewStep("keep cleanup jobs out of the data directory; if this lasts, see " + manual.Ref("docs/operate/troubleshooting.md#files-of-the-data-directory-are-missing-or-damaged")),
		}
	case f.Kind == condition.NextStart.ID && subject == dataDirOption:
	default:
		return
	}
	if endangered {
		f.Severity = condition.Critical
		f.Steps = slices.Insert(f.Steps, 1, NewStep("no majority could start again, so take a backup now", "coord", "backup", "coord.backup"))
	}
}

// stepsToWriteAgain returns the repair for members that can't write. The first step stops none of them, so a backup can follow it.
func (r *Report) stepsToWriteAgain(members []string, endangered bool) (steps []Step) {
	moved := r.names(func(m *Member) bool { return slices.Contains(members, m.Name) && m.lacksDirectory() })
	if len(moved) > 0 {
		steps = append(steps, NewStep("if the directory was deleted, create it as the cause says; otherwise move the original directory back, "+
			"and the member goes on by itself; don't stop the member before that"))
	}
	if len(moved) < len(members) {
		steps = append(steps,
			NewStep("make the directory writable (see dmesg, mount and lsattr), and the member goes on by itself"),
			NewStep("if the file system has errors, stop the member, unmount the volume, run fsck, mount it, and start the member"))
	}
	if endangered {
		return append(steps, NewStep("if the files are lost for good, restore the backup", "coord", "restore", "--help"))
	}
	if !r.canSpare(members[0]) {
		return append(steps, keepDirectory(members[0]))
	}
	return append(steps, NewStep("if the files are lost for good, give "+members[0]+" an empty directory, and replace it", "coord", "members", "replace", members[0]))
}

// canSpare reports whether a majority works without this member, and without any other whose
// directory is in doubt. Only then may a step empty its directory, or the steps of several findings
// could add up to a majority.
func (r *Report) canSpare(name string) bool {
	others := r.names(func(m *Member) bool {
		sound := !r.isOlderCopy(m) && !m.holdsWrite() && !m.Has(condition.NotServing, "")
		return m.Name != name && m.Up && !m.Learner && sound
	})
	return r.Status != NoQuorum && len(others) >= r.Needed
}

func keepDirectory(name string) Step {
	return NewStep("keep the directory of " + name + " as it is, because no majority is known to work without it")
}

// adviseOnOlderCopy withdraws the advice to replace a member if the cluster may need its data. If
// that member serves, the fault is with the one that refuses it.
func (r *Report) adviseOnOlderCopy(f *Finding, name string) {
	m := r.member(name)
	if serves := m != nil && m.Up && m.Ready; !serves && r.canSpare(name) {
		return
	}
	f.Steps = []Step{
		keepDirectory(name),
		NewStep("if a copy of the directories runs anywhere, or has run, stop it, and see " + manual.Ref("docs/operate/recovery.md#a-copy-beside-the-original")),
	}
}

// onlyBlockedAnswer reports whether the members that answer can't write, and the others could form a majority. A member takes no input
// while it can't write, so it counts all others as down.
func (r *Report) onlyBlockedAnswer() bool {
	others := r.names(func(m *Member) bool { return !m.Learner && !m.Answered() })
	return len(others) >= r.Needed && !slices.ContainsFunc(r.Members, func(m Member) bool { return m.Answered() && !m.holdsWrite() })
}

// withoutWitness sets the verdict if onlyBlockedAnswer.
func (r *Report) withoutWitness() {
	r.Findings = r.conditions() // before the status changes, by which it leaves out effects
	r.Status = Unclear
	r.Meaning = []string{"only members that can't write answer, so the state of the others is unknown: name all members in --endpoints"}
	for i := range r.Members {
		if m := &r.Members[i]; m.Code == Down {
			m.State = "unknown"
		}
	}
}
