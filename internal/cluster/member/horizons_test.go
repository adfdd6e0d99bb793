package member

import (
	"fmt"
	"strings"
	"testing"

	"github.com/coord-kv/coord/internal/cluster/replica"
	"github.com/coord-kv/coord/internal/schema/stateversion"
	"github.com/coord-kv/coord/test/testenv"
)

// TestFurtherJournal: a member that has lost its history by a snapshot says so, and names one that has it.
func TestFurtherJournal(t *testing.T) {
	testenv.Long(t)
	c := newCluster(t, 3)
	n1, n3 := c.nodes[0], c.nodes[2]
	n1.cfg.JournalBytes, n3.cfg.JournalBytes = 4<<20, 4<<20
	c.start()
	c.until("n3 has the newest state version", func() bool { return n3.Status().Level == stateversion.Newest })
	first := n1.create("/first")
	n3.halt()
	for i := range 3 * replica.CheckpointEvery {
		n1.create(fmt.Sprintf("/n%03d", i))
	}
	for _, x := range c.nodes[:2] { // either may lead
		c.until("the others have a checkpoint", func() bool { return x.Status().CheckpointIndex >= replica.CheckpointEvery })
	}
	n3.start()
	c.until("n3 reports its new horizon", func() bool {
		j := n3.Status().Journal
		return j.Zxid > first && strings.Contains(j.Reason, "snapshot")
	})
	c.until("n3 names n1", func() bool {
		name, horizon := n3.FurtherJournal(t.Context(), "/first", true)
		return name == n1.cfg.Name && horizon.Zxid < first
	})
	c.until("n2, which has no journal, names n1", func() bool {
		name, _ := c.nodes[1].FurtherJournal(t.Context(), "/first", true)
		return name == n1.cfg.Name
	})
	if name, _ := n1.FurtherJournal(t.Context(), "/first", true); name != "" {
		t.Errorf("FurtherJournal() of n1 = %q; want none, because n2 has no journal and n3 a shorter one", name)
	}
}
