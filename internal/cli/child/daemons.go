//go:build unix

package child

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
)

// This file tells the program's work from its daemons.
//
// su runs its job in a Unix session of its own, so a session doesn't make a daemon. What does is
// that nobody waits for it: its parent has ended. But an interrupt ends parents too, and afterwards
// the two look alike. So the supervisor surveys the processes while the program runs, and at each
// interrupt it marks all that hadn't detached before.
//
// The answer matters for processes in other sessions, of which only work is stopped, and for those
// of other users, of which only work keeps the grant. Whatever is in doubt counts as work.

const (
	// surveyInterval is the minimum time between two surveys. It is also how long before an
	// interrupt a daemon must have detached, because pkill and systemd signal a parent before coord.
	surveyInterval = 200 * time.Millisecond

	// pausePerFile spaces the surveys of a large program, so that they take about 1% of a core.
	pausePerFile = 2 * time.Millisecond

	// forgetAfter is the number of surveys for which a record outlasts its processes. A survey can
	// miss a process that is just getting a new parent.
	forgetAfter = 5
)

// record is what the surveys have shown of one process in the supervisor's session, or of another
// session as a whole.
type record struct {
	seen     int           // number of the last survey that has found it
	detached time.Duration // since when nobody waits for it, by clock, or 0
	limit    time.Duration // when a timeout(1) above it expires, by clock, or 0
	underSu  bool          // su has been the parent of the session's leader

	interrupted bool // it hadn't detached before an interrupt
	abandoned   bool // su has been stopped, and has left this part of its job behind
	terminated  bool // it has got SIGTERM
}

// surveys is the supervisor's memory of the program's processes.
type surveys struct {
	records    map[int]*record // by process id or session id
	count      int
	nextSurvey time.Duration
	lastMark   time.Duration // time of the last call of markWork, or 0
}

// recordOf returns the record of p. A process that starts a session keeps its record, because the
// session gets its id.
func (s *supervisor) recordOf(p process) *record {
	id := p.session
	if id == s.session {
		id = p.pid
	}
	if s.records[id] == nil {
		missed := p.started+clockTick < s.lastMark
		s.records[id] = &record{seen: s.count, interrupted: missed}
	}
	return s.records[id]
}

// isWork reports whether p, in the last survey, was work and not a daemon.
func (s *supervisor) isWork(p process) bool {
	r := s.recordOf(p)
	return r.detached == 0 || r.interrupted
}

// surveyNow surveys the processes, and returns them.
func (s *supervisor) surveyNow() family {
	f, files := s.walk()
	s.survey(f)
	s.nextSurvey = clock() + max(surveyInterval, time.Duration(files)*pausePerFile)
	return f
}

// survey brings the records up to date.
func (s *supervisor) survey(f family) {
	s.count++
	awaited, now := s.awaited(f), clock()

	for _, p := range f {
		r := s.recordOf(p)
		r.seen = s.count
		s.followSu(p, f[p.parent])

		switch {
		case awaited[r]:
			r.detached, r.limit = 0, earlier(r.limit, timeLimit(f.line(p)))
		case r.detached == 0:
			// The supervisor doesn't see the signal of a timeout(1) in a script, and the script may
			// clean up for long before it passes the exit code on.
			r.detached = now
			r.interrupted = r.interrupted || (r.limit != 0 && r.limit <= now)
		}
	}

	maps.DeleteFunc(s.records, func(_ int, r *record) bool { return s.count-r.seen > forgetAfter })
}

// awaited returns the records of the processes that somebody waits for.
func (s *supervisor) awaited(f family) map[*record]bool {
	awaited := map[*record]bool{}
	isAwaited := func(p process) bool {
		parent, hasParent := f[p.parent]
		switch {
		case !p.runs: // su reaps its shell only two seconds after it has signalled it
			return isSu(parent)
		case p.pid == s.pid, p.session == s.session && p.mayStop(): // it ends with the program
			return true
		case !hasParent, parent.isSupervisor: // an orphan
			return false
		}
		above := s.recordOf(parent)
		return awaited[above] || above.interrupted
	}

	// Each round gets at least one generation further.
	for before := -1; len(awaited) > before; {
		before = len(awaited)
		for _, p := range f {
			if r := s.recordOf(p); !awaited[r] && isAwaited(p) {
				awaited[r] = true
			}
		}
	}
	return awaited
}

func isSu(p process) bool { return p.name == "su" || p.name == "runuser" }

// followSu notices that su was stopped, whoever has done that. su then kills only the leader of its
// job's session. After SIGKILL, it leaves even that.
func (s *supervisor) followSu(p, parent process) {
	if p.pid != p.session {
		return
	}

	r := s.recordOf(p)
	outlivesSu := p.runs && r.underSu && !isSu(parent)
	r.underSu = r.underSu || isSu(parent)
	if outlivesSu || (r.underSu && !p.runs && wasStopped(p.status)) {
		r.abandoned, r.interrupted = true, true
	}
}

// markWork marks the processes that hadn't detached at the given time, and returns the family.
func (s *supervisor) markWork(at time.Duration) family {
	began := clock()
	f := s.surveyNow()
	s.lastMark = began

	for _, r := range s.records {
		r.interrupted = r.interrupted || r.detached == 0 || r.detached > at
	}
	return f
}

// hasAbandoned reports whether a job of su runs on without it.
func (s *supervisor) hasAbandoned(f family) bool {
	return len(f.running(func(p process) bool { return s.recordOf(p).abandoned })) > 0
}

// timeLimit returns when the first timeout(1) among the processes expires, or 0.
func timeLimit(line []process) (first time.Duration) {
	for _, p := range line {
		if p.name != "timeout" {
			continue
		}
		if d := timeoutDuration(arguments(p.pid)); d > 0 {
			first = earlier(first, p.started+d)
		}
	}
	return first
}

// timeoutDuration returns the duration in a command line of timeout(1), or 0.
func timeoutDuration(args []string) time.Duration {
	units := map[string]time.Duration{"": time.Second, "s": time.Second, "m": time.Minute, "h": time.Hour, "d": 24 * time.Hour}

	for i := 1; i < len(args); i++ {
		switch arg := args[i]; {
		case slices.Contains([]string{"-k", "--kill-after", "-s", "--signal"}, arg):
			i++
		case !strings.HasPrefix(arg, "-"):
			digits := strings.TrimRight(arg, "smhd")
			n, _ := strconv.ParseFloat(digits, 64)
			return time.Duration(n * float64(units[arg[len(digits):]]))
		}
	}
	return 0
}

// earlier returns the earlier of two times, of which 0 is never.
func earlier(a, b time.Duration) time.Duration {
	if a == 0 || b == 0 {
		return a + b
	}
	return min(a, b)
}
