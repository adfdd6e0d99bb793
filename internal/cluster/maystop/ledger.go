package maystop

import "time"

const (
	// Hold is how long a yes counts: long enough to install a package. A caller that stops nothing blocks the others for this long.
	Hold = 5 * time.Minute

	// Reach is how long a member waits for reports.
	Reach = 3 * time.Second

	// shutdownAfter is how long all pods must have waited until that counts as a shutdown. In this time, a pod comes back
	// if all were deleted, and not scaled to zero.
	shutdownAfter = 20 * time.Second

	wishLasts = 5 * time.Second // after a call; callers that wait ask again sooner
	noteLasts = Hold + 2*Reach  // a notice may be from the start of the call that got the yes
)

// Ledger has the claim of one member, and its notes on the others. All times are durations since the start of that member. It
// isn't safe for concurrent use.
type Ledger struct {
	// Current is the age up to which a notice counts as current.
	Current time.Duration

	calls        int // that are collecting reports
	grantedUntil time.Duration
	forcedUntil  time.Duration
	stopping     bool
	wishUntil    [Leave + 1]time.Duration

	// All verdicts for hooks between these two times had AllLeave.
	leavingSince, leavingUntil time.Duration

	notes map[uint64]datedNotice
}

type datedNotice struct {
	Notice
	at time.Duration
}

// Call has the options of a caller.
type Call struct{ Force, Hook bool }

func (c Call) wish() Wish {
	if c.Hook {
		return Leave
	}
	return Ask
}

// Begin claims the turn for a call. End must follow.
func (l *Ledger) Begin(c Call, now time.Duration) {
	l.calls++
	l.wish(c, now+Reach+wishLasts)
}

func (l *Ledger) wish(c Call, until time.Duration) {
	l.wishUntil[c.wish()] = max(l.wishUntil[c.wish()], until)
}

// End completes the facts with what the ledger has, decides, and keeps the claim after a yes.
func (l *Ledger) End(c Call, f Facts, now time.Duration) Verdict {
	leaving := now < l.leavingUntil
	f.Force, f.Hook = c.Force, c.Hook
	f.Released = now < l.forcedUntil
	f.Shutdown = leaving && now-l.leavingSince >= shutdownAfter
	v := Decide(&f)

	l.calls--
	if v.Yes() {
		l.grantedUntil = now + Hold
		l.wish(c, now+Hold)
	}
	if c.Force {
		l.forcedUntil = now + Hold
	}
	if c.Hook && !leaving {
		l.leavingSince = now
	}
	if v.AllLeave {
		l.leavingUntil = now + Reach + wishLasts
	} else if c.Hook {
		l.leavingUntil = 0
	}
	return v
}

// Stop records that the member has begun to stop.
func (l *Ledger) Stop() { l.stopping = true }

// Notice returns the member's own notice.
func (l *Ledger) Notice(learner bool, now time.Duration) Notice {
	n := Notice{Learner: learner}
	switch {
	case l.stopping:
		n.Permit = Stopping
	case now < l.grantedUntil:
		n.Permit = Granted
	case l.calls > 0:
		n.Permit = Asking
	}
	switch {
	case l.stopping, now < l.wishUntil[Leave]:
		n.Wish = Leave
	case now < l.wishUntil[Ask]:
		n.Wish = Ask
	}
	return n
}

// Record keeps the notice of another member.
func (l *Ledger) Record(from uint64, n Notice, now time.Duration) {
	if l.notes == nil {
		l.notes = map[uint64]datedNotice{}
	}
	l.notes[from] = datedNotice{n, now}
}

// Forget drops the note on a member, because the process that sent it has ended.
func (l *Ledger) Forget(id uint64) { delete(l.notes, id) }

// Note returns what still counts of another member's last notice.
func (l *Ledger) Note(id uint64, now time.Duration) Note {
	last, ok := l.notes[id]
	if !ok || now-last.at > noteLasts {
		return Note{}
	}
	n := Note{Notice: last.Notice, Current: now-last.at <= l.Current}
	if n.Permit == Stopping && !n.Current { // it has used its turn, and is merely down
		n.Permit = Unclaimed
	}
	return n
}
