package spec_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/coordtest"
	"github.com/coord-kv/coord/op"
)

func ask[In, Out any](t *testing.T, c *coord.Client, r spec.Route[In, Out], in In) *Out {
	t.Helper()
	out, _, err := coord.Ask(t.Context(), c, r, &in)
	if err != nil {
		t.Fatalf("%s %s %s: %v", r.Method, r.Path, r.Switch, err)
	}
	return out
}

// TestNodesByStructures: a client and a member agree on the structures of nodes, transactions and watches.
func TestNodesByStructures(t *testing.T) {
	c := coordtest.Start(t, 1).Client(t)
	top, below := spec.NodePath{Path: "/a b?"}, spec.NodePath{Path: "/a b?/100%"}
	first := ask(t, c, spec.PutNode, spec.NodeWrite{NodePath: top, ACL: []string{"world:anyone:crwa"}})

	txn := ask(t, c, spec.RunTxn, spec.Txn{
		Checks: []spec.Operation{&spec.CheckOp{Path: spec.Path(top.Path), IfMatch: "1.7"}},
		Else: []spec.Operation{&spec.CreateOp{
			Path: spec.Path(below.Path), Data: []byte{0xff}, Kind: op.TTL, TTL: time.Hour,
		}},
	})
	if txn.Branch != "else" {
		t.Errorf("a wrong ETag led to the branch %s", txn.Branch)
	}
	nodes := ask(t, c, spec.ReadSubtree, spec.SubtreePage{NodePath: top}).Nodes
	if len(nodes) != 2 || string(nodes[1].Bytes()) != "\xff" || nodes[1].Stat.Kind != op.TTL || nodes[1].Stat.TTL != spec.Duration(time.Hour) {
		t.Errorf("the subtree is %+v", nodes)
	}

	for recursive, want := range map[bool]int{true: 1, false: 0} {
		in := spec.Watching{NodePath: top, Since: &first.Stat.Mzxid, Recursive: &recursive, Wait: new(time.Duration)}
		if events := ask(t, c, spec.Watch, in).Events; len(events) != want {
			t.Errorf("with recursive=%t, the events are %+v", recursive, events)
		}
	}

	list := spec.ACL{{Scheme: "world", ID: "anyone", Perms: "ra"}}
	ask(t, c, spec.PutACL, spec.ACLWrite{NodePath: below, ACL: list})
	if got := ask(t, c, spec.ReadACL, below).ACL; !slices.Equal(got, list) {
		t.Errorf("the access control list is %v, want %v", got, list)
	}
	for _, quota := range []spec.Quota{{HardCount: 5}, {}} {
		ask(t, c, spec.PutQuota, spec.QuotaWrite{NodePath: top, Quota: quota})
		if got := ask(t, c, spec.ReadQuota, top); got.Quota != quota || got.Nodes != 2 {
			t.Errorf("after setting %+v, the usage is %+v", quota, got)
		}
	}
	ask(t, c, spec.Livez, spec.None{})
}

// TestMayStopFromAnotherModule: a program that can't import package health can send the request.
func TestMayStopFromAnotherModule(t *testing.T) {
	c := coordtest.Start(t, 1).Client(t)
	_, _, err := coord.Ask(t.Context(), c, spec.MayStop, &spec.StopRequest{PreStop: true})
	if !errors.Is(err, coord.ErrDenied) {
		t.Errorf("Ask: %v; want denied, because the route is only for administrators", err)
	}
}
