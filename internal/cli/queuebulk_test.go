package cli

import (
	"bytes"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/coord-kv/coord/op"
)

func failedID(i int) string { return fmt.Sprintf("99-%010d", i) }

// setAside gives the queue jobs n failed items, with the data that the function returns.
func (d *drill) setAside(n int, data func(i int) []byte) {
	d.must("coord queues limits jobs --items 10000")
	for i := range n {
		path := "/queues/jobs/failed/" + failedID(i)
		d.do(&op.Txn{Then: []op.Op{&op.Create{Path: path, Data: data(i), Parents: true}, &op.Create{Path: path + "/about"}}})
	}
}

func numbered(i int) []byte { return fmt.Append(nil, i) }

// children returns the nodes in a directory of the queue jobs.
func (d *drill) children(dir string) (all []op.Node) {
	v, _, err := d.nodes[0].View(d.Context(), op.ReadOptions{})
	d.check(err)
	for o := (&op.Children{Path: "/queues/jobs/" + dir, WithData: true}); ; {
		res := v.Read(o, nil)
		all = append(all, res.Nodes...)
		if !res.More {
			return all
		}
		o.After = op.Base(all[len(all)-1].Path)
	}
}

// expectItems checks that the queue jobs has its first items, with their data, and that many failed
// ones.
func (d *drill) expectItems(items, failed int, data func(i int) []byte) {
	d.Helper()
	got := d.children("items")
	if left := len(d.children("failed")); len(got) != items || left != failed {
		d.Fatalf("the queue has %d items and %d failed ones, want %d and %d", len(got), left, items, failed)
	}
	for i, n := range got {
		if want := data(i); op.Base(n.Path) != failedID(i) || !bytes.Equal(n.Data, want) || (n.Data == nil) != (want == nil) {
			d.Fatalf("item %d is %s with %.20q, want %.20q", i, n.Path, n.Data, want)
		}
	}
}

// TestSettleAllTogether: many items take few writes, and no idempotency key.
func TestSettleAllTogether(t *testing.T) {
	const n = 600
	data := func(i int) []byte {
		if i%200 == 7 {
			return bytes.Repeat([]byte{0xff}, 300<<10)
		}
		return [][]byte{numbered(i), nil, {}, {0xff, 0}}[i%4]
	}
	for verb, items := range map[string]int{"retry": n, "drop": 0} {
		runDrill(t, 1, nil, func(d *drill) {
			d.setAside(n, data)
			writes := 0
			if keys := d.cleanUp("queues "+verb+" jobs --all", func() { writes++ }); keys > 0 || writes > n/10 {
				d.Errorf("%s of %d items takes %d writes and %d keys", verb, n, writes, keys)
			}
			d.expectItems(items, 0, data)
		})
	}
}

// TestRetryAllStopsAtFullQueue: it retries and prints exactly the first items that fit, also if
// the limits on a transaction refuse larger ones.
func TestRetryAllStopsAtFullQueue(t *testing.T) {
	runDrill(t, 1, nil, func(d *drill) {
		d.setAside(200, numbered)
		d.must("coord queues limits jobs --items 150")
		d.must("coord limits txn_ops=100")

		r := d.shell("coord queues retry jobs --all -o json")
		var want strings.Builder
		for i := range 150 {
			fmt.Fprintf(&want, `{"queue":"jobs","id":%q,"settled":"returned"}`+"\n", failedID(i))
		}
		if r.code == 0 || r.out != want.String() {
			d.Errorf("exit code %d with\n%s\nwant a failure, and a line for each of 150 items", r.code, r.out)
		}
		d.shows(r, "put back 150 of the 200 failed items")
		d.shows(r, "full: its limit is 150 items")
		d.expectItems(150, 50, numbered)
	})
}

// TestRetryAllBesideOthers: what other clients do between the read and the write of a transaction
// isn't overwritten, and an item that fails in the meantime stays.
func TestRetryAllBesideOthers(t *testing.T) {
	runDrill(t, 1, nil, func(d *drill) {
		d.setAside(40, numbered)
		d.do(&op.Delete{Path: "/queues/jobs/failed/" + failedID(38), If: op.Always, Recursive: true})
		writes := 0
		d.cleanUp("queues retry jobs --all", func() {
			writes++
			if writes == 3 { // it has the items 3 to 6
				d.do(&op.Set{Path: "/queues/jobs/failed/" + failedID(5), Data: []byte("changed"), If: op.Always})
				d.do(&op.Create{Path: "/queues/jobs/failed/" + failedID(38)})
				d.do(&op.Delete{Path: "/queues/jobs/failed/" + failedID(39), If: op.Always, Recursive: true})
			}
		})
		d.expectItems(38, 1, func(i int) []byte {
			if i == 5 {
				return []byte("changed")
			}
			return numbered(i)
		})
	})
}

// TestRetryAllCountsOnlyItsOwn: another client drops most items after the command has listed them.
func TestRetryAllCountsOnlyItsOwn(t *testing.T) {
	runDrill(t, 1, nil, func(d *drill) {
		d.setAside(10, numbered)
		drop := sync.OnceFunc(func() {
			for i := 3; i < 10; i++ {
				d.do(&op.Delete{Path: "/queues/jobs/failed/" + failedID(i), If: op.Always, Recursive: true})
			}
		})
		r, _ := d.tapWrites("queues retry jobs --all", drop)
		d.shows(r, "put back 3 of the 10 failed items")
		d.expectItems(3, 0, numbered)
	})
}

// TestRetryAllWithRate: a transaction would use up the rate, and delay the account's other writes.
func TestRetryAllWithRate(t *testing.T) {
	for _, limit := range []string{"--rate 1000", "--byte-rate 1MiB"} {
		runDrill(t, 1, nil, func(d *drill) {
			d.setAside(20, numbered)
			token := strings.TrimSpace(d.must("coord accounts add app"))
			d.must("coord accounts set app " + limit)
			d.Setenv("COORD_TOKEN", token)
			d.Setenv("COORD_USER", "")

			writes := 0
			d.cleanUp("queues retry jobs --all", func() { writes++ })
			if writes != 20 {
				d.Errorf("with %s, 20 items take %d writes, want one each", limit, writes)
			}
			d.expectItems(20, 0, numbered)
		})
	}
}
