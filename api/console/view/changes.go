package view

import (
	"crypto/sha256"
	"fmt"
	"hash"
	"strings"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/history/undo"
	"github.com/coord-kv/coord/internal/treefile"
	"github.com/coord-kv/coord/op"
)

const maxShown = 200 // changes of one response, and notes

// Difference is what an upload or an undo changes.
type Difference struct {
	Tag     string         `json:"tag"`     // stands for all changes
	Counts  map[string]int `json:"counts"`  // by verb
	Changes []change       `json:"changes"` // from Upload.Offset on
	Notes   []string       `json:"notes,omitempty"`
	Extra   int            `json:"extra"` // nodes that only pruning would delete
	Steps   int            `json:"steps"`
}

type change struct {
	Verb    string   `json:"verb"`
	Path    string   `json:"path"`
	Details []string `json:"details,omitempty"`
	Cut     bool     `json:"cut,omitempty"` // the details lack a part of a value

	// Only with Upload.Whole, because each value can be as large as a page of previews.
	From spec.Value `json:"from,omitzero"`
	To   spec.Value `json:"to,omitzero"`
}

// changeList takes all changes of a comparison, and keeps those that the request asks for.
type changeList struct {
	in    *Upload
	count int
	shown []change
	tag   hash.Hash // the caller adds whatever else must not change before the confirmation
}

func newChangeList(in *Upload) *changeList {
	return &changeList{in: in, shown: []change{}, tag: sha256.New()}
}

func (l *changeList) add(c undo.Change) {
	fmt.Fprintf(l.tag, "%s %q\n", c.Verb, c.Path)
	index := l.count - l.in.Offset
	l.count++

	row := change{Verb: c.Verb, Path: c.Path, Details: c.Details}
	switch {
	case index < 0, index >= maxShown, l.in.Whole && index > 0:
		return
	case l.in.Whole:
		row.From, row.To = spec.NewValue(c.From), spec.NewValue(c.To)
	}
	row.Cut = isCut(c.From) || isCut(c.To)
	l.shown = append(l.shown, row)
}

// isCut relies on the form of a preview: only a whole value ends with its quote.
func isCut(data []byte) bool {
	return len(data) > 0 && !strings.HasSuffix(treefile.Preview(data), `"`)
}

// finish completes out. It refuses to apply another difference than the one that the user has seen.
func (l *changeList) finish(out *Difference) (*Difference, error) {
	out.Changes, out.Tag = l.shown, fmt.Sprintf("%.16x", l.tag.Sum(nil))
	if l.in.Apply != "" && l.in.Apply != out.Tag {
		return nil, op.Errorf(op.PreconditionFailed, "the subtree has changed since the comparison. Nothing was changed. "+
			"If it keeps changing, stop its writers, or run the command above.")
	}
	return out, nil
}
