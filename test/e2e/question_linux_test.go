package e2e

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/test/testenv"
)

func TestQuestionNamesCluster(t *testing.T) {
	t.Parallel()
	first, second := testenv.FreeAddr(t), testenv.FreeAddr(t)
	env := []string{"XDG_CONFIG_HOME=" + t.TempDir()}
	expectOutput(t, 0, "", env, binary, "contexts", "add", "prod", "-e", first+","+second)

	for line, want := range map[string]string{
		"rm -R /app":                     "In prod (http://" + first + " and 1 more): Delete /app",
		"history clear /app":             "In prod (http://" + first + " and 1 more): Erase",
		"rm -R /app -e " + second:        "In prod (http://" + second + "): Delete /app",
		"rm -R /app -e unix:/other.sock": "In unix:/other.sock: Delete /app",
	} {
		keys, tty := openPseudoTerminal(t)
		cmd := exec.CommandContext(t.Context(), binary, strings.Fields(line)...)
		cmd.Env = append(os.Environ(), env...)
		cmd.Stdin, cmd.Stderr = tty, tty
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}

		keys.SetReadDeadline(time.Now().Add(slowest))
		question, err := bufio.NewReader(keys).ReadString(']')
		io.WriteString(keys, "n\n")
		if cmd.Wait() == nil || !strings.Contains(question, want) {
			t.Errorf("coord %s: asked %q (%v), and ended with %v; want %q and a failure", line, question, err, cmd.ProcessState, want)
		}
	}
}

func TestBreakHitsOnlyTheHolderOfItsQuestion(t *testing.T) {
	t.Parallel()
	p := startCluster(t, 1).members[0]
	acquire := func(query string) (grant spec.Grant) {
		body, _ := p.must(t, "POST", "/v1/locks/"+query+"&ttl=1h", "", nil)
		if err := json.Unmarshal([]byte(body), &grant); err != nil {
			t.Fatal(err)
		}
		return grant
	}
	end := func(g spec.Grant, secret string) {
		p.must(t, "DELETE", "/v1/sessions/"+g.Session.String(), "", map[string]string{"Coord-Session-Secret": secret})
	}

	// ask runs coord locks break at a terminal, and calls meanwhile before it answers with yes.
	ask := func(args, want string, meanwhile func(), code int) {
		t.Helper()
		keys, tty := openPseudoTerminal(t)
		cmd := exec.CommandContext(t.Context(), binary, strings.Fields("locks break -e "+p.http+" "+args)...)
		cmd.Env = []string{"COORD_TIMEOUT=" + slowest.String()}
		cmd.Stdin, cmd.Stderr = tty, tty
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		keys.SetReadDeadline(time.Now().Add(slowest))
		said, err := "", error(nil)
		for in := bufio.NewReader(keys); err == nil && !strings.Contains(said, want); {
			var b byte
			b, err = in.ReadByte()
			said += string(b)
		}
		meanwhile()
		io.WriteString(keys, "y\n")
		cmd.Wait()
		if err != nil || cmd.ProcessState.ExitCode() != code {
			t.Errorf("coord locks break %s: said %q (%v), and ended with %v; want %q and exit code %d", args, said, err, cmd.ProcessState, want, code)
		}
	}
	expectHolders := func(name, want string) {
		t.Helper()
		got, err := exec.CommandContext(t.Context(), binary, "locks", "show", name, "-o", "raw", "-e", p.http).Output()
		if err != nil || string(got) != want {
			t.Errorf("%s has the holders %q (%v), want %q", name, got, err, want)
		}
	}
	nothing := func() {}

	hung := acquire("a?owner=hung")
	ask("a", fmt.Sprintf(`Take lock "a" from hung (token %d,`, hung.Token), func() {
		end(hung, hung.Secret)
		acquire("a?owner=healthy")
	}, 4)
	expectHolders("a", "healthy\n")
	ask("a --token 1", "nobody holds it with token 1", nothing, 4)
	ask("a", "from healthy", nothing, 0)
	ask("a", "nobody holds it", nothing, 4)

	for name, kind := range map[string]string{"readers": "shared", "slots": "limit=3"} {
		ann := acquire(name + "?owner=ann&" + kind)
		acquire(name + "?owner=bob&" + kind)
		eve := acquire(name + "?owner=eve&" + kind)
		ask(name, "one of 3 holders", func() { end(ann, ann.Secret) }, 4)
		ask(fmt.Sprint(name, " --token ", eve.Token), "from eve", nothing, 0)
		expectHolders(name, "bob\n")
	}

	end(acquire("delayed?owner=lost&delay=1h"), "") // without the secret, the session is killed
	ask("delayed", `End the delay of lock "delayed" after lost`, nothing, 0)
	acquire("delayed?owner=next")

	quick := acquire("kept?owner=quick&at_least=1h")
	end(quick, quick.Secret)
	ask("kept", `End the minimum hold of lock "kept"`, nothing, 0)
	acquire("kept?owner=next")
}
