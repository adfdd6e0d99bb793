//go:build unix

package child

import (
	"encoding/json"
	"errors"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// The supervisor is a process between the caller of Start and the program. It is this binary, started under another
// name. It provides the guarantees for which the caller would have to be running: it ends the program if the caller has
// died or is suspended, and becomes the parent of orphans.
const supervisorName = "coord-supervisor"

// controlVariable has the file descriptor of the supervisor's connection to the caller. The number
// isn't fixed, because the program inherits all descriptors of the caller.
const controlVariable = "COORD_SUPERVISOR_FD"

// plan is the first message to the supervisor. Its strings are bytes because they may not be UTF-8.
type plan struct {
	Path      string
	Args, Env [][]byte
	Terminal  bool // standard input is a terminal, and the program is put in its foreground
	Lends     bool // the caller has the terminal, and lends it if the program asks
	Together  bool // the program stays in the caller's process group
	Grace     time.Duration
	Until     time.Duration // deadline by clock, or 0
	Reserve   time.Duration
	Reload    syscall.Signal
	Secrets   []Secret

	KeepsGrant bool // see Command.Grant
	Background bool // see Command
}

// order is a later message to the supervisor: a signal for the program, or a call of Stop,
// SetDeadline or GrantLost.
type order struct {
	Signal syscall.Signal
	Stop   bool
	Grace  time.Duration // for Stop, the time between SIGTERM and SIGKILL
	Until  time.Duration // for SetDeadline, the time by clock

	SpareDaemons bool // for Stop
	GrantLost    bool
}

// report is a message of the supervisor. The first one has the result of starting the program, the
// last how it has ended. Those in between have only NeedsTerminal or WaitsFor.
type report struct {
	Pid     int
	Errno   syscall.Errno // why the program couldn't be started
	Problem string        // why it couldn't be started, for problems that aren't the program's
	Status  syscall.WaitStatus
	Why     endReason
	CtrlC   bool // see gotCtrlC
	Handled bool // see Result

	Stopped, Remaining string // names of processes; see ending

	NeedsTerminal bool // the program's group is suspended, because it has used the terminal from the background

	WaitsFor string // names of the processes that can't be stopped, and keep the grant
}

func (r *report) isLast() bool { return !r.NeedsTerminal && r.WaitsFor == "" }

// endReason is the reason why a program has ended.
type endReason int

const (
	byItself endReason = iota
	byOrder            // by Stop
	byTime             // for the deadline
	orphaned           // the caller has died; this value isn't reported
)

// init runs the supervisor in a process that was started as one. It can't be called by main, because several programs
// use this package, including tests.
func init() {
	if os.Args[0] == supervisorName {
		fd, _ := strconv.Atoi(os.Getenv(controlVariable))
		syscall.CloseOnExec(fd)
		supervise(os.NewFile(uintptr(fd), "control"))
		os.Exit(0)
	}
}

// supervisor is the state of a supervisor process.
type supervisor struct {
	pid     int // process id of the program, and of its group
	session int // of the supervisor; 0 if its leader is outside this PID namespace
	grace   time.Duration
	until   time.Duration // when the program must have ended, or 0
	reserve time.Duration // part of that time between SIGTERM and SIGKILL
	reload  syscall.Signal
	out     *json.Encoder
	idle    time.Duration // longest time between two looks at the program

	together  bool           // see plan
	innerAsks chan os.Signal // see askOuterCommand
	asked     bool           // NeedsTerminal was reported, and the program hasn't been continued since
	underInit bool           // the caller is process 1
	interruption
	surveys
	ending

	exited bool
	status syscall.WaitStatus
}

func supervise(control *os.File) {
	in, out := json.NewDecoder(control), json.NewEncoder(control)
	var p plan
	if in.Decode(&p) != nil {
		return
	}
	defer removeSecrets()
	for _, s := range forwarded { // the caller forwards them; it receives them too if a whole service is stopped
		if !signal.Ignored(s) {
			signal.Notify(make(chan os.Signal, 1), s)
		}
	}
	if p.Background {
		leaveTerminal()
	}
	if p.Lends { // a shell ignores these in $(...), and a program that inherited that couldn't ask
		signal.Notify(make(chan os.Signal, 1), syscall.SIGTTIN, syscall.SIGTTOU)
	}

	s := &supervisor{grace: p.Grace, until: p.Until, reserve: p.Reserve, reload: p.Reload, out: out, together: p.Together}
	s.idle = surveyInterval // it is also short enough for timers that stop while the machine sleeps
	if p.Background {       // hundreds of supervisors would keep a core busy
		s.idle = longestPause
	}
	s.innerAsks = make(chan os.Signal, 1)
	s.session, _ = unix.Getsid(0)
	s.underInit = os.Getppid() == 1
	s.records = map[int]*record{}
	s.stopped, s.keepsGrant = family{}, p.KeepsGrant
	s.recordDirect()
	defer s.endWitness()
	defer s.endAlarm()

	r := s.start(&p)
	out.Encode(&r)
	if r.Pid == 0 {
		return
	}
	closeStreams()
	orders, children := make(chan order), make(chan childState)
	go func() {
		defer close(orders)
		for o := (order{}); in.Decode(&o) == nil; o = (order{}) {
			orders <- o
		}
	}()
	go s.reap(children)
	s.run(orders, children)
	out.Encode(report{
		Pid: s.pid, Status: s.status, Why: s.why, CtrlC: s.gotCtrlC(), Handled: s.handled,
		Stopped: s.stopped.String(), Remaining: s.remaining.String(),
	})
}

// start starts the program. It must run on the main thread, because the kernel kills the program when the thread that
// has started it ends.
func (s *supervisor) start(p *plan) report {
	env := words(p.Env)
	for _, secret := range p.Secrets {
		name, err := storeSecret(secret.Data)
		if err != nil {
			return report{Problem: "couldn't create the file for " + secret.Variable + ": " + err.Error()}
		}
		// Of two entries, a program may take the first, which is that of an outer command.
		env = slices.DeleteFunc(env, func(v string) bool { return strings.HasPrefix(v, secret.Variable+"=") })
		env = append(env, secret.Variable+"="+name)
	}
	if s.until > 0 && clock() >= s.until-s.reserve {
		return report{Why: byTime}
	}
	adoptOrphans()
	a := attributes()
	if p.Together { // it inherits the group, which has no id to join by if its leader is outside this PID namespace
		a.Setpgid = false
		defer syscall.Setpgid(0, 0)
	}
	if p.Terminal {
		a.Foreground, a.Ctty = true, 0
	}
	pid, err := syscall.ForkExec(p.Path, words(p.Args), &syscall.ProcAttr{Env: env, Files: []uintptr{0, 1, 2}, Sys: a})
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		return report{Errno: errno}
	}
	if err != nil {
		return report{Problem: err.Error()}
	}
	s.pid = pid
	signal.Notify(s.innerAsks, syscall.SIGTTIN) // only now, or the program wouldn't inherit that it is ignored

	group := pid
	if p.Together {
		group = 0
	}
	s.witness, s.isTimeout = startWitness(group), filepath.Base(p.Path) == "timeout"
	if p.Lends {
		s.alarm = startAlarm(pid)
	}
	if ignored, _ := signalMask(pid, "SigIgn"); ignored.has(syscall.SIGTTIN) {
		syscall.Kill(-pid, syscall.SIGCONT) // a child that has prompted before the witness came asks again
	}
	return report{Pid: pid}
}

func words(list [][]byte) (out []string) {
	for _, w := range list {
		out = append(out, string(w))
	}
	return out
}

// closeStreams closes the program's standard streams in this process, so that readers notice when the program closes them.
func closeStreams() {
	null, err := os.OpenFile(os.DevNull, os.O_RDWR, 0)
	if err != nil {
		return
	}
	for fd := range 3 {
		unix.Dup2(int(null.Fd()), fd)
	}
	null.Close()
}

// childState is a change of a child's state.
type childState struct {
	pid    int
	status syscall.WaitStatus
}

// reap reaps the program and its orphans until there are no children.
func (s *supervisor) reap(states chan<- childState) {
	defer close(states)
	for {
		options := syscall.WUNTRACED
		if awaitChild() {
			options |= syscall.WNOHANG // endWitness may reap that child first
		}
		if ignored, alive := signalMask(s.pid, "SigIgn"); alive {
			s.ignoredAtEnd.Store(uint64(ignored))
		}

		var status syscall.WaitStatus
		pid, err := syscall.Wait4(-1, &status, options, nil)
		if err == syscall.EINTR || (err == nil && pid == 0) {
			continue
		}
		if err != nil {
			return
		}
		states <- childState{pid, status}
	}
}

// slowPause is the time between two searches for processes that keep the grant, which may run for
// hours.
const slowPause = time.Second

// run returns when no process of the program is left.
func (s *supervisor) run(orders <-chan order, children <-chan childState) {
	pause := 2 * time.Millisecond // time until the next search for processes
	for {
		// The program itself may ignore the signals of a prompt, as timeout(1) does. SIGCONT
		// discards them.
		s.look()
		if s.witnessed.has(syscall.SIGTTIN) || s.witnessed.has(syscall.SIGTTOU) {
			s.suspended(syscall.SIGTTIN)
		}

		// A pending interrupt would hide the next one. In the caller's group, groupHas needs it,
		// and replaces the witness itself.
		if slices.ContainsFunc(interrupts, s.witnessed.has) && !s.together {
			s.replaceWitness()
		}

		wait := s.idle
		now := clock()
		if !s.ends && s.until > 0 {
			if left := s.until - s.reserve - now; left > 0 {
				wait = min(wait, left)
			} else {
				s.end(byTime, s.until)
			}
		}
		if s.ends {
			wait = min(wait, max(s.deadline()-now, 0))
		}
		if s.exited || (s.ends && now >= s.deadline()) {
			if s.stopRest(now) {
				return
			}
			pause = min(2*pause, 100*time.Millisecond)
			wait = pause
			if s.saidWait {
				wait = slowPause
			}
		}
		timer := time.NewTimer(wait)
		select {
		case o, ok := <-orders:
			if !ok {
				orders, s.keepsGrant = nil, false
				s.end(orphaned, clock()+s.grace)
				break
			}
			s.handle(o)
		case c, ok := <-children:
			if !ok && !keepsOrphans {
				children = nil
				break
			}
			if !ok {
				return
			}
			s.childChanged(c)
		case <-s.innerAsks:
			s.suspended(syscall.SIGTTIN)
		case <-timer.C:
		}
		timer.Stop()
	}
}

func (s *supervisor) handle(o order) {
	switch {
	case o.Signal != 0 && o.Signal == s.reload:
		if !s.exited {
			syscall.Kill(s.pid, o.Signal)
		}
	case o.Signal != 0:
		s.forward(o.Signal)
	case o.Stop:
		s.sparesDaemons = s.sparesDaemons || (!s.ends && o.SpareDaemons)
		s.end(byOrder, clock()+o.Grace)
	case o.GrantLost:
		s.keepsGrant = false
	default:
		s.until = o.Until
	}
}

// childChanged handles a change of a child's state.
func (s *supervisor) childChanged(c childState) {
	switch {
	case c.pid == s.witness && !c.status.Stopped():
		s.witness = 0
	case c.pid == s.alarm && !c.status.Stopped():
		s.alarm = 0
		s.look()
		if c.status.Signal() == syscall.SIGINT {
			s.alarm = startAlarm(s.pid)
		}
	case c.pid != s.pid:
	case c.status.Stopped():
		s.suspended(c.status.StopSignal())
	default:
		s.look()
		if s.witness == 0 && c.status.Signal() == syscall.SIGINT { // most likely Ctrl-C
			s.receive(syscall.SIGINT, s.lastLook)
		}
		signal.Stop(s.direct) // it first delivers a signal that is on its way through the runtime
		s.awaitServiceStop()
		s.endWitness()
		s.endAlarm()

		s.exited, s.status = true, c.status
		s.handled = s.status == 0 && s.sharedSIGINT()
		s.end(byItself, clock()+s.grace)
	}
}

// suspended handles the signal that has suspended the program or its group.
func (s *supervisor) suspended(sig syscall.Signal) {
	switch {
	case s.together, sig == syscall.SIGSTOP: // whoever has suspended it continues it
	case sig == syscall.SIGTSTP: // Ctrl-Z, which hasn't reached the caller
		syscall.Kill(-s.pid, syscall.SIGCONT)
	case !s.asked:
		s.asked = true
		s.out.Encode(report{NeedsTerminal: true})
	}
}

// send signals the program's group, or its members if it has no group of its own.
func (s *supervisor) send(sig syscall.Signal) {
	s.asked = s.asked && sig != syscall.SIGCONT
	if syscall.Kill(-s.pid, sig) != nil {
		s.signal(s.members(), sig)
	}
}

// members returns the processes that stand in for the program's group. Those in other sessions are
// daemons, or get their signals from a parent, like those of a nested command.
func (s *supervisor) members() family {
	f := s.surveyNow()
	return f.running(func(p process) bool {
		nested := slices.ContainsFunc(f.ancestry(p), func(above process) bool { return above.isSupervisor })
		return p.pid == s.pid || (p.session == s.session && !nested)
	})
}
