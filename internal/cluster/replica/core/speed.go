package core

// speed decides whether this leader should hand over because requests would be much faster with another one.
//
// Some costs come with the office: the leader's process has the most work, and its link carries each entry several times. A follower's
// cost can't show them, so only a handover tells whether the leader or the load is the cause. If the successor is slow too, it stays.
type speed struct {
	c     *Core
	since uint64 // Clock.Mono from which another member has been much faster without a break

	took     uint64 // Clock.Mono when this member became the leader
	before   uint64 // its cost at that time
	stayTill uint64 // Clock.Mono before which its slowness counts as that of any leader
	logged   bool
}

// Times in milliseconds.
const (
	trialTime = 10_000  // a successor that becomes slow within this time hasn't helped
	stayTime  = 60_000  // it stays until it hasn't been slow for this time, so that a load in waves doesn't move the leader with each
	maxStay   = 600_000 // since it took over, because the load may have ended, and it may have a fault of its own by now
)

// leaderChanged begins the trial if a majority would be slow together with this member. Every quorum then has a slow member. With
// three voters that is so after one handover. With five it takes two, because the first successor may have had a fault too.
func (s *speed) leaderChanged() {
	c := s.c
	*s = speed{c: c, since: c.now.Mono, took: c.now.Mono, before: c.latency.lastingWait()}
	slow := 0
	for _, id := range c.conf.GetVoters() {
		// A slow disk doesn't come with the office.
		x := &c.contacts.of(id).link
		if id != c.cfg.Self && c.contacts.up(id) && muchSlower(x.cost, max(s.before, x.sync)) {
			slow++
		}
	}
	if 2*(slow+1) > len(c.conf.GetVoters()) {
		s.stayTill = c.now.Mono + trialTime
	}
}

// observe is called in each tick of a leader. It returns the member to hand over to now, or 0.
func (s *speed) observe() uint64 {
	c := s.c
	now, own := c.now.Mono, c.latency.lastingWait()
	if now < s.stayTill && muchSlower(own, s.before) {
		s.stayTill = min(now+stayTime, s.took+maxStay)
	}
	faster := c.handover.best(func(id uint64) bool {
		cost, known := c.latency.cost(id)
		return known && muchSlower(own, cost)
	})
	if faster == 0 {
		s.since = now
		return 0
	}
	theirs, _ := c.latency.cost(faster)
	switch {
	case now-s.since < millis(c.electionTimeout()): // a member that has just started hasn't measured anything yet
		return 0
	case !muchSlower(c.latency.wait, theirs): // the fault may be over
		return 0
	case now >= s.stayTill, muchSlower(c.latency.sync(), theirs), c.commits.stuck():
		return faster
	}
	if !s.logged {
		s.logged = true
		c.cfg.Log(Warn, "keeping leadership although commits are slow, because they were slow with the previous leader too", "commit", rough(own))
	}
	return 0
}
