package core

import "testing"

func TestPlan(t *testing.T) {
	shortest := interval{bytes: 16_000, changes: 160}
	for name, c := range map[string]struct {
		schedule
		want plan
	}{
		"just below both limits":       {schedule{since: interval{15_999, 159}}, plan{}},
		"enough bytes":                 {schedule{since: interval{16_000, 1}}, plan{due: true, within: 16_000}},
		"far more bytes than expected": {schedule{since: interval{90_000, 1}}, plan{due: true, within: 16_000}},
		"enough changes":               {schedule{since: interval{12_000, 160}}, plan{due: true, within: 12_000}},
		"a deleted subtree":            {schedule{since: interval{100, 160}}, plan{due: true, within: 160 * EntryCost}},
		"a large checkpoint waits":     {schedule{since: interval{29_999, 1}, size: 40_000}, plan{}},
		"for three quarters of it":     {schedule{since: interval{30_000, 1}, size: 40_000}, plan{due: true, within: 30_000}},
		"shortened paths count":        {schedule{since: interval{29_999, 1}, size: 30_000, paths: 10_000}, plan{}},
		"up to the file's size":        {schedule{since: interval{30_000, 1}, size: 20_000, paths: 90_000}, plan{due: true, within: 30_000}},
		"a large tree waits":           {schedule{since: interval{15_000, 199}, nodes: 1200}, plan{}},
		"for a sixth of its nodes":     {schedule{since: interval{15_000, 200}, nodes: 1200}, plan{due: true, within: 15_000}},
		"the second voter is earlier":  {schedule{since: interval{15_000, 1}, place: 1}, plan{due: true, within: 15_000}},
		"also by its changes":          {schedule{since: interval{12_000, 150}, place: 1}, plan{due: true, within: 12_000}},
		"the sixth is like the first":  {schedule{since: interval{15_999, 159}, place: 5}, plan{}},
		"a small deletion":             {schedule{reclaimable: reclaimable{peak: 2000}}, plan{}},
		"a large deletion":             {schedule{reclaimable: reclaimable{peak: 2001}}, plan{due: true, awaited: true}},
		"a third of a large state":     {schedule{reclaimable: reclaimable{peak: 90_000}, live: 60_000}, plan{}},
		"more than that":               {schedule{reclaimable: reclaimable{peak: 90_001}, live: 60_000}, plan{due: true, awaited: true}},
		"much less on a full disk":     {schedule{reclaimable: reclaimable{peak: 61_000}, live: 60_000, lowDisk: true}, plan{due: true, awaited: true}},
		"a log that is mostly live":    {schedule{reclaimable: reclaimable{logged: 2000}, live: 1000, lowDisk: true}, plan{}},
		"overwritten values":           {schedule{reclaimable: reclaimable{logged: 2001}, live: 1000, lowDisk: true}, plan{due: true, awaited: true}},
		"only on a full disk":          {schedule{reclaimable: reclaimable{logged: 9000}, live: 1000}, plan{}},
		"a short replay":               {schedule{since: interval{1000, 9}, replayed: true}, plan{}},
		"a long replay":                {schedule{since: interval{1000, 10}, replayed: true}, plan{due: true, awaited: true, within: 1000}},
		"shorter than the load":        {schedule{since: interval{1000, 19}, nodes: 120, replayed: true}, plan{}},
		"a request":                    {schedule{since: interval{100, 1}, requested: true}, plan{due: true, awaited: true, within: 100}},
	} {
		c.shortest = shortest
		if got := c.plan(); got != c.want {
			t.Errorf("%s: %+v has the plan %+v, want %+v", name, c.schedule, got, c.want)
		}
	}
}

func TestOnTick(t *testing.T) {
	for name, c := range map[string]struct {
		deleted int64
		facts   tickFacts
		want    tickPlan
	}{
		"an idle member":            {0, tickFacts{fits: true}, tickPlan{}},
		"a full disk alone":         {0, tickFacts{}, tickPlan{}},
		"a large deletion":          {2001, tickFacts{fits: true}, tickPlan{demand: true}},
		"a failure despite room":    {0, tickFacts{retry: retryWhenDue, fits: true}, tickPlan{retry: retryWhenDue}},
		"a failure without room":    {0, tickFacts{retry: retryWhenDue}, tickPlan{retry: retryWithRoom}},
		"still no room":             {0, tickFacts{retry: retryWithRoom}, tickPlan{retry: retryWithRoom}},
		"room again":                {0, tickFacts{retry: retryWithRoom, fits: true}, tickPlan{retry: retryWithRoom, demand: true}},
		"a new member":              {0, tickFacts{needed: true}, tickPlan{request: true}},
		"during a pause":            {0, tickFacts{needed: true, paused: true}, tickPlan{}},
		"during another checkpoint": {0, tickFacts{needed: true, busy: true}, tickPlan{hurry: true}},
		"one that nobody awaits":    {0, tickFacts{busy: true}, tickPlan{}},
	} {
		s := schedule{shortest: interval{bytes: 16_000}, reclaimable: reclaimable{peak: c.deleted}}
		if got := s.onTick(c.facts); got != c.want {
			t.Errorf("%s: %+v has the plan %+v, want %+v", name, c.facts, got, c.want)
		}
	}
}
