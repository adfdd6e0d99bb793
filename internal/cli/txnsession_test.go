package cli

import (
	"os"
	"strings"
	"testing"
	"time"
)

// eval sets the variables that a command prints for a shell.
func (d *drill) eval(line string) {
	for assignment := range strings.Lines(d.must(line)) {
		name, value, _ := strings.Cut(strings.TrimPrefix(assignment, "export "), "=")
		d.Setenv(name, strings.Trim(value, "'\n"))
	}
}

func TestTxnKeyAndSession(t *testing.T) {
	const (
		lasting   = `{"op":"create","path":"/a/","sequence":true,"parents":true}`
		ephemeral = `{"op":"create","path":"/a/","sequence":true,"parents":true,"kind":"ephemeral"}`
		acquire   = "coord locks acquire x --shared --ttl 1h -o raw"
	)
	for _, test := range []struct {
		name, open, ops, flags string
		nodes                  int // after two runs
		message                string
	}{
		{name: "session of a lock", open: acquire, ops: lasting, nodes: 1},
		{name: "named session", open: acquire, ops: lasting, flags: "--session $COORD_SESSION", nodes: 2},
		{name: "own session", open: "coord sessions open -o raw", ops: lasting, nodes: 2},
		{name: "ephemeral node", open: acquire, ops: ephemeral, nodes: 2},
		{name: "both kinds", open: acquire, ops: ephemeral + "," + lasting, message: "a key ends with its session"},
	} {
		t.Run(test.name, func(t *testing.T) {
			runDrill(t, 1, nil, func(d *drill) {
				d.check(os.WriteFile("txn.json", []byte(`{"ops":[`+test.ops+`]}`), 0o600))
				for range 2 {
					d.Setenv("COORD_SESSION", "")
					d.eval(test.open)
					d.shows(d.shell("coord txn -f txn.json --idempotency-key k "+os.ExpandEnv(test.flags)), test.message)
				}

				if got := strings.Fields(d.shell("coord ls /a").out); len(got) != test.nodes {
					t.Errorf("two runs with one key have created %q; want %d nodes", got, test.nodes)
				}
			})
		})
	}

	t.Run("lost lock", func(t *testing.T) {
		runDrill(t, 1, nil, func(d *drill) {
			d.check(os.WriteFile("txn.json", []byte(`{"ops":[`+lasting+`]}`), 0o600))
			d.eval(acquire)
			d.must("coord sessions close")

			d.shows(d.shell("coord txn -f txn.json --idempotency-key k"), "session_expired")
			d.expectDeleted("/a")
		})
	})

	t.Run("unknown outcome", func(t *testing.T) {
		runDrill(t, 1, nil, func(d *drill) {
			d.check(os.WriteFile("txn.json", []byte(`{"ops":[`+lasting+`]}`), 0o600))
			d.eval(acquire)
			d.nodes[0].syncTime.Store(int64(3 * time.Second))

			d.shows(d.shell("coord txn -f txn.json --timeout 1s"), os.ExpandEnv("--session $COORD_SESSION --idempotency-key"))
		})
	})
}
