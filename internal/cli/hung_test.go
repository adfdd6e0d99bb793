package cli

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/op"
)

// asTeam closes the cluster, and lets the commands use the account shop, which has only the rights
// of the guide to teams, less those that further rules take. It returns the headers of a lease of
// that account, named "night job".
func (d *drill) asTeam(t *testing.T, rules ...string) []string {
	token := strings.TrimSpace(d.must("coord accounts add shop"))
	d.must("coord accounts add ops")
	d.must("coord rules set / ops=admin")
	d.must("coord rules set /once/shop- --prefix shop=write")
	d.must("coord rules set /queues/shop- --prefix shop=write")
	for _, rule := range rules {
		d.must("coord rules set " + rule)
	}
	t.Setenv("COORD_USER", "")
	t.Setenv("COORD_PASSWORD", "")
	t.Setenv("COORD_TOKEN", token)

	_, header := d.leaseOf(token)
	return header
}

// expect sends a request to n1, and checks its status.
func (d *drill) expect(status int, method, path string, header ...string) []byte {
	d.Helper()
	w := d.nodes[0].request(method, path, "", header...)
	if w.Code != status {
		d.Fatalf("%s %s: got %d %s, want %d", method, path, w.Code, w.Body, status)
	}
	return w.Body.Bytes()
}

// TestHungRun: a team finds an overdue run, and stops it.
func TestHungRun(t *testing.T) {
	runDrill(t, 1, nil, func(d *drill) {
		d.send("POST", "/v1/once/billing?every=1h", "")
		lease := d.asTeam(t)
		d.expect(http.StatusCreated, "POST", "/v1/once/shop-invoices?every=1h&owner=web-1", lease...)
		d.expect(http.StatusOK, "POST", "/v1/once/shop-invoices/end?status=exit+code+1", lease...)
		d.expect(http.StatusCreated, "POST", "/v1/once/shop-backup?every=1m&owner=web-2", lease...)

		isOverdue := func() bool {
			var skipped spec.Problem
			d.check(json.Unmarshal(d.expect(http.StatusConflict, "POST", "/v1/once/shop-backup?every=1m", lease...), &skipped))
			return skipped.Code == op.Overdue.String()
		}
		if isOverdue() {
			d.Error("the run is overdue within its period")
		}
		d.lacks("coord once ls", "overdue")

		time.Sleep(2 * time.Minute)
		if !isOverdue() {
			d.Error("the run isn't overdue after its period")
		}
		d.shows(d.shell("coord once ls"), `
JOB STATE RUN BY SINCE LAST RUN TOOK RESULT
shop-backup running web-2 2000-…Z - - -
shop-invoices failed - - 2000-…Z …s exit code 1
1 more not shown
the last run of "shop-invoices" failed on web-1 at 2000-…Z: exit code 1
the run of "shop-backup" is overdue…: coord rm /once/shop-backup/run`)

		d.must("coord rm /once/shop-backup/run")
		d.expect(http.StatusConflict, "POST", "/v1/once/shop-backup/end", lease...)
		d.shows(d.shell("coord once ls"), "shop-backup due")
	})
}

// TestFailedRuns: the notes have the latest failure last, and leave standard output to the table.
func TestFailedRuns(t *testing.T) {
	runDrill(t, 1, nil, func(d *drill) {
		lease := d.asTeam(t)
		for i, end := range []string{"shop-c/end?status=panic", "shop-b/end?status=exit+code+0", "shop-a/fail?status=no%0Adisk"} {
			d.expect(http.StatusCreated, "POST", fmt.Sprintf("/v1/once/%s?every=1h&owner=web-%d", end[:6], i), lease...)
			d.expect(http.StatusOK, "POST", "/v1/once/"+end, lease...)
			time.Sleep(time.Second)
		}
		d.expect(http.StatusCreated, "POST", "/v1/once/shop-a?every=1h&owner=web-9", lease...)
		d.expect(http.StatusCreated, "POST", "/v1/once/shop-d?every=1h", lease...)
		d.must("coord rm /once/shop-d/run")

		r := d.shell("coord once ls")
		d.shows(r, "shop-a running\nshop-b done\nshop-c failed")
		d.shows(r, `
the last run of "shop-c" failed on web-0 at 2000-…Z: panic
the last run of "shop-a" failed on web-2 at 2000-…Z: "no\ndisk"
the run of "shop-d" in this period didn't finish`)
		if strings.Contains(r.err, "shop-b") || strings.Contains(r.out, "failed on") {
			d.Errorf("coord once ls: got %s, want no note on shop-b, and none in the table", r.show())
		}
	})
}

func TestLockListInPages(t *testing.T) {
	runDrill(t, 1, nil, func(d *drill) {
		d.createEach("/locks/a-%04d", 600)
		d.lacks("coord locks ls", "deadlocks")
		d.createEach("/locks/b-%04d", 600)
		d.shows(d.shell("coord locks ls"), "deadlocks were checked only within each of 2 pages")
	})
}

// TestJobListInPages: the JSON has the details of all pages, and a damaged job hides no other.
func TestJobListInPages(t *testing.T) {
	runDrill(t, 1, nil, func(d *drill) {
		const jobs = 1200
		d.createEach("/once/job-%04d", jobs)
		d.must("coord create /once/job-0007/last junk")

		r := d.shell("coord once ls -o json")
		var all spec.OnceNames
		d.check(json.Unmarshal([]byte(r.out), &all))
		if r.code != 0 || len(all.Names) != jobs || len(all.Details) != jobs-1 {
			d.Errorf("exit code %d with %d names and %d details, want 0 with %d and one less", r.code, len(all.Names), len(all.Details), jobs)
		}
		d.shows(r, `WARNING: job "job-0007" is left out…isn't the record of a run`)
	})
}

// TestHungItem: a team finds an item that has been taken for long, and fails it.
func TestHungItem(t *testing.T) {
	runDrill(t, 1, nil, func(d *drill) {
		lease := d.asTeam(t)
		d.must("coord queues push shop-mail damaged")
		d.must("coord queues push shop-mail next")
		var got spec.Received
		d.check(json.Unmarshal(d.expect(http.StatusCreated, "POST", "/v1/queues/shop-mail/receive", lease...), &got))
		d.lacks("coord queues show shop-mail", "queues fail")
		d.lacks("coord queues ls", "has been taken")

		time.Sleep(time.Hour + time.Minute)
		d.shows(d.shell("coord queues ls"), "TAKEN FOR WAITING SINCE\nshop-mail 2 1 1h1m0s 2000-01-01T00:00:")
		d.shows(d.shell("coord queues ls"), `an item of "shop-mail" has been taken for 1h1m0s; see: coord queues show shop-mail`)
		d.shows(d.shell("coord queues ls -o json"), `"details":[{"queue":"shop-mail","length":2…"oldest":"2000-…"queues":["shop-mail"]`)
		fail := fmt.Sprintf("coord queues fail --token %d shop-mail %s", got.Token, got.ID)
		d.shows(d.shell("coord queues show shop-mail"), `
TAKEN BY TAKEN FOR ITEM
night job 1h1m0s "damaged"
if its job hangs: `+fail)
		d.shows(d.shell("coord queues cancel shop-mail "+got.ID), "if its job hangs: "+fail)

		d.shows(d.shell(fail), "99-0000000000 is among the failed items; night job was told to stop")
		d.shows(d.shell("coord queues failed shop-mail"), `99-0000000000 0 2000-… 1 2000-…taken from night job by …"damaged"`)

		// The old worker can't end the item, also after it is back in the queue.
		for range 2 {
			d.expect(http.StatusConflict, "PUT", got.Renew, lease...)
			d.expect(http.StatusConflict, "DELETE", got.Ack, lease...)
			d.shell("coord queues retry shop-mail --all")
		}
		d.shows(d.shell("coord queues pop shop-mail --try"), "damaged")
	})
}

// TestFailEndedDelivery: a command with a token leaves the item alone in each later state.
func TestFailEndedDelivery(t *testing.T) {
	runDrill(t, 1, nil, func(d *drill) {
		receive := func() (got spec.Received) {
			d.check(json.Unmarshal(d.expect(http.StatusCreated, "POST", "/v1/queues/jobs/receive?ttl=1m"), &got))
			return got
		}
		fail := func(got spec.Received) string {
			return fmt.Sprintf("coord queues fail jobs %s --token %d", got.ID, got.Token)
		}
		refused := func(state string, got spec.Received) {
			r := d.shell(fail(got))
			d.shows(r, "not_holder: …that delivery has ended\ncoord queues show jobs")
			if r.code != 4 {
				d.Errorf("the item is %s: got exit code %d, want 4", state, r.code)
			}
			d.lacks("coord queues failed jobs", got.ID)
		}

		d.must("coord queues limits jobs --retry-delay 5m")
		d.must("coord queues push jobs x")
		first := receive()
		time.Sleep(2 * time.Minute)
		refused("delayed after the loss of its worker", first)
		time.Sleep(10 * time.Minute)
		refused("waiting", first)
		second := receive()
		refused("taken again", first)

		d.shows(d.shell(fail(second)+" 99-0000000001"), "give only one item")
		d.shows(d.shell(fail(second)), "was told to stop")
		d.shows(d.shell(fail(second)), "is among the failed items, where you can retry or drop it")
	})
}

// TestHiddenItemsHaveNoAge: a caller that may not read the items learns nothing about them.
func TestHiddenItemsHaveNoAge(t *testing.T) {
	runDrill(t, 1, nil, func(d *drill) {
		d.must("coord queues push shop-mail x")
		d.asTeam(t, "/queues/shop-mail/items ops=write")

		d.shows(d.shell("coord queues ls -o json"), `"queue":"shop-mail"`)
		d.lacks("coord queues ls -o json", "oldest")
	})
}

// TestFailItemInEachState: nothing of the item stays in the queue, and no failed item is replaced.
func TestFailItemInEachState(t *testing.T) {
	runDrill(t, 1, nil, func(d *drill) {
		d.must("coord queues limits jobs --retry-delay 1h")
		d.must("coord queues push jobs retried")
		var got spec.Received
		d.check(json.Unmarshal(d.expect(http.StatusCreated, "POST", "/v1/queues/jobs/receive"), &got))
		d.send("POST", fmt.Sprintf("/v1/queues/jobs/items/%s/fail?token=%d", got.ID, got.Token), "")
		d.must("coord queues push jobs delayed --delay 1h")
		d.must("coord queues push jobs waiting")

		d.lacks("coord queues fail jobs 99-0000000000 99-0000000001 99-0000000002", "told to stop")
		for _, dir := range []string{"items", "claims", "attempts"} {
			if left := d.do(&op.Exists{Path: "/queues/jobs/" + dir}).Stat.NumChildren; left != 0 {
				d.Errorf("%s has %d nodes, want none", dir, left)
			}
		}
		d.shows(d.shell("coord queues fail jobs 99-0000000002"), "is among the failed items, where you can retry or drop it")

		// Ids begin at 0 again without the directory.
		d.must("coord rm /queues/jobs/items")
		d.must("coord queues push jobs again")
		d.shows(d.shell("coord queues fail jobs 99-0000000000"), "99-00000000000 is among")
		d.shows(d.shell("coord queues failed jobs"), "\"retried\"\n\"again\"\n\"delayed\"\n\"waiting\"")
	})
}

// TestFailItemWithoutRoom: the item stays with its worker, and the message names the way out.
func TestFailItemWithoutRoom(t *testing.T) {
	runDrill(t, 1, nil, func(d *drill) {
		d.must("coord queues limits jobs --items 1")
		d.must("coord queues push jobs first")
		d.must("coord queues fail jobs 99-0000000000")
		d.must("coord queues push jobs second")
		d.expect(http.StatusCreated, "POST", "/v1/queues/jobs/receive?ttl=1h")

		d.shows(d.shell("coord queues fail jobs 99-0000000001"), "too many failed items; retry or drop some\ncoord queues failed jobs")
		d.shows(d.shell("coord queues ls"), "jobs 1 1 1")

		// A quota above the queue can't refuse the move.
		d.must("coord queues drop jobs --all")
		d.must("coord quotas set /queues --hard-count 1")
		d.must("coord queues fail jobs 99-0000000001")
	})
}

// TestSetAsideIsRepeatable: a retry gets the first response, and leaves an item that is back alone.
func TestSetAsideIsRepeatable(t *testing.T) {
	runDrill(t, 1, nil, func(d *drill) {
		d.must("coord queues push jobs x")
		d.expect(http.StatusCreated, "POST", "/v1/queues/jobs/receive?ttl=1h")
		setAside := func() string {
			return string(d.expect(http.StatusOK, "POST", "/v1/queues/jobs/items/99-0000000000/set-aside", "Idempotency-Key", "k"))
		}

		first := setAside()
		second := setAside()
		d.must("coord queues retry jobs --all")
		if third := setAside(); !strings.Contains(first, `"session"`) || second != first || third != first {
			d.Errorf("the responses are %s, %s and %s, want the same with a session", first, second, third)
		}
		d.shows(d.shell("coord queues pop jobs --try"), "x")
	})
}
