package discovery_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/appconfig"
	"github.com/coord-kv/coord/internal/recipe/discovery"
	"github.com/coord-kv/coord/internal/recipe/group"
	"github.com/coord-kv/coord/internal/recipe/recipetest"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
	"github.com/coord-kv/coord/watch"
)

// followed is a recipe with a follower. Both functions return its state as text.
type followed struct {
	dir   string
	read  func(recipe.Conn) (string, error)
	watch func(recipe.Conn) (next func(context.Context) (string, op.Zxid, error))
}

func asText[T any](next func(context.Context) (T, op.Zxid, error), text func(T) string) func(context.Context) (string, op.Zxid, error) {
	return func(ctx context.Context) (string, op.Zxid, error) {
		v, at, err := next(ctx)
		return text(v), at, err
	}
}

func textOf[T any](v T) string { return fmt.Sprintf("%+v", v) }

func membersText(list []group.Member) (text string) {
	for _, m := range list {
		text += fmt.Sprintln(m.ID, string(m.Data), m.Stat.ETag(), m.Stat.Czxid, m.Stat.Ctime, m.Stat.EphemeralOwner)
	}
	return text
}

func configText(c appconfig.Config) string { return fmt.Sprint(c.Version, c.Values, c.Node.ETag()) }

var passing = discovery.Query{Passing: true}

var allFollowed = []followed{
	{"/services/x", func(c recipe.Conn) (string, error) {
		list, _, err := discovery.New(c).Resolve(context.Background(), "x", passing, op.ReadOptions{})
		return textOf(list), err
	}, func(c recipe.Conn) func(context.Context) (string, op.Zxid, error) {
		return asText(discovery.New(c).Watch("x", passing).Next, textOf)
	}},
	{"/groups/x", func(c recipe.Conn) (string, error) {
		list, _, err := group.At(c, "/groups/x").Members(context.Background(), op.ReadOptions{})
		return membersText(list), err
	}, func(c recipe.Conn) func(context.Context) (string, op.Zxid, error) {
		return asText(group.At(c, "/groups/x").Watch().Next, membersText)
	}},
	{"/config/x", func(c recipe.Conn) (string, error) {
		all, err := appconfig.New(c).Get(context.Background(), "x", op.ReadOptions{})
		return configText(all), err
	}, func(c recipe.Conn) func(context.Context) (string, op.Zxid, error) {
		return asText(appconfig.New(c).Watch("x").Next, configText)
	}},
}

// TestFollowersEqualReads: under random transactions, ACLs, gaps and interruptions, each result of a follower is what a
// read returns at its position, and the last result is the newest state.
func TestFollowersEqualReads(t *testing.T) {
	n := *seeds
	if testenv.Sample(t) {
		n = min(n, 30)
	}
	played := []uint64{606} // has a rare ACL that hides the nodes of a recipe, but doesn't end the follower
	for i := range n {
		played = append(played, *first+i)
	}
	for _, seed := range played {
		x := allFollowed[seed%uint64(len(allFollowed))]
		if err := followRandomly(recipetest.New(seed), x); err != nil {
			t.Fatalf("-first-seed %d, %s: %v", seed, x.dir, err)
		}
	}
}

func followRandomly(w *recipetest.World, x followed) (problem error) {
	states := map[op.Zxid]*fsm.View{w.View().Zxid(): w.View()}
	w.Applied = func(v *fsm.View) { states[v.Zxid()] = v }
	shown, last := "", op.Zxid(0)
	c := &unreliable{Conn: w.Guest(), w: w}
	next := x.watch(c)
	follow := func() {
		for problem == nil {
			var ctx context.Context
			ctx, c.interrupt = context.WithCancel(context.Background())
			got, at, err := next(ctx)
			c.interrupt()
			if errors.Is(err, context.Canceled) {
				continue
			}
			if errors.Is(err, &op.Error{Code: op.Denied}) {
				return
			}
			if err != nil {
				problem = err
			} else if want, err := x.read(stateConn{v: states[at]}); got != want || err != nil || at < last {
				problem = fmt.Errorf("after position %d, Next returned at %d\n%s\nbut a read there returns\n%s, %v", last, at, got, want, err)
			}
			shown, last = got, at
		}
	}
	follower := w.Go(follow)
	writer := w.Open()
	for range 30 {
		writer.Do(context.Background(), randomTxn(w, x.dir)) // many fail, which changes nothing
		for range w.Rand.IntN(1 << w.Rand.IntN(6)) {
			w.Step()
		}
		if follower.Over() {
			follower = w.Go(follow)
		}
		if w.Chance(20) {
			w.Expire(writer)
			writer = w.Open()
		}
	}
	w.Run()
	if follower.Over() {
		follower = w.Go(follow)
		w.Run()
	}
	w.Kill(follower)
	if want, err := x.read(stateConn{v: w.View()}); problem == nil && err == nil && shown != want {
		return fmt.Errorf("the last result is\n%s\nbut a read returns\n%s", shown, want)
	}
	return problem
}

func randomTxn(w *recipetest.World, dir string) op.Op {
	hidden := []op.ACL{{Perms: op.AllPerm &^ op.Read, Scheme: "world", ID: "anyone"}}
	readOnly := []op.ACL{{Perms: op.Read | op.Admin, Scheme: "world", ID: "anyone"}}
	acl := func() []op.ACL { return [][]op.ACL{op.OpenACL, op.OpenACL, readOnly, hidden}[w.Rand.IntN(4)] }
	txn := &op.Txn{}
	for range 1 + w.Rand.IntN(3) {
		path := fmt.Sprintf("%s/%d", dir, w.Rand.IntN(5))
		status := []string{"passing", "passing", "critical", "nonsense"}[w.Rand.IntN(4)]
		data := fmt.Appendf(nil, `{"address":"a","port":%d,"status":%q}`, w.Rand.IntN(1000), status)
		var o op.Op = &op.Create{Path: path, Data: data, Parents: true, Replace: true}
		switch n := w.Rand.IntN(40); {
		case n < 6:
			o = &op.Delete{Path: path, If: op.Always}
		case n < 9:
			o = &op.Create{Path: path, Data: data, Kind: op.Ephemeral, ACL: acl()}
		case n < 11:
			o = &op.SetACL{Path: path, ACL: acl(), Version: op.AnyVersion}
		case n < 12:
			o = &op.SetACL{Path: dir, ACL: acl(), Version: op.AnyVersion}
		case n < 14:
			txn.Then = append(txn.Then, &op.Delete{Path: dir, If: op.Always, Recursive: true})
			o = &op.Create{Path: dir, ACL: acl()}
		case n < 15:
			o = &op.Delete{Path: dir, If: op.Always, Recursive: true}
		case n < 17:
			o = &op.Set{Path: dir, Data: fmt.Appendf(nil, `{"version":%d}`, 1+w.Rand.IntN(9)), If: op.Always}
		}
		txn.Then = append(txn.Then, o)
	}
	return txn
}

// stateConn reads one state.
type stateConn struct {
	recipe.Conn
	v *fsm.View
}

func (c stateConn) Read(_ context.Context, o op.Op, _ op.ReadOptions) (*op.Result, error) {
	res := c.v.Read(o, nil)
	if res.Err != nil {
		return nil, res.Err
	}
	return &res, nil
}

// unreliable is a connection whose watches sometimes lose the history, and whose caller's context sometimes ends in a read.
type unreliable struct {
	recipe.Conn
	w         *recipetest.World
	interrupt context.CancelFunc
}

func (c *unreliable) Read(ctx context.Context, o op.Op, ro op.ReadOptions) (*op.Result, error) {
	if c.w.Chance(15) {
		c.interrupt()
	}
	return c.Conn.Read(ctx, o, ro)
}

func (c *unreliable) Watch(ctx context.Context, f watch.Filter, from op.Zxid) (recipe.Events, error) {
	events, err := c.Conn.Watch(ctx, f, from)
	return &gaps{events, c.w}, err
}

type gaps struct {
	recipe.Events
	w *recipetest.World
}

func (g *gaps) Next(ctx context.Context) ([]op.Event, op.Zxid, error) {
	events, at, err := g.Events.Next(ctx)
	if err == nil && g.w.Chance(25) {
		return nil, 0, &op.Error{Code: op.HistoryGone}
	}
	return events, at, err
}

// restless is a connection on which a node changes before and after each read.
type restless struct {
	recipe.Conn
	w     *recipetest.World
	reads int
}

func (c *restless) Watch(ctx context.Context, f watch.Filter, from op.Zxid) (recipe.Events, error) {
	events, err := c.Conn.Watch(ctx, f, from)
	return &together{events, c.w}, err
}

// together delivers all events at once, so that they are always ahead of the last read.
type together struct {
	recipe.Events
	w *recipetest.World
}

func (x *together) Next(ctx context.Context) (all []op.Event, at op.Zxid, err error) {
	for err == nil && (len(all) == 0 || at < x.w.View().Zxid()) {
		var events []op.Event
		events, at, err = x.Events.Next(ctx)
		all = append(all, events...)
	}
	return all, at, err
}

func (c *restless) Read(ctx context.Context, o op.Op, ro op.ReadOptions) (*op.Result, error) {
	c.reads++
	if c.reads > 500 {
		return nil, errors.New("the follower has read 500 times")
	}
	change := &op.Create{Path: "/groups/x/a", Parents: true, Replace: true}
	c.Do(ctx, change)
	defer c.Do(ctx, change)
	return c.Conn.Read(ctx, o, ro)
}

// TestFollowerOfRestlessNode: a follower makes progress although a node changes again before each read of it.
func TestFollowerOfRestlessNode(t *testing.T) {
	w := recipetest.New(1)
	results := 0
	follower := w.Go(func() {
		for f := group.At(&restless{Conn: w.Guest(), w: w}, "/groups/x").Watch(); results < 4; results++ {
			if _, _, err := f.Next(t.Context()); err != nil {
				t.Errorf("Next after %d results = %v, want a result", results, err)
				return
			}
		}
	})
	for range 4 {
		w.Run()
		w.Guest().Do(t.Context(), &op.Create{Path: "/groups/x/a", Parents: true, Replace: true})
	}
	w.Run()
	w.Kill(follower)
	if results < 4 {
		t.Errorf("Next has returned %d results, want 4", results)
	}
}
