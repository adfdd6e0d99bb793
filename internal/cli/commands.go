package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// addClient adds the commands that need a service. Their flags are also added to the root, so that they can be given
// before the command. Commands that run a service don't have them.
func addClient(root *cobra.Command, io stdio) {
	g := newGlobals(io)
	for _, c := range [...]*cobra.Command{
		newGet(g), newSet(g), newCreate(g), newRm(g), newStat(g), newLs(g), newTree(g), newWatch(g), newTxn(g),
		newSession(g), newLease(g), newConfig(g), newServices(g), newStatus(g), newCheck(g), newUpgrade(g), newLimits(g), newQuotas(g), newBench(g),
		newLock(g), newLocks(g), newElect(g), newElections(g), newOnce(g), newBarrier(g), newBarriers(g), newLatch(g), newCounter(g), newQueue(g), newGroup(g),
		newAccounts(g), newRules(g), newWhoami(g), newMembers(g), newBackup(g), newDoctor(g), newDebug(g),
	} {
		c.GroupID = "client"
		root.AddCommand(c)
	}
	root.AddCommand(newContext(g), newDocs(io))
	for _, c := range root.Commands() {
		c.SuggestFor = commandSynonyms[c.Name()]
		for _, sub := range c.Commands() {
			sub.SuggestFor = commandSynonyms[sub.Name()]
		}
	}
	root.TraverseChildren = true
	g.addTo(root)
	parent(root)
}

// suggestCommands returns the commands that a user may have meant by word.
func suggestCommands(c *cobra.Command, word string) []string {
	for _, sub := range c.Commands() {
		if slices.Contains(sub.SuggestFor, word) {
			return []string{sub.Name()}
		}
	}
	return c.SuggestionsFor(word)
}

// commandSynonyms has the names of similar commands of other services, by the name of our command.
var commandSynonyms = map[string][]string{
	"set":      {"put", "write", "update"},
	"rm":       {"del", "delete", "remove", "deleteall", "unset"},
	"get":      {"read", "cat"},
	"ls":       {"list", "children"},
	"create":   {"mk", "mkdir", "touch", "add"},
	"watch":    {"subscribe", "tail"},
	"status":   {"leader", "health", "cluster", "info", "endpoint"},
	"services": {"catalog", "resolve"},
	"accounts": {"user", "users", "token", "auth"},
	"rules":    {"acl", "role", "policy"},
	"backup":   {"snapshot", "dump"},
	"dev":      {"start", "run"},
	"serve":    {"server", "agent"},
}

// exclusive allows only one of the flags.
func exclusive(c *cobra.Command, names ...string) {
	before := c.PreRunE
	c.PreRunE = func(c *cobra.Command, args []string) error {
		first := ""
		for _, name := range names {
			switch given := c.Flags().Changed(name); {
			case given && first != "":
				return usageError(c, fmt.Errorf("--%s and --%s can't be given together", first, name))
			case given:
				first = name
			}
		}
		if before != nil {
			return before(c, args)
		}
		return nil
	}
}

// parent makes c a command that only has subcommands. Without one it shows its help, and an unknown one is an error.
func parent(c *cobra.Command) *cobra.Command {
	c.Args = cobra.ArbitraryArgs
	c.SuggestionsMinimumDistance = 2 // number of letters
	c.RunE = func(c *cobra.Command, args []string) error {
		if len(args) == 0 {
			return c.Help()
		}
		return noCommand(c, args[0])
	}
	return c
}

// noCommand returns the error for an unknown subcommand of c.
func noCommand(c *cobra.Command, word string) error {
	e := &exitError{code: exitUsage, why: "usage: " + c.UseLine(), next: c.CommandPath() + " --help"}
	e.err = fmt.Errorf("%s has no command %q", c.CommandPath(), word)
	if near := suggestCommands(c, word); len(near) > 0 {
		e.why = "did you mean " + strings.Join(near, ", or ") + "?"
	}
	return e
}
