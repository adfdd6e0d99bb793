package e2e

import (
	"strings"
	"sync"
)

// liveLog has the output of a process, which a test may read while the process runs.
type liveLog struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *liveLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *liveLog) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}
