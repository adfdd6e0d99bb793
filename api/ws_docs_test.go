package api

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"github.com/coord-kv/coord/test/testenv"
)

const wsDocs = "../docs/reference/websocket.md"

// TestWebSocketDocs runs the conversations of docs/reference/websocket.md, each on its own
// connection. Lines after → are sent, and the responses must be the lines after ←, where "…"
// matches any text. Lines after "$ " are run like those of TestTour.
func TestWebSocketDocs(t *testing.T) {
	f := newFixture(t, func(c *Config) { c.Limits.Bookmark = time.Hour })
	w := &wsScenario{fixture: f}
	said := 0
	for _, block := range blocksOf(t, "json") {
		ws := f.dial(wsJSON)
		for i, lines := 0, strings.Split(block, "\n"); i < len(lines); i++ {
			switch line := lines[i]; {
			case strings.HasPrefix(line, "→ "):
				line = strings.NewReplacer("$SECRET", w.secret, "$SESSION", w.session).Replace(line)
				if err := ws.WriteMessage(websocket.TextMessage, []byte(strings.TrimPrefix(line, "→ "))); err != nil {
					t.Fatal(err)
				}
			case strings.HasPrefix(line, "← "):
				ws.SetReadDeadline(time.Now().Add(wsPatience))
				_, p, err := ws.ReadMessage()
				if err != nil {
					t.Fatalf("%v instead of %s", err, line)
				}
				if !pattern(strings.TrimPrefix(line, "← ")).Match(p) {
					t.Errorf("got  %s\nwant %s", p, strings.TrimPrefix(line, "← "))
				}
				w.mask(string(p)) // stores the secret and the session
				said++
			case strings.HasPrefix(line, "$ "):
				i++
				(&shell{f: f, vars: map[string]string{}}).run(t, strings.TrimPrefix(line, "$ "), lines[i])
			}
		}
	}
	if said < 30 {
		t.Errorf("the page has only %d answers", said)
	}
}

// blocksOf returns the fenced blocks of docs/reference/websocket.md in this language.
func blocksOf(t *testing.T, language string) (all []string) {
	page, err := os.ReadFile(wsDocs)
	if err != nil {
		t.Fatal(err)
	}
	for _, block := range strings.Split(string(page), "```"+language+"\n")[1:] {
		block, _, _ = strings.Cut(block, "\n```")
		all = append(all, block)
	}
	return all
}

// TestWebSocketDocsBrowser runs the script of the page with Node, whose WebSocket works like that of a browser.
func TestWebSocketDocsBrowser(t *testing.T) {
	testenv.Long(t)
	node, err := exec.LookPath("node")
	if err != nil {
		t.Skip("node isn't installed, so the script of docs/reference/websocket.md is not run")
	}
	if !hasWebSocket(node) {
		t.Skip("this version of node has no WebSocket, so the script of docs/reference/websocket.md is not run")
	}
	example, err := os.ReadFile("../docs/examples/websocket.js")
	if err != nil {
		t.Fatal(err)
	}

	f := newFixture(t)
	f.must("PUT", "/v1/cluster/limits", `{"session_min":"1h"}`) // no expiry hides a missing release
	run := func(fault, want string) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()

		script := strings.ReplaceAll(fmt.Sprintf(beforeWrite, fault)+string(example), "localhost:7070", f.addr)
		out, err := exec.CommandContext(ctx, node, "--no-warnings", "--experimental-websocket", "-e", script).CombinedOutput()
		if err != nil || !pattern(want).MatchString(strings.TrimSpace(string(out))) {
			t.Fatalf("with the fault %q: %v\n got %s\nwant %s", fault, err, out, want)
		}
	}

	run(`await fetch("http://localhost:7070/v1/locks/editor?force", { method: "DELETE" })`, "…failed: stale_token…")
	if code := f.send("GET", "/v1/nodes/draft", "").code(); code != "no_node" {
		t.Errorf("reading the draft after a write without the lock: code %q, want no_node", code)
	}

	// Each run needs the lock, so it shows that the one before has released it.
	run(`text = text.replace("/draft", "/no/parent")`, "failed: no_node…")
	for range 2 {
		run("", blocksOf(t, "text")[0])
	}
	run("return this.close()", "…failed: outcome_unknown…")
}

// beforeWrite is a script that runs a statement just before a page sends its write.
const beforeWrite = `{
  const send = WebSocket.prototype.send;
  WebSocket.prototype.send = async function (text) {
    if (text.includes('"create"')) { %s }
    send.call(this, text);
  };
}
`

// hasWebSocket reports whether this version of node has WebSocket.
func hasWebSocket(node string) bool {
	out, err := exec.Command(node, "--no-warnings", "--experimental-websocket", "-p", "typeof WebSocket").Output()
	return err == nil && strings.TrimSpace(string(out)) == "function"
}
