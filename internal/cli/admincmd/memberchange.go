package admincmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/base/manual"
	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/op"
)

// changePoll is well below the time for which a removed member still answers.
const changePoll = 100 * time.Millisecond

// memberChange is a change of the members that a command requests and waits for.
type memberChange struct {
	spec.MemberChange
	remove       bool
	verb, result string                         // for "couldn't VERB n2" and "n2 RESULT"
	done         func(old, now *spec.Seat) bool // false if the change was cancelled; a seat is nil if the name has none
}

// changeCommand completes a command whose first argument is the name of the member that it changes.
func changeCommand(g *command.Globals, c *cobra.Command, describe func(args []string) memberChange) *cobra.Command {
	noWait := c.Flags().Bool("no-wait", false, "return as soon as the cluster has accepted the change")
	c.RunE = g.AsksForever(func(ctx context.Context, a *command.Invocation, args []string) error {
		x := describe(args)
		x.Name = strings.TrimSpace(cmp.Or(x.Name, args[0]))
		a.Progress("waiting for the cluster")
		before, err := readMembers(ctx, a)
		if err != nil {
			return changeFailed(err, x.verb, x.Name)
		}
		ms, err := x.request(ctx, a, before)
		if err == nil && !*noWait {
			ms, err = x.await(ctx, a, ms)
		}
		if err != nil {
			return err
		}
		return x.report(a, before, ms)
	})
	return g.WithFlags(c)
}

func changeFailed(err error, verb, name string) *command.Error {
	out, _ := errors.AsType[*command.Error](adminFailed(err, listMembersCommand, "%s %s", verb, command.Pasteable(name)))
	if e, ok := errors.AsType[*op.Error](err); ok && (e.Code == op.NoMember || e.Code == op.ReconfigInProgress) {
		out.Next = listMembersCommand
	}
	return out
}

func (x *memberChange) request(ctx context.Context, a *command.Invocation, before *spec.Members) (ms *spec.Members, err error) {
	ctx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	client := a.Client
	if before.WaitingFor != "" { // otherwise the client would repeat the request after reconfig_in_progress
		if client, err = coord.New(append(a.ClientOptions(), coord.WithEndpoints(a.ClusterEndpoints()...), coord.WithSingleAttempt())...); err != nil {
			return nil, err
		}
		defer client.Close()
	}
	if x.remove {
		ms, _, err = coord.Ask(ctx, client, spec.DeleteMember, &x.MemberName)
	} else {
		ms, _, err = coord.Ask(ctx, client, spec.PutMember, &x.MemberChange)
	}
	if err == nil {
		return ms, nil
	}
	out := changeFailed(err, x.verb, x.Name)
	if voters, up := countVoters(before); voters > 0 && 2*up <= voters {
		out.Why += " (" + faultTolerance(before) + ")"
		out.Next = "start the missing voters; if their data is lost, see " + manual.Ref("docs/operate/recovery.md#when-the-majority-is-lost")
	}
	return nil, out
}

func (x *memberChange) inProgress(ms *spec.Members) bool {
	return slices.ContainsFunc(ms.Members, func(m spec.Seat) bool { return m.Name == x.Name && m.Role != m.Target })
}

// await prints the progress of the change until it ends, and returns the members then.
func (x *memberChange) await(ctx context.Context, a *command.Invocation, ms *spec.Members) (*spec.Members, error) {
	if a.Cmd.Flags().Changed("timeout") {
		var cancel func()
		ctx, cancel = context.WithTimeout(ctx, a.Timeout)
		defer cancel()
	}
	for shown := ""; x.inProgress(ms); {
		if text := changeProgress(ms); text != shown && ms.WaitingFor != "" {
			shown = text
			a.Note("%s", text)
		}
		a.Progress("%s", catchingUp(x.seatIn(ms)))
		time.Sleep(changePoll)
		next, err := readMembers(ctx, a)
		if err != nil {
			out := changeFailed(err, "wait for the change of", x.Name)
			if errors.Is(ctx.Err(), context.DeadlineExceeded) {
				out.Why = "--timeout is over"
			}
			out.Why, out.Next = out.Why+"; the change continues", listMembersCommand
			return nil, out
		}
		if next.Zxid >= ms.Zxid { // another endpoint may not have the change yet
			ms = next
		}
	}
	return ms, nil
}

// catchingUp says how far a member is whose role changes.
func catchingUp(m *spec.Seat) string {
	switch {
	case m.CopySize > 0:
		return fmt.Sprintf("copying the data to %s: %s of %s", m.Name, phrase.Mebibytes(m.Copied), phrase.Mebibytes(m.CopySize))
	case m.Up && m.Behind > 0 && m.Target != "none":
		return fmt.Sprintf("%s is catching up: %d log entries are left", m.Name, m.Behind)
	}
	return "waiting for the change of " + m.Name
}

func (x *memberChange) seatIn(ms *spec.Members) *spec.Seat {
	if i := slices.IndexFunc(ms.Members, func(m spec.Seat) bool { return m.Name == x.Name }); i >= 0 {
		return &ms.Members[i]
	}
	return nil
}

func (x *memberChange) report(a *command.Invocation, before, ms *spec.Members) error {
	switch {
	case !x.inProgress(ms) && !x.done(x.seatIn(before), x.seatIn(ms)):
		return &command.Error{
			Code: command.ExitConflict, Err: fmt.Errorf("couldn't %s %s", x.verb, x.Name), Why: "another request has cancelled the change",
			Next: listMembersCommand,
		}
	case a.Output == "json":
		return a.Out.Encode(ms)
	case a.Quiet:
	case x.inProgress(ms):
		a.Out.Line("%s", changeProgress(ms))
	default:
		a.Out.Line("%s %s\n%s", x.Name, x.result, faultTolerance(ms))
		if voters, _ := countVoters(ms); voters%2 == 0 {
			a.Out.Line("%d voters tolerate no more failures than %d: use an odd number", voters, voters-1)
		}
		if list := clusterList(ms); list != clusterList(before) {
			a.Out.Line("for the configuration of all members (no restart is needed): --cluster %s", list)
		}
	}
	return nil
}

// clusterList returns the members that have joined, as a value of --cluster.
func clusterList(ms *spec.Members) string {
	var list []string
	for _, m := range ms.Members {
		if m.Role != "none" {
			list = append(list, m.Name+"="+cmp.Or(m.PeerAddr, "HOST:PORT")) // unknown after all addresses have changed
		}
	}
	return strings.Join(list, ",")
}
