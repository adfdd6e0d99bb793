package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const countsID = "work of one operation"

// work is what the kernel has counted for a server. Unlike a time, it hardly depends on the machine.
type work struct {
	syncs   float64 // flushes of the disk, by any process
	calls   float64 // system calls that read or write
	wakeUps float64 // how often a thread has gone to sleep
}

// counts measures the work of an operation for clients that wait for each response. It shows how far a rate is from its limit.
func (b *bench) counts() error {
	disk, err := diskOf(b.dir)
	if err != nil {
		return err
	}
	for _, w := range []workload{
		{"set 64x1", opSet, 64, 1, "zookeeper,echo," + portSystem, 1, keys},
		{"one lock, 32 contenders", opHandover, 32, 1, "zookeeper,echo," + portSystem, 1, keys},
	} {
		for _, name := range b.among(w.systems) {
			if failed := b.count(name, w, disk); failed != nil {
				err = errors.Join(err, fmt.Errorf("%s of %s, %s: %w", countsID, name, w.id, failed))
			}
		}
	}
	return err
}

func (b *bench) count(name string, w workload, disk string) error {
	s, err := b.start(name, 1)
	if err != nil {
		return err
	}
	defer b.stop(s)
	if err := errors.Join(b.warm(s, w.heavy()), b.warm(s, w)); err != nil {
		return err
	}
	var before, after work
	r := s.connect(w, func(load func(time.Duration) result) result {
		before = s.work(disk)
		defer func() { after = s.work(disk) }()
		return load(5 * b.took)
	})
	if r.errors > 0 {
		return r.err()
	}
	ops := float64(max(r.ops, 1))
	b.report.add(w.id+": reads and writes of each", "system calls", name, (after.calls-before.calls)/ops)
	b.report.add(w.id+": wake-ups of each", "times", name, (after.wakeUps-before.wakeUps)/ops)
	if after.syncs > before.syncs { // a disk without a write cache gets no flushes
		b.report.add(w.id+": syncs of each", "syncs", name, (after.syncs-before.syncs)/ops)
	}
	return nil
}

// diskOf returns the file with the statistics of the disk that has dir. That file may be missing.
func diskOf(dir string) (string, error) {
	var info syscall.Stat_t
	if err := syscall.Stat(dir, &info); err != nil {
		return "", err
	}
	device := fmt.Sprintf("/sys/dev/block/%d:%d", unix.Major(uint64(info.Dev)), unix.Minor(uint64(info.Dev)))
	if _, err := os.Stat(device + "/partition"); err == nil { // only the whole disk counts flushes
		device += "/.."
	}
	return device + "/stat", nil
}

func (s *server) work(disk string) (w work) {
	const flushField = 15
	stat, _ := os.ReadFile(disk)
	if fields := strings.Fields(string(stat)); len(fields) > flushField {
		w.syncs, _ = strconv.ParseFloat(fields[flushField], 64)
	}
	process := fmt.Sprintf("/proc/%d", s.cmds[0].Process.Pid)
	w.calls = counter(process+"/io", "syscr") + counter(process+"/io", "syscw")
	threads, _ := filepath.Glob(process + "/task/*/status")
	for _, file := range threads {
		w.wakeUps += counter(file, "voluntary_ctxt_switches")
	}
	return w
}

// counter returns the number in the line "name: number" of a file, or 0.
func counter(file, name string) float64 {
	text, _ := os.ReadFile(file)
	n, _ := strconv.ParseFloat(find(text, `(?m)^`+name+`:\s*(\d+)`), 64)
	return n
}
