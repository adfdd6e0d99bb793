package cli

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// A help text must stand alone, so it repeats facts of the manual. The reference of the commands is
// a part of that manual, and links to them instead.

// repetition is a part of a help text that the manual has elsewhere, with examples.
type repetition struct {
	link       string
	paragraphs []string // their first words
}

func repeats(link string, paragraphs ...string) repetition { return repetition{link, paragraphs} }

// repetitions has these parts by the path of their command.
var repetitions = map[string]repetition{
	"coord set":           repeats("api.md", "With --if-version", "Renew a node"),
	"coord create":        repeats("concepts.md#nodes", "With --ttl as well"),
	"coord txn":           repeats("api.md#change-several-keys-atomically"),
	"coord export":        repeats("export.md#export", "Write a node"),
	"coord import":        repeats("export.md#import", "The file may also", "What the file", "The changes are", "A configuration,"),
	"coord history":       repeats("history.md", "List the changes", "After a deletion"),
	"coord history clear": repeats("history.md#secrets", "Erase the old", "The command names"),
	"coord undo":          repeats("history.md", "With --deleted", "With --to", "Both show"),

	"coord lock":               repeats("locks.md", "--at-least sets", "If this command is killed", "A lock that programs"),
	"coord elections transfer": repeats("guarantees.md#transfers", "A leader that hangs", "The transfer is forced"),
	"coord queues pop":         repeats("queues.md", "With a program"),
	"coord queues limits":      repeats("queues.md#when-a-job-fails-retries-and-backoff", "Show the limits"),
	"coord config run":         repeats("app-config.md", "Changes that follow"),
	"coord queues push":        repeats("queues.md#push-and-pop"),
	"coord groups join":        repeats("barriers.md#groups"),

	"coord serve":            repeats("configuration.md", "Each option can"),
	"coord tls init":         repeats("tls.md", "Create a certificate", "The CA is valid", "Another run"),
	"coord restore":          repeats("backup.md#restore-a-cluster", "Create the data", "Stop all members"),
	"coord doctor":           repeats("troubleshooting.md#start-here", "List current"),
	"coord members":          repeats("members.md", "Only administrators"),
	"coord members may-stop": repeats("operations.md#stopping-and-restarting", "Once a member has permission"),
	"coord members replace":  repeats("members.md#replace-a-member", "Replace a member", "A majority of"),
	"coord members rm":       repeats("members.md#remove-a-member", "Remove a member"),
	"coord backup":           repeats("backup.md", "If the cluster has lost"),
	"coord backup show":      repeats("backup.md#recover-deleted-nodes", "Print a node"),
	"coord backup verify":    repeats("backup.md#take-a-backup", "Check that"),
	"coord upgrade":          repeats("upgrading.md#the-state-version", "Finish an upgrade", "  - the new features", "The command is refused"),
	"coord quotas":           repeats("api-rules.md#quotas", "A quota limits"),
	"coord accounts add":     repeats("security.md#admit-an-application"),
	"coord acls":             repeats("access.md#why-are-there-acls-too", "Each node has"),
}

// replace returns a help text of c with the link in place of the repeated paragraphs.
func (r repetition) replace(c *cobra.Command, text string) string {
	paragraphs := strings.Split(text, "\n\n")
	first, rest := paragraphs[0], slices.DeleteFunc(paragraphs[1:], r.has)
	if r.has(first) {
		first = c.Short + "."
	}

	if see := " See [the guide](" + r.link + ")."; !strings.HasSuffix(first, see) {
		if strings.Contains(r.link, "rules.md") || strings.HasPrefix(r.link, "guarantees.md") {
			see = " See [the rules](" + r.link + ")."
		}
		first += see
	}
	return strings.Join(append([]string{first}, rest...), "\n\n")
}

func (r repetition) has(paragraph string) bool {
	return slices.ContainsFunc(r.paragraphs, func(start string) bool { return strings.HasPrefix(paragraph, start) })
}
