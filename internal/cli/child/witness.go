//go:build unix

package child

import (
	"bufio"
	"os"
	"strconv"
	"syscall"
	"time"
)

// witness is a process in the program's process group that reports the interrupts which the group
// receives. Nothing else shows them: the terminal sends Ctrl-C only to its foreground group, the
// program may catch it, and Go doesn't say who has sent a signal. The witness is also suspended with
// its group when any process there needs the terminal.
//
// The supervisor can't be the witness, because it must survive SIGKILL and SIGSTOP of the group. A
// shell starts much faster than this binary, and runs its traps before its next command.
type witness struct {
	pid     int // 0 if there is none, as on a machine without a shell
	queries *os.File
	reports chan syscall.Signal // 0 answers a query; closed when the witness has ended
}

// witnessScript prints the number of each interrupt, and an empty line for each line that it reads.
// A trap makes read fail, as the end of the input does.
const witnessScript = `for s in 1 2 3 15; do trap "echo $s; more=1" $s; done; trap '' USR1 USR2; ` +
	`while more=; read x && echo || [ "$more" ]; do :; done`

// answerTime limits the wait for a witness that somebody keeps suspending.
const answerTime = time.Second

// startWitness starts a witness in a process group. 0 is the group of this process.
func startWitness(group int) (w witness) {
	in, queries, err := os.Pipe()
	if err != nil {
		return w
	}
	defer in.Close()

	lines, out, err := os.Pipe()
	if err != nil {
		return w
	}
	defer out.Close()

	w.pid, err = syscall.ForkExec("/bin/sh", []string{"sh", "-c", witnessScript, "coord-witness"}, &syscall.ProcAttr{
		Files: []uintptr{in.Fd(), out.Fd()},
		Sys:   &syscall.SysProcAttr{Setpgid: group != 0, Pgid: group},
	})
	if err != nil {
		return w
	}

	w.queries, w.reports = queries, make(chan syscall.Signal)
	go func(reports chan<- syscall.Signal) {
		defer close(reports)
		for s := bufio.NewScanner(lines); s.Scan(); {
			n, _ := strconv.Atoi(s.Text())
			reports <- syscall.Signal(n)
		}
	}(w.reports)
	return w
}

// catchUp returns the interrupts that the group has received, and that reports hasn't delivered.
func (w *witness) catchUp() (received []syscall.Signal) {
	if w.pid == 0 || w.reports == nil {
		return nil
	}
	w.queries.WriteString("\n")
	syscall.Kill(w.pid, syscall.SIGCONT)

	for late := time.After(answerTime); ; {
		select {
		case sig := <-w.reports:
			if sig == 0 {
				return received
			}
			received = append(received, sig)
		case <-late:
			return received
		}
	}
}

// end reaps the witness too, because process 1 of a container may never do that.
func (w *witness) end() {
	if w.pid != 0 {
		syscall.Kill(w.pid, syscall.SIGKILL)
		syscall.Wait4(w.pid, nil, 0, nil)
	}
	*w = witness{}
}
