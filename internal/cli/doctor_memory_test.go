package cli

import (
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/internal/limits/budget"
)

// blamesClients checks that doctor has these lines, and that nothing advises deleting data.
func (d *drill) blamesClients(code int, lines string) {
	d.Helper()
	for _, r := range []result{d.finds(code, lines+"\nstop the clients\nproblems: 1"), d.shell("coord status")} {
		if strings.Contains(r.out, "delete") {
			d.Errorf("the data is blamed:\n%s", r.out)
		}
	}
}

// TestDoctorOnBorrowedMemory: the clients of a follower lower max-data, and are named if writes
// would succeed without them.
func TestDoctorOnBorrowedMemory(t *testing.T) {
	runDrill(t, 3, littleMemory, func(d *drill) {
		borrow := func(bytes int64) {
			d.nodes[2].SetBorrowed(bytes)
			time.Sleep(2 * time.Second)
		}
		d.fill(250 << 10)
		d.fill(250 << 10)

		borrow(450 << 10)
		d.blamesClients(2, "warning [memory] n3: the connections and watches…will soon need")
		borrow(600 << 10)
		d.blamesClients(3, "critical [memory] n3: the connections and watches…have borrowed 0.6 MiB of max-data")
		d.shows(d.shell("coord set /more x"), "member n3…clients")
		borrow(0)
		d.findsNothing()

		d.fill(450 << 10)
		borrow(10 << 10)
		d.finds(2, "warning [memory] the data takes\nmost of the data is in /junk")
		borrow(100 << 10)
		d.blamesClients(3, "critical [memory] n3: the connections and watches")
	})
}

// TestDoctorOnUsedUpMemory: the advice for a follower whose memory is used up depends on what has
// used it.
func TestDoctorOnUsedUpMemory(t *testing.T) {
	runDrill(t, 3, littleMemory, func(d *drill) {
		measure := func(clients int64, p budget.Pressure) {
			d.nodes[2].SetMemoryUse(400<<20, clients, p)
			time.Sleep(2 * time.Second)
		}
		d.fill(300 << 10)
		d.fill(300 << 10)

		measure(250<<20, budget.Full)
		d.blamesClients(3, "critical [memory] n3: the connections and watches…the clients as 250 MiB")
		measure(10<<20, budget.Full)
		d.finds(3, "critical [memory]…the memory of n3 is used up\nmost of the data is in /junk")
		measure(250<<20, budget.Roomy)
		d.findsNothing()
	})
}
