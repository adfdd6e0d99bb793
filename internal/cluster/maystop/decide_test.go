package maystop

import (
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/coord-kv/coord/op/wire"
)

// healthy returns the facts of n1 in a cluster with this many voters. n2 is Others[0] and Voters[1].
func healthy(voters int) *Facts {
	var all []Voter
	for i := range voters {
		all = append(all, Voter{ID: uint64(i + 1), Name: names[i]})
	}
	report := func() *Report { return &Report{Ready: true, Intact: true, Voters: slices.Clone(all)} }
	f := &Facts{ID: 1, Name: "n1", Self: *report()}
	for _, x := range all[1:] {
		f.Others = append(f.Others, Peer{ID: x.ID, Name: x.Name, Note: Note{Current: true}, Report: report()})
	}
	return f
}

type change func(*Facts)

// down makes the voter with this number silent for all.
func down(n int) change {
	return func(f *Facts) {
		f.Others[n-2].Report, f.Others[n-2].Note.Current = nil, false
		f.Self.Voters[n-1].Presence = Down
		for _, p := range f.Others {
			if p.Report != nil {
				p.Report.Voters[n-1].Presence = Down
			}
		}
	}
}

func says(n int, notice Notice) change {
	return func(f *Facts) { f.Others[n-2].Report.Notice, f.Others[n-2].Note.Notice = notice, notice }
}

func broken(f *Facts) {
	f.Broken = true
	f.Self.Ready, f.Self.Reason = false, "no leader"
}

func learner(f *Facts)  { f.ID, f.Self.Learner = 9, true }
func typo(f *Facts)     { f.Faults = append(f.Faults, Obstacle{Cause: NextStart, Detail: "typo"}) }
func lostLog(f *Facts)  { f.Faults = append(f.Faults, Obstacle{Cause: LostFiles, Detail: "no log"}) }
func hook(f *Facts)     { f.Hook = true }
func force(f *Facts)    { f.Force = true }
func released(f *Facts) { f.Released = true }
func waited(f *Facts)   { f.Shutdown = true }

func TestDecide(t *testing.T) {
	const onlyCopy = "its memory may have the only copy of some data (no log)"
	const turnEnds = " (until it restarts, or for 5 minutes after its last permission)"
	inHook, byHand := Notice{Wish: Leave}, Notice{Wish: Ask}
	for _, c := range []struct {
		name    string
		voters  int
		changes []change
		cause   Cause
		outage  bool
		reason  string
	}{
		{"healthy", 3, nil, OthersReady, false, "all other voters are ready"},
		{"one voter", 1, nil, OnlyVoter, true, "it is the only voter, so the cluster is unavailable until it is back"},
		{"two voters", 2, nil, OthersReady, true,
			"all other voters are ready; one of two voters is no majority, so the cluster is unavailable until this member is back"},
		{"one of five is down", 5, []change{down(5)}, Unavailable, false, "n5 is down"},
		{"a voter has lost files", 3, []change{func(f *Facts) { f.Others[1].Report.Intact = false }}, Unavailable, false, "n3 can't write, or has lost files"},
		{"the only link", 3, []change{func(f *Facts) { f.Others[0].Report.Voters[2].Presence = Down }}, Unavailable, false, "as seen from n2, n3 is down"},
		{"a lasting reason comes first", 3, []change{says(2, Notice{Permit: Asking}), says(3, Notice{Permit: Granted})}, Taken, false,
			"n3 has the turn to stop" + turnEnds},
		{"a learner doesn't wait", 3, []change{learner, down(3)}, NoVote, false, "it has no vote"},

		{"a typo", 3, []change{typo}, NextStart, false, "its next start would fail (typo)"},
		{"a typo doesn't hide the cluster", 3, []change{typo, down(3)}, NextStart, false, "its next start would fail (typo), and n3 is down"},
		{"a learner with a typo", 3, []change{learner, typo}, NextStart, false, "its next start would fail (typo)"},
		{"broken, with lost files", 3, []change{broken, lostLog}, LostFiles, false, onlyCopy},
		{"removed, with lost files", 3, []change{lostLog, func(f *Facts) { f.Removed = true }}, NoVote, false, "it has no vote"},

		{"broken", 3, []change{broken}, NotServing, false, "it doesn't serve: no leader"},
		{"broken and alone", 3, []change{broken, down(2), down(3)}, NotServing, true, "it doesn't serve: no leader; it can't confirm that a majority remains"},
		{"broken, and a claim is newer than its report", 3, []change{broken, func(f *Facts) { f.Others[0].Note.Permit = Granted }}, Taken, false,
			"n2 has the turn to stop" + turnEnds},
		{"broken, but needed", 3, []change{broken, down(3)}, Unavailable, false, "as seen from n2, n3 is down, so the majority needs this member"},

		{"forced", 3, []change{force, down(3)}, Forced, true, "forced, although n3 is down; the cluster may be unavailable until this member is back"},
		{"forced past a typo", 3, []change{force, typo}, Forced, false, "forced, although its next start would fail (typo)"},
		{"nothing to force", 3, []change{force}, OthersReady, false, "all other voters are ready"},
		{"only a hook is released", 3, []change{released, down(3)}, Unavailable, false, "n3 is down"},

		{"a new pod may repair an option", 3, []change{hook, typo}, OthersReady, false, "all other voters are ready, although its next start would fail (typo)"},
		{"a pod whose data a majority has", 3, []change{hook, lostLog}, OthersReady, false, "all other voters are ready, although " + onlyCopy},
		{"two pods with lost files", 3, []change{hook, lostLog, func(f *Facts) { f.Others[0].Report.Intact = false }}, LostFiles, false,
			onlyCopy + ", and n2 can't write, or has lost files"},
		{"the only pod with lost files", 1, []change{hook, lostLog, waited}, LostFiles, false, onlyCopy},

		{"shutdown", 3, []change{hook, waited, says(2, inHook), down(3)}, Shutdown, true, "the whole cluster is stopping"},
		{"the last pod", 3, []change{hook, waited, says(2, inHook), down(2), down(3)}, Shutdown, true, "the whole cluster is stopping"},
		{"too early for a shutdown", 3, []change{hook, says(2, inHook), down(3)}, Unavailable, false, "n3 is down"},
		{"one pod stays", 5, []change{hook, waited, says(2, inHook), says(3, inHook), down(5)}, Unavailable, false, "n5 is down"},
		{"a call by hand is no shutdown", 3, []change{hook, waited, says(2, byHand), down(3)}, Unavailable, false, "n3 is down"},
		{"a cut is no shutdown", 3, []change{hook, waited, down(2), down(3)}, Unavailable, false, "n2 is down"},
		{"no shutdown with the only copy", 3, []change{hook, waited, lostLog, says(2, inHook), down(3)}, LostFiles, false, onlyCopy + ", and n3 is down"},
	} {
		f := healthy(c.voters)
		for _, edit := range c.changes {
			edit(f)
		}
		v := Decide(f)
		if got := v.Export("n1"); v.Cause != c.cause || got.Outage != c.outage || got.Reason != c.reason {
			t.Errorf("%s: %s, outage %t, %q; want %s, %t, %q", c.name, v.Cause, got.Outage, got.Reason, c.cause, c.outage, c.reason)
		}
	}
}

func TestNotesAge(t *testing.T) {
	for _, c := range []struct {
		claim PermitState
		age   time.Duration
		want  Presence
	}{
		{Unclaimed, time.Second, Present},
		{Unclaimed, time.Minute, Unconfirmed},
		{Asking, Hold + Reach, Leaving}, // it may have got its yes at the end of that call
		{Granted, 2 * Hold, Unconfirmed},
		{Stopping, time.Second, Leaving},
		{Stopping, time.Minute, Unconfirmed},
	} {
		l := Ledger{Current: 2 * time.Second}
		l.Record(2, Notice{Permit: c.claim}, time.Hour)
		if got := l.Note(2, time.Hour+c.age).Presence(); got != c.want {
			t.Errorf("claim %d after %s: presence %d, want %d", c.claim, c.age, got, c.want)
		}
	}
}

func TestReportEncoding(t *testing.T) {
	want := &Report{Notice{Granted, Leave, true}, false, "why", true, true, []Voter{{1 << 60, "n1", Unconfirmed}, {2, "n2", Down}}}
	payload := want.Append(nil)
	r := wire.NewReader(payload)
	if got := DecodeReport(r); r.Done() != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("decoded %+v, %v; want %+v", got, r.Done(), want)
	}
	payload[0] = byte(Stopping + 1)
	r = wire.NewReader(payload)
	if got := DecodeReport(r); r.Done() == nil {
		t.Errorf("an unknown claim is decoded as %+v", got)
	}
}
