package spec

import (
	"github.com/coord-kv/coord/internal/history"
	"github.com/coord-kv/coord/op"
)

// UndoSubtree brings back a deletion or an older state.
var UndoSubtree = newRoute[Undo, UndoLine](Info{
	Method: "POST", Path: "/v1/undo/{path}", ID: "undoSubtree", Group: "nodes",
	Summary: "Bring back deleted nodes, or restore a subtree to an earlier state",
	Detail: "The member reads its journal, and writes with the permissions of the caller. It checks the limits first. A large undo takes several " +
		"transactions, and the same request continues one that was interrupted. Without `compared`, a repetition also takes back what " +
		"clients have done since. An undo that is refused or fails before its first change gets an error status, if that is known within " +
		"5 seconds. After the status 200, **the last line says how the undo has ended.** A dry run has its refusal there too.",
	Answer: "A stream with one such object in each line, at least every few seconds.", Formats: []string{"application/x-ndjson"},
})

// Undo has the parameters of UndoSubtree.
type Undo struct {
	NodePath
	Deleted  string  `json:"deleted" doc:"bring back the nodes that were deleted at this zxid, or in a range such as 40-45 by the caller of its last request"`
	To       string  `json:"to" doc:"restore the state at this zxid or RFC 3339 time"`
	DryRun   bool    `json:"dry_run" doc:"only list the changes"`
	Force    bool    `json:"force" doc:"also take back the changes of recipes that exist, and begin although the undo exceeds a quota or max-data"`
	Compared op.Zxid `json:"compared" doc:"the compared of a dry run: ignore later changes, and fail instead of overwriting them"`
}

// Check reports an invalid or missing deletion or moment.
func (u *Undo) Check(fault func(name, reason string)) {
	switch _, _, ok := history.ParseRange(u.Deleted); {
	case (u.Deleted == "") == (u.To == ""):
		fault("deleted", "or to is required, but not both")
	case u.To != "":
		checkMoment("to", u.To, fault)
	case !ok:
		fault("deleted", "must be a zxid or a range such as 40-45")
	}
}

// UndoLine is a line of the response to UndoSubtree. It has one of its fields.
type UndoLine struct {
	Start    *UndoStart    `json:"start,omitempty" doc:"the first line"`
	Change   *UndoChange   `json:"change,omitempty" doc:"only in a dry run"`
	Progress *UndoProgress `json:"progress,omitempty"`
	End      *UndoEnd      `json:"end,omitempty" doc:"the last line"`
}

// UndoStart says which states an undo compares.
type UndoStart struct {
	Zxid     op.Zxid `json:"zxid" doc:"of the state to restore, or the last one before the deletion"`
	Compared op.Zxid `json:"compared" doc:"the zxid of the last change that counts"`
	Missing  bool    `json:"missing,omitempty" doc:"the node didn't exist in the state to restore, so the undo deletes it"`
}

// UndoChange is what an undo does with a node.
type UndoChange struct {
	Path    string   `json:"path" doc:"an item of a queue has its old path here"`
	Change  string   `json:"change" enum:"create,change,delete"`
	Details []string `json:"details,omitempty" doc:"for people"`
}

// UndoProgress shows that an undo goes on.
type UndoProgress struct {
	Done int `json:"done" doc:"number of applied changes"`
	All  int `json:"all" doc:"number of planned changes; 0 while that is unknown"`
}

// UndoEnd sums up what an undo has applied, or what a dry run has found.
type UndoEnd struct {
	Changes      int      `json:"changes"`
	Deletions    int      `json:"deletions" doc:"how many of the changes delete a node"`
	Transactions int      `json:"transactions"`
	Lost         int      `json:"lost" doc:"number of deleted nodes that can't come back"`
	Notes        []string `json:"notes,omitempty" doc:"differences that remain"`
	Warnings     []string `json:"warnings,omitempty" doc:"what can harm an application"`
	Refusal      *Problem `json:"refusal,omitempty" doc:"why the undo doesn't begin"`
	Error        *Problem `json:"error,omitempty" doc:"why it has stopped"`
}
