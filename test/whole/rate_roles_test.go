package whole

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/coord-kv/coord/coord/barrier"
	"github.com/coord-kv/coord/coord/election"
	"github.com/coord-kv/coord/coord/group"
	"github.com/coord-kv/coord/coord/lock"
	"github.com/coord-kv/coord/coord/once"
	"github.com/coord-kv/coord/coord/queue"
)

// TestRateLetsEndsOvertake: in one session, the end of each kind of grant overtakes the refused
// request for each kind. It fails if a recipe doesn't state the role of such a write.
func TestRateLetsEndsOvertake(t *testing.T) {
	inTeam(t, func(x *team) {
		s, ctx := x.session(), x.Context()
		filled := func(attempts int64) *queue.Queue {
			q := queue.New(s, x.name("queues"))
			x.must("configure", q.Configure(ctx, queue.Limits{Attempts: attempts}))
			need(q.Push(ctx, nil))(x)
			return q
		}

		run := need(once.New(s, x.name("once"), time.Hour).Begin(ctx))(x)
		failed, lastFailed := need(filled(5).Receive(ctx))(x), need(filled(1).Receive(ctx))(x)
		entered := barrier.NewDouble(s, x.name("double-barriers"), 1)
		x.must("enter", entered.Enter(ctx))
		ends := []struct {
			name string
			end  step
		}{
			{"Unlock", need(lock.New(s, x.name("locks")).Lock(ctx))(x).Unlock},
			{"Resign", need(election.New(s, x.name("elections")).Campaign(ctx))(x).Resign},
			{"End of a run", func(ctx context.Context) error { return run.End(ctx, "sent") }},
			{"Ack", need(filled(5).Receive(ctx))(x).Ack},
			{"Return", need(filled(5).Receive(ctx))(x).Return},
			{"Fail", func(ctx context.Context) error { return failItem(failed, ctx) }},
			{"the last Fail", func(ctx context.Context) error { return failItem(lastFailed, ctx) }},
			{"Leave of a group", need(group.Join(ctx, s, x.name("groups"), "a"))(x).Leave},
			{"Leave of a double barrier", entered.Leave},
		}

		mutex, candidate := lock.New(s, x.name("locks")), election.New(s, x.name("elections"))
		job, double := once.New(s, x.name("once"), time.Hour), barrier.NewDouble(s, x.name("double-barriers"), 1)
		full, empty := filled(5), queue.New(s, x.name("queues"))
		members := x.name("groups")
		x.exhaustRate()
		for _, acquire := range []func(context.Context){
			func(ctx context.Context) { mutex.Lock(ctx) },
			func(ctx context.Context) { candidate.Campaign(ctx) },
			func(ctx context.Context) { job.Begin(ctx) },
			func(ctx context.Context) { double.Enter(ctx) },
			func(ctx context.Context) { full.Receive(ctx) },
			func(ctx context.Context) { empty.Receive(ctx) },
			func(ctx context.Context) { group.Join(ctx, s, members, "a") },
		} {
			x.background(acquire)
		}
		x.wait(time.Second)

		for _, e := range ends {
			ctx, cancel := context.WithTimeout(ctx, 8*time.Second)
			if err := errors.Join(e.end(ctx), ctx.Err()); err != nil {
				t.Errorf("%s: got %v, want success", e.name, err)
			}
			cancel()
		}
	})
}

// A leader ignores a transfer. Its successor removes it, although the rate refuses another request
// of the successor's session.
func TestRateLetsEvictionOvertake(t *testing.T) {
	inTeam(t, func(x *team) {
		s, name := x.session(), x.name("elections")
		need(election.New(x.session(), name).Campaign(x.Context()))(x)
		mutex, successor := lock.New(s, x.name("locks")), election.New(s, name, election.Candidate("next"))
		leads := x.inBackground(func(ctx context.Context) error {
			_, err := successor.Campaign(ctx)
			return err
		})
		x.wait(time.Second)

		x.mustRequest(x.members[0], "POST", "/v1/elections/"+name+"/transfer?to=next", "")
		x.exhaustRate()
		x.background(func(ctx context.Context) { mutex.Lock(ctx) })

		ctx, cancel := context.WithTimeout(x.Context(), time.Minute)
		defer cancel()
		if err := leads(ctx); err != nil {
			t.Errorf("the successor's Campaign got %v, want the term", err)
		}
	})
}
