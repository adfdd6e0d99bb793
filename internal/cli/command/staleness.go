package command

import (
	"sync"
	"time"

	"github.com/coord-kv/coord/coord"
)

// Staleness prints a note when a command that follows something may be out of date, and another one when it is up to
// date again. It is safe for concurrent use.
type Staleness struct {
	g *Globals

	mu    sync.Mutex
	timer *time.Timer // set from suspect until Current or Stop
	why   string
	told  bool
}

// Staleness returns a Staleness that has printed nothing. Call Stop at the end.
func (g *Globals) Staleness() *Staleness { return &Staleness{g: g} }

// PollWait is how long a long poll of a command waits for a change.
const PollWait = 5 * time.Second

// Polling is called before each long poll. last is the error of the previous one, or nil. The time until the note is
// enough for a poll that begins again at another member.
func (s *Staleness) Polling(last error) {
	why := "no response"
	if last != nil {
		why = Reason(last)
	}
	s.suspect(2*PollWait+failoverTime, why)
}

// failoverTime is how long a change of members may take without a note.
const failoverTime = 2 * time.Second

// suspect prints the first note after d, unless Current or Stop is called before. Further calls only replace the reason.
func (s *Staleness) suspect(d time.Duration, why string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.why = why
	if s.timer != nil {
		return
	}
	var t *time.Timer
	t = time.AfterFunc(d, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.timer == t {
			s.told = true
			s.g.Note("no member serves this command, so it may be out of date; still trying (%s)", s.g.refusalOr(s.why))
		}
	})
	s.timer = t
}

// Current reports that a member has answered.
func (s *Staleness) Current() {
	if s.Stop() {
		s.g.Note("a member serves this command again")
	}
}

// Stop prevents a note that isn't printed yet, and reports whether one was printed since the last call.
func (s *Staleness) Stop() (told bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.timer != nil {
		s.timer.Stop()
	}
	told = s.told
	s.told = false
	s.timer = nil
	return told
}

// Follow prints the notes for the states of a client or session, until that ends.
func (s *Staleness) Follow(states <-chan coord.State) {
	defer s.Stop()
	for state := range states {
		switch state.Phase {
		case coord.Suspended:
			s.suspect(failoverTime, Reason(state.Err))
		case coord.Connected:
			s.Current()
		}
	}
}
