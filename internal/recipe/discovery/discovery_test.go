package discovery_test

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/recipe/discovery"
	"github.com/coord-kv/coord/internal/recipe/follow"
	"github.com/coord-kv/coord/internal/recipe/recipetest"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/scenariofile"
)

var (
	seeds = flag.Uint64("seeds", 200, "interleavings to play")
	first = flag.Uint64("first-seed", 1, "the first of them")
)

// TestScenarios runs a list of registrations. Commands:
//
//	session NAME
//	expire SESSION
//	register SESSION SERVICE ID ADDRESS PORT [status=S] [tags=A,B] [replace]
//	status SESSION SERVICE ID STATUS [mine]     the reason is its input
//	deregister SESSION SERVICE ID [mine]
//	resolve SERVICE [passing] [tags=A,B]
//	services
//	watch NAME SERVICE [passing] [tags=A,B]
//	next WATCH          shows the next result of the watch, or that there is none
func TestScenarios(t *testing.T) {
	datadriven.Walk(t, "testdata/scenarios", func(t *testing.T, path string) {
		p := &play{w: recipetest.New(1), conns: map[string]*recipetest.Conn{}, watches: map[string]*follow.Mirror[discovery.Instance]{}}
		scenariofile.Run(t, path, func(t *testing.T, d *datadriven.TestData) string { return p.command(t, d) })
	})
}

type play struct {
	w       *recipetest.World
	conns   map[string]*recipetest.Conn
	watches map[string]*follow.Mirror[discovery.Instance]
}

func (p *play) command(t *testing.T, d *datadriven.TestData) string {
	ctx := context.Background()
	arg := func(i int) string { return d.CmdArgs[i].Key }
	switch d.Cmd {
	case "session":
		p.conns[arg(0)] = p.w.Open()
		return ""
	case "expire":
		p.w.Expire(p.conns[arg(0)])
		return ""
	case "register":
		port, err := strconv.ParseUint(arg(4), 10, 16)
		if err != nil {
			t.Fatal(err)
		}
		x := discovery.Instance{Service: arg(1), ID: arg(2), Address: arg(3), Port: uint16(port), Tags: values(d, "tags")}
		for _, s := range values(d, "status") {
			x.Status = discovery.Status(s)
		}
		return show(discovery.New(p.conns[arg(0)]).Register(ctx, x, d.HasArg("replace")))
	case "status":
		r := discovery.New(p.conns[arg(0)])
		return show(r.SetStatus(ctx, arg(1), arg(2), discovery.Status(arg(3)), d.Input, d.HasArg("mine")))
	case "deregister":
		return fmt.Sprintln(discovery.New(p.conns[arg(0)]).Deregister(ctx, arg(1), arg(2), d.HasArg("mine")))
	case "resolve":
		return showList(discovery.New(p.w.Guest()).Resolve(ctx, arg(0), query(d), op.ReadOptions{}))
	case "count":
		s := ""
		for i := range d.CmdArgs {
			x, err := discovery.New(p.w.Guest()).Count(ctx, arg(i), op.ReadOptions{})
			s += fmt.Sprintf("%s passing=%d warning=%d critical=%d %v %v\n", x.Name, x.Passing, x.Warning, x.Critical, x.Tags, err)
		}
		return s
	case "watch":
		p.watches[arg(0)] = discovery.New(p.w.Guest()).Watch(arg(1), query(d))
		return ""
	case "next":
		out := "nothing\n"
		task := p.w.Go(func() { out = showList(p.watches[arg(0)].Next(ctx)) })
		p.w.Run()
		p.w.Kill(task)
		return out
	}
	t.Fatalf("%s: unknown command %s", d.Pos, d.Cmd)
	return ""
}

func values(d *datadriven.TestData, key string) []string {
	for _, a := range d.CmdArgs {
		if a.Key == key {
			return a.Vals
		}
	}
	return nil
}

func query(d *datadriven.TestData) discovery.Query {
	return discovery.Query{Passing: d.HasArg("passing"), Tags: values(d, "tags")}
}

func show(x discovery.Instance, err error) string {
	if err != nil {
		return fmt.Sprintln(err)
	}
	why := ""
	if x.Reason != "" {
		why = fmt.Sprintf(" reason=%q", x.Reason)
	}
	return fmt.Sprintf("%s %s:%d %s since=%d registered=%d by=%s %v%s\n", x.ID, x.Address, x.Port, x.Status,
		x.Since%1e9, x.Registered%1e9, x.Session, x.Tags, why)
}

func showList(list []discovery.Instance, at op.Zxid, err error) string {
	s := fmt.Sprintln("at", at, err)
	for _, x := range list {
		s += show(x, nil)
	}
	return s
}

// TestSeeds checks random schedules. Each result of a watch must be the state of the service at the returned position,
// positions never go back, and the last result is the latest state.
func TestSeeds(t *testing.T) {
	for seed := *first; seed < *first+*seeds; seed++ {
		if err := playSeed(seed); err != nil {
			t.Fatalf("-seeds 1 -first-seed %d: %v", seed, err)
		}
	}
}

func playSeed(seed uint64) (failure error) {
	w, ctx := recipetest.New(seed), context.Background()
	truth := map[op.Zxid]string{0: "[]"}
	w.Applied = func(v *fsm.View) { truth[v.Zxid()] = idsIn(v) }
	var shown string
	q := discovery.Query{Passing: true}
	w.Go(func() {
		watch, before := discovery.New(w.Guest()).Watch("web", q), op.Zxid(0)
		for {
			list, at, err := watch.Next(ctx)
			shown = ids(list)
			switch {
			case err != nil:
				failure = err
				return
			case at < before:
				failure = fmt.Errorf("the position goes back from %d to %d", before, at)
			case shown != truth[at]:
				failure = fmt.Errorf("at %d: %s is shown, and %s was there", at, shown, truth[at])
			}
			before = at
		}
	})
	for n := range 4 {
		c := w.Open()
		task := w.Go(func() { instanceLife(ctx, w, c, n) })
		if w.Chance(2) {
			for range w.Rand.IntN(40) {
				w.Step()
			}
			w.Kill(task)
			w.Expire(c)
		}
	}
	w.Run()
	if now := idsIn(w.View()); failure == nil && shown != now {
		failure = fmt.Errorf("in the end %s is shown, and %s is there", shown, now)
	}
	return failure
}

// instanceLife registers and removes two instances. Other programs use one of the ids too.
func instanceLife(ctx context.Context, w *recipetest.World, c *recipetest.Conn, n int) {
	r := discovery.New(c)
	for range 4 {
		id := []string{"shared", fmt.Sprint("own-", n)}[w.Rand.IntN(2)]
		x := discovery.Instance{Service: "web", ID: id, Address: "10.0.0.1", Port: 80}
		switch w.Rand.IntN(4) {
		case 0:
			r.SetStatus(ctx, "web", id, discovery.Critical, "", false)
		case 1:
			r.Deregister(ctx, "web", id, w.Chance(2))
		default:
			r.Register(ctx, x, w.Chance(2))
		}
	}
}

func ids(list []discovery.Instance) string {
	all := []string{}
	for _, x := range list {
		all = append(all, x.ID+"/"+x.Session.String())
	}
	slices.Sort(all)
	return fmt.Sprint(all)
}

// idsIn returns the ids of the passing instances of web in a state, without using the tested package.
func idsIn(v *fsm.View) string {
	all := []string{}
	for _, n := range v.Read(&op.Children{Path: "/services/web", WithData: true, WithStat: true}, nil).Nodes {
		if shown, _, _ := strings.Cut(string(n.Data), `"own":`); strings.Contains(shown, `"status":"passing"`) {
			all = append(all, op.Base(n.Path)+"/"+n.Stat.EphemeralOwner.String())
		}
	}
	slices.Sort(all)
	return fmt.Sprint(all)
}

// TestOverrideDuringReplacement checks that an override holds, at whatever moment the instance is replaced.
func TestOverrideDuringReplacement(t *testing.T) {
	for seed := *first; seed < *first+*seeds; seed++ {
		w, ctx := recipetest.New(seed), t.Context()
		x := discovery.Instance{Service: "web", ID: "a", Address: "10.0.0.1", Port: 80}
		discovery.New(w.Open()).Register(ctx, x, false)
		successor := discovery.New(w.Open())
		w.Go(func() { successor.Register(ctx, x, true) })
		w.Go(func() { discovery.New(w.Guest()).SetStatus(ctx, "web", "a", discovery.Critical, "", false) })
		w.Run()
		if got, err := successor.Instance(ctx, "web", "a", op.ReadOptions{Level: op.Linearizable}); got.Status != discovery.Critical {
			t.Fatalf("-seeds 1 -first-seed %d: %s", seed, show(got, err))
		}
	}
}

// TestOverlappingRegistrations: a request and its repetition get the same instance, in whatever order their steps run.
func TestOverlappingRegistrations(t *testing.T) {
	for seed := *first; seed < *first+*seeds; seed++ {
		w := recipetest.New(seed)
		r := discovery.New(w.Open())
		var got [2]discovery.Instance
		var errs [2]error
		for i := range got {
			w.Go(func() {
				got[i], errs[i] = r.Register(t.Context(), discovery.Instance{Service: "web", ID: "a", Address: "10.0.0.1", Port: 80}, false)
			})
		}
		w.Run()
		if errs[0] != nil || errs[1] != nil || got[0].Czxid() != got[1].Czxid() {
			t.Fatalf("-seeds 1 -first-seed %d: the tokens are %d and %d, and the errors %v", seed, got[0].Czxid(), got[1].Czxid(), errs)
		}
	}
}

// TestCuratorRecords: Curator's service discovery also uses /services, but its records aren't instances.
func TestCuratorRecords(t *testing.T) {
	c := recipetest.New(1).Open()
	record := `{"name":"web","id":"a","address":"10.0.0.1","port":80,"sslPort":null,"payload":{"status":"passing"},"serviceType":"DYNAMIC"}`
	if _, err := c.Do(t.Context(), &op.Create{Path: "/services/web/a", Data: []byte(record), Kind: op.Ephemeral, Parents: true}); err != nil {
		t.Fatal(err)
	}
	s, err := discovery.New(c).Count(t.Context(), "web", op.ReadOptions{Level: op.Linearizable})
	if err != nil || s.Passing+s.Warning+s.Critical != 0 {
		t.Errorf("%+v, %v", s, err)
	}
}
