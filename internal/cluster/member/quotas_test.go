package member

import (
	"testing"

	"github.com/coord-kv/coord/op"
)

// Exceeding a soft quota refuses no write. It is logged once, and shown in the status while it lasts.
func TestSoftQuota(t *testing.T) {
	x := newCluster(t, 1).start().nodes[0]
	do := func(o op.Op) {
		t.Helper()
		if res := x.Do(t.Context(), &op.Request{Op: o}); res.Err != nil {
			t.Fatal(res.Err)
		}
	}
	look := func(want int) {
		t.Helper()
		v, _, err := x.View(t.Context(), op.ReadOptions{})
		if err != nil {
			t.Fatal(err)
		}
		x.checkQuotas(v)
		if n := x.Status().OverQuota; n != want {
			t.Errorf("%d soft quotas are exceeded, should be %d", n, want)
		}
	}
	do(&op.Create{Path: "/fleet"})
	do(&op.SetQuota{Path: "/fleet", Quota: op.Quota{SoftCount: 1}})
	look(0)
	do(&op.Create{Path: "/fleet/a"})
	look(1)
	look(1)
	if n := x.log.count("soft quota"); n != 1 {
		t.Errorf("the log says so %d times", n)
	}
	do(&op.Delete{Path: "/fleet/a", If: op.Always})
	look(0)
}
