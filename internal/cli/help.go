package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/server/config"
)

// rootGroups has the commands of the root, in the order of the help.
var rootGroups = []struct{ title, names string }{
	{"Nodes", "get set create rm ls tree stat watch txn export import history undo"},
	{"Run a program", "lock elect once barrier"},
	{"Coordinate", "locks elections shards queues barriers latches counters groups services config sessions leases"},
	{"Run members", "dev serve check-config tls restore zookeeper lab"},
	{"Operate", "status check doctor members backup upgrade limits quotas bench debug"},
	{"Access", "teams accounts rules acls whoami"},
	{"This tool", "contexts completion version help manual"},
	{"Topics of coord help", "exit-codes"},
}

// group is a list of commands with a title.
type group struct {
	title    string
	commands []*cobra.Command
}

// groups returns the visible subcommands of c, in the order of the help.
func groups(c *cobra.Command) (all []group) {
	if c.HasParent() {
		if visible := slices.DeleteFunc(slices.Clone(c.Commands()), func(sub *cobra.Command) bool { return sub.Hidden }); len(visible) > 0 {
			all = append(all, group{"Commands", visible})
		}
		return all
	}
	for _, each := range rootGroups {
		g := group{title: each.title}
		for name := range strings.FieldsSeq(each.names) {
			g.commands = append(g.commands, subcommand(c, name))
		}
		all = append(all, g)
	}
	return all
}

// ungrouped is the title of the flags that belong to no group.
const ungrouped = "Flags"

// splitFlags returns the visible flags of c: its own, and the global ones if it takes them. Its own are in groups, whose names are their
// titles. A group of a member's options has the order of their table, and other flags that of the alphabet.
func splitFlags(c *cobra.Command) (own []*pflag.FlagSet, global *pflag.FlagSet) {
	global = pflag.NewFlagSet("global", pflag.ContinueOnError)
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if command.IsGlobal(f) {
			global.AddFlag(f)
			return
		}
		if f.Name == "help" || f.Hidden {
			return
		}
		title := ungrouped
		if group := f.Annotations[config.GroupAnnotation]; len(group) > 0 {
			title = group[0]
		}
		if len(own) == 0 || own[len(own)-1].Name() != title {
			set := pflag.NewFlagSet(title, pflag.ContinueOnError)
			set.SortFlags = title == ungrouped
			own = append(own, set)
		}
		own[len(own)-1].AddFlag(f)
	})
	return own, global
}

// writeUsage writes the part of the help that follows the description. It shows no aliases.
func writeUsage(c *cobra.Command) error {
	var b strings.Builder
	section := func(title, text string) {
		if text != "" {
			fmt.Fprintf(&b, "\n%s:\n%s\n", title, strings.TrimRight(text, "\n"))
		}
	}
	b.WriteString("Usage:\n")
	if !c.HasSubCommands() || c.HasExample() { // a parent without an example only leads to its subcommands
		fmt.Fprintf(&b, "  %s\n", c.UseLine())
	}
	if c.HasSubCommands() {
		fmt.Fprintf(&b, "  %s COMMAND\n", c.CommandPath())
	}
	section("Examples", c.Example)
	for _, g := range groups(c) {
		var list strings.Builder
		for _, sub := range g.commands {
			fmt.Fprintf(&list, "  %-*s %s\n", sub.NamePadding(), sub.Name(), sub.Short)
		}
		section(g.title, list.String())
	}
	own, global := splitFlags(c)
	for _, set := range own {
		section(set.Name(), flagUsages(set))
	}
	section("Global flags", flagUsages(global))
	if c.HasSubCommands() {
		fmt.Fprintf(&b, "\nUse \"%s COMMAND --help\" for more about a command.\n", c.CommandPath())
	}
	_, err := io.WriteString(c.OutOrStderr(), b.String())
	return err
}

// flagUsages lists the flags. It hides from the library which of them are switches, because it would add "[=true|false]" to each.
func flagUsages(set *pflag.FlagSet) string {
	plain := pflag.NewFlagSet(set.Name(), pflag.ContinueOnError)
	plain.SortFlags = set.SortFlags
	set.VisitAll(func(f *pflag.Flag) {
		shown := *f
		if f.Value.Type() == "bool" {
			shown.Value = struct{ pflag.Value }{f.Value}
		}
		if f.DefValue == "0s" {
			shown.DefValue = "" // the library leaves out the zeros of its own types only
		}
		plain.AddFlag(&shown)
	})
	return plain.FlagUsages()
}
