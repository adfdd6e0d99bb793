package child

import (
	"maps"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// attributes makes the program the leader of a process group, and kills it when the supervisor ends.
func attributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}

// keepsOrphans reports whether a process without children has no descendants either.
const keepsOrphans = true

// adoptOrphans makes the supervisor the parent of orphans, instead of process 1.
func adoptOrphans() { unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) }

// awaitChild waits until a child has ended or is suspended, and reports whether it could. It reaps
// nothing, so /proc still shows that child.
func awaitChild() bool {
	for {
		err := unix.Waitid(unix.P_ALL, 0, new(unix.Siginfo), unix.WEXITED|unix.WSTOPPED|unix.WNOWAIT, nil)
		if err != unix.EINTR {
			return err == nil
		}
	}
}

// askOuterCommand asks for the terminal, if this process is in the group of another command's
// program.
func askOuterCommand() {
	parent := readStatus(strconv.Itoa(unix.Getpgrp())).parent
	if args, _ := os.ReadFile("/proc/" + strconv.Itoa(parent) + "/cmdline"); strings.HasPrefix(string(args), supervisorName+"\x00") {
		syscall.Kill(parent, syscall.SIGTTIN)
	}
}

// clock returns the time since the machine started, including sleep. It is the same for all processes.
func clock() time.Duration {
	var t unix.Timespec
	unix.ClockGettime(unix.CLOCK_BOOTTIME, &t)
	return time.Duration(t.Nano())
}

// left returns the running processes of the program. If the program has come to a normal end,
// processes with their own session are left out: they are daemons, which are supposed to continue.
func (s *supervisor) left() []process {
	all := map[int]status{}
	for {
		complete, err := addProcesses(all)
		if err != nil {
			return groupLeft(s.pid)
		}
		if list := s.descendants(all); len(list) > 0 || complete {
			return list
		}
	}
}

// status is what /proc shows of a process. It is zero for one that is gone.
type status struct {
	parent, group, session int
	runs                   bool
}

// addProcesses reads the processes that all lacks. The result isn't complete if one of them has
// ended, because it may have started another one after the listing. Reading all of them again
// instead would never be complete on a busy machine.
func addProcesses(all map[int]status) (complete bool, err error) {
	entries, err := os.ReadDir("/proc")
	complete = true
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if _, known := all[pid]; err != nil || known {
			continue
		}

		all[pid] = readStatus(e.Name())
		if !all[pid].runs { // its children have a new parent
			complete = false
			maps.DeleteFunc(all, func(_ int, c status) bool { return c.runs && c.parent == pid })
		}
	}
	return complete, err
}

func readStatus(pid string) (p status) {
	stat, err := os.ReadFile("/proc/" + pid + "/stat")
	fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:]))
	if err != nil || len(fields) < 18 {
		return p
	}

	p.parent, _ = strconv.Atoi(fields[1])
	p.group, _ = strconv.Atoi(fields[2])
	p.session, _ = strconv.Atoi(fields[3])
	threads, _ := strconv.Atoi(fields[17])
	p.runs = threads > 1 || (fields[0] != "Z" && fields[0] != "X") // the state is the main thread's
	return p
}

func (s *supervisor) descendants(all map[int]status) (list []process) {
	children := map[int][]int{}
	for pid, p := range all {
		children[p.parent] = append(children[p.parent], pid)
	}

	withDaemons := !s.ends || s.why != byItself || s.interrupted()
	session, _ := unix.Getsid(0) // 0 if its leader is outside this PID namespace
	for next := children[os.Getpid()]; len(next) > 0; next = next[1:] {
		pid := next[0]
		next = append(next, children[pid]...)
		if p := all[pid]; p.runs && (withDaemons || p.session == session) {
			list = append(list, process{pid, p.group})
		}
	}
	return list
}

// storeSecret creates a file without a directory entry, and returns a path by which programs of this user can open it
// while the supervisor runs. Passing an open file wouldn't work for programs that are started without it, as Python
// does.
func storeSecret(data []byte) (string, error) {
	fd, err := unix.MemfdCreate(secretName, unix.MFD_CLOEXEC|unix.MFD_NOEXEC_SEAL)
	if err == unix.EINVAL { // Linux before 6.3
		fd, err = unix.MemfdCreate(secretName, unix.MFD_CLOEXEC)
	}
	if err != nil {
		return secretFile(data)
	}
	if err := unix.Fchmod(fd, 0o600); err != nil {
		return "", err
	}
	if _, err := unix.Write(fd, data); err != nil {
		return "", err
	}
	name := "/proc/" + strconv.Itoa(os.Getpid()) + "/fd/" + strconv.Itoa(fd)
	if _, err := os.Stat(name); err != nil {
		return secretFile(data)
	}
	return name, nil
}
