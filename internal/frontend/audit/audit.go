// Package audit writes the audit log: who did what, from where, and with what result, as one line of JSON each.
//
// Guarantees: a line has no data of nodes and no secret. Everything that has or may have taken
// effect gets a line, or is counted in one if it is routine. Lines about failed requests and routine
// ones are limited, so that they can't fill the disk.
package audit

import (
	"context"
	"io"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/op"
)

// Record is one line of the log.
type Record struct {
	Request string
	Caller  string // such as "user:shop"
	Token   string // name of the caller's token; may be empty
	Address string // "" on the administration socket
	Action
	Err  *op.Error // nil for success
	Zxid op.Zxid

	Futile  bool // the caller lacks the right, so an unknown outcome counts as a failure
	Routine bool // see Step
}

// Limits for records of failed requests.
const (
	window       = time.Minute
	maxFailures  = 10   // lines for one address in a window
	maxAddresses = 1000 // with lines of their own in a window
	maxText      = 256  // bytes of a text that the caller has chosen

	others = "others" // stands for the addresses or callers beyond a limit
)

// Log writes records. It is safe for concurrent use.
type Log struct {
	out *slog.Logger

	mu       sync.Mutex
	failures map[string]int // by address, in the current window; nil between windows
	routine  routine
	end      *time.Timer // of the window
}

// New returns the log of a member.
func New(w io.Writer, member string) *Log {
	return &Log{out: slog.New(slog.NewJSONHandler(w, nil)).With("member", member)}
}

// Write writes a record, unless it is one too many of its kind. It blocks while the writer does.
func (l *Log) Write(r Record) {
	result, zxid := op.OK, ""
	switch {
	case r.Err == nil:
	case r.Err.Outcome == op.Unknown && !r.Futile:
		result = op.OutcomeUnknown
	case !l.countFailure(r.Address):
		return
	default:
		result = r.Err.Code
		r.Op = cut(r.Op)
		r.Path = cut(r.Path)
		r.Detail = cut(r.Detail)
		r.Routine = false
	}
	if r.Routine && !l.countRoutine(r) {
		return
	}

	if r.Zxid != 0 {
		zxid = strconv.FormatUint(uint64(r.Zxid), 10)
	}
	l.line([]slog.Attr{
		slog.String("caller", cut(r.Caller)), slog.String("token", r.Token), slog.String("address", r.Address),
		slog.String("request", r.Request), slog.String("op", r.Op), slog.String("path", r.Path), slog.String("detail", r.Detail),
		slog.String("result", result.String()), slog.String("zxid", zxid),
	})
}

// line writes the attributes that aren't empty.
func (l *Log) line(attrs []slog.Attr) {
	attrs = slices.DeleteFunc(attrs, func(a slog.Attr) bool { return a.Value.String() == "" })
	l.out.LogAttrs(context.Background(), slog.LevelInfo, "audit", attrs...)
}

// cut limits a text of the caller, and hides a token that the caller has put into the wrong place.
func cut(s string) string {
	s = spec.HideTokens(s[:min(len(s), 2*maxText)])
	if len(s) > maxText {
		return s[:maxText] + "..."
	}
	return s
}

// countFailure counts a failed request, and reports whether it gets a line.
func (l *Log) countFailure(address string) bool {
	ip, _ := netip.ParseAddr(address)
	address = frontend.ClientAt(ip).Value()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.beginWindowLocked()
	if l.failures[address] == 0 && len(l.failures) > maxAddresses {
		address = others
	}
	l.failures[address]++
	return l.failures[address] <= maxFailures
}

// countRoutine counts a routine record, and reports whether it gets a line.
func (l *Log) countRoutine(r Record) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.beginWindowLocked()
	return l.routine.count(r)
}

// beginWindowLocked begins a window, unless there is one.
func (l *Log) beginWindowLocked() {
	if l.failures == nil {
		l.failures, l.end = map[string]int{others: maxFailures}, time.AfterFunc(window, l.Flush)
	}
}

// Flush ends the current window, and writes how many records it has left out.
func (l *Log) Flush() {
	l.mu.Lock()
	failures, omitting := l.failures, l.routine.omitting
	l.failures, l.routine = nil, routine{}
	if l.end != nil {
		l.end.Stop()
	}
	l.mu.Unlock()

	for _, g := range omitting {
		l.line(g.summary())
	}
	for _, address := range slices.Sorted(maps.Keys(failures)) {
		if n := failures[address] - maxFailures; n > 0 {
			l.out.Info("audit", "address", address, "op", "omitted", "count", n)
		}
	}
}
