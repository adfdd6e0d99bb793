package main

import "time"

const catchUpID = "catch-up"

// catchUp measures a new member of a cluster that was busy a moment ago.
func (b *bench) catchUp(t shape) error {
	return b.compareLarge(t, func(l *large, _ *float64) []func() error {
		return []func() error{l.startVoter, l.openPeerPort, l.tree.fill, l.fillHistory, l.measureCatchUp}
	})
}

// openPeerPort restarts coord's voter, which runs alone until its list names a second member.
func (l *large) openPeerPort() error {
	if l.name() == "zookeeper" {
		return nil
	}
	l.kill(0)
	return l.startVoter()
}

// fillHistory writes until coord's event history is full, because a snapshot has all of it. Sets of large values would take minutes
// for that, so there is a limit. ZooKeeper has no such history, and gets one window.
func (l *large) fillHistory() error {
	const full, mostWindows = 250 << 20, 10 // event-history-size is 256 MiB
	voter := &service{addr: loopback(l.ports[0].second)}
	for windows := 1; ; windows++ {
		r := l.drive(l.sets, 5*l.b.took)
		if r.errors > 0 || l.name() == "zookeeper" {
			return r.err()
		}
		bytes, err := voter.metric("coord_watch_history_bytes")
		if err != nil {
			return err
		}
		if bytes >= full || windows == mostWindows {
			l.add("event history before the catch-up", "MiB", bytes/(1<<20))
			return nil
		}
	}
}

func (l *large) measureCatchUp() error {
	start, cpu := time.Now(), l.cpu()
	err := l.sized.start(l, 1)
	if err == nil {
		err = l.admit(l)
	}
	if err == nil {
		err = l.await(1)
	}
	if err == nil {
		l.add(caughtUp, "s", time.Since(start).Seconds())
		l.add("CPU time of that catch-up", "s", (l.cpu() - cpu).Seconds())
	}
	return err
}
