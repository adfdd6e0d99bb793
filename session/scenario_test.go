package session

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/scenariofile"
)

// TestScenarios runs testdata/*.txt against a Tracker with ticks of 100 ms. Sessions have numbers. Commands:
//
//	open 1 10s            session 1 was opened, attached or changed (epoch=2 after the first)
//	end 1                 session 1 has ended
//	reset 1 10s, 2 20s    a new leader takes over, with these sessions
//	heard 1 ago=3         a keep-alive; shows whether it may be confirmed
//	tick 5                five ticks; with silent, it also shows the sessions that have become silent
//	resume 1 5s           a new leader finds a recorded deadline
//	due by=7 max=2        shows the sessions to expire, after a ReadIndex round that began at that tick
//	propose / unpropose   1 epoch=1
//	show                  shows all sessions, with the ticks that they have left
func TestScenarios(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		s := &scenario{Tracker: NewTracker(100 * time.Millisecond), known: make(map[op.SessionID]op.Expiry)}
		scenariofile.Run(t, path, s.run)
	})
}

type scenario struct {
	*Tracker
	known map[op.SessionID]op.Expiry // as of the last command that changed them
}

func (s *scenario) run(t *testing.T, d *datadriven.TestData) string {
	var out strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&out, format+"\n", args...) }
	switch d.Cmd {
	case "open":
		x := s.parse(t, d)
		s.known[x.Session] = x
		s.Changed(x.Session, x.Epoch, x.Timeout)
		line("%s", s.left(x.Session))
	case "end":
		id := s.parse(t, d).Session
		delete(s.known, id)
		s.Ended(id)
	case "reset":
		s.Reset(func(yield func(op.Expiry) bool) {
			for _, id := range s.ids() {
				if !yield(s.known[id]) {
					return
				}
			}
		})
		line("%d sessions", s.Len())
	case "heard":
		id := s.parse(t, d).Session
		var ago int
		d.MaybeScanArgs(t, "ago", &ago)
		if !s.Heard(id, uint32(ago)) {
			line("must not be confirmed")
		}
		line("%s", s.left(id))
	case "tick":
		n := 1
		if len(d.CmdArgs) > 0 {
			fmt.Sscan(d.CmdArgs[0].Key, &n)
		}
		for range n {
			s.Tick()
			if !d.HasArg("silent") {
				continue
			}
			for _, x := range s.Silent() {
				line("session %d epoch %d is silent at %d, %v left", x.Session, x.Epoch, s.Now(), x.Left)
			}
		}
		line("now %d, overdue %d", s.Now(), s.Overdue())
	case "resume":
		x := s.parse(t, d)
		s.Resume(x.Session, x.Timeout)
		line("%s", s.left(x.Session))
	case "due":
		by, most := int(s.Now()), 100
		d.MaybeScanArgs(t, "by", &by)
		d.MaybeScanArgs(t, "max", &most)
		for _, x := range s.Due(int64(by), most) {
			line("session %d epoch %d timeout %v", x.Session, x.Epoch, x.Timeout)
		}
	case "propose":
		s.Proposed([]op.Expiry{s.parse(t, d)})
	case "unpropose":
		s.Unproposed([]op.Expiry{s.parse(t, d)})
	case "show":
		for _, id := range s.ids() {
			line("%s", s.left(id))
		}
	default:
		d.Fatalf(t, "unknown command %s", d.Cmd)
	}
	if out.Len() == 0 {
		return "ok\n"
	}
	return out.String()
}

// parse returns the session that the command names, with the changes that the command contains.
func (s *scenario) parse(t *testing.T, d *datadriven.TestData) op.Expiry {
	var id uint64
	if _, err := fmt.Sscan(d.CmdArgs[0].Key, &id); err != nil {
		d.Fatalf(t, "no session number: %v", err)
	}
	x, known := s.known[op.SessionID(id)]
	if !known {
		x = op.Expiry{Session: op.SessionID(id), Epoch: 1}
	}
	d.MaybeScanArgs(t, "epoch", &x.Epoch)
	if len(d.CmdArgs) > 1 {
		if timeout, err := time.ParseDuration(d.CmdArgs[1].Key); err == nil {
			x.Timeout = timeout
		}
	}
	return x
}

func (s *scenario) ids() []op.SessionID {
	var ids []op.SessionID
	for id := range s.known {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	return ids
}

func (s *scenario) left(id op.SessionID) string {
	ticks, ok := s.Left(id)
	if !ok {
		return fmt.Sprintf("session %d: unknown", id)
	}
	return fmt.Sprintf("session %d: %d ticks left", id, ticks)
}
