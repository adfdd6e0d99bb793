package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

const (
	hugeID     = "ten times the nodes"
	childrenID = "one directory"
	valuesID   = "values of 4 KiB"
)

// The rows of a large tree that other tables use.
const (
	leastMemory = "peak memory of a restart and light load"
	busyMemory  = "peak memory under sets"
	restarted   = "restart after kill -9"
	caughtUp    = "a new member catches up"
	commonHalf  = "p99 at half of ZooKeeper's rate"
)

// lightLoad is the number of sets a second that a server must carry with its least memory.
const lightLoad = 2000

// hugeTree includes the catch-up, because it would take long to create this tree twice.
func (b *bench) hugeTree() error {
	n := 10 * b.nodes
	t := shape{number(float64(n)) + " nodes like ClickHouse's: ", n, keys, leafBytes}
	return b.compareLarge(t, func(l *large, common *float64) []func() error { return append(l.steps(common), l.measureCatchUp) })
}

func (b *bench) hugeDirectory() shape {
	return shape{number(float64(b.nodes)) + " children: ", b.nodes, b.nodes, leafBytes}
}

// largeValues has values like the configurations of Solr or the states of Kafka's topics.
func (b *bench) largeValues() shape {
	n := max(b.nodes/10, keys)
	return shape{number(float64(n)) + " values of 4 KiB: ", n, keys, 4 << 10}
}

// large is one system with a large tree: a voter, and a second member without a vote that starts last.
type large struct {
	*server
	b     *bench
	tree  *treeClient
	sets  workload
	dirs  [2]string
	ports []ports
	sized
}

// sized is what the systems do differently with a large tree.
type sized interface {
	// start starts member i, or starts it again.
	start(l *large, i int) error
	// restartSmall restarts the voter with as little memory as it needs, and then calls works.
	restartSmall(l *large, works func() error) error
	// backup writes a backup into a directory.
	backup(l *large, dir string) error
	// admit lets the second member join.
	admit(l *large) error
}

// plan returns the steps of a measurement. common is the rate of sets that both systems get.
type plan func(l *large, common *float64) []func() error

// steps is the plan of everything but the catch-up.
func (l *large) steps(common *float64) []func() error {
	return []func() error{
		l.startVoter,
		l.measureFill,
		l.measureMemory,
		l.measureRestart,
		func() error { return l.measureSets(common) },
		l.measureListing,
		func() error { return l.measureBackup(filepath.Join(filepath.Dir(l.dirs[0]), "backup")) },
	}
}

// compareLarge measures one system after the other, because the machine may not have the memory for both. ZooKeeper comes first:
// coord needs its rate.
func (b *bench) compareLarge(t shape, steps plan) (err error) {
	common := 0.0
	for _, name := range peersFirst(b.among("zookeeper")) {
		if failed := b.measureLarge(name, t, steps, &common); failed != nil {
			err = errors.Join(err, fmt.Errorf("%s%s: %w", t.title, name, failed))
		}
	}
	return err
}

func (b *bench) measureLarge(name string, t shape, steps plan, common *float64) error {
	dir, err := os.MkdirTemp(b.dir, name)
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	l := &large{server: &server{}, b: b, sets: workload{op: opSet, conns: 64, window: 16, nodes: t.leaves}}
	l.dirs = [2]string{filepath.Join(dir, "voter"), filepath.Join(dir, "new")}
	l.ports, err = freePorts(2)
	if err != nil {
		return err
	}
	l.sized = &sizedCoord{}
	if name == "zookeeper" {
		l.sized = &sizedZooKeeper{heap: max(3<<30, 900*t.leaves)}
	}
	l.tree = &treeClient{zookeeper{loopback(l.ports[0].client)}, t, name}
	l.system = l.tree
	defer l.stop()
	for _, step := range steps(l, common) {
		if err := step(); err != nil {
			return errors.Join(err, l.lastWords())
		}
	}
	return l.checkLogs(false)
}

func (l *large) add(what, unit string, value float64) {
	l.b.report.add(l.tree.title+what, unit, l.name(), value)
	fmt.Fprintf(os.Stderr, "%s: %s%s: %s %s\n", l.name(), l.tree.title, what, number(value), unit)
}

// await returns when member i has answered a read of the last leaf, or has ended.
func (l *large) await(i int) error {
	member := *l.tree
	member.addr = loopback(l.ports[i].client)
	return l.awaitAnswer(i, func() error {
		c, err := member.dial(0)
		if err != nil {
			return err
		}
		defer c.close()
		return once(c, opGet, l.tree.leaves-1)
	})
}

// restartVoter kills the voter, and returns when it serves again.
func (l *large) restartVoter() error {
	l.kill(0)
	if err := l.sized.start(l, 0); err != nil {
		return err
	}
	return l.await(0)
}

func (l *large) startVoter() error {
	if err := l.sized.start(l, 0); err != nil {
		return err
	}
	return l.awaitAnswer(0, func() error { return l.tree.prepare(0) })
}

func (l *large) measureFill() error {
	start := time.Now()
	if err := l.tree.fill(); err != nil {
		return err
	}
	l.add("creates in transactions", perSecond, float64(l.tree.leaves)/time.Since(start).Seconds())
	return nil
}

func (l *large) measureMemory() error {
	err := l.restartSmall(l, func() error {
		r, _ := openLoop(l.tree, l.sets, lightLoad, 15*l.b.took, func() bool { return false })
		return r.err()
	})
	if err == nil {
		l.add(leastMemory, "MiB", float64(peakResident(l.cmds[0])>>20))
	}
	return err
}

func (l *large) measureRestart() error {
	l.kill(0) // the end of a large process takes a while, and doesn't count
	start := time.Now()
	err := l.restartVoter()
	if err == nil {
		l.add(restarted, "s", time.Since(start).Seconds())
	}
	return err
}

// measureSets measures the highest rate, and the p99 at half of it and at the common rate, which ZooKeeper sets.
func (l *large) measureSets(common *float64) error {
	if err := l.b.warm(l.server, l.sets); err != nil {
		return err
	}
	long := 25 * l.b.took // for several garbage collections
	peak := l.drive(l.sets, long)
	if peak.errors > 0 {
		return peak.err()
	}
	l.add("sets", perSecond, peak.rate())
	r, _ := openLoop(l.tree, l.sets, peak.rate()/2, long, func() bool { return false })
	if r.errors > 0 {
		return r.err()
	}
	l.add(ownHalf, "ms", millis(r.quantile(.99)))
	if l.name() == "zookeeper" {
		*common = peak.rate() / 2
	} else if *common != 0 {
		r, _ = openLoop(l.tree, l.sets, *common, long, func() bool { return false })
	}
	if *common != 0 && r.errors == 0 {
		l.add(commonHalf, "ms", millis(r.quantile(.99)))
	}
	l.add(busyMemory, "MiB", float64(peakResident(l.cmds[0])>>20))
	return r.err()
}

func (l *large) measureListing() error {
	if l.tree.perDir < l.tree.leaves {
		return nil
	}
	var r result
	for range l.b.repeats {
		took, err := l.tree.list()
		if err != nil {
			return err
		}
		r.waits = append(r.waits, took)
	}
	l.add("list all names", "ms", millis(r.quantile(.5)))
	return nil
}

// measureBackup takes the median of three backups. They all stay until the end, because deleting a large file keeps the disk busy.
func (l *large) measureBackup(root string) error {
	defer os.RemoveAll(root)
	var r result
	for i := range 3 {
		dir := filepath.Join(root, fmt.Sprint(i))
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return err
		}
		start := time.Now()
		if err := l.backup(l, dir); err != nil {
			return err
		}
		r.waits = append(r.waits, time.Since(start))
	}
	l.add("backup", "s", r.quantile(.5).Seconds())
	if l.name() == "zookeeper" { // its backup is such a copy
		return nil
	}
	return l.measureCopy(filepath.Join(root, "2"), root)
}

// measureCopy measures the limit of a backup: the time that it takes only to write its bytes.
func (l *large) measureCopy(from, to string) error {
	files, err := os.ReadDir(from)
	if err != nil {
		return err
	}
	start := time.Now()
	for _, f := range files {
		if err := copyFile(from, to, f.Name()); err != nil {
			return err
		}
	}
	l.add("a synced copy of that backup", "s", time.Since(start).Seconds())
	return nil
}
