package recipecmd

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/cli/command"
)

// summaryDelay is how long a worker's shards must stay the same before it prints their number.
const summaryDelay = 500 * time.Millisecond

// shardReport prints what happens to a worker, with one line for many shards. It is safe for
// concurrent use.
type shardReport struct {
	a     *command.Invocation
	name  string
	count int
	grace time.Duration

	mu           sync.Mutex
	owned, shown int
	losses       int   // since the last summary
	cause        error // of the first of them
	burst        command.Burst
	timer        *time.Timer // of the next summary; may be nil
	stops        bool        // the number of shards is of no interest any more
}

// gap prints why the worker takes no part, or that it does if why is nil.
func (r *shardReport) gap(worker string, why error) {
	r.summarize()
	switch {
	case why == nil:
		r.a.Note("%s is a worker of %q", worker, r.name)
	case errors.Is(why, coord.ErrNodeExists):
		r.a.Warn("%s. This command waits for the id; to run both, give it another --worker", detail(why))
	case errors.Is(why, context.DeadlineExceeded): // Reason would blame --timeout
		r.gap(worker, errors.New(strings.ReplaceAll(why.Error(), context.DeadlineExceeded.Error(), "no member has opened a session")))
	default:
		r.a.Warn("%s can't take shards; still trying: %s", worker, r.a.AdviseIn(command.Reason(why)))
	}
}

// add changes the number of the worker's shards.
func (r *shardReport) add(n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.owned += n
	if r.timer != nil {
		r.timer.Stop()
	}
	r.timer = time.AfterFunc(r.burst.Changed(time.Now(), summaryDelay, 0), r.summarize)
}

// lost records that a process was stopped, and not for a planned move.
func (r *shardReport) lost(why error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.losses++
	r.cause = cmp.Or(r.cause, why)
}

func (r *shardReport) summarize() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.losses > 0 {
		r.a.Warn("lost %s of %q, and stopped the work: %s", phrase.Plural(r.losses, "shard"), r.name, r.a.AdviseIn(command.Reason(r.cause)))
	}
	if r.owned != r.shown && !r.stops {
		r.a.Note("owns %d of %s", r.owned, phrase.Plural(r.count, "shard"))
	}
	r.losses, r.cause = 0, nil
	r.shown, r.burst = r.owned, command.Burst{}
}

// stopping reports that the command was interrupted.
func (r *shardReport) stopping() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.owned > 0 && !r.stops {
		r.a.Note("stopping: handing over %s; processes have %s to end (--grace)", phrase.Plural(r.owned, "shard"), r.grace)
	}
	r.stops = true
}

// close prints the last losses.
func (r *shardReport) close() {
	r.mu.Lock()
	r.stops = true
	r.mu.Unlock()
	r.summarize()
}
