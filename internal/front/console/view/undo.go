package view

import (
	"context"
	"fmt"
	"slices"

	"github.com/coord-kv/coord/internal/front/undo"
)

// PlanUndo returns the first changes of an undo. The tag is the zxid of the comparison.
func PlanUndo(ctx context.Context, u *undo.Undo) (*Difference, error) {
	shown := []change{}
	report, err := u.Plan(ctx, func(list []undo.Change) error {
		for _, c := range first(list, maxShown-len(shown)) {
			shown = append(shown, change(c))
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	if report.Refusal != nil {
		return nil, report.Refusal
	}
	out := UndoDifference(u, report)
	out.Changes = shown
	return out, nil
}

// UndoDifference sums up an undo, without its changes.
func UndoDifference(u *undo.Undo, r *undo.Report) *Difference {
	var lost []string
	if r.Lost > 0 {
		lost = append(lost, undo.WarnOfLost(r.Lost, fmt.Sprintf("coord export with --at %d", u.Tree.Zxid)))
	}
	notes := slices.Concat(r.Warnings, lost, r.Notes)
	return &Difference{Tag: fmt.Sprintf("%d", u.Tree.UpTo()), Counts: r.Counts, Changes: []change{}, Notes: notes, Steps: r.Steps}
}
