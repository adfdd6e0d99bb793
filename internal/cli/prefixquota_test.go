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

// TestAdviceAtQuota: a team may run what the error advises, and only a queue has workers.
func TestAdviceAtQuota(t *testing.T) {
	secure(t, startMember(t))
	shop := outputOf(t, "teams add shop")
	as(t, shop, "counters add shop-a", "queues push shop-jobs a", "set -p /shop/keys/a x", "create -p /shop/list/n- x --sequence")
	for _, quota := range []string{"/counters/shop- --prefix", "/queues/shop- --prefix", "/shop/keys", "/shop/list"} {
		outputOf(t, "quotas set "+quota+" --hard-count 1")
	}
	outputOf(t, "limits sessions=1")

	t.Setenv("COORD_TOKEN", shop)
	outputOf(t, "leases grant --ttl 1h")
	for line, want := range map[string]string{
		"counters add shop-b":               "list the recipes with coord counters ls",
		"queues push shop-jobs b":           "start its workers",
		"set /shop/keys/b x":                "is /shop/keys: list it with coord ls",
		"create /shop/list/n- x --sequence": "start its consumers",
		"leases grant --ttl 1h":             "Have the limit raised, or stop the programs",
	} {
		r := expectParts(t, line, 1, want)
		rest := strings.Replace(r.err, want, "", 1)
		if strings.Contains(rest, "workers") || strings.Contains(rest, "consumers") {
			t.Errorf("coord %s: got\n%swant workers only for a queue", line, r.show())
		}
	}
}

// TestDeployerImportsOwnExport: an export has the quotas of prefixes only if its caller may set them.
func TestDeployerImportsOwnExport(t *testing.T) {
	start := func() (deployer string) {
		t.Setenv("COORD_TOKEN", "")
		secure(t, startMember(t))
		deployer = outputOf(t, "accounts add deployer")
		outputOf(t, "rules set /config deployer=write")
		return deployer
	}

	deployer := start()
	outputOf(t, "teams add shop")
	outputOf(t, "config set shop-web colour=blue")
	administrators := outputOf(t, "export /config")
	t.Setenv("COORD_TOKEN", deployer)
	own := outputOf(t, "export /config")

	t.Setenv("COORD_TOKEN", start())
	r := execute(t.Context(), administrators, "import", "/config", "-", "-y")
	if r.code != 6 || !strings.Contains(r.err, "only an administrator may change the quota of a prefix") {
		t.Errorf("importing an administrator's export: got\n%swant the reason of the denial", r.show())
	}
	succeed(t, own, "import", "/config", "-", "-y")
	expectParts(t, "config get shop-web", 0, "blue")
}

// TestVersionsGiveWayOnce: a repeated request gets the version of the first one, although that has
// needed further attempts, and even if the configuration is gone.
func TestVersionsGiveWayOnce(t *testing.T) {
	runDrill(t, 1, nil, func(d *drill) {
		for i := range 20 {
			d.must(fmt.Sprint("coord config set shop-web n=", i))
		}
		d.must("coord quotas set /config/shop- --prefix --hard-bytes 1B")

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
	outputOf(t, "quotas set /config/app --hard-bytes 1B")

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
