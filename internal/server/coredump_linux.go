package server

import "golang.org/x/sys/unix"

// enforceCoreLimit makes a core file size limit of 0 hold. The kernel ignores the limit if it pipes dumps to a program, and a
// dump contains all data and the private key. Afterwards, only root can attach a debugger or read /proc/PID/fd.
func enforceCoreLimit() error {
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_CORE, &limit); err != nil || limit.Cur != 0 {
		return err
	}
	return unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0)
}
