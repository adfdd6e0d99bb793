package child_test

import (
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
)

// inNamespace returns a command that runs program as a child, and then the script after. Both run in a new PID namespace, as in a
// container. The session and the process group come from outside, so both have the id 0 there.
func inNamespace(t *testing.T, program, after string) *exec.Cmd {
	flags := []string{"--map-root-user", "--pid", "--fork", "--kill-child", "--mount-proc"}
	if out, err := exec.Command("unshare", append(flags, "true")...).CombinedOutput(); err != nil {
		t.Skipf("no PID namespace: %v %s", err, out)
	}
	cmd := exec.CommandContext(t.Context(), "unshare", append(flags, "sh", "-c", `out=$("$0"); `+after, os.Args[0])...)
	cmd.Env = append(os.Environ(), "CHILD_OF_TEST="+program)
	return cmd
}

func TestDaemonInNamespace(t *testing.T) {
	const daemon = `echo $(setsid sh -c 'echo $$; exec sleep 1000 >/dev/null 2>&1' &)`
	if out, err := inNamespace(t, daemon, `grep '^State:.[RSD]' /proc/$out/status`).CombinedOutput(); err != nil {
		t.Errorf("the daemon was stopped: %v %s", err, out)
	}
}

func TestTerminalInNamespace(t *testing.T) {
	user, terminal := openTerminal(t)
	cmd := inNamespace(t, `trap '' TTIN; read x; echo "got $x"`, `echo "$out"`) // in the background, read fails
	cmd.Stdin, cmd.SysProcAttr = terminal, &syscall.SysProcAttr{Setsid: true, Setctty: true}
	io.WriteString(user, "hello\n")
	if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), "got hello") {
		t.Errorf("the program didn't read from the terminal: %v %s", err, out)
	}
}
