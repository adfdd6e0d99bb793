package browser

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coord-kv/coord/internal/lab"
)

// The commands of "The same by hand" get the responses that their comments show. The runs have each
// kind of line. They mostly wait, so all of them run at once.
func TestLabSameByHand(t *testing.T) {
	bin := buildCoord(t)
	var runs sync.WaitGroup
	defer runs.Wait()

	names := []string{
		"stale-read/eventual", "two-writers/cas", "paused-holder/fenced", "causal-chain/position",
		"only-eventually/bounded", "majority-lost/eventual", "barrier-queue/plain",
	}
	for _, name := range names {
		runs.Go(func() {
			t.Run(name, func(t *testing.T) {
				server := labServe(t, nil)
				scenario, variant, _ := strings.Cut(name, "/")
				labStart(t, server, scenario, variant)

				p := open(t, server.URL+"/ui/lab/")
				labEnd(p, "")
				repeatByHand(p, bin)
			})
		})
	}
}

// keepResponses wraps curl. Each response goes to a file whose name sorts by the command's line.
const keepResponses = `set -e; curl() { command curl -sS "$@" >"response$((1000 + BASH_LINENO))"; }` + "\n"

var responseComment = regexp.MustCompile(`(?m)^# (\w+): (.*)$`)

// repeatByHand runs the script that the page shows, and compares the responses with its comments.
func repeatByHand(p *page, bin string) {
	t := p.t
	script := eval[string](p, "document.querySelector('.text pre').textContent")
	calls := eval[[]lab.Event](p, "fetch('run').then(r => r.json()).then(run => run.events.filter(e => e.op && e.command))")
	comments := map[string]string{}
	for _, m := range responseComment.FindAllStringSubmatch(script, -1) {
		comments[m[1]] = m[2]
	}
	t.Log(script)

	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-c", keepResponses+script)
	cmd.Dir = t.TempDir()
	cmd.Env = []string{"HOME=" + cmd.Dir, "PATH=" + bin + ":" + os.Getenv("PATH")}
	cmd.WaitDelay = time.Minute
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("the script has failed with %v: %s", err, out)
	}

	files, _ := filepath.Glob(filepath.Join(cmd.Dir, "response*"))
	if len(files) != len(calls) || len(comments) == 0 {
		t.Fatalf("the script has %d comments and made %d requests, want %d", len(comments), len(files), len(calls))
	}
	for i, call := range calls {
		text := labFile(t, files[i])
		var response struct{ Code, Data, Token string }
		if err := json.Unmarshal([]byte(cmp.Or(text, "{}")), &response); err != nil {
			t.Fatalf("%s got %s: %v", call.ID, text, err)
		}

		// The comment has the error, or else the value that was read or sent.
		got := cmp.Or(response.Data, call.Value)
		if call.Op == "lock" {
			got = fmt.Sprint("token ", response.Token)
		}
		if cmp.Or(response.Code, got) != comments[call.ID] {
			t.Errorf("%s got %s, but the page says %q", call.ID, text, comments[call.ID])
		}
	}
}
