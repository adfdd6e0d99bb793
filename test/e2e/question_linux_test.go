package e2e

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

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
		"locks break x -e " + second:     "In prod (http://" + second + "): Take",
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
