package turn

import (
	"slices"
	"strings"
)

// Members of release 0.5 send no notices, and in place of a report only the sentence of their objection. This file can go when that
// release has left the support window.

// LegacyReport returns the report that the named member's objection stands for. wants says that it wants to stop too. voters are
// those of the asker.
func LegacyReport(name, objection string, wants bool, voters []Voter) *Report {
	r := &Report{Ready: true, Voters: slices.Clone(voters)}
	for i := range r.Voters {
		r.Voters[i].Presence = Present
	}
	if wants { // the release doesn't tell hooks from other callers
		r.Wish = Leave
	}
	if objection == "" {
		return r
	}
	for _, c := range []Claim{Asking, Granted, Stopping} {
		if objection == c.obstacle(name).String() {
			r.Claim = c
			return r
		}
	}
	for i, x := range r.Voters {
		for _, p := range []Presence{Down, Behind} {
			if objection == "as seen from "+name+", "+x.Name+" "+presenceWords[p] {
				r.Voters[i].Presence = p
				return r
			}
		}
	}
	r.Ready, r.Reason = false, strings.TrimPrefix(objection, name+" isn't ready: ")
	return r
}
