package child

import (
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// startWitness starts a witness in a process group; 0 is the group of this process. It returns the
// process id, or 0 if there can be no witness, as on a machine without a shell.
//
// A witness is an idle process that blocks all signals, so that its pending signals are those that
// its group has received. Nothing else shows them: the terminal sends Ctrl-C only to its foreground
// group, the program may catch it, and Go doesn't say who has sent a signal. This binary can't be
// the witness, because Go's runtime unblocks signals.
func startWitness(group int) int { return startIdle("signal-witness", group) }

// startAlarm starts an idle process that dies of SIGINT alone. The witness shows a Ctrl-C only at
// the next look, but this death wakes the supervisor at once. So it can tell the work that was
// running from a daemon that the program's handler starts.
func startAlarm(group int) int { return startIdle("ctrl-c-alarm", group, syscall.SIGINT) }

// startIdle must run on the main thread, whose mask the process inherits, and with which it ends.
func startIdle(name string, group int, unblocked ...syscall.Signal) int {
	in, held, err := os.Pipe()
	if err != nil {
		return 0
	}
	defer in.Close()
	defer held.Close()

	var mask, before unix.Sigset_t
	mask.Val[0] = 1<<31 - 1
	for _, sig := range unblocked {
		mask.Val[0] &^= 1 << (sig - 1)
	}
	unix.PthreadSigmask(unix.SIG_BLOCK, &mask, &before)
	defer unix.PthreadSigmask(unix.SIG_SETMASK, &before, nil)

	// It has both ends of the pipe, so its read never returns.
	pid, _ := syscall.ForkExec("/bin/sh", []string{"sh", "-c", "read x", name}, &syscall.ProcAttr{
		Files: []uintptr{in.Fd(), held.Fd()},
		Sys:   &syscall.SysProcAttr{Setpgid: group != 0, Pgid: group, Pdeathsig: syscall.SIGKILL},
	})
	return pid
}
