package view

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/coord-kv/coord/internal/history/undo"
)

// PlanUndo returns what an undo changes. With in.Apply, it fails if the user has seen another
// difference. Undo.Compared doesn't suffice for that: it lets an undo skip a node that is newer.
func PlanUndo(ctx context.Context, u *undo.Undo, in *Upload) (*Difference, error) {
	list := newChangeList(in)
	report, err := u.Plan(ctx, func(changes []undo.Change) error {
		for _, c := range changes {
			list.add(c)
			fmt.Fprintf(list.tag, "%x %x\n", sha256.Sum256(c.From), sha256.Sum256(c.To))

			// The details of a creation come from the past, but delays and periods count down.
			if c.Verb != "create" {
				fmt.Fprintf(list.tag, "%q\n", c.Details)
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	if report.Refusal != nil {
		return nil, report.Refusal
	}
	return list.finish(UndoDifference(u, report))
}

// UndoDifference sums up an undo, without its changes.
func UndoDifference(u *undo.Undo, r *undo.Report) *Difference {
	var lost []string
	if r.Lost > 0 {
		lost = append(lost, undo.WarnOfLost(r.Lost, fmt.Sprintf("coord export with --at %d", u.Tree.Zxid)))
	}
	notes := slices.Concat(r.Warnings, lost, r.Notes)
	return &Difference{Counts: r.Counts, Changes: []change{}, Notes: notes, Steps: r.Steps}
}
