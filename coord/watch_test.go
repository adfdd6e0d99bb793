package coord_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/coordtest"
	"github.com/coord-kv/coord/coord/internal/clustertest"
	"github.com/coord-kv/coord/op"
)

func TestWatchBeginsAtTheCall(t *testing.T) {
	bubble(t, 1, func(t *testing.T, cluster *coordtest.Cluster) {
		c, other := cluster.Client(t), cluster.Client(t)
		for name, opts := range map[string][]coord.WatchOption{
			"default": nil, "bounded": {coord.Bounded(time.Minute)}, "eventual": {coord.Eventual()}, "at least": {coord.AtLeast(c.Zxid())},
		} {
			ok(other.Create(t.Context(), "/"+name, []byte("before")))(t)
			events := c.Watch(t.Context(), "/"+name, opts...)
			ok(other.Set(t.Context(), "/"+name, []byte("after")))(t)
			for ev, err := range events {
				if err != nil || ev.Type != coord.Changed || string(ev.Data) != "after" {
					t.Errorf("%s: the first event is %v with %q, error %v; want the change after the call", name, ev, ev.Data, err)
				}
				break
			}
		}
	})
}

func TestWatchNoticesAnotherClusterBeforeItsLoop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, replace := clustertest.Replaceable(t)
		events := c.Watch(t.Context(), "/a")
		replace()
		_, _ = c.Sync(t.Context()) // it may notice the replacement
		ok(c.Create(t.Context(), "/a", nil))(t)
		for ev, err := range events {
			if !errors.Is(err, coord.ErrClusterChanged) {
				t.Errorf("the watch yields %v and %v, want cluster_changed", ev, err)
			}
			break
		}
	})
}

func TestEventHasItsOwnOrANewerValue(t *testing.T) {
	// With many events in between, the later events of a node come in another message.
	for _, between := range []int{0, 1100} {
		bubble(t, 1, func(t *testing.T, cluster *coordtest.Cluster) {
			c, ctx := cluster.Client(t), t.Context()
			events := c.Watch(ctx, "/", coord.Recursive())
			ok(c.Txn().Create("/a", []byte("1")).Create("/gone", []byte("1")).Create("/again", []byte("1")).Commit(ctx))(t)
			for range between / 100 {
				fill := c.Txn()
				for range 100 {
					fill.Create("/filler", nil, coord.OrSet())
				}
				ok(fill.Commit(ctx))(t)
			}
			ok(c.Txn().Set("/a", []byte("2")).Set("/a", []byte("3")).Delete("/gone").Delete("/again").Create("/again", []byte("2")).Commit(ctx))(t)
			ok(c.Conn().Do(ctx, &op.SetACL{Path: "/a", ACL: op.OpenACL, Version: op.AnyVersion}))(t)

			want := []string{
				"created /a 3 newer", "created /gone none", "created /again 2 newer", "changed /a 3 newer", "changed /a 3",
				"deleted /gone none", "deleted /again none", "created /again 2", "acl_changed /a 3",
			}
			var got []string
			for ev, err := range events {
				text := fmt.Sprintf("%s %s %s", ok(ev, err)(t).Type, ev.Path, ev.Data)
				if !ev.HasData {
					text += "none"
				}
				if ev.Newer {
					text += " newer"
				}
				clear(ev.Data) // it is the caller's
				if ev.Path != "/filler" {
					got = append(got, text)
				}
				if len(got) == len(want) {
					break
				}
			}
			if !slices.Equal(got, want) {
				t.Errorf("with %d events in between:\n got %q\nwant %q", between, got, want)
			}
		})
	}
}

func TestOrSetDropsNoOption(t *testing.T) {
	bubble(t, 1, func(t *testing.T, cluster *coordtest.Cluster) {
		c, ctx := cluster.Client(t), t.Context()
		first, second := ok(c.Session(ctx))(t), ok(c.Session(ctx))(t)
		ok(first.Create(ctx, "/a", []byte("first"), coord.Ephemeral()))(t)
		ok(first.Create(ctx, "/a", []byte("first"), coord.Ephemeral(), coord.OrSet()))(t)

		for name, o := range map[string]coord.CreateOption{
			"Ephemeral": coord.Ephemeral(), "TTL": coord.TTL(time.Hour), "Container": coord.Container(),
			"WithACL": coord.WithACL(coord.ACL{Scheme: "world", ID: "anyone", Perms: op.Read}),
		} {
			_, alone := second.Create(ctx, "/a", nil, o, coord.OrSet())
			_, inTxn := second.Txn().Create("/a", nil, o, coord.OrSet()).Commit(ctx)
			for _, err := range []error{alone, inTxn} {
				if !errors.Is(err, coord.ErrNodeExists) || strings.Contains(coord.Hint(err), "OrSet") {
					t.Errorf("OrSet with %s: error %v, hint %q; want node_exists, and no advice to use OrSet", name, err, coord.Hint(err))
				}
			}
		}
		ok(second.Create(ctx, "/a", nil, coord.OrSet()))(t)
	})
}
