package zkmove

import (
	"fmt"
	"slices"
	"time"

	"github.com/coord-kv/coord/op"
)

// Error says why an import or export has failed, and what to do.
type Error struct {
	File   string // or directory or address; may be empty
	Offset int64  // in the file, after decompression; -1 if the error isn't about a place
	Why    string
	Next   string
}

func (e *Error) Error() string {
	switch {
	case e.File == "":
		return e.Why
	case e.Offset < 0:
		return e.File + ": " + e.Why
	}
	return fmt.Sprintf("%s, offset %d: %s", e.File, e.Offset, e.Why)
}

// Report describes the result of an import or export.
type Report struct {
	Zxid     op.Zxid   `json:"zxid"`             // ZooKeeper's last one
	Time     time.Time `json:"time,omitzero"`    // of the last record of the log that was replayed
	Newest   string    `json:"newest,omitempty"` // of several servers, the one whose files were read
	Nodes    int       `json:"nodes"`
	Sessions int       `json:"sessions"`
	Findings []Finding `json:"findings"`

	// Only of an import:
	Size   int64 `json:"state_bytes,omitempty"`  // as max-data counts it
	Memory int64 `json:"memory_bytes,omitempty"` // that a member should have for that

	ShortestTimeout time.Duration `json:"-"`                        // of the sessions; 0 without any
	DigestMatches   bool          `json:"digest_matches,omitempty"` // ZooKeeper's digest has proved the imported tree
}

// Finding is something that the operator has to know.
type Finding struct {
	Kind  Kind     `json:"kind"`
	Text  string   `json:"text"`
	Items []string `json:"items,omitempty"` // the nodes, sessions or identities that it is about
}

// Kind is the kind of a Finding.
type Kind string

// The kinds.
const (
	CannotHold  Kind = "can't hold"  // the import fails, and the export needs force
	CannotServe Kind = "can't serve" // the import fails, because clients couldn't use the member
	Warning     Kind = "warning"     // the data may not be what the operator expects
	Differs     Kind = "differs"     // something behaves differently after the move
	Access      Kind = "access"      // who can get in after the move
)

// add adds a finding, or adds items to the one with this text.
func (r *Report) add(kind Kind, text string, items ...string) {
	i := slices.IndexFunc(r.Findings, func(f Finding) bool { return f.Text == text })
	if i < 0 {
		i, r.Findings = len(r.Findings), append(r.Findings, Finding{Kind: kind, Text: text})
	}
	r.Findings[i].Items = append(r.Findings[i].Items, items...)
}

func (r *Report) addf(kind Kind, format string, args ...any) {
	r.add(kind, fmt.Sprintf(format, args...))
}

// finish sorts the findings, and reports whether the other system can hold everything.
func (r *Report) finish() (holdsAll bool) {
	order := []Kind{CannotHold, CannotServe, Warning, Differs, Access}
	slices.SortStableFunc(r.Findings, func(a, b Finding) int { return slices.Index(order, a.Kind) - slices.Index(order, b.Kind) })
	for i, f := range r.Findings {
		slices.Sort(f.Items)
		r.Findings[i].Items = slices.Compact(f.Items)
	}
	return len(r.Findings) == 0 || r.Findings[0].Kind != CannotHold
}
