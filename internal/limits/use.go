package limits

import (
	"fmt"

	"github.com/coord-kv/coord/op"
)

// Kind is a kind of data. Each has its own way to make room.
type Kind int

// The kinds.
const (
	Nodes        Kind = iota // of the subtree at Path; the root if no subtree stands out
	Ephemerals               // children of Path
	Items                    // of the queue at Path
	DelayedItems             // of the queue at Path
	FailedItems              // of the queue at Path
	Versions                 // of the configuration at Path
	Sessions
	Responses

	// Below the quota of a node:

	Keys   // Nodes that are no queue
	Hidden // Nodes that the caller may not list

	// Below the quota of a prefix:

	Recipe  // the one at Path, which has no better way to make room than its removal
	Recipes // in the directory at Path; the largest is unknown
	Nothing // the write alone is too large
)

// Use is what takes the largest part of the room below a limit.
type Use struct {
	Kind   Kind
	Path   string // needs no quotes in a shell
	Amount string // such as "1.5 MiB" or "300 nodes"

	MayNotKill bool // the limit is a quota, and the caller may not end the sessions of others
}

// These are the next steps if sessions or stored responses take the room. StopPrograms replaces
// EndSessions for a caller that is no administrator.
const (
	EndSessions     = "find them with coord sessions ls and coord leases ls, and end them with coord sessions close --kill or coord leases revoke --kill"
	StopPrograms    = "stop the programs that no longer need theirs"
	ExpireResponses = "they expire after key_window, which coord limits key_window=DURATION shortens"
)

// String names the use and the next step, as a sentence without its full stop.
func (u Use) String() string {
	name := op.Base(u.Path)
	// An unknown directory may be the queue of a ZooKeeper client, so the step has no command that deletes it.
	prune := "list it with coord ls " + u.Path + ", and delete what is no longer needed"
	what, step := u.Path, "if it is a backlog, start its consumers; otherwise "+prune
	switch u.Kind {
	case Nodes:
		if u.Path == op.Root {
			return "Find the largest subtree with coord doctor. If it is a backlog, start its consumers; otherwise delete what is no longer needed"
		}
	case Keys:
		step = prune
	case Hidden:
		return "To make room, delete what is no longer needed"
	case Ephemerals:
		what, step = "the ephemeral nodes in "+u.Path, "they end with their sessions; "+EndSessions
		if u.MayNotKill {
			step = "they end with their sessions; " + StopPrograms
		}
	case Items:
		what, step = "the backlog of the queue "+name, "start its workers, which can still receive items"
	case DelayedItems:
		what = "the delayed items of the queue " + name
		step = "workers get them only when they are due; have the limit raised, or list them with coord queues show " + name +
			", and delete some with coord queues cancel " + name + " ID"
	case FailedItems:
		what, step = "the failed items of the queue "+name, "coord queues drop "+name+" --all deletes them"
	case Versions:
		what, step = "the versions of the configuration "+name, "unless you need a rollback, coord rm -R "+u.Path+"/.history deletes them, and keeps the values"
	case Recipe:
		step = listRecipes(op.Parent(u.Path))
	case Recipes:
		return "To make room, " + listRecipes(u.Path)
	case Nothing:
		return "The write alone needs more than that"
	case Sessions:
		what, step = "sessions and leases", EndSessions
	case Responses:
		what, step = "the responses that are stored for retries", ExpireResponses
	}
	return fmt.Sprintf("The largest part (%s) is %s: %s", u.Amount, what, step)
}

// listRecipes names the recipe's own command, because a team may not list the directory.
func listRecipes(dir string) string {
	if dir == "/fences" || dir == "/double-barriers" { // no command lists these
		return "delete the recipes that are no longer needed"
	}
	if dir == "/config" { // config rm deletes only keys
		return "list the configurations with coord config ls, and delete those that are no longer needed with coord rm -R /config/NAME"
	}
	return "list the recipes with coord " + op.Base(dir) + " ls, and delete those that are no longer needed"
}
