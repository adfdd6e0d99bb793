package election_test

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/coordtest"
	"github.com/coord-kv/coord/coord/election"
	"github.com/coord-kv/coord/coord/internal/clustertest"
	"github.com/coord-kv/coord/test/testenv"
)

// trial has the state that programs and observers of one election share, and checks that there is one leader at a time.
type trial struct {
	*clustertest.World
	ctx   context.Context // of all programs and observers
	tasks sync.WaitGroup

	mu     sync.Mutex
	now    map[*election.Term]context.Context // of each term whose function runs
	newest coord.Zxid
	seen   []*coord.Zxid // the last term that each observer has seen
}

// runTrial runs a test, and stops all programs and observers at its end.
func runTrial(w *clustertest.World, test func(a *trial)) {
	ctx, cancel := context.WithCancel(w.Context())
	a := &trial{World: w, ctx: ctx, now: map[*election.Term]context.Context{}}
	defer a.tasks.Wait()
	defer cancel()
	test(a)
}

// program is a candidate that campaigns again after each term. It opens a new session when the old one ends.
type program struct {
	*trial
	name   string
	client *coord.Client
	led    chan *election.Term // each term when it begins; only the test receives from it
	resign chan bool
	term   func(ctx context.Context) // what the program does in a term; nil: it waits until resign or the end of ctx
}

// start starts a program that can reach only these members, or all if none are given.
func (a *trial) start(name string, term func(ctx context.Context), members ...int) *program {
	p := &program{trial: a, name: name, client: a.at(members...), led: make(chan *election.Term), resign: make(chan bool), term: term}
	a.tasks.Go(p.run)
	return p
}

// at returns a client that can reach only these members, or all if none are given.
func (a *trial) at(members ...int) *coord.Client {
	if len(members) == 0 {
		return a.Cluster.Client(a)
	}
	dial, reached := a.Cluster.Dialer(), map[string]bool{}
	for _, i := range members {
		reached[strings.TrimPrefix(a.Cluster.Endpoints()[i], "http://")] = true
	}
	return a.Cluster.Client(a, coord.WithDialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
		if !reached[addr] {
			return nil, errors.New("this client can't reach the member")
		}
		return dial(ctx, network, addr)
	}))
}

func (p *program) run() {
	for p.ctx.Err() == nil {
		s, err := p.client.Session(p.ctx, coord.TTL(clustertest.TTL))
		if err != nil {
			time.Sleep(time.Second)
			continue
		}
		err = election.New(s, "boss", election.Candidate(p.name)).Run(p.ctx, func(ctx context.Context, term *election.Term) error {
			return p.lead(ctx, s, term)
		})
		if err != nil && p.ctx.Err() == nil && !errors.Is(err, coord.ErrSessionExpired) {
			p.Errorf("%s: Run ended with %v", p.name, err)
		}
		soon, cancel := context.WithTimeout(context.Background(), time.Second)
		s.Close(soon)
		cancel()
	}
}

// lead checks that there is no other leader, and that the term's context ends before the session may expire.
func (p *program) lead(ctx context.Context, s *coord.Session, term *election.Term) error {
	p.begins(ctx, term)
	defer p.ends(term)
	if p.term != nil {
		p.term(ctx)
	} else {
		p.waits(ctx, term)
	}
	if ctx.Err() != nil && time.Now().After(s.ValidUntil()) {
		p.Errorf("%s: the term's context ended at %v, but the session was valid only until %v", p.name, time.Now(), s.ValidUntil())
	}
	return nil
}

func (p *program) waits(ctx context.Context, term *election.Term) {
	select {
	case p.led <- term:
	case <-ctx.Done():
	}
	select {
	case <-p.resign:
	case <-ctx.Done():
	}
}

func (a *trial) begins(ctx context.Context, term *election.Term) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for other, still := range a.now {
		if still.Err() == nil {
			a.Errorf("two leaders: %s in term %v, and %s in term %v", term.Candidate(), term.Token(), other.Candidate(), other.Token())
		}
	}
	if term.Token().Zxid <= a.newest {
		a.Errorf("token %v isn't higher than the earlier token %v", term.Token(), a.newest)
	}
	a.now[term], a.newest = ctx, term.Token().Zxid
}

func (a *trial) ends(term *election.Term) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.now, term)
}

// observe starts an observer that can reach only these members, or all. It checks that the terms it sees only increase.
func (a *trial) observe(members ...int) {
	last := new(coord.Zxid)
	a.mu.Lock()
	a.seen = append(a.seen, last)
	a.mu.Unlock()
	client := a.at(members...)
	a.tasks.Go(func() {
		var highest coord.Zxid
		for l, err := range election.Observe(a.ctx, client, "boss") {
			if err != nil {
				if a.ctx.Err() == nil {
					a.Errorf("an observer: %v", err)
				}
				return
			}
			a.mu.Lock()
			*last = l.Token
			a.mu.Unlock()
			if l.Token != 0 && l.Token <= highest {
				a.Errorf("an observer saw term %v after term %v", l.Token, highest)
			}
			highest = max(highest, l.Token)
		}
	})
}

// eventually waits until done returns true, and fails the test after an hour of virtual time.
func (a *trial) eventually(what string, done func() bool) {
	a.Helper()
	for end := time.Now().Add(time.Hour); !done(); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(end) {
			a.Fatalf("never: %s", what)
		}
	}
}

// settles waits until all observers have seen the leader of the newest term.
func (a *trial) settles() {
	a.Helper()
	a.eventually("all observers see the last term", func() bool {
		a.mu.Lock()
		defer a.mu.Unlock()
		return !slices.ContainsFunc(a.seen, func(last *coord.Zxid) bool { return *last != a.newest })
	})
}

// stands reports whether this program is the only waiting candidate.
func (a *trial) stands(name string) bool {
	i, err := election.Inspect(a.ctx, a.Client, "boss")
	return err == nil && len(i.Candidates) == 1 && i.Candidates[0].Owner == name
}

// faults are ways in which a member can fail, and how to end each of them.
var faults = map[string]struct{ begin, end func(*coordtest.Cluster, int) }{
	"killed":  {(*coordtest.Cluster).Kill, (*coordtest.Cluster).Restart},
	"paused":  {(*coordtest.Cluster).Pause, (*coordtest.Cluster).Resume},
	"cut off": {(*coordtest.Cluster).Partition, func(c *coordtest.Cluster, _ int) { c.Heal() }},
}

// TestLeaderCutOff: the leader of the election can reach only one member. This member leads the cluster and is killed,
// paused, or cut off from the others. Another candidate becomes leader, after the context of the old term has ended.
// When the member is back, the old leader waits behind the new one, and leads again after it. All observers see the
// terms in this order, also the one that uses only the failed member.
func TestLeaderCutOff(t *testing.T) {
	for name, fault := range faults {
		t.Run(name, func(t *testing.T) {
			clustertest.Run(t, 3, func(w *clustertest.World) {
				runTrial(w, func(a *trial) {
					at := w.Cluster.Leader()
					a.observe(at)
					a.observe((at + 1) % 3)
					a.observe()
					old := a.start("old", nil, at)
					first := <-old.led
					young := a.start("young", nil, (at+1)%3, (at+2)%3)
					a.eventually("the second one stands", func() bool { return a.stands("young") })
					fault.begin(w.Cluster, at)
					<-young.led
					if cause := context.Cause(first.Context()); !errors.Is(cause, coord.ErrSessionExpired) {
						t.Errorf("the old term ended with %v", cause)
					}
					fault.end(w.Cluster, at)
					a.eventually("the old leader stands again", func() bool { return a.stands("old") })
					a.settles()
					young.resign <- true
					<-old.led
					a.settles()
				})
			})
		})
	}
}

// TestNobodyWithoutMajority: when two of three members have failed, the leader's context ends before its session may
// expire, and there is no new leader until the members are back.
func TestNobodyWithoutMajority(t *testing.T) {
	testenv.Long(t)
	for name, fault := range faults {
		t.Run(name, func(t *testing.T) {
			clustertest.Run(t, 3, func(w *clustertest.World) {
				runTrial(w, func(a *trial) {
					a.observe()
					led := make(chan context.Context)
					for _, name := range []string{"a", "b"} {
						a.start(name, func(ctx context.Context) {
							select {
							case led <- ctx:
								<-ctx.Done()
							case <-ctx.Done():
							}
						})
					}
					ctx := <-led
					fault.begin(w.Cluster, 0)
					fault.begin(w.Cluster, 1)
					<-ctx.Done()
					select {
					case <-led:
						t.Error("somebody leads without a majority")
					case <-time.After(time.Minute):
					}
					fault.end(w.Cluster, 0)
					fault.end(w.Cluster, 1)
					<-led
					a.settles()
				})
			})
		})
	}
}

// TestCampaignOverFaults: a waiting candidate whose member fails still becomes leader. A candidate whose connection
// stalls until its session expires gets an error instead.
func TestCampaignOverFaults(t *testing.T) {
	for name, fault := range faults {
		t.Run(name, func(t *testing.T) {
			clustertest.Run(t, 3, func(w *clustertest.World) {
				first := clustertest.Must(election.New(w.Session(), "boss", election.Candidate("a")).Campaign(w.Context()))
				asleep := w.Session()
				gone, got := make(chan error, 1), make(chan *election.Term, 1)
				go func() {
					_, err := election.New(asleep, "boss", election.Candidate("b")).Campaign(w.Context())
					gone <- err
				}()
				waits := func(n int) {
					for len(clustertest.Must(election.Inspect(w.Context(), w.Client, "boss")).Candidates) != n {
						time.Sleep(time.Millisecond)
					}
				}
				waits(1)
				go func() {
					got <- clustertest.Must(election.New(w.Session(), "boss", election.Candidate("c")).Campaign(w.Context()))
				}()
				waits(2)
				w.Cluster.PauseSession(asleep.ID())
				at := w.Cluster.Leader()
				fault.begin(w.Cluster, at)
				if err := first.Resign(w.Context()); err != nil {
					t.Error(err)
				}
				term := <-got
				if err := <-gone; !errors.Is(err, coord.ErrSessionExpired) {
					t.Errorf("the candidate whose connection stalled: %v", err)
				}
				if term.Candidate() != "c" || term.Token().Zxid <= first.Token().Zxid {
					t.Errorf("%s, in %v", term.Candidate(), term.Token())
				}
				fault.end(w.Cluster, at)
			})
		})
	}
}

// TestRandomFaults: the checks above hold while programs lead and resign, and members fail at random.
func TestRandomFaults(t *testing.T) {
	testenv.Long(t)
	for seed := range clustertest.Seeds(t, 3) {
		clustertest.Run(t, 3, func(w *clustertest.World) {
			runTrial(w, func(a *trial) { playFaults(a, rand.New(rand.NewPCG(seed, 0))) })
		})
	}
}

func playFaults(a *trial, r *rand.Rand) {
	for i := range 3 {
		a.observe(i)
		long := time.Duration(1+r.IntN(20)) * time.Second
		a.start(string(rune('a'+i)), func(ctx context.Context) {
			select {
			case <-ctx.Done():
			case <-time.After(long):
			}
		}, i)
	}
	kinds := slices.Sorted(maps.Keys(faults))
	for range 20 {
		time.Sleep(time.Duration(r.IntN(10)) * time.Second)
		fault, i := faults[kinds[r.IntN(len(kinds))]], r.IntN(3)
		fault.begin(a.Cluster, i)
		time.Sleep(time.Duration(r.IntN(25)) * time.Second)
		fault.end(a.Cluster, i)
	}
	a.mu.Lock()
	newest := a.newest
	a.mu.Unlock()
	a.eventually("somebody leads after all", func() bool {
		a.mu.Lock()
		defer a.mu.Unlock()
		return a.newest > newest
	})
}
