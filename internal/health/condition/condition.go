// Package condition has a member's list of current conditions: what is wrong, what would stop its next start, and what is
// unfinished. /readyz, coord status, check and doctor, the console and the metric coord_conditions all show this list.
//
// Raising a condition also logs it, so the list and the log can't differ. A plain warning in the log is only for an event
// that leaves nothing to repair, or whose effect is a condition.
//
// To add a condition, describe it in kinds.go, and call [List.Set], or [List.Raise] and
// [List.Clear]. TestPage says what docs/reference/conditions.md needs.
package condition

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"
)

// The severities.
const (
	Critical = "critical" // requests fail, or will soon
	Warning  = "warning"  // needs a repair
	Note     = "note"     // may be intended; the cluster still counts as healthy
)

// Compare orders severities, the most serious first.
func Compare(a, b string) int {
	order := []string{Critical, Warning, Note}
	return slices.Index(order, a) - slices.Index(order, b)
}

// Kind describes a condition. Its texts are public, because /readyz needs no token.
type Kind struct {
	ID       string // unique, and the same in all releases: code compares it, never a text; default: Name
	Name     string // for coord doctor --ignore and for the metric; related kinds share a name
	Severity string
	Problem  string // the message in the log
	Repair   string // NAME stands for the subject
	Command  string // does the repair; may be empty; NAME stands for the subject

	Early  bool // nothing fails yet, so the cluster still counts as healthy
	Pooled bool // members describe one fault, each from its side: a report has one finding for all subjects, with one cause

	Error bool          // log it as an error instead of a warning
	Quiet time.Duration // log it only if it is raised again after this time, because it is normal for a moment
	Lasts time.Duration // it ends unless it is raised again within this time; 0 if only Clear ends it
}

// Condition is an entry of a List.
type Condition struct {
	*Kind
	Subject string // the member or option that it is about; may be empty
	Cause   string // may be empty
	Since   time.Time
}

// Advice returns the repair for the subject, with its command.
func (c Condition) Advice() string {
	text := c.Repair
	if c.Command != "" {
		text += ": " + c.Command
	}
	return strings.ReplaceAll(text, "NAME", c.Subject)
}

// logInterval is the shortest time between two messages about a condition whose cause changes.
const logInterval = time.Minute

// List has at most one condition of each kind and subject. It is safe for concurrent use. A nil List ignores all changes.
type List struct {
	log *slog.Logger

	mu      sync.Mutex
	entries map[key]*entry
}

type key struct {
	kind    *Kind
	subject string
}

type entry struct {
	Condition
	raised, logged time.Time
	loggedCause    string
}

// NewList returns an empty list that logs its changes.
func NewList(log *slog.Logger) *List { return &List{log: log, entries: map[key]*entry{}} }

// Raise begins a condition, or updates its cause. Everyone who may see the status of the cluster sees the cause. Only the
// log gets the attributes, so paths of nodes belong there.
func (l *List) Raise(k *Kind, subject, cause string, attrs ...any) {
	if l == nil {
		return
	}
	c, due := l.put(Condition{k, subject, strings.ReplaceAll(cause, "\n", "; "), time.Now()})
	if !due {
		return
	}
	level := slog.LevelWarn
	if k.Error {
		level = slog.LevelError
	}
	l.write(level, k.Problem, c, append([]any{"cause", c.Cause, "repair", c.Advice()}, attrs...))
}

// put stores a condition, and reports whether to log it.
func (l *List) put(c Condition) (_ Condition, due bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now, e := c.Since, l.entries[key{c.Kind, c.Subject}]
	if e == nil || e.expired() {
		e = &entry{Condition: c}
		l.entries[key{c.Kind, c.Subject}] = e
	}
	e.Cause, e.raised = c.Cause, now
	if e.logged.IsZero() {
		due = c.Quiet == 0 || now.Sub(e.Since) >= c.Quiet
	} else {
		due = e.Cause != e.loggedCause && now.Sub(e.logged) >= logInterval
	}
	if due {
		e.logged, e.loggedCause = now, e.Cause
	}
	return e.Condition, due
}

func (e *entry) expired() bool { return e.Lasts > 0 && time.Since(e.raised) > e.Lasts }

// Clear ends a condition, if the list has it.
func (l *List) Clear(k *Kind, subject string) {
	if l == nil {
		return
	}
	l.mu.Lock()
	e := l.entries[key{k, subject}]
	delete(l.entries, key{k, subject})
	l.mu.Unlock()
	if e != nil && !e.logged.IsZero() {
		l.write(slog.LevelInfo, "a condition has ended", e.Condition, []any{"lasted", time.Since(e.Since).Round(time.Second)})
	}
}

// Set raises a condition with err as its cause, or clears it if err is nil.
func (l *List) Set(k *Kind, subject string, err error) {
	if err != nil {
		l.Raise(k, subject, err.Error())
	} else {
		l.Clear(k, subject)
	}
}

func (l *List) write(level slog.Level, message string, c Condition, attrs []any) {
	head := []any{"condition", c.Name}
	if c.Subject != "" {
		head = append(head, "subject", c.Subject)
	}
	l.log.Log(context.Background(), level, message, append(head, attrs...)...)
}

// Current returns the conditions, the oldest first.
func (l *List) Current() (all []Condition) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range l.entries {
		if !e.expired() {
			all = append(all, e.Condition)
		}
	}
	slices.SortFunc(all, func(a, b Condition) int {
		return cmp.Or(a.Since.Compare(b.Since), cmp.Compare(a.Problem, b.Problem), cmp.Compare(a.Subject, b.Subject))
	})
	return all
}

// Slot holds at most one condition of a List, for a fault that has several forms. It is safe for concurrent use.
type Slot struct {
	List *List

	mu   sync.Mutex
	held key
}

// Raise is like [List.Raise], and ends the slot's previous condition if that is another one. A nil kind only ends it.
func (s *Slot) Raise(k *Kind, subject, cause string, attrs ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if next := (key{k, subject}); s.held != next {
		s.List.Clear(s.held.kind, s.held.subject)
		s.held = next
	}
	if k != nil {
		s.List.Raise(k, subject, cause, attrs...)
	}
}

// Clear ends the slot's condition, if it has one.
func (s *Slot) Clear() { s.Raise(nil, "", "") }
