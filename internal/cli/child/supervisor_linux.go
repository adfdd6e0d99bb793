package child

import (
	"os"
	"strconv"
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
	parent := readProcess(unix.Getpgrp()).parent
	if arguments(parent)[0] == supervisorName {
		syscall.Kill(parent, syscall.SIGTTIN)
	}
}

// clock returns the time since the machine started, including sleep. It is the same for all processes.
func clock() time.Duration {
	var t unix.Timespec
	unix.ClockGettime(unix.CLOCK_BOOTTIME, &t)
	return time.Duration(t.Nano())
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
