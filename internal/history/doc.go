// Package history has the history of nodes: who has changed them, when, and what they were before.
// This package defines the records, and how front ends read them. Below it:
//
//	journal   stores the records on a member's disk, outside the replicated state
//	versions  turns them into the versions of a node, and into older states of a subtree
//	undo      brings back deleted nodes and older states, each recipe with its own operations
//
// The state machine reports what each write has replaced (fsm/replaced.go). The events from which
// watches resume are another thing; they are in package watch.
package history
