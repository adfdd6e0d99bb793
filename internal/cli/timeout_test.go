package cli

import (
	"strings"
	"testing"

	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/test/testenv"
)

// TestTimeoutLimitsWait: a typed --timeout ends a wait, but not with --wait, and not that of a
// candidate or a worker. COORD_TIMEOUT ends none.
func TestTimeoutLimitsWait(t *testing.T) {
	testenv.Long(t)
	testenv.NeedProcesses(t)
	testenv.NeedPrograms(t, "sh")
	t.Setenv("COORD_ENDPOINTS", startMember(t))
	for _, line := range []string{"locks acquire held --ttl 5m", "barriers close closed"} {
		if r := execute(t.Context(), "", words(line)...); r.code != 0 {
			t.Fatalf("%s: %s", line, r.show())
		}
	}

	program, finish := waitingProgram(t)
	leader := start(t, "elect", "led", "--shell", "--", "echo leads; "+program)
	until(t, "there is a leader", func() bool { return strings.Contains(leader.out.String(), "leads") })
	defer leader.wait(t)
	defer finish()

	t.Setenv("COORD_TIMEOUT", "2s")
	var patient []*process
	for _, line := range []string{
		"lock held -- go", "barriers wait closed", "lock held --timeout 2s --wait 1h -- go", "barriers wait closed --timeout 2s --wait 1h",
		"elect led --timeout 2s -- go", "queues pop idle --keep --timeout 2s", "watch /quiet --timeout 2s", "watch /quiet --once",
	} {
		patient = append(patient, start(t, words(line)...))
	}

	limited := map[*process]int{}
	for line, want := range map[string]int{
		"lock held -- go": command.ExitNotAcquired, "barrier pair --count 2 -- go": command.ExitNotAcquired,
		"queues pop empty": command.ExitNotFound, "queues pop empty -- go": command.ExitNotAcquired,
		"barriers wait closed": command.ExitUnavailable, "latches wait unset": command.ExitUnavailable,
		"watch /quiet --once": command.ExitUnavailable,
	} {
		limited[start(t, words("--timeout 4s "+line)...)] = want
	}
	for p, want := range limited {
		if code := p.wait(t); code != want || !strings.Contains(p.err.String(), "gave up after 4s (--timeout)") {
			t.Errorf("%q: got exit code %d and %q; want %d, after --timeout", p.args, code, p.err.String(), want)
		}
	}

	for _, p := range patient {
		if len(p.code) > 0 {
			t.Errorf("%q has ended; want it to wait: %s", p.args, p.err.String())
		}
		p.interrupt()
		p.wait(t)
	}
}

// TestAdviceAddsNoWaitLimit: whoever follows the advice to allow more time must go on waiting.
func TestAdviceAddsNoWaitLimit(t *testing.T) {
	testenv.Long(t)
	url, file, admin, _ := closedMember(t)
	admin("accounts", "set", "shop", "--sessions", "1")
	admin("leases", "grant", "--ttl", "1h", "--token-file", file)

	t.Setenv("COORD_TIMEOUT", "2s")
	got := execute(t.Context(), "", "lock", "a", "-q", "-e", url, "--token-file", file, "--", "go")
	if !strings.Contains(got.err, "wait longer with COORD_TIMEOUT") {
		t.Errorf("got %s, want the advice to raise COORD_TIMEOUT", got.show())
	}
}
