//go:build unix

package child

import (
	"syscall"
	"testing"
)

// A step of another user ends and leaves a process, and then the program exits. Only the program
// sees the step's status, so the surveys of a killed step and of "nohup server &" are the same.
func TestOrphanOfLastStep(t *testing.T) {
	const (
		self = 100 + iota // the supervisor, and its session
		script
		step
		left
	)
	for _, test := range []struct {
		name       string
		session    int  // of the process that is left
		withParent bool // a survey has found it while the step ran
		code       int
		keepsGrant bool
	}{
		{"found with its parent", self, true, 137, true},
		{"found only as an orphan", self, false, 137, false},
		{"in its own session", left, true, 137, false},
		{"normal end", self, true, 0, false},
		{"failure", self, true, 1, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			s := &supervisor{pid: script, session: self}
			s.records, s.keepsGrant = map[int]*record{}, true

			running := family{
				script: {pid: script, parent: self, session: self, runs: true},
				step:   {pid: step, parent: script, session: self, runs: true, otherUser: true},
			}
			if test.withParent {
				running[left] = process{pid: left, parent: step, session: test.session, runs: true, otherUser: true}
			}
			s.survey(running)

			s.lastLook = clock()
			s.exited, s.status = true, syscall.WaitStatus(test.code<<8)
			rest := family{left: {pid: left, parent: self, session: test.session, runs: true, otherUser: true}}
			s.survey(rest)
			s.markAtEnd(rest)

			if got := len(s.keepers(rest)) > 0; got != test.keepsGrant {
				t.Errorf("after exit code %d, the process keeps the grant: %t, want %t", test.code, got, test.keepsGrant)
			}
		})
	}
}
