package vitals

import (
	"log/slog"
	"strings"
	"sync"
)

const (
	logLines     = 1000
	maxLineBytes = 8 << 10 // enough for a stack trace
)

// KeepLog returns a logger that writes to h, and keeps its last messages for RecentLog. It keeps level info and above,
// whatever the level of h is: debug messages may quote what clients have sent.
func KeepLog(h slog.Handler) *slog.Logger {
	tail := new(logTail)
	return slog.New(keeper{slog.NewMultiHandler(h, slog.NewTextHandler(tail, nil)), tail})
}

// RecentLog returns the last messages of a logger that is derived from the result of KeepLog, and "" for other loggers.
func RecentLog(l *slog.Logger) string {
	k, ok := l.Handler().(keeper)
	if !ok {
		return ""
	}
	t := k.tail
	t.mu.Lock()
	defer t.mu.Unlock()
	return strings.Join(t.lines[t.next:], "") + strings.Join(t.lines[:t.next], "")
}

type keeper struct {
	slog.Handler
	tail *logTail
}

func (k keeper) WithAttrs(a []slog.Attr) slog.Handler { return keeper{k.Handler.WithAttrs(a), k.tail} }
func (k keeper) WithGroup(name string) slog.Handler   { return keeper{k.Handler.WithGroup(name), k.tail} }

// logTail is a ring buffer. Each call of Write is one message.
type logTail struct {
	mu    sync.Mutex
	lines [logLines]string
	next  int
}

func (t *logTail) Write(p []byte) (int, error) {
	line := string(p[:min(len(p), maxLineBytes)])
	if len(p) > maxLineBytes {
		line += "…\n"
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lines[t.next], t.next = line, (t.next+1)%logLines
	return len(p), nil
}
