//go:build unix

package child

import (
	"maps"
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
// of other users, of which only work keeps the grant. Whatever is in doubt is stopped, but keeps no
// grant, because a daemon would keep it for ever.

const (
	// surveyInterval is the minimum time between two surveys. It is also how long before an
	// interrupt a daemon must have detached, because pkill and systemd signal a parent before
	// coord.
	surveyInterval = 200 * time.Millisecond

	// pausePerFile spaces the surveys of a large program, so that they take about 1% of a core.
	pausePerFile = 2 * time.Millisecond
	longestPause = time.Second

	// forgetAfter is the number of surveys for which a record outlasts its processes. A survey can
	// miss a process that is just getting a new parent.
	forgetAfter = 5
)

// mark says whether a process was work at an interrupt.
type mark int

const (
	unmarked mark = iota
	maybeWork
	work
)

// record is what the surveys have shown of one process, or of another session as a whole. A process
// of another user has its own, because sudo may run a job and its daemon in one session.
type record struct {
	seen     int           // number of the last survey that has found it
	found    time.Duration // time of the first one, by clock
	detached time.Duration // since when nobody waits for it, or 0
	limit    time.Duration // when a timeout(1) above it expires, or 0

	programsChild int  // the process of which the program has been the parent, or 0
	underSu       bool // su has been the parent of the session's leader
	abandoned     bool // see followStep
	timedOut      bool // its limit has expired while somebody waited for it

	mark       mark
	terminated bool // it has got SIGTERM
}

// wasLongAwaited suggests that a detached process is a job, because most daemons detach sooner.
func (r *record) wasLongAwaited() bool { return r.detached-r.found >= time.Second }

// surveys is the supervisor's memory of the program's processes.
type surveys struct {
	records     map[int]*record // by process id or session id
	count       int
	nextSurvey  time.Duration
	lastMark    time.Duration // time of the last call of markWork, or 0
	lastTimeout time.Duration // when a timeout(1) in the program has last expired, or 0
}

// recordOf returns the record of p. A process that starts a session keeps its record, because the
// session gets its id.
func (s *supervisor) recordOf(p process) *record {
	id := p.session
	if id == s.session || p.otherUser {
		id = p.pid
	}
	if s.records[id] == nil {
		s.records[id] = &record{seen: s.count, found: clock()}
		s.markMissed(p)
	}
	return s.records[id]
}

// markMissed marks a process that began before an interrupt, but is found only now.
func (s *supervisor) markMissed(p process) {
	r := s.recordOf(p)
	r.timedOut = p.started != 0 && p.started < s.lastTimeout
	if r.timedOut || p.started+clockTick < s.lastMark {
		r.mark = work
	}
}

// isWork reports whether p, in the last survey, was work and not a daemon.
func (s *supervisor) isWork(p process) bool {
	r := s.recordOf(p)
	return r.detached == 0 || r.mark != unmarked
}

// surveyNow surveys the processes, and returns them.
func (s *supervisor) surveyNow() family {
	f, files := s.walk()
	s.survey(f)
	s.nextSurvey = clock() + min(max(surveyInterval, time.Duration(files)*pausePerFile), longestPause)
	return f
}

// survey brings the records up to date.
func (s *supervisor) survey(f family) {
	now := clock()
	s.markTimedOut(now)
	s.count++
	awaited := s.awaited(f)

	for _, p := range f {
		r := s.recordOf(p)
		if r.seen != s.count { // the timeout(1) above it may have ended
			r.seen, r.limit = s.count, 0
		}
		if p.parent == s.pid {
			r.programsChild = p.pid
		}
		s.followStep(p, f[p.parent])

		switch {
		case awaited[r]:
			r.detached, r.limit = 0, earlier(r.limit, s.timeLimit(f.ancestry(p)))
		case r.detached == 0:
			r.detached = now
			for _, above := range f.ancestry(p) { // a daemon's new child is as old as the daemon
				r.detached = earlier(r.detached, s.recordOf(above).detached)
			}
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
		case p.pid == s.pid:
			return true
		case p.session == s.session && !p.otherUser: // it ends with the program, unlike a job of sudo -b
			return p.name != "sudo" || (hasParent && awaited[s.recordOf(parent)])
		case !hasParent, parent.isSupervisor: // an orphan
			return false
		}
		above := s.recordOf(parent)
		return awaited[above] || above.mark != unmarked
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

// followStep notices that a stopped step of the program has left p behind. Such a process must end
// before the grant does, even if the program goes on to a normal end.
//
// A stopped su kills only the leader of its job's session, and after SIGKILL not even that. sudo
// passes the signal of timeout(1) only to its own child.
func (s *supervisor) followStep(p, parent process) {
	r := s.recordOf(p)
	abandoned := r.timedOut && (r.underSu || p.otherUser)
	if parent.pid != 0 && s.recordOf(parent).abandoned && !p.otherUser {
		abandoned = true
	}

	if p.pid == p.session {
		outlivesSu := p.runs && r.underSu && !isSu(parent)
		r.underSu = r.underSu || isSu(parent)
		abandoned = abandoned || outlivesSu || (r.underSu && !p.runs && wasStopped(p.status))
	}

	if abandoned {
		r.mark = work
		r.abandoned = r.abandoned || !s.ends // "su -c server &" is stopped only after the end
	}
}

// markWork marks the work at an interrupt that came after the given time, and returns the family.
func (s *supervisor) markWork(since time.Duration) family {
	began := clock()
	f := s.surveyNow()
	s.lastMark = began

	for _, r := range s.records {
		justBefore := r.detached > since-surveyInterval
		switch {
		case r.detached == 0, r.detached > since, justBefore && r.wasLongAwaited():
			r.mark = work
		case justBefore:
			r.mark = max(r.mark, maybeWork)
		}
	}
	return f
}

// markAtEnd marks the work that the program has left. f is from a survey after its exit, which also
// notices a timeout.
func (s *supervisor) markAtEnd(f family) {
	recently := s.lastLook - surveyInterval
	explained := s.endFollowsInterrupt()
	if s.status.Signaled() && !explained { // the end is the interrupt
		s.markWork(recently)
		return
	}

	reportsStop := wasStopped(s.status) && !explained
	for _, p := range f {
		r := s.recordOf(p)
		justDetached := r.detached > recently

		switch {
		case p.session == s.session && !p.otherUser: // it may be a daemon just before its setsid
		case r.detached == 0, justDetached && r.programsChild == p.pid:
			r.mark = work
		case justDetached && reportsStop && r.detached > r.found && p.session == s.session:
			// A step of sudo. A server under nohup looks the same if a survey has found it before
			// its parent exited, but a job beside the next holder does more harm than a kept grant.
			r.mark = work
		case explained: // a handler may have started a daemon
		case justDetached, reportsStop && r.wasLongAwaited():
			// The exit code doesn't say which step was stopped, or how long the cleanup has taken.
			r.mark = max(r.mark, maybeWork)
		}
	}
}
