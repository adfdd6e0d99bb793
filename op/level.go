package op

import (
	"strings"
	"time"
)

// Level is the consistency level of a read.
type Level uint8

const (
	// Linearizable returns every write that any member acknowledged before the read began.
	Linearizable Level = iota
	// Sequential returns no state older than what the caller has read or written. This is ZooKeeper's guarantee.
	Sequential
	// Bounded returns no state older than a given time.
	Bounded
	// Eventual returns the current state of the member that serves the read.
	Eventual
	numLevels
)

// String returns "linearizable", "sequential", "bounded" or "eventual".
func (l Level) String() string {
	return [...]string{"linearizable", "sequential", "bounded", "eventual"}[l]
}

// LevelOf returns the level that provides the consistency model with this name, and whether there is one. It ignores
// case, and accepts underscores and spaces for hyphens.
//
// All members apply writes in one order. So "causal", "session", "read-your-writes" and "monotonic-reads" are all served
// as Sequential: they differ only in the position that the caller sends.
func LevelOf(name string) (Level, bool) {
	name = strings.ReplaceAll(strings.ReplaceAll(strings.ToLower(name), "_", "-"), " ", "-")
	switch name {
	case "strong":
		return Linearizable, true
	case "causal", "session", "read-your-writes", "monotonic-reads":
		return Sequential, true
	}
	for l := range numLevels {
		if l.String() == name {
			return l, true
		}
	}
	return 0, false
}

// CutLevel splits the text form of a consistency level into the level and the maximum age of a bounded read, which it
// doesn't check. It accepts the forms of a header ("bounded; max=500ms"), a query ("bounded&max=500ms") and a flag
// ("bounded:500ms") everywhere. If s has none of these forms, it returns false.
func CutLevel(s string) (level Level, age string, ok bool) {
	name, rest := s, ""
	at := strings.IndexAny(s, ";&:")
	if at >= 0 {
		name, rest = s[:at], strings.TrimSpace(s[at+1:])
		if s[at] != ':' {
			rest, ok = strings.CutPrefix(rest, "max=")
			if !ok {
				return 0, "", false
			}
		}
	}
	level, ok = LevelOf(strings.TrimSpace(name))
	aged := at >= 0 && rest != "" && !strings.ContainsAny(rest, ";&:")
	return level, rest, ok && aged == (level == Bounded) && aged == (at >= 0)
}

// ReadOptions says how fresh the state must be.
type ReadOptions struct {
	Level   Level
	Max     time.Duration // with Bounded: maximum age of the state
	MinZxid Zxid          // the state must include this zxid, at any level; 0 for any state
}

// ReadInfo says how fresh the state was.
type ReadInfo struct {
	Level     Level         // that was served: the requested one or a stronger one
	Zxid      Zxid          // of the state that was read
	Staleness time.Duration // upper bound of the state's age; negative if this member doesn't know one
}
