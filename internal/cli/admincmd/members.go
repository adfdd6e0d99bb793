package admincmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/cli/command"
)

const listMembersCommand = "coord members ls"

func newMembers(g *command.Globals) *cobra.Command {
	c := command.Parent(&cobra.Command{
		Use:   "members",
		Short: "List, add, replace and remove the members of the cluster",
		Long: `List the members of the cluster, and change them while it serves.

Only administrators may change the members. In a cluster without rules, run the commands on a member's machine, as its
user, with -e unix:DATA_DIR/admin.sock.

One change runs at a time. The commands wait until it is complete, or for --timeout if that flag is given. If they
stop waiting, the change continues.`,
	})
	c.AddCommand(addMember(g), promoteMember(g), replaceMember(g), removeMember(g), leadMember(g), mayStop(g))
	return g.ListsAlone(c, &cobra.Command{
		Use:   "ls",
		Short: "List the members, and what a change of them waits for",
		Long: `List the members of the cluster, and what a change of them waits for. BEHIND counts log entries. LEVEL is the newest
state version that a member supports.`,
		Example: "  coord members ls\n  coord -e unix:/var/lib/coord/admin.sock members ls",
		Args:    command.NoArgs,
		RunE:    g.Asks(listMembers),
	})
}

func listMembers(ctx context.Context, a *command.Invocation, _ []string) error {
	ms, err := readMembers(ctx, a)
	if err != nil {
		return command.Failed(err, "list the members")
	}
	if !hasMajority(ms) {
		ms = cmp.Or(askForMajority(ctx, a), ms)
	}
	if a.Output == "json" {
		return a.Out.Encode(ms)
	}
	rows := [][]string{{"NAME", "ROLE", "ADDRESS", "UP", "BEHIND", "LEVEL"}}
	for _, m := range ms.Members {
		row := []string{m.Name, roleCell(&m), command.Dash(m.PeerAddr), "no", "-", "-"}
		if m.Up {
			row[3], row[4] = "yes", fmt.Sprint(m.Behind)
		}
		if m.Level > 0 {
			row[5] = fmt.Sprint(m.Level)
		}
		rows = append(rows, row)
	}
	a.Out.Table(rows)
	if voters, _ := countVoters(ms); voters > 0 {
		a.Out.Line("%s", faultTolerance(ms))
	}
	if ms.WaitingFor != "" {
		a.Out.Line("%s", changeProgress(ms))
	}
	return nil
}

func readMembers(ctx context.Context, a *command.Invocation) (*spec.Members, error) {
	ctx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	ms, _, err := coord.Ask(ctx, a.Client, spec.ShowMembers, &spec.None{})
	return ms, err
}

func hasMajority(ms *spec.Members) bool {
	voters, up := countVoters(ms)
	return 2*up > voters
}

// askForMajority returns the list of any endpoint that sees a majority, or nil. A member that is cut off or stalled takes all
// others for down.
func askForMajority(ctx context.Context, a *command.Invocation) *spec.Members {
	ctx, cancel := context.WithTimeout(ctx, quickProof)
	defer cancel()
	endpoints := a.ClusterEndpoints()
	answers := make(chan *spec.Members, len(endpoints))
	for _, endpoint := range endpoints {
		go func() {
			ms, _ := command.AskMember(ctx, a.Globals, endpoint, spec.ShowMembers, &spec.None{}) // the first response stands then
			answers <- ms
		}()
	}
	for range endpoints {
		if ms := <-answers; ms != nil && hasMajority(ms) {
			return ms
		}
	}
	return nil
}

func roleCell(m *spec.Seat) string {
	role := m.Role
	if m.Leader {
		role = "leader"
	}
	switch {
	case m.Target == "none":
		return role + ", leaving"
	case m.Role != m.Target:
		return "future " + m.Target
	}
	return role
}

func countVoters(ms *spec.Members) (voters, up int) {
	for _, m := range ms.Members {
		if m.Role == "voter" {
			voters++
			if m.Up {
				up++
			}
		}
	}
	return voters, up
}

// faultTolerance says how many voters may fail.
func faultTolerance(ms *spec.Members) string {
	voters, up := countVoters(ms)
	counts := fmt.Sprintf("%s, %d up: ", phrase.Plural(voters, "voter"), up)
	switch spare := up - voters/2 - 1; {
	case spare < 0:
		return counts + "no majority, so writes are refused"
	case spare == 0:
		return counts + "the next failure stops writes"
	case spare == 1:
		return counts + "any one may fail"
	default:
		return counts + fmt.Sprintf("any %d may fail", spare)
	}
}

func changeProgress(ms *spec.Members) string {
	text := "waiting for " + ms.WaitingFor
	for _, m := range ms.Members {
		if m.CopySize >= 1<<20 && m.Role != m.Target {
			text += fmt.Sprintf(": copied %d%% of %d MiB", 10*m.Copied/m.CopySize*10, m.CopySize>>20)
		}
	}
	return text
}

func addMember(g *command.Globals) *cobra.Command {
	learner := false
	c := changeCommand(g, &cobra.Command{
		Use:   "add NAME [ADDR]",
		Short: "Add a voter or a learner",
		Long: `Add a member. Start it on an empty directory, before or after this command, with a --cluster list of all members
including itself. It copies the data, and then gets its vote. ADDR is its peer address, which is shown until the member
reports its own.

A single member has no peer port: first restart it with the new list. Exit code 4: the name is taken, or there are 7
voters already.`,
		Example: "  coord members add n4\n  coord members add far1 10.1.0.1:7071 --learner",
		Args: func(c *cobra.Command, args []string) error {
			if len(args) > 1 {
				return positional("name", "address")(c, args)
			}
			return positional("name")(c, args)
		},
	}, func(args []string) memberChange {
		x := memberChange{verb: "add", result: "has joined", done: func(_, now *spec.Seat) bool { return now != nil }}
		if name, addr, ok := strings.Cut(args[0], "="); ok && len(args) == 1 { // as in a cluster list
			x.Name, x.PeerAddr = name, addr
		} else if len(args) > 1 {
			x.PeerAddr = args[1]
		}
		if learner {
			x.Learner = &learner
		}
		return x
	})
	c.Flags().BoolVar(&learner, "learner", false, "the member serves clients, but has no vote")
	return c
}

func promoteMember(g *command.Globals) *cobra.Command {
	return changeCommand(g, &cobra.Command{
		Use:     "promote NAME",
		Short:   "Make a learner a voter",
		Long:    "Make a learner a voter, as soon as it has caught up. Exit code 4: there are 7 voters already.",
		Example: "  coord members promote n4",
		Args:    positional("name"),
	}, func([]string) memberChange {
		return memberChange{
			Learner: new(false), verb: "promote", result: "votes",
			done: func(_, now *spec.Seat) bool { return now != nil && now.Role == "voter" },
		}
	})
}

func replaceMember(g *command.Globals) *cobra.Command {
	return cancellableChange(g, &cobra.Command{
		Use:   "replace NAME",
		Short: "Replace a member that has lost its disk or its machine",
		Long: `Replace a member by one with the same name. Start the new member on an empty directory, before or after this
command. It may have another address. The old member is removed when the new one has the data, and can't return.

A majority of the voters must be up. If the new member fails before it has joined, run the command again.`,
		Example: "  coord members replace n2\n  coord members replace n2 --cancel",
	}, memberChange{
		Replace: new(true), verb: "replace", result: "is replaced",
		done: func(old, now *spec.Seat) bool { return now != nil && (old == nil || old.ID != now.ID) },
	})
}

func removeMember(g *command.Globals) *cobra.Command {
	return cancellableChange(g, &cobra.Command{
		Use:   "rm NAME",
		Short: "Remove a member, or cancel its addition",
		Long: `Remove a member, or cancel its addition. A leader transfers leadership first. The removed member exits with 65, and
its directory can't be used again.

Exit code 4: it is the last voter, or no majority of the remaining voters is up.`,
		Example: "  coord members rm n4",
	}, memberChange{remove: true, verb: "remove", result: "is removed", done: func(_, now *spec.Seat) bool { return now == nil }})
}

// cancellableChange is changeCommand with the flag --cancel.
func cancellableChange(g *command.Globals, c *cobra.Command, x memberChange) *cobra.Command {
	cancel := c.Flags().Bool("cancel", false, "cancel the change in progress, and keep the old member")
	c.Args = positional("name")
	return changeCommand(g, c, func([]string) memberChange {
		if !*cancel {
			return x
		}
		return memberChange{
			Replace: new(false), verb: "keep", result: "stays",
			done: func(_, now *spec.Seat) bool { return now != nil },
		}
	})
}

func leadMember(g *command.Globals) *cobra.Command {
	return g.WithFlags(&cobra.Command{
		Use:   "lead NAME",
		Short: "Transfer leadership to a member",
		Long: "Transfer leadership to a member. It leads until the next election, unless it is much slower than another member, " +
			"or preferred-leaders names others. Exit code 4: it is down, behind, or a learner.",
		Example: "  coord members lead n1",
		Args:    positional("name"),
		RunE: g.Asks(func(ctx context.Context, a *command.Invocation, args []string) error {
			name := strings.TrimSpace(args[0])
			_, answer, err := coord.Ask(ctx, a.Client, spec.PutLeader, &spec.NextLeader{Name: name})
			if err != nil {
				return changeFailed(err, "transfer leadership to", name)
			}
			a.Shown(answer.Body, name+" leads"+unlessPreferred(ctx, a.Client, name))
			return nil
		}),
	})
}

// unlessPreferred warns that a member will hand over again, because preferred-leaders lacks its name. The transfer has succeeded,
// so a failure to read the option is no error.
func unlessPreferred(ctx context.Context, c *coord.Client, name string) string {
	settings, _, err := coord.Ask(ctx, c, spec.ShowSettings, &spec.None{})
	if err != nil {
		return ""
	}
	for _, s := range settings.Settings {
		if s.Name == "preferred-leaders" && s.Value != "" && !slices.Contains(strings.Split(s.Value, ","), name) {
			return ", but only for about 10 s, because preferred-leaders is " + s.Value
		}
	}
	return ""
}
