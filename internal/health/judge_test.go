package health

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/internal/protocol/endpoint"
	"github.com/coord-kv/coord/op"
)

// leaderOf returns the report of n1, the leader of a healthy cluster.
func leaderOf(members int) *Report {
	r := &Report{Member: "n1", Leader: "n1", Cluster: "c-1", Members: []Member{{Name: "n1", Up: true, Ready: true, State: "ok", Code: OK, Zxid: "1"}}}
	for i := 2; i <= members; i++ {
		r.Members = append(r.Members, Member{Name: fmt.Sprint("n", i), Up: true, Code: Relayed})
	}
	return r
}

func kindsOf(r *Report) (kinds []string) {
	for _, f := range r.Findings {
		kinds = append(kinds, f.Kind)
	}
	return kinds
}

func TestDistantLinksAreOneNote(t *testing.T) {
	own := leaderOf(5)
	for i, from := range own.Members {
		for _, to := range own.Members {
			if to.Name != from.Name {
				c := condition.Condition{Kind: condition.PeerDistant, Subject: to.Name, Cause: from.Name + " to " + to.Name}
				own.Members[i].Conditions = append(own.Members[i].Conditions, Export(c))
			}
		}
	}
	if r := Judge([]*Report{own}, nil); r.Status != Healthy || len(r.Findings) != 1 || strings.Count(r.Findings[0].Problem, " to n") != 1 {
		t.Errorf("%v: %+v", r.Status, r.Findings)
	}
}

func TestConditionOfAnotherMember(t *testing.T) {
	own := leaderOf(3)
	own.Members[1].Conditions = []op.MemberCondition{Export(condition.Condition{Kind: condition.OlderCopy, Subject: "n3"})}
	own.Members[2].Up = false // it runs, so the advice to start it would be wrong
	if r := Judge([]*Report{own}, nil); r.Status != Degraded || !slices.Equal(kindsOf(r), []string{condition.OlderCopy.ID}) {
		t.Errorf("%v: %+v", r.Status, r.Findings)
	}
}

func TestNoPromiseWithoutRoomForClients(t *testing.T) {
	own := leaderOf(3)
	own.Members[1].Conditions = []op.MemberCondition{Export(condition.Condition{Kind: condition.NoRoomForFailover})}
	if r := Judge([]*Report{own}, nil); r.Status != Healthy || !strings.Contains(r.Meaning[0], "may lack room for all clients") {
		t.Errorf("%v: %q", r.Status, r.Meaning)
	}
}

// A member that should have sent its conditions isn't taken for healthy.
func TestUnknownConditions(t *testing.T) {
	for code, want := range map[Code]Verdict{Mute: Degraded, "": Healthy} {
		own := leaderOf(3)
		own.Members[2].Code = code
		if r := Judge([]*Report{own}, nil); r.Status != want || !slices.Equal(kindsOf(r), []string{KindUnchecked}) {
			t.Errorf("%q: %v, %+v", code, r.Status, r.Findings)
		}
	}
}

// A member that is too old counts as down, but starting it again would repair nothing.
func TestPeerTooOld(t *testing.T) {
	for _, unconfirmed := range []string{"", "no leader"} {
		own := leaderOf(2)
		own.Unconfirmed = unconfirmed
		own.Members[0].Conditions = []op.MemberCondition{Export(condition.Condition{Kind: condition.PeerTooOld, Subject: "n3"})}
		if r := Judge([]*Report{own}, nil); !strings.HasPrefix(r.Next, "upgrade n3 too") || slices.Contains(kindsOf(r), KindDown) {
			t.Errorf("next: %s; findings: %+v", r.Next, r.Findings)
		}
	}
}

func TestLimitIsNoOutage(t *testing.T) {
	refused := Silent{Endpoint: "n2:7070", Reason: "overloaded", Code: endpoint.Limit}
	for _, reports := range [][]*Report{nil, {leaderOf(2)}, {leaderOf(3)}} {
		if r := Judge(reports, []Silent{refused}); r.Next != endpoint.Limit.Advice() || strings.Contains(r.Meaning[0], "down") {
			t.Errorf("%q; next: %s", r.Meaning, r.Next)
		}
	}
}

// The members of a new cluster wait for each other. The advice to start a service would mislead their operator.
func TestStartIsNoOutage(t *testing.T) {
	down := Silent{Endpoint: "n1:7070", Reason: "connection refused", Code: endpoint.Unreachable}
	waiting := Silent{Endpoint: "n2:7070", Reason: "starting", Code: endpoint.Starting}
	for _, silent := range [][]Silent{{waiting}, {waiting, down}, {down, waiting}} {
		if r := Judge(nil, silent); r.Next != endpoint.Starting.Advice() || !strings.Contains(r.Meaning[0], "starting") {
			t.Errorf("%+v: %q; next: %s", silent, r.Meaning, r.Next)
		}
	}
	own := leaderOf(3)
	own.Members[1].Up = false
	if r := Judge([]*Report{own}, []Silent{waiting}); !slices.Equal(kindsOf(r), []string{KindDown}) {
		t.Errorf("a member that starts beside a quorum has the findings %+v, want only that it is down", r.Findings)
	}
}

// A member that holds its writes back counts as down. The advice to start it would be wrong.
func TestMovedDirectoryOfAnotherMember(t *testing.T) {
	own := leaderOf(3)
	own.Members[2].Up = false
	for _, k := range []*condition.Kind{condition.DirectoryMoved, condition.NextStart, condition.NotServing} {
		own.Members[2].Conditions = append(own.Members[2].Conditions, Export(condition.Condition{Kind: k}))
	}
	r := Judge([]*Report{own}, nil)
	if !slices.Equal(kindsOf(r), []string{condition.DirectoryMoved.ID, KindDown}) || strings.Contains(fmt.Sprint(r.Findings), "start n3") {
		t.Errorf("%+v", r.Findings)
	}
}

func TestClustersOfOneList(t *testing.T) {
	a, b := leaderOf(1), leaderOf(1)
	b.Cluster = "c-2"
	b.Member = "n2"
	b.Members[0].Name = "n2"
	b.Members[0].Conditions = []op.MemberCondition{Export(condition.Condition{Kind: condition.SeveralClusters})}
	if r := Judge([]*Report{a, b}, nil); !strings.Contains(r.Next, "coord members add") {
		t.Errorf("next: %s", r.Next)
	}
}

// Both ends report a slow link, so the members that report the note aren't the distant ones.
func TestDistantMembersAreNamed(t *testing.T) {
	for far, want := range map[string]string{"n4": " (all such links end at n4)", "n4 n5": " (all such links end at n4 or n5)", "n1 n2 n3 n4 n5 n6 n7": ""} {
		own := leaderOf(7)
		for i, from := range own.Members {
			for _, to := range own.Members {
				if to.Name != from.Name && (strings.Contains(far, from.Name) || strings.Contains(far, to.Name)) {
					own.Members[i].Conditions = append(own.Members[i].Conditions, Export(condition.Condition{Kind: condition.PeerDistant, Subject: to.Name}))
				}
			}
		}
		if r := Judge([]*Report{own}, nil); !strings.HasSuffix(r.Findings[0].Problem, condition.PeerDistant.Problem+want) {
			t.Errorf("%s: %s", far, r.Findings[0].Problem)
		}
	}
}

// All links to a member that is down fail for one reason. If it is up, each broken link has its own.
func TestLinksToOneMember(t *testing.T) {
	for up, want := range map[bool]int{false: 1, true: 6} {
		own := leaderOf(7)
		own.Members[6].Up = up
		for i, m := range own.Members[:6] {
			c := condition.Condition{Kind: condition.PeerUnreachable, Subject: "n7", Cause: m.Name + " couldn't dial"}
			own.Members[i].Conditions = []op.MemberCondition{Export(c)}
		}
		if r := Judge([]*Report{own}, nil); strings.Count(fmt.Sprint(r.Findings), "couldn't dial") != want {
			t.Errorf("up is %v: %+v", up, r.Findings)
		}
	}
}

func TestNextStepForMembersThatAreDown(t *testing.T) {
	own := leaderOf(7)
	own.Members[6].Up = false
	own.Members[0].Conditions = []op.MemberCondition{Export(condition.Condition{Kind: condition.PeerUnreachable, Subject: "n7"})}
	if r := Judge([]*Report{own}, nil); !strings.HasPrefix(r.Next, "start n7") {
		t.Errorf("one is down: %s", r.Next)
	}
	own.Unconfirmed = "no leader"
	own.Members[3].Up = false
	own.Members[4].Up = false
	own.Members[5].Up = false
	if r := Judge([]*Report{own}, nil); !strings.Contains(r.Next, "n4, n5, n6 and n7") {
		t.Errorf("four are down: %s", r.Next)
	}
}

func TestLostFilesOfMajorityAreCritical(t *testing.T) {
	own := leaderOf(3)
	for i, want := range []string{condition.Warning, condition.Critical, condition.Critical} {
		own.Members[i].Conditions = []op.MemberCondition{Export(condition.Condition{Kind: condition.NextStart, Subject: condition.LostFiles})}
		found := Judge([]*Report{own}, nil).Findings
		if len(found) != 1 || found[0].Severity != want || strings.Contains(fmt.Sprint(found), "coord backup") != (want == condition.Critical) {
			t.Errorf("%d of 3 members have lost files: the findings are %+v; want one that is %s, with a backup if it is critical", i+1, found, want)
		}
	}
}

// A member that has met a copy of the others' directories refuses the real ones as older copies.
func TestNoAdviceToEmptyNeededMember(t *testing.T) {
	refuses := func(r *Report, names ...string) {
		for _, name := range names {
			r.Members[2].raise(condition.OlderCopy, name, "")
		}
	}
	for name, c := range map[string]struct {
		members int
		fault   func(*Report)
		empties bool
	}{
		"one of three":     {3, func(r *Report) { refuses(r, "n2"); r.Members[1].Up = false }, true},
		"two of five":      {5, func(r *Report) { refuses(r, "n4", "n5"); r.Members[3].Up, r.Members[4].Up = false, false }, true},
		"two of three":     {3, func(r *Report) { refuses(r, "n1", "n2") }, false},
		"one that serves":  {3, func(r *Report) { refuses(r, "n1") }, false},
		"without a leader": {3, func(r *Report) { refuses(r, "n2"); r.Members[1].Up, r.Unconfirmed = false, "no leader" }, false},
		"one that can't write, beside one that is down": {3, func(r *Report) {
			r.Members[1].raise(condition.DirectoryMoved, "", "read-only")
			r.Members[2].Up, r.Unconfirmed = false, "no leader"
		}, false},
	} {
		own := leaderOf(c.members)
		c.fault(own)
		found := fmt.Sprint(Judge([]*Report{own}, nil).Findings)
		if empties := strings.Contains(found, "an empty directory"); empties != c.empties {
			t.Errorf("%s: advice to empty a directory is %v, want %v: %s", name, empties, c.empties, found)
		}
	}
}

// Production and a test cluster have the same names. Those that the test cluster misses aren't strays.
func TestNoAdviceToEmptyAnotherCluster(t *testing.T) {
	test := leaderOf(3)
	test.Members[1].Up, test.Members[2].Up = false, false
	reports := []*Report{test}
	for _, name := range []string{"n2", "n3"} {
		production := leaderOf(3)
		production.Cluster, production.Member = "c-2", name
		reports = append(reports, production)
	}

	if r := Judge(reports, nil); strings.Contains(fmt.Sprint(r.Findings), "members replace") || !strings.Contains(r.Next, "--endpoints of only one") {
		t.Errorf("next: %s; findings: %+v", r.Next, r.Findings)
	}
}
