package metrics

import (
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coord-kv/coord/op"
)

const (
	maxSampled = 256 // keys in a period
	maxHot     = 10
	maxSenders = 3
)

// frequent finds the most frequent keys in a sample of the requests of the last one to two periods.
// It isn't in the registry, because no label may contain a path or a client.
type frequent struct {
	period time.Duration

	mu                sync.Mutex
	began             time.Time // of the current period
	current, previous map[string]*tally
}

type tally struct {
	samples int64
	senders []string // the first few
	failed  map[op.Code]int64
}

func (t *tally) addSender(name string) {
	if name != "" && len(t.senders) < maxSenders && !slices.Contains(t.senders, name) {
		t.senders = append(t.senders, name)
	}
}

func (t *tally) addFailed(code op.Code, n int64) {
	if t.failed == nil {
		t.failed = map[op.Code]int64{}
	}
	t.failed[code] += n
}

// add counts by the Misra-Gries algorithm: a count is never too high, and too low by at most
// 1/maxSampled of all samples.
func (h *frequent) add(key, sender string, code op.Code) {
	if !h.mu.TryLock() { // a request never waits for statistics
		return
	}
	defer h.mu.Unlock()
	h.rotate()

	t := h.current[key]
	if t == nil && len(h.current) == maxSampled {
		for key, t := range h.current {
			t.samples--
			if t.samples == 0 {
				delete(h.current, key)
			}
		}
		return
	}
	if t == nil {
		t = new(tally)
		h.current[strings.Clone(key)] = t // key may be part of a large request
	}

	t.samples++
	t.addSender(sender)
	if code != op.OK {
		t.addFailed(code, 1)
	}
}

func (h *frequent) rotate() {
	switch age := time.Since(h.began); {
	case age >= 2*h.period:
		h.began = time.Now()
		h.previous = nil
		h.current = map[string]*tally{}
	case age >= h.period:
		h.began = h.began.Add(h.period)
		h.previous = h.current
		h.current = map[string]*tally{}
	}
}

// sums returns a copy of the counts of both periods, and the time that they cover.
func (h *frequent) sums() (sums map[string]tally, seconds int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.rotate()

	span := h.period // at least, so that a short burst doesn't look like a loop
	if len(h.previous) > 0 {
		span += time.Since(h.began)
	}

	sums = map[string]tally{}
	for _, period := range []map[string]*tally{h.current, h.previous} {
		for key, t := range period {
			sum := sums[key]
			sum.samples += t.samples
			for _, name := range t.senders {
				sum.addSender(name)
			}
			for code, n := range t.failed {
				sum.addFailed(code, n)
			}
			sums[key] = sum
		}
	}
	return sums, int64(span.Seconds())
}
