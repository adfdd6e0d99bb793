package replica

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/coord-kv/coord/op"
)

// Each request in a slot has its own data and result, although the caller overwrites the data at once. Results of other calls
// don't change later.
func TestSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, stop, _ := startReplica(t, &gatedDisk{})
		defer stop()
		kept := r.Do(t.Context(), create("/kept"))
		var slot Slot
		for i, size := range []int{10, 1000, 20, 8 << 20, 30} {
			path, data := fmt.Sprint("/", i), []byte(strings.Repeat("x", size))
			var res *op.Result
			r.SubmitIn(&slot, op.Request{Op: &op.Create{Path: path, Data: data}}, func(got *op.Result) { res = got })
			clear(data)
			r.Drive()
			synctest.Wait() // the loop may have taken the request or its write
			stored := r.Published().View.Read(&op.Get{Path: path}, nil)
			if size > 1<<20 && res.Err != nil && res.Err.Code == op.TooLarge {
				continue
			}
			if res.Err != nil || res.Path != path || *res.Stat != *stored.Stat || string(stored.Data) != strings.Repeat("x", size) {
				t.Errorf("creating %s with %d bytes returned %+v, and the node is %+v; want the same stat and data", path, size, res, stored)
			}
		}
		if kept.Path != "/kept" || kept.Stat.Czxid != kept.Zxid {
			t.Errorf("the first result is now %+v, %+v", kept, kept.Stat)
		}
	})
}

// A body is reused only if the core has let go of its call.
func TestBodyOfCallInUseIsKept(t *testing.T) {
	body, buffer := encode(create("/first"))
	k, want := &Call{Body: body}, string(body)
	releaseBody(k, buffer)
	encode(create("/other"))
	if string(k.Body) != want {
		t.Errorf("the body of a call that isn't reusable is %q, want %q", k.Body, want)
	}
}

// A slot doesn't overwrite a call that the replica still refers to. After a snapshot, that can be one which is answered already and
// is in the leader's queue again. Here it is one in the inbox.
func TestSlotKeepsCallInUse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, stop, _ := startReplica(t, &gatedDisk{})
		defer stop()
		var slot Slot
		var created []string
		for _, path := range []string{"/first", "/second"} {
			r.SubmitIn(&slot, *create(path), func(res *op.Result) { created = append(created, res.Path) })
		}
		r.Drive()
		synctest.Wait()
		if got := strings.Join(created, " "); got != "/first /second" {
			t.Errorf("two requests in one slot created %q, want /first /second", got)
		}
	})
}
