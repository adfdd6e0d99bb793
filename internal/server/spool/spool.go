// Package spool decouples a member from the reader of its standard error. A log collector that hangs fills the pipe, and
// every goroutine that logs would then stop, including the one that drives Raft.
//
// Guarantees: a write never waits. Lines keep their order. A line is written whole, or dropped and counted.
package spool

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"time"

	"github.com/coord-kv/coord/internal/health/condition"
)

// Source says which log a line belongs to. Each has its own limit, so that other messages can't displace audit records.
type Source int

const (
	Log Source = iota
	Audit
)

const (
	maxBytes = 4 << 20 // that wait, of each Source

	stalledAfter = 5 * time.Second // without progress, the output is a condition

	// At the end, the reader may take exitPause for one line, and exitTimeout for all.
	exitPause   = time.Second
	exitTimeout = 5 * time.Second
)

// Spool writes lines in the background. It is safe for concurrent use.
type Spool struct {
	out io.Writer

	mu       sync.Mutex
	lines    []line // the first one is being written; a goroutine runs while there are any
	bytes    [Audit + 1]int
	dropped  [Audit + 1]uint64
	reported [Audit + 1]uint64 // the part of dropped that the log has mentioned
	moved    time.Time         // when the write of the first line began
	err      error             // of the last write
}

type line struct {
	from Source
	text []byte
}

// New returns a Spool that writes to out.
func New(out io.Writer) *Spool { return &Spool{out: out} }

// Writer returns the writer for a source. Each call of its Write is one line, and succeeds.
func (s *Spool) Writer(from Source) io.Writer { return writer{s, from} }

type writer struct {
	*Spool
	from Source
}

func (w writer) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.bytes[w.from]+len(p) > maxBytes {
		w.dropped[w.from]++
		return len(p), nil
	}
	w.bytes[w.from] += len(p)
	w.lines = append(w.lines, line{w.from, bytes.Clone(p)})
	if len(w.lines) == 1 {
		w.moved = time.Now()
		go w.drain()
	}
	return len(p), nil
}

// drain writes each line with a call of its own, so that other processes on the same pipe can't split it.
func (s *Spool) drain() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(s.lines) > 0 {
		l := s.lines[0]
		s.mu.Unlock()
		_, err := s.out.Write(l.text)
		s.mu.Lock()
		if err != nil {
			s.dropped[l.from]++
		}
		s.bytes[l.from] -= len(l.text)
		s.lines[0] = line{}
		s.lines = s.lines[1:]
		s.moved = time.Now()
		s.err = err
	}
}

// Dropped returns the number of lines that were lost. s may be nil.
func (s *Spool) Dropped(from Source) uint64 {
	if s == nil {
		return 0
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.dropped[from]
}

// Watch keeps the condition up to date, and reports dropped lines once the output flows again, until ctx ends. Write can't do
// that, because its caller holds the lock of the logger.
func (s *Spool) Watch(ctx context.Context, log *slog.Logger, conditions *condition.List) {
	for tick := time.Tick(time.Second); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick:
			conditions.Set(condition.LogBlocked, "", s.check(log))
		}
	}
}

// check returns what is wrong with the output. If the output flows, it logs how many lines were lost since the last report.
func (s *Spool) check(log *slog.Logger) error {
	s.mu.Lock()
	lines, records := s.dropped[Log]-s.reported[Log], s.dropped[Audit]-s.reported[Audit]
	stalled, err := len(s.lines) > 0 && time.Since(s.moved) >= stalledAfter, s.err
	hasRoom := !stalled && err == nil && s.bytes[Log] < maxBytes/2
	if hasRoom {
		s.reported = s.dropped
	}
	s.mu.Unlock()
	lost := fmt.Sprintf("%d lines and %d audit records were dropped", lines, records)
	switch {
	case err != nil:
		return fmt.Errorf("%w; %s", err, lost)
	case stalled:
		return fmt.Errorf("its reader has stopped; %s", lost)
	case lines+records == 0:
		return nil
	case hasRoom:
		log.Error("dropped log lines, because standard error didn't take them", "lines", lines, "audit_records", records)
	}
	return fmt.Errorf("its reader is too slow; %s", lost)
}

// Flush waits until all lines are written, including a report of dropped ones. It gives up if the reader has stopped or is too
// slow, so that the process can end.
func (s *Spool) Flush(log *slog.Logger) {
	deadline := time.Now().Add(exitTimeout)
	s.await(deadline)
	_ = s.check(log) // there is no other place for the error
	s.await(deadline)
}

func (s *Spool) await(deadline time.Time) {
	for ; time.Now().Before(deadline); time.Sleep(time.Millisecond) {
		s.mu.Lock()
		over := len(s.lines) == 0 || time.Since(s.moved) > exitPause
		s.mu.Unlock()
		if over {
			return
		}
	}
}
