package e2e

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/coord-kv/coord/test/holders"
	"github.com/coord-kv/coord/test/testenv"
)

// commandTable has the commands that run a program, with their default --ttl and --grace. A signal
// goes to the command. So if that is killed or paused, its supervisor must stop the program.
var commandTable = holderTable{
	rows: []holderRow{{"commands", startCommandHolders}},
	own: map[string]holderFault{
		"program releases early": {strike: signalHolders(syscall.SIGUSR2), stops: true},
	},
	without: map[string]string{
		"program shuts its client down": "the client belongs to the command, which a signal can only cancel or kill",
		"proxy closes a hold":           "the commands don't use ?hold",
	},
}

func startCommandHolders(cells []*holderCell) {
	for _, cell := range cells {
		col, line := cell.col, cell.commandLine("first", "--", "sh", "-c", slowToStop, binary)
		cell.holder = col.spawn(cell.command(col.link.addr, col.app, line...))
	}
}

// slowToStop is the program of a holder. SIGUSR2 makes it close its session, and work on.
var slowToStop = fmt.Sprintf(`
	stop() { trap '' TERM USR1; sleep %g; echo stopped; exit 1; }
	trap 'echo told; stop' TERM
	trap stop USR1
	trap '"$0" sessions close >&2' USR2
	echo begins
	while :; do sleep 5 & wait; done`, holders.StopTime.Seconds())

// commandLine returns the command that holds a grant under this name.
func (g grantKind) commandLine(holder string, more ...string) []string {
	words := map[string][]string{
		"lock": {binary, "lock", g.name, "--owner", holder},
		"term": {binary, "elect", g.name, "--candidate", holder},
		"run":  {binary, "once", g.name, "--every", "1h", "--owner", holder, "--retry"},
		"item": {binary, "queues", "pop", g.name, "--consumer", holder},
	}
	return slices.Concat(words[g.kind], more)
}

// TestHoldersWithOptions has the ways to end a grant that only the commands have.
func TestHoldersWithOptions(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	cancel := func(_ *cluster, r *command) { r.cmd.Process.Signal(syscall.SIGTERM) }
	wait := func(*cluster, *command) {}
	breakB := func(c *cluster, _ *command) { c.command("locks", "break", "b", "--yes").says(0) }
	for _, test := range []struct {
		name, holder, successor string
		programs                int
		strike                  func(*cluster, *command)
	}{
		{"one of two locks is broken", "lock a b", "lock a", 1, breakB},
		{"outer lock is broken", "lock b --grace 1m -- coord lock a --ttl 2m", "lock a", 1, breakB},
		{"inner lock is broken", "lock a -- coord lock b", "lock a", 1, breakB},
		{"outer command is cancelled", "lock a -- coord lock b", "lock a", 1, cancel},
		{"parallel worker is cancelled", "queues pop jobs --keep --parallel 2", "queues pop jobs", 2, cancel},
		{"drain is over", "queues pop jobs --keep --drain 100ms", "queues pop jobs", 1, cancel},
		{"job takes too long", "queues pop jobs --keep --job-timeout 10s", "queues pop jobs", 1, wait},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			c, stopped := startCluster(t, 1), t.TempDir()
			start := func(line, script string) *command {
				words := strings.Fields(line)
				if i := slices.Index(words, "coord"); i >= 0 {
					words[i] = binary
				}
				return c.command(append(words, "--grace", "1m", "--", "sh", "-c", script, stopped)...)
			}

			// The item says how much longer its program needs to stop, so one outlasts the other.
			for i := range test.programs {
				c.command("queues", "push", "jobs", fmt.Sprint(2*i)).says(0)
			}
			holder := start(test.holder, `more=$(cat)
				trap 'trap "" TERM; sleep $((2 + ${more:-0})); : >"$0/of$COORD_ITEM"; exit 1' TERM
				echo begins; while :; do sleep 5 & wait; done`)
			for range test.programs {
				holder.line()
			}

			var successors []*command
			for range test.programs {
				successors = append(successors, start(test.successor+" --wait "+slowest.String(), `ls "$0/of$COORD_ITEM"`))
			}
			test.strike(c, holder)
			for _, next := range successors {
				next.says(0)
			}
		})
	}
}
