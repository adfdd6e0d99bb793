package vitals

import (
	"log/slog"
	"strings"
	"testing"
)

func TestRecentLog(t *testing.T) {
	var all strings.Builder
	log := KeepLog(slog.NewTextHandler(&all, &slog.HandlerOptions{Level: slog.LevelDebug})).With("member", "n1")
	for i := range logLines + 5 {
		log.Info("counted", "i", i)
	}
	log.Debug("a request")
	log.Warn(strings.Repeat("x", 2*maxLineBytes))
	lines := strings.Split(strings.TrimSpace(RecentLog(log)), "\n")
	first, last := lines[0], lines[len(lines)-1]
	if len(lines) != logLines || !strings.HasSuffix(first, "member=n1 i=6") || !strings.HasSuffix(last, "x…") {
		t.Errorf("got %d lines from %q to %.80q", len(lines), first, last)
	}
	if n := strings.Count(all.String(), "\n"); n != logLines+7 {
		t.Errorf("the real log has %d lines", n)
	}
}
