package core

import (
	"fmt"
	"time"

	"github.com/coord-kv/coord/internal/health/condition"
)

// slowTime is the number of milliseconds from which a sync or a pause counts for a condition.
const slowTime = 100

// slowness reports why this member is slow: because of its disk, or because its process doesn't run. Package peer reports the links.
type slowness struct {
	c             *Core
	disk, process symptom
}

// symptom is a measurement with a condition.
type symptom struct {
	window
	raised bool
}

func (s *slowness) init(c *Core) {
	s.c = c
	s.disk.window = newWindow(c.cfg.ElectionTicks)
	s.process.window = newWindow(c.cfg.ElectionTicks)
}

// tick is also called while the core is paused.
func (s *slowness) tick(skipped int) {
	c := s.c
	if c.writes.running.refused {
		s.disk.add(c.latency.syncs.typical(), skipped)
	} else {
		s.disk.add(c.latency.sync(), skipped)
	}
	if took := s.disk.judge(c, condition.SlowDisk); took != 0 {
		cause := "a sync of the log takes " + rough(took)
		if age := c.writes.age(); age >= 1000 {
			cause = fmt.Sprintf("a write to the log has been waiting for %d s", age/1000)
		}
		c.cfg.Raise(condition.SlowDisk, "", cause)
	}
	s.process.add(c.pauses.current(), skipped)
	if took := s.process.judge(c, condition.Starved); took != 0 {
		c.cfg.Raise(condition.Starved, "", "it pauses again and again, for about "+rough(took))
	}
}

// describe returns attributes for the log: how long requests wait, and how much of that the disk and the pauses explain.
func (s *slowness) describe() []any {
	return []any{
		"commit", rough(s.c.latency.lastingWait()), "sync", rough(s.disk.reached(lastingPart)), "pause", rough(s.process.reached(lastingPart)),
	}
}

// judge returns the time for the cause of the condition while that holds, otherwise 0. It clears the condition when it ends.
func (s *symptom) judge(c *Core, k *condition.Kind) uint64 {
	took, was := s.reached(recentPart), s.raised
	s.raised = s.reached(conditionPart) >= slowTime || (was && took >= slowTime)
	if s.raised {
		return took
	}
	if was {
		c.cfg.Clear(k, "")
	}
	return 0
}

// rough formats milliseconds without the digits that change all the time.
func rough(ms uint64) string {
	d := time.Duration(ms) * time.Millisecond
	if d >= 100*time.Millisecond {
		d = d.Round(50 * time.Millisecond)
	}
	return d.String()
}
