package undo_test

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/history/undo"
	"github.com/coord-kv/coord/internal/recipe/appconfig"
	"github.com/coord-kv/coord/internal/recipe/barrier"
	"github.com/coord-kv/coord/internal/recipe/counter"
	"github.com/coord-kv/coord/internal/recipe/lock"
	"github.com/coord-kv/coord/internal/recipe/once"
	"github.com/coord-kv/coord/internal/recipe/recipetest"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
)

var (
	seeds     = flag.Int("seeds", 40, "runs of each recipe")
	firstSeed = flag.Int("first-seed", 1, "the first of them")
)

// play is one run of a recipe.
type play struct {
	*rig
	root   string // has the recipe's nodes
	stop   bool   // the programs are to end
	undone bool   // an undo has finished
	report *undo.Report
}

// program runs f again and again, each time in a new session. Its requests may fail, because the operator deletes nodes.
func (p *play) program(f func(*recipetest.Conn)) {
	p.Go(func() {
		for !p.stop {
			c := p.Open()
			f(c)
			p.Expire(c)
			p.Pause()
		}
	})
}

// said reports whether the undo has a note with these words.
func (p *play) said(words string) bool {
	return strings.Contains(strings.Join(p.report.Notes, "\n"), words)
}

// TestSeeds runs each recipe, deletes any part of its nodes, goes on, undoes the deletion, and goes on again. The undo has little memory and
// small transactions. It is killed and started again, and may run twice at once. A recipe starts its programs and returns its checker.
func TestSeeds(t *testing.T) {
	runs := *seeds
	if testenv.Sample(t) {
		runs /= 10
	}
	for root, start := range map[string]func(*play) (check func()){
		"/queues/q": playQueue, "/config/c": playConfig, "/counters/n": playCounter, "/latches/l": playLatch, "/once/j": playJob,
		"/fences/f": playFence, "/locks/l": playSessions, "/elections/e": playSessions, "/double-barriers/d": playSessions,
		"/barriers/b": playPlain, "/app": playPlain,
	} {
		t.Run(strings.Split(root, "/")[1], func(t *testing.T) {
			for seed := range runs {
				playSeed(&play{rig: newRig(t, uint64(*firstSeed+seed), 16<<20), root: root}, start)
				if t.Failed() {
					t.Fatalf("to repeat this, add -first-seed %d -seeds 1", *firstSeed+seed)
				}
			}
		})
	}
}

func playSeed(p *play, start func(*play) (check func())) {
	p.memory = 1500 << p.Rand.IntN(6)
	p.do(&op.SetLimits{Limits: op.Limits{TxnOps: 24 << p.Rand.IntN(3)}})
	check := start(p)
	goOn := func() {
		p.steps([]int{0, 30, 200}[p.Rand.IntN(3)])
	}
	p.steps(400)
	p.finish(func() { p.removeSome(p.root) })
	goOn()
	// The history has no record of a request that has deleted only ephemeral nodes.
	_, err := p.reader().Deleted(ctx, p.root, p.first, p.last)
	if p.first == 0 || errors.Is(err, &op.Error{Code: op.NoNode}) {
		p.stop = true
		p.Run()
		return
	}
	root := []string{p.root, op.Root}[p.Rand.IntN(2)]
	bringBack := func() {
		report, err := p.bringBack(root)
		if err != nil {
			p.t.Errorf("the undo has failed: %v", err)
		}
		p.report = report
	}
	if p.Chance(2) {
		other := p.Go(bringBack)
		p.steps(60)
		if p.Chance(2) {
			p.Kill(other)
		}
	}
	p.finish(bringBack)
	p.undone = true
	goOn()
	p.stop = true
	p.Run()
	if !p.t.Failed() {
		check()
	}
}

// playConfig checks that the values always are those of the version, once the undo has brought back a deleted configuration.
func playConfig(p *play) func() {
	settings, commits := appconfig.New(p.Guest()), 0
	commit := func() error {
		commits++
		value := fmt.Sprint(commits)
		_, err := settings.Commit(ctx, "c", appconfig.Change{Values: map[string]*string{fmt.Sprint("k", commits%5): &value}, Comment: value})
		return err
	}
	lost := map[string]bool{}
	p.changed = func(r *op.Request, changes []fsm.Replaced) {
		for _, c := range changes {
			lost[c.Path] = lost[c.Path] || r.Session == p.operator.Session()
		}
	}
	// A state that the undo has written must be a whole version.
	created := op.Zxid(0)
	p.Applied = func(v *fsm.View) {
		app := v.Read(&op.Exists{Path: p.root}, nil).Stat
		if app != nil && app.Czxid != created && app.NumChildren == 0 && len(lost) > 0 && p.first == p.last {
			p.t.Errorf("the configuration is back without values at zxid %d", v.Zxid())
		}
		if app != nil {
			created = app.Czxid
		}
	}
	p.program(func(*recipetest.Conn) { commit() })
	return func() {
		now, err := settings.Get(ctx, "c", newest)
		if err != nil {
			p.t.Fatal(err)
		}
		for path, deleted := range lost {
			_, back := now.Values[op.Base(path)]
			if deleted && strings.HasPrefix(path, p.root+"/k") && !back && !p.said("was created again") {
				p.t.Errorf("%s is neither back nor explained: %q", path, p.report.Notes)
			}
		}
		if err := commit(); err != nil {
			p.t.Errorf("a commit after the undo: %v", err)
		}
		now, _ = settings.Get(ctx, "c", newest)
		if stored, err := settings.At(ctx, "c", now.Number, newest); err != nil || !maps.Equal(stored.Values, now.Values) {
			p.t.Errorf("version %d is stored as %v, %v; want %v", now.Number, stored.Values, err, now.Values)
		}
		versions, err := settings.History(ctx, "c", newest)
		numbers := map[int64]bool{}
		for _, v := range versions {
			if numbers[v.Number] || v.Number > now.Number || err != nil {
				p.t.Errorf("at version %d, the history is %v, %v", now.Number, versions, err)
			}
			numbers[v.Number] = true
		}
	}
}

// playCounter checks that no addition is lost, unless the undo says so.
func playCounter(p *play) func() {
	n, _ := counter.New(p.Guest(), "n")
	var sum int64
	p.program(func(*recipetest.Conn) {
		if _, err := n.Add(ctx, 1000+sum%7, counter.Any); err == nil {
			sum += 1000 + sum%7
		}
	})
	return func() {
		// The note is missing only if the new counter had just reached the old value.
		explained := p.said("was created again") || p.said("more than once") || p.report.Changes() == 0
		if v, err := n.Get(ctx, newest); err != nil || v.N > sum || (v.N < sum && !explained) {
			p.t.Errorf("the counter is %d, %v; the additions are %d, and the undo says %q", v.N, err, sum, p.report.Notes)
		}
	}
}

// playLatch checks that a latch has all counts of its round, and none of an earlier round.
func playLatch(p *play) func() {
	latch, _ := barrier.NewLatch(p.Guest(), "l")
	newRounds := p.Chance(2)
	counts := map[int]int64{} // by round
	round := 0
	// The undo's note about several deletions won't do: it may be in the report of another undo that ran at the same time.
	deletions := 0
	p.changed = func(r *op.Request, changes []fsm.Replaced) {
		d, ok := r.Op.(*op.Delete)
		if ok && r.Session == p.operator.Session() && op.Within(p.root, d.Path) && len(changes) > 0 {
			deletions++
		}
	}
	p.program(func(*recipetest.Conn) {
		c, err := latch.Get(ctx, newest)
		if err != nil && (round == 0 || newRounds) {
			if _, err := p.Guest().Do(ctx, &op.Create{Path: p.root, Data: []byte("1000"), Parents: true}); err == nil {
				round++
			}
		}
		if _, err := latch.CountDown(ctx, fmt.Sprintf("%d-%04d", round, counts[round])); err == nil && !c.Open() {
			counts[round]++
		}
	})
	return func() {
		c, err := latch.Get(ctx, newest)
		if err != nil {
			p.t.Fatal(err)
		}
		if deletions > 1 { // an earlier round is back, and the program counts on for its own
			return
		}
		if c.Counted > counts[round] || (c.Counted < counts[round] && !p.said("was created again")) {
			p.t.Errorf("the latch has %d counts; want %d, and the undo says %q", c.Counted, counts[round], p.report.Notes)
		}
	}
}

// playJob checks that a job which has finished doesn't run again in its period after the undo, and runs again after that period.
func playJob(p *play) func() {
	run := func() error {
		c := p.Open()
		defer p.Expire(c)
		job, _ := once.New(c, "j")
		r, err := job.Begin(ctx, "me", time.Hour, p.Chance(2))
		if err != nil {
			return err
		}
		return r.End(ctx, "done", false)
	}
	run()
	p.Pass(30 * time.Minute)
	ranAgain := false
	if p.Chance(2) {
		p.program(func(*recipetest.Conn) {
			if !p.undone && run() == nil {
				ranAgain = true
			}
		})
	}
	return func() {
		if err := run(); !ranAgain && err == nil && len(p.report.Notes) == 0 && p.report.Changes() > 0 {
			p.t.Errorf("the job has run twice in its period")
		}
		p.Pass(31 * time.Minute)
		if ranAgain || p.report.Changes() == 0 {
			p.Pass(30 * time.Minute)
		}
		if err := run(); err != nil {
			p.t.Errorf("after its period, the job doesn't run: %v", err)
		}
	}
}

// playFence checks that after the undo, a register refuses all tokens below the highest one that it has ever passed.
func playFence(p *play) func() {
	var highest op.Zxid
	p.program(func(c *recipetest.Conn) {
		token := op.Zxid(2 + p.Rand.IntN(1000))
		if _, err := lock.Pass(ctx, c, "f", token); err == nil {
			highest = max(highest, token)
		}
	})
	return func() {
		if _, err := lock.Pass(ctx, p.Guest(), "f", highest-1); !errors.Is(err, &op.Error{Code: op.StaleToken}) {
			p.t.Errorf("token %d after %d: %v; want stale_token", highest-1, highest, err)
		}
	}
}

// playSessions checks that an undo adds nothing to a lock, an election or a double barrier, and that those go on working.
func playSessions(p *play) func() {
	use := func(c *recipetest.Conn) error {
		name := op.Base(p.root)
		switch name {
		case "l":
			l, _ := lock.NewLock(c, lock.Spec{Name: name})
			_, err := l.Try(ctx)
			return err
		case "e":
			e, _ := lock.NewElection(c, lock.Candidacy{Name: name})
			_, err := e.Campaign(ctx)
			return err
		}
		d, _ := barrier.NewDouble(c, name, 1)
		if err := d.Enter(ctx); err != nil {
			return err
		}
		p.Pause()
		return d.Leave(ctx)
	}
	p.changed = func(r *op.Request, changes []fsm.Replaced) {
		for _, c := range changes {
			if r.Session == 0 && c.Type != op.Deleted && op.Within(c.Path, p.root) {
				p.t.Errorf("the undo has written %s", c.Path)
			}
		}
	}
	p.program(func(c *recipetest.Conn) { use(c) })
	return func() {
		p.finish(func() {
			if err := use(p.Open()); err != nil {
				p.t.Errorf("after the undo: %v", err)
			}
		})
	}
}

// playPlain checks that all nodes are back, and that no sequence number is used twice after the undo.
func playPlain(p *play) func() {
	var created []string
	add := func() string {
		dir := p.root
		for range p.Rand.IntN(3) {
			dir += []string{"/a", "/a-b", "/b"}[p.Rand.IntN(3)]
		}
		res, err := p.Guest().Do(ctx, &op.Create{Path: dir + "/n-", Data: []byte(dir), Sequence: true, Parents: true})
		if err != nil {
			p.t.Fatal(err)
		}
		return res.Path
	}
	p.program(func(*recipetest.Conn) {
		if len(created) < 25 || p.Chance(8) {
			created = append(created, add())
		}
	})
	return func() {
		for _, path := range created {
			if res := p.View().Read(&op.Get{Path: path}, nil); string(res.Data) != op.Parent(path) {
				p.t.Errorf("%s has %q, %v", path, res.Data, res.Err)
			}
		}
		if again, err := p.bringBack(p.root); err != nil || again.Steps > 0 {
			p.t.Errorf("a second undo: %+v, %v; want no change", again, err)
		}
		for _, n := range slices.Backward(p.nodes(p.root)) {
			if strings.HasPrefix(op.Base(n.Path), "n-") {
				p.do(&op.Delete{Path: n.Path, If: op.Always})
			}
		}
		for range 10 {
			if path := add(); slices.Contains(created, path) {
				p.t.Errorf("%s was given out twice", path)
			}
		}
	}
}
