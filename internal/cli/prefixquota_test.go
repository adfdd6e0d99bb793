package cli

import (
	"fmt"
	"strings"
	"testing"
)

// TestPrefixQuotaAsTeam: a team sees only its own quota, and can't change it.
func TestPrefixQuotaAsTeam(t *testing.T) {
	_, shop := closeCluster(t)
	outputOf(t, "rules set /queues/shop- --prefix shop=admin")
	outputOf(t, "quotas set /queues/shop- --prefix --hard-count 100")
	outputOf(t, "quotas set /queues/bank- --prefix --hard-count 100")

	t.Setenv("COORD_TOKEN", shop)
	if list := outputOf(t, "quotas ls"); !strings.Contains(list, "/queues/shop- ") || strings.Contains(list, "bank") {
		t.Errorf("the team lists\n%s", list)
	}
	for _, line := range []string{"quotas rm /queues/shop- --prefix", "quotas set /queues/shop- --prefix --hard-count 200"} {
		if r := execute(t.Context(), "", words(line)...); !strings.Contains(r.err, "denied") {
			t.Errorf("%s: %+v, want denied", line, r)
		}
	}
}

// TestVersionsGiveWayOnce: a repeated request gets the version of the first one, although that has
// needed further attempts, and even if the configuration is gone.
func TestVersionsGiveWayOnce(t *testing.T) {
	runDrill(t, 1, nil, func(d *drill) {
		for i := range 20 {
			d.must(fmt.Sprint("coord config set shop-web n=", i))
		}
		d.must("coord quotas set /config/shop- --prefix --hard-bytes 1")

		var first string
		for range 2 {
			a := d.nodes[0].request("PUT", "/v1/config/shop-web", `{"values":{"n":"`+strings.Repeat("x", 400)+`"}}`, "Idempotency-Key", "k")
			if a.Code != 200 || (first != "" && a.Body.String() != first) {
				t.Fatalf("status %d, %s; the first response was %s", a.Code, a.Body, first)
			}
			if first == "" {
				first = a.Body.String()
				d.shows(d.shell("coord config rollback shop-web"), "version 22")
				d.must("coord rm -R /config/shop-web -y")
			}
		}
	})
}

// TestRefusedChangeStaysRefused: its repetition must not overwrite later values.
func TestRefusedChangeStaysRefused(t *testing.T) {
	for _, versions := range []int{1, 3} { // without and with further attempts
		runDrill(t, 1, nil, func(d *drill) {
			commit := func(times int) {
				for i := range times {
					d.must(fmt.Sprint("coord config set app n=", i))
				}
			}
			stale := "coord config set app --idempotency-key k n=" + strings.Repeat("x", 2000)

			commit(versions)
			d.must("coord quotas set /config/app --hard-bytes 1500")
			d.shows(d.shell(stale), "quota_exceeded")
			d.must("coord quotas rm /config/app")
			commit(10)
			d.shows(d.shell(stale), "quota_exceeded")
		})
	}
}

// TestVersionsGiveWayForOneUnit: a quota of nodes doesn't make a large value cost the history.
func TestVersionsGiveWayForOneUnit(t *testing.T) {
	runDrill(t, 1, nil, func(d *drill) {
		for i := range 10 {
			d.must(fmt.Sprint("coord config set app n=", i))
		}
		d.must("coord quotas set /config/app --hard-count 25")
		d.must("coord config set app large=" + strings.Repeat("x", 4000))
		d.must("coord config rollback app 3")
	})
}

func TestQuotaOfWriterWhoCantDelete(t *testing.T) {
	_, shop := closeCluster(t)
	outputOf(t, "rules set /config shop=crw")
	as(t, shop, "config set app n=1", "config set app n=2")
	outputOf(t, "quotas set /config/app --hard-bytes 1")

	t.Setenv("COORD_TOKEN", shop)
	expectParts(t, "config set app n=3", 1, "quota_exceeded")
}

func TestUndoChecksPrefixQuota(t *testing.T) {
	playUndo(t, `
		set /counters/a-x/1 v -p
		set /counters/a-x/2 v
		rm -R /counters/a-x
		quotas set /counters/a- --prefix --hard-count 2
		undo /counters/a-x --deleted 3 => the quota of the prefix /counters/a- has room for 2 nodes, and the undo adds 3.*exit [1-9]
		undo /counters/a-x --deleted 3 --force => the quota of the prefix /counters/a- has no room for the rest.*--prefix.*exit [1-9]
		quotas rm /counters/a- --prefix
		undo /counters/a-x --deleted 3 => change applied`)
}
