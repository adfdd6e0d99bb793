package follow

import (
	"context"
	"fmt"
	"testing"

	"github.com/coord-kv/coord/op"
)

var (
	stateNames   = [...]string{"peeking", "opening", "starting", "polling", "following", "reading"}
	outcomeNames = [...]string{"done", "needsReads", "needsReload", "interrupted", "failed"}
)

func TestTransitions(t *testing.T) {
	const never state = 255 // the step of this state has no such outcome
	for from, row := range [len(stateNames)][len(outcomeNames)]state{
		// The columns are done, needsReads, needsReload, interrupted and failed.
		peeking:   {opening, never, peeking, peeking, peeking},
		opening:   {starting, never, opening, opening, opening},
		starting:  {following, never, polling, starting, opening},
		polling:   {opening, never, opening, polling, opening},
		following: {following, reading, opening, following, opening},
		reading:   {following, reading, opening, reading, opening},
	} {
		for o, want := range row {
			if got := state(from).after(outcome(o)); want != never && got != want {
				t.Errorf("%s.after(%s) = %s, want %s", stateNames[from], outcomeNames[o], stateNames[got], stateNames[want])
			}
		}
	}
}

func TestOutcomeOfErrors(t *testing.T) {
	for _, c := range []struct {
		err          error
		contextEnded bool
		want         outcome
	}{
		{&op.Error{Code: op.HistoryGone}, false, needsReload},
		{&op.Error{Code: op.HistoryGone}, true, needsReload}, // the watch has ended, so it can't be continued
		{fmt.Errorf("n1: %w", &op.Error{Code: op.ClusterChanged}), false, needsReload},
		{context.Canceled, true, interrupted},
		{&op.Error{Code: op.Timeout}, true, interrupted},
		{&op.Error{Code: op.Denied}, false, failed},
	} {
		if got := outcomeOf(c.err, c.contextEnded); got != c.want {
			t.Errorf("outcomeOf(%v, %t) = %s, want %s", c.err, c.contextEnded, outcomeNames[got], outcomeNames[c.want])
		}
	}
}
