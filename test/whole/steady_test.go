package whole

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/election"
	"github.com/coord-kv/coord/coord/lock"
	"github.com/coord-kv/coord/test/testenv"
)

const (
	steadyMaxData = 4 << 20
	steadyRounds  = 12 // without a bound, the past holders of these would fill steadyMaxData
	steadyClients = 8  // in each round, for each interface; every second one dies
	steadyTTL     = 10 * time.Second

	day = 24 * time.Hour
)

// TestSteadyUse uses each recipe with ever new names, also with holders that die. The state must
// level off, and a month later the tree must be as it was, apart from what users have stored.
func TestSteadyUse(t *testing.T) {
	testenv.Long(t)

	setUp := func(w *world) { w.options = []string{fmt.Sprint("--max-data=", steadyMaxData, "B")} }
	run(t, scenario{"steady", setUp, playSteadyUse}, chooseFirstSeed(), map[string]int{})
}

// steady is a cluster whose clients never use a name twice.
type steady struct {
	*world
	operator *coord.Client
}

// recipeDirs matches the directories that all names of a recipe share. They stay.
var recipeDirs = regexp.MustCompile(`^(/history|/waiting)?(/(locks|elections|fences|queues|` +
	`barriers|double-barriers|latches|counters|groups|once|services|config))?$`)

func playSteadyUse(w *world) {
	s := &steady{w, w.client(w.Machines)}
	ctx := w.Context()
	start := s.tree()

	for range 6 {
		s.runNightly()
		s.jump(day)
	}

	holder := s.session(time.Minute)
	held, err := lock.New(holder, "singleton").Lock(ctx)
	w.must("lock", err)
	term, err := election.New(holder, "boss").Campaign(ctx)
	w.must("campaign", err)

	// Until it is half over, the flood fills the share of the past holders.
	var sizes []int
	for round := range steadyRounds {
		s.flood(round)
		sizes = append(sizes, s.stateBytes())
	}
	early, late := slices.Max(sizes[:steadyRounds/2]), slices.Max(sizes[steadyRounds/2:])
	if late > early+early/10 || late > steadyMaxData/6 {
		w.Violate("the state doesn't level off; its sizes after each round are %v", sizes)
	}
	if info, err := lock.Inspect(ctx, s.operator, "nightly"); err != nil || len(info.History) != 6 {
		w.Violate("after the flood, the nightly lock is %+v, %v; want 6 past holders", info, err)
	}

	// The application stores something in a directory that its lock has created.
	w.must("lock", lock.New(holder, "/shop/order/lock").Do(ctx, func(context.Context, coord.Token) error {
		_, err := holder.Set(ctx, "/shop/order", []byte("paid"))
		return err
	}))
	w.wait(2 * time.Second)

	s.jump(30 * day)
	for _, dir := range []string{"/history/locks/singleton", "/history/elections/boss"} {
		if !s.tree()[dir+"/t-0000000000"] {
			w.Violate("after a month, %s has lost the record of the holder", dir)
		}
	}
	s.expectTree(start, regexp.MustCompile(`/singleton|/boss|^/shop(/order)?$`))

	w.must("unlock", held.Unlock(ctx))
	w.must("resign", term.Resign(ctx))
	w.must("close a session", holder.Close(ctx))
	s.jump(30 * day)
	s.expectTree(start, regexp.MustCompile(`^/shop(/order)?$`))
	if !s.tree()["/shop/order"] {
		w.Violate("the application's node /shop/order is gone")
	}
}

func (s *steady) session(ttl time.Duration) *coord.Session {
	session, err := s.operator.Session(s.Context(), coord.TTL(ttl))
	s.must("open a session", err)
	return session
}

func (s *steady) runNightly() {
	session := s.session(steadyTTL)
	s.must("lock", lock.New(session, "nightly").Do(s.Context(), func(context.Context, coord.Token) error { return nil }))
	s.must("close a session", session.Close(s.Context()))
}

// flood lets clients use all recipes with new names, and waits until the dead ones have expired.
func (s *steady) flood(round int) {
	var clients sync.WaitGroup
	for n := range steadyClients {
		u := user{s, s.members[n%len(s.members)], n%2 == 1}
		clients.Go(func() { u.useHTTP(fmt.Sprintf("http-%d-%d", round, n)) })
		clients.Go(func() { u.useGo(fmt.Sprintf("go-%d-%d", round, n)) })
	}
	clients.Wait()

	s.wait(2 * steadyTTL)
}

// jump restarts the cluster that much later.
func (s *steady) jump(d time.Duration) {
	for _, m := range s.members {
		m.process.Load().end(false)
		m.wall.Add(int64(d))
	}
	s.heal()
	s.Settle()
	s.wait(10 * time.Second) // each level of empty directories takes a second
}

func (s *steady) tree() map[string]bool {
	nodes, _, err := s.operator.Snapshot(s.Context(), "/")
	s.must("read the tree", err)

	paths := map[string]bool{}
	for _, n := range nodes {
		paths[n.Path] = true
	}
	return paths
}

// expectTree fails if the tree has new nodes besides the wanted ones.
func (s *steady) expectTree(start map[string]bool, wanted *regexp.Regexp) {
	digits := regexp.MustCompile(`\d+`)
	left := map[string]bool{}
	for path := range s.tree() {
		if !start[path] && !recipeDirs.MatchString(path) && !wanted.MatchString(path) {
			left[digits.ReplaceAllString(path, "N")] = true
		}
	}

	if len(left) > 0 {
		s.Violate("after a month, these nodes are left: %v", slices.Sorted(maps.Keys(left)))
	}
}

func (s *steady) stateBytes() int {
	text, _ := s.members[0].Request("GET", "/metrics", "")
	value := regexp.MustCompile(`(?m)^coord_state_bytes (\S+)$`).FindSubmatch(text)
	bytes, err := strconv.ParseFloat(string(value[1]), 64)
	s.must("read the size of the state", err)
	return int(bytes)
}
