package follow

import (
	"errors"

	"github.com/coord-kv/coord/op"
)

// state says what a Mirror does in its next step. Usually it opens a watch once, and then alternates between following and reading:
//
//	(peeking) → opening → starting → following ⇄ reading
//	              ↑  ↑       ↓           │          │
//	              │  └─── polling        │          │
//	              └──────────────────────┴──────────┘
type state uint8

const (
	peeking   state = iota // read all nodes from any member, without a watch; the first state of an Eventual Mirror
	opening                // open a watch; the first state of any other Mirror
	starting               // wait for the watch's first update, which has all nodes
	polling                // read all nodes without a watch: it has ended before that update, probably for lack of room
	following              // wait for the watch's next update, and add its events to the draft
	reading                // read the nodes that these events name
)

// watches reports whether a Mirror has an open watch in this state.
func (s state) watches() bool { return s == starting || s == following || s == reading }

// outcome is how a step has ended.
type outcome uint8

const (
	done        outcome = iota // it has succeeded, and the draft needs no reads
	needsReads                 // it has succeeded, and the draft has nodes that weren't read since their last event
	needsReload                // events and reads of single nodes don't lead to the next state, or not cheaply
	interrupted                // the context of Next has ended; Next returns the error
	failed                     // any other error; Next returns it
)

// after returns the state that follows a step with this outcome. It is the only place that decides a change of state.
func (s state) after(o outcome) state {
	switch {
	case o == interrupted:
		return s // the next call of Next continues here, and keeps the watch
	case o == needsReads:
		return reading
	case o == done && s == opening:
		return starting
	case o == done && s.watches():
		return following
	case o != done && s == peeking:
		return peeking // there may be no majority, so the first values must not wait for a watch
	case o == needsReload && s == starting:
		return polling // a member without room for watches may still answer reads
	}
	return opening
}

// outcomeOf returns the outcome of a step that has returned an error.
func outcomeOf(err error, contextEnded bool) outcome {
	switch {
	case is(err, op.HistoryGone), is(err, op.ClusterChanged):
		return needsReload
	case contextEnded:
		return interrupted
	}
	return failed
}

func is(err error, code op.Code) bool { return errors.Is(err, &op.Error{Code: code}) }
