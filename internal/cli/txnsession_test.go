package cli

import (
	"bytes"
	"context"
	"encoding/base64"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/barrier"
	"github.com/coord-kv/coord/coord/election"
	membership "github.com/coord-kv/coord/coord/group"
	"github.com/coord-kv/coord/coord/lock"
	"github.com/coord-kv/coord/coord/once"
	"github.com/coord-kv/coord/coord/queue"
	"github.com/coord-kv/coord/internal/cli/command"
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

// wrap opens a session, and sets the variables of a program that runs under it.
func (d *drill) wrap(c *coord.Client) *coord.Session {
	s, err := c.Session(d.Context())
	d.check(err)
	d.check(os.WriteFile("secret", []byte(base64.RawURLEncoding.EncodeToString(s.Secret())+"\n"), 0o600))

	d.Setenv("COORD_SESSION", s.ID())
	d.Setenv("COORD_SESSION_SECRET_FILE", "secret")
	d.Setenv("COORD_OUTER_SESSIONS", "")
	d.Setenv("COORD_GRANTS", command.FormatGrants([]command.Grants{{Session: s.ID()}}))
	return s
}

// lateConn calls meanwhile before it sends an invoice.
type lateConn struct {
	net.Conn
	meanwhile func()
}

func (c lateConn) Write(p []byte) (int, error) {
	if bytes.Contains(p, []byte("/invoices/")) {
		c.meanwhile()
	}
	return c.Conn.Write(p)
}

// invoice runs a transaction with a key, and calls meanwhile while that is on its way.
func (d *drill) invoice(meanwhile func(), flags ...string) result {
	ctx := command.WithClientOptions(d.Context(), coord.WithDialer(func(_ context.Context, _, addr string) (net.Conn, error) {
		conn, err := d.dial(nil, addr)
		return lateConn{conn, meanwhile}, err
	}))
	const txn = `{"ops":[{"op":"create","path":"/invoices/","sequence":true,"parents":true}]}`
	return execute(ctx, txn, append([]string{"txn", "--idempotency-key", "march"}, flags...)...)
}

func withClient(t *testing.T, name string, f func(*drill, *coord.Client)) {
	t.Run(name, func(t *testing.T) {
		t.Setenv("TMPDIR", t.TempDir())
		runDrill(t, 1, nil, func(d *drill) {
			c, err := coord.New(d.dialer(), coord.WithEndpoints("http://n1:7070"))
			d.check(err)
			defer c.Close()
			f(d, c)
		})
	})
}

// TestTxnKeyKeepsGuard: whatever a run holds, its transaction fails once the session has ended, and
// takes effect once in the later runs.
func TestTxnKeyKeepsGuard(t *testing.T) {
	errOf := func(_ any, err error) error { return err }
	for name, hold := range map[string]func(*drill, *coord.Session){
		"lock":    func(d *drill, s *coord.Session) { d.check(errOf(lock.New(s, "term:a, b=%").Lock(d.Context()))) },
		"elect":   func(d *drill, s *coord.Session) { d.check(errOf(election.New(s, "x").Campaign(d.Context()))) },
		"once":    func(d *drill, s *coord.Session) { d.check(errOf(once.New(s, "a, b", time.Second).Begin(d.Context()))) },
		"group":   func(d *drill, s *coord.Session) { d.check(errOf(membership.Join(d.Context(), s, "x", "me"))) },
		"barrier": func(d *drill, s *coord.Session) { d.check(barrier.NewDouble(s, s.ID(), 1).Enter(d.Context())) },
		"item": func(d *drill, s *coord.Session) {
			d.must("coord queues push x job")
			d.check(errOf(queue.New(s, "x").Receive(d.Context())))
		},
		"acquire under a command": func(d *drill, _ *coord.Session) { d.eval("coord locks acquire /a/b --scheme kazoo -o raw") },
		"second slot": func(d *drill, _ *coord.Session) {
			d.Setenv("COORD_SESSION", "")
			d.must("coord locks acquire x --limit 9 --ttl 1h")
			d.eval("coord locks acquire x --limit 9 -o raw")
		},
		"last lock released": func(d *drill, _ *coord.Session) {
			d.Setenv("COORD_SESSION", "")
			d.eval("coord locks acquire x -o raw")
			d.eval("coord locks acquire y -o raw")
			d.must("coord locks release y")
		},
	} {
		withClient(t, name, func(d *drill, c *coord.Client) {
			d.eval("coord locks acquire outer --ttl 1h -o raw")
			outer := os.ExpandEnv("--fence=outer=$COORD_FENCING_TOKEN")
			end := func() { d.shell("coord sessions kill") }

			for _, flags := range [][]string{nil, {outer}} {
				hold(d, d.wrap(c))
				if r := d.invoice(end, flags...); !strings.Contains(r.err, "stale_token") {
					d.shows(r, "session_expired")
				}
				d.expectDeleted("/invoices")
			}

			for run := range 2 {
				hold(d, d.wrap(c))
				if run == 0 {
					d.shows(d.invoice(func() {}, "--fence=outer=1"), "stale_token")
				}
				d.shows(d.invoice(func() {}), "/invoices/0000000000")
				d.expectDeleted("/history/groups")
				end()
			}
		})
	}

	withClient(t, "leader that stops for a transfer", func(d *drill, c *coord.Client) {
		next := d.wrap(c)
		s := d.wrap(c)
		term, err := election.New(s, "x").Campaign(d.Context())
		d.check(err)
		locks := []command.ScriptLock{{Name: term.Token().Dir, Token: command.Decimal(term.Token().Zxid), Term: true}}
		d.Setenv("COORD_GRANTS", command.FormatGrants([]command.Grants{{Session: s.ID(), Locks: locks}}))
		go election.New(next, "x", election.Candidate("next")).Campaign(d.Context())
		d.until("the transfer begins", func() bool { return d.shell("coord elections transfer x --to next").code == 0 })

		d.shows(d.invoice(func() {}), "/invoices/0000000000")
	})
}

func TestTxnFencesOfProcess(t *testing.T) {
	const done = "/invoices/0000000000"
	withClient(t, "lock of a parallel job", func(d *drill, c *coord.Client) {
		d.wrap(c)
		d.must("coord locks acquire other")
		d.shows(d.invoice(func() { d.shell("coord locks release other") }), done)
	})
	withClient(t, "all released", func(d *drill, c *coord.Client) {
		d.wrap(c)
		d.eval("coord locks acquire x -o raw")
		d.must("coord locks release x")
		d.shows(d.invoice(func() {}), done)
	})
	withClient(t, "member with the name of a lock node", func(d *drill, c *coord.Client) {
		_, err := membership.Join(d.Context(), d.wrap(c), "g", "block-0000000001")
		d.check(err)
		d.must("coord set -p /history/groups/g mine")
		d.shows(d.invoice(func() {}), done)
		d.shows(d.shell("coord get /history/groups/g"), "mine")
	})
	withClient(t, "exported secret", func(d *drill, c *coord.Client) {
		d.Setenv("COORD_SESSION_SECRET", command.SessionSecret(d.wrap(c).ID()))
		d.check(os.WriteFile("txn.json", []byte(`{"ops":[{"op":"create","path":"/a"},{"op":"create","path":"/b","kind":"ephemeral"}]}`), 0o600))
		d.shows(d.shell("coord txn -f txn.json --idempotency-key k"), "/b\nonly in this run")
	})
	withClient(t, "inherited secret", func(d *drill, c *coord.Client) {
		d.eval("coord locks acquire s -o raw")
		d.wrap(c)
		d.must("coord sessions keepalive")
		d.must("coord sessions keepalive " + os.Getenv("COORD_LOCK_SESSION"))
	})
	withClient(t, "one of two broken", func(d *drill, c *coord.Client) {
		for _, name := range []string{"script", "/history/wrapped"} {
			d.eval("coord locks acquire -o raw " + name)
			d.eval("coord locks acquire -o raw --shared second")
			d.must("coord locks break -y " + name)
			d.shows(d.invoice(func() {}), "stale_token")

			d.eval("coord locks acquire -o raw " + name)
			d.shows(d.invoice(func() {}, "--idempotency-key", name), "create /invoices/")
			d.wrap(c)
		}
	})

	for name, outer := range map[string]struct{ endpoints, file, want string }{
		"outer lock lost":               {"", "secret", "stale_token"},
		"outer command ended":           {"", "gone", done},
		"outer lock in another cluster": {"other", "secret", done},
	} {
		withClient(t, name, func(d *drill, c *coord.Client) {
			d.Setenv("COORD_GRANTS", command.FormatGrants([]command.Grants{
				{Session: "s-99", Endpoints: outer.endpoints, SecretFile: outer.file, Locks: []command.ScriptLock{{Name: "x", Token: "1"}}},
				{Session: d.wrap(c).ID()},
			}))
			d.shows(d.invoice(func() {}), outer.want)
		})
	}
}

func TestTxnOfAnotherAccount(t *testing.T) {
	t.Setenv("COORD_ENDPOINTS", startMember(t))
	t.Setenv("COORD_TIMEOUT", slowest.String())
	s := lockScript{t}
	ops, app := s.must("accounts", "add", "ops"), s.must("accounts", "add", "app")
	t.Setenv("COORD_TOKEN", strings.TrimSpace(ops))
	s.must("rules", "set", "/", "ops=admin")
	s.must("rules", "set", "/app", "app=write")
	s.acquire("x", "--ttl", "1h")

	t.Setenv("COORD_TOKEN", strings.TrimSpace(app))
	for secret, want := range map[string]bool{os.Getenv("COORD_SESSION_SECRET"): true, "wrong": false} {
		t.Setenv("COORD_SESSION_SECRET", secret)
		r := execute(t.Context(), `{"ops":[{"op":"create","path":"/app/v","parents":true}]}`, "txn", "--idempotency-key", "k")
		if (r.code == 0) != want || (want && !strings.Contains(r.err, "may not read")) {
			t.Errorf("got\n%s\nwant success with a note: %t", r.show(), want)
		}
	}
}
