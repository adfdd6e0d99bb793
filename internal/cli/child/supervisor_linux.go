package child

import (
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

// clock returns the time since the machine started, including sleep. It is the same for all processes.
func clock() time.Duration {
	var t unix.Timespec
	unix.ClockGettime(unix.CLOCK_BOOTTIME, &t)
	return time.Duration(t.Nano())
}

// left returns the running processes of the program. If the program has exited by itself, processes with their own
// session are left out: they are daemons, which are supposed to continue.
func (s *supervisor) left() []process {
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return groupLeft(s.pid)
	}
	self, withDaemons := os.Getpid(), !s.ends || s.why != byItself
	session, _ := unix.Getsid(0) // 0 if its leader is outside this PID namespace
	type status struct {
		process
		runs    bool
		session int
	}
	children := map[int][]status{}
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil {
			continue
		}
		stat, err := os.ReadFile("/proc/" + e.Name() + "/stat")
		fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:]))
		if err != nil || len(fields) < 4 {
			continue // it has ended in the meantime
		}
		parent, _ := strconv.Atoi(fields[1])
		group, _ := strconv.Atoi(fields[2])
		its, _ := strconv.Atoi(fields[3])
		runs := fields[0] != "Z" && fields[0] != "X"
		children[parent] = append(children[parent], status{process{pid, group}, runs, its})
	}
	var list []process
	for next := []int{self}; len(next) > 0; next = next[1:] {
		for _, c := range children[next[0]] {
			next = append(next, c.pid)
			if c.runs && (withDaemons || c.session == session) {
				list = append(list, c.process)
			}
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
