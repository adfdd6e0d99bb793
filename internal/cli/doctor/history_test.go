package doctor

import (
	"strings"
	"testing"

	"github.com/coord-kv/coord/op"
)

func TestHistories(t *testing.T) {
	const hour, now = 3_600_000, 1_800_000_000_000
	member := func(name string, zxid op.Zxid, hours op.Time) Member {
		return Member{Name: name, Time: now, Journal: op.JournalStatus{Zxid: zxid, Time: now - hours*hour, Reason: "by a snapshot"}}
	}
	for name, test := range map[string]struct {
		other Member
		want  string
	}{
		"after a snapshot":        {member("n2", 900, 3), "the history of n2 reaches back 3 hours, and that of n1 20 hours: by a snapshot"},
		"has recorded long":       {member("n2", 900, 11), ""},
		"no change in between":    {member("n2", 5, 3), ""},
		"keeps no history at all": {Member{Name: "n2"}, ""},
	} {
		var got []string
		for _, f := range histories(&Cluster{Members: []Member{member("n1", 5, 20), test.other}}) {
			got = append(got, f.Problem)
		}
		if strings.Join(got, "; ") != test.want {
			t.Errorf("%s: histories() = %q; want %q", name, got, test.want)
		}
	}
}
