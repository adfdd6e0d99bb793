package election_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/election"
	"github.com/coord-kv/coord/coord/internal/clustertest"
)

// TestCampaign: candidates lead one after the other, with increasing tokens, and other clients see who leads.
func TestCampaign(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		if l := clustertest.Must(election.LeaderOf(w.Context(), w.Client, "boss")); l != (election.Leader{}) {
			t.Errorf("leader %+v without any candidate", l)
		}
		a := election.New(w.Session(), "boss", election.Candidate("a"), election.Value("10.0.0.1:80"))
		b := election.New(w.Session(), "boss", election.Candidate("b"))
		first := clustertest.Must(a.Campaign(w.Context()))
		got := make(chan *election.Term, 1)
		go func() { got <- clustertest.Must(b.Campaign(w.Context())) }()
		synctest.Wait()
		i := clustertest.Must(b.Inspect(w.Context()))
		if i.Leader.Candidate != "a" || i.Leader.Value != "10.0.0.1:80" || i.Leader.Token != first.Token().Zxid ||
			len(i.Candidates) != 1 || i.Candidates[0].Owner != "b" {
			t.Errorf("%+v", i)
		}
		if _, err := w.Client.Create(w.Context(), "/a", nil, coord.Fenced(first.Token())); err != nil {
			t.Error(err)
		}
		if _, err := a.Campaign(w.Context()); !errors.Is(err, election.ErrStands) {
			t.Errorf("the leader campaigned again: %v", err)
		}
		if err := first.Resign(w.Context()); err != nil {
			t.Error(err)
		}
		second := <-got
		if second.Token().Zxid <= first.Token().Zxid || second.Candidate() != "b" {
			t.Errorf("%v, then %v", first.Token(), second.Token())
		}
		if _, err := w.Client.Set(w.Context(), "/a", nil, coord.Fenced(first.Token())); !errors.Is(err, coord.ErrStaleToken) {
			t.Errorf("a write of the old leader: %v", err)
		}
		if err := first.Resign(w.Context()); !errors.Is(err, election.ErrNotLeader) {
			t.Errorf("resigned twice: %v", err)
		}
		ctx, cancel := context.WithTimeout(w.Context(), time.Minute)
		defer cancel()
		if _, err := a.Campaign(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("%v", err)
		}
		if i := clustertest.Must(b.Inspect(w.Context())); len(i.Candidates) != 0 || len(i.History) != 1 || i.History[0].Owner != "a" {
			t.Errorf("%+v", i)
		}
		second.Resign(w.Context())
	})
}

// TestRun: after a lost term, Run waits until its function has returned, and then campaigns again.
func TestRun(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		s := w.Session()
		leading := 0
		terms := make(chan coord.Token)
		release := make(chan bool)
		ended := make(chan error, 1)
		mine := errors.New("mine")
		go func() {
			n := 0
			ended <- election.New(s, "boss", election.Candidate("a")).Run(w.Context(),
				func(ctx context.Context, term *election.Term) error {
					leading++
					if leading > 1 {
						t.Error("the function runs twice at the same time")
					}
					defer func() { leading-- }()
					terms <- term.Token()
					n++
					if n == 2 {
						return mine
					}
					<-ctx.Done()
					if !errors.Is(context.Cause(ctx), election.ErrNotLeader) {
						t.Errorf("the cause is %v", context.Cause(ctx))
					}
					<-release // it takes its time
					return errors.New("dropped")
				})
		}()
		first := <-terms
		other := election.New(w.Session(), "boss", election.Candidate("b"))
		got := make(chan *election.Term, 1)
		go func() { got <- clustertest.Must(other.Campaign(w.Context())) }()
		synctest.Wait()
		if err := election.Transfer(w.Context(), w.Client, "boss", "c", "an admin"); !errors.Is(err, election.ErrNoCandidate) {
			t.Errorf("%v", err)
		}
		if err := election.Transfer(w.Context(), w.Client, "boss", "b", "an admin"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(14 * time.Second)
		if len(got) > 0 {
			t.Error("the next term has begun while the function still runs, before the end of its grace period")
		}
		b := <-got
		time.Sleep(time.Minute)
		if i := clustertest.Must(other.Inspect(w.Context())); len(i.Candidates) != 0 || i.Leader.Candidate != "b" {
			t.Errorf("while the function still runs: %+v", i)
		}
		release <- true
		synctest.Wait()
		if i := clustertest.Must(other.Inspect(w.Context())); len(i.Candidates) != 1 || i.History[0].By != "an admin" {
			t.Errorf("after the function has returned: %+v", i)
		}
		b.Resign(w.Context())
		if second := <-terms; second.Zxid <= first.Zxid {
			t.Errorf("%v, then %v", first, second)
		}
		if err := <-ended; err != mine {
			t.Errorf("Run returned %v", err)
		}
		if l := clustertest.Must(other.Leader(w.Context())); l != (election.Leader{}) {
			t.Errorf("leader %+v after Run has returned", l)
		}
	})
}

// TestRunEnds: Run returns when its context or its session ends.
func TestRunEnds(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		for what, want := range map[string]error{"context": context.Canceled, "session": coord.ErrSessionExpired} {
			ctx, cancel := context.WithCancel(w.Context())
			s := w.Session()
			err := election.New(s, "boss").Run(ctx, func(ctx context.Context, term *election.Term) error {
				if what == "context" {
					cancel()
				} else {
					w.Cluster.PauseSession(s.ID())
				}
				<-ctx.Done()
				return nil
			})
			if !errors.Is(err, want) {
				t.Errorf("%s: %v", what, err)
			}
			cancel()
		}
	})
}

// TestPriorities: the waiting candidate with the highest priority becomes the next leader.
func TestPriorities(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		first := clustertest.Must(election.New(w.Session(), "boss").Campaign(w.Context()))
		order := make(chan int, 3)
		for _, p := range []int{1, 3, 2} {
			e := election.New(w.Session(), "boss", election.Candidate(fmt.Sprint(p)), election.Priority(p))
			go func() {
				term := clustertest.Must(e.Campaign(w.Context()))
				order <- p
				term.Resign(w.Context())
			}()
			synctest.Wait()
		}
		first.Resign(w.Context())
		for want := 3; want > 0; want-- {
			if got := <-order; got != want {
				t.Errorf("%d led, not %d", got, want)
			}
		}
	})
}

// TestObserve: an observer sees every change of the leader, also after the cluster's leader was killed.
func TestObserve(t *testing.T) {
	clustertest.Run(t, 3, func(w *clustertest.World) {
		seen := make(chan election.Leader)
		ctx, cancel := context.WithCancel(w.Context())
		go func() {
			defer close(seen)
			for l, err := range election.Observe(ctx, w.Client, "boss") {
				if err != nil {
					if !errors.Is(err, context.Canceled) {
						t.Error(err)
					}
					return
				}
				seen <- l
			}
		}()
		if l := <-seen; l != (election.Leader{}) {
			t.Errorf("%+v", l)
		}
		for i := range 3 {
			id := fmt.Sprint(i)
			term := clustertest.Must(election.New(w.Session(), "boss", election.Candidate(id)).Campaign(w.Context()))
			if l := <-seen; l.Candidate != id || l.Token != term.Token().Zxid {
				t.Errorf("%+v", l)
			}
			if i == 1 {
				w.Cluster.Kill(w.Cluster.Leader())
				w.Cluster.Leader()
			}
			term.Resign(w.Context())
			if l := <-seen; l != (election.Leader{}) {
				t.Errorf("%+v", l)
			}
		}
		cancel()
		<-seen
	})
}

// TestBadElections: invalid names and options are refused.
func TestBadElections(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		s := w.Session()
		for what, e := range map[string]*election.Election{
			"no name": election.New(s, ""), "a slash": election.New(s, "a/b"),
			"a priority above the maximum": election.New(s, "x", election.Priority(1e9)), "an id that isn't UTF-8": election.New(s, "x", election.Candidate("\xff")),
		} {
			var bad *coord.Error
			if _, err := e.Campaign(w.Context()); !errors.As(err, &bad) || bad.Outcome != coord.Refused {
				t.Errorf("%s: %v", what, err)
			}
		}
		if _, err := election.Inspect(w.Context(), w.Client, "never"); !errors.Is(err, election.ErrNoElection) {
			t.Errorf("%v", err)
		}
		for _, err := range election.Observe(w.Context(), w.Client, "a/b") {
			if !errors.Is(err, coord.ErrBadPath) {
				t.Errorf("%v", err)
			}
		}
		for name, err := range election.Names(w.Context(), w.Client) {
			t.Errorf("%s, %v", name, err)
		}
	})
}

// TestObserveAsCandidate: a candidate sees each leader, and the number of candidates ahead of it.
func TestObserveAsCandidate(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		ctx, s := w.Context(), w.Session()
		var ahead []int
		a := election.New(w.Session(), "boss", election.Candidate("a"), election.Value("here"))
		b := election.New(s, "boss", election.Candidate("b"), election.OnWait(func(n int) { ahead = append(ahead, n) }))
		next, stop := iter.Pull2(b.Observe(ctx))
		defer stop()
		if l, err, _ := next(); l != (election.Leader{}) || err != nil {
			t.Errorf("without a candidate: %+v, %v", l, err)
		}
		first := clustertest.Must(a.Campaign(ctx))
		if l, err, _ := next(); l.Candidate != "a" || l.Value != "here" || l.Token != first.Token().Zxid {
			t.Errorf("the first leader: %+v, %v", l, err)
		}
		won := make(chan *election.Term)
		go func() { won <- clustertest.Must(b.Campaign(ctx)) }()
		synctest.Wait()
		if err := first.Resign(ctx); err != nil {
			t.Fatal(err)
		}
		second := <-won
		if !slices.Equal(ahead, []int{1}) {
			t.Errorf("OnWait was called with %v", ahead)
		}
		l, err, _ := next()
		if l == (election.Leader{}) && err == nil { // between two terms
			l, err, _ = next()
		}
		if l.Candidate != "b" || l.Token != second.Token().Zxid || l.Session != s.ID() {
			t.Errorf("the second leader: %+v, %v", l, err)
		}
	})
}

// TestObserveEnds: the last element is the reason for the end.
func TestObserveEnds(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		ends := func(ctx context.Context, e *election.Election, end func(), want error) {
			t.Helper()
			var errs []error
			for _, err := range e.Observe(ctx) {
				if err == nil {
					end()
				} else {
					errs = append(errs, err)
				}
			}
			if len(errs) != 1 || !errors.Is(errs[0], want) {
				t.Errorf("the errors are %v, want %v", errs, want)
			}
		}
		s := w.Session()
		ctx, cancel := context.WithCancel(w.Context())
		ends(ctx, election.New(s, "a/b"), cancel, coord.ErrBadPath)
		ends(ctx, election.New(s, "boss"), cancel, context.Canceled)
		ends(w.Context(), election.New(s, "boss"), func() { w.Cluster.ExpireSession(s.ID()) }, coord.ErrSessionExpired)
	})
}

// TestTransferWaitsForFunction: the next term begins as soon as the function of the old leader has returned.
func TestTransferWaitsForFunction(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		ctx, cancel := context.WithCancel(w.Context())
		defer cancel()
		var stopped atomic.Bool
		go election.New(w.Session(), "boss").Run(ctx, func(ctx context.Context, _ *election.Term) error {
			<-ctx.Done()
			time.Sleep(3 * time.Second)
			stopped.Store(true)
			return nil
		})
		time.Sleep(time.Second)
		go func() {
			time.Sleep(time.Second)
			if err := election.Transfer(w.Context(), w.Client, "boss", "b", "an admin"); err != nil {
				t.Error(err)
			}
		}()
		soon, stop := context.WithTimeout(ctx, 5*time.Second)
		defer stop()
		if _, err := election.New(w.Session(), "boss", election.Candidate("b")).Campaign(soon); err != nil || !stopped.Load() {
			t.Errorf("Campaign returned %v; the old function has returned: %t", err, stopped.Load())
		}
	})
}

// TestFunctionTransfers: Run campaigns again, even if its function returns before the client has noticed the transfer.
func TestFunctionTransfers(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		go func() {
			time.Sleep(time.Second)
			election.New(w.Session(), "boss", election.Candidate("b")).Run(w.Context(), func(context.Context, *election.Term) error { return nil })
		}()
		terms := 0
		err := election.New(w.Session(), "boss").Run(w.Context(), func(ctx context.Context, _ *election.Term) error {
			terms++
			if terms > 1 {
				return nil
			}
			time.Sleep(2 * time.Second)
			return election.Transfer(w.Context(), w.Client, "boss", "b", "the leader")
		})
		if err != nil || terms != 2 {
			t.Errorf("Run returned %v after %d terms, want 2 terms", err, terms)
		}
	})
}
