package guards

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/coord-kv/coord/internal/cli"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/test/testenv"
)

// commands has the arguments of each command. With a leading plus sign, it needs the scene's session.
var commands = map[string][]sample{
	"set":      {{"/x new", node}},
	"create":   {{"/x new", nothing}, {"/x/n- -s", node}},
	"rm":       {{"/x", node}, {"/x -R -y", largeTree}},
	"acls set": {{"/x world:anyone:cdrwa", nodeACL}},

	"config set":      {{"x a=new", configuration}},
	"config rm":       {{"x a", configuration}},
	"config rollback": {{"x 1", configuration}},
	"queues push":     {{"x new", nothing}},
	"queues fail":     {{"x 99-0000000000", received}},

	"locks acquire":    {{"x", nothing}},
	"locks release":    {{"+x", locked}},
	"locks break":      {{"x", locked}},
	"elections resign": {{"+x", leading}},

	"sessions open": {{"", sessions}},
	"leases grant":  {{"", sessions}},

	"accounts add":       {{"y", account}},
	"accounts token add": {{"x t", account}},
}

var otherCommands = []string{
	// See operationWrites.
	"txn",

	// These run a program, and --ttl is the timeout of their session. Package e2e tests them.
	"lock", "elect", "once", "barrier", "queues pop", "groups join", "services register", "shards run",

	// Their flags only have the names of guards.
	"zookeeper export",
}

func commandWrites(t *testing.T) (all []write) {
	for _, name := range commandsBelow(t, "") {
		kinds, flags := guardsAmong(complete(t, name, "--"))
		if len(kinds) == 0 || slices.Contains(otherCommands, name) {
			continue
		}
		if commands[name] == nil {
			t.Errorf("coord %s has no row in commands", name)
		}

		for _, s := range commands[name] {
			args, inSession := strings.CutPrefix(s.text, "+")
			x := write{name: "coord " + name + " " + args, kinds: kinds, scene: s.scene, send: func(c *writer, g guard) error {
				if inSession {
					c.Setenv("COORD_SESSION", c.vars["session"])
					c.Setenv("COORD_SESSION_SECRET", secret)
				}
				return c.command("", append(strings.Fields(name+" "+args), flags[g.kind], g.value)...)
			}}

			rows := []write{x}
			if name == "set" {
				rows = x.asUpsert()
			}
			for _, x := range rows {
				all = append(all, x)
				if slices.Contains(kinds, key) {
					all = append(all, x.underLock())
				}
			}
		}
	}
	return all
}

// commandsBelow returns the commands that the help of a command lists, and those below them.
func commandsBelow(t *testing.T, parent string) (all []string) {
	var help strings.Builder
	cli.Run(t.Context(), append(strings.Fields(parent), "--help"), command.Stdio{Out: &help, Err: io.Discard})
	if parent != "" && !strings.Contains(help.String(), "\nCommands:") {
		return nil // the completion of an argument would ask a member
	}

	for _, word := range complete(t, parent, "") {
		name := strings.TrimSpace(parent + " " + word)
		all = append(append(all, name), commandsBelow(t, name)...)
	}
	return all
}

// complete returns the subcommands or flags that a shell would offer.
func complete(t *testing.T, name, prefix string) (words []string) {
	var out strings.Builder
	args := append(strings.Fields("__complete "+name), prefix)
	cli.Run(t.Context(), args, command.Stdio{Out: &out, Err: io.Discard})

	for line := range strings.Lines(out.String()) {
		if word, _, described := strings.Cut(line, "\t"); described {
			words = append(words, word)
		}
	}
	return words
}

// underLock returns the same command in the environment of coord lock, which has a new session for
// each run.
func (x write) underLock() write {
	send := x.send
	x.name += " under a lock"
	x.locked = true
	x.send = func(c *writer, g guard) error {
		file := filepath.Join(c.TempDir(), "secret")
		c.check(os.WriteFile(file, []byte(secret), 0o600))
		slices.Reverse(c.runs)
		c.Setenv("COORD_SESSION", c.runs[0])
		c.Setenv("COORD_SESSION_SECRET_FILE", file)
		c.Setenv("COORD_OUTER_SESSIONS", "")
		return send(c, g)
	}
	return x
}

func TestSeveralFences(t *testing.T) {
	testenv.HideSettings(t.TempDir())
	inWorld(t, write{}, func(w *world) {
		valid := w.begin(fence).value
		for _, tokens := range [][2]string{{"lost=1", valid}, {valid, "lost=1"}, {valid, valid}} {
			err := w.first.command("", "set", "/x", "new", "--fence", tokens[0], "--fence", tokens[1])
			if want := tokens[0] == tokens[1]; (err == nil) != want {
				w.Errorf("with the tokens %q, the error is %v; want success: %t", tokens, err, want)
			}
		}
	})
}

// TestKeyWithOtherFences: a repetition gets the first response, however many tokens each has.
func TestKeyWithOtherFences(t *testing.T) {
	inWorld(t, write{}, func(w *world) {
		valid := w.begin(fence).value
		for i, line := range []string{
			"PUT /nodes/x new",
			`POST /txn {"ops":[{"op":"get","path":"/x"},{"op":"set","path":"/x"}]}`,
			`POST /txn {"checks":[{"path":"/missing"}],"else":[{"op":"set","path":"/x"}]}`,
		} {
			for first := range 3 {
				send := func(tokens int) string {
					response, err := w.first.http(line, http.Header{
						"Idempotency-Key": {fmt.Sprint(i, "-", first)}, "Coord-Fencing-Token": slices.Repeat([]string{valid}, tokens),
					})
					w.check(err)
					return response.Body.String()
				}

				want := send(first)
				for next := range 3 {
					if got := send(next); got != want {
						w.Errorf("%s with %d tokens, and then %d: got %s, want %s", line, first, next, got, want)
					}
				}
			}
		}
	})
}

func TestKeyResumesDeletion(t *testing.T) {
	testenv.HideSettings(t.TempDir())
	inWorld(t, write{scene: largeTree}, func(w *world) {
		remove := func(token string) error {
			return w.first.command("", "rm", "-R", "/x", "-y", "--idempotency-key", "k", "--fence", token)
		}

		token := w.begin(fence).value
		w.race = func() { w.must("DELETE /locks/fence?force") }
		w.raceAt.Store(2) // the first step
		if remove(token) == nil {
			w.Fatal("the deletion has gone on without its lock")
		}

		w.check(remove("fence=" + w.must(acquireFence)["token"]))
		if _, err := w.second.http("GET /nodes/x", nil); err == nil {
			w.Error("the second run with the key has left /x")
		}
	})
}

func TestSetWithZeroTTL(t *testing.T) {
	testenv.HideSettings(t.TempDir())
	inWorld(t, write{}, func(w *world) {
		before := w.state()
		w.check(w.wasRefused(before, w.first.command("", "set", "/x", "new", "--ttl", "0")))
	})
}

func (c *writer) command(input string, args ...string) error {
	var messages strings.Builder
	ctx := command.WithClientOptions(c.Context(), c.clientOptions()...)
	if code := cli.Run(ctx, args, command.Stdio{In: strings.NewReader(input), Out: io.Discard, Err: &messages}); code != 0 {
		return fmt.Errorf("coord %q exits with %d: %s", args, code, &messages)
	}
	return nil
}
