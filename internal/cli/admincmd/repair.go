package admincmd

import (
	"errors"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/health/platform"
)

// repairCommand returns a line for the operator's shell. Clients choose paths and the names of locks, so every word is quoted as needed.
func repairCommand(a *command.Invocation, args []string) string {
	if len(args) < 2 || args[0] != "coord" || args[1] == "tls" || slices.Contains(args, "--data-dir") { // these don't connect to the cluster
		return shellLine(args)
	}
	// The image has no shell, so whoever uses a member's socket there has come through kubectl exec or docker exec.
	here := platform.Current()
	host, err := os.Hostname()
	if !here.Isolated() || err != nil || !strings.HasPrefix(a.Endpoints[0], "unix:") {
		return a.AdviseLine(shellLine(args))
	}
	redirect := ""
	if len(args) > 2 && (args[1] == "backup" || args[1] == "debug") { // the file belongs outside, and the root is read-only
		redirect, args = " > "+command.Pasteable(args[2]), slices.Concat(args[:2], []string{"-"}, args[3:])
	}
	line := a.AdviseLine(shellLine(args))
	return shellLine(here.Exec(host, redirect == "")) + strings.TrimPrefix(line, "coord") + redirect
}

func shellLine(args []string) string {
	var words []string
	for _, w := range args {
		words = append(words, command.Pasteable(w))
	}
	return strings.Join(words, " ")
}

// unwritable returns the next step if err says that a command can't create its file there, and otherwise usual.
func unwritable(err error, name, usual string) string {
	switch {
	case !errors.Is(err, syscall.EROFS) && !errors.Is(err, os.ErrPermission):
		return usual
	case platform.Current().Isolated():
		return "write to standard output, and redirect it outside of the container: ... /coord " + name + " - > FILE"
	}
	return "name a file in a directory that you can write to"
}
