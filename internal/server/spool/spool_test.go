package spool

import (
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/internal/health/condition"
)

// reader is the other end of standard error.
type reader struct {
	open chan struct{} // it reads once this is closed
	each time.Duration // for a line

	mu   sync.Mutex
	err  error
	text strings.Builder
}

func (r *reader) Write(p []byte) (int, error) {
	<-r.open
	time.Sleep(r.each)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.err != nil {
		return 0, r.err
	}
	return r.text.Write(p)
}

func (r *reader) String() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.text.String()
}

func start(t *testing.T, r *reader) (*Spool, *slog.Logger, *condition.List) {
	r.open = make(chan struct{})
	s := New(r)
	log := slog.New(slog.NewTextHandler(s.Writer(Log), nil))
	conditions := condition.NewList(log)
	go s.Watch(t.Context(), log, conditions)
	return s, log, conditions
}

func TestBlockedReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := new(reader)
		s, _, conditions := start(t, r)
		const size, fit = 1 << 10, maxBytes >> 10
		var want strings.Builder
		for i := range fit + 7 {
			line := fmt.Sprintf("%*d\n", size-1, i)
			io.WriteString(s.Writer(Log), line)
			if i < fit {
				want.WriteString(line)
			}
		}
		io.WriteString(s.Writer(Audit), "record\n")
		if s.Dropped(Log) != 7 || s.Dropped(Audit) != 0 {
			t.Errorf("dropped %d lines and %d records", s.Dropped(Log), s.Dropped(Audit))
		}
		time.Sleep(time.Minute)
		if all := conditions.Current(); len(all) != 1 || !strings.Contains(all[0].Cause, "has stopped") {
			t.Errorf("conditions: %v", all)
		}

		close(r.open)
		time.Sleep(time.Minute)
		rest, ok := strings.CutPrefix(r.String(), want.String()+"record\n")
		if !ok {
			t.Fatal("the lines that fitted didn't arrive in order")
		}
		if report := fmt.Sprintf("lines=%d audit_records=0", s.Dropped(Log)); strings.Count(rest, report) != 1 {
			t.Errorf("want one report with %q, got:\n%s", report, rest)
		}
		if all := conditions.Current(); len(all) > 0 {
			t.Errorf("conditions in the end: %v", all)
		}
	})
}

func TestFailedWritesCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &reader{err: syscall.ENOSPC}
		s, _, conditions := start(t, r)
		close(r.open)
		io.WriteString(s.Writer(Audit), "record\n")
		time.Sleep(2 * time.Second)
		if all := conditions.Current(); s.Dropped(Audit) != 1 || len(all) != 1 || !strings.Contains(all[0].Cause, r.err.Error()) {
			t.Errorf("%d dropped, conditions: %v", s.Dropped(Audit), all)
		}
	})
}

func TestFlush(t *testing.T) {
	for name, c := range map[string]struct {
		each    time.Duration
		arrives bool
		within  time.Duration
	}{
		"healthy": {10 * time.Millisecond, true, 2 * time.Second},
		"slow":    {exitPause / 2, false, exitTimeout + time.Second},
		"stopped": {time.Hour, false, 2 * exitPause},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := &reader{each: c.each, open: make(chan struct{})}
			close(r.open)
			s, began := New(r), time.Now()
			io.WriteString(s.Writer(Log), "first\n")
			for i := range 100 {
				fmt.Fprintln(s.Writer(Log), i)
			}
			s.Flush(slog.New(slog.DiscardHandler))
			if got := strings.HasSuffix(r.String(), "\n99\n"); got != c.arrives || time.Since(began) > c.within {
				t.Errorf("%s: the last line arrived: %v, after %v", name, got, time.Since(began))
			}
			time.Sleep(102 * c.each) // lets the goroutine end
		})
	}
}
