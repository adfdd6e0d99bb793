package maystop

import "slices"

// PermitState is the state of a member's permit to stop. The numbers of this type and the next two are sent between members.
type PermitState uint8

// The claims.
const (
	Unclaimed PermitState = iota
	Asking                // it is collecting reports, and may get a yes at any moment
	Granted               // it has got a yes
	Stopping              // it has begun to stop, and still looks healthy while it finishes its requests
)

// Wish says what a member has been asked lately.
type Wish uint8

// The wishes.
const (
	Stay  Wish = iota
	Ask        // whether it may stop
	Leave      // the same by a preStop hook, or it is stopping: it will stop in any case
)

// Presence says whether one member can count on another one for a majority.
type Presence uint8

// The kinds of presence.
const (
	Present     Presence = iota
	Down                 // or unreachable
	Behind               // it lacks more than MaxLag entries
	Leaving              // it has a claim
	Unconfirmed          // it may have a claim: it has sent no current notice, or still counts itself as a learner
)

// MaxLag is the number of log entries that a member may lack without counting as behind.
const MaxLag = 1000

// Notice is what a member tells all others regularly, and whenever it changes.
type Notice struct {
	Permit PermitState
	Wish   Wish

	// Learner says that the member neither has a vote nor is to get one, as far as its state shows. It then gets a yes whatever the
	// others say. So nobody may count on it, not even a leader that is about to promote it.
	Learner bool
}

// Note is the last notice of another member.
type Note struct {
	Notice
	Current bool // it arrived a moment ago
}

// Presence returns whether the sender can be counted on, provided that it is up.
func (n Note) Presence() Presence {
	switch {
	case n.Permit != Unclaimed:
		return Leaving
	case !n.Current, n.Learner:
		return Unconfirmed
	}
	return Present
}

// Report describes a member, and the cluster as that member sees it.
type Report struct {
	Notice
	Ready    bool
	Reason   string // why it isn't ready
	Intact   bool   // its files have all its data, and it can write them
	Changing bool   // its log has a change of the members that it hasn't applied
	Voters   []Voter
}

// Voter is a voter as one member sees it.
type Voter struct {
	ID       uint64
	Name     string
	Presence Presence
}

func (r *Report) hasVoter(id uint64) bool {
	return slices.ContainsFunc(r.Voters, func(x Voter) bool { return x.ID == id })
}

func (r *Report) sameVoters(other *Report) bool {
	return len(r.Voters) == len(other.Voters) && !slices.ContainsFunc(r.Voters, func(x Voter) bool { return !other.hasVoter(x.ID) })
}

// isMajority reports whether this many voters are a majority.
func (r *Report) isMajority(voters int) bool { return 2*voters > len(r.Voters) }

// Peer is what the member that asks has learned about another one.
type Peer struct {
	ID     uint64
	Name   string
	Note   Note
	Report *Report // made after the peer has recorded the asker's claim; nil if it hasn't responded
}

// notice returns the peer's claim and wish. A claim counts even if the report has none: if either member was a learner, the peer
// may have got a yes since, despite the asker's claim.
func (p *Peer) notice() Notice {
	if p.Report != nil && p.Note.Permit == Unclaimed {
		return p.Report.Notice
	}
	return p.Note.Notice
}

// Facts is all that a verdict depends on.
type Facts struct {
	ID     uint64
	Name   string
	Self   Report
	Others []Peer

	Removed bool       // the member has left the cluster for good
	Outside bool       // it hasn't joined a cluster yet
	Broken  bool       // it has been unready for longer than an election takes, or is suspended
	Faults  []Obstacle // those with the causes LostFiles and NextStart

	Force    bool // the caller overrides a no
	Hook     bool // the caller is the preStop hook of a pod
	Released bool // an earlier caller has overridden a no, within Hold
	Shutdown bool // the verdicts of the last shutdownAfter all had AllLeave
}

func (f *Facts) peer(id uint64) *Peer {
	if i := slices.IndexFunc(f.Others, func(p Peer) bool { return p.ID == id }); i >= 0 {
		return &f.Others[i]
	}
	return &Peer{}
}
