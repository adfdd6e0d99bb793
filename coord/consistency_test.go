package coord_test

import (
	"context"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/coordtest"
	"github.com/coord-kv/coord/op"
)

// A position travels from a writer through a service that reads nothing, to a reader whose member is cut off.
func TestCausalChain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster, ctx := coordtest.Start(t, 3, coordtest.InMemory()), t.Context()
		at := func(i int) *coord.Client {
			c, err := coord.Dial(ctx, coord.WithEndpoints(cluster.Endpoints()[i]), coord.WithDialer(cluster.Dialer()))
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { c.Close() })
			return c
		}
		leader := cluster.Leader()
		behind := (leader + 1) % 3
		writer := at(leader)
		relay := at(behind)
		reader := at(behind)
		cluster.Partition(behind)
		if _, err := writer.Create(ctx, "/order", nil); err != nil {
			t.Fatal(err)
		}
		if stat, err := reader.Exists(ctx, "/order", coord.Causal()); stat != nil || err != nil {
			t.Fatalf("without the position: %v, %v; want a stale answer", stat, err)
		}
		first, second := http.Header{}, http.Header{}
		writer.SendPosition(ctx, first)
		relay.SendPosition(coord.ReceivePosition(context.Background(), first), second)
		time.AfterFunc(100*time.Millisecond, cluster.Heal)
		if stat, err := reader.Exists(coord.ReceivePosition(ctx, second), "/order", coord.Causal()); stat == nil {
			t.Fatalf("with the position, the reader missed the write: %v", err)
		}
	})
}

func TestParseConsistency(t *testing.T) {
	client := coordtest.Start(t, 1).Client(t)
	for name, want := range map[string]op.Level{
		"strong": op.Linearizable, "linearizable": op.Linearizable, "sequential": op.Sequential, "causal": op.Sequential,
		"session": op.Sequential, "read-your-writes": op.Sequential, "monotonic-reads": op.Sequential, "bounded:1h": op.Bounded,
		"eventual": op.Eventual,
	} {
		option, err := coord.ParseConsistency(name)
		if err != nil {
			t.Fatal(err)
		}
		var info coord.ReadInfo
		if _, err := client.Exists(t.Context(), "/", option, coord.Info(&info)); err != nil || info.Level != want {
			t.Errorf("%s was served as %v, want %v: %v", name, info.Level, want, err)
		}
	}
	for _, name := range []string{"", "strict", "bounded", "bounded:soon", "bounded:-1s"} {
		if _, err := coord.ParseConsistency(name); err == nil {
			t.Errorf("%q was accepted", name)
		}
	}
}

// TestModelOptions: each named model is served at the level that its documentation states.
func TestModelOptions(t *testing.T) {
	client := coordtest.Start(t, 1).Client(t)
	for name, test := range map[string]struct {
		option coord.ReadOption
		want   op.Level
	}{
		"Strong":             {coord.Strong(), op.Linearizable},
		"SessionConsistency": {coord.SessionConsistency(), op.Sequential},
		"ReadYourWrites":     {coord.ReadYourWrites(), op.Sequential},
		"MonotonicReads":     {coord.MonotonicReads(), op.Sequential},
	} {
		var info coord.ReadInfo
		if _, err := client.Exists(t.Context(), "/", coord.Eventual(), test.option, coord.Info(&info)); err != nil || info.Level != test.want {
			t.Errorf("%s was served as %v, want %v: %v", name, info.Level, test.want, err)
		}
	}
}
