//go:build unix

package child

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// process is the program, or a process that it has started.
type process struct {
	pid, parent, group, session int

	name         string
	isSupervisor bool               // of a nested command
	started      time.Duration      // by clock, rounded down to a clockTick; 0 if unknown
	otherUser    bool               // the supervisor may not signal it
	runs         bool               // false for a zombie
	status       syscall.WaitStatus // of a zombie, if the system shows that
}

// clockTick is the unit of times in /proc, on all architectures that Go supports.
const clockTick = 10 * time.Millisecond

// family has the descendants of the supervisor, by process id.
type family map[int]process

// ancestry returns p and its ancestors in the family, nearest first.
func (f family) ancestry(p process) []process {
	list := []process{p}
	for len(list) < len(f) { // a process id that was reused during the search could make a cycle
		parent, ok := f[list[len(list)-1].parent]
		if !ok {
			break
		}
		list = append(list, parent)
	}
	return list
}

// running returns the running processes for which keep is true.
func (f family) running(keep func(process) bool) family {
	list := family{}
	for pid, p := range f {
		if p.runs && keep(p) {
			list[pid] = p
		}
	}
	return list
}

// String names the processes for a message, for example "process 12 (sleep)". It names each program
// once, so that the children of one server don't hide the others.
func (f family) String() string {
	const limit = 8
	var list []string
	named := map[string]bool{}
	for _, pid := range slices.Sorted(maps.Keys(f)) {
		if name := f[pid].name; !named[name] && len(list) < limit {
			named[name] = true
			list = append(list, fmt.Sprintf("%d (%s)", pid, strings.Trim(strconv.Quote(name), `"`)))
		}
	}

	switch text := strings.Join(list, ", "); {
	case len(f) == 0:
		return ""
	case len(f) == 1:
		return "process " + text
	case len(f) > len(list):
		return fmt.Sprintf("processes %s and %d more", text, len(f)-len(list))
	default:
		return "processes " + text
	}
}

// arguments returns the command line of a process, or one empty word if the system doesn't show it.
func arguments(pid int) []string {
	line, _ := os.ReadFile(procPath(pid, "cmdline"))
	return strings.Split(string(line), "\x00")
}

func procPath(pid int, names ...string) string {
	return "/proc/" + strconv.Itoa(pid) + "/" + strings.Join(names, "/")
}

// signal signals the program's group if f has a process of it, and each other process of f. The
// group is first, or a script could go on after a step that the signal has ended.
func (s *supervisor) signal(f family, sig syscall.Signal) {
	others := f.running(func(p process) bool { return p.group != s.pid })
	if len(others) < len(f) {
		syscall.Kill(-s.pid, sig)
	}
	for _, p := range others {
		s.signalOne(p, sig)
	}
}

// signalSome signals the chosen processes. Only if they are all can it signal the group, which also
// reaches a child that has just been started.
func (s *supervisor) signalSome(all, chosen family, sig syscall.Signal) {
	if len(chosen) == len(all) {
		s.signal(all, sig)
		return
	}
	for _, p := range chosen {
		s.signalOne(p, sig)
	}
}

func (s *supervisor) signalOne(p process, sig syscall.Signal) {
	if p.pid == s.witness { // it must see only what its whole group receives
		return
	}

	sent := syscall.Kill(p.pid, sig) == nil
	if sent && s.ends && p.session != s.session && sig != syscall.SIGCONT && len(s.stopped) < maxStopped {
		s.stopped[p.pid] = p
	}
	if sent && sig == syscall.SIGTERM {
		s.recordOf(p).terminated = true
	}
}

// maxStopped limits the processes that are counted for a message.
const maxStopped = 10_000

// groupLeft returns the program's group as one process if it still has processes.
func (s *supervisor) groupLeft() family {
	if syscall.Kill(-s.pid, 0) != nil {
		return nil
	}
	return family{s.pid: {pid: s.pid, group: s.pid, session: s.session, runs: true}}
}
