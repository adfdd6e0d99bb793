package peer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coord-kv/coord/internal/base/wakeup"
	"github.com/coord-kv/coord/internal/health/condition"
)

// BootstrapConfig describes the first start of a member. Name, ID, Members and Announce are required.
type BootstrapConfig struct {
	Name    string
	ID      uint64   // random, and durable before Bootstrap is called
	Members []Member // the configured list, including this member; IDs are ignored

	// JoinOnly, unless it is nil, is why Bootstrap waits for an existing cluster even if all
	// members are fresh.
	JoinOnly error

	// Announce is called with the response that Handler.PeerInfo has to return from now on: once before the first member
	// is contacted, and whenever the id of another one becomes known. The other members wait for these ids. Only one
	// goroutine calls it.
	Announce func(PeerInfo)

	// Waiting is called after each response or failed attempt, with what Bootstrap waits for. Only one goroutine calls
	// it. It must not block.
	Waiting func(Wait)

	Conditions *condition.List // may be nil
	Dial       Dial
	TLS        TLS
	Every      time.Duration // interval of requests to the same member, default 200 ms; after every 25 intervals, a condition names the missing members
}

// Wait says what a first start waits for.
type Wait struct {
	Why      []string // descriptions for people: which answers are missing, and which are incomplete
	Answered []string // names of the members that answered or refused the last request
	Refused  bool     // Why has the reasons for which other members refuse this one
}

func (c BootstrapConfig) validate() error {
	switch self := indexOf(c.Members, c.Name); {
	case c.ID == 0 || c.Announce == nil:
		return errors.New("peer: Bootstrap needs a member id and Announce")
	case len(c.Members) > maxMembers:
		return fmt.Errorf("peer: a member list with %d members (limit %d)", len(c.Members), maxMembers)
	case self < 0:
		return fmt.Errorf("this member's name %q is not in the member list", c.Name)
	}
	if i := slices.IndexFunc(c.Members, func(m Member) bool { return m.Addr == "" && m.Name != c.Name }); i >= 0 {
		return fmt.Errorf("the member list has no address for %q", c.Members[i].Name)
	}
	return validateMembers(c.Members)
}

// Bootstrap asks every member on the list for its state, until it is certain that this member may start, and in which
// cluster. This is either a new cluster, which all members create together now, or an existing one that has a seat
// for this member. The caller must make the Membership durable before the first vote. An error, unless it
// comes from ctx, is for the operator: it describes the problem and what to do.
//
// Bootstrap is for a member whose directory has an id but no configuration. The Network must be serving during the
// call, and continue to answer afterwards, because other members may still wait for this one.
func Bootstrap(ctx context.Context, cfg BootstrapConfig) (Membership, error) {
	cfg.Every = cmp.Or(cfg.Every, 200*time.Millisecond)
	if cfg.Dial == nil {
		cfg.Dial = dialTCP
	}
	if err := cfg.validate(); err != nil {
		return Membership{}, err
	}
	b := newBootstrap(cfg)
	defer b.waits.Clear()
	ctx, cancel := context.WithCancel(ctx)
	defer b.goroutines.Wait()
	defer cancel()
	b.announce()
	for _, m := range cfg.Members {
		if m.Name != cfg.Name {
			b.goroutines.Go(func() { b.ask(ctx, m) })
		}
	}
	return b.conclude(ctx)
}

type bootstrap struct {
	cfg        BootstrapConfig
	goroutines sync.WaitGroup
	results    chan meetResult

	// Only conclude uses these fields.
	answers  map[string]PeerInfo
	failures map[string]error
	waits    condition.Slot

	lock sync.Mutex
	mine PeerInfo
}

// meetResult is the result of one request.
type meetResult struct {
	name   string
	answer PeerInfo
	err    error
}

func newBootstrap(cfg BootstrapConfig) *bootstrap {
	mine := PeerInfo{Name: cfg.Name, Member: cfg.ID, Fresh: true, Members: slices.Clone(cfg.Members)}
	for i := range mine.Members {
		mine.Members[i].ID = 0
	}
	mine.Members[indexOf(mine.Members, cfg.Name)].ID = cfg.ID
	return &bootstrap{
		cfg:      cfg,
		results:  make(chan meetResult),
		answers:  make(map[string]PeerInfo),
		failures: make(map[string]error),
		mine:     mine,
		waits:    condition.Slot{List: cfg.Conditions},
	}
}

// ask repeatedly asks one member, because its response may change until all members have decided. The first requests
// follow each other quickly. Members that start together need two rounds: one to learn the ids, and one to see that all
// members know them.
func (b *bootstrap) ask(ctx context.Context, m Member) {
	for every := b.cfg.Every / 16; ctx.Err() == nil; every = min(2*every, b.cfg.Every) {
		answer, err := Meet(ctx, b.cfg.TLS.dialer(b.cfg.Dial, m.Name), m.Addr, b.info())
		select {
		case b.results <- meetResult{name: m.Name, answer: answer, err: err}:
		case <-ctx.Done():
		}
		wakeup.Sleep(ctx, every)
	}
}

func (b *bootstrap) conclude(ctx context.Context) (Membership, error) {
	report := time.NewTicker(25 * b.cfg.Every)
	defer report.Stop()
	for {
		v := decide(b.mine, b.answers)
		if b.cfg.JoinOnly != nil && !b.metCluster() && v.failure == nil {
			v = verdict{waiting: []string{b.cfg.JoinOnly.Error()}}
		}
		switch {
		case v.failure != nil:
			return Membership{}, fmt.Errorf("couldn't start for the first time: %w", v.failure)
		case v.membership != nil:
			return *v.membership, nil
		}
		refusals := b.refusals()
		if len(refusals) > 0 {
			v.waiting = refusals
			b.waits.Raise(condition.JoinRefused, "", strings.Join(refusals, "; "))
		}
		b.reportWaiting(Wait{Why: v.waiting, Refused: len(refusals) > 0})
		select {
		case h := <-b.results:
			if errors.Is(h.err, ErrRemoved) {
				return Membership{}, h.err
			}
			b.learn(h)
		case <-report.C:
			if len(refusals) == 0 {
				b.report(v.waiting)
			}
		case <-ctx.Done():
			return Membership{}, fmt.Errorf("couldn't start for the first time: %s: %w", strings.Join(v.waiting, "; "), ctx.Err())
		}
	}
}

// metCluster reports whether a member of an existing cluster has answered.
func (b *bootstrap) metCluster() bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(b.answers)), func(in PeerInfo) bool { return !in.Fresh })
}

// learn processes a response. If a member doesn't answer any more, its last response counts. It may have decided since
// then, but based on the ids that both had agreed on, so the result is the same. If this member has learned another id
// in the meantime, they don't agree, and it waits.
func (b *bootstrap) learn(h meetResult) {
	if h.err != nil {
		b.failures[h.name] = h.err
		if _, refused := errors.AsType[*RefusedError](h.err); refused { // it may have a cluster without this member
			delete(b.answers, h.name)
		}
		return
	}
	delete(b.failures, h.name)
	b.answers[h.name] = h.answer
	i := indexOf(b.mine.Members, h.name)
	if b.mine.Members[i].ID == h.answer.Member {
		return
	}
	b.lock.Lock()
	b.mine.Members = slices.Clone(b.mine.Members)
	b.mine.Members[i].ID = h.answer.Member
	b.lock.Unlock()
	b.announce()
}

func (b *bootstrap) announce() { b.cfg.Announce(b.info()) }

func (b *bootstrap) info() PeerInfo {
	b.lock.Lock()
	defer b.lock.Unlock()
	return b.mine
}

// refusals returns the different reasons for which the last requests were refused.
func (b *bootstrap) refusals() (reasons []string) {
	for _, err := range b.failures {
		if refused, ok := errors.AsType[*RefusedError](err); ok {
			reasons = append(reasons, refused.Reason)
		}
	}
	slices.Sort(reasons)
	return slices.Compact(reasons)
}

func (b *bootstrap) reportWaiting(w Wait) {
	if b.cfg.Waiting == nil {
		return
	}
	for _, m := range byName(b.mine.Members) {
		_, answered := b.answers[m.Name]
		_, refused := errors.AsType[*RefusedError](b.failures[m.Name])
		if refused || (answered && b.failures[m.Name] == nil) {
			w.Answered = append(w.Answered, m.Name)
		}
	}
	b.cfg.Waiting(w)
}

func (b *bootstrap) report(waiting []string) {
	failures := make([]string, 0, len(b.failures))
	for _, name := range slices.Sorted(maps.Keys(b.failures)) {
		failures = append(failures, b.failures[name].Error())
	}
	b.waits.Raise(condition.FirstStart, "", strings.Join(slices.Concat(waiting, failures), "; "))
}
