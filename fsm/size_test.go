package fsm

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
)

// growth returns the request that adds the i-th piece of a state.
type growth func(i int) *op.Request

func creating(x op.Create, path func(i int) string) growth {
	return func(i int) *op.Request {
		create := x
		create.Path, create.Parents = path(i), true
		return &op.Request{Op: &create}
	}
}

// named returns paths whose names have that length. They differ only at the end, and don't ascend.
func named(length int) func(int) string {
	return func(i int) string {
		return fmt.Sprintf("/app/%02d/%s%08x", i%20, strings.Repeat("n", length-8), uint32(i)*2654435761)
	}
}

func withACL(entries int) growth {
	return func(i int) *op.Request {
		acl := []op.ACL{{Perms: op.Read | op.Write, Scheme: "world", ID: "anyone"}}
		for k := 1; k < entries; k++ {
			acl = append(acl, op.ACL{Perms: op.Read, Scheme: "ip", ID: fmt.Sprintf("%d.%d.%d.%d", k, i>>16, i>>8&255, i&255)})
		}
		return creating(op.Create{ACL: acl}, named(10))(i)
	}
}

func numbered(format string) func(int) string {
	return func(i int) string { return fmt.Sprintf(format, i) }
}

// keysInLeases opens a lease before each n writes. The id of a lease is the number of its request.
func keysInLeases(n int) growth {
	return func(i int) *op.Request {
		if i%(n+1) == 0 {
			return &op.Request{Op: &op.OpenSession{Lease: true}}
		}
		id := op.SessionID(1 + i - i%(n+1))
		key := &op.Key{Principal: "session:" + id.String(), Key: fmt.Sprintf("%036d", i)}
		return &op.Request{Session: id, Key: key, Op: &op.Set{Path: "/", If: op.Always}}
	}
}

const curatorName = "_c_0f8fad5b-d9cb-469f-a165-70867728950e-lock-"

var growths = map[string]growth{
	"small nodes":          creating(op.Create{}, named(10)),
	"values of 300 bytes":  creating(op.Create{Data: make([]byte, 300)}, named(10)),
	"values of 33 KB":      creating(op.Create{Data: make([]byte, 33_000)}, named(10)),
	"names of 200 bytes":   creating(op.Create{}, named(200)),
	"names of 1 KB":        creating(op.Create{}, named(1000)),
	"names of 33 KB":       creating(op.Create{}, named(33_000)),
	"ascending long names": creating(op.Create{}, numbered("/app/%0600d")),
	"small directories":    creating(op.Create{}, numbered("/app/%d/a/b")),
	"deep paths":           creating(op.Create{}, numbered("/app/%d"+strings.Repeat("/level", 100))),
	"an ACL for each node": withACL(2),
	"ACLs of 200 entries":  withACL(200),
	"ephemeral nodes":      creating(op.Create{Kind: op.Ephemeral}, named(10)),
	"long ephemeral nodes": creating(op.Create{Kind: op.Ephemeral}, named(1000)),
	"TTL nodes":            creating(op.Create{Kind: op.TTL, TTL: time.Hour}, named(10)),
	"long TTL nodes":       creating(op.Create{Kind: op.TTL, TTL: time.Hour}, named(1000)),
	"long containers":      creating(op.Create{Kind: op.Container}, named(1000)),
	"sequence nodes":       creating(op.Create{Sequence: true}, func(int) string { return "/app/item-" }),
	"Curator's locks":      creating(op.Create{Kind: op.Ephemeral, Sequence: true}, numbered("/app/%d/"+curatorName)),
	"waiters of one lock":  creating(op.Create{Kind: op.Ephemeral, Sequence: true}, func(int) string { return "/app/lock/" + curatorName }),
	"queue items":          creating(op.Create{Sequence: true, Data: make([]byte, 50)}, func(int) string { return "/queues/jobs/items/item-50-" }),
	"like ClickHouse": creating(op.Create{Data: make([]byte, 46)},
		numbered("/clickhouse/tables/0f8fad5b-d9cb-469f-a165-70867728950e/01/blocks/202401_%020d_11400714819323198485")),
	"leases": func(i int) *op.Request {
		return &op.Request{Op: &op.OpenSession{Lease: true, Timeout: time.Hour, Name: fmt.Sprint("worker-", i)}}
	},
	"keys in one lease":    keysInLeases(100_000),
	"a lease for each key": keysInLeases(1),
	"idempotency keys": func(i int) *op.Request {
		key := &op.Key{Principal: fmt.Sprint("user:", i/1000), Key: fmt.Sprintf("%036d", i)}
		return &op.Request{Key: key, Op: &op.Set{Path: "/", If: op.Always}}
	},
}

// grow applies requests until the state counts that many bytes.
func grow(t *testing.T, next growth, size int64) *machine {
	t.Helper()
	m := initial()
	m.Apply(&op.Batch{Requests: []*op.Request{{Op: &op.SetLevel{Level: MaxLevel}}}})
	var session op.SessionID
	for i := 0; m.Size() < size; i++ {
		if i%25 == 0 {
			m.View()
		}
		r := next(i)
		if x, ok := r.Op.(*op.Create); ok && x.Kind == op.Ephemeral {
			if i%500 == 0 {
				session = m.Apply(&op.Batch{Requests: []*op.Request{{Op: &op.OpenSession{}}}}).Results[0].Session.ID
			}
			r.Session = session
		}
		if err := m.Apply(&op.Batch{Wall: 1_700_000_000_000, Requests: []*op.Request{r}}).Results[0].Err; err != nil {
			t.Fatalf("request %d failed: %v", i, err)
		}
	}
	return m
}

// checkSize compares the count with the heap, both of a state that has grown and of one that was loaded.
func checkSize(t *testing.T, next growth) {
	size := int64(3 << 20)
	if testenv.Sample(t) {
		size /= 3
	}
	before := heap()
	check := func(how string, m *machine) {
		t.Helper()
		ratio := float64(heap()-before) / float64(m.Size())
		t.Logf("%s: %.2f", how, ratio)
		if ratio < 0.6 || ratio > 1.3 {
			t.Errorf("a %s state takes %.2f times its count, want 0.6 to 1.3", how, ratio)
		}
		runtime.KeepAlive(m)
	}
	m := grow(t, next, size)
	check("grown", m)
	m, err := restore(checkpoint(t, m))
	if err != nil {
		t.Fatal(err)
	}
	check("loaded", m)
}

func TestSizeIsRealMemory(t *testing.T) {
	testenv.Long(t)
	for name, next := range growths {
		t.Run(name, func(t *testing.T) { checkSize(t, next) })
	}
	for _, name := range []string{"small nodes", "names of 1 KB", "an ACL for each node", "sequence nodes", "like ClickHouse"} {
		t.Run("packed/"+name, func(t *testing.T) {
			packFrom(t, 0)
			checkSize(t, growths[name])
		})
	}
	for seed := range uint64(10) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 0))
			x := op.Create{Kind: op.NodeKind(r.IntN(4)), Sequence: r.IntN(3) == 0, Data: make([]byte, r.IntN(1<<r.IntN(17)))}
			if x.Kind == op.TTL {
				x.TTL = time.Hour
			}
			dir, name := strings.Repeat("/directory", r.IntN(20)), named(8+r.IntN(1<<r.IntN(12)))
			checkSize(t, creating(x, func(i int) string { return dir + name(i) }))
		})
	}
}

func TestReplacedMemory(t *testing.T) {
	m := initial()
	value := make([]byte, 100_000)
	for _, step := range []struct {
		op   op.Op
		want int64 // values that an old view has for itself
	}{
		{&op.Create{Path: "/a", Data: value}, 0},
		{&op.Set{Path: "/a", Data: value, If: op.Always}, 1},
		{&op.Txn{Then: []op.Op{&op.Delete{Path: "/a", If: op.Always}, &op.Delete{Path: "/missing", If: op.Always}}}, 1},
		{&op.Delete{Path: "/a", If: op.Always}, 2},
	} {
		m.Apply(&op.Batch{Requests: []*op.Request{{Op: step.op}}})
		if replaced := m.ReplacedSize(); replaced/int64(len(value)) != step.want {
			t.Errorf("after %s, %d bytes count as replaced, want %d values", step.op.Verb(), replaced, step.want)
		}
	}
}
