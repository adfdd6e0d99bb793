package problem

import (
	"fmt"
	"strings"

	"github.com/coord-kv/coord/op"
)

// LostQuorum returns a hint that names the members to start. It returns "" if this member is connected to a majority: then only a
// leader is missing.
func LostQuorum(st *op.Status) string {
	voters, down := 0, []string(nil)
	for i := range st.Members {
		m := &st.Members[i]
		if m.Learner {
			continue
		}
		voters++
		if !m.Up {
			down = append(down, m.Name)
		}
	}
	needed := voters/2 + 1
	if voters == 0 || voters-len(down) >= needed {
		return ""
	}
	hint := fmt.Sprintf("Start %s: this member can't reach them, and %d of %d are needed.", strings.Join(down, " and "), needed, voters)
	if st.Staleness < 0 { // Ready can't tell: it is false whenever there is no leader
		return hint + " Until then nothing is read here: it has not caught up with a leader since it started."
	}
	return hint + " Reads with ?consistency=eventual still work."
}
