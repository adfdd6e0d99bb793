package command

import (
	"io"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// screen is what a terminal shows.
type screen struct {
	mu     sync.Mutex
	above  string
	line   []rune
	column int
}

func (s *screen) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range string(b) {
		switch {
		case r == '\r':
			s.column = 0
		case r == '\n':
			s.above = s.above + strings.TrimRight(string(s.line), " ") + "\n"
			s.line = nil
			s.column = 0
		case s.column < len(s.line):
			s.line[s.column] = r
			s.column++
		default:
			s.line = append(s.line, r)
			s.column++
		}
	}
	return len(b), nil
}

func TestProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &screen{}
		g := NewGlobals(Stdio{Out: s, Err: s}, nil)
		after := func(d time.Duration, want string) {
			t.Helper()
			time.Sleep(d)
			synctest.Wait()
			s.mu.Lock()
			defer s.mu.Unlock()
			if got := s.above + strings.TrimRight(string(s.line), " "); got != want {
				t.Fatalf("the screen has %q, want %q", got, want)
			}
		}
		g.Progress("not on a terminal")
		after(time.Minute, "")

		g.IO.progress = &progressLine{w: s, width: func() int { return 41 }}
		g.Quiet = true
		g.Progress("quiet")
		after(time.Minute, "")

		g.Quiet = false
		g.Progress("deleting: %d nodes", 1000)
		after(progressDelay/2, "")
		after(progressDelay/2, "deleting: 1000 nodes (1s)")
		g.Progress("a\x1b[1m\n%s", strings.Repeat("b", 100))
		after(time.Second, "a?[1m?"+strings.Repeat("b", 34))
		io.Copy(io.Discard, g.ProgressReader(strings.NewReader(strings.Repeat("x", 1<<20)), "reading", 2<<20))
		g.Note("note")
		after(0, "note\n")
		after(time.Second, "note\nreading: 1.0 MiB of 2.0 MiB (3s)")

		out := NewPrinter(g)
		out.Line("data")
		out.Flush()
		after(time.Minute, "note\ndata\n")

		g.Progress("again")
		after(time.Second, "note\ndata\nagain (1s)")
		g.EndProgress()
		after(time.Minute, "note\ndata\n")
	})
}
