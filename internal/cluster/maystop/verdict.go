package maystop

import (
	"fmt"
	"strings"

	"github.com/coord-kv/coord/internal/health"
)

// Cause is the ground of a verdict. The texts are those of health.StopVerdict.
type Cause string

// The causes of a yes.
const (
	OthersReady Cause = "others_ready"
	OnlyVoter   Cause = "only_voter"
	NoVote      Cause = "no_vote"
	NotServing  Cause = "not_serving"
	Shutdown    Cause = "shutdown"
	Forced      Cause = "forced"
)

// The causes of a no.
const (
	LostFiles   Cause = "lost_files"  // files lack data that the member has in memory, or it can't write them
	NextStart   Cause = "next_start"  // its next start would fail for another reason
	Taken       Cause = "turn_taken"  // another member has a claim
	Unavailable Cause = "unavailable" // a voter is down, behind or not ready
	Changing    Cause = "members_changing"
)

// Verdict is the result of Decide.
type Verdict struct {
	Cause  Cause
	Detail string // with NotServing: why
	Outage bool   // it is a yes, but a majority may not remain

	// Obstacles has the reasons of a no, or what a yes has passed over. A fault of the member doesn't hide the state of the
	// cluster, because whoever overrides the one overrides both.
	Obstacles []Obstacle

	AllAsk   bool // the member waits only for other voters, and all of them that are up want to stop too
	AllLeave bool // the same, and most voters are pods that will stop in any case
}

// Yes reports whether the member may stop.
func (v *Verdict) Yes() bool { return yesWords[v.Cause] != "" }

// Obstacle is a reason for a no.
type Obstacle struct {
	Cause   Cause
	Member  string // with Taken and Unavailable: the member that it is about
	Detail  string // continues a sentence that begins with Member, or describes a fault
	Witness string // the member that sees it so, unless that is the asker or Member
}

var (
	yesWords = map[Cause]string{
		OthersReady: "all other voters are ready",
		OnlyVoter:   "it is the only voter",
		NoVote:      "it has no vote",
		NotServing:  "it doesn't serve: ",
		Shutdown:    "the whole cluster is stopping",
		Forced:      "forced",
	}
	outageWords = map[Cause]string{
		OthersReady: "; one of two voters is no majority, so the cluster is unavailable until this member is back",
		OnlyVoter:   ", so the cluster is unavailable until it is back",
		NotServing:  "; it can't confirm that a majority remains",
		Forced:      "; the cluster may be unavailable until this member is back",
	}
	claimWords    = [...]string{Asking: "wants to stop too", Granted: "has the turn to stop", Stopping: "is stopping"}
	presenceWords = [...]string{
		Down:        "is down",
		Behind:      fmt.Sprintf("is more than %d log entries behind", MaxLag),
		Leaving:     "is about to stop",
		Unconfirmed: "hasn't confirmed that it stays",
	}
)

// obstacle returns the zero value for Unclaimed.
func (c PermitState) obstacle(name string) Obstacle {
	if c == Unclaimed {
		return Obstacle{}
	}
	return Obstacle{Cause: Taken, Member: name, Detail: claimWords[c]}
}

// String returns "" for the zero value.
func (x Obstacle) String() string {
	switch {
	case x.Cause == "":
		return ""
	case x.Cause == LostFiles:
		return "its memory may have the only copy of some data (" + x.Detail + ")"
	case x.Cause == NextStart:
		return "its next start would fail (" + x.Detail + ")"
	case x.Cause == Changing:
		return "the members are changing"
	case x.Witness != "":
		return "as seen from " + x.Witness + ", " + x.Member + " " + x.Detail
	}
	return x.Member + " " + x.Detail
}

// Export returns the verdict of the named member for clients.
func (v *Verdict) Export(name string) health.StopVerdict {
	out := health.StopVerdict{Member: name, MayStop: v.Yes(), Cause: string(v.Cause), Outage: v.Outage}
	var obstacles []string
	for _, x := range v.Obstacles {
		text := x.String()
		if !v.Yes() && x.Detail == claimWords[Granted] { // the time that is left would make each reason a new one
			text += " (until it restarts, or for 5 minutes after its last permission)"
		}
		obstacles = append(obstacles, text)
	}
	if !v.Yes() {
		out.Reason, out.AllStopping = strings.Join(obstacles, ", and "), v.AllAsk
		out.Hint = "The parameter force overrides this refusal, as does coord members may-stop --force."
		return out
	}
	out.Reason = yesWords[v.Cause] + v.Detail
	if len(obstacles) > 0 {
		out.Reason += ", although " + strings.Join(obstacles, ", and ")
	}
	if v.Outage {
		out.Reason += outageWords[v.Cause]
	}
	return out
}
