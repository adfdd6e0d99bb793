package command

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"
)

// CanAsk reports whether a user can read a question and answer it.
func (g *Globals) CanAsk() bool { return IsTerminal(g.IO.In) && IsTerminal(g.IO.Err) }

// Confirm is the rule for what deletes or overwrites: unless yes is set, it asks, and without a
// terminal it refuses. If the command line already says what will be lost, as rm -R does, the
// caller sets yes when it can't ask.
func (a *Invocation) Confirm(yes bool, question string) error {
	if yes {
		return nil
	}
	refusal := &Error{Code: ExitOther, Err: errors.New("nothing was changed")}
	if !a.CanAsk() {
		refusal.Why = "there is no terminal at which to ask: " + OneLine(question)
		refusal.Next, refusal.Again = cmp.Or(a.Again("yes"), "add -y"), true
		return refusal
	}

	a.EndProgress()
	fmt.Fprintf(a.IO.Messages(), "In %s: %s [y/N] ", a.clusterName(), question)
	answer, _ := bufio.NewReader(io.LimitReader(a.IO.In, 1024)).ReadString('\n') // only a yes counts
	answer = strings.ToLower(strings.TrimSpace(answer))
	if answer == "y" || answer == "yes" {
		return nil
	}
	refusal.Why = "the response was not yes"
	return refusal
}
