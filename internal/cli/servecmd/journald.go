package servecmd

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"sync"
)

// Priorities of syslog.
const (
	priorityError   = 3
	priorityWarning = 4
	priorityInfo    = 6
	priorityDebug   = 7
)

// journaldWriter begins each line with a priority, which systemd's journal takes off again; see sd-daemon(3). Each call of Write
// is one line.
type journaldWriter struct {
	out      io.Writer
	mu       sync.Mutex // held by journaldHandler while it sets the priority and writes
	priority int
}

func (w *journaldWriter) Write(line []byte) (int, error) {
	_, err := fmt.Fprintf(w.out, "<%d>%s", w.priority, line)
	return len(line), err
}

// journaldHandler wraps a handler that writes to w, and gives each line the priority of its level.
type journaldHandler struct {
	slog.Handler
	w *journaldWriter
}

func (h journaldHandler) Handle(ctx context.Context, r slog.Record) error {
	h.w.mu.Lock()
	defer h.w.mu.Unlock()
	switch {
	case r.Level >= slog.LevelError:
		h.w.priority = priorityError
	case r.Level >= slog.LevelWarn:
		h.w.priority = priorityWarning
	case r.Level >= slog.LevelInfo:
		h.w.priority = priorityInfo
	default:
		h.w.priority = priorityDebug
	}
	return h.Handler.Handle(ctx, r)
}

func (h journaldHandler) WithAttrs(a []slog.Attr) slog.Handler {
	return journaldHandler{h.Handler.WithAttrs(a), h.w}
}

func (h journaldHandler) WithGroup(name string) slog.Handler {
	return journaldHandler{h.Handler.WithGroup(name), h.w}
}
