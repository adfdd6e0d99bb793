package child

import (
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// left returns the processes that must end. Unlike walk, it is empty only if there are none.
func (s *supervisor) left() family {
	// Only the list of all processes is safe from processes that end during the search. But its
	// cost depends on the machine, and the caller keeps its grant meanwhile.
	for range 3 {
		if f, _, undisturbed := walkChildren(); undisturbed && f.stillRuns() {
			return s.mustEnd(f)
		}
	}

	all := family{}
	for {
		complete, err := addProcesses(all)
		if err != nil {
			return s.groupLeft()
		}
		if left := s.mustEnd(descendants(all)); len(left) > 0 || complete {
			return left
		}
	}
}

// walk returns the supervisor's descendants, and the number of files that it has read.
func (s *supervisor) walk() (_ family, files int) {
	if f, files, _ := walkChildren(); f != nil {
		return f, files
	}

	all := family{}
	addProcesses(all)
	return descendants(all), len(all)
}

// walkChildren is walk at a cost that depends on the size of the program, not of the machine. f is
// nil if the kernel doesn't list children. undisturbed says that each listed process could be read,
// and that none was adopted meanwhile.
func walkChildren() (f family, files int, undisturbed bool) {
	// The supervisor adopts all orphans, so without a child it has no descendants.
	const anyChild = unix.WEXITED | unix.WNOHANG | unix.WNOWAIT | unix.WALL
	if unix.Waitid(unix.P_ALL, 0, new(unix.Siginfo), anyChild, nil) == unix.ECHILD {
		return family{}, 0, true
	}
	self := os.Getpid()
	if _, err := os.Stat(procPath(self, "task", strconv.Itoa(self), "children")); err != nil {
		return nil, 0, false
	}

	// The supervisor comes twice, because it adopts the children of a process that ends meanwhile.
	f, undisturbed = family{}, true
	for round, next := range [][]int{{self}, {self}} {
		for ; len(next) > 0; next = next[1:] {
			children, threads := childrenOf(next[0])
			files += 2 + threads

			for _, pid := range children {
				if _, known := f[pid]; known {
					continue
				}
				p := readChild(pid, next[0])
				if p.pid != 0 {
					f.add(p)
					next = append(next, pid)
				}
				undisturbed = undisturbed && p.pid != 0 && round == 0
			}
		}
	}
	return f, files, undisturbed
}

// stillRuns reports whether /proc shows all processes of f as running. Only then has a walk missed
// nothing: the end of a process moves its children, and makes the kernel skip one of its siblings.
func (f family) stillRuns() bool {
	for pid := range f {
		if !readProcess(pid).runs {
			return false
		}
	}
	return true
}

func (f family) add(p process) {
	p.otherUser = syscall.Kill(p.pid, 0) == syscall.EPERM
	f[p.pid] = p
}

// childrenOf returns the children of all threads of a process.
func childrenOf(pid int) (children []int, threads int) {
	tasks := []string{strconv.Itoa(pid)}
	if pid != os.Getpid() { // the supervisor's main thread starts and adopts all its children
		if dir, err := os.Open(procPath(pid, "task")); err == nil {
			tasks, _ = dir.Readdirnames(0)
			dir.Close()
		}
	}

	for _, task := range tasks {
		text, _ := os.ReadFile(procPath(pid, "task", task, "children"))
		for word := range strings.FieldsSeq(string(text)) {
			child, _ := strconv.Atoi(word)
			children = append(children, child)
		}
	}
	return children, len(tasks)
}

// addProcesses reads the processes that all lacks. The result isn't complete if one of them has
// ended, because it may have started another one after the listing. Reading all of them again
// instead would never be complete on a busy machine.
func addProcesses(all family) (complete bool, err error) {
	entries, err := os.ReadDir("/proc")
	complete = true
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if _, known := all[pid]; err != nil || known {
			continue
		}

		all[pid] = readProcess(pid)
		if !all[pid].runs { // its children have a new parent
			complete = false
			maps.DeleteFunc(all, func(_ int, c process) bool { return c.runs && c.parent == pid })
		}
	}
	return complete, err
}

// descendants returns the descendants of this process.
func descendants(all family) family {
	children := map[int][]process{}
	for _, p := range all {
		children[p.parent] = append(children[p.parent], p)
	}

	self := os.Getpid()
	adopted, _ := childrenOf(self)
	for _, pid := range adopted {
		if all[pid].pid != 0 {
			continue
		}
		if p := readChild(pid, self); p.pid != 0 {
			children[self] = append(children[self], p)
		}
	}

	f := family{}
	for next := slices.Clone(children[self]); len(next) > 0; next = next[1:] {
		f.add(next[0])
		next = append(next, children[next[0].pid]...)
	}
	return f
}

// readChild is like readProcess, but also finds a process of another user if /proc hides it, as it
// does with the option hidepid.
func readChild(pid, parent int) process {
	p := readProcess(pid)
	if p.pid != 0 || syscall.Kill(pid, 0) == syscall.ESRCH {
		return p
	}

	group, _ := unix.Getpgid(pid)
	session, _ := unix.Getsid(pid)
	return process{pid: pid, parent: parent, group: group, session: session, name: "hidden", runs: true}
}

// readProcess returns zero for a process that is gone.
func readProcess(pid int) process {
	stat, _ := os.ReadFile(procPath(pid, "stat"))
	text := string(stat)
	begin, end := strings.IndexByte(text, '('), strings.LastIndexByte(text, ')')
	fields := strings.Fields(text[end+1:])
	if begin < 0 || len(fields) < 20 {
		return process{}
	}

	// number takes the position that proc_pid_stat(5) gives.
	number := func(position int) (n int64) {
		if position-3 < len(fields) {
			n, _ = strconv.ParseInt(fields[position-3], 10, 64)
		}
		return n
	}

	p := process{
		pid: pid, parent: int(number(4)), group: int(number(5)), session: int(number(6)), name: text[begin+1 : end],
		started: time.Duration(number(22)) * clockTick, status: syscall.WaitStatus(number(52)),
	}
	p.runs = number(20) > 1 || (fields[0] != "Z" && fields[0] != "X") // the state is the main thread's

	// For the name, see self. A process that ends loses its arguments before its children, and its
	// daemons would look like work meanwhile.
	p.isSupervisor = p.name == "exe" && slices.Contains([]string{supervisorName, ""}, arguments(pid)[0])
	return p
}
