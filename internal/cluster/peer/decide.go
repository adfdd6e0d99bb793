package peer

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
)

// Membership describes the cluster that a member creates or joins.
type Membership struct {
	Cluster uint64
	Voters  []uint64 // the initial voters, sorted
	Members []Member // sorted by name; all have ids
}

// ClusterID returns a hash of the first members' names and ids. If members disagree about these, they are in different
// clusters and refuse each other. Addresses may differ and change.
func ClusterID(members []Member) uint64 {
	b := []byte("coord cluster 1\n")
	for _, m := range byName(members) {
		b = appendString(b, m.Name)
		b = binary.BigEndian.AppendUint64(b, m.ID)
	}
	sum := sha256.Sum256(b)
	return max(1, binary.BigEndian.Uint64(sum[:]))
}

// verdict is the conclusion from the responses so far: the membership, an error because the member must not start, or
// what it waits for.
type verdict struct {
	membership *Membership
	failure    error
	waiting    []string
}

// decide draws a conclusion from the responses of the other members, which are indexed by name. self has the member's own
// id and those learned so far.
//
//   - The votes of a member are recorded in its directory. If a member on the list may have a directory with a cluster,
//     no new one must be created. All members must therefore have answered and be fresh.
//   - All members must also know each other by the same ids. Otherwise, a member that lost its directory between two
//     answers could make the others create two clusters.
//   - If a started member lists this one's id, it joins that cluster: the others have created it while this member was
//     waiting, or have given it a seat. A fresh member has never voted.
//   - If a started member doesn't list this one, it must not start, whatever the others answer. It may be a voter that
//     has lost its directory, and could vote a second time in the same term. Only a release that can't change
//     members answers like that; later ones refuse the request.
func decide(self PeerInfo, answers map[string]PeerInfo) verdict {
	if err := misconfigured(self, answers); err != nil {
		return verdict{failure: err}
	}
	if roster, err := started(self, answers); roster != nil || err != nil {
		return verdict{membership: roster, failure: err}
	}
	for _, m := range others(self, answers) {
		if diff := difference(self.Members, answers[m.Name].Members); diff != "" {
			err := fmt.Errorf("the member lists of %s and %s differ (%s): give every member the same list", self.Name, m.Name, diff)
			if len(answers) < len(self.Members)-1 { // both may be about to join the cluster of a member that hasn't answered
				return verdict{waiting: []string{err.Error()}}
			}
			return verdict{failure: err}
		}
	}
	if waiting := incomplete(self, answers); len(waiting) > 0 {
		return verdict{waiting: waiting}
	}
	members := byName(self.Members)
	return verdict{membership: &Membership{Cluster: ClusterID(members), Voters: ids(members), Members: members}}
}

// misconfigured returns an error for a problem that waiting can't solve.
func misconfigured(self PeerInfo, answers map[string]PeerInfo) error {
	holder := map[uint64]string{self.Member: self.Name}
	for _, m := range others(self, answers) {
		answer := answers[m.Name]
		if answer.Name != m.Name {
			return fmt.Errorf("the member list gives %s the address %s, but the member there is named %q: correct the list or that member's name",
				m.Name, m.Addr, answer.Name)
		}
		if other, taken := holder[answer.Member]; taken {
			return fmt.Errorf("%s and %s have the same member id %x: the data directory of one was copied to the other; give one of them an empty directory",
				other, m.Name, answer.Member)
		}
		holder[answer.Member] = m.Name
	}
	return nil
}

// started looks for an existing cluster.
func started(self PeerInfo, answers map[string]PeerInfo) (*Membership, error) {
	var found *PeerInfo
	for _, m := range others(self, answers) {
		answer := answers[m.Name]
		switch {
		case answer.Fresh:
		case !slices.Contains(ids(answer.Members), self.Member):
			return nil, fmt.Errorf("%s (%s) belongs to cluster %x, which runs already and in which this member (%s, id %x) is no voter: "+
				"this data directory is empty, was wiped, or isn't the one with which the cluster was created. "+
				"A voter can't come back without its data, because it could vote a second time. "+
				"Restore this member's data directory, upgrade the cluster and run `coord members replace`, "+
				"or start a new cluster with empty data directories on all members",
				m.Name, m.Addr, answer.Cluster, self.Name, self.Member)
		case found != nil && (found.Cluster != answer.Cluster || !sameSet(found.Voters, answer.Voters)):
			return nil, fmt.Errorf("%s belongs to cluster %x with voters %x, %s to cluster %x with voters %x: these clusters were not created together",
				found.Name, found.Cluster, found.Voters, m.Name, answer.Cluster, answer.Voters)
		default:
			found = &answer
		}
	}
	if found == nil {
		return nil, nil
	}
	return join(self, *found)
}

// join returns the cluster, voters and ids of a started member, preferring the addresses in this member's list.
func join(self PeerInfo, from PeerInfo) (*Membership, error) {
	members := byName(from.Members)
	for i, m := range members {
		if m.ID == 0 {
			return nil, fmt.Errorf("%s, a member of cluster %x, reports %s without an id", from.Name, from.Cluster, m.Name)
		}
		if j := indexOf(self.Members, m.Name); j >= 0 {
			members[i].Addr = self.Members[j].Addr
		}
	}
	voters := slices.Sorted(slices.Values(from.Voters))
	return &Membership{Cluster: from.Cluster, Voters: voters, Members: members}, nil
}

// incomplete describes which answers are missing or incomplete.
func incomplete(self PeerInfo, answers map[string]PeerInfo) []string {
	var waiting []string
	for _, m := range byName(self.Members) {
		if _, answered := answers[m.Name]; !answered && m.Name != self.Name {
			waiting = append(waiting, fmt.Sprintf("%s (%s) hasn't answered", m.Name, m.Addr))
		}
	}
	for _, m := range others(self, answers) {
		for _, theirs := range byName(answers[m.Name].Members) {
			mine := self.Members[indexOf(self.Members, theirs.Name)]
			switch {
			case mine.ID == 0 || mine.ID == theirs.ID: // a member without a known id is already in the list above
			case theirs.ID == 0:
				waiting = append(waiting, fmt.Sprintf("%s hasn't reached %s", m.Name, theirs.Name))
			default:
				waiting = append(waiting, fmt.Sprintf("%s knows %s with id %x instead of %x", m.Name, theirs.Name, theirs.ID, mine.ID))
			}
		}
	}
	return waiting
}

// others returns the other listed members that have answered, by name.
func others(self PeerInfo, answers map[string]PeerInfo) []Member {
	return slices.DeleteFunc(byName(self.Members), func(m Member) bool {
		_, answered := answers[m.Name]
		return !answered || m.Name == self.Name
	})
}

// difference describes how the names in two lists differ. It returns "" if they are the same.
func difference(mine, theirs []Member) string {
	var parts []string
	if only := missingFrom(theirs, mine); len(only) > 0 {
		parts = append(parts, "only the first has "+strings.Join(only, ", "))
	}
	if only := missingFrom(mine, theirs); len(only) > 0 {
		parts = append(parts, "only the second has "+strings.Join(only, ", "))
	}
	return strings.Join(parts, "; ")
}

func missingFrom(list, members []Member) []string {
	var names []string
	for _, m := range byName(members) {
		if indexOf(list, m.Name) < 0 {
			names = append(names, m.Name)
		}
	}
	return names
}

func indexOf(members []Member, name string) int {
	return slices.IndexFunc(members, func(m Member) bool { return m.Name == name })
}

// byName returns a copy, sorted by name.
func byName(members []Member) []Member {
	return slices.SortedFunc(slices.Values(members), func(a, b Member) int { return strings.Compare(a.Name, b.Name) })
}

func ids(members []Member) []uint64 {
	all := make([]uint64, 0, len(members))
	for _, m := range members {
		all = append(all, m.ID)
	}
	slices.Sort(all)
	return all
}

func sameSet(a, b []uint64) bool {
	return slices.Equal(slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b)))
}
