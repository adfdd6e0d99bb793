package cli

import "testing"

// TestWorkerAtLimitOfSessions: the refusal names who has the sessions, and its step lets the worker start.
func TestWorkerAtLimitOfSessions(t *testing.T) {
	runDrill(t, 1, nil, func(d *drill) {
		d.must("coord queues push jobs x")
		d.must("coord limits sessions=2")
		for range 2 {
			d.must("coord leases grant --ttl 1h --name leaky")
		}
		refused := d.shell("coord queues pop jobs --wait 1s")
		d.shows(refused, `its per-client maximum under the limit sessions is 2. Most of them have the name "leaky". Raise the limit with coord limits --endpoints…sessions=N`)
		d.must("coord limits sessions=3")
		d.must("coord queues pop jobs --wait 1s")
	})
}
