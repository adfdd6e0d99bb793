package wrapper

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/internal/cli/child"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/op"
)

// Flags are the flags of commands that run a program while they hold something.
type Flags struct {
	ttl, grace, MaxWait time.Duration
	NotGot              int
	Holder              string // name for people
	shell               bool
}

// AddTo adds the flags to c. nameFlag is the flag for the name of the holder.
func (w *Flags) AddTo(c *cobra.Command, nameFlag, nameHelp string) {
	f := c.Flags()
	f.DurationVar(&w.MaxWait, "wait", 0, "maximum time to wait (default: no limit)")
	f.IntVarP(&w.NotGot, "conflict-exit-code", "E", command.ExitNotAcquired, "exit code if the wait ends without success; use -E 0 -q to skip silently")
	w.AddWithoutWait(c, nameFlag, nameHelp)
}

// AddWithoutWait is AddTo for a command that never gives up waiting.
func (w *Flags) AddWithoutWait(c *cobra.Command, nameFlag, nameHelp string) {
	f := c.Flags()
	f.DurationVar(&w.ttl, "ttl", op.DefaultSessionTimeout, "how long the lock (or leadership, item, membership) is kept if this command is killed or cut off")
	f.DurationVar(&w.grace, "grace", child.DefaultGrace, "time between SIGTERM and SIGKILL")
	f.StringVar(&w.Holder, nameFlag, "", nameHelp+" (default: a unique name)")
	f.BoolVar(&w.shell, "shell", false, "run the words after -- as a command line of /bin/sh")
}

// TTL returns the value of --ttl.
func (w *Flags) TTL() time.Duration { return w.ttl }

// Grace returns the value of --grace.
func (w *Flags) Grace() time.Duration { return w.grace }

// CheckFlags returns a usage error for invalid flags.
func (w *Flags) CheckFlags(c *cobra.Command) error {
	for name, d := range map[string]time.Duration{"wait": w.MaxWait, "grace": w.grace} {
		if d < 0 {
			return command.UsageError(c, fmt.Errorf("--%s %s: use 0 or more", name, d))
		}
	}
	if err := command.CheckTTL("ttl", w.ttl); err != nil {
		return command.UsageError(c, err)
	}
	if w.NotGot < 0 || w.NotGot > 255 {
		return command.UsageError(c, fmt.Errorf("--conflict-exit-code %d: use 0 to 255", w.NotGot))
	}
	if w.Holder == "" {
		w.Holder = uniqueName()
	}
	if at := c.ArgsLenAtDash(); at >= 0 && !w.shell { // before the command waits, or receives an item
		program := c.Flags().Args()[at]
		if err := exec.Command(program).Err; err != nil {
			return CannotRun(program, err)
		}
	}
	return nil
}

// CheckProgram is for a worker, which must not take work that it can't do. CheckFlags looks only
// for programs in PATH, because the file of another one may appear while a command waits.
func (w *Flags) CheckProgram(args []string) error {
	if len(args) == 0 || w.shell {
		return nil
	}
	if _, err := exec.LookPath(args[0]); err != nil {
		return CannotRun(args[0], err)
	}
	return nil
}

// uniqueName returns a unique name for this process. Containers can have the same host name and
// process number, so only the random part makes it unique. The other parts are for people.
func uniqueName() string {
	host, _ := os.Hostname()
	return fmt.Sprintf("%s:%d-%s", host, os.Getpid(), strings.ToLower(rand.Text()[:8]))
}

// Limited returns ctx, which also ends after MaxWait if the wait has a limit.
func (w *Flags) Limited(ctx context.Context, a *command.Invocation) (context.Context, context.CancelFunc) {
	if a.Cmd.Flags().Changed("wait") || w.MaxWait > 0 {
		return context.WithTimeout(ctx, w.MaxWait)
	}
	return ctx, func() {}
}
