// Package queuenode has what the recipe and the state machine must agree on about queues: the names of their nodes, and the rules
// of attempts. Decisions depend on both, so a change needs a new state version. Package internal/recipe/queue describes the layout.
package queuenode

import (
	"strconv"
	"strings"
	"time"
)

const (
	// Dir is the directory of all queues.
	Dir = "/queues"
	// Items, Claims, Attempts and Failed are directories below the node of a queue.
	Items    = "/items"
	Claims   = "/claims"
	Attempts = "/attempts"
	Failed   = "/failed"
	// PushDelay is the beginning of the name of a new item's delay. It sorts after the names of items.
	PushDelay = "due-"
)

const (
	// AttemptsKept is the time since the last receipt for which the number of receipts is stored.
	AttemptsKept = 30 * 24 * time.Hour
	// MostGrowth is the delay up to which the retry delay doubles.
	MostGrowth = 10 * time.Minute
)

// MaxReceivedData is the size up to which the result of a Receive has the item's data. Results are
// stored for retries, and a session has room for only Limits.SessionResults. With larger data,
// pipelined receipts would use that up, and make acknowledgements fail.
const MaxReceivedData = 1 << 10

// DelayAfter returns how long an item waits after its attempt with this number has failed. first is that time for attempt 1.
func DelayAfter(attempt int64, first time.Duration) time.Duration {
	d := first
	for ; attempt > 1 && d > 0 && d < MostGrowth; attempt-- {
		d *= 2
	}
	return min(d, max(first, MostGrowth))
}

// ClaimTTL returns how long the claim of an attempt outlives a lost session, as the item's delay. After the last attempt, the item only
// has to be set aside.
func ClaimTTL(attempt, most int64, first time.Duration) time.Duration {
	if attempt >= most {
		return 0
	}
	return DelayAfter(attempt, first)
}

// IsLast reports whether an attempt is the last of several.
func IsLast(attempt, most int64) bool { return attempt == most && most > 1 }

// IsItem reports whether a name is that of an item, and not of a node that a user has created.
func IsItem(name string) bool {
	_, err := strconv.ParseUint(strings.Replace(name, "-", "", 1), 10, 64)
	return err == nil && len(name) > 3 && name[2] == '-'
}

// Split returns the queue, the directory (Items or Claims) and the name of the node at path. The name is "" if path is the
// directory itself. For all other nodes, the directory is "".
func Split(path string) (queue, dir, name string) {
	rest, ok := strings.CutPrefix(path, Dir+"/")
	end := strings.IndexByte(rest, '/')
	if !ok || end < 0 {
		return "", "", ""
	}
	queue, rest = path[:len(Dir)+1+end], rest[end:]
	for _, dir := range [...]string{Items, Claims} {
		name, below := strings.CutPrefix(rest, dir+"/")
		switch {
		case rest == dir:
			return queue, dir, ""
		case below && !strings.Contains(name, "/"):
			return queue, dir, name
		}
	}
	return "", "", ""
}
