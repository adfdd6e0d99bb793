package api_test

import (
	"encoding/json"
	"net/http"
	"testing"
	"time"

	"github.com/coord-kv/coord/test/testenv"
)

// places returns the length of the replicated line of the queue x.
func (o *outage) places() int {
	o.Helper()
	resp, err := o.begin(o.Context(), o.good, nil, "GET /v1/nodes/waiting/queues/x")
	if err != nil {
		o.Fatal(err)
	}
	defer resp.Body.Close()
	var line struct {
		Stat struct {
			Children int `json:"num_children"`
		}
	}
	if err := json.NewDecoder(resp.Body).Decode(&line); err != nil || resp.StatusCode != http.StatusOK {
		o.Fatalf("reading the line: %s, %v", resp.Status, err)
	}
	return line.Stat.Children
}

// TestPlaceForItemEnds: a request's place in the replicated line of a queue ends with its client or its member, long before its lease.
// The item stays available.
func TestPlaceForItemEnds(t *testing.T) {
	testenv.Long(t)
	const receive = "POST /v1/queues/x/receive?wait=9m"
	for name, end := range map[string]func(o *outage, hangUp func()){
		"the client leaves": func(o *outage, hangUp func()) {
			hangUp()
			o.pass(time.Second)
		},
		"the member dies": func(o *outage, _ func()) {
			o.Partition(o.bad) // or it could still remove the place
			o.Kill(o.bad)
			o.pass(15 * time.Second) // the timeout of a request session, with a margin
		},
	} {
		for lease, own := range map[string]bool{"in the client's lease": true, "without a lease": false} {
			inOutage(t, name+", "+lease, func(o *outage) {
				// This place stands for a consumer that hangs. A request enters the line behind it, so the test needs no race for the item.
				head := o.session()
				o.want(201, head, "POST /v1/nodes/waiting/queues/x?sequence=w-&ephemeral&parents")

				var in *reply
				request := receive + "&ttl=10m"
				if own {
					in, request = o.session(), receive
				}
				_, hangUp := o.stay(in, request)
				o.want(201, nil, "POST /v1/queues/x/items data")
				o.pass(30 * time.Second)
				if n := o.places(); n != 2 {
					o.Fatalf("while the request waits, the line has %d places, want 2", n)
				}

				end(o, hangUp)
				if n := o.places(); n != 1 {
					o.Fatalf("after the end of the request, the line has %d places, want 1", n)
				}
				if own {
					o.wantNodes(in, false) // the lease goes on
				}
				o.want(201, nil, "POST /v1/queues/x/receive")
			})
		}
	}
}
