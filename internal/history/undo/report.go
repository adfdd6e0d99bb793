package undo

import (
	"fmt"
	"slices"
	"strings"

	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/history/versions"
	"github.com/coord-kv/coord/internal/treefile"
	"github.com/coord-kv/coord/op"
)

// Report sums up an undo. Its size is bounded.
type Report struct {
	Counts   map[string]int // of the changes, by verb
	Steps    int            // transactions
	Lost     int            // deleted nodes that can't come back
	Notes    []string       // differences that remain
	Warnings []string       // what can harm an application
	Refusal  *Refusal       // may be nil

	lists [topics]list
}

// Changes returns the number of all changes.
func (r *Report) Changes() (n int) {
	for _, count := range r.Counts {
		n += count
	}
	return n
}

// WarnOfLost returns the warning for Report.Lost. export is the command that prints the old values.
func WarnOfLost(lost int, export string) string {
	return fmt.Sprintf("%s can't come back; for the old values: %s", phrase.Plural(lost, "deleted node"), export)
}

// topic is what a remark is about.
type topic int

const (
	sentence        topic = iota // the text is a whole note
	inUse                        // a recipe that belongs to its sessions
	unknownSequence              // a directory whose record lacks its number
	deletedSequence              // a newer directory that has given out numbers
	topics
)

type remark struct {
	topic topic
	text  string
}

func (w *walk) remark(t topic, text string) {
	w.part.remarks = append(w.part.remarks, remark{t, text})
}

func (w *walk) note(format string, args ...any) { w.remark(sentence, fmt.Sprintf(format, args...)) }

// stay is note for a node that keeps its newer parents from being deleted.
func (w *walk) stay(format string, args ...any) {
	w.note(format, args...)
	w.explain()
}

func (w *walk) explain() {
	for i := range w.open {
		w.open[i].explained = true
	}
}

// lose counts a deleted node that doesn't come back.
func (w *walk) lose(e *versions.Entry) {
	if e.Old != nil && !w.rollback {
		w.part.lost++
	}
}

// list has the first texts of a topic.
type list struct {
	texts []string
	more  int
}

func (l *list) add(text string, most int) {
	switch {
	case slices.Contains(l.texts, text):
	case len(l.texts) < most:
		l.texts = append(l.texts, text)
	default:
		l.more++
	}
}

func (l *list) String() string {
	if l.more > 0 {
		return strings.Join(l.texts, ", ") + " and others"
	}
	return strings.Join(l.texts, ", ")
}

const (
	mostNotes = 100
	mostNames = 5
)

func (r *Report) add(s *step) {
	for _, c := range s.changes {
		r.Counts[c.Verb]++
	}
	if s.writes() {
		r.Steps++
	}
	r.Lost += s.lost
	if r.Refusal == nil {
		r.Refusal = s.refusal
	}
	for _, x := range s.remarks {
		most := mostNames
		if x.topic == sentence {
			most = mostNotes
		}
		r.lists[x.topic].add(x.text, most)
	}
}

// finish words the notes and warnings.
func (r *Report) finish(w *walk) {
	r.Notes = r.lists[sentence].texts
	if more := r.lists[sentence].more; more > 0 {
		r.Notes = append(r.Notes, "and "+phrase.Plural(more, "more note"))
	}
	if l := &r.lists[inUse]; l.texts != nil {
		r.Notes = append(r.Notes, "these belong to their sessions, and stay as they are: "+l.String())
	}
	if l := &r.lists[unknownSequence]; l.texts != nil {
		r.Warnings = append(r.Warnings, treefile.WarnOfUnknownSequences(l.String()))
	}
	if l := &r.lists[deletedSequence]; l.texts != nil {
		r.Warnings = append(r.Warnings, "this deletes "+l.String()+": if they are created again, their sequence numbers and ids begin at 0, and so are used twice")
	}
	if w.lacksParent && r.Counts["create"] > 0 {
		r.Warnings = append(r.Warnings, op.Parent(w.Tree.Root())+" is missing too: it is created without its old data, ACL and sequence numbers, unless you undo it instead")
	}
}
