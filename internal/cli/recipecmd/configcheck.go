package recipecmd

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"github.com/coord-kv/coord/internal/cli/child"
	"github.com/coord-kv/coord/internal/cli/command"
)

const (
	checkTime      = time.Minute      // the maximum for one check
	recheckPause   = 30 * time.Second // a check can fail for a passing reason, such as a name that doesn't resolve
	maxCheckOutput = 2000             // bytes in a note
)

// checkFlag is the flag --check. It belongs to the last --template before it, or to the first one, or to the variables.
type checkFlag struct{ *runFlags }

func (checkFlag) Type() string   { return "string" }
func (checkFlag) String() string { return "" }

func (f checkFlag) Set(line string) error {
	at := max(0, len(f.templates)-1)
	switch {
	case strings.TrimSpace(line) == "":
		return errors.New("the command is empty")
	case f.checks[at] != "":
		return errors.New("join commands with &&, or put each check after its own --template")
	}
	f.checks[at] = line
	return nil
}

// failedCheck is the error of a check. Its subject is the name of a file, or "variables".
type failedCheck struct{ subject, result, output string }

// Error has the output of the check after the first line.
func (e *failedCheck) Error() string {
	return strings.TrimSpace(fmt.Sprintf("the check of the new %s %s\n%s", e.subject, e.result, e.output))
}

// verify runs the check of a file on a copy of its new contents. env is the environment of the program.
func (m *renderedFile) verify(a *command.Invocation, text []byte, env []string) error {
	candidate, err := m.candidate(text)
	if err != nil {
		return &failedCheck{m.dest, "couldn't begin", err.Error()}
	}
	defer os.Remove(candidate)
	name := `"$COORD_FILE"` // as a variable, the name needs no escaping
	if runtime.GOOS == "windows" {
		name = `"%COORD_FILE%"`
	}
	line := strings.ReplaceAll(m.check, "{}", name)
	if line == m.check {
		line = strings.TrimSpace(line) + " " + name
	}
	return runCheck(a, line, append(env[:len(env):len(env)], "COORD_FILE="+candidate), m.dest, candidate, m.dest)
}

// runCheck runs a check in a shell. renames are pairs of a text in its output and the replacement.
func runCheck(a *command.Invocation, line string, env []string, subject string, renames ...string) error {
	var output bytes.Buffer
	p, err := a.StartProgram(child.Command{
		Args: child.Shell(line), Env: env, Stdout: &output, Stderr: &output, Deadline: time.Now().Add(checkTime),
	})
	if err != nil {
		return &failedCheck{subject, "couldn't begin", err.Error()}
	}
	r := p.Wait()
	said := strings.NewReplacer(renames...).Replace(output.String())
	said = strings.ToValidUTF8(said[max(0, len(said)-maxCheckOutput):], "")
	switch {
	case errors.Is(r.Reason, child.ErrTimeOver):
		return &failedCheck{subject, "took longer than a minute", said}
	case r.Code != 0:
		return &failedCheck{subject, fmt.Sprintf("failed with exit code %d", r.Code), said}
	}
	return nil
}

// candidate writes text to a temporary file, and returns its absolute path. It is next to the destination if possible, so that
// relative includes work.
func (m *renderedFile) candidate(text []byte) (string, error) {
	dest, err := filepath.Abs(m.dest)
	if err != nil {
		return "", err
	}
	pattern := "." + filepath.Base(dest) + "-*"
	f, err := os.CreateTemp(filepath.Dir(dest), pattern)
	if err != nil {
		f, err = os.CreateTemp("", pattern)
	}
	if err != nil {
		return "", err
	}
	_, err = f.Write(text)
	if err = errors.Join(err, f.Close()); err != nil {
		os.Remove(f.Name())
	}
	return f.Name(), err
}
