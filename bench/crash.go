package main

import (
	"errors"
	"fmt"
	"time"
)

const (
	crashID        = "restart after heavy writing"
	restartedAfter = "slowest restart after kill -9 under writes"
)

// crashes measures restarts that have a long log to replay.
func (b *bench) crashes() (err error) {
	for _, name := range b.among("zookeeper") {
		if failed := b.crash(name); failed != nil {
			err = errors.Join(err, fmt.Errorf("%s, %s: %w", crashID, name, failed))
		}
	}
	return err
}

// crash kills a server three times, because the length of its log rises and falls.
func (b *bench) crash(name string) error {
	s, err := b.filled(name, b.nodes)
	if err != nil {
		return err
	}
	defer b.stop(s)

	var slowest time.Duration
	for range 3 {
		sets := workload{op: opSet, conns: 64, window: 16, nodes: b.nodes}
		if r := s.drive(sets, 15*b.took); r.errors > 0 {
			return r.err()
		}

		took, err := b.timeRestart(s)
		if err != nil {
			return err
		}
		slowest = max(slowest, took)
	}

	b.addOfTree(b.nodes, s, restartedAfter, "s", slowest.Seconds())
	return nil
}

// timeRestart kills a server with many nodes, and returns the time from start to first read.
func (b *bench) timeRestart(s *server) (time.Duration, error) {
	s.kill(0)
	start, reader := time.Now(), retrying{to: s.system}
	defer reader.close()

	err := errors.Join(s.restart(0), reader.do(opGet, b.nodes-1))
	return time.Since(start), err
}
